//! Rewrites the messages of a chat request that has blocks of Anthropic's API, or calls of custom tools.

use crate::wire::editable_json::Json;
use crate::wire::json_scan::borrowed_value::Node;
use std::collections::BTreeSet;

/// Returns the messages of a request, with its `system` as the first.
pub(super) fn as_chat(request: Node<'_>) -> Json<'_> {
    let system = request
        .get("system")
        .map(|content| Json::object([("role", Json::string("system")), ("content", Json::of_node(content))]));
    let mut messages: Vec<_> = system.into_iter().collect();
    for message in request.all("messages").flat_map(Node::items) {
        add(message, &mut messages);
    }
    Json::list(messages)
}

/// Gives each earlier call of these tools the arguments of the function that stands for its tool.
pub(super) fn wrap_free_text(request: &mut Json<'_>, tools: &BTreeSet<String>) {
    for call in request.items_of("messages").flat_map(|message| message.items_of("tool_calls")) {
        if let Some(mut custom) = call.remove("custom") {
            custom.remove("input").into_iter().for_each(|input| custom.set("arguments", input));
            call.set("type", Json::string("function"));
            call.set("function", custom);
        }
        let Some(function) = call.get("function") else { continue };
        let (name, text) = (function.text_at("name"), function.text_at("arguments").unwrap_or_default());
        let is_wrapped =
            || serde_json::from_str::<serde_json::Value>(&text).is_ok_and(|it| it["input"].is_string());
        if name.is_some_and(|name| tools.contains(&name)) && !is_wrapped() {
            let arguments = Json::object([("input", Json::string(&text))]);
            function.set("arguments", Json::string(&arguments.to_string()));
        }
    }
}

/// Adds a message, after one for each tool result in it.
fn add<'a>(message: Node<'a>, messages: &mut Vec<Json<'a>>) {
    let mut converted = Json::of_node(message);
    let Some(blocks) = message.get("content").filter(|content| content.is_list()) else {
        return messages.push(converted);
    };
    let (mut parts, mut calls, n_before) = (Vec::new(), Vec::new(), messages.len());
    for block in blocks.items() {
        match &*block.text_at("type").unwrap_or_default() {
            "tool_use" => calls.push(call(block)),
            "tool_result" => messages.push(result(block, &mut parts)),
            // A chat response has no signature that such a block could carry back.
            "redacted_thinking" | "thinking" => {}
            _ => parts.push(part(block)),
        }
    }
    if parts.is_empty() && calls.is_empty() && messages.len() > n_before {
        return;
    }
    converted.set("content", if parts.is_empty() { Json::string("") } else { Json::list(parts) });
    if !calls.is_empty() {
        converted.append_to("tool_calls", calls);
    }
    messages.push(converted);
}

fn field<'a>(block: Node<'a>, name: &str) -> Json<'a> {
    Json::of_node(block.get(name).unwrap_or_default())
}

fn call(block: Node<'_>) -> Json<'_> {
    let input = block.get("input").unwrap_or(Node::of_text("{}"));
    let arguments = Json::string(&input.text().unwrap_or(input.raw().into()));
    let function = Json::object([("name", field(block, "name")), ("arguments", arguments)]);
    Json::object([("id", field(block, "id")), ("type", Json::string("function")), ("function", function)])
}

/// Converts a tool's result. Its images go to `parts`, because a tool's message takes only text.
fn result<'a>(block: Node<'a>, parts: &mut Vec<Json<'a>>) -> Json<'a> {
    let content = block.get("content").unwrap_or(Node::of_text(r#""""#));
    let mut converted = Json::of_node(content);
    if content.is_list() {
        let (texts, media): (Vec<_>, Vec<_>) = content.items().partition(|it| it.get("text").is_some());
        parts.extend(media.into_iter().map(part));
        converted = if texts.is_empty() { Json::string("") } else { Json::list(texts.into_iter().map(part)) };
    }
    let id = field(block, "tool_use_id");
    Json::object([("role", Json::string("tool")), ("tool_call_id", id), ("content", converted)])
}

fn part(block: Node<'_>) -> Json<'_> {
    let url = || {
        let source = block.get("source").filter(|_| block.text_at("type").is_some_and(|it| it == "image"))?;
        let inline =
            || Some(format!("data:{};base64,{}", source.text_at("media_type")?, source.text_at("data")?));
        source.text_at("url").map(Into::into).or_else(inline)
    };
    url().map_or(Json::of_node(block), |url: String| {
        let image = Json::object([("url", Json::string(&url))]);
        Json::object([("type", Json::string("image_url")), ("image_url", image)])
    })
}
