//! Decodes the tool definitions and the tool choice of a Responses API request.

use crate::chat::request::builder::{Choice, Function, Tool};
use crate::clients::decode_target::Reader;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

pub(super) fn tool(written: &RawValue, reader: Reader) -> Result<Tool<'_>, Untranslatable> {
    #[derive(Deserialize)]
    struct Said<'a> {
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
    let Said { kind, name, description, parameters, strict } =
        serde_json::from_str(written.get()).map_err(unreadable)?;
    match (kind.as_str(), reader) {
        ("function", _) => {
            let parameters = parameters.map(Cow::Borrowed);
            Ok(Tool::function(Function { name, description, parameters, strict }, None))
        }
        (_, Reader::Gateway) => Ok(Tool::Foreign(written)),
        (_, Reader::OpenAi(_)) => Err(Untranslatable::Unsupported { field: "tools" }),
    }
}

pub(super) fn choice(written: &RawValue) -> Result<Choice<'_>, Untranslatable> {
    #[derive(Deserialize)]
    struct Only<'a> {
        #[serde(borrow)]
        name: Cow<'a, str>,
    }
    match written.get() {
        r#""auto""# => Ok(Choice::Word("auto")),
        r#""none""# => Ok(Choice::Word("none")),
        r#""required""# => Ok(Choice::Word("required")),
        other => serde_json::from_str::<Only<'_>>(other)
            .map(|only| Choice::only(only.name))
            .map_err(|_| Untranslatable::Unsupported { field: "tool_choice" }),
    }
}
