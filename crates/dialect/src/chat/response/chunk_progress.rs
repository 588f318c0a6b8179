//! Reads a chunk's choices to find which of them finish, and whether any adds content.

use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::collections::BTreeMap;

/// A chunk's effect on the length of the response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NewContent {
    /// The chunk has no content, only roles or finish reasons.
    None,
    /// The chunk may carry one or more tokens.
    Possible,
}

/// The choices of a chunk. Their fields stay raw, so an unexpected type in one does not hide the others.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Choices<'a> {
    #[serde(borrow, default)]
    choices: Option<Vec<Choice<'a>>>,
}

#[derive(Debug, Deserialize)]
struct Choice<'a> {
    #[serde(borrow, default)]
    index: Option<&'a RawValue>,
    #[serde(borrow, default)]
    delta: Option<&'a RawValue>,
    /// Used instead of `delta` in legacy completions.
    #[serde(borrow, default)]
    text: Option<&'a RawValue>,
    #[serde(borrow, default)]
    finish_reason: Option<&'a RawValue>,
}

impl Choice<'_> {
    /// Returns the choice's index, or 0 if it has no valid one.
    fn index(&self) -> u64 {
        self.index.and_then(|index| index.get().parse().ok()).unwrap_or_default()
    }

    fn finish_reason(&self) -> Option<&str> {
        self.finish_reason?.get().strip_circumfix('"', '"')
    }

    fn has_no_content(&self) -> bool {
        let Some(delta) = self.delta else {
            return self.text.is_none_or(|text| is_empty(text.get()));
        };
        serde_json::from_str::<BTreeMap<String, &RawValue>>(delta.get())
            .is_ok_and(|delta| delta.iter().all(|(name, value)| name == "role" || is_empty(value.get())))
    }
}

impl<'a> Choices<'a> {
    pub(super) fn read(json: &'a [u8]) -> Option<Self> {
        serde_json::from_slice(json).ok()
    }

    /// Returns the index and the finish reason of each choice that has one.
    pub(super) fn ended(&self) -> impl Iterator<Item = (u64, &str)> {
        self.choices.iter().flatten().filter_map(|choice| Some((choice.index(), choice.finish_reason()?)))
    }

    /// Checks whether any choice has the finish reason `error`.
    pub(super) fn any_failed(&self) -> bool {
        self.ended().any(|(_, reason)| reason == "error")
    }

    /// Checks whether any choice adds content. An event without `choices` is of another API, so it may.
    pub(super) fn new_content(&self) -> NewContent {
        let has_no_content =
            self.choices.as_ref().is_some_and(|choices| choices.iter().all(Choice::has_no_content));
        if has_no_content { NewContent::None } else { NewContent::Possible }
    }
}

fn is_empty(value: &str) -> bool {
    matches!(value, "null" | "\"\"" | "[]" | "{}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_roles_and_finish_reasons_add_no_content() {
        let new_content = |delta: &str| {
            let chunk = format!(r#"{{"choices":[{{"index":0,"delta":{delta},"finish_reason":null}}]}}"#);
            Choices::read(chunk.as_bytes()).unwrap().new_content()
        };
        for delta in ["{}", r#"{"role":"assistant"}"#, r#"{"role":"a","content":"","refusal":null}"#] {
            assert_eq!(new_content(delta), NewContent::None, "{delta}");
        }
        for delta in
            [r#""a""#, r#"{"content":" "}"#, r#"{"role":"a","reasoning":"so"}"#, r#"{"tool_calls":[{}]}"#]
        {
            assert_eq!(new_content(delta), NewContent::Possible, "{delta}");
        }
        assert_eq!(Choices::read(br#"{"choices":[]}"#).unwrap().new_content(), NewContent::None);
        assert_eq!(
            Choices::read(br#"{"type":"speech.audio.delta"}"#).unwrap().new_content(),
            NewContent::Possible
        );
        assert!(Choices::read(br#"{"choices":7}"#).is_none());
    }

    #[test]
    fn a_finish_reason_ends_a_choice() {
        let chunk = br#"{"choices":[{"index":0,"finish_reason":null},{"index":1,"finish_reason":"stop"},{"index":2}]}"#;
        assert_eq!(Choices::read(chunk).unwrap().ended().collect::<Vec<_>>(), [(1, "stop")]);
        let malformed = br#"{"choices":[{"index":null,"delta":7,"finish_reason":"stop"},{"index":2,"finish_reason":"stop"}]}"#;
        assert_eq!(Choices::read(malformed).unwrap().ended().collect::<Vec<_>>(), [(0, "stop"), (2, "stop")]);
    }
}
