//! Replaces the ids of keys in a response with their labels, for people.

use crate::admin_client::{Client, decode};
use crate::output::{Output, cell};
use futures_util::stream::{self, StreamExt as _};
use quorate_gateway_admin::internal::KeySummary;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The fields that may refer to a key.
const FIELDS: [&str; 8] = ["key", "subject", "actor", "object", "by", "created_by", "stopped_by", "purged"];
/// The time for all lookups together. They need a quorum, which the command itself may not.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
const PARALLEL_LOOKUPS: usize = 8;

/// Returns the response with labels in place of ids, unless the output is for scripts.
///
/// A field takes the value of `FIELD_label` if the server sent one. Otherwise the key is looked up. An id
/// stays if its key has no label or cannot be read in time.
pub(crate) async fn with_labels(mut response: Value, client: &Client, output: &Output) -> Value {
    if !output.is_table() {
        return response;
    }
    let mut references = Vec::new();
    collect(&mut response, &mut references);
    let ids: BTreeSet<_> = references.iter().map(|(id, _)| *id).collect();
    let labels: BTreeMap<_, _> = stream::iter(ids)
        .map(async |id| (id, label_of(id, client).await))
        .buffer_unordered(PARALLEL_LOOKUPS)
        .take_until(tokio::time::sleep(LOOKUP_TIMEOUT))
        .collect()
        .await;
    for (id, value) in references {
        if let Some(Some(label)) = labels.get(&id) {
            *value = json!(cell(value).replacen(&id.to_string(), label, 1));
        }
    }
    response
}

async fn label_of(id: u64, client: &Client) -> Option<String> {
    let key = client.get(&format!("/keys/{id}")).await.ok()?;
    decode::<KeySummary>(&key).ok()?.label
}

/// Applies the server's labels, and collects the other references with their keys' ids.
fn collect<'a>(value: &'a mut Value, references: &mut Vec<(u64, &'a mut Value)>) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| collect(item, references)),
        Value::Object(fields) => {
            let mut labels = FIELDS.map(|name| fields.remove(&format!("{name}_label")));
            for (name, value) in fields {
                match FIELDS.iter().position(|it| it == name).map(|index| labels[index].take()) {
                    None => collect(value, references),
                    Some(None) => references.extend(key_id(name, value).map(|id| (id, value))),
                    Some(Some(Value::Null)) => {}
                    Some(Some(label)) => *value = label,
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn key_id(field: &str, value: &Value) -> Option<u64> {
    let Some(text) = value.as_str() else { return value.as_u64().filter(|_| field == "key") };
    let rest = text.trim_start_matches("budget ").strip_prefix("key")?.strip_prefix([':', ' '])?;
    rest.split([' ', '/']).next()?.parse().ok()
}
