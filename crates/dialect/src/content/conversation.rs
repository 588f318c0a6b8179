//! Reads the two ends of a conversation, in a time that does not depend on its length.

use super::json_string::decode;
use super::text_fields::is_string;
use crate::chat::ChatRequest;
use crate::chat::request::conversation::BILLING_LINE;
use crate::wire::json_scan::borrowed_value::Node;
use std::borrow::Cow;

/// The turns that identify a conversation.
const OPENING_TURNS_MAX: usize = 8;
/// The bytes of each text that identify an opening.
const OPENING_BYTES: usize = 512;
/// The bytes that show whether a first question is still the first.
const START_BYTES: usize = 64;
/// The encoded bytes that are kept of each end of a long question.
const END_BYTES: usize = 1_200;
/// The same for a text that may have a template around its question.
const TEMPLATE_END_BYTES: usize = 4_096;

/// Begins the texts that Claude Code adds to a user's message.
const REMINDER: &str = "\"<system-reminder>";

/// The turns of a chat request, in any client API.
#[derive(Clone, Copy, Default)]
pub struct Conversation<'a> {
    system: Node<'a>,
    tools: Node<'a>,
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
                "tools" => found.tools = value,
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
        // Some agents append a reminder to the result.
        matches!(self.latest_first().find(|turn| !matches!(turn, Turn::System(_))), Some(Turn::ToolResult))
    }

    /// Returns the user's latest text and its length. A long one lacks its middle.
    #[must_use]
    pub fn question(&self) -> Option<(Cow<'a, str>, usize)> {
        Some(ends(self.latest_text()?, END_BYTES))
    }

    /// Returns all that precedes an offset of [`Self::last_questions`], still encoded. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn preamble(&self, offset: usize) -> [&'a [u8]; 3] {
        let turns = self.turns.raw().as_bytes();
        let system = self.system.raw().as_bytes();
        let first = self.system.items().filter_map(text_of).find(|text| !text.starts_with(BILLING_LINE));
        let start = first.map_or(0, |text| Node::of_text(text).span(system).start);
        [self.tools.raw().as_bytes(), &system[start..], turns.get(..offset).unwrap_or_default()]
    }

    /// Returns the tools, the system prompt and what identifies the first message, still encoded. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn instructions(&self) -> [&'a [u8]; 3] {
        let first = self.turns.items().next().map(Turn::of).and_then(|turn| match turn {
            Turn::System(content) => last_text(content),
            // A client may add something to its latest question, and keep only the question in its history.
            Turn::User(content) => {
                last_text(content).map(|text| &text[..text.floor_char_boundary(START_BYTES)])
            }
            Turn::Reply | Turn::ToolResult => None,
        });
        [self.tools.raw(), last_text(self.system).unwrap_or_default(), first.unwrap_or_default()]
            .map(str::as_bytes)
    }

    /// Returns the last text of the latest question and that of the one before it, still encoded. Each has its
    /// offset among the turns. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn last_questions(&self) -> [Option<(&'a str, usize)>; 2] {
        let mut texts =
            self.user_contents().filter_map(|(content, n_later)| Some((last_text(content)?, n_later)));
        let located = |(text, _)| (text, Node::of_text(text).span(self.turns.raw().as_bytes()).start);
        [0, 1].map(|number| texts.find(|(_, n_later)| *n_later == number).map(located))
    }

    /// Returns the user's texts, the latest first. Each has its length, and the number of questions after its own.
    /// A long one lacks its middle. It is unstable.
    #[doc(hidden)]
    pub fn user_texts(&self) -> impl Iterator<Item = (Cow<'a, str>, usize, usize)> + use<'a> {
        self.user_contents().flat_map(|(content, n_later)| {
            let texts = content.items_reversed().filter_map(text_of).map(|raw| ends(raw, TEMPLATE_END_BYTES));
            texts.map(move |(text, length)| (text, length, n_later))
        })
    }

    /// Returns the texts of the system prompt with their lengths. Long ones lack their middle. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn system_texts(&self) -> Vec<(Cow<'a, str>, usize)> {
        let of_system = |turn| if let Turn::System(content) = Turn::of(turn) { Some(content) } else { None };
        let contents = [self.system].into_iter().chain(self.turns.items().map_while(of_system));
        let texts = contents.flat_map(Node::items).filter_map(text_of);
        let texts: Vec<_> =
            texts.filter(|it| !it.starts_with(BILLING_LINE)).take(OPENING_TURNS_MAX).collect();
        let n_long = texts.iter().filter(|raw| raw.len() > OPENING_BYTES).count();
        texts.into_iter().map(|raw| ends(raw, TEMPLATE_END_BYTES / n_long.max(1))).collect()
    }

    /// Returns the user's messages, the latest first, each with the number of questions after its own.
    fn user_contents(&self) -> impl Iterator<Item = (Node<'a>, usize)> + use<'a> {
        let (mut n_later, mut has_text) = (0, false);
        self.latest_first().filter_map(move |turn| match turn {
            Turn::User(content) => {
                has_text |= last_text(content).is_some();
                Some((content, n_later))
            }
            Turn::Reply | Turn::ToolResult => {
                n_later += usize::from(std::mem::take(&mut has_text));
                None
            }
            Turn::System(_) => None,
        })
    }

    fn latest_text(&self) -> Option<&'a str> {
        self.latest_first()
            .find_map(|turn| if let Turn::User(content) = turn { last_text(content) } else { None })
    }

    fn latest_first(&self) -> impl Iterator<Item = Turn<'a>> + use<'a> {
        self.turns.items_reversed().map(Turn::of)
    }
}

/// Decodes about `count` bytes at each end of a JSON string, and estimates the length of the whole text.
fn ends(raw: &str, count: usize) -> (Cow<'_, str>, usize) {
    if raw.len() <= 2 * count {
        let text = decode(raw);
        let length = text.len();
        return (text, length);
    }
    let (start, end) = (raw.floor_char_boundary(count), raw.ceil_char_boundary(raw.len() - count));
    let text = decode(&[&raw[..start], &raw[end..]].join(" ")).into_owned();
    // The middle is taken to have as many escapes as the ends.
    let length = raw.len() * text.len() / (2 * count);
    (text.into(), length)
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
fn last_text(content: Node<'_>) -> Option<&str> {
    if is_string(content) { Some(content.raw()) } else { content.items_reversed().find_map(text_of) }
}

/// Returns the text of a part, as a JSON string.
fn text_of(part: Node<'_>) -> Option<&str> {
    let text = part.get("text").unwrap_or(part);
    (is_string(text) && !text.raw().starts_with(REMINDER)).then(|| text.raw())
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
    fn texts_are_read_from_the_end_with_the_number_of_later_questions() {
        let (long, user) =
            ("{long} ".repeat(40), |content: Value| json!({ "role": "user", "content": content }));
        let turns = [
            json!({ "role": "system", "content": [{ "text": "x-anthropic-billing-header: 1" }, { "text": "a" }] }),
            json!({ "role": "developer", "content": "b" }),
            json!("bare"),
            user(json!([{ "text": long }, { "text": "task" }])),
            json!({ "role": "assistant", "content": long }),
            json!({ "role": "tool", "content": "result" }),
            user(json!("yes")),
            json!({ "role": "assistant" }),
            user(json!([{ "tool_use_id": "1" }])),
        ];
        read(&turns, |it| {
            let texts: Vec<_> =
                it.user_texts().map(|(text, _, n_later)| (text.into_owned(), n_later)).collect();
            assert_eq!(
                texts,
                [("yes", 0), ("task", 1), (&long, 1), ("bare", 1)].map(|it| (it.0.to_owned(), it.1))
            );
            assert_eq!(it.system_texts(), [("a".into(), 1), ("b".into(), 1)]);
        });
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
