//! Decodes the tool definitions and the tool choice of a Messages API request.

use crate::chat::request::builder::{Function, Tool, ToolChoice};
use crate::clients::decode_target::DecodeTarget;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

pub(super) fn decode_tool(raw: &RawValue, target: DecodeTarget) -> Result<Tool<'_>, Untranslatable> {
    #[derive(Deserialize)]
    struct ToolDefinition<'a> {
        #[serde(rename = "type", default)]
        kind: Option<String>,
        #[serde(borrow)]
        name: Cow<'a, str>,
        #[serde(borrow, default)]
        description: Option<&'a RawValue>,
        #[serde(borrow, default)]
        input_schema: Option<&'a RawValue>,
        #[serde(borrow, default)]
        strict: Option<&'a RawValue>,
        #[serde(borrow, default)]
        cache_control: Option<&'a RawValue>,
    }
    let unreadable = |_| Untranslatable::Unreadable { field: "tools" };
    let tool: ToolDefinition<'_> = serde_json::from_str(raw.get()).map_err(unreadable)?;
    match (tool.kind.as_deref(), target) {
        (None | Some("custom"), _) => {
            let ToolDefinition { name, description, input_schema, strict, .. } = tool;
            let parameters = input_schema.map(Cow::Borrowed);
            let cache_control = tool.cache_control.filter(|_| target == DecodeTarget::Gateway);
            Ok(Tool::function(Function { name, description, parameters, strict }, cache_control))
        }
        (Some(_), DecodeTarget::Gateway) => Ok(Tool::Native(raw)),
        (Some(_), DecodeTarget::OpenAi(_)) => Err(Untranslatable::Unsupported { field: "tools" }),
    }
}

/// Decodes the tool choice. Also returns the value for `parallel_tool_calls`.
pub(super) fn decode_tool_choice(
    raw: &RawValue,
) -> Result<(Option<ToolChoice<'_>>, Option<bool>), Untranslatable> {
    #[derive(Deserialize)]
    struct InputToolChoice<'a> {
        #[serde(rename = "type")]
        kind: String,
        #[serde(borrow, default)]
        name: Cow<'a, str>,
        #[serde(default)]
        disable_parallel_tool_use: Option<bool>,
    }
    let unreadable = || Untranslatable::Unreadable { field: "tool_choice" };
    let input: InputToolChoice<'_> = serde_json::from_str(raw.get()).map_err(|_| unreadable())?;
    let choice = match input.kind.as_str() {
        "auto" => ToolChoice::Mode("auto"),
        "any" => ToolChoice::Mode("required"),
        "none" => ToolChoice::Mode("none"),
        "tool" => ToolChoice::only(input.name),
        _ => return Err(unreadable()),
    };
    Ok((Some(choice), input.disable_parallel_tool_use.filter(|disabled| *disabled).map(|_| false)))
}
