//! Fuzzes the parser: whatever it accepts, every kind of server reads the same method and tool from it.

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};
use proptest::test_runner::TestRunner;
use quorate_mcp::{Message, ScreenedParts, ServerMessage};
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::cell::Cell;

/// Reads all fields of an object, including repeated ones.
struct AllFields;

impl<'de> Visitor<'de> for AllFields {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}

/// Returns every text that some parser could find at a path: the first or the last, by any spelling.
fn readings(json: &str, path: &[&str]) -> Vec<String> {
    let Some((wanted, rest)) = path.split_first() else {
        return serde_json::from_str(json).into_iter().collect();
    };
    let fields = serde_json::Deserializer::from_str(json).deserialize_map(AllFields).unwrap_or_default();
    let fold = |name: &str| {
        name.chars().take_while(|it| *it != '\0').collect::<String>().replace('ſ', "s").to_lowercase()
    };
    fields
        .iter()
        .filter(|(name, _)| fold(name) == *wanted)
        .flat_map(|(_, value)| readings(value.get(), rest))
        .collect()
}

fn object(
    required: impl Strategy<Value = String>,
    names: &'static [&str],
    values: &'static [&str],
) -> impl Strategy<Value = String> {
    let extra = (select(names), select(values)).prop_map(|(name, value)| format!("\"{name}\" :{value}"));
    let fields = (required, vec(extra, 0..2)).prop_map(|(required, extra)| [vec![required], extra].concat());
    fields.prop_shuffle().prop_map(|fields| format!("{{{}}}", fields.join(",")))
}

fn bodies() -> impl Strategy<Value = Vec<u8>> {
    let names = &["name", "Name", r"n\u0061me", r"name\u0000x", "arguments", "names"];
    let params =
        object(r#""(name|NAME|nam\\u0065)":"(a|\\u0061)""#, names, &["\"b\"", "null", r#"{"name":"b"}"#]);
    let required = (select(&["tools/call", r"tools\/call", "Tools/Call", "ping"][..]), params).prop_map(
        |(method, params)| format!(r#""jsonrpc":"2.0","id":1,"method":"{method}","params":{params}"#),
    );
    let names = &["method", "METHOD", r"metho\u0064", "params", "paramſ", "Params", "result", "x"];
    let valid = object(required, names, &["\"tools/call\"", "null", r#"{"name":"b"}"#]);
    (valid, vec((any::<Index>(), prop_oneof![any::<u8>(), select(&b"\"\\{}[],: "[..])]), 0..2)).prop_map(
        |(text, damage)| {
            let mut bytes = text.into_bytes();
            damage.into_iter().for_each(|(at, byte)| *at.get_mut(&mut bytes) = byte);
            bytes
        },
    )
}

fn fuzz(cases: u32) {
    let calls = Cell::new(0);
    let result = TestRunner::new(ProptestConfig::with_cases(cases)).run(&bodies(), |body| {
        let body = Bytes::from(body);
        if ServerMessage::parse(&body).is_some()
            && let Some(parts) = ScreenedParts::of(&body)
        {
            prop_assert_eq!(parts.replace(&parts.to_array()), Some(body.clone()));
        }
        let Ok(message) = Message::parse(&body) else { return Ok(()) };
        let mut renamed = message.to_stateless();
        renamed.rename_item("\"c".to_owned());
        calls.set(calls.get() + u32::from(message.tool().is_some()));
        for sent in [message, renamed] {
            let text = String::from_utf8_lossy(&sent.body);
            prop_assert!(readings(&text, &["method"]).iter().all(|it| it == sent.method()), "{text}");
            if sent.method().eq_ignore_ascii_case("tools/call") {
                prop_assert_eq!(readings(&text, &["params", "name"]), [sent.tool().unwrap_or_default()]);
            }
        }
        Ok(())
    });
    assert_eq!(result, Ok(()));
    assert!(calls.get() > cases / 50, "only {} calls were accepted", calls.get());
}

#[test]
fn no_server_sees_another_tool() {
    fuzz(5_000);
}

#[test]
#[ignore = "campaign: many more cases"]
fn no_server_sees_another_tool_in_many_cases() {
    fuzz(300_000);
}
