//! Compares validation, decoding and edits with `serde_json`, on random texts that are valid or nearly so.

use super::DEPTH_MAX;
use super::borrowed_value::Node;
use super::json_body::JsonBody;
use super::same_as_serde_json::{check, check_value};
use crate::wire::splice::Insert;
use proptest::prelude::*;
use proptest::sample::{Index, select};

const STRING_PARTS: &[&str] = &[
    "a",
    "model",
    "é",
    "😀",
    " ",
    "]}",
    r"\\",
    r#"\""#,
    r"\n",
    r"\t",
    r"\/",
    r"\u0061",
    r"\ud83d\ude00",
    r"\ud800",
    "0123456789012345678901234567890",
    r"\\\\\\\\\\\\\\\\",
];
const SCALARS: &[&str] = &["null", "true", "false", "0", "-0", "17", "-1.5", "2E+3", "1e-2", "1e999"];
const MISTAKES: &[u8] = b"\"\\{}[],: \n\x0C\x00\x1F\xFFu0-.etx";

fn string() -> impl Strategy<Value = String> {
    prop::collection::vec(select(STRING_PARTS), 0..14).prop_map(|parts| format!("\"{}\"", parts.concat()))
}

fn json() -> impl Strategy<Value = String> {
    let leaf = prop_oneof![string(), select(SCALARS).prop_map(str::to_owned)];
    leaf.prop_recursive(5, 40, 5, |inner| {
        let field = (string(), inner.clone()).prop_map(|(name, value)| format!("{name} :{value}"));
        prop_oneof![
            prop::collection::vec(inner, 0..5).prop_map(|items| format!("[{}]", items.join(", "))),
            prop::collection::vec(field, 0..5).prop_map(|fields| format!("{{\n{} }}", fields.join(","))),
        ]
    })
}

fn all_values<'a>(value: Node<'a>, found: &mut Vec<Node<'a>>) {
    found.push(value);
    value.fields().for_each(|(_, inner)| all_values(inner, found));
    value.items().filter(|_| value.is_list()).for_each(|item| all_values(item, found));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(1_000))]

    #[test]
    fn a_text_with_up_to_two_mistakes_is_read_alike(
        text in json(),
        mistakes in prop::collection::vec((any::<Index>(), 0..2_usize, prop::option::of(select(MISTAKES))), 0..3),
    ) {
        let mut bytes = format!(" {text}\n").into_bytes();
        for (at, removed, inserted) in mistakes {
            let at = at.index(bytes.len());
            bytes.splice(at..at + removed, inserted);
        }
        check(&bytes);
    }

    #[test]
    fn the_index_follows_edits(text in json(), replaced in any::<Index>(), new in json()) {
        let body = JsonBody::new(format!("[{text}, {text}]").into());
        let mut values = Vec::new();
        body.root().items().for_each(|item| all_values(item, &mut values));
        let span = replaced.get(&values).span(body.bytes());
        let edited = body.edited(vec![(1..1, Insert::Literal("1, ")), (span, Insert::Owned(new))]);
        check_value(edited.root(), edited.root());
    }
}

#[test]
fn every_escape_is_checked_wherever_a_block_ends() {
    for (padding, backslashes) in (0..140).flat_map(|it| (0..5).map(move |count| (it, count))) {
        for end in ["\"", "\"\"", "n\"", "x\"", "u00e9\"", "u00e\"", "\n\"", ""] {
            check(format!("\"{}{}{end}", "x".repeat(padding), r"\".repeat(backslashes)).as_bytes());
        }
    }
}

#[test]
fn depth_is_limited_exactly() {
    let is_valid = |depth| JsonBody::new(("[".repeat(depth) + &"]".repeat(depth)).into()).is_valid();
    assert_eq!([DEPTH_MAX, DEPTH_MAX + 1, 1_000_000].map(is_valid), [true, false, false]);
}
