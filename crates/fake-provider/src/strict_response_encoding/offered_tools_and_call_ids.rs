//! The tools that a request offers, the results in its history, and new calls with ids in the vendor's
//! format.

use super::Accepted;
use crate::seeded_text::draw;
use crate::strict::json_accessors::{among, field, list, text};
use crate::strict::{Api, Vendor};
use serde_json::{Value, json};

/// A tool that the client runs.
pub(super) struct Tool<'a> {
    pub(super) name: &'a str,
    namespace: Option<&'a str>,
    /// The JSON schema of its arguments. `None` for a custom tool of the Responses API, which takes free
    /// text.
    schema: Option<&'a Value>,
}

/// A call that the model makes.
pub(super) struct ToolCall {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) namespace: Option<String>,
    /// An object for a function, or a string for a custom tool.
    pub(super) arguments: Value,
}

/// A request's tool choice.
pub(super) enum Choice<'a> {
    Auto,
    Never,
    /// The model must call the tools of these names, or all tools if there is no name.
    Forced(Vec<&'a str>),
}

impl Accepted {
    pub(super) fn tools(&self) -> Vec<Tool<'_>> {
        let body = &self.body;
        let tools = list(&body["tools"]).iter();
        let definitions: Vec<&Value> = match self.api {
            Api::Chat | Api::Cohere => tools.map(|tool| &tool["function"]).collect(),
            Api::Messages => tools.filter(|tool| tool["input_schema"].is_object()).collect(),
            Api::Gemini => tools.flat_map(|tool| list(field(tool, "functionDeclarations"))).collect(),
            Api::Converse => {
                list(&body["toolConfig"]["tools"]).iter().map(|tool| &tool["toolSpec"]).collect()
            }
            Api::Responses => {
                tools.chain(list(&body["input"]).iter().flat_map(|item| list(&item["tools"]))).collect()
            }
            Api::Embeddings => Vec::new(),
        };
        definitions.into_iter().flat_map(|definition| Tool::read(definition, None)).collect()
    }

    pub(super) fn choice(&self) -> Choice<'_> {
        let config = field(&self.body, "toolConfig");
        let (gemini, bedrock) = (field(config, "functionCallingConfig"), &config["toolChoice"]);
        let choice = &self.body["tool_choice"];
        let names = [&choice["name"], &choice["function"]["name"], &bedrock["tool"]["name"]];
        if let Some(name) = names.into_iter().find_map(Value::as_str) {
            return Choice::Forced(vec![name]);
        }
        let mode =
            [choice, &choice["mode"], &choice["type"], &gemini["mode"]].into_iter().find_map(Value::as_str);
        let mode = mode.unwrap_or_default().to_ascii_lowercase();
        if among(&mode, "required any") || !bedrock["any"].is_null() {
            Choice::Forced(list(field(gemini, "allowedFunctionNames")).iter().map(text).collect())
        } else if mode == "none" {
            Choice::Never
        } else {
            Choice::Auto
        }
    }

    /// Returns the tool results in the history.
    pub(super) fn results(&self) -> Vec<&Value> {
        let history = ["messages", "contents", "input"].into_iter().flat_map(|name| list(&self.body[name]));
        let with_blocks =
            history.flat_map(|each| list(&each["content"]).iter().chain(list(&each["parts"])).chain([each]));
        let is_result = |value: &&Value| {
            value["role"] == "tool"
                || among(text(&value["type"]), "tool_result function_call_output custom_tool_call_output")
                || !value["toolResult"].is_null()
                || !field(value, "functionResponse").is_null()
        };
        with_blocks.filter(is_result).collect()
    }

    /// Returns the turn's call at `index`. Text `arguments` for a function become its first parameter.
    pub(super) fn call(&self, index: u64, tool: &Tool<'_>, arguments: &Value) -> ToolCall {
        let arguments = match (tool.schema, arguments) {
            (Some(schema), Value::String(_)) => {
                let first = schema["properties"].as_object().and_then(|properties| properties.keys().next());
                let name = schema["required"][0].as_str().or(first.map(String::as_str)).unwrap_or("input");
                json!({name: arguments})
            }
            (Some(_), Value::Null) => json!({}),
            (Some(_), _) | (None, Value::String(_)) => arguments.clone(),
            (None, _) => json!(arguments.to_string()),
        };
        let (name, namespace) = (tool.name.to_owned(), tool.namespace.map(str::to_owned));
        ToolCall { id: self.call_id(index, tool.name), name, namespace, arguments }
    }

    fn call_id(&self, index: u64, name: &str) -> String {
        const ALPHABET: &[u8] = b"0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
        let (lower_case, mixed_case) = (36, 62);
        let (prefix, length, letters) = match (self.api, self.vendor) {
            (Api::Messages, Vendor::Vertex) => ("toolu_vrtx_01".to_owned(), 22, mixed_case),
            (Api::Messages, _) => ("toolu_01".to_owned(), 22, mixed_case),
            (Api::Converse, _) => ("tooluse_".to_owned(), 22, mixed_case),
            (Api::Gemini, _) => (String::new(), 8, lower_case),
            (Api::Cohere, _) => (format!("{name}_"), 12, lower_case),
            (_, Vendor::Mistral) => (String::new(), 9, mixed_case),
            (_, Vendor::Groq) => (String::new(), 9, lower_case),
            (_, Vendor::DeepSeek) => (format!("call_{index:02}_"), 24, mixed_case),
            _ => ("call_".to_owned(), 24, mixed_case),
        };
        let drawn = (0..length).map(|position| draw(draw(self.nonce, index), position) % letters);
        let suffix = drawn.map(|letter| char::from(ALPHABET[usize::try_from(letter).unwrap_or_default()]));
        prefix.chars().chain(suffix).collect()
    }
}

impl<'a> Tool<'a> {
    /// Returns the tools of a definition: one, those of a namespace, or none for a hosted tool.
    fn read(definition: &'a Value, namespace: Option<&'a str>) -> Vec<Self> {
        let Some(name) = definition["name"].as_str() else { return Vec::new() };
        if definition["type"] == "namespace" {
            return list(&definition["tools"])
                .iter()
                .flat_map(|inner| Self::read(inner, Some(name)))
                .collect();
        }
        let json_schema = field(definition, "parametersJsonSchema");
        let candidates = [json_schema, &definition["input_schema"], &definition["inputSchema"]["json"]];
        let schema =
            candidates.into_iter().find(|schema| schema.is_object()).unwrap_or(&definition["parameters"]);
        let takes_text = definition["type"] == "custom" && schema.is_null();
        vec![Self { name, namespace, schema: (!takes_text).then_some(schema) }]
    }
}
