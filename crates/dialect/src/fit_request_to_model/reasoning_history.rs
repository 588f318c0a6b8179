//! Leaves in a conversation only the reasoning state that the target model produced.
//!
//! Claude's and Gemini's signatures reach chat clients as they are, and Claude's also Messages clients. All
//! other state comes back in reasoning tokens.

use super::target_and_dropped_fields::Fit;
use crate::api_and_operation_enums::provider_api::ProviderApi;
use crate::chat::request::full_decode::{Assistant, ParsedRequest, Turn};
use crate::chat::response::full_decode::ThinkingDelta;
use crate::chat::sealed_reasoning_state::{ReasoningKey, ReasoningState, is_token};
use crate::providers::gemini::thought_signature::UNSIGNED;
use crate::wire::editable_json::Json;
use quorate_domain::ReasoningHistory;
use quorate_raw_json::{RawValue, RawValueBuf, to_raw_value};
use serde_json::{Value, json};
use std::mem;

impl Fit<'_> {
    /// Opens the reasoning tokens of this model, and drops all other state that it cannot read.
    pub(super) fn restore_reasoning(&mut self, turns: &mut [Turn<'_>], key: &ReasoningKey) {
        let mut has_dropped = false;
        for assistant in turns.iter_mut().filter_map(Turn::as_assistant) {
            let ReasoningState { blocks, signature, .. } = mem::take(&mut assistant.reasoning);
            if self.drops_signatures {
                has_dropped |= signature.is_some() || !blocks.is_empty();
                continue;
            }
            has_dropped |= signature.is_some() && self.api != ProviderApi::Gemini;
            assistant.reasoning.signature = signature.filter(|_| self.api == ProviderApi::Gemini);
            for block in blocks {
                let ThinkingDelta { signature, data } = serde_json::from_str(block.get()).unwrap_or_default();
                match signature.or(data).filter(|signature| !signature.is_empty()) {
                    Some(token) if is_token(&token) => match key.open(&token) {
                        Some(state) => assistant.reasoning.append(state),
                        None => has_dropped = true,
                    },
                    Some(_) if self.is_claude => assistant.reasoning.blocks.push(without_index(block)),
                    Some(_) | None => has_dropped = true,
                }
            }
        }
        self.ignore_if(has_dropped, "messages.thinking_blocks");
    }

    /// Adapts the request to the calls that another model made, which lack this model's reasoning.
    pub(super) fn allow_foreign_calls(&mut self, request: &mut ParsedRequest<'_>) {
        let history = self.rules.get(|rules| rules.reasoning_history);
        for Assistant { reasoning, calls, .. } in request.turns.iter_mut().filter_map(Turn::as_assistant) {
            let Some(first) = calls.first() else { continue };
            if history == Some(ReasoningHistory::ReasoningContentRequired) && reasoning.text.is_empty() {
                reasoning.text.push(' ');
            }
            if history == Some(ReasoningHistory::ReasoningDetailsRequired) && reasoning.details.is_empty() {
                reasoning.details.extend(to_raw_value(&unsigned_detail(&first.id)).ok());
            }
        }
        // With a thinking budget, Claude requires that the turn in progress began with a thinking block.
        let has_budget = request.rest.get("thinking").is_some_and(|it| it.get().contains("budget_tokens"));
        if self.is_claude
            && has_budget
            && turn_in_progress(&request.turns).is_some_and(|first| first.reasoning.blocks.is_empty())
        {
            request.rest.take_raw("thinking");
            self.ignore_if(true, if self.is_chat_client() { "reasoning_effort" } else { "thinking" });
        }
    }
}

/// Removes the `index` by which a chat client joined a streamed block. Claude rejects unknown fields.
fn without_index(block: RawValueBuf) -> RawValueBuf {
    let mut fields = Json::of(block.get().as_bytes());
    let edited = fields.remove("index").and_then(|_| RawValue::from_string(fields.to_string()).ok());
    edited.unwrap_or(block)
}

/// Returns the entry of `reasoning_details` that makes Gemini at OpenRouter accept an unsigned call.
pub(super) fn unsigned_detail(call_id: &str) -> Value {
    json!({ "type": "reasoning.encrypted", "data": UNSIGNED, "id": call_id, "format": "google-gemini-v1", "index": 0 })
}

/// Returns the model's first message since the user's last own one. Text beside a tool result is not one.
fn turn_in_progress<'t, 'a>(turns: &'t [Turn<'a>]) -> Option<&'t Assistant<'a>> {
    let (mut first, mut follows_result) = (None, false);
    for turn in turns {
        match turn {
            Turn::Assistant(assistant) => (first, follows_result) = (first.or(Some(assistant)), false),
            Turn::Tool(_) => follows_result = true,
            Turn::User(_) if !follows_result => first = None,
            Turn::User(_) | Turn::System(_) => {}
        }
    }
    first
}
