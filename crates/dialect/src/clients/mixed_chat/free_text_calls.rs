//! Gives a client the calls of its custom tools as Cursor reads them: as calls of functions, whose arguments are the
//! plain text.

use crate::clients::responses::call_item::custom_input;
use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::sse::{Event, Splitter, join_buffered, write_json_event};
use bytes::{Bytes, BytesMut};
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, BTreeSet};

/// Rewrites one chat response.
#[derive(Debug)]
pub struct FreeTextCalls {
    tools: BTreeSet<String>,
    splitter: Splitter,
    buffer: BytesMut,
    /// The arguments that are held back until they are complete, by the indices of their choice and their call.
    held: BTreeMap<(u64, u64), String>,
}

impl FreeTextCalls {
    /// Starts a response to a request whose functions with these names stand for custom tools.
    #[must_use]
    pub fn new(tools: BTreeSet<String>) -> Self {
        Self { tools, splitter: Splitter::default(), buffer: BytesMut::new(), held: BTreeMap::new() }
    }

    /// Rewrites a buffered response.
    #[must_use]
    pub fn rewrite(&self, body: Bytes) -> Bytes {
        let json = JsonBody::new(body.clone());
        if !json.is_valid() {
            return body;
        }
        let mut response = Json::of_node(json.root());
        let messages = response.items_of("choices").filter_map(|choice| choice.get("message"));
        for function in messages.flat_map(|it| it.items_of("tool_calls")).filter_map(|it| it.get("function"))
        {
            if function.text_at("name").is_some_and(|name| self.tools.contains(&name)) {
                let text = custom_input(&function.text_at("arguments").unwrap_or_default());
                function.set("arguments", Json::string(&text));
            }
        }
        response.edited().unwrap_or(body)
    }

    /// Takes the next bytes of a stream, and returns those for the client.
    pub fn feed(&mut self, mut chunk: &[u8]) -> Bytes {
        let mut out = Vec::with_capacity(chunk.len());
        while let Some(end) = self.splitter.find_end(chunk) {
            let joined = join_buffered(&mut self.buffer, &chunk[..end]);
            let event = joined.as_deref().unwrap_or(&chunk[..end]);
            match Event::read(event).data.and_then(|data| self.rewrite_chunk(&data)) {
                Some(data) => write_json_event(&data, &mut out),
                None => out.extend_from_slice(event),
            }
            chunk = &chunk[end..];
        }
        self.buffer.extend_from_slice(chunk);
        out.into()
    }

    fn rewrite_chunk(&mut self, data: &[u8]) -> Option<Bytes> {
        serde_json::from_slice::<IgnoredAny>(data).ok()?;
        let mut chunk = Json::of(data);
        for choice in chunk.items_of("choices") {
            let (number, has_ended) = (index_of(choice), choice.get("finish_reason").is_some());
            let Some(delta) = choice.get("delta") else { continue };
            delta.items_of("tool_calls").for_each(|call| self.hold(number, call));
            // Arguments that never became JSON are passed on whole.
            let rest = self.held.extract_if(.., |(own, _), _| has_ended && *own == number);
            let rest = rest.map(|((_, index), text)| {
                let function = Json::object([("arguments", Json::string(&text))]);
                Json::object([("index", Json::literal(index.to_string())), ("function", function)])
            });
            let rest: Vec<_> = rest.collect();
            if !rest.is_empty() {
                delta.append_to("tool_calls", rest);
            }
        }
        chunk.edited()
    }

    /// Takes the arguments out of a delta, and gives the delta that completes them their text.
    fn hold(&mut self, choice: u64, call: &mut Json<'_>) {
        let key = (choice, index_of(call));
        let Some(function) = call.get("function") else { return };
        if function.text_at("name").is_some_and(|name| self.tools.contains(&name)) {
            self.held.entry(key).or_default();
        }
        let Some(held) = self.held.get_mut(&key) else { return };
        held.push_str(&function.text_at("arguments").unwrap_or_default());
        let may_be_complete =
            held.trim_end().strip_suffix('}').is_some_and(|it| it.trim_end().ends_with('"'));
        let is_complete = may_be_complete && serde_json::from_str::<IgnoredAny>(held).is_ok();
        let complete = is_complete.then(|| self.held.remove(&key)).flatten();
        function.set("arguments", Json::string(&complete.as_deref().map(custom_input).unwrap_or_default()));
    }
}

fn index_of(object: &mut Json<'_>) -> u64 {
    object.get("index").and_then(|index| index.raw().parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn the_text_arrives_whole_wherever_its_arguments_are_split() {
        let arguments = r#"{"input": "a \"}\" b"}"#;
        for at in 0..arguments.len() {
            let mut calls = FreeTextCalls::new(["patch".to_owned()].into());
            let (first, second) = arguments.split_at(at);
            let functions = [json!({ "name": "patch", "arguments": first }), json!({ "arguments": second })];
            let texts = functions.map(|function| {
                let chunk = json!({ "choices": [{ "delta": { "tool_calls": [{ "function": function }] } }] });
                let event = calls.feed(format!("data: {chunk}\n\n").as_bytes());
                let chunk: Value = serde_json::from_slice(&event["data: ".len()..]).unwrap();
                chunk["choices"][0]["delta"]["tool_calls"][0]["function"]["arguments"].clone()
            });
            assert_eq!(texts, ["", r#"a "}" b"#]);
        }
    }
}
