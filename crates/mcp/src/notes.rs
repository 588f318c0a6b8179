//! What the gateway tells a client by itself: what a guardrail has changed, why a server has refused a call, and
//! that a server is back.

use crate::Message;
use crate::json::{Object, edited, encode, items};
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fmt;

const DEPTH_MAX: usize = 16;
const REASON_CHARACTERS_MAX: usize = 2_000;
const REFUSAL_BYTES_MAX: usize = 64 << 10;

/// Adds a note to a tool's result. Some agents show a model only the structured content, so that gets it too.
#[must_use]
pub fn with_note(response: &Bytes, note: &str) -> Bytes {
    let block = json!({ "type": "text", "text": format!("Note from the gateway: {note}") }).to_string();
    edited(response, |envelope| {
        envelope.edit("result", |result| {
            if let Some(blocks) = result.get("content").and_then(items) {
                let content = format!("[{}]", [&blocks[..], &[&block]].concat().join(","));
                result.set("content", content);
            }
            if let Some(content) =
                result.get("structuredContent").map(|it| with_distinct_names(it, DEPTH_MAX))
            {
                result.set("structuredContent", content);
            }
            if result.get("structuredContent").and_then(Object::parse).is_some() {
                result.edit("structuredContent", |content| content.set("gateway_note", encode(note)));
            }
        });
    })
}

/// Numbers the names that an object repeats. Two masked names can be equal, and a client would keep only one.
fn with_distinct_names(json: &str, depth: usize) -> String {
    if depth == 0 || !json.starts_with(['{', '[']) || !json.contains(']') {
        return json.to_owned();
    } else if let Some(all) = items(json) {
        return format!(
            "[{}]",
            all.iter().map(|it| with_distinct_names(it, depth - 1)).collect::<Vec<_>>().join(",")
        );
    }
    let Ok(fields) = serde_json::Deserializer::from_str(json).deserialize_map(Fields) else {
        return json.to_owned();
    };
    let mut counts = BTreeMap::<String, usize>::new();
    let field = |(name, value): (String, &RawValue)| {
        let count = *counts.entry(name.clone()).and_modify(|it| *it += 1).or_insert(1);
        let name = if count == 1 { name } else { format!("{name} ({count})") };
        format!("{}:{}", encode(&name), with_distinct_names(value.get(), depth - 1))
    };
    format!("{{{}}}", fields.into_iter().map(field).collect::<Vec<_>>().join(","))
}

/// Reads an object's fields, also those that are repeated.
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

/// Returns the explanation in the body of an HTTP error: JSON-RPC, the usual JSON errors, or a plain text.
#[must_use]
pub fn refusal_reason(body: &[u8]) -> Option<String> {
    let text = str::from_utf8(body).ok().filter(|it| it.len() <= REFUSAL_BYTES_MAX)?.trim();
    let reason = match serde_json::from_str::<Value>(text) {
        Ok(json) => {
            let places = [
                "/error/message",
                "/result/content/0/text",
                "/error_description",
                "/message",
                "/detail",
                "/error",
            ];
            places.into_iter().find_map(|it| json.pointer(it)?.as_str())?.to_owned()
        }
        Err(_) if text.starts_with('<') => return None,
        Err(_) => text.to_owned(),
    };
    // A cut could leave a part of a secret that the caller's check no longer recognises.
    Some(reason).filter(|it| (1..=REASON_CHARACTERS_MAX).contains(&it.chars().count()))
}

/// Returns the message of a JSON-RPC error response.
#[must_use]
pub fn error_text(response: &Bytes) -> Option<String> {
    Some(Object::of(response).object("error").text("message")?.into_owned())
}

/// Returns the notification that makes a client list its tools again, unless its subscription excludes that.
#[must_use]
pub fn tools_changed(subscription: Option<&Message>) -> Option<Bytes> {
    let mut params = Object::default();
    if let Some(request) = subscription {
        let envelope = Object::of(&request.body);
        envelope
            .object("params")
            .object("notifications")
            .get("toolsListChanged")
            .filter(|it| *it == "true")?;
        let id = request.id.clone()?;
        params.edit("_meta", |meta| meta.set("io.modelcontextprotocol/subscriptionId", id));
    }
    Some(Message::own(None, "notifications/tools/list_changed", &params).body)
}
