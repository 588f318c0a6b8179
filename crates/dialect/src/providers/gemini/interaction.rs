//! Reads the responses of the Interactions API for their usage and their end.
//!
//! Only a client of that API gets them, and unchanged. The chat format therefore has just enough to measure them.

use super::usage::Usage;
use crate::wire::sse::{DONE, write_event};
use bytes::Bytes;
use quorate_domain::{HostedTool, ToolCalls};
use quorate_raw_json::to_raw_value;
use serde_json::{Map, Value, json};

const CHUNK: &str = "chat.completion.chunk";

/// The state of an interaction being decoded.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    created: u64,
    id: String,
    model: String,
    /// The searches that the steps show. The usage does not always count them.
    searches: ToolCalls,
}

/// Decodes a buffered interaction. Returns `None` if the body is not one.
pub(super) fn decode(body: &[u8], created: u64) -> Option<Bytes> {
    Some(completion_of(&serde_json::from_slice(body).ok()?, created)?.to_string().into())
}

/// Converts an interaction into a job's object, with the status and the usage of a background response. Returns
/// `None` if the body is not an interaction.
#[must_use]
pub fn interaction_as_job(body: &[u8]) -> Option<Bytes> {
    let interaction: Value = serde_json::from_slice(body).ok()?;
    let mut job = completion_of(&interaction, 0)?;
    job["status"] = match interaction["status"].as_str()? {
        // Only a new interaction continues these.
        "budget_exceeded" | "requires_action" | "requires_continuation" => "completed",
        status => status,
    }
    .into();
    Some(job.to_string().into())
}

fn completion_of(interaction: &Value, created: u64) -> Option<Value> {
    interaction["status"].as_str()?;
    let mut decoder = Decoder::new(created);
    decoder.read_head(interaction);
    interaction["steps"].as_array().into_iter().flatten().for_each(|step| decoder.count_searches(step));
    let choice = json!({ "index": 0, "message": { "role": "assistant" } });
    Some(decoder.end("chat.completion", choice, interaction))
}

impl Decoder {
    pub(super) fn new(created: u64) -> Self {
        Self { created, ..Self::default() }
    }

    /// Decodes an event's data. Writes nothing if it is not an interaction's, or changes nothing.
    pub(super) fn decode(&mut self, data: &[u8], out: &mut Vec<u8>) {
        let event: Value = serde_json::from_slice(data).unwrap_or_default();
        self.read_head(&event["interaction"]);
        match event["event_type"].as_str().unwrap_or_default() {
            "interaction.created" => self.write_delta(&json!({ "role": "assistant", "content": "" }), out),
            "step.start" => self.write_output(&event["step"], out),
            "step.delta" => self.write_output(&event["delta"], out),
            "interaction.completed" => {
                let last = self.end(CHUNK, json!({ "index": 0, "delta": {} }), &event["interaction"]);
                write_event(&last, out);
                if last.get("error").is_none() {
                    out.extend_from_slice(DONE);
                }
            }
            "error" => write_event(&json!({ "error": error(&event["error"]) }), out),
            _ => {}
        }
    }

    fn read_head(&mut self, interaction: &Value) {
        for (own, name) in [(&mut self.id, "id"), (&mut self.model, "model")] {
            interaction[name].as_str().into_iter().for_each(|text| text.clone_into(own));
        }
    }

    /// Writes a chunk for a step or a delta that has output.
    fn write_output(&mut self, output: &Value, out: &mut Vec<u8>) {
        self.count_searches(output);
        let blocks = [output, &output["content"], &output["content"][0], &output["summary"][0]];
        let text = blocks.into_iter().find_map(|it| it["text"].as_str()).or(output["arguments"].as_str());
        let has_other = ["data", "name", "result"].into_iter().any(|name| output.get(name).is_some());
        if let Some(text) = text.or(has_other.then_some(".")) {
            self.write_delta(&json!({ "content": text }), out);
        }
    }

    fn write_delta(&self, delta: &Value, out: &mut Vec<u8>) {
        write_event(
            &self.completion(CHUNK, &json!({ "index": 0, "delta": delta, "finish_reason": null })),
            out,
        );
    }

    fn completion(&self, object: &str, choice: &Value) -> Value {
        json!({ "id": self.id, "object": object, "created": self.created, "model": self.model, "choices": [choice] })
    }

    /// Counts the queries of a search. Google bills each one that is not empty.
    fn count_searches(&mut self, step: &Value) {
        let Some(tool) = step["type"].as_str().and_then(|kind| tool_named(kind.strip_suffix("_call")?))
        else {
            return;
        };
        let queries = step["arguments"]["queries"].as_array().into_iter().flatten().filter(|it| *it != "");
        self.searches = self.searches.plus(tool, queries.count().try_into().unwrap_or(u32::MAX));
    }

    /// Returns the completion or the last chunk, with the end of the interaction and its usage.
    fn end(&self, object: &str, mut choice: Value, interaction: &Value) -> Value {
        let status = interaction["status"].as_str().unwrap_or_default();
        choice["finish_reason"] = match status {
            "requires_action" => "tool_calls",
            "budget_exceeded" | "incomplete" | "requires_continuation" => "length",
            "failed" => "error",
            _ => "stop",
        }
        .into();
        let mut completion = self.completion(object, &choice);
        if status == "failed" && interaction["errors"][0].is_object() {
            completion["error"] = error(&interaction["errors"][0]);
        }
        // The usage of a running interaction is only a part of its bill.
        if let Some(usage) = self.usage(interaction).filter(|_| !matches!(status, "in_progress" | "queued")) {
            usage.tier().into_iter().for_each(|tier| completion["service_tier"] = tier.into());
            completion["usage"] = json!(usage);
        }
        completion
    }

    /// Reads the usage as `usageMetadata`, from which it differs only in its names.
    fn usage(&self, interaction: &Value) -> Option<Usage> {
        let (mut metadata, mut counted) = (Map::new(), ToolCalls::NONE);
        for (name, value) in interaction["usage"].as_object()?.iter().filter(|(_, value)| !value.is_null()) {
            match (&**name, value.as_array()) {
                ("grounding_tool_count", Some(counts)) => {
                    counted = counts.iter().fold(counted, add_count);
                    metadata.insert(name.clone(), counts.iter().filter_map(unknown_count).collect());
                }
                // It is a part of the input tokens.
                ("initial_input_tokens", _) => {}
                (_, Some(list)) if name.ends_with("_by_modality") => {
                    metadata
                        .insert(metadata_name(name).to_owned(), list.iter().map(modality_count).collect());
                }
                (_, _) => drop(metadata.insert(metadata_name(name).to_owned(), value.clone())),
            }
        }
        metadata
            .extend(interaction["service_tier"].as_str().map(|tier| ("serviceTier".to_owned(), tier.into())));
        Some(Usage::read(&to_raw_value(&metadata).ok()?)?.with_tool_calls(counted.max(self.searches)))
    }
}

/// Returns the name of a counter in `usageMetadata`. An unknown one keeps its own.
fn metadata_name(name: &str) -> &str {
    match name {
        "cached_tokens_by_modality" => "cacheTokensDetails",
        "input_tokens_by_modality" => "promptTokensDetails",
        "output_tokens_by_modality" => "candidatesTokensDetails",
        "tool_use_tokens_by_modality" => "toolUsePromptTokensDetails",
        "total_cached_tokens" => "cachedContentTokenCount",
        "total_input_tokens" => "promptTokenCount",
        "total_output_tokens" => "candidatesTokenCount",
        "total_thought_tokens" => "thoughtsTokenCount",
        "total_tokens" => "totalTokenCount",
        "total_tool_use_tokens" => "toolUsePromptTokenCount",
        other => other,
    }
}

fn modality_count(count: &Value) -> Value {
    let modality = count["modality"].as_str().unwrap_or_default().to_ascii_uppercase();
    json!({ "modality": modality, "tokenCount": count["tokens"].as_u64().unwrap_or(0) })
}

fn add_count(calls: ToolCalls, count: &Value) -> ToolCalls {
    let number = count["count"].as_u64().unwrap_or(0).try_into().unwrap_or(u32::MAX);
    count["type"].as_str().and_then(tool_named).map_or(calls, |tool| calls.plus(tool, number))
}

/// Returns the count of a tool without a price, which is then noted as an unknown counter.
fn unknown_count(count: &Value) -> Option<(&str, Value)> {
    let tool = count["type"].as_str().filter(|name| tool_named(name).is_none())?;
    Some((tool, count["count"].clone()))
}

fn tool_named(name: &str) -> Option<HostedTool> {
    match name {
        "google_search" => Some(HostedTool::WebSearch),
        "google_maps" => Some(HostedTool::MapsSearch),
        _ => None,
    }
}

/// Converts an error. Its type decides whether another target is tried.
fn error(error: &Value) -> Value {
    let kind = match &*error["code"].as_str().unwrap_or_default().to_ascii_lowercase() {
        "quota_exceeded" | "rate_limit_exceeded" | "resource_exhausted" | "too_many_requests" => {
            "rate_limit_error"
        }
        "blocklist" | "content_blocked" | "invalid_argument" | "invalid_request" | "not_found"
        | "prohibited_content" | "recitation" | "safety" | "spii" => "invalid_request_error",
        _ => "server_error",
    };
    json!({ "message": error["message"].as_str().unwrap_or_default(), "type": kind, "code": error["code"] })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chat::response::read_usage_and_error::read_response;

    #[test]
    fn thoughts_tool_tokens_and_searches_are_billed() {
        let search = json!({ "type": "google_search_call", "arguments": { "queries": ["a", "", "b"] } });
        let usage = json!({ "total_input_tokens": 10, "total_output_tokens": 2, "total_thought_tokens": 30,
            "total_tool_use_tokens": 100, "total_cached_tokens": 4, "total_tokens": 142 });
        let body = json!({ "id": "i", "status": "completed", "steps": [search], "usage": usage }).to_string();
        let usage = read_response(&decode(body.as_bytes(), 0).unwrap()).usage.found().unwrap();
        assert_eq!([usage.prompt.get(), usage.completion.get(), usage.cached_total().get()], [110, 32, 4]);
        assert_eq!(usage.tool_calls.of(HostedTool::WebSearch), 2);
    }

    #[test]
    fn another_body_is_not_an_interaction() {
        assert_eq!(decode(br#"{"error":{"status":"INTERNAL"}}"#, 0), None);
    }
}
