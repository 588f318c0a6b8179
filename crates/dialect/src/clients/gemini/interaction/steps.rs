//! Converts the input and the tools of an interaction to Gemini's `contents` and `tools`.
//!
//! What has no equivalent becomes a part of an unknown type, which is bounded by the context window.

use super::fields::Fields;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::InvalidRequest;
use std::borrow::Cow;
use std::collections::HashMap;

const INPUT: &str = "input";
const TOOLS: &str = "tools";
const USER: &str = "user";
const MODEL: &str = "model";

/// The hosted tools that `generateContent` has under the same name.
const COMMON_TOOLS: [&str; 4] = ["code_execution", "google_maps", "google_search", "url_context"];

/// A conversation and its tools, as far as they are converted.
#[derive(Default)]
pub(super) struct Steps<'a> {
    /// The role and the parts of each turn.
    turns: Vec<(&'static str, Vec<Json<'a>>)>,
    functions: Vec<Json<'a>>,
    hosted_tools: Vec<Json<'a>>,
    /// The signature of the last thought, which the model's next part carries.
    signature: Option<Node<'a>>,
    /// The function of each call, by the call's id, until a result takes it.
    called: HashMap<Cow<'a, str>, Node<'a>>,
    /// The first field that only the Interactions API understands.
    pub(super) native_field: Option<&'static str>,
}

impl<'a> Steps<'a> {
    /// Adds a text, a content block or a step.
    pub(super) fn add(&mut self, item: Node<'a>) -> Result<(), InvalidRequest> {
        if item.raw().starts_with('"') {
            self.push(USER, Json::object([("text", Json::of_node(item))]));
            return Ok(());
        }
        let mut step = Fields::of(item, INPUT)?;
        match step.text("type")?.as_deref().unwrap_or_default() {
            "user_input" => self.add_content(USER, step.take("content"))?,
            "model_output" => self.add_content(MODEL, step.take("content"))?,
            "system_input" => {
                self.needs_native(INPUT);
                step.take("added_tools")
                    .into_iter()
                    .flat_map(Node::items)
                    .try_for_each(|it| self.add_tool(it))?;
                self.add_content(USER, step.take("content"))?;
            }
            "thought" => self.add_thought(&mut step)?,
            "function_call" => self.add_call(&mut step),
            "function_result" => self.add_result(&mut step)?,
            _ => return self.add_content(USER, Some(item)),
        }
        if !step.is_empty() {
            let part = self.unknown_part(step.into_object());
            self.push(USER, part);
        }
        Ok(())
    }

    /// Adds a tool.
    pub(super) fn add_tool(&mut self, tool: Node<'a>) -> Result<(), InvalidRequest> {
        let mut tool = Fields::of(tool, TOOLS)?;
        let kind = tool.text("type")?.ok_or(InvalidRequest::Missing { field: "tools.type" })?;
        match &*kind {
            "function" => {
                let known = ["name", "description", "parameters"].map(|name| tool.take(name));
                let mut function = self.rest(tool, TOOLS);
                for (name, value) in ["name", "description", "parametersJsonSchema"].into_iter().zip(known) {
                    value.into_iter().for_each(|value| function.set(name, Json::of_node(value)));
                }
                self.functions.push(function);
            }
            "file_search" | "retrieval" => {
                let expected = "without `file_search` and `retrieval`, whose stores the gateway cannot keep to \
                    their owner";
                return Err(InvalidRequest::WrongType { field: TOOLS, expected });
            }
            name => {
                if !COMMON_TOOLS.contains(&name) {
                    self.needs_native(TOOLS);
                }
                let mut entry = Json::literal("{}");
                entry.set(name.to_owned(), self.rest(tool, TOOLS));
                self.hosted_tools.push(entry);
            }
        }
        Ok(())
    }

    /// Returns the fields that were not taken. If there are any, only the Interactions API can serve `field`.
    pub(super) fn rest(&mut self, fields: Fields<'a>, field: &'static str) -> Json<'a> {
        if !fields.is_empty() {
            self.needs_native(field);
        }
        fields.into_object()
    }

    pub(super) fn needs_native(&mut self, field: &'static str) {
        self.native_field.get_or_insert(field);
    }

    /// Writes `contents` and `tools` into a request.
    pub(super) fn write(mut self, request: &mut Json<'a>) {
        self.end_thought();
        let turn = |(role, parts)| Json::object([("role", Json::string(role)), ("parts", Json::list(parts))]);
        request.set("contents", Json::list(self.turns.into_iter().map(turn)));
        if !self.functions.is_empty() {
            self.hosted_tools.push(Json::object([("functionDeclarations", Json::list(self.functions))]));
        }
        if !self.hosted_tools.is_empty() {
            request.set(TOOLS, Json::list(self.hosted_tools));
        }
    }

    fn add_content(&mut self, role: &'static str, content: Option<Node<'a>>) -> Result<(), InvalidRequest> {
        for block in content.into_iter().flat_map(Node::items) {
            let part = self.part(block)?;
            self.push(role, part);
        }
        Ok(())
    }

    fn add_thought(&mut self, step: &mut Fields<'a>) -> Result<(), InvalidRequest> {
        self.end_thought();
        for block in step.take("summary").into_iter().flat_map(Node::items) {
            let mut part = self.part(block)?;
            part.set("thought", Json::literal("true"));
            self.push(MODEL, part);
        }
        self.signature = step.take("signature");
        Ok(())
    }

    fn add_call(&mut self, step: &mut Fields<'a>) {
        let (mut call, id, name) = (Json::literal("{}"), step.take("id"), step.take("name"));
        self.called.extend(id.and_then(Node::text).zip(name));
        for (field, value) in [("id", id), ("name", name), ("args", step.take("arguments"))] {
            value.into_iter().for_each(|value| call.set(field, Json::of_node(value)));
        }
        if let Some(signature) = step.take("signature") {
            self.end_thought();
            self.signature = Some(signature);
        }
        self.push(MODEL, Json::object([("functionCall", call)]));
    }

    fn add_result(&mut self, step: &mut Fields<'a>) -> Result<(), InvalidRequest> {
        let (id, result) = (step.take("call_id"), step.take("result").unwrap_or_default());
        // A name is repeated only once, so that many results cannot multiply a long one.
        let name = step.take("name").or_else(|| self.called.remove(&id?.text()?));
        let key = if step.flag("is_error")? == Some(true) { "error" } else { "result" };
        let mut answer = Json::object([("name", name.map_or_else(|| Json::string(""), Json::of_node))]);
        id.into_iter().for_each(|id| answer.set("id", Json::of_node(id)));
        let mut value = Json::of_node(result);
        if result.is_list() {
            let (mut texts, mut media) = (Vec::new(), Vec::new());
            for block in result.items() {
                let mut part = self.part(block)?;
                texts.extend(part.remove("text"));
                media.extend((!part.is_empty()).then_some(part));
            }
            value = Json::list(texts);
            if !media.is_empty() {
                answer.set("parts", Json::list(media));
            }
        }
        answer.set("response", Json::object([(key, value)]));
        self.push(USER, Json::object([("functionResponse", answer)]));
        Ok(())
    }

    /// Converts a content block.
    fn part(&mut self, block: Node<'a>) -> Result<Json<'a>, InvalidRequest> {
        let (mut content, mut part) = (Fields::of(block, INPUT)?, Json::literal("{}"));
        match content.text("type")?.as_deref() {
            Some("text") => content.move_to("text", (&mut part, "text")),
            Some("audio" | "document" | "image" | "video") => self.media(&mut content, &mut part)?,
            _ => return Ok(self.unknown_part(Json::of_node(block))),
        }
        // The citations of an earlier answer are no part of the prompt.
        let is_citation = |it: Node<'_>| it.text_at("type").is_some_and(|kind| kind.ends_with("_citation"));
        if block.all("annotations").flat_map(Node::items).all(is_citation) {
            content.take("annotations");
        }
        if !content.is_empty() {
            part.set("interaction", self.rest(content, INPUT));
        }
        Ok(part)
    }

    fn media(&mut self, content: &mut Fields<'a>, part: &mut Json<'a>) -> Result<(), InvalidRequest> {
        let mime_type = content.text("mime_type")?.unwrap_or(Cow::Borrowed("application/octet-stream"));
        let (kind, field, value) = match content.take("data") {
            Some(data) => ("inlineData", "data", data),
            None => {
                ("fileData", "fileUri", content.take("uri").ok_or(InvalidRequest::Missing { field: "uri" })?)
            }
        };
        part.set(kind, Json::object([("mimeType", Json::string(&mime_type)), (field, Json::of_node(value))]));
        if let Some(level) = content.text("resolution")? {
            let level = format!("MEDIA_RESOLUTION_{}", level.to_ascii_uppercase());
            part.set("mediaResolution", Json::object([("level", Json::string(&level))]));
        }
        if let Some(processing) = content.take("processing") {
            let mode = processing.get("type").unwrap_or(processing);
            part.set("mediaProcessing", Json::of_node(mode));
            self.needs_native(INPUT);
        }
        Ok(())
    }

    fn unknown_part(&mut self, value: Json<'a>) -> Json<'a> {
        self.needs_native(INPUT);
        Json::object([("interaction", value)])
    }

    /// Gives a signature that no part has taken an empty part, as Gemini does.
    fn end_thought(&mut self) {
        if self.signature.is_some() {
            self.push(MODEL, Json::object([("text", Json::string(""))]));
        }
    }

    fn push(&mut self, role: &'static str, mut part: Json<'a>) {
        if role != MODEL {
            self.end_thought();
        }
        self.signature.take().into_iter().for_each(|it| part.set("thoughtSignature", Json::of_node(it)));
        match self.turns.last_mut().filter(|(last, _)| *last == role) {
            Some((_, parts)) => parts.push(part),
            None => self.turns.push((role, vec![part])),
        }
    }
}
