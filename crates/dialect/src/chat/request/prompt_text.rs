//! Extracts plain text from a request: the last user message, or the text of every message.

use super::ChatRequest;
use crate::wire::json::string_value;
use serde::Deserialize;
use serde_json::value::RawValue;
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
    /// The texts of the last message of its user, or the prompt that is to be continued. Empty if there is no text.
    ///
    /// While a model works through tools the question stays the same. Reading it costs another look at the body.
    #[must_use]
    pub fn last_user_text(&self) -> Cow<'_, str> {
        let Ok(Body { messages, prompt }) = serde_json::from_slice(&self.body) else { return Cow::default() };
        let messages = messages.iter().flatten().rev();
        let mut said = messages.filter_map(|message| serde_json::from_str::<Message<'_>>(message.get()).ok());
        let last = said.find(|message| message.role == "user").and_then(|message| message.content);
        last.or(prompt).map_or_else(Cow::default, texts_of)
    }
}

/// What `count` makes of each text of a conversation, or of a prompt that is to be continued, together.
pub(super) fn sum_over_texts(body: &[u8], count: impl Fn(&str) -> u64) -> u64 {
    #[derive(Deserialize)]
    struct Content<'a> {
        #[serde(borrow, default)]
        content: Option<&'a RawValue>,
    }
    let Ok(Body { messages, prompt }) = serde_json::from_slice(body) else { return 0 };
    let contents = messages.iter().flatten();
    let contents =
        contents.filter_map(|message| serde_json::from_str::<Content<'_>>(message.get()).ok()?.content);
    contents.chain(prompt).map(|content| count(&texts_of(content))).fold(0, u64::saturating_add)
}

/// One text, or those of a list, one on a line.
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

    fn question(messages: &str) -> String {
        let body = Bytes::from(format!(r#"{{"model":"m","messages":{messages}}}"#));
        ChatRequest::parse(&body).unwrap().last_user_text().into_owned()
    }

    #[test]
    fn it_is_what_the_user_said_last_whatever_came_of_it_since() {
        let talk = r#"{"role":"system","content":"Be brief."},{"role":"user","content":"a"},{"role":"assistant","content":"b"}"#;
        assert_eq!(question(&format!("[{talk}]")), "a");
        let tool =
            r#"{"role":"user","content":"c\n\u00e9"},{"role":"tool","tool_call_id":"1","content":"d"}"#;
        assert_eq!(question(&format!("[{talk},{tool}]")), "c\né");
    }

    #[test]
    fn of_a_list_the_texts_count() {
        let parts = r#"[{"type":"text","text":"a"},{"type":"image_url","image_url":{"url":"data:,"}},"b"]"#;
        assert_eq!(question(&format!(r#"[{{"role":"user","content":{parts}}}]"#)), "a\nb");
    }

    #[test]
    fn who_says_nothing_asks_nothing() {
        for messages in [
            "[]",
            r#"[{"role":"system","content":"a"}]"#,
            r#"[{"role":"user","content":null}]"#,
            r#"[{"role":"user"}]"#,
        ] {
            assert_eq!(question(messages), "", "{messages}");
        }
    }

    #[test]
    fn a_text_to_continue_is_a_question() {
        for (prompt, expected) in [(r#""a""#, "a"), (r#"["a","b"]"#, "a\nb"), ("[1,2]", "")] {
            let body = Bytes::from(format!(r#"{{"model":"m","prompt":{prompt}}}"#));
            assert_eq!(ChatRequest::parse_completion(&body).unwrap().last_user_text(), expected);
        }
    }
}
