//! Decodes Gemini's responses into the internal format. Each stream event has the shape of a buffered
//! response.

use super::citations::Grounding;
use super::error;
use super::grounding_usage;
use super::interaction;
use super::logprobs::{Logprobs, LogprobsResult};
use super::thought_signature::ExtraContent;
use super::usage::Usage;
use crate::chat::response::builder::FinishReason;
use crate::chat::response::citation::Annotation;
use bytes::Bytes;
use quorate_domain::ToolCalls;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::VecDeque;

/// A buffered response, or one event of a stream.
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
    prompt_feedback: Option<PromptFeedback>,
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
    #[serde(borrow, default)]
    citation_metadata: Option<&'a RawValue>,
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
    function_call: Option<FunctionCall<'a>>,
    #[serde(default)]
    inline_data: Option<InlineData>,
    /// A step of Google's own search.
    #[serde(borrow, default)]
    tool_call: Option<&'a RawValue>,
    #[serde(borrow, default)]
    tool_response: Option<&'a RawValue>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct InlineData {
    mime_type: String,
    data: String,
}

#[derive(Deserialize)]
struct FunctionCall<'a> {
    #[serde(default)]
    id: Option<String>,
    name: String,
    #[serde(borrow, default)]
    args: Option<&'a RawValue>,
}

/// The reason why a prompt was blocked.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct PromptFeedback {
    #[serde(default)]
    block_reason: Option<String>,
    #[serde(default)]
    block_reason_message: Option<String>,
}

/// A chat completion or chunk.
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
    #[serde(flatten)]
    end: FinishReason,
}

/// An assistant message, or a delta of one.
#[derive(Debug, Default, Serialize)]
pub(super) struct Message<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) role: Option<&'static str>,
    content: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) annotations: Vec<Annotation>,
    /// The steps of a search beside functions, which the model needs back like its reasoning.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    reasoning_details: Vec<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<String>,
    #[serde(skip_serializing_if = "String::is_empty")]
    reasoning_content: String,
    /// Generated images, in the field that OpenRouter introduced.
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
    image_url: ImageUrl,
}

#[derive(Debug, Serialize)]
struct ImageUrl {
    url: String,
}

#[derive(Debug, Serialize)]
struct Call<'a> {
    /// The call's index within the response. Only streams include it.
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

/// A decoded candidate, with its finish reason if it has ended.
pub(super) struct DecodedCandidate<'a> {
    /// The candidate's index among those requested.
    pub(super) index: u64,
    pub(super) message: Message<'a>,
    pub(super) logprobs: Option<Logprobs>,
    pub(super) finish_reason: Option<FinishReason>,
}

const CONTENT_FILTER: &str = "content_filter";

impl<'a> Response<'a> {
    /// Takes and decodes the next candidate. Returns `None` if none is left. `n_calls` counts the tool calls
    /// so far.
    pub(super) fn next_candidate(
        &mut self,
        n_calls: &mut u64,
        grounding: &mut Grounding,
    ) -> Option<DecodedCandidate<'a>> {
        let Some(candidate) = self.candidates.pop_front() else {
            return self.prompt_feedback.take()?.into_candidate();
        };
        let mut message = Message::default();
        for part in candidate.content.parts {
            message.add(part, &self.response_id, n_calls);
        }
        grounding.add_text(message.content.as_deref().unwrap_or_default());
        for metadata in [candidate.grounding_metadata, candidate.citation_metadata].into_iter().flatten() {
            grounding.add_metadata(metadata);
        }
        let finish_reason = candidate.finish_reason.map(|reason| finish_reason(&reason, *n_calls > 0));
        message.refusal = candidate
            .finish_message
            .filter(|_| finish_reason.as_ref().is_some_and(|end| end.finish_reason == CONTENT_FILTER));
        Some(DecodedCandidate {
            index: candidate.index,
            message,
            logprobs: candidate.logprobs_result.map(Logprobs::from),
            finish_reason,
        })
    }

    /// Returns whether the prompt was blocked. No candidate follows, however many were requested.
    pub(super) fn is_blocked(&self) -> bool {
        self.candidates.is_empty()
            && self.prompt_feedback.as_ref().is_some_and(|feedback| feedback.block_reason.is_some())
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

    /// Builds a chat completion or chunk with these choices.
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

impl PromptFeedback {
    fn into_candidate<'a>(self) -> Option<DecodedCandidate<'a>> {
        let reason = self.block_reason?;
        let finish_reason = Some(FinishReason::filtered(&reason));
        let refusal = Some(self.block_reason_message.unwrap_or(reason));
        Some(DecodedCandidate {
            index: 0,
            message: Message { refusal, ..Message::default() },
            logprobs: None,
            finish_reason,
        })
    }
}

impl<'a> Message<'a> {
    /// Adds a part. Other part types come from hosted tools, which the provider has already run.
    fn add(&mut self, part: Part<'a>, response_id: &str, n_calls: &mut u64) {
        let step =
            part.tool_call.map(|it| ("toolCall", it)).or(part.tool_response.map(|it| ("toolResponse", it)));
        if let Some((kind, step)) = step {
            let step = serde_json::from_str::<Value>(step.get()).unwrap_or_default();
            return self
                .reasoning_details
                .push(json!({ kind: step, "thoughtSignature": part.thought_signature }));
        }
        let signature = part.thought_signature.map(|signature| ExtraContent::of(signature.into()));
        if let Some(FunctionCall { id, name, args }) = part.function_call {
            let id =
                id.filter(|id| !id.is_empty()).unwrap_or_else(|| format!("call_{response_id}_{n_calls}"));
            let function = Function { name, arguments: args.map_or("{}", RawValue::get) };
            let index = Some(*n_calls);
            self.tool_calls.push(Call { index, id, kind: "function", function, extra_content: signature });
            *n_calls += 1;
            return;
        }
        if let Some(InlineData { mime_type, data }) = part.inline_data {
            let image_url = ImageUrl { url: format!("data:{mime_type};base64,{data}") };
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

fn finish_reason(reason: &str, has_calls: bool) -> FinishReason {
    match reason {
        "STOP" if has_calls => "tool_calls".into(),
        "STOP" => "stop".into(),
        "MAX_TOKENS" => "length".into(),
        "SAFETY" | "RECITATION" | "BLOCKLIST" | "PROHIBITED_CONTENT" | "SPII" | "MODEL_ARMOR" => {
            FinishReason::filtered(reason)
        }
        "IMAGE_SAFETY" | "IMAGE_PROHIBITED_CONTENT" | "IMAGE_RECITATION" => FinishReason::filtered(reason),
        other => FinishReason::other(other),
    }
}

/// Decodes a buffered response into a chat completion. Returns `None` if the body cannot be parsed.
pub(crate) fn decode(body: &[u8], created: u64) -> Option<Bytes> {
    let mut response: Response<'_> = serde_json::from_slice(body).ok()?;
    let mut grounding = Grounding::default();
    let (usage, candidate) =
        (response.usage(response.tool_calls()), response.next_candidate(&mut 0, &mut grounding));
    let candidate = match (candidate, &usage) {
        (Some(candidate), _) => candidate,
        // The request was billed but produced no candidate.
        (None, Some(_)) => DecodedCandidate {
            index: 0,
            message: Message::default(),
            logprobs: None,
            finish_reason: Some(CONTENT_FILTER.into()),
        },
        (None, None) => return error::decode(body).or_else(|| interaction::decode(body, created)),
    };
    let mut message = Message { role: Some("assistant"), ..candidate.message };
    message.annotations.extend(grounding.take().map(|citation| Annotation::new(citation, None)));
    message.tool_calls.iter_mut().for_each(|call| call.index = None);
    let choice = Choice {
        index: 0,
        message,
        logprobs: candidate.logprobs,
        end: candidate.finish_reason.unwrap_or_else(|| "stop".into()),
    };
    let completion = response.to_completion("chat.completion", created, [choice]).with_usage(usage);
    serde_json::to_vec(&completion).ok().map(Bytes::from)
}
