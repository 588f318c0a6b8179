//! LiteLLM's generic guardrail API.

use super::structured_rewrites::Rewrites;
use super::verdict::{Call, Caller, Direction, Found};
use quorate_dialect::content::ChatView;
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const CANNOT_APPLY: &str = "its service made a change to tools, calls or messages that cannot be applied";

#[derive(Deserialize)]
struct Response {
    action: Action,
    blocked_reason: Option<String>,
    texts: Option<Vec<String>>,
    tools: Option<Vec<Value>>,
    tool_calls: Option<Vec<Value>>,
    structured_messages: Option<Vec<Value>>,
    #[serde(default)]
    stream_holdback_chars: Value,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
enum Action {
    None,
    Blocked,
    GuardrailIntervened,
}

pub(super) fn request(direction: Direction, texts: &[String], view: &ChatView, caller: &Caller) -> Call {
    let mut body = json!({
        "input_type": if direction == Direction::Input { "request" } else { "response" },
        "litellm_call_id": caller.request_id,
        "model": caller.route,
        "texts": texts,
        "request_data": {
            "user_api_key_hash": caller.key.to_string(),
            "user_api_key_alias": caller.key_label,
            "user_api_key_user_id": caller.user,
            "user_api_key_team_id": caller.team,
            "user_api_key_org_id": caller.organisation,
            "user_api_key_end_user_id": caller.end_user,
        },
    });
    let lists =
        [("tools", &view.tools), ("tool_calls", &view.tool_calls), ("structured_messages", &view.messages)];
    for (name, items) in lists.into_iter().filter(|(_, items)| !items.is_empty()) {
        body[name] = items.clone().into();
    }
    Call { path: "beta/litellm_basic_guardrail_api".to_owned(), body }
}

/// Returns what a response has found, and how many characters of a stream it asks to hold back.
pub(super) fn read(texts: &[String], view: &ChatView, body: &[u8]) -> Option<(Found, usize)> {
    let response: Response = serde_json::from_slice(body).ok()?;
    let holdbacks = response.stream_holdback_chars.as_array().into_iter().flatten().filter_map(Value::as_u64);
    Some((response.found(texts, view)?, holdbacks.max().unwrap_or(0).try_into().ok()?))
}

impl Response {
    /// An empty list stands for no change, as in LiteLLM, unless nothing else explains an intervention.
    fn found(&self, texts: &[String], view: &ChatView) -> Option<Found> {
        let flagged = |reason| Some(Found::Flagged { labels: BTreeSet::new(), reason });
        if self.action == Action::Blocked {
            return flagged(self.blocked_reason.clone());
        }
        let new_texts = self.texts.as_deref().unwrap_or_default();
        (new_texts.is_empty() || new_texts.len() == texts.len()).then_some(())?;
        // Of a call, LiteLLM reads only the function.
        let lists = [
            (&view.tools, &self.tools, ""),
            (&view.tool_calls, &self.tool_calls, "/function"),
            (&view.messages, &self.structured_messages, ""),
        ];
        let lists = lists
            .into_iter()
            .filter_map(|(sent, returned, pointer)| Some((sent, returned.as_ref()?, pointer)));
        let (emptied, filled): (Vec<_>, Vec<_>) = lists.partition(|(_, returned, _)| returned.is_empty());

        let mut rewrites = Rewrites::of(texts);
        let can_apply = texts.iter().zip(new_texts).all(|(old, new)| rewrites.replace(old, new).is_some())
            && filled
                .iter()
                .all(|(sent, returned, pointer)| rewrites.compare_lists(sent, returned, pointer).is_some());
        if !can_apply {
            return flagged(Some(CANNOT_APPLY.to_owned()));
        }
        let rewritten = rewrites.apply(texts);
        if rewritten != texts {
            return Some(Found::Rewritten(rewritten));
        }
        let is_echo = (self.texts.as_deref() == Some(texts) || !filled.is_empty())
            && emptied.iter().all(|(sent, ..)| sent.is_empty());
        if self.action == Action::None || is_echo {
            Some(Found::Nothing)
        } else {
            flagged(self.blocked_reason.clone())
        }
    }
}
