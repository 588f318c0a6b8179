//! Decodes the response objects of the Responses API into the internal format.

use crate::chat::response::builder::{FinishReason, ResponseBuilder};
use crate::chat::response::citation::Citation;
use crate::chat::response::count_hosted_calls;
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::chat::response::unknown_counters::UnknownCounters;
use crate::chat::response::usage_extensions::ServerToolUse;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use bytes::Bytes;
use quorate_raw_json::{RawValue, RawValueBuf, to_raw_value};
use serde::Deserialize;
use serde_json::{Value, json};

/// The usage fields that chat completions name differently.
const USAGE_NAMES: [(&str, &str); 4] = [
    ("input_tokens", "prompt_tokens"),
    ("output_tokens", "completion_tokens"),
    ("input_tokens_details", "prompt_tokens_details"),
    ("output_tokens_details", "completion_tokens_details"),
];

/// A response, buffered or in a stream event.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Response<'a> {
    pub(super) id: String,
    pub(super) model: String,
    status: Option<String>,
    incomplete_details: Value,
    #[serde(borrow)]
    pub(super) error: Option<&'a RawValue>,
    #[serde(borrow)]
    output: Option<&'a RawValue>,
    #[serde(borrow)]
    usage: Option<&'a RawValue>,
    #[serde(borrow)]
    tool_usage: Option<&'a RawValue>,
    #[serde(borrow)]
    service_tier: Option<&'a RawValue>,
}

/// An output item of any type.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Item {
    #[serde(rename = "type")]
    pub(super) kind: String,
    id: Value,
    pub(super) call_id: Option<String>,
    pub(super) name: String,
    /// A string in a function call.
    pub(super) arguments: Value,
    content: Option<Vec<Value>>,
    summary: Option<Vec<Value>>,
    encrypted_content: Option<String>,
}

impl Item {
    /// Returns a reasoning item in the form in which the provider takes it back. One without encrypted
    /// content would refer to a stored response, and there is none.
    pub(super) fn reasoning_input(&self) -> Option<RawValueBuf> {
        let encrypted = self.encrypted_content.as_ref().filter(|_| self.kind == "reasoning")?;
        let summary = self.summary.as_deref().unwrap_or_default();
        let item =
            json!({ "type": "reasoning", "id": self.id, "summary": summary, "encrypted_content": encrypted });
        to_raw_value(&item).ok()
    }

    fn texts(&self, field: &str) -> impl Iterator<Item = &str> {
        let parts = self.summary.iter().chain(&self.content).flatten();
        parts.filter_map(move |part| part[field].as_str())
    }
}

impl Response<'_> {
    pub(super) fn finish_reason(&self, has_called: bool) -> FinishReason {
        match (self.status.as_deref(), self.incomplete_details["reason"].as_str()) {
            (_, Some("max_output_tokens")) => "length".into(),
            (_, Some("content_filter")) => "content_filter".into(),
            (Some("completed") | None, _) => if has_called { "tool_calls" } else { "stop" }.into(),
            (Some("failed"), _) => "error".into(),
            (Some(status), reason) => FinishReason::other(reason.unwrap_or(status)),
        }
    }

    /// Writes what the response is billed for, and its error, into a completion or chunk.
    pub(super) fn add_usage_and_error<'j>(&'j self, completion: &mut Json<'j>) {
        let mut unknown = UnknownCounters::NONE;
        let calls = count_hosted_calls::count(self.output, self.tool_usage, &mut unknown);
        if let Some(usage) = self.usage {
            let mut usage = Json::literal(usage.get());
            for (theirs, ours) in USAGE_NAMES {
                usage.remove(theirs).into_iter().for_each(|value| usage.set(ours, value));
            }
            if !unknown.is_empty() {
                usage.set("unknown_counters", Json::literal(json!(unknown).to_string()));
            }
            completion.set("usage", usage);
        }
        if let Some(calls) = ServerToolUse::of(calls) {
            completion.set("server_tool_use", Json::literal(json!(calls).to_string()));
        }
        for (name, value) in [("service_tier", self.service_tier), ("error", self.error)] {
            value.into_iter().for_each(|value| completion.set(name, Json::literal(value.get())));
        }
    }
}

/// Decodes a buffered response into a chat completion. Returns `None` if the body cannot be parsed.
pub(crate) fn decode(body: &[u8], created: u64) -> Option<Bytes> {
    let response: Response<'_> = serde_json::from_slice(body).ok()?;
    let mut message = ResponseBuilder::default();
    // Other items are the calls of hosted tools, which the provider has already run.
    for item in serde_json::from_str::<Vec<Item>>(response.output?.get()).ok()? {
        match item.kind.as_str() {
            "message" => {
                for part in item.content.iter().flatten() {
                    part["text"].as_str().into_iter().for_each(|text| message.push_text(text));
                    message.cite(part["annotations"].as_array().into_iter().flatten().filter_map(citation));
                }
                message.refusal.extend(item.texts("refusal"));
            }
            "reasoning" => {
                message.reasoning_content.push_str(&item.texts("text").collect::<Vec<_>>().join("\n\n"));
                message.reasoning_details.extend(item.reasoning_input());
            }
            "function_call" => {
                let arguments = item.arguments.as_str().filter(|text| !text.is_empty()).unwrap_or("{}");
                let id = item.call_id.unwrap_or_default();
                message.push_tool_call(id.into(), item.name.into(), arguments.to_owned().into());
            }
            _ => {}
        }
    }
    let end = response.finish_reason(!message.tool_calls.is_empty());
    let metadata = ResponseMetadata { id: response.id.clone(), model: response.model.clone(), created };
    let without_usage = message.build(end, &metadata, None);
    let mut completion = Json::of(&without_usage);
    response.add_usage_and_error(&mut completion);
    Some(completion.to_string().into())
}

/// Reads an annotation, if it cites something.
pub(super) fn citation(annotation: &Value) -> Option<Citation> {
    Citation::of_annotation(Node::of_text(&annotation.to_string()))
}
