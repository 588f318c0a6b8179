//! Encodes tool definitions and the tool choice for Anthropic.

use crate::chat::request::full_decode::{Tool, ToolChoice};
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

#[derive(Debug, Serialize)]
pub(super) struct ToolDefinition<'a> {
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

pub(super) fn encode_tool(tool: Tool<'_>) -> ToolDefinition<'_> {
    ToolDefinition {
        input_schema: tool.schema(),
        name: tool.name,
        description: tool.description,
        strict: tool.strict,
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
        Some(ToolChoice::Only(name)) => build("tool", Some(name)),
        Some(ToolChoice::None) => Some(Choice { kind: "none", name: None, disable_parallel_tool_use: None }),
    }
}
