//! Decodes the tool definitions and the tool choice of a Gemini API request.

use super::schema_conversion::json_schema;
use crate::chat::request::builder::{Function, Tool, ToolChoice};
use crate::clients::decode_target::DecodeTarget;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct FunctionDeclaration<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow, default)]
    description: Option<&'a RawValue>,
    #[serde(borrow, default)]
    parameters: Option<&'a RawValue>,
    #[serde(borrow, default, alias = "parameters_json_schema")]
    parameters_json_schema: Option<&'a RawValue>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ToolConfig<'a> {
    #[serde(borrow, alias = "function_calling_config")]
    function_calling_config: FunctionCallingConfig<'a>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct FunctionCallingConfig<'a> {
    mode: String,
    #[serde(borrow, alias = "allowed_function_names")]
    allowed_function_names: Vec<Cow<'a, str>>,
}

pub(super) fn decode_tools(
    entries: Vec<&RawValue>,
    target: DecodeTarget,
) -> Result<Vec<Tool<'_>>, Untranslatable> {
    let mut tools = Vec::new();
    for raw in entries {
        let mut entry = ObjectReader::of(raw.get().as_bytes())?.in_camel_case()?;
        let declarations: Option<Vec<FunctionDeclaration<'_>>> = entry.take("functionDeclarations")?;
        tools.extend(declarations.into_iter().flatten().map(FunctionDeclaration::tool));
        // Any other entry is a hosted tool, which Google runs and bills.
        match (entry.remaining().next(), target) {
            (None, _) => {}
            (Some(_), DecodeTarget::Gateway) => tools.push(Tool::Native(raw)),
            (Some(_), DecodeTarget::OpenAi(_)) => return Err(Untranslatable::Unsupported { field: "tools" }),
        }
    }
    Ok(tools)
}

impl<'a> FunctionDeclaration<'a> {
    fn tool(self) -> Tool<'a> {
        let Self { name, description, parameters, parameters_json_schema } = self;
        let parameters = parameters_json_schema
            .map(Cow::Borrowed)
            .or_else(|| parameters.and_then(json_schema).map(Cow::Owned));
        Tool::function(Function { name, description, parameters, strict: None }, None)
    }
}

/// Decodes the tool choice. Returns `None` for the default mode or a malformed config.
pub(super) fn decode_tool_choice(config: &RawValue) -> Option<ToolChoice<'_>> {
    let ToolConfig { function_calling_config: config } = serde_json::from_str(config.get()).ok()?;
    match (config.mode.to_ascii_uppercase().as_str(), <[_; 1]>::try_from(config.allowed_function_names)) {
        ("ANY", Ok([only])) => Some(ToolChoice::only(only)),
        ("ANY", Err(_)) => Some(ToolChoice::Mode("required")),
        ("NONE", _) => Some(ToolChoice::Mode("none")),
        (_, _) => None,
    }
}
