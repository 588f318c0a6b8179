//! Collects the finished items of a Responses API response, so that later requests can refer to them.
//!
//! A translated item is named after the provider's id for its response or call. Some servers repeat those, so such
//! an item gets a new id here. A provider's own item keeps its id, because the provider checks it.

use crate::operations::item_references::is_lost_reasoning;
use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::splice::{Edit, Insert, apply_edits};
use crate::wire::sse::{self, Event, Splitter};
use bytes::{Bytes, BytesMut};
use std::mem;

/// A finished item.
#[derive(Debug, PartialEq, Eq)]
pub struct OutputItem {
    /// The id that the client sees.
    pub id: String,
    /// The input item that a reference stands for. It is empty if no provider could use it.
    pub json: String,
}

/// A reader of one response, which is buffered or streamed.
#[derive(Debug, Default)]
pub struct ItemCollector {
    /// Tells this response's new ids from those of others.
    salt: u64,
    /// The response's id, if it says that its provider does not store it.
    unstored_id: Option<String>,
    is_stream: bool,
    splitter: Splitter,
    partial_event: BytesMut,
    finished: Vec<OutputItem>,
}

impl ItemCollector {
    /// Creates a collector. The same response gets the same ids with the same salt.
    #[must_use]
    pub fn new(salt: u64) -> Self {
        Self { salt, ..Self::default() }
    }

    /// Reads a buffered response, and returns what the client gets.
    pub fn read_response(&mut self, body: &Bytes) -> Bytes {
        let json = JsonBody::around_request(body.clone());
        let response = if json.is_valid() { json.root() } else { Node::default() };
        let edits = self.rename_output(response, body);
        output(response).for_each(|(index, item)| self.collect(item, index));
        apply_edits(body, edits)
    }

    /// Reads part of a stream, and returns the events that it completes.
    pub fn feed(&mut self, mut chunk: Bytes) -> Bytes {
        self.is_stream = true;
        let mut events = Vec::with_capacity(chunk.len());
        while let Some(end) = self.splitter.find_end(&chunk) {
            let last_part = chunk.split_to(end);
            let joined = sse::join_buffered(&mut self.partial_event, &last_part);
            events.extend_from_slice(&self.read_event(&joined.map_or(last_part, BytesMut::freeze)));
        }
        self.partial_event.extend_from_slice(&chunk);
        events.into()
    }

    /// Returns the rest of a stream that has ended.
    pub fn close(&mut self) -> Bytes {
        let rest = mem::take(&mut self.partial_event);
        self.read_event(&rest.freeze())
    }

    /// Returns the items that have finished since the last call.
    pub fn take_finished(&mut self) -> Vec<OutputItem> {
        mem::take(&mut self.finished)
    }

    fn read_event(&mut self, event: &Bytes) -> Bytes {
        if self.unstored_id.is_none() && sse::leading_type(event).is_some_and(|it| it.ends_with(b".delta")) {
            return event.clone();
        }
        let data = Bytes::from(Event::read(event).data.unwrap_or_default().into_owned());
        let json = JsonBody::around_request(data.clone());
        let root = if json.is_valid() { json.root() } else { Node::default() };
        let (mut edits, index) = (Vec::new(), root.get("output_index").and_then(Node::count).unwrap_or(0));
        for (name, value) in root.fields() {
            match &*name {
                "response" => edits.extend(self.rename_output(value, &data)),
                "item_id" => edits.extend(self.rename((root, "item_id"), index, &data)),
                "item" => {
                    edits.extend(self.rename((value, "id"), index, &data));
                    if root.text_at("type").is_some_and(|kind| kind == "response.output_item.done") {
                        self.collect(value, index);
                    }
                }
                _ => {}
            }
        }
        if edits.is_empty() {
            return event.clone();
        }
        let name = sse::leading_type(event).map(|kind| [b"event: ", kind, b"\n"].concat());
        let mut renamed = name.unwrap_or_default();
        sse::write_json_event(&apply_edits(&data, edits), &mut renamed);
        renamed.into()
    }

    fn rename_output(&mut self, response: Node<'_>, body: &[u8]) -> Vec<Edit<'static>> {
        if response.get("store").is_some_and(|store| store.raw() == "false") {
            self.unstored_id = response.text_at("id").map(String::from);
        }
        output(response).filter_map(|(index, item)| self.rename((item, "id"), index, body)).collect()
    }

    fn rename(&self, (object, field): (Node<'_>, &str), index: u64, body: &[u8]) -> Option<Edit<'static>> {
        let id = self.new_id((object, field), index)?;
        Some((object.get(field)?.span(body), Insert::Owned(Json::string(&id).to_string())))
    }

    /// Returns the new id of the item at this index, if translation made the one in `field`.
    fn new_id(&self, (object, field): (Node<'_>, &str), index: u64) -> Option<String> {
        let (response_id, id) = (self.unstored_id.as_deref()?, object.text_at(field)?);
        let (prefix, origin) = id.split_once('_')?;
        // Only a buffered response names an item after its call.
        let is_of_call = !self.is_stream && object.text_at("call_id").is_some_and(|call| call == origin);
        let step = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01B3);
        (origin.starts_with(response_id) || is_of_call)
            .then(|| format!("{prefix}_{:016x}{index:02x}", response_id.bytes().fold(self.salt, step)))
    }

    fn collect(&mut self, item: Node<'_>, index: u64) {
        let Some(id) = self.new_id((item, "id"), index) else {
            // The provider would look for the id of reasoning that it has not stored.
            let is_lost = self.unstored_id.is_some() && is_lost_reasoning(item);
            let json = if is_lost { String::new() } else { item.raw().to_owned() };
            let own = item.text_at("id").map(|id| OutputItem { id: id.into(), json });
            return self.finished.extend(own);
        };
        let mut item = Json::of_node(item);
        item.set("id", Json::string(&id));
        // Translation ignores reasoning without a token, and OpenAI would look for its id.
        let is_useless = item.is("type", "reasoning") && item.get("encrypted_content").is_none();
        self.finished
            .push(OutputItem { id, json: if is_useless { String::new() } else { item.to_string() } });
    }
}

fn output(response: Node<'_>) -> impl Iterator<Item = (u64, Node<'_>)> {
    (0..).zip(response.get("output").into_iter().flat_map(Node::items))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stream(store: bool, id: &str) -> String {
        let events = [
            format!(r#"{{"response":{{"id":"c","store":{store},"output":[]}}}}"#),
            format!(r#"{{"item_id":"{id}","output_index":0,"delta":"msg_c_0"}}"#),
            format!(r#"{{"type":"response.output_item.done","output_index":0,"item":{{"id":"{id}"}}}}"#),
            format!(r#"{{"response":{{"id":"c","store":{store},"output":[{{"id":"{id}"}}]}}}}"#),
        ];
        events.map(|data| format!("event: e\ndata: {data}\n\n: comment\n\n")).concat() + "data: {"
    }

    #[test]
    fn a_providers_reasoning_is_left_out_if_it_is_neither_stored_nor_complete() {
        for (store, more, is_left_out) in
            [(false, "", true), (true, "", false), (false, r#","encrypted_content":"e""#, false)]
        {
            let item = format!(r#"{{"type":"reasoning","id":"rs_1"{more}}}"#);
            let body = Bytes::from(format!(r#"{{"id":"c","store":{store},"output":[{item}]}}"#));
            let mut collector = ItemCollector::new(1);
            assert_eq!(collector.read_response(&body), body);
            assert_eq!(collector.take_finished()[0].json.is_empty(), is_left_out);
        }
    }

    #[test]
    fn only_a_translated_item_is_renamed_in_every_event_however_the_stream_is_split() {
        for (store, size) in [(false, 1), (false, 1_000), (true, 7)] {
            let (mut collector, mut seen) = (ItemCollector::new(1), Vec::new());
            for chunk in stream(store, "msg_c_0").as_bytes().chunks(size) {
                seen.extend(collector.feed(Bytes::copy_from_slice(chunk)));
            }
            seen.extend(collector.close());
            let [OutputItem { id, json }] = collector.take_finished().try_into().unwrap();
            assert_eq!((id == "msg_c_0", json), (store, format!(r#"{{"id":"{id}"}}"#)));
            assert_eq!(String::from_utf8(seen).unwrap(), stream(store, &id));
        }
    }
}
