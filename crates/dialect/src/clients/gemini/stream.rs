//! Encodes chat chunks as Gemini API events, each of which has the shape of a buffered response.
//!
//! A tool call is sent only when it is complete, because this API cannot express a partial call.

use super::error::ErrorResponse;
use super::response::{Candidate, Content, Part, Response, finish_reason, finish_reason_for_partial_call};
use super::usage::Usage;
use crate::chat::response::delta_sequencer::{DeltaSequencer, Fragment};
use crate::chat::response::message_content::{first_reasoning, non_empty};
use crate::chat::response::parsed::Chunk;
use crate::chat::response::provider_error::ProviderError;
use crate::providers::gemini::logprobs::LogprobsResult;
use crate::wire::native_response;
use crate::wire::sse::{self, Event};
use serde::Serialize;
use std::mem;

/// How far an answer is told.
#[derive(Debug, Default)]
pub(crate) struct Encoder {
    id: String,
    model: String,
    sequence: DeltaSequencer,
    /// The call that grows: its id, name and arguments.
    call: Option<[String; 3]>,
    has_half_a_call: bool,
    finish_reason: Option<&'static str>,
    usage: Option<Usage>,
    /// The provider speaks for itself, also of why it ends.
    is_explained: bool,
    is_over: bool,
}

impl Encoder {
    /// Tells what one event of the stream says.
    pub(crate) fn encode(&mut self, event: &[u8], into: &mut Vec<u8>) {
        if let Some(original) = native_response::extract_event(event) {
            self.is_explained = true;
            into.extend_from_slice(&original);
            return;
        }
        match Event::read(event).data {
            _ if self.is_over => {}
            // Google's SDKs take a comment for an answer that is broken.
            None => {}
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

    fn tell_chunk(&mut self, data: &[u8], into: &mut Vec<u8>) -> Result<(), ProviderError> {
        let chunk = Chunk::read(data)?;
        self.id = non_empty(chunk.id).unwrap_or_else(|| mem::take(&mut self.id));
        self.model = non_empty(chunk.model).unwrap_or_else(|| mem::take(&mut self.model));
        self.usage = Usage::of(chunk.usage).or(self.usage);
        for choice in chunk.choices {
            let pieces = self.sequence.feed(choice.delta)?;
            let parts = self.parts(pieces);
            let logprobs = LogprobsResult::read(choice.logprobs.as_deref());
            if !parts.is_empty() || logprobs.is_some() {
                self.say(parts, logprobs, None, into);
            }
            self.finish_reason = choice.finish_reason.as_deref().map(finish_reason).or(self.finish_reason);
        }
        Ok(())
    }

    /// The parts that are whole with these pieces. A call is when something else follows it.
    fn parts(&mut self, pieces: Vec<Fragment>) -> Vec<Part> {
        let mut parts = Vec::new();
        for piece in pieces {
            match piece {
                Fragment::Content(grown) => {
                    let thought =
                        first_reasoning([grown.reasoning_content, grown.reasoning, grown.content.thought]);
                    let texts =
                        [Part::thought(thought), Part::text(grown.content.text), Part::text(grown.refusal)];
                    parts.extend(self.whole_call());
                    parts.extend(texts.into_iter().flatten());
                }
                Fragment::Call { id, name, arguments } => {
                    parts.extend(self.whole_call());
                    self.call = Some([id, name, arguments]);
                }
                Fragment::Arguments(more) => {
                    if let Some([.., arguments]) = &mut self.call {
                        arguments.push_str(&more);
                    }
                }
            }
        }
        parts
    }

    fn whole_call(&mut self) -> Option<Part> {
        let [id, name, arguments] = self.call.take()?;
        let whole = Part::call(id, name, arguments);
        self.has_half_a_call |= whole.is_none();
        whole
    }

    fn end(&mut self, into: &mut Vec<u8>) -> Result<(), ProviderError> {
        self.is_over = true;
        if self.is_explained {
            return Ok(());
        }
        let pieces = self.sequence.end()?;
        let mut parts = self.parts(pieces);
        parts.extend(self.whole_call());
        let reason = self.finish_reason.unwrap_or("STOP");
        let reason = if self.has_half_a_call { finish_reason_for_partial_call(reason) } else { reason };
        self.say(parts, None, Some(reason), into);
        Ok(())
    }

    fn fail(&mut self, error: ProviderError, into: &mut Vec<u8>) {
        self.is_over = true;
        write(&ErrorResponse::of(error, None), into);
    }

    fn say(
        &self,
        parts: Vec<Part>,
        logprobs_result: Option<LogprobsResult>,
        finish_reason: Option<&'static str>,
        into: &mut Vec<u8>,
    ) {
        let content = Content { parts, role: "model" };
        let told = Response {
            candidates: [Candidate { content, finish_reason, index: 0, logprobs_result }],
            usage_metadata: self.usage.filter(|_| finish_reason.is_some()),
            model_version: &self.model,
            response_id: &self.id,
        };
        write(&told, into);
    }
}

fn write(told: &impl Serialize, into: &mut Vec<u8>) {
    sse::write_data(told, into);
    into.extend_from_slice(b"\r\n\r\n");
}
