//! The edits that requests of several APIs need alike.

use crate::chat::sealed_reasoning_state::{PREFIX, is_token};
use crate::fit_request_to_model::cache_marks::MARK;
use crate::fit_request_to_model::identifiers::{self, Identifiers};
use crate::fit_request_to_model::target_and_dropped_fields::Fit;
use crate::fit_request_to_model::thinking::Thinking;
use crate::wire::editable_json::Json;
use memchr::memmem;
use quorate_domain::IdentifierPattern;
use std::collections::HashMap;
use std::sync::LazyLock;

/// Checks whether a request may contain `text`. This spares most requests a scan of their conversation.
pub(super) fn mentions(request: &Json<'_>, text: &str) -> bool {
    memmem::find(request.raw().as_bytes(), text.as_bytes()).is_some()
}

pub(super) fn may_have_tokens(request: &Json<'_>) -> bool {
    static TOKEN: LazyLock<memmem::Finder<'static>> = LazyLock::new(|| memmem::Finder::new(PREFIX));
    TOKEN.find(request.raw().as_bytes()).is_some()
}

/// Checks whether a field holds a reasoning token. A native response has none, so it is another model's.
pub(super) fn has_token(object: &mut Json<'_>, field: &str) -> bool {
    object.get(field).is_some_and(|value| is_token(value.raw().trim_start_matches('"')))
}

/// Fits the effort in `field` of `owner`, for an API in which nothing else controls thinking.
pub(super) fn effort(fit: &mut Fit<'_>, owner: Option<&mut Json<'_>>, field: &'static str) -> Thinking {
    let Some(owner) = owner else { return Thinking::default() };
    let wanted = Thinking::of_effort(owner.text_at(field).as_deref());
    let controls = fit.rules.get(|rules| rules.thinking.as_deref());
    let by_level = [quorate_domain::ThinkingControl::Level];
    let fitted = wanted.fitted(controls.unwrap_or(&by_level), &fit.rules, None);
    if fitted != wanted {
        match fitted.effort_name() {
            Some(name) => owner.set(field, Json::string(name)),
            None => drop(owner.remove(field)),
        }
        fit.ignore_if(fitted.mode != wanted.mode || fitted.effort.is_none(), "reasoning_effort");
    }
    fitted
}

/// The new ids of the calls whose own do not fit a model's pattern.
pub(super) struct CallIds<'p> {
    identifiers: Identifiers<'p>,
    latest: HashMap<String, String>,
}

impl<'p> CallIds<'p> {
    /// Returns `None` if every id in a field named `result_field` fits, so that nothing needs rewriting.
    pub(super) fn needed(fit: &Fit<'p>, request: &Json<'_>, result_field: &str) -> Option<Self> {
        let pattern: &IdentifierPattern = fit.rules.get(|rules| rules.call_id.as_ref())?;
        let (body, field) = (request.raw(), format!("\"{result_field}\""));
        let id_after = |start: usize| body[start + field.len()..].split('"').nth(1);
        let mut ids = memmem::find_iter(body.as_bytes(), &field).filter_map(id_after);
        let is_needed = ids.any(|id| !identifiers::matches(Some(pattern), id));
        is_needed.then(|| Self { identifiers: Identifiers::new(Some(pattern)), latest: HashMap::new() })
    }

    pub(super) fn rewrite_call(&mut self, call: &mut Json<'_>) {
        let Some(old) = call.text_at("id") else { return };
        let new = self.identifiers.assign(old.as_str().into()).into_owned();
        call.set("id", Json::string(&new));
        self.latest.insert(old, new);
    }

    pub(super) fn rewrite_result(&self, result: &mut Json<'_>, field: &'static str) {
        if let Some(new) = result.text_at(field).and_then(|old| self.latest.get(&old)) {
            result.set(field, Json::string(new));
        }
    }
}

/// Checks whether the route asks for cache marks, the model takes them and the request has none.
pub(super) fn needs_cache_marks(fit: &Fit<'_>, request: &Json<'_>) -> bool {
    fit.adds_cache_marks
        && fit.rules.has(|rules| rules.cache_marks)
        && !mentions(request, "\"cache_control\"")
}

/// Marks the end of the content in `field`, which is a string or a list of blocks.
pub(super) fn add_cache_mark(owner: &mut Json<'_>, field: &'static str) {
    let Some(content) = owner.get(field).filter(|content| content.raw() != r#""""#) else { return };
    if !content.is_list() {
        *content = Json::list([Json::object([("type", Json::string("text")), ("text", content.clone())])]);
    }
    if let Some(last) = content.items().next_back() {
        last.set("cache_control", Json::literal(MARK));
    }
}
