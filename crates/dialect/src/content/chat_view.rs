//! Shows the tools, tool calls and messages of any client API in the shape of OpenAI's chat API.
//!
//! A translation would refuse what it does not know, and may join or reword texts. This view skips only the
//! unknown part, and has each text as the body has it, so that a change to the text can be applied there.

use super::text_fields::{is_string, parse};
use super::tool_calls::{
    Calls, StreamedCalls, ToolCall, calls_of_message, field, list, string_at, text_or_json,
};
use crate::chat::request::updated_tools;
use crate::wire::google_field_names::{google_values, is_google_name};
use crate::wire::json_scan::borrowed_value::Node;
use serde_json::{Value, json};

/// The fields of a vendor's own tool that are shown. Others may hold credentials.
const HOSTED_TOOL_FIELDS: [&str; 3] = ["type", "server_label", "allowed_tools"];
const TURNS: [&str; 3] = ["messages", "input", "contents"];
const SCHEMAS: [&str; 4] = ["parameters", "input_schema", "parametersJsonSchema", "parameters_json_schema"];
/// Deeper values are shown as the text of their JSON.
const DEPTH_MAX: usize = 32;

/// The structure of a request or a response, without its media and reasoning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChatView {
    /// The tools that a request offers.
    pub tools: Vec<Value>,
    /// The calls of a response, or those in a request's earlier turns.
    pub tool_calls: Vec<Value>,
    /// The messages of a request.
    pub messages: Vec<Value>,
}

impl ChatView {
    /// Reads a request, which must be valid JSON.
    #[must_use]
    pub fn of_request(body: &[u8]) -> Self {
        let (request, mut view) = (Node::of(body), Self::default());
        offered_tools(request).into_iter().for_each(|tool| view.add_tool(tool));
        let server = |server| json!({ "type": "mcp", "server_label": string_at(server, &["name"]) });
        view.tools.extend(list(request, "mcp_servers").map(server));
        for name in ["system", "instructions", "systemInstruction", "system_instruction"] {
            request
                .all(name)
                .for_each(|it| view.add_message("system", it.get("parts").unwrap_or(it), Vec::new()));
        }
        for input in request.all("input").filter(|input| is_string(*input)) {
            view.add_message("user", input, Vec::new());
        }
        TURNS.into_iter().flat_map(|name| list(request, name)).for_each(|turn| view.add_turn(turn));
        view
    }

    /// Reads a buffered response.
    #[must_use]
    pub fn of_response(body: &[u8]) -> Self {
        let mut calls = Calls::default();
        calls.read(parse(body).unwrap_or_default());
        Self::of_calls(calls.iter())
    }

    /// Reads a whole stream.
    #[must_use]
    pub fn of_stream(body: &[u8]) -> Self {
        let mut calls = StreamedCalls::default();
        calls.feed(body);
        calls.close();
        Self::of_calls(&calls.take_complete())
    }

    /// Reads an MCP message, which must be valid JSON. A call appears among the tools too, where LiteLLM puts it.
    #[must_use]
    pub fn of_mcp_message(body: &[u8]) -> Self {
        let (message, mut view) = (Node::of(body), Self::default());
        if let Some(params) =
            field(message, &["params"]).filter(|_| string_at(message, &["method"]) == "tools/call")
        {
            let name = string_at(params, &["name"]);
            view.tools.push(json!({ "type": "function", "function": { "name": name } }));
            view.add_call(&string_at(message, &["id"]), &name, &string_at(params, &["arguments"]));
        }
        view
    }

    /// Shows these calls.
    #[must_use]
    pub fn of_calls<'a>(calls: impl IntoIterator<Item = &'a ToolCall>) -> Self {
        let mut view = Self::default();
        for call in calls {
            view.add_call(&call.id, &call.name, &call.arguments);
        }
        view
    }

    /// Returns the call as a message has it.
    fn add_call(&mut self, id: &str, name: &str, arguments: &str) -> Value {
        let arguments = if arguments.is_empty() { "{}" } else { arguments };
        let call =
            json!({ "id": id, "type": "function", "function": { "name": name, "arguments": arguments } });
        let mut listed = call.clone();
        listed["index"] = self.tool_calls.len().into();
        self.tool_calls.push(listed);
        call
    }

    fn add_tool(&mut self, tool: Node<'_>) {
        let definition = field(tool, &["function", "custom"]).unwrap_or(tool);
        if field(definition, &["name"]).is_some() {
            self.tools.push(function(definition));
        } else if field(tool, &["type"]).is_some() {
            let shown = |name| Some((name, to_value(field(tool, &[name])?, 0)));
            self.tools.push(HOSTED_TOOL_FIELDS.into_iter().filter_map(shown).collect());
        } else {
            self.tools
                .extend(google_values(tool, "functionDeclarations").flat_map(Node::items).map(function));
            let hosted = tool
                .fields()
                .filter(|(name, it)| it.is_set() && !is_google_name(name, "functionDeclarations"));
            self.tools.extend(hosted.map(|(name, _)| json!({ name: {} })));
        }
    }

    fn add_turn(&mut self, turn: Node<'_>) {
        // A provider may read a call by its type, whatever its role.
        if self.add_result(turn) && ToolCall::of(turn).is_none() {
            return;
        }
        let content = field(turn, &["content", "parts"]).unwrap_or_default();
        let calls =
            calls_of_message(turn).map(|(_, call)| call).chain(content.items().filter_map(ToolCall::of));
        let calls: Vec<_> = calls.map(|call| self.add_call(&call.id, &call.name, &call.arguments)).collect();
        for block in content.items() {
            self.add_result(block);
        }
        match &*string_at(turn, &["role"]) {
            role if role == "model" || !calls.is_empty() => self.add_message("assistant", content, calls),
            "" => match &*string_at(turn, &["type"]) {
                "reasoning" => {}
                "model_output" => self.add_message("assistant", content, calls),
                "text" => self.add_message("user", turn, calls),
                _ => self.add_message("user", content, calls),
            },
            role => self.add_message(role, content, calls),
        }
    }

    /// Adds a message, item, block or part if it is a tool's result. Returns whether it is.
    fn add_result(&mut self, item: Node<'_>) -> bool {
        let (kind, role) = (string_at(item, &["type"]), string_at(item, &["role"]));
        let is_message = matches!(&*role, "tool" | "function") && field(item, &["parts"]).is_none();
        let (id, content) = if let Some(result) = google_values(item, "functionResponse").last() {
            (string_at(result, &["id"]), string_at(result, &["response"]).into())
        } else if kind == "function_result" {
            (string_at(item, &["call_id"]), string_at(item, &["result"]).into())
        } else if is_message || kind.ends_with("tool_result") || kind.ends_with("_call_output") {
            let content = field(item, &["content", "output"]).and_then(text_content);
            (
                string_at(item, &["tool_call_id", "tool_use_id", "call_id"]),
                content.unwrap_or_else(|| "".into()),
            )
        } else {
            return false;
        };
        self.messages.push(json!({ "role": "tool", "tool_call_id": id, "content": content }));
        true
    }

    fn add_message(&mut self, role: &str, content: Node<'_>, calls: Vec<Value>) {
        let mut message = json!({ "role": role, "content": text_content(content) });
        if !calls.is_empty() {
            message["tool_calls"] = calls.into();
        } else if message["content"].is_null() {
            return;
        }
        self.messages.push(message);
    }
}

/// Returns the tools of a request, also those that a turn adds. A namespace is replaced by its members.
pub(super) fn offered_tools(request: Node<'_>) -> Vec<Node<'_>> {
    let mut tools = Vec::new();
    for (name, value) in request.fields() {
        if name == "tools" || name == "functions" {
            tools.extend(value.items());
        } else if TURNS.contains(&&*name) {
            value.items().for_each(|turn| collect_added_tools(turn, &mut tools));
        }
    }
    let members = |tool| {
        if string_at(tool, &["type"]) == "namespace" { list(tool, "tools").collect() } else { vec![tool] }
    };
    tools.into_iter().flat_map(members).collect()
}

fn collect_added_tools<'a>(turn: Node<'a>, tools: &mut Vec<Node<'a>>) {
    for (name, value) in turn.fields() {
        if name == "content" {
            let restored = value.items().flat_map(|block| block.all("tool_changes")).flat_map(Node::items);
            let changes = value.items().chain(restored);
            tools.extend(changes.flat_map(|block| block.all("tool")).flat_map(|it| it.all("definition")));
        } else if name == "tools" && value.is_object() && string_at(turn, &["type"]) == "configuration_update"
        {
            tools.extend(updated_tools(value));
        } else if name == "added_tools" || (name == "tools" && string_at(turn, &["type"]) != "mcp_list_tools")
        {
            tools.extend(value.items());
        }
    }
}

fn function(definition: Node<'_>) -> Value {
    let fields = [("name", &["name"][..]), ("description", &["description"]), ("parameters", &SCHEMAS)];
    let shown = |(name, sources)| Some((name, to_value(field(definition, sources)?, 0)));
    json!({ "type": "function", "function": fields.into_iter().filter_map(shown).collect::<Value>() })
}

/// Returns one text as a string, and several as parts.
fn text_content(content: Node<'_>) -> Option<Value> {
    let visible = content.items().filter(|part| !part.get("thought").is_some_and(Node::is_set));
    let texts = visible.filter_map(|part| if is_string(part) { Some(part) } else { field(part, &["text"]) });
    let mut texts: Vec<_> = texts.map(text_or_json).collect();
    if texts.len() <= 1 {
        return texts.pop().map(Value::from);
    }
    Some(texts.iter().map(|text| json!({ "type": "text", "text": text })).collect())
}

/// Decodes a value. Unlike a strict parser, it cannot fail, so an odd schema cannot hide its tool.
fn to_value(value: Node<'_>, depth: usize) -> Value {
    if is_string(value) || depth > DEPTH_MAX {
        text_or_json(value).into()
    } else if value.is_object() {
        value.fields().map(|(name, field)| (name, to_value(field, depth + 1))).collect()
    } else if value.is_list() {
        value.items().map(|item| to_value(item, depth + 1)).collect()
    } else {
        value.raw().parse().unwrap_or_default()
    }
}
