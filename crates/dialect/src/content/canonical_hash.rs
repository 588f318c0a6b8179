//! Hashes a request so that its spelling does not matter.

use super::json_string::decode;
use super::text_fields::is_string;
use crate::wire::json_scan::borrowed_value::Node;
use sha2::{Digest, Sha256};
use std::ops::Range;

/// Hashes a request, which must be valid JSON of limited depth.
///
/// White space, escapes, the spelling of numbers and the order of fields do not count. The order of a schema's
/// `properties` does, because models write fields in that order. Top-level fields that are `null` or that
/// `is_ignored` names are left out, and so is the value at `omitted`.
pub fn canonical_hash(
    body: &[u8],
    is_ignored: impl Fn(&str) -> bool,
    omitted: Option<&Range<usize>>,
) -> [u8; 32] {
    let mut hasher = Hasher { state: Sha256::new(), body, omitted };
    let is_default =
        |name: &str, value: Node<'_>| value.is_null() || (name == "stream" && value.raw() == "false");
    let fields =
        Node::of(body).fields().filter(|(name, value)| !is_default(name, *value) && !is_ignored(name));
    hasher.object(fields.collect(), true);
    hasher.state.finalize().into()
}

struct Hasher<'a> {
    state: Sha256,
    body: &'a [u8],
    omitted: Option<&'a Range<usize>>,
}

impl Hasher<'_> {
    fn item(&mut self, kind: u8, bytes: &[u8]) {
        self.state.update([kind]);
        self.state.update((bytes.len() as u64).to_le_bytes());
        self.state.update(bytes);
    }

    fn object(&mut self, mut fields: Vec<(std::borrow::Cow<'_, str>, Node<'_>)>, is_sorted: bool) {
        if is_sorted {
            // The sort is stable, so duplicates keep their order.
            fields.sort_by(|one, other| one.0.cmp(&other.0));
        }
        self.state.update(b"{");
        for (name, value) in fields {
            self.item(b':', name.as_bytes());
            self.value(value, name != "properties");
        }
        self.state.update(b"}");
    }

    fn value(&mut self, value: Node<'_>, is_sorted: bool) {
        let raw = value.raw();
        if self.omitted.is_some_and(|omitted| *omitted == value.span(self.body)) {
            self.state.update(b"?");
        } else if is_string(value) {
            self.item(b'"', decode(raw).as_bytes());
        } else if value.is_object() {
            self.object(value.fields().collect(), is_sorted);
        } else if value.is_list() {
            self.state.update(b"[");
            value.items().for_each(|item| self.value(item, true));
            self.state.update(b"]");
        } else {
            // Only zeros are dropped. Going through a float would make large seeds collide.
            let is_decimal = raw.contains('.') && !raw.contains(['e', 'E']);
            self.item(
                b'=',
                if is_decimal { raw.trim_end_matches('0').trim_end_matches('.') } else { raw }.as_bytes(),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hash(body: &str) -> [u8; 32] {
        canonical_hash(body.as_bytes(), |name| name == "user", None)
    }

    #[test]
    fn spelling_does_not_count() {
        let other = r#" { "n" : 10.0, "user": "u", "stream": false, "stop": null, "m": [{"b": "\u00e9", "a": 0.50}] }"#;
        assert_eq!(hash(r#"{"m":[{"a":0.5,"b":"é"}],"n":10}"#), hash(other));
    }

    #[test]
    fn everything_else_counts() {
        let bodies = [
            r#"{"m":["a","b"]}"#,
            r#"{"m":["b","a"]}"#,
            r#"{"m":["ab"]}"#,
            r#"{"m":[["a"],"b"]}"#,
            r#"{"m":"1"}"#,
            r#"{"m":1}"#,
            r#"{"m":10}"#,
            r#"{"m":9007199254740993}"#,
            r#"{"m":9007199254740992}"#,
            r#"{"m":{"user":null}}"#,
            r#"{"m":{}}"#,
            r#"{"m":{"properties":{"a":1,"b":1}}}"#,
            r#"{"m":{"properties":{"b":1,"a":1}}}"#,
            r#"{"m":1,"stream":true}"#,
        ];
        assert_eq!(
            bodies.map(hash).into_iter().collect::<std::collections::BTreeSet<_>>().len(),
            bodies.len()
        );
    }
}
