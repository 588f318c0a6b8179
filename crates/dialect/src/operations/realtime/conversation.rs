//! The state of a realtime session: its settings and the bound of its next prompt.

use super::session_settings::{disable_auto_response, is_supported_session, turn_detection};
use quorate_domain::Tokens;
use serde_json::{Value, json};

/// What a provider adds to a prompt, and to each item of it, unseen: more than any that is known.
const AROUND_PROMPT: u64 = 64;

const AROUND_ITEM: u64 = 16;

/// Of sound, one token is at least so many characters of base64. Sound of 8 kB a second, the leanest that the API takes, is then counted as 41
/// tokens a second; OpenAI bills 10, and nobody more than 32.
const CHARACTERS_PER_TOKEN: u64 = 256;

/// Whether a session may have what costs something beside its answers, or begins answers that nobody asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnboundedPolicy {
    /// No budget counts what it costs.
    Allowed,
    /// They have no bound.
    Refused,
}

/// The most tokens that the next prompt can have, whatever the model's context is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PromptBound {
    /// Those that are no sound.
    pub text: Tokens,
    /// Those that may be sound.
    pub sound: Tokens,
}

/// A session with a provider. It only ever grows: what is deleted, cut or summed up counts on, up to the model's context.
#[derive(Clone, Debug)]
pub struct Conversation {
    /// What the client calls its model.
    pub(super) model: String,
    pub(super) extras: UnboundedPolicy,
    /// Whatever its bytes are, it may fill the model's context.
    pub(super) is_full: bool,
    pub(super) text: u64,
    /// Characters of sound that were sent.
    pub(super) heard: u64,
    pub(super) spoken: u64,
    /// The longest answer by the session's settings.
    pub(super) limit: Option<Tokens>,
    /// Whether the client wants an answer whenever somebody has stopped speaking.
    pub(super) answers_speech: bool,
    /// Somebody has, and what he said is about to be part of the conversation.
    pub(super) speech_ended: bool,
    /// Whether the answer that is under way has brought anything.
    pub(super) has_content: bool,
    /// The answer that was asked for last, if it has not begun.
    pub(super) asked: Option<PendingResponse>,
    n_asked: u64,
}

/// An answer that was asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PendingResponse {
    /// What we call the event.
    pub(super) ours: String,
    /// What the client calls it.
    pub(super) clients: Option<String>,
}

impl Conversation {
    /// What names our events. No client may use it: a provider's complaint about another event would pass for one about an answer.
    pub(super) const EVENT_ID_PREFIX: &'static str = "quorate_";

    /// A session that has just begun, by the provider's first event; `None` if that is not how a session of this API begins. `model` is what the client calls
    /// its model.
    #[must_use]
    pub fn open(created: &str, model: &str, extras: UnboundedPolicy) -> Option<Self> {
        let mut event: Value = serde_json::from_str(created).ok()?;
        if event["type"] != "session.created" || !is_supported_session(&event["session"]) {
            return None;
        }
        let answers_speech = turn_detection(&mut event)
            .is_some_and(|found| found.get("create_response") != Some(&false.into()));
        Some(Self {
            model: model.to_owned(),
            extras,
            is_full: false,
            // The provider's own instructions are in it.
            text: created.len() as u64,
            heard: 0,
            spoken: 0,
            limit: None,
            answers_speech,
            speech_ended: false,
            has_content: false,
            asked: None,
            n_asked: 0,
        })
    }

    /// What the provider is told first, before anything of the client's: not to answer by itself.
    #[must_use]
    pub fn initial_update(&self, created: &str) -> Option<String> {
        let mut event: Value = serde_json::from_str(created).ok()?;
        let detection = turn_detection(&mut event)?;
        disable_auto_response(detection);
        let input = json!({ "turn_detection": detection });
        Some(json!({ "type": "session.update", "session": { "type": "realtime", "audio": { "input": input } } }).to_string())
    }

    /// Whether the provider says that it will not answer by itself.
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

    /// The most tokens that the next prompt can have.
    #[must_use]
    pub fn bound(&self) -> PromptBound {
        if self.is_full {
            return PromptBound { text: Tokens::ZERO, sound: Tokens::new(u64::MAX) };
        }
        PromptBound {
            text: Tokens::new(self.text.saturating_add(AROUND_PROMPT)),
            sound: Tokens::new(self.heard.div_ceil(CHARACTERS_PER_TOKEN).saturating_add(self.spoken)),
        }
    }

    /// Whether it may have what no budget can count.
    #[must_use]
    pub const fn unbounded_policy(&self) -> UnboundedPolicy {
        self.extras
    }

    /// The wish for an answer to what was just spoken.
    #[must_use]
    pub fn response_to_speech(&self) -> ResponseRequest {
        ResponseRequest::new(json!({ "type": "response.create" }), self.limit)
    }

    /// The event that asks for an answer, for the provider. One that has a limit is told it, whoever said it.
    #[must_use]
    pub fn request_response(&mut self, wish: ResponseRequest, cut_to: Option<Tokens>) -> String {
        let ResponseRequest { mut event, limit } = wish;
        self.n_asked += 1;
        let ours = format!("{}{}", Self::EVENT_ID_PREFIX, self.n_asked);
        let clients = event["event_id"].as_str().map(str::to_owned);
        event["event_id"] = ours.clone().into();
        if let Some(limit) = cut_to.or(limit) {
            if !event["response"].is_object() {
                event["response"] = json!({});
            }
            event["response"]["max_output_tokens"] = limit.get().into();
        }
        self.asked = Some(PendingResponse { ours, clients });
        event.to_string()
    }

    /// An item is part of the conversation.
    pub(super) fn add_item(&mut self, bytes: usize) {
        self.text = self.text.saturating_add(bytes as u64).saturating_add(AROUND_ITEM);
    }
}

/// A wish for an answer.
#[derive(Clone, Debug, PartialEq)]
pub struct ResponseRequest {
    pub(super) event: Value,
    /// The longest answer it wants.
    pub limit: Option<Tokens>,
}

impl ResponseRequest {
    pub(super) const fn new(event: Value, limit: Option<Tokens>) -> Self {
        Self { event, limit }
    }

    /// What the client calls its event.
    #[must_use]
    pub fn event_id(&self) -> Option<&str> {
        self.event["event_id"].as_str()
    }
}
