//! Asserts that the scanner reads a text as `serde_json` does. The property tests and the fuzzer share it.

use super::borrowed_value::Node;
use super::json_body::JsonBody;
use super::{DEPTH_MAX, depth_of, nests_too_deep};
use quorate_raw_json::RawValue;
use serde::de::IgnoredAny;
use serde_json::Value;
use std::collections::BTreeMap;

pub(crate) fn check(bytes: &[u8]) {
    let (body, text) = (JsonBody::new(bytes.to_vec().into()), std::str::from_utf8(bytes));
    let is_valid = text.is_ok_and(|it| serde_json::from_str::<IgnoredAny>(it).is_ok() && !nests_too_deep(it));
    assert_eq!(body.is_valid(), is_valid, "{}", bytes.escape_ascii());
    // `serde_json` decodes one level less than it skips.
    if is_valid && depth_of(bytes) < DEPTH_MAX {
        check_value(body.root(), body.root());
        check_names(&body, body.root());
    }
}

fn check_names(body: &JsonBody, value: Node<'_>) {
    for (name, inner) in value.fields() {
        assert!(body.may_have_field(&name), "{name}");
        check_names(body, inner);
    }
    value.items().filter(|_| value.is_list()).for_each(|item| check_names(body, item));
}

pub(super) fn check_value<'a>(root: Node<'a>, value: Node<'a>) {
    fn same<'a, T: serde::Deserialize<'a> + std::fmt::Debug>(value: Node<'a>) {
        let results =
            [value.decode::<T>(), serde_json::from_str(value.raw())].map(|it| format!("{:?}", it.ok()));
        assert_eq!(results[0], results[1], "{}", value.raw());
    }
    #[derive(Debug, serde::Deserialize)]
    #[expect(dead_code, reason = "its debug text is compared")]
    struct Typed<'a> {
        #[serde(borrow)]
        a: Option<&'a RawValue>,
        model: Option<String>,
    }
    same::<Value>(value);
    if value.is_list() {
        assert!(value.decode::<Typed<'_>>().is_err(), "{}", value.raw());
    } else {
        same::<Typed<'_>>(value);
    }
    same::<Vec<&RawValue>>(value);
    same::<Option<BTreeMap<String, &RawValue>>>(value);
    assert_eq!(value.text().map(String::from), serde_json::from_str(value.raw()).ok());
    value.fields().for_each(|(_, inner)| check_value(root, inner));
    for item in value.decode::<Vec<&RawValue>>().unwrap_or_default() {
        check_value(root, root.inner(item));
    }
}
