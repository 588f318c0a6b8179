//! Writes the events of one turn, and adds its output to its history.

use super::client_event::SocketRequest;
use super::history::History;
use crate::operations::item_references::is_lost_reasoning;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::sse::{self, Event, Splitter};
use crate::wire::{ErrorKind, JsonBody};
use bytes::{Bytes, BytesMut};
use serde_json::{Map, Value, json};

/// A reader of the server-sent events of one response.
#[derive(Debug)]
pub struct TurnEvents<'a> {
    request: &'a SocketRequest,
    history: History,
    splitter: Splitter,
    partial_event: BytesMut,
    /// Whether an item has had an event of its own. Some providers leave the last event's `output` empty.
    has_items: bool,
    has_ended: bool,
    /// The id of a finished response that its provider does not store.
    unstored_id: Option<String>,
}

impl<'a> TurnEvents<'a> {
    /// Starts to read the response to a request, whose history ends with its input.
    #[must_use]
    pub fn new(request: &'a SocketRequest, history: History) -> Self {
        let (splitter, partial_event, has_items, has_ended, unstored_id) = Default::default();
        Self { request, history, splitter, partial_event, has_items, has_ended, unstored_id }
    }

    /// Reads part of the stream, and returns the client's events for it.
    pub fn feed(&mut self, mut chunk: Bytes) -> Vec<String> {
        let mut events = Vec::new();
        while let Some(end) = self.splitter.find_end(&chunk) {
            let last_part = chunk.split_to(end);
            let event = sse::join_buffered(&mut self.partial_event, &last_part);
            let event = event.map_or(last_part, BytesMut::freeze);
            events.extend(Event::read(&event).data.and_then(|data| self.read(data.into_owned().into())));
        }
        self.partial_event.extend_from_slice(&chunk);
        events
    }

    /// Returns the events of a warm-up, whose response has no output and costs nothing.
    pub fn warm_up(&mut self, id: &str, created_at_s: u64) -> Vec<String> {
        let usage = json!({
            "input_tokens": 0, "input_tokens_details": { "cached_tokens": 0 },
            "output_tokens": 0, "output_tokens_details": { "reasoning_tokens": 0 }, "total_tokens": 0,
        });
        let stages =
            [("response.created", "in_progress", Value::Null), ("response.completed", "completed", usage)];
        let mut events = Vec::new();
        for (number, (kind, status, usage)) in stages.into_iter().enumerate() {
            let response = json!({
                "id": id, "object": "response", "created_at": created_at_s, "status": status, "store": false,
                "model": self.request.model, "output": [], "usage": usage,
                "tools": [], "tool_choice": "auto", "parallel_tool_calls": true,
            });
            let event = json!({ "type": kind, "sequence_number": number, "response": response });
            events.extend(self.read(event.to_string().into()));
        }
        events
    }

    /// Returns whether the client has got its last event.
    #[must_use]
    pub const fn has_ended(&self) -> bool {
        self.has_ended
    }

    /// Takes the id and the history of a finished response, unless its provider stores it.
    pub fn take_unstored(&mut self) -> Option<(String, History)> {
        Some((self.unstored_id.take()?, std::mem::take(&mut self.history)))
    }

    fn read(&mut self, data: Bytes) -> Option<String> {
        let json = JsonBody::around_request(data);
        let root = (json.is_valid() && !self.has_ended).then(|| json.root()).filter(|it| it.is_object())?;
        match &*root.text_at("type").unwrap_or_default() {
            "error" => {
                self.has_ended = true;
                let code = root.get("error").unwrap_or(root).text_at("code").unwrap_or_default();
                return Some(socket_error(status_of(&code), json.bytes(), &[], self.request.lane.as_deref()));
            }
            "response.output_item.done" => {
                self.has_items = true;
                root.all("item").for_each(|item| self.keep(item));
            }
            "response.completed" | "response.incomplete" => {
                self.finish(root.get("response").unwrap_or_default());
            }
            "response.failed" | "response.cancelled" => self.has_ended = true,
            _ => {}
        }
        let mut event = Json::of_node(root);
        if let Some(lane) = &self.request.lane {
            event.set("stream_id", Json::string(lane));
        }
        if let Some(previous) = &self.request.previous
            && let Some(response) = event.get("response")
        {
            response.set("previous_response_id", Json::string(previous));
        }
        Some(event.to_string())
    }

    fn finish(&mut self, response: Node<'_>) {
        self.has_ended = true;
        if !self.has_items {
            response.all("output").flat_map(Node::items).for_each(|item| self.keep(item));
        }
        let is_stored = !self.request.forbids_storage && response.all("store").any(Node::is_set);
        self.unstored_id = response.text_at("id").filter(|_| !is_stored).map(String::from);
    }

    fn keep(&mut self, item: Node<'_>) {
        if !is_lost_reasoning(item) {
            self.history.push(item.raw());
        }
    }
}

/// Returns the event for an error response, or for an error in a stream.
#[must_use]
pub fn socket_error(status: u16, body: &[u8], headers: &[(&str, &str)], lane: Option<&str>) -> String {
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let mut error = body["error"].as_object().cloned().unwrap_or_default();
    let message = body["message"].as_str().or(body["error"].as_str()).unwrap_or("the request failed");
    error.entry("message").or_insert_with(|| message.into());
    error.entry("type").or_insert_with(|| json!(ErrorKind::of_status(status)));
    for name in ["code", "param"] {
        // Some servers have a number there, and Codex would then overlook the whole event.
        let value = error.get(name).unwrap_or(&body[name]);
        let value = if value.is_number() { value.to_string().into() } else { value.clone() };
        error.insert(name.to_owned(), value);
    }
    let mut event = json!({ "type": "error", "status": status, "error": error });
    if !headers.is_empty() {
        let headers: Map<_, _> =
            headers.iter().map(|&(name, value)| (name.to_owned(), value.into())).collect();
        event["error"]["headers"] = headers.clone().into();
        // The SDK reads them in the error, and Codex beside it.
        event["headers"] = headers.into();
    }
    if let Some(lane) = lane {
        event["stream_id"] = lane.into();
    }
    event.to_string()
}

/// Returns a status for an error in a stream, which has none. Codex keeps waiting after an error without one.
fn status_of(code: &str) -> u16 {
    match code {
        "context_length_exceeded" | "guardrail_blocked" | "invalid_prompt" | "invalid_request_error" => 400,
        "invalid_api_key" => 401,
        "insufficient_quota" | "rate_limit_exceeded" => 429,
        _ => 500,
    }
}
