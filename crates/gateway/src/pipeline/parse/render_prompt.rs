//! Reads a request's `prompt` object, and substitutes its variables into a version's messages.

use crate::error::{ContentError, RequestError};
use quorate_catalog::{PromptMessage, PromptRole, PromptVersion, Segment};
use quorate_dialect::content::{Author, RequestEditor};
use quorate_dialect::wire::InvalidRequest;
use quorate_raw_json::RawValueBuf;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::{BTreeMap, HashMap};

const SHAPE: InvalidRequest = InvalidRequest::WrongType {
    field: "prompt",
    expected: "an object of id, optionally version or label, and variables",
};

/// The `prompt` object of the Responses API, with `label` besides.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct PromptReference {
    pub(super) id: String,
    version: Option<Value>,
    label: Option<String>,
    variables: Option<BTreeMap<String, RawValueBuf>>,
}

impl PromptReference {
    pub(super) fn read(field: &str) -> Result<Self, InvalidRequest> {
        serde_json::from_str(field).map_err(|_| SHAPE)
    }

    /// Takes LiteLLM's `prompt_id` and the fields that go with it. Its environments are labels here.
    pub(super) fn take_litellm_fields(
        editor: &mut RequestEditor<'_>,
    ) -> Result<Option<Self>, InvalidRequest> {
        fn take<T: DeserializeOwned>(
            editor: &mut RequestEditor<'_>,
            field: &'static str,
            expected: &'static str,
        ) -> Result<Option<T>, InvalidRequest> {
            let value = editor.take(field).map(|text| serde_json::from_str(&text));
            value.transpose().map_err(|_| InvalidRequest::WrongType { field, expected })
        }
        if editor.get("prompt_id").is_none() {
            return Ok(None);
        }
        if editor.get("prompt").is_some() {
            return Err(InvalidRequest::WrongType {
                field: "prompt_id",
                expected: "left out if prompt is given",
            });
        }
        let id = take(editor, "prompt_id", "a string")?.unwrap_or_default();
        let (field, expected) = ("prompt_version", "a number");
        let version: Option<Value> = take(editor, field, expected)?;
        if version.as_ref().is_some_and(|it| !it.is_number() && !it.is_string()) {
            return Err(InvalidRequest::WrongType { field, expected });
        }
        let label =
            take(editor, "prompt_label", "a string")?.or(take(editor, "prompt_environment", "a string")?);
        let variables = take(editor, "prompt_variables", "an object")?;
        Ok(Some(Self { id, label: label.filter(|_| version.is_none()), version, variables }))
    }

    /// Returns the version or label, if it names one.
    pub(super) fn selector(&self) -> Result<Option<String>, InvalidRequest> {
        match (&self.version, &self.label) {
            (Some(Value::Number(number)), None) => Ok(Some(number.to_string())),
            (Some(Value::String(text)), None) | (None, Some(text)) => Ok(Some(text.trim().to_owned())),
            (None, None) => Ok(None),
            (Some(_), _) => Err(SHAPE),
        }
    }

    /// Returns a variable's text. A number keeps the client's spelling.
    fn value(&self, name: &str) -> Result<Option<String>, ContentError> {
        let Some(raw) = self.variables.as_ref().and_then(|variables| variables.get(name)) else {
            return Ok(None);
        };
        match serde_json::from_str(raw.get()) {
            Ok(Value::Null) => Ok(None),
            Ok(Value::String(text)) => Ok(Some(text)),
            Ok(Value::Number(_) | Value::Bool(_)) => Ok(Some(raw.get().to_owned())),
            Ok(part) if part["type"] == "input_text" && part["text"].is_string() => {
                Ok(part["text"].as_str().map(str::to_owned))
            }
            Ok(Value::Array(_) | Value::Object(_)) | Err(_) => {
                Err(ContentError::InvalidVariable(name.to_owned()))
            }
        }
    }
}

/// Returns the version's messages. A value is copied as it is, and never searched for variables.
///
/// # Errors
/// A variable is missing or not text, or the messages would have more than `bytes_max`.
pub(super) fn render(
    version: &PromptVersion,
    reference: &PromptReference,
    bytes_max: usize,
) -> Result<Vec<(Author, String)>, RequestError> {
    let mut values = HashMap::new();
    for name in version.variables() {
        let value = reference.value(name)?.or_else(|| version.defaults.get(name).cloned());
        values.insert(name, value.ok_or_else(|| ContentError::MissingVariable(name.to_owned()))?);
    }
    let text_of = |segment| match segment {
        Segment::Text(text) => text,
        Segment::Variable(name) => values[name].as_str(),
    };
    let segments = version.messages.iter().flat_map(|message| message.content.segments());
    if segments.map(|segment| text_of(segment).len()).sum::<usize>() > bytes_max {
        return Err(RequestError::TooLarge(bytes_max));
    }
    let author = |message: &PromptMessage| match message.role {
        PromptRole::System => Author::System,
        PromptRole::User => Author::User,
        PromptRole::Assistant => Author::Assistant,
    };
    let messages = version
        .messages
        .iter()
        .map(|it| (author(it), it.content.segments().map(text_of).collect::<String>()));
    // Providers reject an empty message, which a variable with an empty default may leave.
    Ok(messages.filter(|(_, text)| !text.trim().is_empty()).collect())
}
