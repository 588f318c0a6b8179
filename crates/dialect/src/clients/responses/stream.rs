//! Encodes chat chunks as Responses API events.
//!
//! A response consists of items, of which one is open at a time. The last event repeats the whole response,
//! so the encoder keeps every item until then.

use super::call_item::{CallItem, NO_ARGUMENTS, custom_input, id_prefix};
use super::error::ResponseError;
use super::logprobs::Logprob;
use super::response::{Annotation, Item, Part, Response, Status};
use super::usage::Usage;
use crate::chat::request::decode_tools::CallForm;
use crate::chat::response::chunk_reader::ChunkReader;
use crate::chat::response::citation::Citation;
use crate::chat::response::collect_citations::{CitationCollector, Rest};
use crate::chat::response::decode_message_content::{first_reasoning, non_empty};
use crate::chat::response::delta_sequencer::{DeltaSequencer, Fragment};
use crate::chat::response::finish_reason::early_end;
use crate::chat::response::full_decode::{CalledTool, ParsedDelta};
use crate::chat::response::provider_error::ProviderError;
use crate::wire::attach_native_response;
use crate::wire::sse::{self, Event};
use memchr::memmem::Finder;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use std::mem;
use std::sync::LazyLock;

/// The limit on buffered log probabilities: about ten thousand tokens with twenty alternatives each. They are
/// kept until the end of the stream, where four events repeat them.
const LOGPROBS_BYTES_MAX: usize = 16 << 20;

/// The state of a response being streamed.
#[derive(Debug)]
pub(crate) struct Encoder {
    stage: Stage,
    id: String,
    model: String,
    created_at: u64,
    status: Status,
    early_end: Option<String>,
    citations: CitationCollector,
    usage: Option<Usage>,
    output: Vec<Item>,
    open: Option<OpenItem>,
    chunks: ChunkReader,
    sequence: DeltaSequencer,
    /// The log probabilities to send with the next text delta.
    logprobs: Vec<Logprob>,
    logprobs_bytes: usize,
    n_events: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    NotStarted,
    Started,
    Finished,
}

/// The item that is receiving deltas, with its content so far.
#[derive(Debug)]
struct OpenItem {
    kind: ItemKind,
    id: String,
    text: String,
    logprobs: Vec<Logprob>,
    annotations: Vec<Annotation>,
    /// The token that ends a reasoning item.
    token: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum ItemKind {
    Reasoning,
    Text,
    Refusal,
    Call { call_id: String, tool: CalledTool },
}

/// A stream event. Each event type uses a subset of the fields.
#[derive(Default, Serialize)]
struct StreamEvent<'a> {
    #[serde(rename = "type")]
    kind: String,
    sequence_number: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    response: Option<Response<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    item_id: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    output_index: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    content_index: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    summary_index: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    item: Option<&'a Item>,
    #[serde(skip_serializing_if = "Option::is_none")]
    part: Option<Part>,
    #[serde(skip_serializing_if = "Option::is_none")]
    annotation_index: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    annotation: Option<&'a Annotation>,
    #[serde(skip_serializing_if = "Option::is_none")]
    delta: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<&'a str>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    logprobs: &'a [Logprob],
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    arguments: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    input: Option<&'a str>,
    /// The error code, where the API specifies it, next to `message`.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
    /// A copy of the error, in the field that makes SDKs raise an exception.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a ResponseError>,
}

impl Default for Encoder {
    fn default() -> Self {
        Self {
            stage: Stage::NotStarted,
            id: String::new(),
            model: String::new(),
            created_at: 0,
            status: Status::InProgress,
            early_end: None,
            citations: CitationCollector::default(),
            usage: None,
            output: Vec::new(),
            open: None,
            chunks: ChunkReader::default(),
            sequence: DeltaSequencer::default(),
            logprobs: Vec::new(),
            logprobs_bytes: 0,
            n_events: 0,
        }
    }
}

impl ItemKind {
    /// Returns the prefixes of the item's event names: one for its part, if it has one, and one for its text.
    const fn event_prefixes(&self) -> (Option<&'static str>, &'static str) {
        match self {
            Self::Reasoning => (Some("response.reasoning_summary_part"), "response.reasoning_summary_text"),
            Self::Text => (Some("response.content_part"), "response.output_text"),
            Self::Refusal => (Some("response.content_part"), "response.refusal"),
            Self::Call { .. } => (None, "response.function_call_arguments"),
        }
    }

    /// Checks whether the item is a call that the client expects in another form than the model writes it.
    /// It can be converted only when it is complete.
    const fn is_converted_call(&self) -> bool {
        matches!(self, Self::Call { tool, .. } if !tool.call_form.is_function())
    }

    const fn id_prefix(&self) -> &'static str {
        match self {
            Self::Reasoning => "rs",
            Self::Text | Self::Refusal => "msg",
            Self::Call { tool, .. } => id_prefix(tool.call_form),
        }
    }
}

impl OpenItem {
    fn item(&self, parts: Vec<Part>, status: Status) -> Item {
        let (id, status) = (self.id.clone(), status.name());
        match &self.kind {
            ItemKind::Reasoning => {
                Item::Reasoning { id, summary: parts, encrypted_content: self.token.clone(), status }
            }
            ItemKind::Text | ItemKind::Refusal => {
                Item::Message { id, role: "assistant", content: parts, status }
            }
            ItemKind::Call { call_id, tool } => {
                Item::Call(CallItem::new(id, call_id.clone(), tool.clone(), self.text.clone(), status))
            }
        }
    }

    fn part(&self) -> Option<Part> {
        let text = self.text.clone();
        match self.kind {
            ItemKind::Reasoning => Some(Part::SummaryText { text }),
            ItemKind::Text => Some(Part::OutputText {
                text,
                annotations: self.annotations.clone(),
                logprobs: self.logprobs.clone(),
            }),
            ItemKind::Refusal => Some(Part::Refusal { refusal: text }),
            ItemKind::Call { .. } => None,
        }
    }

    /// Builds an event about the item's part or text.
    fn event(&self, output_index: usize, name: &str, stage: &str) -> StreamEvent<'_> {
        StreamEvent {
            kind: format!("{name}.{stage}"),
            item_id: Some(&self.id),
            output_index: Some(output_index),
            content_index: matches!(self.kind, ItemKind::Text | ItemKind::Refusal).then_some(0),
            summary_index: matches!(self.kind, ItemKind::Reasoning).then_some(0),
            ..StreamEvent::default()
        }
    }
}

/// Returns the sequence number of a native delta, without parsing it. No text can hold an unescaped quote.
fn number_of_delta(event: &[u8]) -> Option<u64> {
    static FIELD: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(r#""sequence_number":"#));
    sse::leading_type(event).filter(|kind| kind.ends_with(b".delta"))?;
    let value = event[FIELD.find(event)? + FIELD.needle().len()..].trim_ascii_start();
    std::str::from_utf8(value.split(|byte| !byte.is_ascii_digit()).next()?).ok()?.parse().ok()
}

impl Encoder {
    /// Encodes one event of the internal stream.
    pub(crate) fn encode(&mut self, event: &[u8], out: &mut Vec<u8>) {
        if let Some(original) = attach_native_response::extract_event(event, out) {
            return self.track_native_event(original);
        }
        match Event::read(event).data {
            _ if self.stage == Stage::Finished => {}
            // An SSE comment is a keep-alive in every API, so it passes through.
            None => out.extend_from_slice(event),
            Some(data) => {
                let result = if data.trim_ascii() == b"[DONE]" {
                    self.end(out)
                } else {
                    self.encode_chunk(&data, out)
                };
                result.unwrap_or_else(|error| self.fail(error, out));
            }
        }
    }

    /// Updates the encoder's position from a native event that passes through.
    fn track_native_event(&mut self, original: &[u8]) {
        #[derive(Deserialize)]
        struct NativeEvent {
            #[serde(rename = "type")]
            kind: String,
            #[serde(default)]
            sequence_number: u64,
        }
        if let Some(number) = number_of_delta(original) {
            (self.n_events, self.stage) = (number.saturating_add(1), Stage::Started);
            return;
        }
        let Some(data) = Event::read(original).data else { return };
        let Ok(native) = serde_json::from_slice::<NativeEvent>(&data) else { return };
        self.n_events = native.sequence_number + 1;
        self.stage = match native.kind.as_str() {
            "response.completed"
            | "response.incomplete"
            | "response.cancelled"
            | "response.failed"
            | "error" => Stage::Finished,
            _ => Stage::Started,
        };
    }

    fn encode_chunk(&mut self, data: &[u8], out: &mut Vec<u8>) -> Result<(), ProviderError> {
        let chunk = self.chunks.read(data)?;
        self.usage = Usage::of(chunk.usage).or(self.usage);
        if self.stage == Stage::NotStarted {
            self.id = chunk.id.unwrap_or_default();
            self.sequence.response_id.clone_from(&self.id);
            self.model = chunk.model.unwrap_or_default();
            self.created_at = chunk.created.unwrap_or(0);
            self.begin(out);
        }
        self.citations.set_lists([chunk.citations, chunk.search_results]);
        for mut choice in chunk.choices {
            self.citations.add_annotations(choice.delta.annotations.take().as_deref());
            if choice.delta.is_text() {
                self.buffer_logprobs(choice.logprobs.as_deref())?;
            } else if self.open.as_ref().is_some_and(|open| open.kind == ItemKind::Reasoning) {
                // The buffered tokens without text were partial characters of the reasoning.
                self.logprobs.clear();
            }
            for fragment in self.sequence.feed(choice.delta)? {
                self.encode_fragment(fragment, out);
            }
            if let Some(reason) = choice.finish_reason.as_deref() {
                let native = choice.native_finish_reason.as_deref();
                (self.status, self.early_end) = (Status::of(reason, native), early_end(Some(reason), native));
            }
        }
        Ok(())
    }

    fn buffer_logprobs(&mut self, logprobs: Option<&RawValue>) -> Result<(), ProviderError> {
        self.logprobs_bytes += logprobs.map_or(0, |logprobs| logprobs.get().len());
        if self.logprobs_bytes > LOGPROBS_BYTES_MAX {
            return Err(ProviderError::of_stream("too many log probabilities: ask for fewer top_logprobs"));
        }
        self.logprobs.extend(Logprob::all_of(logprobs));
        Ok(())
    }

    fn begin(&mut self, out: &mut Vec<u8>) {
        self.stage = Stage::Started;
        self.emit_response("response.created", Status::InProgress, out);
        self.emit_response("response.in_progress", Status::InProgress, out);
    }

    fn encode_delta(&mut self, mut delta: ParsedDelta, out: &mut Vec<u8>) {
        let token = delta.take_reasoning_token();
        let ParsedDelta { content, refusal, reasoning_content, reasoning, .. } = delta;
        let thought = first_reasoning([reasoning_content, reasoning, content.thought]);
        self.append(ItemKind::Reasoning, thought.or(token.as_ref().map(|_| String::new())), out);
        if let (Some(open), Some(_)) = (&mut self.open, &token) {
            open.token = token;
            self.close(out);
        }
        self.append(ItemKind::Text, non_empty(content.text), out);
        self.append(ItemKind::Refusal, non_empty(refusal), out);
    }

    /// Appends text to the open item if that is of this kind, or else to a new one.
    fn append(&mut self, kind: ItemKind, text: Option<String>, out: &mut Vec<u8>) {
        let Some(text) = text else { return };
        if self.open.as_ref().is_none_or(|open| open.kind != kind) {
            self.open(kind, out);
        }
        self.write_delta(&text, out);
    }

    fn encode_fragment(&mut self, fragment: Fragment, out: &mut Vec<u8>) {
        match fragment {
            Fragment::Content(delta) => self.encode_delta(delta, out),
            Fragment::Call { id, tool, arguments } => {
                self.open(ItemKind::Call { call_id: id, tool }, out);
                self.write_delta(&arguments, out);
            }
            Fragment::Arguments(suffix) => self.write_delta(&suffix, out),
        }
    }

    /// Appends text to the open item and emits the delta event.
    fn write_delta(&mut self, suffix: &str, out: &mut Vec<u8>) {
        let Some(mut open) = self.open.take() else { return };
        open.text.push_str(suffix);
        if open.kind == ItemKind::Text {
            self.citations.add_text(suffix);
        }
        if !suffix.is_empty() && !open.kind.is_converted_call() {
            let logprobs =
                if open.kind == ItemKind::Text { mem::take(&mut self.logprobs) } else { Vec::new() };
            let event = open.event(self.output.len(), open.kind.event_prefixes().1, "delta");
            self.emit(StreamEvent { delta: Some(suffix), logprobs: &logprobs, ..event }, out);
            open.logprobs.extend(logprobs);
        }
        self.open = Some(open);
    }

    fn open(&mut self, kind: ItemKind, out: &mut Vec<u8>) {
        self.close(out);
        let index = self.output.len();
        let id = format!("{}_{}_{index}", kind.id_prefix(), self.id);
        let open = OpenItem {
            id,
            kind,
            text: String::new(),
            logprobs: Vec::new(),
            annotations: Vec::new(),
            token: None,
        };
        self.emit_item("response.output_item.added", &open.item(Vec::new(), Status::InProgress), out);
        if let Some(part) = open.kind.event_prefixes().0 {
            self.emit(StreamEvent { part: open.part(), ..open.event(index, part, "added") }, out);
        }
        self.open = Some(open);
    }

    fn close(&mut self, out: &mut Vec<u8>) {
        self.close_as(Status::Complete, out);
    }

    fn close_as(&mut self, status: Status, out: &mut Vec<u8>) {
        let Some(mut open) = self.open.take() else { return };
        match &open.kind {
            ItemKind::Call { tool, .. } if tool.call_form == CallForm::Custom => {
                let (index, name, input) =
                    (self.output.len(), "response.custom_tool_call_input", custom_input(&open.text));
                self.emit(StreamEvent { delta: Some(&input), ..open.event(index, name, "delta") }, out);
                self.emit(StreamEvent { input: Some(&input), ..open.event(index, name, "done") }, out);
            }
            kind if kind.is_converted_call() => {}
            ItemKind::Reasoning | ItemKind::Text | ItemKind::Refusal | ItemKind::Call { .. } => {
                self.end_text(&mut open, out);
            }
        }
        let item = open.item(open.part().into_iter().collect(), status);
        self.emit_item("response.output_item.done", &item, out);
        self.output.push(item);
    }

    /// Emits the events that end an item's text and its part.
    fn end_text(&mut self, open: &mut OpenItem, out: &mut Vec<u8>) {
        let (index, (part, text)) = (self.output.len(), open.kind.event_prefixes());
        if open.text.is_empty() && matches!(open.kind, ItemKind::Call { .. }) {
            open.text.push_str(NO_ARGUMENTS);
            self.emit(StreamEvent { delta: Some(NO_ARGUMENTS), ..open.event(index, text, "delta") }, out);
        }
        if open.kind == ItemKind::Text {
            // These belong to trailing tokens that produced no text.
            open.logprobs.append(&mut self.logprobs);
            let end = self.citations.text().len();
            let start = end.saturating_sub(open.text.len());
            if self.citations.has_any_up_to(start) {
                self.annotate_earlier(Rest::Kept, out);
            }
            let cited = self.citations.take(start, end, Rest::Kept);
            self.annotate((index, &open.id), &mut open.annotations, cited, out);
        }
        let done = open.event(index, text, "done");
        let full_text = Some(open.text.as_str());
        self.emit(
            match &open.kind {
                ItemKind::Reasoning | ItemKind::Text => {
                    StreamEvent { text: full_text, logprobs: &open.logprobs, ..done }
                }
                ItemKind::Refusal => StreamEvent { refusal: full_text, ..done },
                ItemKind::Call { tool, .. } => {
                    StreamEvent { arguments: full_text, name: Some(&tool.name), ..done }
                }
            },
            out,
        );
        if let Some(part) = part {
            self.emit(StreamEvent { part: open.part(), ..open.event(index, part, "done") }, out);
        }
    }

    /// Adds citations to the text of an item, and emits their events.
    fn annotate(
        &mut self,
        (index, id): (usize, &str),
        annotations: &mut Vec<Annotation>,
        cited: Vec<Citation>,
        out: &mut Vec<u8>,
    ) {
        for annotation in cited.into_iter().map(Annotation::from) {
            let event = StreamEvent {
                kind: "response.output_text.annotation.added".to_owned(),
                item_id: Some(id),
                output_index: Some(index),
                content_index: Some(0),
                annotation_index: Some(annotations.len()),
                annotation: Some(&annotation),
                ..StreamEvent::default()
            };
            self.emit(event, out);
            annotations.push(annotation);
        }
    }

    /// Adds the citations that arrived after their item was closed. The last event has the items with them.
    fn annotate_earlier(&mut self, rest: Rest, out: &mut Vec<u8>) {
        if self.citations.is_empty() {
            return;
        }
        let (mut output, mut start) = (mem::take(&mut self.output), 0);
        for (index, item) in output.iter_mut().enumerate() {
            if let Item::Message { id, content, .. } = item
                && let [Part::OutputText { text, annotations, .. }] = content.as_mut_slice()
            {
                let end = start + text.len();
                let rest = if end < self.citations.text().len() { Rest::Kept } else { rest };
                let cited = self.citations.take(mem::replace(&mut start, end), end, rest);
                self.annotate((index, id.as_str()), annotations, cited, out);
            }
        }
        self.output = output;
    }

    fn end(&mut self, out: &mut Vec<u8>) -> Result<(), ProviderError> {
        if self.stage == Stage::NotStarted {
            self.begin(out);
        }
        for fragment in self.sequence.end()? {
            self.encode_fragment(fragment, out);
        }
        // A client must not run a call whose arguments were cut off.
        self.close_as(if self.status == Status::InProgress { Status::Complete } else { self.status }, out);
        self.annotate_earlier(Rest::Included, out);
        self.stage = Stage::Finished;
        match self.status {
            Status::InProgress | Status::Complete => {
                self.emit_response("response.completed", Status::Complete, out);
            }
            Status::Truncated | Status::Filtered | Status::Interrupted => {
                self.emit_response("response.incomplete", self.status, out);
            }
        }
        Ok(())
    }

    fn fail(&mut self, error: ProviderError, out: &mut Vec<u8>) {
        self.stage = Stage::Finished;
        let failure = ResponseError::of(error);
        let event = StreamEvent {
            kind: "error".to_owned(),
            code: Some(&failure.code),
            message: Some(&failure.message),
            error: Some(&failure),
            ..StreamEvent::default()
        };
        self.emit(event, out);
    }

    fn emit_item(&mut self, kind: &str, item: &Item, out: &mut Vec<u8>) {
        let output_index = Some(self.output.len());
        self.emit(
            StreamEvent { kind: kind.to_owned(), output_index, item: Some(item), ..StreamEvent::default() },
            out,
        );
    }

    fn emit_response(&mut self, kind: &str, status: Status, out: &mut Vec<u8>) {
        let response = Response {
            output: &self.output,
            native_finish_reason: self.early_end.as_deref(),
            usage: self.usage.filter(|_| status != Status::InProgress),
            ..Response::new(&self.id, &self.model, self.created_at, status)
        };
        let event = StreamEvent { kind: kind.to_owned(), response: Some(response), ..StreamEvent::default() };
        write(&StreamEvent { sequence_number: self.n_events, ..event }, out);
        self.n_events += 1;
    }

    fn emit(&mut self, event: StreamEvent<'_>, out: &mut Vec<u8>) {
        write(&StreamEvent { sequence_number: self.n_events, ..event }, out);
        self.n_events += 1;
    }
}

fn write(event: &StreamEvent<'_>, out: &mut Vec<u8>) {
    out.extend_from_slice(format!("event: {}\n", event.kind).as_bytes());
    sse::write_data(event, out);
    out.extend_from_slice(b"\n\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn buffered_log_probabilities_are_bounded() {
        let logprobs = serde_json::json!({"content": [{"token": "a".repeat(LOGPROBS_BYTES_MAX / 2)}]});
        let chunk = serde_json::json!({"choices": [{"logprobs": logprobs}]}).to_string();
        let mut encoder = Encoder::default();
        encoder.encode_chunk(chunk.as_bytes(), &mut Vec::new()).unwrap();
        encoder.encode_chunk(chunk.as_bytes(), &mut Vec::new()).unwrap_err();
    }
}
