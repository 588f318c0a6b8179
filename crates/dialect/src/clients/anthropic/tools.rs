//! Decodes the tool definitions and the tool choice of a Messages API request.
//!
//! A deferred tool is offered like any other, since other providers cannot load tools on demand.

use crate::chat::request::builder::{Function, Tool, ToolChoice};
use crate::chat::request::decode_tools::WebSearch;
use crate::clients::unsupported_fields::ToolList;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;

pub(super) fn decode_tool<'a>(
    root: Node<'a>,
    raw: &'a RawValue,
    tools: &mut ToolList<'a>,
) -> Result<(), Untranslatable> {
    #[derive(Deserialize)]
    struct ToolDefinition<'a> {
        #[serde(rename = "type", default)]
        kind: Option<String>,
        #[serde(borrow, default)]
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
    let ToolDefinition { kind, name, description, input_schema, strict, cache_control } =
        root.decode_inner(raw).map_err(unreadable)?;
    match kind.as_deref() {
        None | Some("custom") => {
            let parameters = input_schema.map(Cow::Borrowed);
            let description = description.map(Cow::Borrowed);
            let function = Function { name, description, parameters, strict, ..Function::default() };
            tools.functions.push(Tool::function(function, cache_control));
        }
        Some(kind) if kind.starts_with("web_search_20") => {
            tools.web_search = Some(serde_json::from_str::<WebSearch<'_>>(raw.get()).map_err(unreadable)?);
        }
        Some(_) => tools.native.push(raw),
    }
    Ok(())
}

/// Decodes the tool choice. Also returns the value for `parallel_tool_calls`.
pub(super) fn decode_tool_choice<'a>(
    raw: &'a RawValue,
    tools: &mut ToolList<'_>,
) -> Result<(Option<ToolChoice<'a>>, Option<bool>), Untranslatable> {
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
        "tool" if input.name == "web_search" && tools.web_search.is_some() => {
            tools.force_web_search();
            return Ok((None, None));
        }
        "tool" => ToolChoice::only(input.name, None),
        _ => return Err(unreadable()),
    };
    Ok((Some(choice), input.disable_parallel_tool_use.filter(|disabled| *disabled).map(|_| false)))
}
