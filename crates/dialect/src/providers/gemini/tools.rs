//! Encodes tool definitions and the tool choice for Gemini.

use crate::chat::request::decode_tools::{Tool, ToolChoice};
use quorate_raw_json::RawValue;
use serde::Serialize;
use std::borrow::Cow;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Tools<'a> {
    FunctionDeclarations(Vec<FunctionDeclaration<'a>>),
    GoogleSearch {},
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FunctionDeclaration<'a> {
    name: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<&'a RawValue>,
    #[serde(skip_serializing_if = "Option::is_none")]
    parameters_json_schema: Option<&'a RawValue>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ToolConfig<'a> {
    function_calling_config: FunctionCallingConfig<'a>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    include_server_side_tool_invocations: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct FunctionCallingConfig<'a> {
    mode: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    allowed_function_names: Option<[Cow<'a, str>; 1]>,
}

pub(super) fn encode_tools(tools: Vec<Tool<'_>>, has_search: bool) -> Vec<Tools<'_>> {
    let declarations: Vec<_> = tools.into_iter().map(FunctionDeclaration::from).collect();
    let functions = (!declarations.is_empty()).then_some(Tools::FunctionDeclarations(declarations));
    functions.into_iter().chain(has_search.then_some(Tools::GoogleSearch {})).collect()
}

impl<'a> From<Tool<'a>> for FunctionDeclaration<'a> {
    fn from(tool: Tool<'a>) -> Self {
        Self { name: tool.name, description: tool.description, parameters_json_schema: tool.parameters }
    }
}

pub(super) fn encode_tool_choice<'a>(
    choice: Option<ToolChoice<'a>>,
    tools: &[Tool<'_>],
    shows_search_steps: bool,
) -> Option<ToolConfig<'a>> {
    let is_strict = tools.iter().any(Tool::is_strict);
    let (mode, allowed_function_names) = match choice {
        _ if tools.is_empty() => return None,
        // `VALIDATED` enforces the schemas for optional calls. Forced calls are always validated.
        // It also replaces `AUTO` beside a search.
        None | Some(ToolChoice::Auto) if is_strict || shows_search_steps => ("VALIDATED", None),
        None | Some(ToolChoice::Auto) => return None,
        Some(ToolChoice::None) => ("NONE", None),
        Some(ToolChoice::Any) => ("ANY", None),
        Some(ToolChoice::Only(tool)) => ("ANY", Some([tool.name])),
    };
    Some(ToolConfig {
        function_calling_config: FunctionCallingConfig { mode, allowed_function_names },
        include_server_side_tool_invocations: shows_search_steps,
    })
}
