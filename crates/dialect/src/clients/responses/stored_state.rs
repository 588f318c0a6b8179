//! Detects whether a Responses API request depends on state that its provider stores.
//!
//! Such state cannot be translated for another provider.

use serde::Deserialize;
use serde_json::value::RawValue;

/// What a request needs that stands nowhere in its words.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StoredState {
    /// The field that nobody understands but a provider that has this API itself.
    pub(crate) field: Option<&'static str>,
    /// Whether the provider adds to the prompt what it kept: earlier turns, or what it thought.
    pub(crate) is_recalled: bool,
}

#[derive(Deserialize)]
struct Said<'a> {
    #[serde(borrow, default)]
    previous_response_id: Option<&'a RawValue>,
    #[serde(borrow, default)]
    background: Option<&'a RawValue>,
    #[serde(borrow, default)]
    input: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Item<'a> {
    #[serde(rename = "type", default)]
    kind: Option<String>,
    #[serde(borrow, default)]
    encrypted_content: Option<&'a RawValue>,
}

impl StoredState {
    /// Reads a request. What cannot be read, as a field that is there twice, may name anything to a provider that reads it.
    pub(crate) fn of(body: &[u8]) -> Self {
        let Ok(said) = serde_json::from_slice::<Said<'_>>(body) else {
            return Self { field: None, is_recalled: true };
        };
        let is_background = said.background.is_some_and(|value| value.get() != "false");
        let continues = said.previous_response_id.map(|_| "previous_response_id");
        let items = said.input.map(RawValue::get).filter(|input| input.starts_with('['));
        let names_thoughts = |item: &Item<'_>| {
            let has_words = item.encrypted_content.is_some_and(|words| words.get() != r#""""#);
            item.kind.as_deref() == Some("reasoning") && !has_words
        };
        let recalls = |items| {
            serde_json::from_str::<Vec<Item<'_>>>(items)
                .map_or(true, |items| items.iter().any(names_thoughts))
        };
        Self {
            field: continues.or_else(|| is_background.then_some("background")),
            is_recalled: continues.is_some() || items.is_some_and(recalls),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn earlier_turns_and_thoughts_that_are_only_named_are_recalled() {
        let kept = |fields: &str| {
            let StoredState { field, is_recalled } =
                StoredState::of(format!(r#"{{"model":"m",{fields}}}"#).as_bytes());
            (field, is_recalled)
        };
        assert_eq!(kept(r#""input":"Hi","previous_response_id":null,"background":false"#), (None, false));
        assert_eq!(kept(r#""input":"Hi","previous_response_id":"r""#), (Some("previous_response_id"), true));
        assert_eq!(kept(r#""input":"Hi","background":true"#), (Some("background"), false));
        assert_eq!(kept(r#""input":[{"role":"user"},{"type":"reasoning","id":"rs_1"}]"#), (None, true));
        assert_eq!(
            kept(r#""input":[{"type":"reasoning","id":"rs_1","encrypted_content":"x"}]"#),
            (None, false)
        );
        for words in [r#""encrypted_content":"""#, r#""encrypted_content":null,"encrypted_content":null"#] {
            assert_eq!(
                kept(&format!(r#""input":[{{"type":"reasoning","id":"rs_1",{words}}}]"#)),
                (None, true)
            );
        }
    }
}
