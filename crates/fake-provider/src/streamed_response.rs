//! Streams a response, bills each chunk as it is generated, and simulates stalls and broken connections.

use crate::apis::{anthropic, bedrock, cohere, gemini, responses_and_transcripts};
use crate::behaviour_settings::OnDisconnect;
use crate::billed_token_log::{OpenEntry, Outcome};
use crate::concurrency_stats::InFlight;
use crate::http_reply::Body;
use crate::planned_tokens_tool_calls_and_usage::{ApiFormat, Generation};
use crate::seeded_text;
use crate::strict_response_encoding::Encoded;
use bytes::Bytes;
use futures_util::stream;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use serde_json::{Value, json};
use std::future::pending;
use std::io;
use std::time::Duration;

/// Returns the body of a streamed response.
pub(crate) fn body(
    generation: Generation,
    encoded: Option<Encoded>,
    entry: OpenEntry,
    in_flight: InFlight,
) -> Body {
    let id = format!("chatcmpl-{}", entry.request_id());
    let stream = Stream { generation, encoded, id, next: Next::Chunk(0), in_flight: Some(in_flight) };
    let frames = stream::unfold((stream, Some(entry)), |(mut stream, mut entry)| async move {
        let frame = stream.step(&mut entry).await?;
        Some((frame.map(Frame::data), (stream, entry)))
    });
    StreamBody::new(frames).boxed_unsync()
}

/// The state of a running stream.
struct Stream {
    generation: Generation,
    /// The events of strict mode, which replace those that are encoded here.
    encoded: Option<Encoded>,
    id: String,
    next: Next,
    /// Released before the last event is sent, so that a client that has read it never finds the request
    /// still counted.
    in_flight: Option<InFlight>,
}

/// The next event of a stream.
#[derive(Clone, Copy)]
enum Next {
    /// The text chunk with this index.
    Chunk(u64),
    Finish,
    Usage,
    Done,
    Nothing,
}

impl Stream {
    /// Returns the next event, or `None` after the end. The last event closes the entry.
    async fn step(&mut self, entry: &mut Option<OpenEntry>) -> Option<io::Result<Bytes>> {
        if self.stalls() {
            return Some(Ok(self.keep_alive().await));
        }
        let event = match self.next {
            Next::Chunk(number) => {
                if self.breaks_at(number).await {
                    return Some(Err(self.cut(entry)));
                }
                self.chunk(number, entry).await
            }
            Next::Finish => {
                if self.breaks_at(self.chunks()).await {
                    return Some(Err(self.cut(entry)));
                }
                let has_finish = matches!(self.generation.format, ApiFormat::OpenAi | ApiFormat::Anthropic);
                if has_finish && self.encoded.is_none() { self.finish() } else { self.end(entry)? }
            }
            Next::Usage => {
                self.next = Next::Done;
                let usage = self.generation.usage().unwrap_or_default();
                self.event(&json!([]), &usage)
            }
            Next::Done => self.end(entry)?,
            Next::Nothing => return None,
        };
        Some(Ok(event))
    }

    /// Closes the entry, and returns the last event.
    fn end(&mut self, entry: &mut Option<OpenEntry>) -> Option<Bytes> {
        self.next = Next::Nothing;
        entry.take()?.close(Outcome::Finished);
        self.in_flight = None;
        if let Some(encoded) = self.encoded.take() {
            return Some(encoded.end);
        }
        Some(match self.generation.format {
            ApiFormat::OpenAi => Bytes::from_static(b"data: [DONE]\n\n"),
            ApiFormat::Anthropic => anthropic::end_events().into(),
            ApiFormat::Gemini { .. } => gemini::end_events(&self.generation, &self.id).into(),
            ApiFormat::Bedrock { .. } => bedrock::end_events(&self.generation, &self.id).into(),
            ApiFormat::Cohere => cohere::end_events(&self.generation).into(),
            ApiFormat::Responses { .. } | ApiFormat::Transcript { .. } => {
                responses_and_transcripts::end_events(&self.generation, self.request_id()).into()
            }
        })
    }

    /// Returns the request id on the bill.
    fn request_id(&self) -> &str {
        self.id.strip_prefix("chatcmpl-").unwrap_or(&self.id)
    }

    fn chunks(&self) -> u64 {
        self.generation.behaviour.chunks.max(1)
    }

    /// Returns whether the stream has reached the chunk at which it stalls.
    fn stalls(&self) -> bool {
        let at = match self.next {
            Next::Chunk(number) => Some(number),
            Next::Finish => Some(self.chunks()),
            Next::Usage | Next::Done | Next::Nothing => None,
        };
        at.is_some() && self.generation.behaviour.stall_after_chunks == at
    }

    /// Waits and returns a keep-alive comment. Never returns if keep-alives are off.
    async fn keep_alive(&self) -> Bytes {
        match self.generation.behaviour.keep_alive_ms {
            0 => pending().await,
            pause => tokio::time::sleep(Duration::from_millis(pause)).await,
        }
        Bytes::from_static(b": keep-alive\n\n")
    }

    /// Returns whether the connection breaks before this chunk.
    async fn breaks_at(&self, chunk: u64) -> bool {
        let breaks = self.generation.behaviour.cut_after_chunks == Some(chunk);
        if breaks {
            // hyper discards unwritten data when a body fails. Yielding once makes it write first.
            tokio::task::yield_now().await;
        }
        breaks
    }

    fn cut(&mut self, entry: &mut Option<OpenEntry>) -> io::Error {
        self.next = Next::Nothing;
        if let Some(entry) = entry.take() {
            entry.close(Outcome::Cut);
        }
        io::Error::other("simulated disconnect")
    }

    async fn chunk(&mut self, number: u64, entry: &mut Option<OpenEntry>) -> Bytes {
        if number > 0 && self.generation.behaviour.chunk_delay_ms > 0 {
            tokio::time::sleep(Duration::from_millis(self.generation.behaviour.chunk_delay_ms)).await;
        }
        let end = |number| self.generation.tokens * number / self.chunks();
        let (from, to) = (end(number), end(number + 1));
        if let Some(entry) = entry {
            entry.generate((to - from) * self.generation.choices);
            entry.owe_on_disconnect(self.owed_after(to));
        }
        let seed = self.generation.behaviour.seed;
        self.next = if number + 1 == self.chunks() { Next::Finish } else { Next::Chunk(number + 1) };
        if let Some(encoded) = &self.encoded {
            return encoded.chunks[usize::try_from(number).unwrap_or_default()].clone();
        }
        let Self { generation, id, .. } = &*self;
        match generation.format {
            ApiFormat::OpenAi => {}
            ApiFormat::Anthropic => {
                let opening =
                    if number == 0 { anthropic::start_events(generation, id) } else { String::new() };
                return (opening + &anthropic::delta_events(&seeded_text::words(seed, from, to - from)))
                    .into();
            }
            ApiFormat::Gemini { .. } => {
                return gemini::delta_events(generation, id, from, to).into();
            }
            ApiFormat::Bedrock { .. } => return bedrock::delta_events(generation, from, to).into(),
            ApiFormat::Cohere => return cohere::delta_events(generation, id, from, to).into(),
            ApiFormat::Responses { .. } | ApiFormat::Transcript { .. } => {
                return responses_and_transcripts::delta_events(generation, self.request_id(), from, to)
                    .into();
            }
        }
        let delta = |choice| {
            let words = seeded_text::words(seed + choice, from, to - from);
            let delta = if number == 0 {
                json!({"role": "assistant", "content": words})
            } else {
                json!({"content": words})
            };
            json!({"index": choice, "delta": delta, "logprobs": null, "finish_reason": null})
        };
        let choices: Vec<Value> = (0..self.generation.choices).map(delta).collect();
        self.event(&json!(choices), &Value::Null)
    }

    fn owed_after(&self, generated: u64) -> u64 {
        match self.generation.behaviour.on_disconnect {
            OnDisconnect::Stop => 0,
            OnDisconnect::Finish => (self.generation.tokens - generated) * self.generation.choices,
        }
    }

    fn finish(&mut self) -> Bytes {
        if self.generation.format == ApiFormat::Anthropic {
            self.next = Next::Done;
            return anthropic::stop_events(&self.generation).into();
        }
        let sends_usage = self.generation.include_usage && self.generation.usage().is_some();
        self.next = if sends_usage { Next::Usage } else { Next::Done };
        let reason = self.generation.finish_reason();
        let encode = |delta: &Value, reason: Option<&str>| {
            let choice =
                |choice| json!({"index": choice, "delta": delta, "logprobs": null, "finish_reason": reason});
            let choices: Vec<Value> = (0..self.generation.choices).map(choice).collect();
            self.event(&json!(choices), &Value::Null)
        };
        let mut events = Vec::new();
        for (index, (mut opening, arguments)) in (0_u64..).zip(self.generation.function_calls()) {
            opening["index"] = json!(index);
            let fragment = json!({"index": index, "function": {"arguments": arguments}});
            events.extend([opening, fragment].map(|call| encode(&json!({"tool_calls": [call]}), None)));
        }
        events.push(encode(&json!({}), Some(reason)));
        events.concat().into()
    }

    /// Encodes one chat completion chunk. As at OpenAI, it has `usage` only if the request asked for it, and
    /// that is null except in the usage chunk.
    fn event(&self, choices: &Value, usage: &Value) -> Bytes {
        let mut chunk = json!({
            "id": self.id, "object": "chat.completion.chunk", "created": 1_700_000_000,
            "model": self.generation.model, "choices": choices,
        });
        if self.generation.include_usage {
            chunk["usage"] = usage.clone();
        }
        self.generation.add_service_tier(&mut chunk);
        Bytes::from(format!("data: {chunk}\n\n"))
    }
}
