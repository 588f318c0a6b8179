//! Chat requests that borrow from other APIs, as Cursor's do.
//!
//! Such a request is a body of the Responses API, or has tools and messages in the form of that API or of Anthropic's.
//! Its client reads an ordinary chat response, so it is rewritten as an ordinary chat request.

pub(crate) mod free_text_calls;
mod messages;

use super::responses;
use super::responses::tools::{CUSTOM_PARAMETERS, with_grammar};
use crate::wire::JsonBody;
use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::InvalidRequest;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use std::collections::BTreeSet;

/// The fields of a Responses body that are copied instead of decoded.
const COPIED_FIELDS: [&str; 6] =
    ["models", "parallel_tool_calls", "provider", "stream_options", "tool_choice", "tools"];

/// A request, rewritten as an ordinary chat request.
#[derive(Debug)]
pub struct MixedChat {
    /// The chat request.
    pub body: Bytes,
    /// The names of the functions that stand for custom tools. The client expects their calls as plain text.
    pub free_text_tools: BTreeSet<String>,
}

impl MixedChat {
    /// Rewrites a request. Returns `None` if it has nothing of another API.
    ///
    /// # Errors
    /// It is a Responses body that is malformed, or that has something which a chat request cannot express.
    pub fn of(body: &JsonBody) -> Result<Option<Self>, InvalidRequest> {
        let root = if body.is_valid() { body.root() } else { Node::default() };
        let has_messages = root.all("messages").flat_map(Node::items).next().is_some();
        let is_responses = !has_messages && root.get("input").is_some();
        let tools = || root.get("tools").into_iter().flat_map(Node::items);
        if !is_responses && !tools().any(is_foreign) {
            return Ok(None);
        }
        let mut request = if is_responses { of_responses(root)? } else { Json::of_node(root) };
        let free_text_tools: BTreeSet<_> = tools().filter_map(custom_name).collect();
        if tools().next().is_some() {
            request.set("tools", Json::list(tools().map(|it| function(it).unwrap_or(Json::of_node(it)))));
            root.get("tool_choice")
                .and_then(tool_choice)
                .into_iter()
                .for_each(|it| request.set("tool_choice", it));
        } else {
            // OpenAI rejects these without tools.
            ["parallel_tool_calls", "tool_choice", "tools"]
                .into_iter()
                .for_each(|it| drop(request.remove(it)));
        }
        if !is_responses {
            request.set("messages", messages::as_chat(root));
            request.remove("system");
        }
        messages::wrap_free_text(&mut request, &free_text_tools);
        Ok(Some(Self { body: request.to_string().into(), free_text_tools }))
    }
}

/// Converts a Responses body, except for its tools.
fn of_responses(root: Node<'_>) -> Result<Json<'_>, InvalidRequest> {
    let mut rest = Json::of_node(root);
    // OpenAI takes `metadata` only with a stored completion.
    COPIED_FIELDS.into_iter().chain(["messages", "metadata"]).for_each(|name| drop(rest.remove(name)));
    let rest = JsonBody::new(rest.to_string().into());
    let decoded = responses::request::decode(rest.root()).map_err(|error| InvalidRequest::WrongType {
        field: error.field(),
        expected: "as the Responses API has it",
    })?;
    let stateful =
        ["previous_response_id", "background"].into_iter().find(|it| root.all(it).any(Node::is_set));
    let is_hosted = |tool: Node<'_>| function(tool).is_none() && tool.get("function").is_none();
    let has_hosted =
        root.all("tools").flat_map(Node::items).any(is_hosted) || !decoded.builder.tools.is_empty();
    if let Some(field) = stateful.or(decoded.losses.unsupported).or(has_hosted.then_some("tools")) {
        let expected = "something that a chat request can express; send this request to /v1/responses";
        return Err(InvalidRequest::WrongType { field, expected });
    }
    let chat = decoded.builder.body(root.raw().len());
    let mut chat = Json::literal(String::from_utf8_lossy(chat.bytes()).into_owned());
    for name in COPIED_FIELDS {
        root.get(name).into_iter().for_each(|value| chat.set(name, Json::of_node(value)));
    }
    Ok(chat)
}

/// Checks whether a tool that the client runs lacks a level of the nesting that chat requests have.
fn is_foreign(tool: Node<'_>) -> bool {
    match tool.get("custom") {
        Some(custom) => custom.get("format").is_some_and(|format| format.get("definition").is_some()),
        None => function(tool).is_some(),
    }
}

/// Returns the name of a tool that takes plain text. Anthropic calls its functions `custom` too.
fn custom_name(tool: Node<'_>) -> Option<String> {
    let is_custom = tool.text_at("type")? == "custom" && tool.get("input_schema").is_none();
    Some(tool.get("custom").unwrap_or(tool).text_at("name").filter(|_| is_custom)?.into_owned())
}

/// Converts a custom tool, or a function in another API's form.
fn function(tool: Node<'_>) -> Option<Json<'_>> {
    let is_clients = matches!(tool.text_at("type").as_deref(), None | Some("custom" | "function"));
    let own = tool.get("custom").unwrap_or(tool);
    let name = own.get("name").filter(|_| is_clients && tool.get("function").is_none())?;
    let mut function = Json::object([("name", Json::of_node(name))]);
    let parameters = own.get("parameters").or(own.get("input_schema"));
    let fields =
        [("description", own.get("description")), ("parameters", parameters), ("strict", own.get("strict"))];
    for (name, value) in fields {
        value.into_iter().for_each(|value| function.set(name, Json::of_node(value)));
    }
    if custom_name(tool).is_some() {
        let format = own.get("format").unwrap_or_default();
        let grammar = format.get("grammar").unwrap_or(format).decode().unwrap_or_default();
        let description =
            own.get("description").and_then(|it| serde_json::from_str::<&RawValue>(it.raw()).ok());
        if let Some(description) = with_grammar(description, &grammar) {
            function.set("description", Json::literal(description.get().to_owned()));
        }
        function.set("parameters", Json::literal(CUSTOM_PARAMETERS));
    }
    let mut converted = Json::object([("type", Json::string("function")), ("function", function)]);
    tool.all("cache_control").for_each(|mark| converted.set("cache_control", Json::of_node(mark)));
    Some(converted)
}

/// Converts a tool choice of another API, or the choice of a custom tool.
fn tool_choice(choice: Node<'_>) -> Option<Json<'_>> {
    let only = |tool: Node<'_>| {
        let name = tool.get("function").or(tool.get("custom")).unwrap_or(tool).text_at("name")?;
        let function = Json::object([("name", Json::string(&name))]);
        Some(Json::object([("type", Json::string("function")), ("function", function)]))
    };
    match &*choice.text_at("type")? {
        mode @ ("auto" | "none") => Some(Json::string(mode)),
        "any" => Some(Json::string("required")),
        "allowed_tools" => {
            let own = choice.get("allowed_tools").unwrap_or(choice);
            let tools = Json::list(own.get("tools")?.items().filter_map(only));
            let allowed = Json::object([("mode", Json::of_node(own.get("mode")?)), ("tools", tools)]);
            Some(Json::object([("type", Json::string("allowed_tools")), ("allowed_tools", allowed)]))
        }
        _ => only(choice),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn rewritten(body: &Value) -> Option<Value> {
        let mixed = MixedChat::of(&JsonBody::new(body.to_string().into())).unwrap()?;
        Some(serde_json::from_slice(&mixed.body).unwrap())
    }

    #[test]
    fn the_tools_of_the_chat_api_and_hosted_tools_are_left_alone() {
        let grammar = json!({ "type": "grammar", "grammar": { "syntax": "lark", "definition": "a" } });
        let tools = json!([
            { "type": "function", "function": { "name": "f" } },
            { "type": "custom", "custom": { "name": "c", "format": grammar } },
            { "type": "web_search_20250305", "name": "web_search" },
        ]);
        assert_eq!(
            rewritten(&json!({ "model": "m", "messages": [{ "role": "user" }], "tools": tools })),
            None
        );
    }

    #[test]
    fn anthropics_tool_and_choice_become_a_function_and_a_mode() {
        let tools = json!([{ "name": "f", "input_schema": { "type": "object" } }]);
        let body =
            json!({ "messages": [{ "role": "user" }], "tools": tools, "tool_choice": { "type": "any" } });
        let chat = rewritten(&body).unwrap();
        assert_eq!(chat["tools"][0]["function"], json!({ "name": "f", "parameters": { "type": "object" } }));
        assert_eq!(chat["tool_choice"], "required");
    }
}
