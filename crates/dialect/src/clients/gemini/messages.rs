//! Decodes the `contents` and the system instruction of a Gemini API request.
//!
//! Tool calls need no id in this API. A result without one belongs to the first call of its name that has no
//! result yet.

use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::clients::decode_target::DecodeTarget;
use crate::wire::json::string_value;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

const PARTS: &str = "contents.parts";

#[derive(Deserialize)]
struct Said<'a> {
    #[serde(default)]
    role: Option<String>,
    #[serde(borrow, default)]
    parts: Vec<&'a RawValue>,
}

/// A part, of whichever kind.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Written<'a> {
    #[serde(borrow, default)]
    text: Option<&'a RawValue>,
    #[serde(default)]
    thought: bool,
    #[serde(borrow, default, alias = "inline_data")]
    inline_data: Option<Inline<'a>>,
    #[serde(default, alias = "file_data")]
    file_data: Option<AtAddress>,
    #[serde(borrow, default, alias = "function_call")]
    function_call: Option<Called<'a>>,
    #[serde(borrow, default, alias = "function_response")]
    function_response: Option<Returned<'a>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Inline<'a> {
    #[serde(alias = "mime_type")]
    mime_type: String,
    #[serde(borrow)]
    data: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct AtAddress {
    #[serde(default, alias = "mime_type")]
    mime_type: String,
    #[serde(alias = "file_uri")]
    file_uri: String,
}

#[derive(Deserialize)]
struct Called<'a> {
    #[serde(default)]
    id: Option<String>,
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow, default)]
    args: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Returned<'a> {
    #[serde(default)]
    id: Option<String>,
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow, default)]
    response: Option<&'a RawValue>,
    /// What it shows besides.
    #[serde(borrow, default)]
    parts: Option<Vec<&'a RawValue>>,
}

impl Written<'_> {
    const fn has_media(&self) -> bool {
        self.inline_data.is_some() || self.file_data.is_some()
    }

    /// Whether it is several things at once, of which one alone would be bounded.
    fn is_ambiguous(&self) -> bool {
        let (call, result) = (self.function_call.is_some(), self.function_response.is_some());
        let kinds = [self.text.is_some(), self.inline_data.is_some(), self.file_data.is_some(), call, result];
        let is_costly = self.has_media() || result;
        is_costly && kinds.into_iter().filter(|is| *is).count() > 1
    }
}

/// What the system says, as a message.
pub(super) fn decode_system(said: &RawValue, reader: DecodeTarget) -> Result<Message<'_>, Untranslatable> {
    let unreadable = |_| Untranslatable::Unreadable { field: "systemInstruction" };
    let said: Said<'_> = serde_json::from_str(said.get()).map_err(unreadable)?;
    let parts = said.parts.into_iter().map(|raw| part(raw, read(raw)?, reader));
    let content = Content::of(parts.collect::<Result<_, _>>()?);
    Ok(Message { role: "system", content, ..Message::default() })
}

/// What was said, and which calls have no result yet.
pub(super) struct MessageDecoder<'m, 'a> {
    reader: DecodeTarget,
    messages: &'m mut Vec<Message<'a>>,
    open_calls: Vec<(Cow<'a, str>, String)>,
    n_calls: usize,
}

impl<'m, 'a> MessageDecoder<'m, 'a> {
    pub(super) const fn new(reader: DecodeTarget, messages: &'m mut Vec<Message<'a>>) -> Self {
        Self { reader, messages, open_calls: Vec::new(), n_calls: 0 }
    }

    pub(super) fn decode(&mut self, contents: &'a RawValue) -> Result<(), Untranslatable> {
        let unreadable = |_| Untranslatable::Unreadable { field: "contents" };
        let contents: Vec<Said<'a>> = serde_json::from_str(contents.get()).map_err(unreadable)?;
        contents.into_iter().try_for_each(|said| match said.role.as_deref() {
            Some("model") => self.hear_model(said.parts),
            Some("user" | "function") | None => self.hear_user(said.parts),
            Some(_) => Err(Untranslatable::Unreadable { field: "contents.role" }),
        })
    }

    fn hear_model(&mut self, parts: Vec<&'a RawValue>) -> Result<(), Untranslatable> {
        let (mut said, mut tool_calls) = (Vec::new(), Vec::new());
        for raw in parts {
            match read(raw)? {
                // What a model thought it thinks anew, unless the provider is the same: then it gets all of this as it is.
                thought @ Written { thought: true, function_response: None, .. }
                    if !thought.has_media() || self.reader != DecodeTarget::Gateway => {}
                Written { function_call: Some(call), .. } => tool_calls.push(self.call(call)),
                other => said.push(part(raw, other, self.reader)?),
            }
        }
        let content = Content::of(said);
        self.messages.push(Message { role: "assistant", content, tool_calls, ..Message::default() });
        Ok(())
    }

    fn call(&mut self, Called { id, name, args }: Called<'a>) -> Call<'a> {
        let id = id.unwrap_or_else(|| format!("call_{}", self.n_calls));
        self.n_calls += 1;
        self.open_calls.push((name.clone(), id.clone()));
        Call::new(id.into(), name, args.map_or("{}", RawValue::get).into())
    }

    fn hear_user(&mut self, parts: Vec<&'a RawValue>) -> Result<(), Untranslatable> {
        let mut said = Vec::new();
        for raw in parts {
            match read(raw)? {
                Written { function_response: Some(result), .. } => {
                    // Tools of OpenAI's dialect answer in text: what else they show is shown by the person.
                    for raw in result.parts.iter().flatten() {
                        said.push(part(raw, read(raw)?, self.reader)?);
                    }
                    self.result(result)?;
                }
                other => said.push(part(raw, other, self.reader)?),
            }
        }
        if !said.is_empty() {
            self.messages.push(Message { role: "user", content: Content::of(said), ..Message::default() });
        }
        Ok(())
    }

    fn result(&mut self, Returned { id, name, response, .. }: Returned<'a>) -> Result<(), Untranslatable> {
        let is_its_call =
            |call: &(Cow<'_, str>, String)| id.as_ref().map_or(call.0 == name, |id| *id == call.1);
        let place = self.open_calls.iter().position(is_its_call);
        let place = place.ok_or(Untranslatable::Unreadable { field: "contents.parts.functionResponse" })?;
        let (_, id) = self.open_calls.remove(place);
        let content = Content::Owned(response.map_or("{}", RawValue::get).into());
        self.messages.push(Message {
            role: "tool",
            content,
            tool_call_id: Some(id.into()),
            ..Message::default()
        });
        Ok(())
    }
}

fn read(raw: &RawValue) -> Result<Written<'_>, Untranslatable> {
    let written = serde_json::from_str::<Written<'_>>(raw.get()).ok();
    written.filter(|written| !written.is_ambiguous()).ok_or(Untranslatable::Unreadable { field: PARTS })
}

fn part<'a>(
    raw: &'a RawValue,
    written: Written<'a>,
    reader: DecodeTarget,
) -> Result<Part<'a>, Untranslatable> {
    let known = match written {
        Written { text: Some(text), .. } => Some(Part::text(text)),
        Written { inline_data: Some(Inline { mime_type, data }), .. } => string_value(data)
            .and_then(|bytes| media(&mime_type, format!("data:{mime_type};base64,{bytes}"), reader)),
        Written { file_data: Some(AtAddress { mime_type, file_uri }), .. } => {
            media(&mime_type, file_uri, reader)
        }
        _ => None,
    };
    match (known, reader) {
        (Some(part), _) => Ok(part),
        (None, DecodeTarget::Gateway) => Ok(Part::Native(raw)),
        (None, DecodeTarget::OpenAi(_)) => Err(Untranslatable::Unsupported { field: PARTS }),
    }
}

/// Pictures and documents. Providers of OpenAI's dialect look up the former alone.
fn media<'a>(mime_type: &str, url: String, reader: DecodeTarget) -> Option<Part<'a>> {
    if mime_type.starts_with("image/") {
        return Some(Part::ImageUrl { image_url: ImageUrl { url: url.into(), detail: None } });
    }
    let is_document = ["application/", "text/"].iter().any(|kind| mime_type.starts_with(kind));
    let is_known = is_document && (reader == DecodeTarget::Gateway || url.starts_with("data:"));
    is_known.then(|| Part::File { file: File { filename: "file".into(), file_data: url.into() } })
}
