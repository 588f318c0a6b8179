//! Reads provider events and decides how each is forwarded to the client.

use super::audio_input_settings::{object_at, turn_detection};
use super::session_state::Conversation;
use super::{EventHeader, usage};
use crate::chat::response::parse_usage::ReportedUsage;
use serde_json::Value;
use std::borrow::Cow;

/// A processed provider event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProviderEvent<'e> {
    /// The event to send to the client, or `None` if it is withheld.
    pub forward: Option<Cow<'e, str>>,
    /// The effect on the current turn.
    pub news: TurnEvent,
}

/// The effect of a provider event on billing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TurnEvent {
    /// No effect.
    Nothing,
    /// The user has stopped speaking, and the client wants a response.
    Spoken,
    /// A response has started.
    Begun,
    /// A response has ended with this usage.
    Ended(ReportedUsage),
    /// A response failed before producing any content.
    Failed(ReportedUsage),
    /// The provider rejected the last requested response.
    NotBegun,
}

impl Conversation {
    /// Updates the session with a provider event.
    #[must_use]
    pub fn on_provider_event<'e>(&mut self, event: &'e str) -> ProviderEvent<'e> {
        let unchanged = |news| ProviderEvent { forward: Some(event.into()), news };
        let Ok(header) = serde_json::from_str::<EventHeader<'_>>(event) else {
            return unchanged(TurnEvent::Nothing);
        };
        match &*header.kind {
            // These are the limits of the gateway's account, not the client's.
            "rate_limits.updated" => ProviderEvent { forward: None, news: TurnEvent::Nothing },
            "session.created" | "session.updated" => {
                ProviderEvent { forward: Some(self.restore_client_settings(event)), news: TurnEvent::Nothing }
            }
            "input_audio_buffer.speech_stopped" => {
                self.speech_ended = true;
                unchanged(TurnEvent::Nothing)
            }
            "input_audio_buffer.committed" => {
                self.add_item(0);
                // If the client committed the audio itself, it also requests the response itself.
                let needs_response = std::mem::take(&mut self.speech_ended) && self.responds_to_speech;
                unchanged(if needs_response { TurnEvent::Spoken } else { TurnEvent::Nothing })
            }
            "response.created" => {
                self.pending = None;
                unchanged(TurnEvent::Begun)
            }
            "response.done" => unchanged(self.on_response_done(event)),
            "error" => self.on_error(event),
            kind => {
                self.has_content |= kind.starts_with("response.") && kind.rsplit('.').next() == Some("delta");
                unchanged(TurnEvent::Nothing)
            }
        }
    }

    /// Rewrites a session event to show the client's model name and `create_response` setting.
    fn restore_client_settings<'e>(&self, event: &'e str) -> Cow<'e, str> {
        let Ok(mut value) = serde_json::from_str::<Value>(event) else { return event.into() };
        if let Some(session) = object_at(&mut value, &["session"]) {
            session.insert("model".to_owned(), self.model.clone().into());
        }
        if let Some(detection) = turn_detection(&mut value) {
            detection.insert("create_response".to_owned(), self.responds_to_speech.into());
        }
        value.to_string().into()
    }

    /// Handles `response.done`, adding the response's output to the next prompt.
    fn on_response_done(&mut self, event: &str) -> TurnEvent {
        let (usage, has_failed) = usage::read(event, &mut self.unknown_counters);
        match usage.found() {
            Some(found) => {
                self.add_item(0);
                self.text =
                    self.text.saturating_add(found.completion.saturating_sub(found.audio_completion).get());
                self.output_audio_tokens =
                    self.output_audio_tokens.saturating_add(found.audio_completion.get());
            }
            None => self.may_fill_context = true,
        }
        let has_content = std::mem::take(&mut self.has_content);
        if has_failed && !has_content { TurnEvent::Failed(usage) } else { TurnEvent::Ended(usage) }
    }

    /// Handles an `error` event. If it rejects the pending response, restores the client's event id.
    fn on_error<'e>(&mut self, event: &'e str) -> ProviderEvent<'e> {
        let unchanged = ProviderEvent { forward: Some(event.into()), news: TurnEvent::Nothing };
        let Ok(mut value) = serde_json::from_str::<Value>(event) else { return unchanged };
        let is_about = |gateway_event_id: &str| value["error"]["event_id"] == gateway_event_id;
        let Some(pending) = self.pending.take_if(|pending| is_about(&pending.gateway_event_id)) else {
            return unchanged;
        };
        value["error"]["event_id"] = pending.client_event_id.into();
        ProviderEvent { forward: Some(value.to_string().into()), news: TurnEvent::NotBegun }
    }
}
