//! Encodes chat chunks as Gemini API events, each of which has the shape of a buffered response.
//!
//! A tool call is sent only when it is complete, because this API cannot express a partial call.

use super::error::ErrorResponse;
use super::grounding;
use super::response::{Candidate, Content, Part, Response, finish_reason, finish_reason_for_partial_call};
use super::usage::Usage;
use crate::chat::response::chunk_reader::ChunkReader;
use crate::chat::response::collect_citations::{CitationCollector, Rest};
use crate::chat::response::decode_message_content::{first_reasoning, non_empty};
use crate::chat::response::delta_sequencer::{DeltaSequencer, Fragment};
use crate::chat::response::finish_reason::early_end;
use crate::chat::response::provider_error::ProviderError;
use crate::providers::gemini::logprobs::LogprobsResult;
use crate::wire::attach_native_response;
use crate::wire::sse::{self, Event};
use serde::Serialize;
use std::mem;

/// The state of a response being streamed.
#[derive(Debug, Default)]
pub(crate) struct Encoder {
    model: String,
    chunks: ChunkReader,
    sequence: DeltaSequencer,
    /// The tool call being assembled: its id, name and arguments.
    call: Option<[String; 3]>,
    /// The reasoning token for the next call, or for the end of the response.
    token: Option<String>,
    has_partial_call: bool,
    finish_reason: Option<&'static str>,
    early_end: Option<String>,
    citations: CitationCollector,
    usage: Option<Usage>,
    /// Whether native events are passing through. They carry their own finish reason.
    is_native: bool,
    is_finished: bool,
}

impl Encoder {
    /// Encodes one event of the internal stream.
    pub(crate) fn encode(&mut self, event: &[u8], out: &mut Vec<u8>) {
        if attach_native_response::extract_event(event, out).is_some() {
            self.is_native = true;
            return;
        }
        match Event::read(event).data {
            _ if self.is_finished => {}
            // Google's SDKs treat an SSE comment as a malformed response.
            None => {}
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

    fn encode_chunk(&mut self, data: &[u8], out: &mut Vec<u8>) -> Result<(), ProviderError> {
        let chunk = self.chunks.read(data)?;
        non_empty(chunk.id).into_iter().for_each(|id| self.sequence.response_id = id);
        self.model = non_empty(chunk.model).unwrap_or_else(|| mem::take(&mut self.model));
        self.usage = Usage::of(chunk.usage).or(self.usage);
        self.citations.set_lists([chunk.citations, chunk.search_results]);
        for mut choice in chunk.choices {
            self.citations.add_annotations(choice.delta.annotations.take().as_deref());
            self.citations.add_text(choice.delta.content.text.as_deref().unwrap_or_default());
            let fragments = self.sequence.feed(choice.delta)?;
            let parts = self.parts(fragments);
            let logprobs = LogprobsResult::read(choice.logprobs.as_deref());
            if !parts.is_empty() || logprobs.is_some() {
                self.write_response(parts, logprobs, None, out);
            }
            if let Some(reason) = choice.finish_reason.as_deref() {
                let native = choice.native_finish_reason.as_deref();
                (self.finish_reason, self.early_end) =
                    (Some(finish_reason(reason, native)), early_end(Some(reason), native));
            }
        }
        Ok(())
    }

    /// Returns the parts that these fragments complete. A tool call is complete once something else follows
    /// it.
    fn parts(&mut self, fragments: Vec<Fragment>) -> Vec<Part> {
        let mut parts = Vec::new();
        for fragment in fragments {
            match fragment {
                Fragment::Content(mut delta) => {
                    let token = delta.take_reasoning_token();
                    let thought =
                        first_reasoning([delta.reasoning_content, delta.reasoning, delta.content.thought]);
                    let texts =
                        [Part::thought(thought), Part::text(delta.content.text), Part::text(delta.refusal)];
                    parts.extend(self.finish_call());
                    parts.extend(texts.into_iter().flatten());
                    if token.is_some() {
                        parts.extend(Part::carrying(mem::replace(&mut self.token, token)));
                    }
                }
                Fragment::Call { id, tool, arguments } => {
                    parts.extend(self.finish_call());
                    self.call = Some([id, tool.name, arguments]);
                }
                Fragment::Arguments(suffix) => {
                    if let Some([.., arguments]) = &mut self.call {
                        arguments.push_str(&suffix);
                    }
                }
            }
        }
        parts
    }

    fn finish_call(&mut self) -> Option<Part> {
        let [id, name, arguments] = self.call.take()?;
        let part = Part::call(id, name, arguments);
        self.has_partial_call |= part.is_none();
        Some(part?.signed(self.token.take()))
    }

    fn end(&mut self, out: &mut Vec<u8>) -> Result<(), ProviderError> {
        self.is_finished = true;
        if self.is_native {
            return Ok(());
        }
        let fragments = self.sequence.end()?;
        let mut parts = self.parts(fragments);
        parts.extend(self.finish_call());
        parts.extend(Part::carrying(self.token.take()));
        let reason = self.finish_reason.unwrap_or("STOP");
        let reason = if self.has_partial_call { finish_reason_for_partial_call(reason) } else { reason };
        self.write_response(parts, None, Some(reason), out);
        Ok(())
    }

    fn fail(&mut self, error: ProviderError, out: &mut Vec<u8>) {
        self.is_finished = true;
        write(&ErrorResponse::of(error, None), out);
    }

    fn write_response(
        &mut self,
        parts: Vec<Part>,
        logprobs_result: Option<LogprobsResult>,
        finish_reason: Option<&'static str>,
        out: &mut Vec<u8>,
    ) {
        let content = Content { parts, role: "model" };
        let (mut finish_message, mut grounding_metadata) = (None, None);
        if finish_reason.is_some() {
            let cited = self.citations.take(0, usize::MAX, Rest::Included);
            (finish_message, grounding_metadata) =
                (self.early_end.take(), grounding::encode(&cited, self.citations.text(), 0));
        }
        let response = Response {
            candidates: [Candidate {
                content,
                finish_reason,
                finish_message,
                grounding_metadata,
                index: 0,
                logprobs_result,
            }],
            usage_metadata: self.usage.filter(|_| finish_reason.is_some()),
            model_version: &self.model,
            response_id: &self.sequence.response_id,
        };
        write(&response, out);
    }
}

fn write(response: &impl Serialize, out: &mut Vec<u8>) {
    sse::write_data(response, out);
    out.extend_from_slice(b"\r\n\r\n");
}
