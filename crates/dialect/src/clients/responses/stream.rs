//! Encodes chat chunks as Responses API events.
//!
//! A response consists of items, of which one is open at a time. The last event repeats the whole response,
//! so the encoder keeps every item until then.

use super::error::ResponseError;
use super::logprobs::Logprob;
use super::response::{Item, NO_ARGUMENTS, Part, Response, Status};
use super::usage::Usage;
use crate::chat::response::delta_sequencer::{DeltaSequencer, Fragment};
use crate::chat::response::message_content::{first_reasoning, non_empty};
use crate::chat::response::parsed::{Chunk, ParsedDelta};
use crate::chat::response::provider_error::ProviderError;
use crate::wire::native_response;
use crate::wire::sse::{self, Event};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::mem;

/// Those of some ten thousand tokens with twenty alternatives each. They are kept, and told four times at the end.
const LOGPROBS_BYTES_MAX: usize = 16 << 20;

/// How far a response is told.
#[derive(Debug)]
pub(crate) struct Encoder {
    stage: Stage,
    id: String,
    model: String,
    created_at: u64,
    standing: Status,
    usage: Option<Usage>,
    output: Vec<Item>,
    open: Option<Open>,
    sequence: DeltaSequencer,
    /// Those that go with the next piece of text.
    logprobs: Vec<Logprob>,
    logprobs_bytes: usize,
    n_events: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Unsaid,
    Begun,
    Over,
}

/// The item that grows, and what it says so far.
#[derive(Debug)]
struct Open {
    kind: Kind,
    id: String,
    text: String,
    logprobs: Vec<Logprob>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Kind {
    Thought,
    Text,
    Refusal,
    Call { call_id: String, name: String },
}

/// An event. Each kind has some of the fields.
#[derive(Default, Serialize)]
struct Told<'a> {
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
    /// Of an error, as the API has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    code: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
    /// The same where SDKs look for what they have to raise.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a ResponseError>,
}

impl Default for Encoder {
    fn default() -> Self {
        Self {
            stage: Stage::Unsaid,
            id: String::new(),
            model: String::new(),
            created_at: 0,
            standing: Status::InProgress,
            usage: None,
            output: Vec::new(),
            open: None,
            sequence: DeltaSequencer::default(),
            logprobs: Vec::new(),
            logprobs_bytes: 0,
            n_events: 0,
        }
    }
}

impl Kind {
    /// What its events begin with: those of the part that grows in it, if there is one, and those of its text.
    const fn events(&self) -> (Option<&'static str>, &'static str) {
        match self {
            Self::Thought => (Some("response.reasoning_summary_part"), "response.reasoning_summary_text"),
            Self::Text => (Some("response.content_part"), "response.output_text"),
            Self::Refusal => (Some("response.content_part"), "response.refusal"),
            Self::Call { .. } => (None, "response.function_call_arguments"),
        }
    }

    const fn prefix(&self) -> &'static str {
        match self {
            Self::Thought => "rs",
            Self::Text | Self::Refusal => "msg",
            Self::Call { .. } => "fc",
        }
    }
}

impl Open {
    fn item(&self, parts: Vec<Part>, standing: Status) -> Item {
        let (id, status) = (self.id.clone(), standing.name());
        match &self.kind {
            Kind::Thought => Item::Reasoning { id, summary: parts, status },
            Kind::Text | Kind::Refusal => Item::Message { id, role: "assistant", content: parts, status },
            Kind::Call { call_id, name } => Item::FunctionCall {
                id,
                call_id: call_id.clone(),
                name: name.clone(),
                arguments: self.text.clone(),
                status,
            },
        }
    }

    fn part(&self) -> Option<Part> {
        let text = self.text.clone();
        match self.kind {
            Kind::Thought => Some(Part::SummaryText { text }),
            Kind::Text => Some(Part::output(text, self.logprobs.clone())),
            Kind::Refusal => Some(Part::Refusal { refusal: text }),
            Kind::Call { .. } => None,
        }
    }

    /// An event about its part or its text.
    fn event(&self, output_index: usize, name: &str, stage: &str) -> Told<'_> {
        Told {
            kind: format!("{name}.{stage}"),
            item_id: Some(&self.id),
            output_index: Some(output_index),
            content_index: matches!(self.kind, Kind::Text | Kind::Refusal).then_some(0),
            summary_index: matches!(self.kind, Kind::Thought).then_some(0),
            ..Told::default()
        }
    }
}

impl Encoder {
    /// Tells what one event of the stream says.
    pub(crate) fn encode(&mut self, event: &[u8], into: &mut Vec<u8>) {
        if let Some(original) = native_response::extract_event(event) {
            self.follow(&original);
            into.extend_from_slice(&original);
            return;
        }
        match Event::read(event).data {
            _ if self.stage == Stage::Over => {}
            // A comment keeps the connection alive, whatever is spoken on it.
            None => into.extend_from_slice(event),
            Some(data) => {
                let told = if data.trim_ascii() == b"[DONE]" {
                    self.end(into)
                } else {
                    self.tell_chunk(&data, into)
                };
                told.unwrap_or_else(|error| self.fail(error, into));
            }
        }
    }

    /// Keeps the place in what the provider says in its own words.
    fn follow(&mut self, original: &[u8]) {
        #[derive(Deserialize)]
        struct Said {
            #[serde(rename = "type")]
            kind: String,
            #[serde(default)]
            sequence_number: u64,
        }
        let Some(data) = Event::read(original).data else { return };
        let Ok(said) = serde_json::from_slice::<Said>(&data) else { return };
        self.n_events = said.sequence_number + 1;
        self.stage = match said.kind.as_str() {
            "response.completed"
            | "response.incomplete"
            | "response.cancelled"
            | "response.failed"
            | "error" => Stage::Over,
            _ => Stage::Begun,
        };
    }

    fn tell_chunk(&mut self, data: &[u8], into: &mut Vec<u8>) -> Result<(), ProviderError> {
        let chunk = Chunk::read(data)?;
        self.usage = Usage::of(chunk.usage).or(self.usage);
        if self.stage == Stage::Unsaid {
            self.id = chunk.id.unwrap_or_default();
            self.model = chunk.model.unwrap_or_default();
            self.created_at = chunk.created.unwrap_or(0);
            self.begin(into);
        }
        for choice in chunk.choices {
            if choice.delta.is_text() {
                self.keep(choice.logprobs.as_deref())?;
            } else if self.open.as_ref().is_some_and(|open| open.kind == Kind::Thought) {
                // What said nothing by itself was half a character of this thought.
                self.logprobs.clear();
            }
            for piece in self.sequence.feed(choice.delta)? {
                self.tell_piece(piece, into);
            }
            self.standing = choice.finish_reason.as_deref().map_or(self.standing, Status::of);
        }
        Ok(())
    }

    fn keep(&mut self, logprobs: Option<&RawValue>) -> Result<(), ProviderError> {
        self.logprobs_bytes += logprobs.map_or(0, |logprobs| logprobs.get().len());
        if self.logprobs_bytes > LOGPROBS_BYTES_MAX {
            return Err(ProviderError::of_stream("too many log probabilities: ask for fewer top_logprobs"));
        }
        self.logprobs.extend(Logprob::all_of(logprobs));
        Ok(())
    }

    fn begin(&mut self, into: &mut Vec<u8>) {
        self.stage = Stage::Begun;
        self.say_response("response.created", Status::InProgress, into);
        self.say_response("response.in_progress", Status::InProgress, into);
    }

    fn grow(&mut self, grown: ParsedDelta, into: &mut Vec<u8>) {
        let ParsedDelta { content, refusal, reasoning_content, reasoning, .. } = grown;
        let texts = [
            (Kind::Thought, first_reasoning([reasoning_content, reasoning, content.thought])),
            (Kind::Text, non_empty(content.text)),
            (Kind::Refusal, non_empty(refusal)),
        ];
        for (kind, text) in texts {
            if let Some(text) = text {
                if self.open.as_ref().is_none_or(|open| open.kind != kind) {
                    self.open(kind, into);
                }
                self.say_more(&text, into);
            }
        }
    }

    fn tell_piece(&mut self, piece: Fragment, into: &mut Vec<u8>) {
        match piece {
            Fragment::Content(grown) => self.grow(grown, into),
            Fragment::Call { id, name, arguments } => {
                self.open(Kind::Call { call_id: id, name }, into);
                self.say_more(&arguments, into);
            }
            Fragment::Arguments(more) => self.say_more(&more, into),
        }
    }

    /// Says more of the item that is open.
    fn say_more(&mut self, more: &str, into: &mut Vec<u8>) {
        let Some(mut open) = self.open.take() else { return };
        if !more.is_empty() {
            open.text.push_str(more);
            let logprobs = if open.kind == Kind::Text { mem::take(&mut self.logprobs) } else { Vec::new() };
            let told = open.event(self.output.len(), open.kind.events().1, "delta");
            self.say(Told { delta: Some(more), logprobs: &logprobs, ..told }, into);
            open.logprobs.extend(logprobs);
        }
        self.open = Some(open);
    }

    fn open(&mut self, kind: Kind, into: &mut Vec<u8>) {
        self.close(into);
        let index = self.output.len();
        let id = format!("{}_{}_{index}", kind.prefix(), self.id);
        let open = Open { id, kind, text: String::new(), logprobs: Vec::new() };
        self.say_item("response.output_item.added", &open.item(Vec::new(), Status::InProgress), into);
        if let Some(part) = open.kind.events().0 {
            self.say(Told { part: open.part(), ..open.event(index, part, "added") }, into);
        }
        self.open = Some(open);
    }

    fn close(&mut self, into: &mut Vec<u8>) {
        let Some(mut open) = self.open.take() else { return };
        let (index, (part, text)) = (self.output.len(), open.kind.events());
        if open.text.is_empty() && matches!(open.kind, Kind::Call { .. }) {
            open.text.push_str(NO_ARGUMENTS);
            self.say(Told { delta: Some(NO_ARGUMENTS), ..open.event(index, text, "delta") }, into);
        }
        if open.kind == Kind::Text {
            // Of its last tokens, which said nothing.
            open.logprobs.append(&mut self.logprobs);
        }
        let done = open.event(index, text, "done");
        let said = Some(open.text.as_str());
        self.say(
            match &open.kind {
                Kind::Thought | Kind::Text => Told { text: said, logprobs: &open.logprobs, ..done },
                Kind::Refusal => Told { refusal: said, ..done },
                Kind::Call { name, .. } => Told { arguments: said, name: Some(name), ..done },
            },
            into,
        );
        if let Some(part) = part {
            self.say(Told { part: open.part(), ..open.event(index, part, "done") }, into);
        }
        let item = open.item(open.part().into_iter().collect(), Status::Complete);
        self.say_item("response.output_item.done", &item, into);
        self.output.push(item);
    }

    fn end(&mut self, into: &mut Vec<u8>) -> Result<(), ProviderError> {
        if self.stage == Stage::Unsaid {
            self.begin(into);
        }
        for piece in self.sequence.end()? {
            self.tell_piece(piece, into);
        }
        self.close(into);
        self.stage = Stage::Over;
        match self.standing {
            Status::InProgress | Status::Complete => {
                self.say_response("response.completed", Status::Complete, into);
            }
            Status::Truncated | Status::Filtered => {
                self.say_response("response.incomplete", self.standing, into);
            }
        }
        Ok(())
    }

    fn fail(&mut self, error: ProviderError, into: &mut Vec<u8>) {
        self.stage = Stage::Over;
        let failure = ResponseError::of(error);
        let told = Told {
            kind: "error".to_owned(),
            code: Some(&failure.code),
            message: Some(&failure.message),
            error: Some(&failure),
            ..Told::default()
        };
        self.say(told, into);
    }

    fn say_item(&mut self, kind: &str, item: &Item, into: &mut Vec<u8>) {
        let output_index = Some(self.output.len());
        self.say(Told { kind: kind.to_owned(), output_index, item: Some(item), ..Told::default() }, into);
    }

    fn say_response(&mut self, kind: &str, standing: Status, into: &mut Vec<u8>) {
        let response = Response {
            output: &self.output,
            usage: self.usage.filter(|_| standing != Status::InProgress),
            ..Response::new(&self.id, &self.model, self.created_at, standing)
        };
        let told = Told { kind: kind.to_owned(), response: Some(response), ..Told::default() };
        write(&Told { sequence_number: self.n_events, ..told }, into);
        self.n_events += 1;
    }

    fn say(&mut self, told: Told<'_>, into: &mut Vec<u8>) {
        write(&Told { sequence_number: self.n_events, ..told }, into);
        self.n_events += 1;
    }
}

fn write(told: &Told<'_>, into: &mut Vec<u8>) {
    into.extend_from_slice(format!("event: {}\n", told.kind).as_bytes());
    sse::write_data(told, into);
    into.extend_from_slice(b"\n\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_probabilities_that_are_kept_are_bounded() {
        let logprobs = serde_json::json!({"content": [{"token": "a".repeat(LOGPROBS_BYTES_MAX / 2)}]});
        let chunk = serde_json::json!({"choices": [{"logprobs": logprobs}]}).to_string();
        let mut voice = Encoder::default();
        voice.tell_chunk(chunk.as_bytes(), &mut Vec::new()).unwrap();
        voice.tell_chunk(chunk.as_bytes(), &mut Vec::new()).unwrap_err();
    }
}
