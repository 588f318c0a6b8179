//! Screens the spans of a reply that its citations repeat.
//!
//! A span may hold only a part of a secret, which no filter recognises. So it is emptied unless the filtered reply
//! contains it.

use super::json_string::decode;
use super::text_fields::{Form, Step};
use crate::chat::response::citation::keep_text;
use crate::chat::sealed_reasoning_state::SPAN_CITATION_MARK;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::splice::{Edit, Insert};

/// What a field has to do with the reply, in the APIs whose citations repeat it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Reply,
    RepeatedSpan,
    Other,
}

impl Role {
    pub(super) fn of(path: &[Step<'_>], form: Form) -> Self {
        let ([.., parent, last], Form::Text) = (path, form) else { return Self::Other };
        match (&*parent.name, &*last.name) {
            ("segment", "text") => Self::RepeatedSpan,
            (_, "cited_text") if repeats_span(last.object) => Self::RepeatedSpan,
            ("content" | "delta" | "parts", "text") => Self::Reply,
            _ => Self::Other,
        }
    }
}

/// Checks whether a citation of the Messages API repeats the reply.
pub(super) fn repeats_span(citation: Node<'_>) -> bool {
    citation.text_at("encrypted_index").as_deref() == Some(SPAN_CITATION_MARK)
}

/// The reply as the client has it so far.
#[derive(Default)]
pub(super) struct FilteredReply(String);

impl FilteredReply {
    pub(super) fn push(&mut self, role: Role, text: &str) {
        if role == Role::Reply {
            keep_text(&mut self.0, text);
        }
    }

    /// Takes the filter's edit of a complete field of `body`, and returns the edit to apply.
    pub(super) fn check(
        &mut self,
        body: &[u8],
        value: Node<'_>,
        role: Role,
        edit: Option<Edit<'static>>,
    ) -> Option<Edit<'static>> {
        if role == Role::Other {
            return edit;
        }
        let filtered =
            if let Some((_, Insert::Owned(json))) = &edit { decode(json) } else { decode(value.raw()) };
        self.push(role, &filtered);
        if role == Role::RepeatedSpan && !self.0.contains(&*filtered) {
            return Some((value.span(body), Insert::Literal(r#""""#)));
        }
        edit
    }
}
