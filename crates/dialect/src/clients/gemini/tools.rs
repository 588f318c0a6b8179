//! Decodes the tool definitions and the tool choice of a Gemini API request.

use super::schema_conversion::json_schema;
use crate::chat::request::builder::{Function, Tool, ToolChoice};
use crate::chat::request::decode_tools::WebSearch;
use crate::clients::unsupported_fields::ToolList;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;
use std::collections::HashSet;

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

/// Decodes `tools`. Google's API takes one entry in place of a list of one.
pub(super) fn decode_tools(value: Option<&RawValue>) -> Result<ToolList<'_>, Untranslatable> {
    let entries: Vec<&RawValue> = match value {
        Some(list) if !list.get().starts_with('{') => {
            serde_json::from_str(list.get()).map_err(|_| Untranslatable::Unreadable { field: "tools" })?
        }
        one => one.into_iter().collect(),
    };
    let mut tools = ToolList::default();
    for raw in entries {
        let mut entry = ObjectReader::of(raw.get().as_bytes())?.in_camel_case()?;
        let declarations: Option<Vec<FunctionDeclaration<'_>>> = entry.take("functionDeclarations")?;
        tools.functions.extend(declarations.into_iter().flatten().map(FunctionDeclaration::tool));
        let mut is_native = false;
        for name in entry.remaining() {
            match name {
                "googleSearch" | "googleSearchRetrieval" => tools.web_search = Some(WebSearch::default()),
                "codeExecution" | "googleMaps" | "urlContext" => tools.optional.push((name.to_owned(), raw)),
                _ => is_native = true,
            }
        }
        tools.native.extend(is_native.then_some(raw));
    }
    Ok(tools)
}

impl<'a> FunctionDeclaration<'a> {
    fn tool(self) -> Tool<'a> {
        let Self { name, description, parameters, parameters_json_schema } = self;
        let parameters = parameters_json_schema.or(parameters).map(json_schema);
        let description = description.map(Cow::Borrowed);
        Tool::function(Function { name, description, parameters, ..Function::default() }, None)
    }
}

/// Decodes the tool choice, and removes the tools that it excludes. Returns `None` for the default mode or a
/// malformed config.
pub(super) fn decode_tool_choice<'a>(
    config: &'a RawValue,
    tools: &mut ToolList<'_>,
) -> Option<ToolChoice<'a>> {
    let ToolConfig { function_calling_config: config } = serde_json::from_str(config.get()).ok()?;
    let (mode, allowed) = (config.mode.to_ascii_uppercase(), config.allowed_function_names);
    if let ("ANY", [only]) = (mode.as_str(), allowed.as_slice()) {
        return Some(ToolChoice::only(only.clone(), None));
    }
    if !allowed.is_empty() {
        let allowed: HashSet<_> = allowed.into_iter().collect();
        tools.functions.retain(
            |tool| matches!(tool, Tool::Function { function, .. } if allowed.contains(&function.name)),
        );
    }
    match mode.as_str() {
        "ANY" => Some(ToolChoice::Mode("required")),
        "NONE" => Some(ToolChoice::Mode("none")),
        _ => None,
    }
}
