//! Reads prompts: their texts, token counts, tool calls and embedded changes to the behaviour.

use serde_json::Value;

/// A prompt may carry changes to the behaviour: `[[fake {"chunks": 3}]]`.
const DIRECTIVE: (&str, &str) = ("[[fake ", "]]");
/// One token is counted per this many bytes, so that tokens never exceed bytes.
const BYTES_PER_TOKEN: u64 = 4;

/// Returns all strings in `value` in order, descending into arrays and the fields `content`, `parts` and
/// `text`.
pub(crate) fn texts(value: &Value) -> Vec<String> {
    match value {
        Value::String(text) => vec![text.clone()],
        Value::Array(parts) => parts.iter().flat_map(texts).collect(),
        Value::Object(fields) => {
            ["content", "parts", "text"].iter().filter_map(|name| fields.get(*name)).flat_map(texts).collect()
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

/// Returns the tools to call: the one named `only`, or else all offered tools if `must` is set. `name` is the
/// JSON pointer to a tool's name.
pub(crate) fn forced_calls<'a>(
    offered: impl IntoIterator<Item = &'a Value>,
    name: &str,
    must: bool,
    only: Option<&str>,
) -> Vec<String> {
    let names = offered.into_iter().filter_map(|tool| tool.pointer(name)?.as_str());
    names.filter(|name| only.map_or(must, |only| only == *name)).map(str::to_owned).collect()
}

/// Returns the error for a tool call whose result does not follow at once, or for a result without a call.
/// OpenAI and Cohere reject both.
pub(crate) fn pairing_error(messages: &Value) -> Option<&'static str> {
    let mut called: Vec<&Value> = Vec::new();
    for message in messages.as_array().into_iter().flatten() {
        if message["role"] == "tool" {
            let Some(index) = called.iter().position(|id| **id == message["tool_call_id"]) else {
                return Some(
                    "messages with role 'tool' must be a response to a preceding message with 'tool_calls'",
                );
            };
            called.remove(index);
        } else if !called.is_empty() {
            break;
        }
        called.extend(message["tool_calls"].as_array().into_iter().flatten().map(|call| &call["id"]));
    }
    let error = "An assistant message with 'tool_calls' must be followed by tool messages responding to each 'tool_call_id'.";
    (!called.is_empty()).then_some(error)
}

/// Counts the tokens of a text. A text that is not empty has at least one, and never more than it has bytes.
pub(crate) fn tokens(text: &str) -> u64 {
    u64::try_from(text.len()).unwrap_or(u64::MAX).div_ceil(BYTES_PER_TOKEN)
}

/// Returns whether a body may carry a directive, without parsing it.
pub(crate) fn has_directive(body: &[u8]) -> bool {
    memchr::memmem::find(body, DIRECTIVE.0.as_bytes()).is_some()
}

/// Returns the first valid directive in a prompt.
pub(crate) fn directive(texts: &[String]) -> Option<Value> {
    texts.iter().find_map(|text| {
        let (_, rest) = text.split_once(DIRECTIVE.0)?;
        let (changes, _) = rest.split_once(DIRECTIVE.1)?;
        serde_json::from_str(changes).ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn both_forms_of_content_are_read() {
        let messages =
            json!([{"role": "user", "content": "abcd"}, {"content": [{"type": "text", "text": "efg"}]}]);
        assert_eq!(texts(&messages), ["abcd", "efg"]);
    }

    #[test]
    fn tokens_never_exceed_bytes() {
        assert_eq!([tokens(""), tokens("a"), tokens("abcd"), tokens("abcde")], [0, 1, 1, 2]);
    }

    #[test]
    fn a_prompt_can_change_the_behaviour() {
        let texts = ["hello".to_owned(), "a [[fake {\"chunks\": 3}]] b".to_owned()];
        assert_eq!(directive(&texts), Some(json!({"chunks": 3})));
        assert_eq!(directive(&texts[..1]), None);
    }
}
