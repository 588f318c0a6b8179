//! Encodes tool definitions and the tool choice for Cohere.

use crate::chat::request::decode_tools::{Tool, ToolChoice};
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

/// The tool fields of a request.
#[derive(Debug, Default, Serialize)]
pub(super) struct Tools<'a> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tools: Vec<ToolDefinition<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_choice: Option<&'static str>,
    /// Whether arguments must match their schemas. It applies to all tools or to none.
    #[serde(skip_serializing_if = "Option::is_none")]
    strict_tools: Option<bool>,
}

#[derive(Debug, Serialize)]
struct ToolDefinition<'a> {
    #[serde(rename = "type")]
    kind: &'static str,
    function: Function<'a>,
}

#[derive(Debug, Serialize)]
struct Function<'a> {
    name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<&'a RawValue>,
    parameters: Cow<'a, RawValue>,
}

impl<'a> Tools<'a> {
    pub(super) const fn is_empty(&self) -> bool {
        self.tools.is_empty()
    }

    /// Encodes the tools and the tool choice. Also returns whether a tool's `strict` had to be ignored.
    pub(super) fn of(mut tools: Vec<Tool<'a>>, choice: Option<&ToolChoice<'a>>) -> (Self, bool) {
        if let Some(ToolChoice::Only(only)) = choice {
            // Cohere cannot force a named tool. Requiring a call and offering only that tool has the same
            // effect.
            tools.retain(|tool| tool.name == only.name);
        }
        let tool_choice = match choice {
            _ if tools.is_empty() => return (Self::default(), false),
            None | Some(ToolChoice::Auto) => None,
            Some(ToolChoice::None) => Some("NONE"),
            Some(ToolChoice::Any | ToolChoice::Only(_)) => Some("REQUIRED"),
        };
        let wants_strictness = tools.iter().any(Tool::is_strict);
        let is_strict = tools.iter().all(|tool| tool.is_strict() && has_required(tool));
        let tools = tools.into_iter().map(ToolDefinition::from).collect();
        let strict_tools = is_strict.then_some(true);
        (Self { tools, tool_choice, strict_tools }, wants_strictness && !is_strict)
    }
}

/// Returns whether the tool has a required parameter. Cohere's strict mode needs one in every tool.
fn has_required(tool: &Tool<'_>) -> bool {
    #[derive(Deserialize)]
    struct Schema {
        #[serde(default)]
        required: Vec<String>,
    }
    let schema = tool.parameters.and_then(|schema| serde_json::from_str::<Schema>(schema.get()).ok());
    schema.is_some_and(|schema| !schema.required.is_empty())
}

impl<'a> From<Tool<'a>> for ToolDefinition<'a> {
    fn from(tool: Tool<'a>) -> Self {
        let parameters = tool.schema();
        let function = Function { name: tool.name, description: tool.description, parameters };
        Self { kind: "function", function }
    }
}
