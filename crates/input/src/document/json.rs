//! Parses JSON one level at a time, because a raw value shows its text and its position.

use super::tree::{Content, Document, LineEnds, check_depth, exact_number};
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::collections::BTreeSet;
use std::fmt;

pub(super) fn parse(text: &str) -> Result<Document, String> {
    let root = serde_json::from_str(text).map_err(|error| explain(text, &error))?;
    convert(root, text, &LineEnds::of(text), 0)
}

/// Names the habits from JavaScript and JSON5 that cause most syntax errors.
fn explain(text: &str, error: &serde_json::Error) -> String {
    let line_start: usize =
        text.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len).sum();
    let (before, rest) =
        text.as_bytes().split_at((line_start + error.column().saturating_sub(1)).min(text.len()));
    let cause = match (before.trim_ascii_end().last(), rest.first()) {
        _ if text.trim().is_empty() => return "it is empty".to_owned(),
        _ if error.is_eof() => return error.to_string(),
        _ if error.to_string().starts_with("invalid escape") => "write a backslash as \\\\",
        _ if [&b"//"[..], b"/*", b"#"].iter().any(|start| rest.starts_with(start)) => "JSON has no comments",
        (Some(b','), Some(b'}' | b']')) => "JSON allows no comma before a closing bracket",
        (_, Some(b'\'' | 0xE2)) => "JSON needs straight double quotes",
        _ => return error.to_string(),
    };
    format!("line {}, column {}: {cause}", error.line(), error.column())
}

fn convert(raw: &RawValue, whole: &str, lines: &LineEnds, depth: usize) -> Result<Document, String> {
    let (text, child) = (raw.get(), |raw| convert(raw, whole, lines, depth + 1));
    let line = lines.line_at(text.as_ptr().addr() - whole.as_ptr().addr());
    check_depth(depth, line)?;
    let content = match text.as_bytes().first() {
        Some(b'[') => {
            Content::List(decode::<Vec<_>>(text)?.into_iter().map(child).collect::<Result<_, _>>()?)
        }
        Some(b'{') => {
            let fields = serde_json::Deserializer::from_str(text)
                .deserialize_map(Fields)
                .map_err(|error| error.to_string())?;
            let mut seen = BTreeSet::new();
            if let Some((key, _)) = fields.iter().find(|(key, _)| !seen.insert(key)) {
                return Err(format!("line {line}: the key {key:?} occurs twice in this object"));
            }
            let fields = fields.into_iter().map(|(key, raw)| Ok((key, child(raw)?)));
            Content::Table(fields.collect::<Result<_, String>>()?)
        }
        Some(b'-' | b'0'..=b'9') => exact_number(text),
        _ => Content::Scalar(decode(text)?),
    };
    Ok(Document { line, content })
}

fn decode<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| error.to_string())
}

/// Reads an object with its duplicate keys, which a map would drop.
struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = Vec<(String, &'de RawValue)>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect()
    }
}
