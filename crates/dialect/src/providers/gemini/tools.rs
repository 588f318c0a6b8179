//! Encodes tool definitions and the tool choice for Gemini.

use crate::chat::request::full_decode::{Tool, ToolChoice};
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Tools<'a> {
    function_declarations: Vec<FunctionDeclaration<'a>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct FunctionDeclaration<'a> {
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
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct FunctionCallingConfig<'a> {
    mode: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    allowed_function_names: Option<[Cow<'a, str>; 1]>,
}

pub(super) fn encode_tools(tools: Vec<Tool<'_>>) -> Option<[Tools<'_>; 1]> {
    let function_declarations: Vec<_> = tools.into_iter().map(FunctionDeclaration::from).collect();
    (!function_declarations.is_empty()).then_some([Tools { function_declarations }])
}

impl<'a> From<Tool<'a>> for FunctionDeclaration<'a> {
    fn from(tool: Tool<'a>) -> Self {
        Self { name: tool.name, description: tool.description, parameters_json_schema: tool.parameters }
    }
}

pub(super) fn encode_tool_choice<'a>(
    choice: Option<ToolChoice<'a>>,
    tools: &[Tool<'_>],
) -> Option<ToolConfig<'a>> {
    let is_strict = tools.iter().any(|tool| tool.strict.is_some_and(|strict| strict.get() == "true"));
    let (mode, allowed_function_names) = match choice {
        _ if tools.is_empty() => return None,
        // `VALIDATED` enforces the schemas for optional calls. Forced calls are always validated.
        None | Some(ToolChoice::Auto) if is_strict => ("VALIDATED", None),
        None | Some(ToolChoice::Auto) => return None,
        Some(ToolChoice::None) => ("NONE", None),
        Some(ToolChoice::Any) => ("ANY", None),
        Some(ToolChoice::Only(name)) => ("ANY", Some([name])),
    };
    Some(ToolConfig { function_calling_config: FunctionCallingConfig { mode, allowed_function_names } })
}
