//! Applies a filter to a stream in the client's format, as if each of its texts arrived whole.
//!
//! What the filter holds back goes out with a later delta, or in an added event before the one that ends the text.

use super::delta_shape::{Delta, DeltaShape};
use super::filter_json_values::JsonText;
use super::json_string::{decode, encode};
use super::repeated_spans::{FilteredReply, Role};
use super::rewrite_body::edit;
use super::stream_deltas::{TextId, choice_of, ended_by, template, text_of};
use super::text_fields::{Form, parse, walk_response};
use super::text_filter_trait::Filter;
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::chat::response::error_event_to_and_from_body::error_body_to_event;
use crate::translate::encode_client_stream::StreamEncoder;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::openai_error_body::ErrorBody;
use crate::wire::splice::{Insert, apply_edits};
use crate::wire::sse::{self, Event, Splitter};
use bytes::{Bytes, BytesMut};
use std::borrow::Cow;

/// Rewrites one stream of server-sent events. `S` is the state of the filter.
pub struct StreamRewriter<S> {
    api: ClientApi,
    splitter: Splitter,
    buffer: BytesMut,
    open: Vec<OpenText<S>>,
    reply: FilteredReply,
    /// The Responses API numbers its events, so added ones shift the numbers.
    next_number: Option<u64>,
    /// The last event, if it only continued a text, and that text's index in `open`.
    last_delta: Option<(DeltaShape, usize)>,
}

/// A text that has begun and not ended.
struct OpenText<S> {
    id: TextId,
    role: Role,
    template: (String, String),
    json: JsonText<S>,
}

/// A field of an event that holds text.
struct Field<'a> {
    value: Node<'a>,
    form: Form,
    role: Role,
    choice: Option<u64>,
    continues: Option<TextId>,
}

impl<S: Default> OpenText<S> {
    fn push(&mut self, filter: &mut impl Filter<State = S>, chunk: &str, is_end: bool) -> String {
        let mut out = String::new();
        self.json.push(filter, chunk, is_end, &mut out);
        out
    }
}

impl Field<'_> {
    /// Returns whether the field shows that its choice has moved on from this text, as from reasoning to the reply.
    fn supersedes(&self, id: &TextId) -> bool {
        let is_other = self.continues.as_ref() != Some(id) && self.value.raw() != r#""""#;
        // The arguments of parallel calls may interleave, and annotations arrive in the middle of a text.
        !id.is_json
            && is_other
            && self.choice == Some(id.group)
            && (self.continues.is_some() || self.form == Form::Data)
    }
}

impl<S: Default> StreamRewriter<S> {
    /// Starts a stream for a client of this API.
    #[must_use]
    pub fn new(api: ClientApi) -> Self {
        Self {
            api,
            splitter: Splitter::default(),
            buffer: BytesMut::new(),
            open: Vec::new(),
            reply: FilteredReply::default(),
            next_number: None,
            last_delta: None,
        }
    }

    /// Takes the next bytes of the stream, and returns those for the client.
    pub fn feed(&mut self, filter: &mut impl Filter<State = S>, mut chunk: &[u8]) -> Bytes {
        let mut out = Vec::with_capacity(chunk.len());
        loop {
            if self.buffer.is_empty() {
                self.rewrite_deltas(filter, &mut chunk, &mut out);
            }
            let Some(end) = self.splitter.find_end(chunk) else { break };
            self.buffer.extend_from_slice(&chunk[..end]);
            let block = self.buffer.split();
            self.rewrite_event(filter, &block, &mut out);
            chunk = &chunk[end..];
        }
        self.buffer.extend_from_slice(chunk);
        out.into()
    }

    /// Ends the stream, and returns what was held back.
    pub fn close(&mut self, filter: &mut impl Filter<State = S>) -> Bytes {
        let (block, mut out) = (self.buffer.split(), Vec::new());
        self.rewrite_event(filter, &block, &mut out);
        self.end_texts(filter, |_| true, &mut out);
        self.last_delta = None;
        out.into()
    }

    /// Returns the events that end the stream with an error, in the client's format.
    #[must_use]
    pub fn fail(mut self, status: u16, error: &ErrorBody) -> Bytes {
        let events = error_body_to_event(status, &error.to_bytes());
        let Some(mut encoder) = StreamEncoder::new(self.api) else { return events };
        let (event, mut out) = (encoder.feed(&events), Vec::new());
        match Event::read(&event).data {
            Some(data) if self.api == ClientApi::Responses => self.write(b"event: error", &data, &mut out),
            Some(_) | None => return event,
        }
        out.into()
    }

    /// Takes the events from the start of a chunk that are shaped like the last one, and filters their texts at once.
    fn rewrite_deltas(&mut self, filter: &mut impl Filter<State = S>, chunk: &mut &[u8], out: &mut Vec<u8>) {
        let Some((shape, index)) = &self.last_delta else { return };
        let (mut deltas, mut joined) = (Vec::with_capacity(chunk.len() / shape.len()), String::new());
        while let Some(delta) = shape.first_in(chunk) {
            *chunk = &chunk[delta.event.len()..];
            let start = joined.len();
            joined.push_str(&decode(delta.text));
            deltas.push((delta, start..joined.len()));
        }
        let Some((_, first)) = deltas.first() else { return };
        let text = &mut self.open[*index];
        let filtered = text.push(filter, &joined, false);
        self.reply.push(text.role, &filtered);
        // Any division of the output is right. This one leaves most events unchanged.
        let (mut held_before, mut rest) = (filtered.find(&joined[first.clone()]).unwrap_or(0), &*filtered);
        for (delta, own) in deltas {
            let length = if own.end == joined.len() { rest.len() } else { held_before + own.len() };
            let piece;
            (held_before, (piece, rest)) = (0, rest.split_at(rest.floor_char_boundary(length)));
            self.write_delta(&delta, (piece != &joined[own]).then(|| encode(piece)).as_deref(), out);
        }
    }

    fn write_delta(&mut self, delta: &Delta<'_>, new_text: Option<&str>, out: &mut Vec<u8>) {
        let start = out.len();
        delta.write_with(new_text.unwrap_or(delta.text), out);
        let Some(number) = delta.sequence_number.filter(|_| self.api == ClientApi::Responses) else { return };
        if self.next_number == Some(number) {
            self.next_number = Some(number.saturating_add(1));
        } else {
            let block = out.split_off(start);
            self.write(&block, &Event::read(&block).data.unwrap_or_default(), out);
        }
    }

    fn rewrite_event(&mut self, filter: &mut impl Filter<State = S>, block: &[u8], out: &mut Vec<u8>) {
        self.last_delta = None;
        let Some(data) = Event::read(block).data else { return out.extend_from_slice(block) };
        let Some(event) = parse(&data) else { return self.rewrite_other(filter, block, &data, out) };
        let (fields, ended) = (self.fields_of(filter, event), ended_by(self.api, event));
        let is_continued = |id: &TextId, fields: &[Field<'_>]| {
            fields.iter().any(|field| field.continues.as_ref() == Some(id) && field.value.raw() != r#""""#)
        };
        let is_over = |id: &TextId, later: &[Field<'_>]| {
            ended.includes(id.group) || later.iter().any(|it| it.supersedes(id))
        };
        self.end_texts(filter, |id| !is_continued(id, &fields) && is_over(id, &fields), out);
        let mut edits = Vec::new();
        for (at, field) in fields.iter().enumerate() {
            let Some(id) = &field.continues else {
                let filtered = edit(&data, field.value, field.form, filter);
                edits.extend(self.reply.check(&data, field.value, field.role, filtered));
                continue;
            };
            let Some(index) = self.open.iter().position(|text| text.id == *id) else { continue };
            // Only Gemini's parts are in order. Chat chunks may carry the same reasoning in two fields.
            let later = &fields[at + 1..];
            let is_end = !is_continued(id, later)
                && is_over(id, if self.api == ClientApi::Gemini { later } else { &[] });
            let chunk = decode(field.value.raw());
            let filtered = self.open[index].push(filter, &chunk, is_end);
            self.reply.push(field.role, &filtered);
            if is_end {
                self.open.remove(index);
            }
            edits.extend(
                (filtered != chunk).then(|| (field.value.span(&data), Insert::Owned(encode(&filtered)))),
            );
        }
        // An event that repeats this one ends no text, because this one has ended all that it could.
        if let ([field], Cow::Borrowed(_), Some(b'\n')) = (&fields[..], &data, block.last())
            && let Some(index) = self.open.iter().position(|text| field.continues.as_ref() == Some(&text.id))
            && field.value.raw() != r#""""#
        {
            self.last_delta = Some((DeltaShape::of(block, event, field.value), index));
        }
        if edits.is_empty() && self.api != ClientApi::Responses {
            return out.extend_from_slice(block);
        }
        self.write(block, &apply_edits(&Bytes::copy_from_slice(&data), edits), out);
    }

    /// Handles `[DONE]`, and data that is not JSON.
    fn rewrite_other(
        &mut self,
        filter: &mut impl Filter<State = S>,
        block: &[u8],
        data: &[u8],
        out: &mut Vec<u8>,
    ) {
        let (text, mut filtered) = (String::from_utf8_lossy(data), String::new());
        if text.trim() == "[DONE]" {
            self.end_texts(filter, |_| true, out);
            return out.extend_from_slice(block);
        }
        filter.push(&mut S::default(), &text, true, &mut filtered);
        if filtered == text {
            out.extend_from_slice(block);
        } else {
            self.write(block, filtered.as_bytes(), out);
        }
    }

    /// Lists the text fields of an event, and opens the texts that they begin.
    fn fields_of<'a>(&mut self, filter: &impl Filter, event: Node<'a>) -> Vec<Field<'a>> {
        let mut fields = Vec::new();
        walk_response(event, |path, value, form| {
            let (continues, role) = (text_of(self.api, path, form), Role::of(path, form));
            if let Some(id) = continues.clone().filter(|id| self.open.iter().all(|text| text.id != *id)) {
                let template = template(self.api, path);
                let json = if id.is_json { JsonText::default() } else { JsonText::of_text(filter) };
                self.open.push(OpenText { id, role, template, json });
            }
            fields.push(Field { value, form, role, choice: choice_of(path), continues });
        });
        fields
    }

    /// Ends texts, and writes an event for each that the filter held a part of.
    fn end_texts(
        &mut self,
        filter: &mut impl Filter<State = S>,
        is_over: impl Fn(&TextId) -> bool,
        out: &mut Vec<u8>,
    ) {
        let over: Vec<_> = self.open.extract_if(.., |text| is_over(&text.id)).collect();
        for mut text in over {
            let rest = text.push(filter, "", true);
            self.reply.push(text.role, &rest);
            if !rest.is_empty() {
                let data = [text.template.0, encode(&rest), text.template.1].concat();
                let has_names = matches!(self.api, ClientApi::Anthropic | ClientApi::Responses);
                let name = Node::of_text(&data).text_at("type").filter(|_| has_names);
                self.write(
                    name.map(|name| format!("event: {name}")).unwrap_or_default().as_bytes(),
                    data.as_bytes(),
                    out,
                );
            }
        }
    }

    /// Writes an event with the lines of `block`, but with this data.
    fn write(&mut self, block: &[u8], data: &[u8], out: &mut Vec<u8>) {
        let lines = block.split(|byte| matches!(byte, b'\n' | b'\r'));
        for line in lines.filter(|line| !line.is_empty() && Event::read(line).data.is_none()) {
            out.extend_from_slice(line);
            out.push(b'\n');
        }
        let own_number =
            (self.api == ClientApi::Responses).then(|| parse(data)?.get("sequence_number")).flatten();
        let Some(own_number) = own_number else { return sse::write_json_event(data, out) };
        let (number, span) = (self.next_number.or(own_number.count()).unwrap_or(0), own_number.span(data));
        self.next_number = Some(number.saturating_add(1));
        sse::write_json_event(
            &[&data[..span.start], number.to_string().as_bytes(), &data[span.end..]].concat(),
            out,
        );
    }
}
