//! Decodes the tool definitions and the tool choice of a Responses API request.
//!
//! Every tool that the client runs becomes a function. A deferred tool is offered like any other, since other
//! providers cannot load tools on demand.

use crate::chat::request::builder::{Function, Tool, ToolChoice};
use crate::chat::request::decode_tools::{CallForm, WebSearch};
use crate::clients::unsupported_fields::ToolList;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::string_value;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::{RawValue, to_raw_value};
use serde::Deserialize;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::HashSet;

/// The longest namespace that is translated. Each of its functions gets a copy of the name.
const NAMESPACE_BYTES_MAX: usize = 128;

/// The name of the function that stands for the client's own search for tools.
pub(super) const TOOL_SEARCH: &str = "tool_search";

/// The parameters of the function that stands for a custom tool.
pub(crate) const CUSTOM_PARAMETERS: &str = r#"{"type":"object","properties":{"input":{"type":"string","description":"The tool's whole input, as plain text."}},"required":["input"],"additionalProperties":false}"#;

/// A tool of any type, or a reference to one in the tool choice.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ToolDefinition<'a> {
    #[serde(rename = "type")]
    kind: String,
    #[serde(borrow)]
    name: Cow<'a, str>,
    namespace: Option<Cow<'a, str>>,
    #[serde(borrow)]
    description: Option<&'a RawValue>,
    #[serde(borrow)]
    parameters: Option<&'a RawValue>,
    #[serde(borrow)]
    strict: Option<&'a RawValue>,
    format: Value,
    #[serde(borrow)]
    tools: Option<Vec<&'a RawValue>>,
    execution: Option<String>,
    mode: Option<String>,
    external_web_access: Option<bool>,
    #[serde(borrow)]
    filters: Option<WebSearch<'a>>,
    #[serde(borrow)]
    user_location: Option<&'a RawValue>,
}

impl<'a> ToolDefinition<'a> {
    fn of(root: Node<'a>, raw: &'a RawValue) -> Result<Self, Untranslatable> {
        root.decode_inner(raw).map_err(|_| Untranslatable::Unreadable { field: "tools" })
    }

    fn is_web_search(&self) -> bool {
        self.kind.starts_with("web_search")
    }

    /// Returns the function that stands for a tool that the client runs.
    fn into_function(self, namespace: Option<Cow<'a, str>>) -> Function<'a> {
        let Self { name, description, parameters, strict, .. } = self;
        let (description, parameters) = (description.map(Cow::Borrowed), parameters.map(Cow::Borrowed));
        let function = Function { name, namespace, description, parameters, strict, ..Function::default() };
        match self.kind.as_str() {
            "custom" => Function {
                description: with_grammar(self.description, &self.format).or(function.description),
                parameters: serde_json::from_str(CUSTOM_PARAMETERS).ok().map(Cow::Borrowed),
                call_form: CallForm::Custom,
                ..function
            },
            TOOL_SEARCH => Function { name: TOOL_SEARCH.into(), call_form: CallForm::ToolSearch, ..function },
            _ => function,
        }
    }
}

/// Appends a custom tool's grammar to its description. Other providers cannot enforce it.
pub(crate) fn with_grammar<'a>(description: Option<&RawValue>, format: &Value) -> Option<Cow<'a, RawValue>> {
    let (syntax, definition) = (format["syntax"].as_str()?, format["definition"].as_str()?);
    let description = description.and_then(string_value).unwrap_or_default();
    let text = format!("{description}\n\n`input` must match this {syntax} grammar:\n{definition}");
    to_raw_value(text.trim_start()).ok().map(Cow::Owned)
}

/// Decodes a list of tools. Returns the names of the functions in it.
pub(super) fn decode_tools<'a>(
    root: Node<'a>,
    list: Vec<&'a RawValue>,
    namespace: Option<&Cow<'a, str>>,
    tools: &mut ToolList<'a>,
) -> Result<Vec<Cow<'a, str>>, Untranslatable> {
    let mut names = Vec::new();
    for raw in list {
        let tool = ToolDefinition::of(root, raw)?;
        match (tool.kind.as_str(), tool.execution.as_deref()) {
            ("function" | "custom", _) | (TOOL_SEARCH, Some("client")) => {
                let function = tool.into_function(namespace.cloned());
                names.push(function.name.clone());
                tools.functions.push(Tool::function(function, None));
            }
            ("namespace", _) if namespace.is_none() && tool.name.len() <= NAMESPACE_BYTES_MAX => {
                names.extend(decode_tools(root, tool.tools.unwrap_or_default(), Some(&tool.name), tools)?);
            }
            // Other providers cannot restrict a search to cached pages.
            _ if tool.is_web_search() && tool.external_web_access == Some(false) => {
                tools.optional.push(("web_search".to_owned(), raw));
            }
            _ if tool.is_web_search() => {
                let filters = tool.filters.unwrap_or_default();
                tools.web_search = Some(WebSearch { user_location: tool.user_location, ..filters });
            }
            (TOOL_SEARCH | "code_interpreter" | "image_generation", _) => {
                tools.optional.push((tool.kind, raw));
            }
            (_, _) => tools.native.push(raw),
        }
    }
    Ok(names)
}

/// Decodes the tool choice.
///
/// # Errors
/// It forces a hosted tool other than the web search.
pub(super) fn decode_tool_choice<'a>(
    root: Node<'a>,
    raw: &'a RawValue,
    tools: &mut ToolList<'a>,
) -> Result<Option<ToolChoice<'a>>, Untranslatable> {
    let unsupported = Untranslatable::Unsupported { field: "tool_choice" };
    let mode =
        |word: &str| ["auto", "none", "required"].into_iter().find(|mode| *mode == word).ok_or(unsupported);
    if let Some(word) = string_value(raw) {
        return Ok(Some(ToolChoice::Mode(mode(&word)?)));
    }
    let choice = ToolDefinition::of(root, raw)?;
    match choice.kind.as_str() {
        "function" | "custom" => Ok(Some(ToolChoice::only(choice.name, choice.namespace))),
        "allowed_tools" => {
            let listed = choice.tools.into_iter().flatten().map(|it| ToolDefinition::of(root, it));
            let allowed: Vec<_> = listed.collect::<Result<_, _>>()?;
            tools.web_search =
                tools.web_search.take().filter(|_| allowed.iter().any(ToolDefinition::is_web_search));
            let selectors = allowed.iter().map(Selector::of).collect();
            tools.functions.retain(|tool| is_selected(tool, &selectors));
            Ok(Some(ToolChoice::Mode(mode(choice.mode.as_deref().unwrap_or("auto"))?)))
        }
        _ if choice.is_web_search() && tools.force_web_search() => Ok(None),
        _ => Err(unsupported),
    }
}

/// What an entry of `allowed_tools` stands for.
#[derive(PartialEq, Eq, Hash)]
enum Selector<'a> {
    Namespace(&'a str),
    ToolSearch,
    /// A function by its name. Without a namespace, it is that function in any.
    Function(&'a str, Option<&'a str>),
}

impl<'a> Selector<'a> {
    fn of(entry: &'a ToolDefinition<'_>) -> Self {
        match entry.kind.as_str() {
            "namespace" => Self::Namespace(&entry.name),
            TOOL_SEARCH => Self::ToolSearch,
            _ => Self::Function(&entry.name, entry.namespace.as_deref()),
        }
    }
}

fn is_selected(tool: &Tool<'_>, selectors: &HashSet<Selector<'_>>) -> bool {
    let Tool::Function { function, .. } = tool else { return false };
    let namespace = function.namespace.as_deref();
    [Selector::Function(&function.name, None), Selector::Function(&function.name, namespace)]
        .into_iter()
        .chain(namespace.map(Selector::Namespace))
        .chain((function.call_form == CallForm::ToolSearch).then_some(Selector::ToolSearch))
        .any(|selector| selectors.contains(&selector))
}
