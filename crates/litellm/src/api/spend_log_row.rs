//! Renders a request record as a row of LiteLLM's spend log. Pure.

use super::admin_api_bridge::number;
use crate::parse_loose_values::{items, text};
use quorate_domain::Span;
use quorate_input::time;
use serde_json::{Value, json};

/// Returns a row without the prompt and the response.
pub(super) fn render(record: &Value) -> Value {
    let is_hit = text(&record["cache"]).ends_with("hit");
    let model = items(&record["attempts"]).last().map_or(&record["route"], |it| &it["upstream_model"]);
    json!({
        "request_id": request_id(record, is_hit),
        "litellm_call_id": record["request_id"],
        "call_type": call_type(record),
        "api_key": text(&record["key"]),
        "spend": number(&record["cost_usd"]),
        "total_tokens": record["total_tokens"],
        "prompt_tokens": record["input_tokens"],
        "completion_tokens": record["output_tokens"],
        "startTime": record["started_at"],
        "endTime": record["ended_at"],
        "completionStartTime": first_token_at(record).unwrap_or_else(|| text(&record["ended_at"])),
        "request_duration_ms": whole_millis(&record["duration_ms"]),
        "ttft_ms": record["first_token_ms"],
        "model": text(model),
        "model_id": text(&record["model"]),
        "model_group": text(&record["route"]),
        "custom_llm_provider": text(&record["provider"]),
        "api_base": "",
        "user": text(&record["user"]),
        "team_id": record["team"],
        "organization_id": record["organisation"],
        "end_user": record["end_user"],
        "session_id": record["session"],
        "request_tags": tags(record),
        "cache_hit": if is_hit { "True" } else { "False" },
        "cache_key": "",
        "status": if record["error"].is_null() { "success" } else { "failure" },
        "requester_ip_address": null,
        "metadata": metadata(record),
        "messages": {},
        "response": {},
    })
}

/// Returns the id of the response, as LiteLLM does. Tools take it to be unique, so a hedge or a job gets a suffix.
fn request_id(record: &Value, is_hit: bool) -> String {
    if record["kind"] != "request" {
        return ["request_id", "kind", "id"].map(|it| text(&record[it])).join("_");
    }
    text(&record[if is_hit || record["response_id"].is_null() { "request_id" } else { "response_id" }])
}

fn call_type(record: &Value) -> &str {
    match ["api", "operation"].map(|it| record[it].as_str().unwrap_or_default()) {
        ["anthropic", "chat"] => "anthropic_messages",
        ["responses", "chat"] => "aresponses",
        ["gemini", "chat"] => "agenerate_content",
        ["mcp", "tools/call"] => "call_mcp_tool",
        [_, "chat"] => "acompletion",
        [_, "embeddings"] => "aembedding",
        [_, "completions"] => "atext_completion",
        [_, "moderations"] => "amoderation",
        [_, "rerank"] => "arerank",
        [_, "images/generations"] => "aimage_generation",
        [_, "images/edits"] => "aimage_edit",
        [_, "audio/speech"] => "aspeech",
        [_, "audio/transcriptions"] => "atranscription",
        [_, other] => other,
    }
}

fn whole_millis(value: &Value) -> Option<u64> {
    text(value).split('.').next()?.parse().ok()
}

fn first_token_at(record: &Value) -> Option<String> {
    let start = time::absolute(record["started_at"].as_str()?, time::End::From).ok()?;
    Some(quorate_records::format_time(
        start.plus(Span::from_millis(whole_millis(&record["first_token_ms"])?)),
    ))
}

/// Returns the key's tags, and those of the header `x-litellm-tags`.
fn tags(record: &Value) -> Vec<String> {
    let mut tags = crate::customer_objects::ordinary_tags(record);
    tags.extend(text(&record["properties"]["tags"]).split_terminator(',').map(|it| it.trim().to_owned()));
    tags
}

fn metadata(record: &Value) -> Value {
    let error = record["error"].as_str().map(|class| {
        json!({
            "error_code": text(&record["status"]),
            "error_class": class,
            "error_message": record["failure"]["summary"],
        })
    });
    json!({
        "user_api_key": text(&record["key"]),
        "user_api_key_alias": record["key_label"],
        "user_api_key_user_id": record["user"],
        "user_api_key_team_id": record["team"],
        "user_api_key_org_id": record["organisation"],
        "spend_logs_metadata": record["properties"],
        "error_information": error,
        "usage_object": {
            "prompt_tokens": record["input_tokens"],
            "completion_tokens": record["output_tokens"],
            "total_tokens": record["total_tokens"],
            "prompt_tokens_details": { "cached_tokens": record["cached_input_tokens"] },
            "completion_tokens_details": { "reasoning_tokens": record["reasoning_tokens"] },
        },
    })
}
