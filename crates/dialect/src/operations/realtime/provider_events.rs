//! Reads the events that a provider sends, and decides what the client receives of each.

use super::conversation::Conversation;
use super::session_settings::{object_at, turn_detection};
use super::{EventHeader, usage};
use crate::chat::response::usage::ReportedUsage;
use serde_json::Value;
use std::borrow::Cow;

/// An event of a provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderEvent<'e> {
    /// As the client sees it; `None` if it is none of its business.
    pub forward: Option<Cow<'e, str>>,
    /// What it means for the gateway.
    pub news: TurnEvent,
}

/// What an event means for what is charged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TurnEvent {
    /// Nothing.
    Nothing,
    /// Somebody has stopped speaking, and the client wants an answer.
    Spoken,
    /// An answer has begun.
    Begun,
    /// An answer has ended, and cost this.
    Ended(ReportedUsage),
    /// The provider could not give anything of the answer.
    Failed(ReportedUsage),
    /// The answer that was asked for last does not begin.
    NotBegun,
}

impl Conversation {
    /// Takes an event of the provider.
    #[must_use]
    pub fn on_provider_event<'e>(&mut self, event: &'e str) -> ProviderEvent<'e> {
        let as_it_is = |news| ProviderEvent { forward: Some(event.into()), news };
        let Ok(head) = serde_json::from_str::<EventHeader<'_>>(event) else {
            return as_it_is(TurnEvent::Nothing);
        };
        match &*head.kind {
            // How much the provider still lets this gateway ask.
            "rate_limits.updated" => ProviderEvent { forward: None, news: TurnEvent::Nothing },
            "session.created" | "session.updated" => {
                ProviderEvent { forward: Some(self.shown(event)), news: TurnEvent::Nothing }
            }
            "input_audio_buffer.speech_stopped" => {
                self.speech_ended = true;
                as_it_is(TurnEvent::Nothing)
            }
            "input_audio_buffer.committed" => {
                self.add_item(0);
                // One that the client commits itself is answered when it asks.
                let is_spoken = std::mem::take(&mut self.speech_ended) && self.answers_speech;
                as_it_is(if is_spoken { TurnEvent::Spoken } else { TurnEvent::Nothing })
            }
            "response.created" => {
                self.asked = None;
                as_it_is(TurnEvent::Begun)
            }
            "response.done" => as_it_is(self.ended(event)),
            "error" => self.complained(event),
            kind => {
                self.has_content |= kind.starts_with("response.") && kind.rsplit('.').next() == Some("delta");
                as_it_is(TurnEvent::Nothing)
            }
        }
    }

    /// The session as the client has set it.
    fn shown<'e>(&self, event: &'e str) -> Cow<'e, str> {
        let Ok(mut value) = serde_json::from_str::<Value>(event) else { return event.into() };
        if let Some(session) = object_at(&mut value, &["session"]) {
            session.insert("model".to_owned(), self.model.clone().into());
        }
        if let Some(detection) = turn_detection(&mut value) {
            detection.insert("create_response".to_owned(), self.answers_speech.into());
        }
        value.to_string().into()
    }

    /// What was said is part of the next prompt.
    fn ended(&mut self, event: &str) -> TurnEvent {
        let (usage, has_failed) = usage::read(event);
        match usage.found() {
            Some(found) => {
                self.add_item(0);
                self.text =
                    self.text.saturating_add(found.completion.saturating_sub(found.audio_completion).get());
                self.spoken = self.spoken.saturating_add(found.audio_completion.get());
            }
            None => self.is_full = true,
        }
        let has_content = std::mem::take(&mut self.has_content);
        if has_failed && !has_content { TurnEvent::Failed(usage) } else { TurnEvent::Ended(usage) }
    }

    /// A complaint about the wish for an answer names it as the client did.
    fn complained<'e>(&mut self, event: &'e str) -> ProviderEvent<'e> {
        let as_it_is = ProviderEvent { forward: Some(event.into()), news: TurnEvent::Nothing };
        let Ok(mut value) = serde_json::from_str::<Value>(event) else { return as_it_is };
        let is_about = |ours: &str| value["error"]["event_id"] == ours;
        let Some(asked) = self.asked.take_if(|asked| is_about(&asked.ours)) else { return as_it_is };
        value["error"]["event_id"] = asked.clients.into();
        ProviderEvent { forward: Some(value.to_string().into()), news: TurnEvent::NotBegun }
    }
}
