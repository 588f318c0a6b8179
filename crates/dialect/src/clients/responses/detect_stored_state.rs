//! Detects whether a Responses API request depends on state that its provider stores.
//!
//! Such state cannot be translated for another provider.

use crate::wire::json_scan::borrowed_value::Node;
use quorate_raw_json::RawValue;
use serde::Deserialize;

/// A request's dependencies on state outside its body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StoredState {
    /// The field, if any, that requires a provider with a native Responses API.
    pub(crate) field: Option<&'static str>,
    /// Whether the provider adds stored turns or reasoning to the prompt.
    pub(crate) uses_stored_context: bool,
    /// Whether the provider works on after it has responded.
    pub(crate) is_background: bool,
    /// Whether the client may refer to the response later, as it may unless `store` is false.
    pub(crate) wants_storage: bool,
    /// Whether the client asks for the ciphertext of the reasoning, and so needs no stored copy of it.
    pub(crate) wants_ciphertext: bool,
}

#[derive(Deserialize)]
struct RequestFields<'a> {
    #[serde(borrow, default)]
    previous_response_id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    background: Option<&'a RawValue>,
    #[serde(borrow, default)]
    store: Option<&'a RawValue>,
    #[serde(borrow, default)]
    input: Option<&'a RawValue>,
    #[serde(borrow, default)]
    include: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Item<'a> {
    #[serde(rename = "type", default)]
    kind: Option<String>,
    #[serde(borrow, default)]
    encrypted_content: Option<&'a RawValue>,
}

impl StoredState {
    /// Inspects a request. One that cannot be parsed, for example because of a duplicate field, is assumed to
    /// use stored context, because the provider may still accept it.
    pub(crate) fn of(root: Node<'_>) -> Self {
        let Ok(request) = root.decode::<RequestFields<'_>>() else {
            return Self { uses_stored_context: true, ..Self::default() };
        };
        let is_background = request.background.is_some_and(|value| value.get() != "false");
        let continues = request.previous_response_id.map(|_| "previous_response_id");
        let items = request.input.filter(|input| input.get().starts_with('['));
        let references_stored_reasoning = |item: &Item<'_>| {
            let has_content = item.encrypted_content.is_some_and(|content| content.get() != r#""""#);
            item.kind.as_deref() == Some("reasoning") && !has_content
        };
        let uses_stored_items = |items| {
            root.decode_inner::<Vec<Item<'_>>>(items)
                .map_or(true, |items| items.iter().any(references_stored_reasoning))
        };
        Self {
            field: continues.or_else(|| is_background.then_some("background")),
            uses_stored_context: continues.is_some() || items.is_some_and(uses_stored_items),
            is_background,
            wants_storage: request.store.is_none_or(|store| store.get() != "false"),
            wants_ciphertext: request
                .include
                .is_some_and(|it| it.get().contains(r#""reasoning.encrypted_content""#)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn previous_responses_and_reasoning_without_content_use_stored_context() {
        let detect = |fields: &str| {
            let StoredState { field, uses_stored_context, .. } =
                StoredState::of(Node::of(format!(r#"{{"model":"m",{fields}}}"#).as_bytes()));
            (field, uses_stored_context)
        };
        assert_eq!(detect(r#""input":"Hi","previous_response_id":null,"background":false"#), (None, false));
        assert_eq!(
            detect(r#""input":"Hi","previous_response_id":"r""#),
            (Some("previous_response_id"), true)
        );
        assert_eq!(detect(r#""input":"Hi","background":true"#), (Some("background"), false));
        assert_eq!(detect(r#""input":[{"role":"user"},{"type":"reasoning","id":"rs_1"}]"#), (None, true));
        assert_eq!(
            detect(r#""input":[{"type":"reasoning","id":"rs_1","encrypted_content":"x"}]"#),
            (None, false)
        );
        for content in [r#""encrypted_content":"""#, r#""encrypted_content":null,"encrypted_content":null"#] {
            assert_eq!(
                detect(&format!(r#""input":[{{"type":"reasoning","id":"rs_1",{content}}}]"#)),
                (None, true)
            );
        }
    }
}
