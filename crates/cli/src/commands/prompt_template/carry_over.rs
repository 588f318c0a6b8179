//! Completes a new version of a prompt with the parts of the latest version that the flags leave alone.

use crate::output::{cell, printable};
use serde_json::Value;

/// Adds the latest version's model, defaults and other messages to `draft`. Returns notes for the user.
pub(super) fn carry_over(draft: &mut Value, latest: &Value) -> Vec<String> {
    let given = draft["messages"].as_array().cloned().unwrap_or_default();
    let mut messages = latest["messages"].as_array().cloned().unwrap_or_default();
    given.iter().for_each(|message| put_message(&mut messages, message));
    let (mut kept, mut notes) = (Vec::new(), Vec::new());
    match messages.len() - given.len() {
        0 => {}
        1 => kept.push("1 message".to_owned()),
        count => kept.push(format!("{count} messages")),
    }
    if draft.get("model").is_none() && !latest["model"].is_null() {
        draft["model"] = latest["model"].clone();
        kept.push(format!("the model {}", cell(&latest["model"])));
    }
    for (name, value) in latest["defaults"].as_object().into_iter().flatten() {
        if !messages.iter().any(|message| has_variable(message, name)) {
            notes.push(format!("dropped the default of {}, which no message uses now", printable(name)));
        } else if draft["defaults"].get(name).is_none() {
            draft["defaults"][name] = value.clone();
            kept.push(format!("the default of {}", printable(name)));
        }
    }
    draft["messages"] = messages.into();
    if !kept.is_empty() {
        let version = &latest["version"];
        notes.push(format!("kept from version {version}: {} (--replace keeps nothing)", kept.join(", ")));
    }
    notes
}

/// Replaces or adds the first system message, or the final user message. An earlier user message is part of
/// an example.
fn put_message(messages: &mut Vec<Value>, message: &Value) {
    if message["role"] == "user" {
        messages.pop_if(|last| last["role"] == "user");
        messages.push(message.clone());
    } else if let Some(old) =
        messages.iter_mut().find(|it| it["role"] == "system" || it["role"] == "developer")
    {
        old["content"] = message["content"].clone();
    } else {
        messages.insert(0, message.clone());
    }
}

fn has_variable(message: &Value, name: &str) -> bool {
    let text = message["content"].as_str().unwrap_or_default().replace(r"\{{", " ");
    let mut variables = text.split("{{").skip(1).filter_map(|rest| rest.split_once("}}"));
    variables.any(|(variable, _)| variable.trim_start_matches('{').trim() == name)
}
