//! Extracts plain text from a request: the last user message, or the text of every message.

use super::ChatRequest;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::string_value;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;

#[derive(Deserialize)]
struct Body<'a> {
    #[serde(borrow, default)]
    messages: Option<Vec<&'a RawValue>>,
    #[serde(borrow, default)]
    prompt: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Message<'a> {
    #[serde(borrow)]
    role: Cow<'a, str>,
    #[serde(borrow, default)]
    content: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Part<'a> {
    #[serde(borrow, default)]
    text: Option<&'a RawValue>,
}

impl ChatRequest {
    /// Returns the text of the last user message, or a legacy completion's prompt. Empty if there is none.
    ///
    /// The result stays the same throughout a sequence of tool calls.
    #[must_use]
    pub fn last_user_text(&self) -> Cow<'_, str> {
        let root = self.whole_body().root();
        let Ok(Body { messages, prompt }) = root.decode() else { return Cow::default() };
        let messages = messages.iter().flatten().rev();
        let mut parsed = messages.filter_map(|message| root.decode_inner::<Message<'_>>(message).ok());
        let last = parsed.find(|message| message.role == "user").and_then(|message| message.content);
        last.or(prompt).map_or_else(Cow::default, texts_of)
    }
}

/// Sums `count` over the text of every message, or of a legacy completion's prompt.
pub(super) fn sum_over_texts(root: Node<'_>, count: impl Fn(&str) -> u64) -> u64 {
    #[derive(Deserialize)]
    struct Content<'a> {
        #[serde(borrow, default)]
        content: Option<&'a RawValue>,
    }
    let Ok(Body { messages, prompt }) = root.decode() else { return 0 };
    let contents = messages.iter().flatten();
    let contents = contents.filter_map(|message| root.decode_inner::<Content<'_>>(message).ok()?.content);
    contents.chain(prompt).map(|content| count(&texts_of(content))).fold(0, u64::saturating_add)
}

/// Returns a string's value, or the texts of a list joined by newlines.
fn texts_of(content: &RawValue) -> Cow<'_, str> {
    if let Some(text) = string_value(content) {
        return text;
    }
    let parts: Vec<&RawValue> = serde_json::from_str(content.get()).unwrap_or_default();
    let text_of_part = |part| {
        string_value(part).or_else(|| string_value(serde_json::from_str::<Part<'_>>(part.get()).ok()?.text?))
    };
    let texts: Vec<_> = parts.into_iter().filter_map(text_of_part).collect();
    texts.join("\n").into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    fn last_user_text(messages: &str) -> String {
        let body = Bytes::from(format!(r#"{{"model":"m","messages":{messages}}}"#));
        ChatRequest::parse(&body).unwrap().last_user_text().into_owned()
    }

    #[test]
    fn returns_the_last_user_message_despite_later_turns() {
        let history = r#"{"role":"system","content":"Be brief."},{"role":"user","content":"a"},{"role":"assistant","content":"b"}"#;
        assert_eq!(last_user_text(&format!("[{history}]")), "a");
        let tool =
            r#"{"role":"user","content":"c\n\u00e9"},{"role":"tool","tool_call_id":"1","content":"d"}"#;
        assert_eq!(last_user_text(&format!("[{history},{tool}]")), "c\né");
    }

    #[test]
    fn joins_the_text_parts_of_a_list() {
        let parts = r#"[{"type":"text","text":"a"},{"type":"image_url","image_url":{"url":"data:,"}},"b"]"#;
        assert_eq!(last_user_text(&format!(r#"[{{"role":"user","content":{parts}}}]"#)), "a\nb");
    }

    #[test]
    fn is_empty_without_user_text() {
        for messages in [
            "[]",
            r#"[{"role":"system","content":"a"}]"#,
            r#"[{"role":"user","content":null}]"#,
            r#"[{"role":"user"}]"#,
        ] {
            assert_eq!(last_user_text(messages), "", "{messages}");
        }
    }

    #[test]
    fn returns_the_prompt_of_a_legacy_completion() {
        for (prompt, expected) in [(r#""a""#, "a"), (r#"["a","b"]"#, "a\nb"), ("[1,2]", "")] {
            let body = Bytes::from(format!(r#"{{"model":"m","prompt":{prompt}}}"#));
            assert_eq!(ChatRequest::parse_completion(&body).unwrap().last_user_text(), expected);
        }
    }
}
