//! Encodes a function call as the item that a Responses API client expects for its tool.

use crate::chat::request::decode_tools::CallForm;
use crate::chat::request::full_decode::arguments_object;
use crate::chat::response::full_decode::CalledTool;
use quorate_raw_json::RawValueBuf;
use serde::Serialize;
use serde_json::Value;

/// The arguments of a tool call that has none. Clients parse the arguments as JSON.
pub(super) const NO_ARGUMENTS: &str = "{}";

/// An output item that calls a tool.
#[derive(Clone, Debug, Serialize)]
pub(super) struct CallItem {
    #[serde(rename = "type")]
    kind: &'static str,
    id: String,
    call_id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    #[serde(flatten)]
    payload: Payload,
    status: &'static str,
}

#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
enum Payload {
    Function { arguments: String },
    Custom { input: String },
    ToolSearch { execution: &'static str, arguments: RawValueBuf },
}

impl CallItem {
    pub(super) fn new(
        id: String,
        call_id: String,
        tool: CalledTool,
        arguments: String,
        status: &'static str,
    ) -> Self {
        let (kind, payload) = match tool.call_form {
            CallForm::Function => ("function_call", Payload::Function { arguments }),
            CallForm::Custom => ("custom_tool_call", Payload::Custom { input: custom_input(&arguments) }),
            CallForm::ToolSearch => (
                "tool_search_call",
                Payload::ToolSearch { execution: "client", arguments: arguments_object(&arguments) },
            ),
        };
        let name = (tool.call_form != CallForm::ToolSearch).then_some(tool.name);
        Self { kind, id, call_id, name, namespace: tool.namespace, payload, status }
    }
}

/// Returns the prefix that OpenAI requires of the item's id when the item comes back to it.
pub(super) const fn id_prefix(form: CallForm) -> &'static str {
    match form {
        CallForm::Function => "fc",
        CallForm::Custom => "ctc",
        CallForm::ToolSearch => "tsc",
    }
}

/// Extracts a custom tool's text. Arguments of another shape are passed on whole, for the tool to reject.
pub(crate) fn custom_input(arguments: &str) -> String {
    let parsed: Value = serde_json::from_str(arguments).unwrap_or_default();
    parsed["input"].as_str().unwrap_or(arguments).to_owned()
}
