//! Reads the two ends of a conversation, in a time that does not depend on its length.

use super::json_string::decode;
use super::text_fields::is_string;
use crate::chat::ChatRequest;
use crate::wire::json_scan::borrowed_value::Node;
use std::borrow::Cow;

/// The turns that identify a conversation.
const OPENING_TURNS_MAX: usize = 8;
/// The bytes of each text that identify an opening.
const OPENING_BYTES: usize = 512;
/// The encoded bytes that are kept of each end of a long question.
const END_BYTES: usize = 1_200;

/// Begins the texts that Claude Code adds to a user's message.
const REMINDER: &str = "\"<system-reminder>";

/// The turns of a chat request, in any client API.
#[derive(Clone, Copy, Default)]
pub struct Conversation<'a> {
    system: Node<'a>,
    turns: Node<'a>,
    previous_response: Node<'a>,
}

/// The start of a conversation. Its texts are still encoded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Opening<'a> {
    /// The start of the system prompt.
    pub system: &'a [u8],
    /// The start and the length of each of the first questions.
    pub questions: Vec<(&'a [u8], usize)>,
    /// Whether the model has replied to the first.
    pub is_answered: bool,
}

enum Turn<'a> {
    System(Node<'a>),
    User(Node<'a>),
    ToolResult,
    Reply,
}

impl<'a> Conversation<'a> {
    /// Finds the turns in the body that the client sent.
    #[must_use]
    pub fn of(request: &'a ChatRequest) -> Self {
        let mut found = Self::default();
        for (name, value) in request.client_json().root().fields() {
            match &*name {
                "system" | "instructions" => found.system = value,
                "systemInstruction" | "system_instruction" => {
                    found.system = value.get("parts").unwrap_or(value);
                }
                "messages" | "input" | "contents" => found.turns = value,
                "prompt" if found.turns.is_null() => found.turns = value,
                "previous_response_id" => found.previous_response = value,
                _ => {}
            }
        }
        found
    }

    /// Returns the id of the stored response that the request continues.
    #[must_use]
    pub fn previous_response(&self) -> Option<Cow<'a, str>> {
        self.previous_response.text()
    }

    /// Returns the opening. Agents put their context into earlier messages and parts, so a question is the last
    /// text before a reply.
    #[must_use]
    pub fn opening(&self) -> Opening<'a> {
        let start = |content| {
            last_text(content).map(|text| (&text.as_bytes()[..text.len().min(OPENING_BYTES)], text.len()))
        };
        let (mut opening, mut system, mut question) = (Opening::default(), self.system, None);
        for turn in self.turns.items().take(OPENING_TURNS_MAX).map(Turn::of) {
            match turn {
                Turn::System(content) if system.is_null() && !opening.is_answered => system = content,
                Turn::System(_) => {}
                Turn::User(content) => question = Some(content),
                Turn::Reply | Turn::ToolResult => {
                    opening.is_answered |= question.is_some();
                    opening.questions.extend(question.take().and_then(start));
                }
            }
        }
        opening.questions.extend(question.and_then(start));
        Opening { system: start(system).unwrap_or_default().0, ..opening }
    }

    /// Returns whether the request continues a tool loop.
    #[must_use]
    pub fn ends_with_tool_result(&self) -> bool {
        match self.turns.last_item().map(Turn::of) {
            // Some agents append a reminder to the result.
            Some(Turn::System(_)) => matches!(
                self.latest_first().find(|turn| !matches!(turn, Turn::System(_))),
                Some(Turn::ToolResult)
            ),
            last => matches!(last, Some(Turn::ToolResult)),
        }
    }

    /// Returns the user's latest text and its length. A long one lacks its middle.
    ///
    /// All turns are visited only if the last one is not the user's.
    #[must_use]
    pub fn question(&self) -> Option<(Cow<'a, str>, usize)> {
        let of_user = |turn| if let Turn::User(content) = turn { last_text(content) } else { None };
        let raw =
            of_user(Turn::of(self.turns.last_item()?)).or_else(|| self.latest_first().find_map(of_user))?;
        if raw.len() <= 2 * END_BYTES {
            let text = decode(raw);
            let length = text.len();
            return Some((text, length));
        }
        let (start, end) =
            (raw.floor_char_boundary(END_BYTES), raw.ceil_char_boundary(raw.len() - END_BYTES));
        let text = decode(&[&raw[..start], &raw[end..]].join(" ")).into_owned();
        // The middle is taken to have as many escapes as the ends.
        let length = raw.len() * text.len() / (2 * END_BYTES);
        Some((text.into(), length))
    }

    fn latest_first(&self) -> impl Iterator<Item = Turn<'a>> {
        self.turns.items().collect::<Vec<_>>().into_iter().rev().map(Turn::of)
    }
}

impl<'a> Turn<'a> {
    fn of(turn: Node<'a>) -> Self {
        if is_string(turn) {
            return Self::User(turn);
        }
        let (mut role, mut kind, mut content) = (None, None, Node::default());
        for (name, value) in turn.fields() {
            match &*name {
                "role" => role = value.text(),
                "type" => kind = value.text(),
                "content" | "parts" => content = value,
                _ => {}
            }
        }
        match (role.as_deref(), kind) {
            (Some("system" | "developer"), _) => Self::System(content),
            (Some("tool" | "function"), _) => Self::ToolResult,
            (None, Some(kind)) if kind.ends_with("_output") => Self::ToolResult,
            (Some("user"), _) | (None, None) if is_only_results(content) => Self::ToolResult,
            (Some("user"), _) | (None, None) => Self::User(content),
            _ => Self::Reply,
        }
    }
}

/// A user who interrupts a tool adds a text to its result.
fn is_only_results(content: Node<'_>) -> bool {
    content.items().next().is_some_and(is_result) && last_text(content).is_none()
}

fn is_result(part: Node<'_>) -> bool {
    part.fields().any(|(name, _)| matches!(&*name, "tool_use_id" | "functionResponse" | "function_response"))
}

/// Returns the last text of a message's content, as a JSON string.
fn last_text<'a>(content: Node<'a>) -> Option<&'a str> {
    if is_string(content) {
        return Some(content.raw());
    }
    let text = |part: Node<'a>| {
        Some(part.get("text").unwrap_or(part)).filter(|it| is_string(*it) && !it.raw().starts_with(REMINDER))
    };
    text(content.last_item()?).or_else(|| content.items().filter_map(text).last()).map(Node::raw)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::json_scan::json_body::JsonBody;
    use serde_json::{Value, json};

    fn read<T>(turns: &[Value], look: impl Fn(Conversation<'_>) -> T) -> T {
        let body = JsonBody::new(serde_json::to_vec_pretty(turns).unwrap().into());
        look(Conversation { turns: body.root(), ..Conversation::default() })
    }

    #[test]
    fn a_tool_loop_keeps_its_opening_and_its_question_in_every_api() {
        let (asked, reply) = (json!({ "role": "user", "content": "q{\"" }), json!({ "role": "assistant" }));
        let parts = json!([{ "text": "context ".repeat(20) }, { "text": "q{\"" }]);
        for turns in [
            [asked.clone(), reply.clone(), json!({ "role": "tool", "content": "r" })],
            [asked, json!({ "type": "function_call" }), json!({ "type": "function_call_output" })],
            [
                json!({ "role": "user", "content": parts }),
                reply,
                json!({ "role": "user", "content": [{ "tool_use_id": "1" }, { "text": "<system-reminder>" }] }),
            ],
            [
                json!({ "parts": parts }),
                json!({ "role": "model" }),
                json!({ "parts": [{ "functionResponse": {} }] }),
            ],
        ] {
            for length in [1, 3] {
                read(&turns[..length], |it| {
                    assert_eq!(it.question(), Some(("q{\"".into(), 3)));
                    assert_eq!(it.opening().questions, [(&br#""q{\"""#[..], 6)]);
                    assert_eq!([it.opening().is_answered, it.ends_with_tool_result()], [length == 3; 2]);
                });
            }
        }
    }

    #[test]
    fn a_text_beside_a_tool_result_is_a_new_question() {
        let turn = json!({ "role": "user", "content": [{ "tool_use_id": "1" }, { "text": "stop" }] });
        assert!(read(&[turn], |it| !it.ends_with_tool_result() && it.question().unwrap().0 == "stop"));
    }

    #[test]
    fn a_long_question_keeps_its_ends_wherever_it_is_cut() {
        for shift in 0..24 {
            let text = format!("{0}{1}{0}\\", "a".repeat(shift), "\\\"é\u{1}😀\\".repeat(900));
            let (ends, length) =
                read(&[json!(text)], |it| it.question().map(|it| (it.0.into_owned(), it.1))).unwrap();
            let (ends, text) = (ends.as_bytes(), text.as_bytes());
            assert!(text.starts_with(&ends[..400]) && text.ends_with(&ends[ends.len() - 400..]));
            assert!(length.abs_diff(text.len()) < text.len() / 20);
        }
    }
}
