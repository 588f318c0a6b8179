//! Decodes the event streams of OpenAI's Responses, audio and image APIs into chat chunks.
//!
//! No client sees these chunks. They travel alongside the native events and report progress and usage.

use crate::chat::response::count_hosted_calls;
use crate::chat::response::image_usage::{SvgCall, svg_calls};
use crate::chat::response::model_and_finish_reasons::responses_finish_reason;
use crate::chat::response::unknown_counters::UnknownCounters;
use crate::chat::response::usage_extensions::ServerToolUse;
use crate::wire::attach_native_response::PROGRESS_CHUNK;
use crate::wire::sse::{DONE, Event, leading_type, write_event};
use quorate_domain::HostedTool;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};

/// The fields that are read from every event.
#[derive(Deserialize)]
struct EventHeader<'a> {
    #[serde(rename = "type", default)]
    kind: String,
    /// The response object, in which Responses API events nest their other fields.
    #[serde(borrow, default)]
    response: Option<&'a RawValue>,
}

/// The fields of a final event, which are written out again as a chat chunk.
#[derive(Default, Deserialize, Serialize)]
struct FinalChunk<'a> {
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    id: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    model: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing)]
    incomplete_details: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    usage: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    tool_usage: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    tools: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    svg_usage: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    service_tier: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    error: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing)]
    output: Option<&'a RawValue>,
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty", rename(serialize = "output"))]
    svg_calls: Vec<SvgCall<'a>>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    server_tool_use: Option<ServerToolUse>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    choices: Option<[FinalChoice; 1]>,
}

#[derive(Serialize)]
struct FinalChoice {
    index: u8,
    finish_reason: &'static str,
}

/// The meaning of an event for the stream's progress.
enum EventKind {
    /// An event without output, such as the start of a response.
    Other,
    Delta,
    /// A finished image. Another may follow.
    ImageCompleted,
    Completed,
    Failed,
}

impl EventKind {
    fn of(kind: &str) -> Self {
        match kind {
            "response.completed" | "response.incomplete" | "response.cancelled" => Self::Completed,
            "transcript.text.done" | "speech.audio.done" => Self::Completed,
            "image_generation.completed" | "image_edit.completed" => Self::ImageCompleted,
            "response.failed" | "error" => Self::Failed,
            _ if kind.ends_with(".delta") || kind.ends_with(".partial_image") => Self::Delta,
            _ => Self::Other,
        }
    }
}

/// The stream decoder, which needs no state.
#[derive(Debug)]
pub(crate) struct Decoder;

impl Decoder {
    /// Checks, without parsing it, whether an event is a delta of the Responses API. Those have no id to seal.
    pub(crate) fn only_adds_output(&self, event: &[u8]) -> bool {
        leading_type(event).is_some_and(|kind| kind.starts_with(b"response.") && kind.ends_with(b".delta"))
    }

    pub(crate) fn decode(&self, event: &Event<'_>, out: &mut Vec<u8>) {
        let Some(data) = &event.data else { return };
        let Ok(header) = serde_json::from_slice::<EventHeader<'_>>(data) else { return };
        let kind = if event.is_error { EventKind::Failed } else { EventKind::of(&header.kind) };
        let end = || {
            let json = header.response.map_or(&data[..], |response| response.get().as_bytes());
            let end = serde_json::from_slice::<FinalChunk<'_>>(json).unwrap_or_default();
            // The chunk keeps `tool_usage`, so its reader notes the unknown counters.
            let calls =
                count_hosted_calls::count(end.output, end.tool_usage, &mut UnknownCounters::default());
            let has_images = calls.of(HostedTool::ImageGeneration) > 0;
            // The definitions can be long, and only the image tool's model is read from them.
            let tools = end.tools.filter(|_| has_images);
            let svg_calls = svg_calls(end.output.filter(|_| has_images));
            FinalChunk { server_tool_use: ServerToolUse::of(calls), tools, svg_calls, ..end }
        };
        let finished = || {
            let end = end();
            let finish_reason = responses_finish_reason(end.incomplete_details, end.output);
            FinalChunk { error: None, choices: Some([FinalChoice { index: 0, finish_reason }]), ..end }
        };
        match kind {
            EventKind::Other => {}
            EventKind::Delta => out.extend_from_slice(PROGRESS_CHUNK),
            EventKind::ImageCompleted => write_event(&finished(), out),
            EventKind::Completed => {
                write_event(&finished(), out);
                out.extend_from_slice(DONE);
            }
            EventKind::Failed => {
                // This chunk can become the client's error, which must not show an unsealed id.
                let mut end = FinalChunk { id: None, model: None, tools: None, ..end() };
                let event_as_error = serde_json::from_slice(data).ok();
                end.error = end.error.or(event_as_error);
                write_event(&end, out);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    fn decoded(data: &str) -> String {
        let mut decoded = Vec::new();
        Decoder.decode(&Event::read(format!("data: {data}\n\n").as_bytes()), &mut decoded);
        String::from_utf8(decoded).unwrap()
    }

    #[test]
    fn initial_events_produce_no_chunk_so_that_fallback_stays_possible() {
        assert_eq!(decoded(r#"{"type":"response.created","response":{"id":"resp_1","usage":null}}"#), "");
        assert_eq!(decoded("hello"), "");
        assert_eq!(decoded(r#"{"type":"transcript.text.delta","delta":"Hi"}"#).as_bytes(), PROGRESS_CHUNK);
    }

    #[test]
    fn the_final_event_reports_usage() {
        expect![[r#"
            data: {"usage":{"input_tokens":3},"service_tier":"default","choices":[{"index":0,"finish_reason":"stop"}]}

            data: [DONE]

        "#]]
        .assert_eq(&decoded(
            r#"{"type":"response.completed","response":{"usage":{"input_tokens":3},"service_tier":"default","error":null}}"#,
        ));
        expect![[r#"
            data: {"usage":{"input_tokens":3},"choices":[{"index":0,"finish_reason":"stop"}]}

        "#]]
        .assert_eq(&decoded(
            r#"{"type":"image_edit.completed","b64_json":"aGk=","usage":{"input_tokens":3}}"#,
        ));
    }

    #[test]
    fn nested_and_top_level_errors_are_both_reported() {
        expect![[r#"
            data: {"usage":{"input_tokens":3},"error":{"code":"server_error","message":"No."}}

        "#]]
        .assert_eq(&decoded(
            r#"{"type":"response.failed","response":{"usage":{"input_tokens":3},"error":{"code":"server_error","message":"No."}}}"#,
        ));
        expect![[r#"
            data: {"error":{"type":"error","code":"c","message":"No."}}

        "#]]
        .assert_eq(&decoded(r#"{"type":"error","code":"c","message":"No."}"#));
    }
}
