//! Decodes Gemini's responses into the internal format. Each stream event has the shape of a buffered
//! response.

use super::error;
use super::grounding_usage;
use super::logprobs::{Logprobs, LogprobsResult};
use super::thought_signature::ExtraContent;
use super::usage::Usage;
use bytes::Bytes;
use quorate_domain::ToolCalls;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::collections::VecDeque;

/// An answer, or as much of it as an event brings.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Response<'a> {
    #[serde(default)]
    response_id: String,
    #[serde(default)]
    model_version: String,
    #[serde(borrow, default)]
    candidates: VecDeque<Candidate<'a>>,
    #[serde(default)]
    prompt_feedback: Option<Feedback>,
    #[serde(borrow, default)]
    usage_metadata: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Candidate<'a> {
    #[serde(default)]
    index: u64,
    #[serde(borrow, default)]
    content: Content<'a>,
    #[serde(default)]
    finish_reason: Option<String>,
    #[serde(default)]
    finish_message: Option<String>,
    #[serde(default)]
    logprobs_result: Option<LogprobsResult>,
    #[serde(borrow, default)]
    grounding_metadata: Option<&'a RawValue>,
}

#[derive(Default, Deserialize)]
struct Content<'a> {
    #[serde(borrow, default)]
    parts: Vec<Part<'a>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Part<'a> {
    #[serde(default)]
    text: Option<String>,
    #[serde(default)]
    thought: bool,
    #[serde(default)]
    thought_signature: Option<String>,
    #[serde(borrow, default)]
    function_call: Option<Called<'a>>,
    #[serde(default)]
    inline_data: Option<Inline>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Inline {
    mime_type: String,
    data: String,
}

#[derive(Deserialize)]
struct Called<'a> {
    #[serde(default)]
    id: Option<String>,
    name: String,
    #[serde(borrow, default)]
    args: Option<&'a RawValue>,
}

/// Why a prompt got no answer.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Feedback {
    #[serde(default)]
    block_reason: Option<String>,
    #[serde(default)]
    block_reason_message: Option<String>,
}

/// A completion, or a chunk of one.
#[derive(Serialize)]
pub(super) struct Completion<'a, C> {
    id: &'a str,
    object: &'static str,
    created: u64,
    model: &'a str,
    choices: C,
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<Usage>,
    #[serde(skip_serializing_if = "Option::is_none")]
    service_tier: Option<&'static str>,
}

#[derive(Serialize)]
struct Choice<'a> {
    index: u64,
    message: Message<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    logprobs: Option<Logprobs>,
    finish_reason: &'static str,
}

/// What a model says, or a part of it.
#[derive(Debug, Default, Serialize)]
pub(super) struct Message<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) role: Option<&'static str>,
    content: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    reasoning_content: String,
    /// Where OpenRouter and those after it have the pictures that a model makes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    images: Vec<Image>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tool_calls: Vec<Call<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    extra_content: Option<ExtraContent<'a>>,
}

#[derive(Debug, Serialize)]
struct Image {
    #[serde(rename = "type")]
    kind: &'static str,
    image_url: Address,
}

#[derive(Debug, Serialize)]
struct Address {
    url: String,
}

#[derive(Debug, Serialize)]
struct Call<'a> {
    /// Its place among all calls of an answer, which streams say.
    #[serde(skip_serializing_if = "Option::is_none")]
    index: Option<u64>,
    id: String,
    #[serde(rename = "type")]
    kind: &'static str,
    function: Function<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    extra_content: Option<ExtraContent<'a>>,
}

#[derive(Debug, Serialize)]
struct Function<'a> {
    name: String,
    arguments: &'a str,
}

/// What a model says, and why it ends if it does.
pub(super) struct DecodedCandidate<'a> {
    /// Of which of the answers that were asked for.
    pub(super) index: u64,
    pub(super) said: Message<'a>,
    pub(super) logprobs: Option<Logprobs>,
    pub(super) finish_reason: Option<&'static str>,
}

/// Of an answer that is not whole, neither by the model's own will nor by its limit.
const WITHHELD: &str = "content_filter";

impl<'a> Response<'a> {
    /// What the next candidate says here, after so many calls; `None` if nothing more is said.
    pub(super) fn next_candidate(&mut self, n_calls: &mut u64) -> Option<DecodedCandidate<'a>> {
        let Some(candidate) = self.candidates.pop_front() else {
            return self.prompt_feedback.take()?.turn();
        };
        let mut said = Message::default();
        for part in candidate.content.parts {
            said.add(part, &self.response_id, n_calls);
        }
        let finish_reason = candidate.finish_reason.map(|reason| finish_reason(&reason, *n_calls > 0));
        said.refusal = candidate.finish_message.filter(|_| finish_reason == Some(WITHHELD));
        Some(DecodedCandidate {
            index: candidate.index,
            said,
            logprobs: candidate.logprobs_result.map(Logprobs::from),
            finish_reason,
        })
    }

    /// Whether the prompt itself is refused: no candidate comes, however many were asked for.
    pub(super) fn is_blocked(&self) -> bool {
        self.candidates.is_empty()
            && self.prompt_feedback.as_ref().is_some_and(|said| said.block_reason.is_some())
    }

    /// Counts the searches of the candidates that [`Self::next_candidate`] has not taken yet.
    pub(super) fn tool_calls(&self) -> ToolCalls {
        let grounded = self.candidates.iter().filter_map(|candidate| candidate.grounding_metadata);
        grounded.fold(ToolCalls::NONE, grounding_usage::add_calls)
    }

    /// Returns the usage so far, with these calls of hosted tools.
    pub(super) fn usage(&self, calls: ToolCalls) -> Option<Usage> {
        Some(Usage::read(self.usage_metadata?)?.with_tool_calls(calls))
    }

    /// It, with these choices.
    pub(super) fn to_completion<C>(
        &self,
        object: &'static str,
        created: u64,
        choices: C,
    ) -> Completion<'_, C> {
        let (id, model) = (&self.response_id, &self.model_version);
        Completion { id, object, created, model, choices, usage: None, service_tier: None }
    }
}

impl<C> Completion<'_, C> {
    pub(super) fn with_usage(self, usage: Option<Usage>) -> Self {
        Self { service_tier: usage.as_ref().and_then(Usage::tier), usage, ..self }
    }
}

impl Feedback {
    fn turn<'a>(self) -> Option<DecodedCandidate<'a>> {
        let reason = self.block_reason?;
        let refusal = Some(self.block_reason_message.unwrap_or(reason));
        Some(DecodedCandidate {
            index: 0,
            said: Message { refusal, ..Message::default() },
            logprobs: None,
            finish_reason: Some(WITHHELD),
        })
    }
}

impl<'a> Message<'a> {
    /// Adds a part. What is none of these is of tools that Google runs itself, which no request of ours asks for.
    fn add(&mut self, part: Part<'a>, answer: &str, n_calls: &mut u64) {
        let signature = part.thought_signature.map(|signature| ExtraContent::of(signature.into()));
        if let Some(Called { id, name, args }) = part.function_call {
            let id = id.filter(|id| !id.is_empty()).unwrap_or_else(|| format!("call_{answer}_{n_calls}"));
            let function = Function { name, arguments: args.map_or("{}", RawValue::get) };
            let index = Some(*n_calls);
            self.tool_calls.push(Call { index, id, kind: "function", function, extra_content: signature });
            *n_calls += 1;
            return;
        }
        if let Some(Inline { mime_type, data }) = part.inline_data {
            let image_url = Address { url: format!("data:{mime_type};base64,{data}") };
            self.images.push(Image { kind: "image_url", image_url });
        }
        match part.text {
            Some(thought) if part.thought => self.reasoning_content.push_str(&thought),
            Some(text) => {
                self.content.get_or_insert_default().push_str(&text);
                self.extra_content = signature.or(self.extra_content.take());
            }
            None => {}
        }
    }
}

fn finish_reason(reason: &str, has_calls: bool) -> &'static str {
    match reason {
        "STOP" if has_calls => "tool_calls",
        "STOP" => "stop",
        "MAX_TOKENS" => "length",
        _ => WITHHELD,
    }
}

/// The answer; `None` if it is none.
pub(crate) fn decode(body: &[u8], created: u64) -> Option<Bytes> {
    let mut generated: Response<'_> = serde_json::from_slice(body).ok()?;
    let (usage, turn) = (generated.usage(generated.tool_calls()), generated.next_candidate(&mut 0));
    let turn = match (turn, &usage) {
        (Some(turn), _) => turn,
        // It has cost something, and there is nothing.
        (None, Some(_)) => DecodedCandidate {
            index: 0,
            said: Message::default(),
            logprobs: None,
            finish_reason: Some(WITHHELD),
        },
        (None, None) => return error::decode(body),
    };
    let mut message = Message { role: Some("assistant"), ..turn.said };
    message.tool_calls.iter_mut().for_each(|call| call.index = None);
    let choice = Choice {
        index: 0,
        message,
        logprobs: turn.logprobs,
        finish_reason: turn.finish_reason.unwrap_or("stop"),
    };
    let told = generated.to_completion("chat.completion", created, [choice]).with_usage(usage);
    serde_json::to_vec(&told).ok().map(Bytes::from)
}
