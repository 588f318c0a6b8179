//! Decodes the tools of a chat request and its tool choice.

use crate::wire::json_scan::string_value;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeSet;

/// The form in which a Responses client expects the calls of a tool. Providers see every tool as a function.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CallForm {
    #[default]
    Function,
    /// Free text, which the function takes as its parameter `input`.
    Custom,
    /// A search for deferred tools that the client runs.
    ToolSearch,
}

impl CallForm {
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
    pub(crate) const fn is_function(&self) -> bool {
        matches!(self, Self::Function)
    }
}

/// A tool's name, and the namespace in which a Responses client declared it.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) struct ToolName<'a> {
    #[serde(borrow)]
    pub(crate) name: Cow<'a, str>,
    #[serde(default)]
    pub(crate) namespace: Option<Cow<'a, str>>,
}

/// A tool that a model may call.
#[derive(Debug, Deserialize)]
pub(crate) struct Tool<'a> {
    #[serde(borrow)]
    pub(crate) name: Cow<'a, str>,
    #[serde(default)]
    pub(crate) namespace: Option<Cow<'a, str>>,
    #[serde(default)]
    pub(crate) call_form: CallForm,
    #[serde(borrow, default)]
    pub(crate) description: Option<&'a RawValue>,
    #[serde(borrow, default)]
    pub(crate) parameters: Option<&'a RawValue>,
    #[serde(borrow, default)]
    pub(crate) strict: Option<&'a RawValue>,
    /// Anthropic's `cache_control`. In the JSON it is a sibling of `function`.
    #[serde(skip)]
    pub(crate) cache: Option<&'a RawValue>,
}

/// A web search that the provider runs.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WebSearch<'a> {
    /// The most searches.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) max_uses: Option<u32>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    pub(crate) allowed_domains: Option<&'a RawValue>,
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    pub(crate) blocked_domains: Option<&'a RawValue>,
    /// The user's approximate location, which Anthropic and the Responses API spell alike.
    #[serde(borrow, skip_serializing_if = "Option::is_none")]
    pub(crate) user_location: Option<&'a RawValue>,
}

/// The constraint on which tools the model calls.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ToolChoice<'a> {
    Auto,
    None,
    Any,
    Only(ToolName<'a>),
}

impl<'a> Tool<'a> {
    /// Returns the parameter schema, or an empty one, for providers that require a schema on every tool.
    pub(crate) fn schema(&self) -> Cow<'a, RawValue> {
        let empty_schema = || RawValue::from_string(r#"{"type":"object","properties":{}}"#.to_owned());
        self.parameters.map_or_else(|| Cow::Owned(empty_schema().expect("it is JSON")), Cow::Borrowed)
    }

    pub(crate) fn is_strict(&self) -> bool {
        self.strict.is_some_and(|strict| strict.get() == "true")
    }

    fn is_named(&self, other: &ToolName<'_>) -> bool {
        self.name == other.name && (other.namespace.is_none() || self.namespace == other.namespace)
    }
}

/// An entry of `tools`.
#[derive(Deserialize)]
pub(super) struct WireTool<'a> {
    #[serde(borrow, default)]
    function: Option<Tool<'a>>,
    #[serde(borrow, default)]
    web_search: Option<WebSearch<'a>>,
    #[serde(borrow, default)]
    cache_control: Option<&'a RawValue>,
}

/// Returns the functions, and the web search if there is one.
pub(super) fn tools(
    wire: Vec<WireTool<'_>>,
) -> Result<(Vec<Tool<'_>>, Option<WebSearch<'_>>), Untranslatable> {
    let (mut functions, mut search) = (Vec::with_capacity(wire.len()), None);
    for WireTool { function, web_search, cache_control } in wire {
        match (function, web_search) {
            (Some(function), _) => functions.push(Tool { cache: cache_control, ..function }),
            (None, Some(web_search)) => search = Some(web_search),
            (None, None) => return Err(Untranslatable::Unsupported { field: "tools" }),
        }
    }
    Ok((functions, search))
}

/// Decodes the tool choice. `allowed_tools` removes the other tools, which has the same effect everywhere.
pub(super) fn tool_choice<'a>(
    value: &'a RawValue,
    tools: &mut Vec<Tool<'a>>,
) -> Result<ToolChoice<'a>, Untranslatable> {
    #[derive(Deserialize)]
    struct WireChoice<'a> {
        #[serde(borrow, default)]
        function: Option<ToolName<'a>>,
        #[serde(borrow, default)]
        allowed_tools: Option<AllowedTools<'a>>,
    }
    #[derive(Deserialize)]
    struct AllowedTools<'a> {
        #[serde(borrow)]
        mode: &'a RawValue,
        #[serde(borrow)]
        tools: Vec<WireChoice<'a>>,
    }
    match string_value(value).as_deref() {
        Some("auto") => return Ok(ToolChoice::Auto),
        Some("none") => return Ok(ToolChoice::None),
        // `any` is Mistral's word.
        Some("required" | "any") => return Ok(ToolChoice::Any),
        Some(_) | None => {}
    }
    match serde_json::from_str(value.get()) {
        Ok(WireChoice { function: Some(only), .. }) => {
            let declared = tools.iter().find(|tool| tool.is_named(&only));
            let namespace = declared.and_then(|tool| tool.namespace.clone());
            Ok(ToolChoice::Only(ToolName { namespace, ..only }))
        }
        Ok(WireChoice { allowed_tools: Some(allowed), .. }) => {
            let names: BTreeSet<_> = allowed.tools.into_iter().filter_map(|tool| tool.function).collect();
            tools.retain(|tool| {
                [None, tool.namespace.clone()]
                    .into_iter()
                    .any(|namespace| names.contains(&ToolName { name: tool.name.clone(), namespace }))
            });
            tool_choice(allowed.mode, tools)
        }
        Ok(_) | Err(_) => Err(Untranslatable::Unsupported { field: "tool_choice" }),
    }
}
