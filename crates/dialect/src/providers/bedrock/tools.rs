//! Encodes tool definitions and the tool choice for Bedrock.

use super::messages::CachePoint;
use crate::chat::request::decode_tools::{Tool, ToolChoice};
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;

/// The `toolConfig` object.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Tools<'a> {
    tools: Vec<ToolEntry<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_choice: Option<Choice<'a>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
enum ToolEntry<'a> {
    ToolSpec(ToolSpec<'a>),
    CachePoint(CachePoint),
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ToolSpec<'a> {
    name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<&'a RawValue>,
    input_schema: Schema<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    strict: Option<bool>,
}

#[derive(Debug, Serialize)]
struct Schema<'a> {
    json: Cow<'a, RawValue>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum Choice<'a> {
    Any {},
    Tool { name: Cow<'a, str> },
}

impl<'a> Tools<'a> {
    /// Encodes the tools and the tool choice. Returns `None` if no tool may be called.
    pub(super) fn of(tools: Vec<Tool<'a>>, choice: Option<ToolChoice<'a>>) -> Option<Self> {
        let tool_choice = match choice {
            // Bedrock has no `none` tool choice.
            Some(ToolChoice::None) => return None,
            _ if tools.is_empty() => return None,
            None | Some(ToolChoice::Auto) => None,
            Some(ToolChoice::Any) => Some(Choice::Any {}),
            Some(ToolChoice::Only(tool)) => Some(Choice::Tool { name: tool.name }),
        };
        Some(Self { tools: tools.into_iter().flat_map(encode_tool).collect(), tool_choice })
    }
}

fn encode_tool(tool: Tool<'_>) -> impl Iterator<Item = ToolEntry<'_>> {
    let cache_point = tool.cache.map(CachePoint::of).map(ToolEntry::CachePoint);
    let spec = ToolSpec {
        input_schema: Schema { json: tool.schema() },
        name: tool.name,
        description: tool.description.filter(|text| text.get() != r#""""#),
        strict: tool.strict.and_then(|strict| (strict.get() == "true").then_some(true)),
    };
    [ToolEntry::ToolSpec(spec)].into_iter().chain(cache_point)
}
