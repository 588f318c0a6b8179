//! Checks and rewrites the events that a client sends, and records how they grow the prompt.

use super::EventHeader;
use super::conversation::{Conversation, ResponseRequest, UnboundedPolicy};
use super::session_settings::{audio_input, disable_auto_response};
use crate::chat::request::unbounded::Unbounded;
use crate::wire::json::nests_too_deep;
use crate::wire::request_error::InvalidRequest;
use quorate_domain::Tokens;
use serde_json::{Map, Value};
use std::borrow::Cow;

/// What a client's event is.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientEvent<'e> {
    /// Something for the provider, in these words.
    Plain(Cow<'e, str>),
    /// It wants an answer, which costs something.
    Answer(ResponseRequest),
}

/// An event that the provider does not get.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientEventError {
    /// It is no event of this API.
    #[error(transparent)]
    Invalid(#[from] InvalidRequest),
    /// What it costs has no bound, and a budget counts it.
    #[error(transparent)]
    Unbounded(#[from] Unbounded),
}

const SESSION: &str = "session";

const RESPONSE: &str = "response";

const ITEM: &str = "item";

impl Conversation {
    /// Takes an event of the client.
    ///
    /// # Errors
    /// The provider must not get it. The session goes on.
    pub fn on_client_event<'e>(&mut self, event: &'e str) -> Result<ClientEvent<'e>, ClientEventError> {
        let head: EventHeader<'_> = serde_json::from_str(event).map_err(not_json)?;
        // Serde reads a list as the fields of a struct, in their order.
        if !event.trim_start().starts_with('{') {
            return Err(InvalidRequest::Missing { field: "type" }.into());
        }
        if head.event_id.is_some_and(|id| id.starts_with(Self::EVENT_ID_PREFIX)) {
            return Err(
                InvalidRequest::WrongType { field: "event_id", expected: "a name of your own" }.into()
            );
        }
        match &*head.kind {
            "input_audio_buffer.append" => self.heard = self.heard.saturating_add(event.len() as u64),
            "input_audio_buffer.commit"
            | "input_audio_buffer.clear"
            | "output_audio_buffer.clear"
            | "conversation.item.retrieve"
            | "conversation.item.truncate"
            | "conversation.item.delete"
            | "response.cancel" => {}
            // What decides about cost is sent as it was read: a field that is there twice could mean something else to the provider.
            "conversation.item.create" => {
                let event = read(event)?;
                self.weigh(&event[ITEM])?;
                return Ok(ClientEvent::Plain(self.grown_by(&event).into()));
            }
            "session.update" => {
                let mut event = read(event)?;
                self.settle_on(&mut event)?;
                return Ok(ClientEvent::Plain(self.grown_by(&event).into()));
            }
            "response.create" => {
                let event = read(event)?;
                let limit = self.weigh_answer(&event[RESPONSE])?;
                let _ = self.grown_by(&event);
                return Ok(ClientEvent::Answer(ResponseRequest::new(event, limit.or(self.limit))));
            }
            // What it costs nobody knows.
            _ => {
                let expected = "that of an event which this gateway knows";
                return Err(InvalidRequest::WrongType { field: "type", expected }.into());
            }
        }
        Ok(ClientEvent::Plain(event.into()))
    }

    fn grown_by(&mut self, event: &Value) -> String {
        let text = event.to_string();
        self.add_item(text.len());
        text
    }

    /// Looks at an item for what is no text: it may cost more than its bytes.
    fn weigh(&mut self, item: &Value) -> Result<(), ClientEventError> {
        let kind = item["type"].as_str().unwrap_or_default();
        let parts = item["content"].as_array().map(Vec::as_slice).unwrap_or_default();
        let has = |what: &str| parts.iter().any(|part| part["type"] == what);
        if has("input_image") {
            // It has a price of its own, which models do not say.
            self.refuse(Unbounded::Image)?;
        }
        let is_text =
            |part: &Value| matches!(part["type"].as_str(), Some("input_text" | "output_text" | "text"));
        let is_plain =
            matches!(kind, "message" | "function_call" | "function_call_output") && parts.iter().all(is_text);
        self.is_full |= !is_plain;
        Ok(())
    }

    /// Looks at what an answer is wanted for. Says how long it may be.
    fn weigh_answer(&mut self, response: &Value) -> Result<Option<Tokens>, ClientEventError> {
        self.weigh_tools(response)?;
        for item in response["input"].as_array().into_iter().flatten() {
            self.weigh(item)?;
        }
        limit(response, "response.max_output_tokens")
    }

    fn weigh_tools(&mut self, settings: &Value) -> Result<(), ClientEventError> {
        let mut tools = settings["tools"].as_array().into_iter().flatten();
        if tools.any(|tool| tool["type"] != "function") {
            self.refuse(Unbounded::UnknownPart)?;
        }
        if !settings["prompt"].is_null() {
            self.refuse(Unbounded::StoredPrompt)?;
        }
        Ok(())
    }

    fn refuse(&mut self, why: Unbounded) -> Result<(), ClientEventError> {
        self.is_full = true;
        match self.extras {
            UnboundedPolicy::Allowed => Ok(()),
            UnboundedPolicy::Refused => Err(why.into()),
        }
    }

    /// Takes new settings of the session. The provider is never told to answer by itself.
    fn settle_on(&mut self, event: &mut Value) -> Result<(), ClientEventError> {
        let session = event[SESSION].as_object_mut().ok_or(InvalidRequest::Missing { field: SESSION })?;
        refuse_the_old(session)?;
        // It is the name of a route, and cannot change.
        session.remove("model");
        self.weigh_tools(&event[SESSION])?;
        let limit = limit(&event[SESSION], "session.max_output_tokens")?;
        let says_limit = event[SESSION].get("max_output_tokens").is_some();
        if let Some(input) = audio_input(event) {
            if input.get("transcription").is_some_and(|said| !said.is_null()) {
                self.refuse(Unbounded::Transcription)?;
            }
            self.listen(input)?;
        }
        if says_limit {
            self.limit = limit;
        }
        Ok(())
    }

    fn listen(&mut self, input: &mut Map<String, Value>) -> Result<(), ClientEventError> {
        match input.get_mut("turn_detection") {
            None => {}
            Some(Value::Object(detection)) => {
                if detection.get("idle_timeout_ms").is_some_and(|said| !said.is_null()) {
                    let expected = "null: this gateway asks for every answer itself";
                    return Err(InvalidRequest::WrongType { field: "idle_timeout_ms", expected }.into());
                }
                self.answers_speech = detection.get("create_response") != Some(&false.into());
                disable_auto_response(detection);
            }
            Some(_) => self.answers_speech = false,
        }
        Ok(())
    }
}

/// The settings of the API's first version stood elsewhere. A provider that still heeds them would answer by itself.
fn refuse_the_old(session: &Map<String, Value>) -> Result<(), ClientEventError> {
    for field in ["turn_detection", "input_audio_transcription", "max_response_output_tokens"] {
        if session.contains_key(field) {
            return Err(InvalidRequest::WrongType {
                field,
                expected: "where the API has it now: see session.audio",
            }
            .into());
        }
    }
    match session.get("type").and_then(Value::as_str) {
        None | Some("realtime") => Ok(()),
        Some(_) => Err(InvalidRequest::WrongType { field: "session.type", expected: "\"realtime\"" }.into()),
    }
}

fn limit(settings: &Value, field: &'static str) -> Result<Option<Tokens>, ClientEventError> {
    let said = &settings["max_output_tokens"];
    if said.is_null() || said == "inf" {
        return Ok(None);
    }
    let refused = InvalidRequest::WrongType { field, expected: "a whole number of at least 1, or \"inf\"" };
    let limit = said.as_u64().filter(|limit| *limit > 0);
    limit.map(|limit| Some(Tokens::new(limit))).ok_or_else(|| refused.into())
}

fn read(event: &str) -> Result<Value, ClientEventError> {
    if nests_too_deep(event) {
        return Err(InvalidRequest::TooDeep.into());
    }
    serde_json::from_str(event).map_err(not_json)
}

#[expect(clippy::needless_pass_by_value, reason = "as map_err gives it")]
fn not_json(error: serde_json::Error) -> ClientEventError {
    InvalidRequest::NotJson { reason: error.to_string() }.into()
}
