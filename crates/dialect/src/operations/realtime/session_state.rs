//! The state of a realtime session: its settings and the bound of its next prompt.

use super::audio_input_settings::{disable_auto_response, is_supported_session, turn_detection};
use super::parameters::LIMIT_MAX;
use crate::chat::response::unknown_counters::UnknownCounters;
use quorate_domain::Tokens;
use serde_json::{Value, json};

/// The hidden tokens that a provider adds to a prompt, and to each item. Both exceed all known values.
const PROMPT_OVERHEAD: u64 = 64;

const ITEM_OVERHEAD: u64 = 16;

/// The fewest base64 characters of audio per token. At 8 kB a second, the API's lowest bit rate, this gives
/// 41 tokens a second. OpenAI bills 10, and no known provider more than 32.
const CHARACTERS_PER_TOKEN: u64 = 256;

/// The policy for session features whose cost has no bound, such as transcription and hosted tools.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnboundedPolicy {
    /// The features are allowed, because no budget applies.
    Allowed,
    /// The features are rejected.
    Refused,
}

/// An upper bound on the tokens of the next prompt, not capped by the model's context window.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PromptBound {
    /// The tokens that are not audio.
    pub text: Tokens,
    /// The tokens that may be audio.
    pub sound: Tokens,
}

/// The state of a realtime session. Its prompt bound only grows: deleted, truncated and summarised items
/// still count, up to the model's context window.
#[derive(Clone, Debug)]
pub struct Conversation {
    /// The client's name for the model.
    pub(super) model: String,
    pub(super) unbounded_policy: UnboundedPolicy,
    /// Whether the prompt may fill the context window, regardless of its size in bytes.
    pub(super) may_fill_context: bool,
    pub(super) text: u64,
    /// The bytes of the longest `instructions` of a response so far.
    pub(super) instructions_bytes: usize,
    /// The characters of input audio events sent so far.
    pub(super) input_audio_chars: u64,
    pub(super) output_audio_tokens: u64,
    /// The output limit in the session's settings.
    pub(super) limit: Option<Tokens>,
    /// Whether the client wants a response each time the user stops speaking.
    pub(super) responds_to_speech: bool,
    /// Whether the user has stopped speaking and the audio is about to be committed.
    pub(super) speech_ended: bool,
    /// Whether the current response has produced any content.
    pub(super) has_content: bool,
    /// The last requested response, until it starts.
    pub(super) pending: Option<PendingResponse>,
    n_requested: u64,
    pub(super) unknown_counters: UnknownCounters,
}

/// A response that has been requested and has not started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PendingResponse {
    /// The event id that the gateway sent to the provider.
    pub(super) gateway_event_id: String,
    /// The event id that the client chose.
    pub(super) client_event_id: Option<String>,
}

impl Conversation {
    /// The prefix of the gateway's event ids. Clients may not use it, or a provider's error about their event
    /// could be mistaken for the rejection of a response.
    pub(super) const EVENT_ID_PREFIX: &'static str = "quorate_";

    /// Starts a session from the provider's first event. Returns `None` unless that is a supported
    /// `session.created` event. `model` is the client's name for the model.
    #[must_use]
    pub fn open(created: &str, model: &str, unbounded_policy: UnboundedPolicy) -> Option<Self> {
        let mut event: Value = serde_json::from_str(created).ok()?;
        if event["type"] != "session.created" || !is_supported_session(&event["session"]) {
            return None;
        }
        let responds_to_speech = turn_detection(&mut event)
            .is_some_and(|found| found.get("create_response") != Some(&false.into()));
        Some(Self {
            model: model.to_owned(),
            unbounded_policy,
            may_fill_context: false,
            // The event includes the provider's default instructions.
            text: created.len() as u64,
            instructions_bytes: 0,
            input_audio_chars: 0,
            output_audio_tokens: 0,
            limit: None,
            responds_to_speech,
            speech_ended: false,
            has_content: false,
            pending: None,
            n_requested: 0,
            unknown_counters: UnknownCounters::NONE,
        })
    }

    /// Builds the `session.update` event that disables automatic responses. It must precede all client
    /// events. Returns `None` if the session has no turn detection.
    #[must_use]
    pub fn initial_update(&self, created: &str) -> Option<String> {
        let mut event: Value = serde_json::from_str(created).ok()?;
        let detection = turn_detection(&mut event)?;
        disable_auto_response(detection);
        let input = json!({ "turn_detection": detection });
        Some(json!({ "type": "session.update", "session": { "type": "realtime", "audio": { "input": input } } }).to_string())
    }

    /// Checks whether a `session.updated` event confirms that automatic responses are disabled.
    #[must_use]
    pub fn confirms_update(&self, updated: &str) -> bool {
        let Ok(mut event) = serde_json::from_str::<Value>(updated) else { return false };
        let is_updated = event["type"] == "session.updated" && is_supported_session(&event["session"]);
        is_updated
            && turn_detection(&mut event).is_none_or(|found| {
                found.get("create_response") == Some(&false.into())
                    && found.get("idle_timeout_ms").is_none_or(Value::is_null)
            })
    }

    /// Returns the unknown usage counters of the responses since the last call.
    #[doc(hidden)]
    pub fn take_unknown_counters(&mut self) -> UnknownCounters {
        std::mem::take(&mut self.unknown_counters)
    }

    /// Returns the most tokens that the next prompt can have.
    #[must_use]
    pub fn bound(&self) -> PromptBound {
        if self.may_fill_context {
            return PromptBound { text: Tokens::ZERO, sound: Tokens::new(u64::MAX) };
        }
        PromptBound {
            text: Tokens::new(self.text.saturating_add(PROMPT_OVERHEAD)),
            sound: Tokens::new(
                self.input_audio_chars
                    .div_ceil(CHARACTERS_PER_TOKEN)
                    .saturating_add(self.output_audio_tokens),
            ),
        }
    }

    /// Returns the policy for features whose cost has no bound.
    #[must_use]
    pub const fn unbounded_policy(&self) -> UnboundedPolicy {
        self.unbounded_policy
    }

    /// Creates the request for a response to the user's latest speech.
    #[must_use]
    pub fn response_to_speech(&self) -> ResponseRequest {
        ResponseRequest::new(json!({ "type": "response.create" }), self.limit)
    }

    /// Builds the `response.create` event for the provider. Any output limit is set explicitly, and `cut_to`
    /// overrides the request's own, up to the highest number that the API takes.
    #[must_use]
    pub fn request_response(&mut self, request: ResponseRequest, cut_to: Option<Tokens>) -> String {
        let ResponseRequest { mut event, limit } = request;
        self.n_requested += 1;
        let gateway_event_id = format!("{}{}", Self::EVENT_ID_PREFIX, self.n_requested);
        let client_event_id = event["event_id"].as_str().map(str::to_owned);
        event["event_id"] = gateway_event_id.clone().into();
        if let Some(limit) = cut_to.map(|it| it.min(Tokens::new(LIMIT_MAX))).or(limit) {
            if !event["response"].is_object() {
                event["response"] = json!({});
            }
            event["response"]["max_output_tokens"] = limit.get().into();
        }
        self.pending = Some(PendingResponse { gateway_event_id, client_event_id });
        event.to_string()
    }

    /// Adds an item of `bytes` to the prompt bound.
    pub(super) fn add_item(&mut self, bytes: usize) {
        self.text = self.text.saturating_add(bytes as u64).saturating_add(ITEM_OVERHEAD);
    }
}

/// A request for a response.
#[derive(Clone, Debug, PartialEq)]
pub struct ResponseRequest {
    pub(super) event: Value,
    /// The requested output limit.
    pub limit: Option<Tokens>,
}

impl ResponseRequest {
    pub(super) const fn new(event: Value, limit: Option<Tokens>) -> Self {
        Self { event, limit }
    }

    /// Returns the client's id for the event.
    #[must_use]
    pub fn event_id(&self) -> Option<&str> {
        self.event["event_id"].as_str()
    }
}
