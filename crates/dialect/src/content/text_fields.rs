//! Finds the fields of a body that hold text.
//!
//! Within the conversation, every string counts as text unless its field is known to be an id, a type or media. So
//! the content blocks that a vendor adds later are screened too.

use crate::wire::json_scan::borrowed_value::Node;
use std::borrow::Cow;

/// The top-level fields that hold the content of a request, in any client API.
const REQUEST_FIELDS: [&str; 19] = [
    "content",
    "contents",
    "documents",
    "embedContentConfig",
    "embed_content_config",
    "input",
    "instructions",
    "messages",
    "negative_prompt",
    "prediction",
    "prompt",
    "query",
    "requests",
    "suffix",
    "system",
    "systemInstruction",
    "system_instruction",
    "texts",
    "title",
];
/// The top-level fields of a request that hold tool definitions or JSON schemas.
const WITH_SCHEMAS: [&str; 8] = [
    "functions",
    "generationConfig",
    "generation_config",
    "output_config",
    "output_format",
    "response_format",
    "text",
    "tools",
];
/// The keywords of a schema whose values the model may repeat.
const SCHEMA_VALUES: [&str; 6] = ["const", "default", "enum", "example", "examples", "input_examples"];
/// The keywords whose fields are schemas under names that the client chooses.
const NAMED_SCHEMAS: [&str; 3] = ["$defs", "definitions", "properties"];
/// The top-level fields that hold the content of a response or a stream event. The `instructions` that it may repeat are the client's own.
const RESPONSE_FIELDS: [&str; 16] = [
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
];
/// The fields within content that hold no text.
const NOT_TEXT: [&str; 40] = [
    "cache_control",
    "data",
    "detail",
    "encrypted_content",
    "encrypted_index",
    "extra_content",
    "fileData",
    "file_data",
    "file_url",
    "finishReason",
    "finish_reason",
    "format",
    "id",
    "image_url",
    "inlineData",
    "inline_data",
    "input_audio",
    "language",
    "logprobs",
    "media_type",
    "mime_type",
    "model",
    "name",
    "namespace",
    "native_finish_reason",
    "outcome",
    "phase",
    "role",
    "safetyRatings",
    "signature",
    "status",
    "stop_reason",
    "stop_sequence",
    "taskType",
    "thoughtSignature",
    "thought_signature",
    "type",
    "uri",
    "url",
    "version",
];
/// The fields that hold a client's or a tool's own JSON, whose field names say nothing.
const DATA: [&str; 5] = ["args", "documents", "json", "response", "variables"];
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

/// Calls `visit` with the path, value and form of each text of a request, in the order of the body.
pub(super) fn walk_request<'a>(body: Node<'a>, visit: impl FnMut(&[Step<'a>], Node<'a>, Form)) {
    let mut walker = Walker { path: Vec::new(), visit };
    for (name, value) in body.fields() {
        if REQUEST_FIELDS.contains(&&*name) {
            walker.field(Step { object: body, position: None, name }, value);
        } else if WITH_SCHEMAS.contains(&&*name) {
            walker.descriptions(value, 0);
        }
    }
}

/// The same for a response or a stream event.
pub(super) fn walk_response<'a>(body: Node<'a>, visit: impl FnMut(&[Step<'a>], Node<'a>, Form)) {
    let mut walker = Walker { path: Vec::new(), visit };
    for (name, value) in body.fields() {
        // Some events repeat the whole response.
        let is_whole = name == "response" || name == "message";
        let step = Step { object: body, position: None, name };
        if is_whole {
            walker.path.push(step);
            let fields = value.fields().filter(|(name, _)| RESPONSE_FIELDS.contains(&&**name));
            fields
                .for_each(|(name, field)| walker.field(Step { object: value, position: None, name }, field));
            walker.path.pop();
        } else if RESPONSE_FIELDS.contains(&&*step.name) || (step.name == "text" && !value.is_object()) {
            walker.field(step, value);
        }
    }
}

struct Walker<'a, V> {
    path: Vec<Step<'a>>,
    visit: V,
}

impl<'a, V: FnMut(&[Step<'a>], Node<'a>, Form)> Walker<'a, V> {
    fn field(&mut self, step: Step<'a>, value: Node<'a>) {
        let (name, is_string) = (&*step.name, is_string(value));
        let has_type = |kind: &str| step.object.text_at("type").is_some_and(|it| it == kind);
        let form = match name {
            "data" if has_type("text") => None,
            // A cited document's URI holds a file name or free text.
            "url" | "uri" if value.raw().starts_with("\"document:") => Some(Form::Text),
            "result" if has_type("image_generation_call") => return,
            "delta" if is_string && has_type("response.audio.delta") => return,
            _ if NOT_TEXT.contains(&name) || name.ends_with("_id") || value.is_null() => return,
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
            value
                .fields()
                .for_each(|(name, field)| self.field(Step { object: value, position, name }, field));
        }
    }

    /// Visits the descriptions and values in tool definitions and schemas. The rest is structure, and the credentials
    /// of MCP servers.
    fn descriptions(&mut self, value: Node<'a>, depth: usize) {
        if depth > DEPTH_MAX {
            return (self.visit)(&[], value, Form::Data);
        }
        if value.is_list() {
            value.items().for_each(|item| self.descriptions(item, depth + 1));
        }
        for (name, field) in value.fields() {
            if matches!(&*name, "description" | "title") && is_string(field) {
                (self.visit)(&[], field, Form::Text);
            } else if SCHEMA_VALUES.contains(&&*name) && field.raw().starts_with(['"', '[', '{']) {
                (self.visit)(&[], field, Form::Data);
            } else if NAMED_SCHEMAS.contains(&&*name) && field.is_object() {
                field.fields().for_each(|(_, schema)| self.descriptions(schema, depth + 2));
            } else {
                self.descriptions(field, depth + 1);
            }
        }
    }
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
