//! Finds the tool calls of a message, a response or a stream, in any client API.
//!
//! The APIs name their fields differently, so the shape of a value tells which one it is from.

use super::json_events::JsonEvents;
use super::json_string::decode;
use super::text_fields::{is_string, parse};
use crate::wire::json_scan::borrowed_value::Node;
use std::collections::BTreeMap;

/// The fields that hold the arguments of a call, or what stands for them in a vendor's own tool.
const ARGUMENTS: [&str; 7] = ["arguments", "args", "input", "action", "operation", "code", "queries"];
/// The fields that hold a call's name and arguments, in the APIs that nest them.
const NESTED: [&str; 4] = ["function", "custom", "functionCall", "function_call"];

/// A call of a tool, whether the client or the provider runs it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ToolCall {
    /// The id, which is empty in the APIs that have none.
    pub id: String,
    /// The tool's name. A vendor's own tool without one is named after its type.
    pub name: String,
    /// The arguments as JSON, or the free text that a custom tool takes.
    pub arguments: String,
    /// Whether the arguments should be JSON.
    takes_json: bool,
}

/// The calls of a stream so far.
#[derive(Default)]
pub struct StreamedCalls {
    events: JsonEvents,
    calls: Calls,
}

/// The calls of a response, or of the events that were read.
#[derive(Default)]
pub(super) struct Calls {
    /// The calls whose arguments are still arriving, by their choice, block or item, and their index in it.
    open: BTreeMap<(u64, u64), ToolCall>,
    complete: Vec<ToolCall>,
    n_items_done: usize,
}

impl ToolCall {
    /// Reads a content block, an output item, a part or an entry of `tool_calls`, if it is a call.
    pub(super) fn of(item: Node<'_>) -> Option<Self> {
        let kind = string_at(item, &["type"]);
        let is_call = kind.ends_with("tool_use") || kind.ends_with("_call") || kind == "mcp_approval_request";
        let call = field(item, &NESTED).or(is_call.then_some(item))?;
        let name = field(call, &["name"]).map(text_or_json);
        let id = field(call, &["call_id", "id"]).or_else(|| field(item, &["id"]));
        Some(Self {
            id: id.map(text_or_json).unwrap_or_default(),
            name: name.unwrap_or_else(|| kind.strip_suffix("_call").unwrap_or_default().to_owned()),
            arguments: string_at(call, &ARGUMENTS),
            takes_json: kind.ends_with("tool_use") || field(call, &["arguments"]).is_some(),
        })
    }

    /// Returns whether a client can run the call.
    pub(super) fn is_well_formed(&self) -> bool {
        let arguments = self.arguments.trim();
        !self.name.is_empty()
            && (!self.takes_json || arguments.is_empty() || parse(arguments.as_bytes()).is_some())
    }

    fn append(&mut self, delta: Self) {
        // Some servers repeat the name in every delta, and others send it in pieces.
        if self.name != delta.name {
            self.name.push_str(&delta.name);
        }
        if self.id.is_empty() {
            self.id = delta.id;
        }
        self.arguments.push_str(&delta.arguments);
        self.takes_json |= delta.takes_json;
    }
}

impl StreamedCalls {
    /// Takes the next bytes of the stream.
    pub fn feed(&mut self, chunk: &[u8]) {
        self.events.feed(chunk, |data| self.calls.read(parse(data).unwrap_or_default()));
    }

    /// Ends the stream. A call that it has cut off counts as complete.
    pub fn close(&mut self) {
        self.events.close(|data| self.calls.read(parse(data).unwrap_or_default()));
        self.calls.end(..);
    }

    /// Returns whether a call has begun and not ended.
    #[must_use]
    pub fn is_within_call(&self) -> bool {
        !self.calls.open.is_empty()
    }

    /// Removes and returns the calls that have ended.
    pub fn take_complete(&mut self) -> Vec<ToolCall> {
        std::mem::take(&mut self.calls.complete)
    }
}

impl Calls {
    /// Reads a buffered response or one event.
    pub(super) fn read(&mut self, event: Node<'_>) {
        for (name, value) in event.fields() {
            let whole: Vec<_> = match &*name {
                "choices" => return value.items().for_each(|choice| self.read_choice(choice)),
                "candidates" => {
                    value.items().flat_map(|it| it.all("content")).flat_map(|it| list(it, "parts")).collect()
                }
                "content" | "output" | "steps" => value.items().collect(),
                "message" => list(value, "content").collect(),
                // The last event of the Responses API repeats the items before it.
                "response" => list(value, "output").skip(self.n_items_done).collect(),
                _ => continue,
            };
            self.complete.extend(whole.into_iter().filter_map(ToolCall::of));
        }
        let kind = string_at(event, &["type", "event_type"]);
        if !(kind.ends_with("delta") && self.open.is_empty()) {
            self.read_block_event(&kind, event);
        }
    }

    /// Follows the blocks of the Messages API, the items of the Responses API and the steps of an interaction.
    fn read_block_event(&mut self, kind: &str, event: Node<'_>) {
        let key = (index_of(event), 0);
        let call = || ToolCall::of(field(event, &["content_block", "item", "step"])?);
        let delta = event.get("delta").unwrap_or_default();
        match kind {
            "content_block_start" | "response.output_item.added" | "step.start" => {
                self.end(key..=key);
                self.open.extend(call().map(|call| (key, call)));
            }
            "content_block_stop" | "step.stop" => self.end(key..=key),
            "response.output_item.done" => {
                self.n_items_done += 1;
                let begun = self.open.remove(&key);
                self.complete.extend(call().or(begun));
            }
            kind if kind.ends_with("delta") && kind != "message_delta" => {
                let Some(call) = self.open.get_mut(&key) else { return };
                let more = if is_string(delta) {
                    text_or_json(delta)
                } else {
                    string_at(delta, &["partial_json", "arguments"])
                };
                // A block of the Messages API begins with an empty object, which its deltas replace.
                if call.arguments == "{}" && !more.trim().is_empty() {
                    call.arguments.clear();
                }
                call.arguments.push_str(&more);
            }
            _ => {}
        }
    }

    /// Returns all calls, complete or not.
    pub(super) fn iter(&self) -> impl Iterator<Item = &ToolCall> {
        self.complete.iter().chain(self.open.values())
    }

    fn read_choice(&mut self, choice: Node<'_>) {
        let group = index_of(choice);
        self.complete.extend(choice.all("message").flat_map(calls_of_message).map(|(_, call)| call));
        for (index, delta) in choice.all("delta").flat_map(calls_of_message) {
            let key = (group, index);
            // Some servers give every call the same index.
            let is_named = !delta.id.is_empty() && !delta.name.is_empty();
            if is_named && self.open.get(&key).is_some_and(|call| call.id != delta.id) {
                self.end(key..=key);
            }
            self.open.entry(key).or_default().append(delta);
        }
        if !string_at(choice, &["finish_reason"]).is_empty() {
            self.end((group, 0)..=(group, u64::MAX));
        }
    }

    fn end(&mut self, keys: impl std::ops::RangeBounds<(u64, u64)>) {
        let ended: Vec<_> = self.open.range(keys).map(|(key, _)| *key).collect();
        self.complete.extend(ended.iter().filter_map(|key| self.open.remove(key)));
    }
}

/// Returns the calls in the fields of a chat message or delta, each with its index.
pub(super) fn calls_of_message(message: Node<'_>) -> impl Iterator<Item = (u64, ToolCall)> {
    let calls =
        list(message, "tool_calls").chain([message]).filter_map(|it| Some((index_of(it), ToolCall::of(it)?)));
    // Some servers add a blank `function_call` to every message.
    calls.filter(|(_, call)| !(call.id.is_empty() && call.name.is_empty() && call.arguments.is_empty()))
}

/// Returns the items of the list in a field, and in its duplicates.
pub(super) fn list<'a>(object: Node<'a>, name: &'static str) -> impl Iterator<Item = Node<'a>> {
    object.all(name).flat_map(Node::items)
}

/// Returns the first of these fields that is set. Of duplicates it takes the last, as most parsers do.
pub(super) fn field<'a>(object: Node<'a>, names: &[&str]) -> Option<Node<'a>> {
    names.iter().find_map(|name| object.all(name).last())
}

/// Returns the text of [`field`], which is empty if there is none.
pub(super) fn string_at(object: Node<'_>, names: &[&str]) -> String {
    field(object, names).map(text_or_json).unwrap_or_default()
}

/// Returns the position of a choice, a block, an item or a call.
pub(super) fn index_of(object: Node<'_>) -> u64 {
    field(object, &["index", "output_index"]).and_then(Node::count).unwrap_or(0)
}

pub(super) fn text_or_json(value: Node<'_>) -> String {
    if is_string(value) { decode(value.raw()).into_owned() } else { value.raw().to_owned() }
}
