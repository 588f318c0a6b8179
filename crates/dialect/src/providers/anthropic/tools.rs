//! Encodes tool definitions and the tool choice for Anthropic.

use crate::chat::request::decode_tools::{Tool, ToolChoice, WebSearch};
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum ToolDefinition<'a> {
    Function(Function<'a>),
    WebSearch {
        #[serde(rename = "type")]
        kind: &'static str,
        name: &'static str,
        #[serde(flatten)]
        options: WebSearch<'a>,
    },
}

#[derive(Debug, Serialize)]
pub(super) struct Function<'a> {
    name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<&'a RawValue>,
    input_schema: Cow<'a, RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    strict: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cache_control: Option<&'a RawValue>,
}

#[derive(Debug, Serialize)]
pub(super) struct Choice<'a> {
    #[serde(rename = "type")]
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    disable_parallel_tool_use: Option<bool>,
}

pub(super) fn encode_tools<'a>(
    tools: Vec<Tool<'a>>,
    search: Option<WebSearch<'a>>,
) -> Vec<ToolDefinition<'a>> {
    let search = search.map(|options| ToolDefinition::WebSearch {
        kind: "web_search_20250305",
        name: "web_search",
        options,
    });
    tools.into_iter().map(encode_function).map(ToolDefinition::Function).chain(search).collect()
}

fn encode_function(tool: Tool<'_>) -> Function<'_> {
    Function {
        input_schema: tool.schema(),
        strict: tool.strict.filter(|_| tool.is_strict()),
        name: tool.name,
        description: tool.description,
        cache_control: tool.cache,
    }
}

pub(super) fn encode_tool_choice(
    choice: Option<ToolChoice<'_>>,
    parallel: Option<bool>,
    has_tools: bool,
) -> Option<Choice<'_>> {
    if !has_tools {
        return None;
    }
    let is_sequential = (parallel == Some(false)).then_some(true);
    let build = |kind, name| Some(Choice { kind, name, disable_parallel_tool_use: is_sequential });
    match choice {
        None if is_sequential.is_none() => None,
        None | Some(ToolChoice::Auto) => build("auto", None),
        Some(ToolChoice::Any) => build("any", None),
        Some(ToolChoice::Only(tool)) => build("tool", Some(tool.name)),
        Some(ToolChoice::None) => Some(Choice { kind: "none", name: None, disable_parallel_tool_use: None }),
    }
}
