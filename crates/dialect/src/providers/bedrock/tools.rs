//! Encodes tool definitions and the tool choice for Bedrock.

use super::messages::CachePoint;
use crate::chat::request::parsed::{Tool, ToolChoice};
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// What stands under `toolConfig`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Tools<'a> {
    tools: Vec<Listed<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tool_choice: Option<Choice<'a>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
enum Listed<'a> {
    ToolSpec(Offered<'a>),
    CachePoint(CachePoint),
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Offered<'a> {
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
    /// `None` where there are none to be called.
    ///
    /// # Errors
    /// Bedrock wants to know the tools of a conversation in which some were called, and has no word for calling none of them.
    pub(super) fn of(
        tools: Vec<Tool<'a>>,
        choice: Option<ToolChoice<'a>>,
        has_calls: bool,
    ) -> Result<Option<Self>, Untranslatable> {
        let tool_choice = match choice {
            Some(ToolChoice::None) if has_calls => {
                return Err(Untranslatable::Unsupported { field: "tool_choice" });
            }
            _ if tools.is_empty() && has_calls => {
                return Err(Untranslatable::Unsupported { field: "messages.tool_calls" });
            }
            Some(ToolChoice::None) => return Ok(None),
            _ if tools.is_empty() => return Ok(None),
            None | Some(ToolChoice::Auto) => None,
            Some(ToolChoice::Any) => Some(Choice::Any {}),
            Some(ToolChoice::Only(name)) => Some(Choice::Tool { name }),
        };
        Ok(Some(Self { tools: tools.into_iter().flat_map(listed).collect(), tool_choice }))
    }
}

fn listed(tool: Tool<'_>) -> impl Iterator<Item = Listed<'_>> {
    let mark = tool.cache.map(CachePoint::of).map(Listed::CachePoint);
    let offered = Offered {
        input_schema: Schema { json: tool.schema() },
        name: tool.name,
        description: tool.description.filter(|text| text.get() != r#""""#),
        strict: tool.strict.and_then(|strict| (strict.get() == "true").then_some(true)),
    };
    [Listed::ToolSpec(offered)].into_iter().chain(mark)
}
