//! Decodes the tool definitions and the tool choice of a Responses API request.

use crate::chat::request::builder::{Function, Tool, ToolChoice};
use crate::clients::decode_target::DecodeTarget;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

pub(super) fn decode_tool(raw: &RawValue, target: DecodeTarget) -> Result<Tool<'_>, Untranslatable> {
    #[derive(Deserialize)]
    struct ToolDefinition<'a> {
        #[serde(rename = "type")]
        kind: String,
        #[serde(borrow, default)]
        name: Cow<'a, str>,
        #[serde(borrow, default)]
        description: Option<&'a RawValue>,
        #[serde(borrow, default)]
        parameters: Option<&'a RawValue>,
        #[serde(borrow, default)]
        strict: Option<&'a RawValue>,
    }
    let unreadable = |_| Untranslatable::Unreadable { field: "tools" };
    let ToolDefinition { kind, name, description, parameters, strict } =
        serde_json::from_str(raw.get()).map_err(unreadable)?;
    match (kind.as_str(), target) {
        ("function", _) => {
            let parameters = parameters.map(Cow::Borrowed);
            Ok(Tool::function(Function { name, description, parameters, strict }, None))
        }
        (_, DecodeTarget::Gateway) => Ok(Tool::Native(raw)),
        (_, DecodeTarget::OpenAi(_)) => Err(Untranslatable::Unsupported { field: "tools" }),
    }
}

pub(super) fn decode_tool_choice(raw: &RawValue) -> Result<ToolChoice<'_>, Untranslatable> {
    #[derive(Deserialize)]
    struct NamedTool<'a> {
        #[serde(borrow)]
        name: Cow<'a, str>,
    }
    match raw.get() {
        r#""auto""# => Ok(ToolChoice::Mode("auto")),
        r#""none""# => Ok(ToolChoice::Mode("none")),
        r#""required""# => Ok(ToolChoice::Mode("required")),
        other => serde_json::from_str::<NamedTool<'_>>(other)
            .map(|only| ToolChoice::only(only.name))
            .map_err(|_| Untranslatable::Unsupported { field: "tool_choice" }),
    }
}
