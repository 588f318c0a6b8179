//! The last user message of a request and the visible text of a response, which the semantic cache compares.

use super::json_string::decode;
use super::stream_deltas::text_of;
use super::text_fields::{Form, Step, is_string, parse, walk_response};
use crate::api_and_operation_enums::client_api::ClientApi;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::sse::{Event, Splitter};
use std::ops::Range;

/// The fields of a response that hold something other than its reply.
const NOT_THE_REPLY: [&str; 13] = [
    "annotations",
    "citationMetadata",
    "citations",
    "finishMessage",
    "groundingMetadata",
    "instructions",
    "output_text",
    "reasoning",
    "reasoning_content",
    "reasoning_details",
    "search_results",
    "summary",
    "thinking",
];

/// The user message that ends a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// Its text.
    pub text: String,
    /// The bytes of its content in the body.
    pub span: Range<usize>,
}

impl Question {
    /// Finds the question of a chat request. Returns `None` unless the last message is the user's and only text.
    #[must_use]
    pub fn of(api: ClientApi, body: &[u8]) -> Option<Self> {
        let (list, field) = match api {
            ClientApi::OpenAi | ClientApi::Anthropic => ("messages", "content"),
            ClientApi::Responses => ("input", "content"),
            ClientApi::Gemini => ("contents", "parts"),
            ClientApi::OpenAiEvents | ClientApi::Completions => return None,
        };
        let last = Node::of(body).get(list)?.items().last()?;
        let is_users = last.text_at("role").map_or(api == ClientApi::Gemini, |role| role == "user");
        let content = if is_string(last) { last } else { last.get(field).filter(|_| is_users)? };
        let text = |part: Node<'_>| {
            let text = if is_string(part) { part } else { part.get("text").filter(|it| is_string(*it))? };
            Some(decode(text.raw()).into_owned())
        };
        let parts: Vec<_> = content.items().map(text).collect::<Option<_>>()?;
        Some(Self { text: parts.join("\n"), span: content.span(body) })
    }
}

/// Returns the reply in a complete response, without reasoning. Returns `None` if it has none, or calls a tool.
#[must_use]
pub fn answer_text(api: ClientApi, body: &[u8], is_stream: bool) -> Option<String> {
    let (answer, calls_tool) = visible_text(api, body, is_stream);
    (!calls_tool && !answer.trim().is_empty()).then_some(answer)
}

/// Returns the text of a complete response without its reasoning and its tool calls, and whether it has any calls.
#[must_use]
pub fn visible_text(api: ClientApi, mut body: &[u8], is_stream: bool) -> (String, bool) {
    let (mut answer, mut calls_tool) = (String::new(), false);
    let mut visit = |path: &[Step<'_>], value: Node<'_>, form| {
        if path.is_empty() {
            return;
        }
        let is_call = form != Form::Text || path.iter().any(|step| has_type(step, "_call"));
        calls_tool |= is_call;
        if !is_call && !path.iter().any(is_aside) && (!is_stream || text_of(api, path, form).is_some()) {
            answer.push_str(&decode(value.raw()));
        }
    };
    if is_stream {
        let mut splitter = Splitter::default();
        while let Some(end) = splitter.find_end(body) {
            let data = Event::read(&body[..end]).data.unwrap_or_default();
            parse(&data).into_iter().for_each(|event| walk_response(event, &mut visit));
            body = &body[end..];
        }
    } else {
        parse(body).into_iter().for_each(|response| walk_response(response, &mut visit));
    }
    (answer, calls_tool)
}

fn has_type(step: &Step<'_>, word: &str) -> bool {
    step.object.text_at("type").is_some_and(|kind| kind.contains(word))
}

fn is_aside(step: &Step<'_>) -> bool {
    NOT_THE_REPLY.contains(&&*step.name)
        || has_type(step, "reasoning")
        || step.object.get("thought").is_some_and(Node::is_set)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_last_user_message_of_text_is_a_question() {
        let text = |api, body: &str| Question::of(api, body.as_bytes()).map(|question| question.text);
        let parts = r#"{"messages":[{"role":"user","content":[{"text":"a"},{"text":"b"}]}]}"#;
        assert_eq!(text(ClientApi::Anthropic, parts).unwrap(), "a\nb");
        assert_eq!(text(ClientApi::Responses, r#"{"input":"a"}"#).unwrap(), "a");
        assert_eq!(text(ClientApi::Gemini, r#"{"contents":[{"parts":[{"text":"a"}]}]}"#).unwrap(), "a");
        assert_eq!(text(ClientApi::OpenAi, r#"{"messages":[{"role":"tool","content":"a"}]}"#), None);
        assert_eq!(text(ClientApi::OpenAi, &parts.replace(r#"{"text":"b"}"#, r#"{"image_url":{}}"#)), None);
    }

    #[test]
    fn an_answer_leaves_out_reasoning_and_is_never_a_tool_call() {
        let chat = br#"{"choices":[{"message":{"role":"assistant","reasoning":"hm","content":"yes"}}]}"#;
        assert_eq!(answer_text(ClientApi::OpenAi, chat, false).unwrap(), "yes");
        let call = br#"{"content":[{"type":"text","text":"ok"},{"type":"tool_use","input":{}}]}"#;
        assert_eq!(answer_text(ClientApi::Anthropic, call, false), None);
        let events = [
            r#"{"type":"response.reasoning_summary_text.delta","delta":"hm"}"#,
            r#"{"type":"response.output_text.delta","delta":"y"}"#,
            r#"{"type":"response.output_text.delta","delta":"es"}"#,
            r#"{"type":"response.output_text.done","text":"yes"}"#,
        ];
        let stream = events.map(|data| format!("data: {data}\n\n")).concat();
        assert_eq!(answer_text(ClientApi::Responses, stream.as_bytes(), true).unwrap(), "yes");
    }
}
