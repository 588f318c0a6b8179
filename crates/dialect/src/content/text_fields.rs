//! Finds the fields of a body that hold text.
//!
//! Every string counts as text unless [`super::exempt_fields`] lists its field.

use super::exempt_fields::{
    is_annotation, is_credential, is_not_text, is_request_envelope, is_response_envelope, is_setting,
};
use crate::wire::json_scan::borrowed_value::Node;
use std::borrow::Cow;
use std::cell::OnceCell;

/// The keywords of a schema whose values the model may repeat.
const SCHEMA_VALUES: [&str; 6] = ["const", "default", "enum", "example", "examples", "input_examples"];
/// The keywords whose fields are schemas under names that the client chooses.
const NAMED_SCHEMAS: [&str; 3] = ["$defs", "definitions", "properties"];
/// The top-level fields that hold the content of a response or a stream event.
const RESPONSE_FIELDS: [&str; 18] = [
    "annotation",
    "arguments",
    "candidates",
    "choices",
    "code",
    "content",
    "content_block",
    "delta",
    "input",
    "item",
    "output",
    "output_text",
    "part",
    "refusal",
    "results",
    "search_results",
    "step",
    "steps",
];
/// The fields that hold a client's or a tool's own JSON, whose field names say nothing.
const DATA: [&str; 7] = ["args", "attributes", "documents", "env", "json", "response", "variables"];
/// Deeper values are treated as data, which needs no recursion.
const DEPTH_MAX: usize = 32;

/// How a field holds its text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Form {
    /// A string.
    Text,
    /// A string that contains JSON.
    Arguments,
    /// Any JSON value.
    Data,
}

/// One field on the way to a text.
#[derive(Clone, Debug)]
pub(super) struct Step<'a> {
    /// The object that has the field.
    pub(super) object: Node<'a>,
    /// The object's position, if it is an item of a list.
    pub(super) position: Option<usize>,
    pub(super) name: Cow<'a, str>,
}

/// The parts of a request, in the order in which a model reads them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Section {
    Tools,
    Instructions,
    Conversation,
    OtherContent,
    Settings,
}

impl Section {
    fn of(field: &str) -> Self {
        match field {
            "functions" | "tools" => Self::Tools,
            "instructions" | "prompt" | "system" | "systemInstruction" | "system_instruction" => {
                Self::Instructions
            }
            "contents" | "input" | "messages" => Self::Conversation,
            "content" | "documents" | "prediction" | "query" | "requests" | "texts" => Self::OtherContent,
            _ => Self::Settings,
        }
    }
}

/// Calls `visit` with the path, value and form of each text of a request. Texts outside the content have no path.
///
/// The order is the model's and not the body's, so a later turn's texts begin with those of the earlier turn.
pub(super) fn walk_request<'a>(body: Node<'a>, mut visit: impl FnMut(&[Step<'a>], Node<'a>, Form)) {
    request_parts(body).for_each(|part| part.walk(&mut visit));
}

/// A message of a request, or another of its top-level fields. Its texts depend only on its name and its value.
pub(super) struct Part<'a> {
    pub(super) field: Step<'a>,
    pub(super) value: Node<'a>,
    /// Its position in the field's list, if it is a message.
    pub(super) position: Option<usize>,
}

/// Returns the parts of a request in the order of [`walk_request`].
pub(super) fn request_parts(body: Node<'_>) -> impl Iterator<Item = Part<'_>> {
    let mut fields: Vec<_> = body.fields().filter(|(name, _)| !is_request_envelope(name)).collect();
    fields.sort_by_key(|(name, _)| Section::of(name));
    fields.into_iter().flat_map(move |(name, value)| {
        let has_messages = Section::of(&name) == Section::Conversation && value.is_list();
        let messages = if has_messages { value } else { Node::default() }.items().zip((0..).map(Some));
        let field = Step { object: body, position: None, name };
        let values = messages.chain((!has_messages).then_some((value, None)));
        values.map(move |(value, position)| Part { field: field.clone(), value, position })
    })
}

impl<'a> Part<'a> {
    pub(super) fn is_setting(&self) -> bool {
        Section::of(&self.field.name) == Section::Settings
    }

    pub(super) fn walk(&self, visit: impl FnMut(&[Step<'a>], Node<'a>, Form)) {
        let (Self { field, value, position }, mut walker) = (self, Walker { path: Vec::new(), visit });
        match Section::of(&field.name) {
            _ if position.is_some() => {
                walker.path.push(field.clone());
                walker.value(*value, *position);
            }
            Section::Tools | Section::Settings => walker.setting(&field.name, *value, 0),
            Section::Instructions | Section::Conversation | Section::OtherContent => {
                walker.field(field.clone(), *value, &OnceCell::from(None));
            }
        }
    }
}

/// The same for a response or a stream event, in the order of the body.
pub(super) fn walk_response<'a>(body: Node<'a>, visit: impl FnMut(&[Step<'a>], Node<'a>, Form)) {
    Walker { path: Vec::new(), visit }.response(body);
}

/// An object's `type`, which is looked up once for all its fields.
type CachedType<'a> = OnceCell<Option<Cow<'a, str>>>;

struct Walker<'a, V> {
    path: Vec<Step<'a>>,
    visit: V,
}

impl<'a, V: FnMut(&[Step<'a>], Node<'a>, Form)> Walker<'a, V> {
    fn response(&mut self, object: Node<'a>) {
        let kind = OnceCell::new();
        for (name, value) in object.fields() {
            let step = Step { object, position: None, name };
            match &*step.name {
                // Some events repeat the whole response.
                "interaction" | "message" | "response" if self.path.is_empty() => {
                    self.path.push(step);
                    self.response(value);
                    self.path.pop();
                }
                // The request's output format, repeated.
                "text" if value.is_object() => {}
                name if name == "text" || RESPONSE_FIELDS.contains(&name) => self.field(step, value, &kind),
                name if is_response_envelope(name) => {}
                name => self.setting(name, value, 0),
            }
        }
    }

    fn field(&mut self, step: Step<'a>, value: Node<'a>, kind: &CachedType<'a>) {
        let (name, is_string) = (&*step.name, is_string(value));
        let has_type = |wanted| kind.get_or_init(|| step.object.text_at("type")).as_deref() == Some(wanted);
        let form = match name {
            "data" if has_type("text") => None,
            "data" if self.path.last().is_some_and(|parent| parent.name == "document") => Some(Form::Data),
            // A cited document's URI holds a file name or free text.
            "url" | "uri" if value.raw().starts_with("\"document:") => Some(Form::Text),
            "result" if has_type("image_generation_call") => return,
            "result" if value.is_object() && has_type("function_result") => Some(Form::Data),
            "delta" if is_string && has_type("response.audio.delta") => return,
            _ if value.is_null() || is_annotation(name) || (is_not_text(name) && !has_objects(value)) => {
                return;
            }
            "tools" => return self.setting(name, value, 0),
            "arguments" | "partial_json" if is_string => Some(Form::Arguments),
            "arguments" => Some(Form::Data),
            "input" if !is_string && !self.path.is_empty() => Some(Form::Data),
            _ => DATA.contains(&name).then_some(Form::Data),
        };
        self.path.push(step);
        match form {
            Some(form) => (self.visit)(&self.path, value, form),
            None => self.value(value, None),
        }
        self.path.pop();
    }

    fn value(&mut self, value: Node<'a>, position: Option<usize>) {
        if is_string(value) {
            (self.visit)(&self.path, value, Form::Text);
        } else if self.path.len() > DEPTH_MAX || (value.is_list() && position.is_some()) {
            (self.visit)(&self.path, value, Form::Data);
        } else if value.is_list() {
            value.items().enumerate().for_each(|(position, item)| self.value(item, Some(position)));
        } else {
            let kind = OnceCell::new();
            for (name, field) in value.fields() {
                self.field(Step { object: value, position, name }, field, &kind);
            }
        }
    }

    /// Visits the texts in a field that is no part of a message, such as a tool's definition or a schema.
    fn setting(&mut self, name: &str, value: Node<'a>, depth: usize) {
        if !value.raw().starts_with(['"', '[', '{']) || is_credential(name) {
            return;
        }
        if depth > DEPTH_MAX || SCHEMA_VALUES.contains(&name) || name == "chat_template_kwargs" {
            (self.visit)(&[], value, Form::Data);
        } else if is_string(value) {
            if !is_setting(name) {
                (self.visit)(&[], value, Form::Text);
            }
        } else if value.is_list() {
            value.items().for_each(|item| self.setting(name, item, depth + 1));
        } else {
            let has_own_names = NAMED_SCHEMAS.contains(&name);
            for (inner, field) in value.fields() {
                self.setting(if has_own_names { "" } else { &inner }, field, depth + 1);
            }
        }
    }
}

fn has_objects(value: Node<'_>) -> bool {
    value.is_object() || (value.is_list() && value.items().any(Node::is_object))
}

pub(super) fn is_string(value: Node<'_>) -> bool {
    value.raw().starts_with('"')
}

/// Returns the value if the bytes are valid JSON.
pub(super) fn parse(body: &[u8]) -> Option<Node<'_>> {
    let text = str::from_utf8(body).ok()?;
    serde_json::from_str::<serde::de::IgnoredAny>(text).ok().map(|_| Node::of_text(text.trim_ascii()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_uri_of_a_document_is_text() {
        let body = r#"{"content":[{"url":"document:a"},{"uri":"document:b"},{"url":"https://a.test"}]}"#;
        let mut texts = Vec::new();
        walk_response(Node::of_text(body), |_, value, _| texts.extend(value.text().map(Cow::into_owned)));
        assert_eq!(texts, ["document:a", "document:b"]);
    }
}
