//! Decodes the stream events of the Responses API into chat chunks.

use super::response::{Item, Response, citation};
use crate::chat::response::chunk_writer::{ChunkDelta, ChunkWriter, unreadable_event};
use crate::chat::response::default_id_and_model::ResponseMetadata;
use crate::wire::editable_json::Json;
use crate::wire::sse::{DONE, Event, write_json_event, write_keep_alive};
use quorate_raw_json::RawValue;
use serde::Deserialize;
use serde_json::Value;

/// The state of a stream being decoded.
#[derive(Debug)]
pub(crate) struct Decoder {
    chunks: ChunkWriter,
    has_begun: bool,
}

/// An event of any type.
#[derive(Default, Deserialize)]
#[serde(default)]
struct StreamEvent<'a> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(borrow)]
    response: Response<'a>,
    item: Item,
    delta: Value,
    annotation: Value,
    summary_index: u64,
    #[serde(borrow)]
    error: Option<&'a RawValue>,
}

impl Decoder {
    pub(crate) const fn new(metadata: ResponseMetadata) -> Self {
        Self { chunks: ChunkWriter::new(metadata), has_begun: false }
    }

    /// Decodes one event into chat chunks. An event without an equivalent becomes a keep-alive.
    pub(crate) fn decode(&mut self, event: &Event<'_>, out: &mut Vec<u8>) {
        let Some(data) = event.data.as_ref().filter(|data| data.trim_ascii() != b"[DONE]") else { return };
        match serde_json::from_slice::<StreamEvent<'_>>(data) {
            Ok(decoded) if event.is_error || decoded.kind == "error" || decoded.error.is_some() => {
                let error = decoded.error.map_or_else(|| Json::of(data), |it| Json::literal(it.get()));
                write_json_event(Json::object([("error", error)]).to_string().as_bytes(), out);
            }
            Ok(decoded) => self.decode_event(&decoded, out),
            Err(_) => out.extend_from_slice(unreadable_event()),
        }
    }

    fn decode_event(&mut self, event: &StreamEvent<'_>, out: &mut Vec<u8>) {
        let StreamEvent { response, item, .. } = event;
        if !std::mem::replace(&mut self.has_begun, true) {
            if !response.id.is_empty() {
                self.chunks.metadata.id.clone_from(&response.id);
                self.chunks.metadata.model.clone_from(&response.model);
            }
            self.chunks.begin(out);
        }
        let (delta, is_call) = (event.delta.as_str().unwrap_or_default(), item.kind == "function_call");
        match event.kind.trim_start_matches("response.") {
            "output_text.delta" => self.chunks.write_delta(ChunkDelta::text(delta), out),
            "output_text.annotation.added" => self.chunks.cite(citation(&event.annotation), out),
            "content_part.done" => self.chunks.end_text(out),
            "refusal.delta" => self.chunks.write_delta(ChunkDelta::refusal(delta), out),
            "reasoning_summary_text.delta" | "reasoning_text.delta" => {
                self.chunks.write_delta(ChunkDelta::reasoning(delta), out);
            }
            "reasoning_summary_part.added" if event.summary_index > 0 => {
                self.chunks.write_delta(ChunkDelta::reasoning("\n\n"), out);
            }
            "output_item.added" if is_call => {
                self.chunks.begin_tool_call(item.call_id.as_deref().unwrap_or_default(), &item.name, out);
            }
            "function_call_arguments.delta" => self.chunks.write_arguments(delta, out),
            // Some providers send a call's arguments only with the finished item.
            "output_item.done" if is_call => {
                self.chunks.end_call(item.arguments.as_str().unwrap_or_default(), out);
            }
            "output_item.done" => match item.reasoning_input() {
                Some(item) => self.chunks.write_delta(ChunkDelta::reasoning_details(&item), out),
                None => write_keep_alive(out),
            },
            "completed" | "incomplete" | "cancelled" | "failed" => self.end(response, out),
            _ => write_keep_alive(out),
        }
    }

    fn end(&mut self, response: &Response<'_>, out: &mut Vec<u8>) {
        if response.error.is_none() {
            self.chunks.end(response.finish_reason(self.chunks.has_called()), out);
        }
        let empty = self.chunks.empty_chunk();
        let mut last = Json::of(&empty);
        response.add_usage_and_error(&mut last);
        write_json_event(last.to_string().as_bytes(), out);
        if response.error.is_none() {
            out.extend_from_slice(DONE);
        }
    }
}
