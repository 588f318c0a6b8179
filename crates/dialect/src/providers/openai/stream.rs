//! Decodes the event streams of OpenAI's Responses, audio and image APIs into chat chunks.
//!
//! No client sees these chunks. They travel alongside the native events and report progress and usage.

use crate::chat::response::hosted_tool_calls;
use crate::chat::response::usage_extensions::ServerToolUse;
use crate::wire::sse::{DONE, Event, write_event};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// A token or more of an answer.
const GROWN: &[u8] = b"data: {\"choices\":[{\"index\":0,\"delta\":{\"content\":\".\"}}]}\n\n";

/// What is read of every event.
#[derive(Deserialize)]
struct Said<'a> {
    #[serde(rename = "type", default)]
    kind: String,
    /// Where events about a response have the rest.
    #[serde(borrow, default)]
    response: Option<&'a RawValue>,
}

/// What is read of the last one.
#[derive(Default, Deserialize, Serialize)]
struct End<'a> {
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    usage: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    service_tier: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    error: Option<&'a RawValue>,
    #[serde(borrow, default, skip_serializing)]
    output: Option<&'a RawValue>,
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    server_tool_use: Option<ServerToolUse>,
    #[serde(skip_deserializing, skip_serializing_if = "<[_]>::is_empty")]
    choices: &'static [Ended],
}

#[derive(Serialize)]
struct Ended {
    index: u8,
    finish_reason: &'static str,
}

/// What follows an event.
enum Stage {
    /// Others of which nothing is known yet.
    Begins,
    Grows,
    /// Another picture, perhaps.
    MayEnd,
    Ends,
    Fails,
}

impl Stage {
    fn of(kind: &str) -> Self {
        match kind {
            "response.completed" | "response.incomplete" | "response.cancelled" => Self::Ends,
            "transcript.text.done" | "speech.audio.done" => Self::Ends,
            "image_generation.completed" | "image_edit.completed" => Self::MayEnd,
            "response.failed" | "error" => Self::Fails,
            _ if kind.ends_with(".delta") || kind.ends_with(".partial_image") => Self::Grows,
            _ => Self::Begins,
        }
    }
}

/// What is known of a stream so far: nothing has to be.
#[derive(Debug)]
pub(crate) struct Decoder;

impl Decoder {
    pub(crate) fn decode(&self, event: &Event<'_>, into: &mut Vec<u8>) {
        let Some(data) = &event.data else { return };
        let Ok(said) = serde_json::from_slice::<Said<'_>>(data) else { return };
        let stage = if event.is_error { Stage::Fails } else { Stage::of(&said.kind) };
        let end = || {
            let whole = said.response.map_or(&data[..], |response| response.get().as_bytes());
            let end = serde_json::from_slice::<End<'_>>(whole).unwrap_or_default();
            End { server_tool_use: ServerToolUse::of(hosted_tool_calls::count(end.output)), ..end }
        };
        let choices = &[Ended { index: 0, finish_reason: "stop" }];
        match stage {
            Stage::Begins => {}
            Stage::Grows => into.extend_from_slice(GROWN),
            Stage::MayEnd => write_event(&End { error: None, choices, ..end() }, into),
            Stage::Ends => {
                write_event(&End { error: None, choices, ..end() }, into);
                into.extend_from_slice(DONE);
            }
            Stage::Fails => {
                let mut end = end();
                let itself = serde_json::from_slice(data).ok();
                end.error = end.error.or(itself);
                write_event(&end, into);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    fn said(data: &str) -> String {
        let mut said = Vec::new();
        Decoder.decode(&Event::read(format!("data: {data}\n\n").as_bytes()), &mut said);
        String::from_utf8(said).unwrap()
    }

    #[test]
    fn nothing_is_said_of_a_beginning_so_that_another_target_can_still_be_tried() {
        assert_eq!(said(r#"{"type":"response.created","response":{"id":"resp_1","usage":null}}"#), "");
        assert_eq!(said("hello"), "");
        assert_eq!(said(r#"{"type":"transcript.text.delta","delta":"Hi"}"#).as_bytes(), GROWN);
    }

    #[test]
    fn the_end_says_what_it_cost() {
        expect![[r#"
            data: {"usage":{"input_tokens":3},"service_tier":"default","choices":[{"index":0,"finish_reason":"stop"}]}

            data: [DONE]

        "#]]
        .assert_eq(&said(
            r#"{"type":"response.completed","response":{"usage":{"input_tokens":3},"service_tier":"default","error":null}}"#,
        ));
        expect![[r#"
            data: {"usage":{"input_tokens":3},"choices":[{"index":0,"finish_reason":"stop"}]}

        "#]]
        .assert_eq(&said(r#"{"type":"image_edit.completed","b64_json":"aGk=","usage":{"input_tokens":3}}"#));
    }

    #[test]
    fn a_failure_is_one_wherever_it_stands() {
        expect![[r#"
            data: {"usage":{"input_tokens":3},"error":{"code":"server_error","message":"No."}}

        "#]]
        .assert_eq(&said(
            r#"{"type":"response.failed","response":{"usage":{"input_tokens":3},"error":{"code":"server_error","message":"No."}}}"#,
        ));
        expect![[r#"
            data: {"error":{"type":"error","code":"c","message":"No."}}

        "#]]
        .assert_eq(&said(r#"{"type":"error","code":"c","message":"No."}"#));
    }
}
