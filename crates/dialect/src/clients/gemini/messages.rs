//! Decodes the `contents` and the system instruction of a Gemini API request.
//!
//! Tool calls need no id in this API. A result without one belongs to the first call of its name that has no
//! result yet.

use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::clients::decode_target::DecodeTarget;
use crate::wire::json_scan::string_value;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

const PARTS: &str = "contents.parts";

#[derive(Deserialize)]
struct InputContent<'a> {
    #[serde(default)]
    role: Option<String>,
    #[serde(borrow, default)]
    parts: Vec<&'a RawValue>,
}

/// A content part of any type.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct InputPart<'a> {
    #[serde(borrow, default)]
    text: Option<&'a RawValue>,
    #[serde(default)]
    thought: bool,
    #[serde(borrow, default, alias = "inline_data")]
    inline_data: Option<InlineData<'a>>,
    #[serde(default, alias = "file_data")]
    file_data: Option<FileData>,
    #[serde(borrow, default, alias = "function_call")]
    function_call: Option<FunctionCall<'a>>,
    #[serde(borrow, default, alias = "function_response")]
    function_response: Option<FunctionResponse<'a>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct InlineData<'a> {
    #[serde(alias = "mime_type")]
    mime_type: String,
    #[serde(borrow)]
    data: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct FileData {
    #[serde(default, alias = "mime_type")]
    mime_type: String,
    #[serde(alias = "file_uri")]
    file_uri: String,
}

#[derive(Deserialize)]
struct FunctionCall<'a> {
    #[serde(default)]
    id: Option<String>,
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow, default)]
    args: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct FunctionResponse<'a> {
    #[serde(default)]
    id: Option<String>,
    #[serde(borrow)]
    name: Cow<'a, str>,
    #[serde(borrow, default)]
    response: Option<&'a RawValue>,
    /// Additional parts of the result, such as images.
    #[serde(borrow, default)]
    parts: Option<Vec<&'a RawValue>>,
}

impl InputPart<'_> {
    const fn has_media(&self) -> bool {
        self.inline_data.is_some() || self.file_data.is_some()
    }

    /// Returns whether the part has several types at once, of which only one would count towards the cost
    /// bound.
    fn is_ambiguous(&self) -> bool {
        let (call, result) = (self.function_call.is_some(), self.function_response.is_some());
        let kinds = [self.text.is_some(), self.inline_data.is_some(), self.file_data.is_some(), call, result];
        let is_costly = self.has_media() || result;
        is_costly && kinds.into_iter().filter(|is_set| *is_set).count() > 1
    }
}

/// Decodes the system prompt into a system message.
pub(super) fn decode_system(input: &RawValue, target: DecodeTarget) -> Result<Message<'_>, Untranslatable> {
    let unreadable = |_| Untranslatable::Unreadable { field: "systemInstruction" };
    let input: InputContent<'_> = serde_json::from_str(input.get()).map_err(unreadable)?;
    let parts = input.parts.into_iter().map(|raw| part(raw, parse_part(raw)?, target));
    let content = Content::of(parts.collect::<Result<_, _>>()?);
    Ok(Message { role: "system", content, ..Message::default() })
}

/// A decoder for `contents`. It tracks the tool calls that have no result yet.
pub(super) struct MessageDecoder<'m, 'a> {
    target: DecodeTarget,
    messages: &'m mut Vec<Message<'a>>,
    pending_calls: Vec<(Cow<'a, str>, String)>,
    n_calls: usize,
}

impl<'m, 'a> MessageDecoder<'m, 'a> {
    pub(super) const fn new(target: DecodeTarget, messages: &'m mut Vec<Message<'a>>) -> Self {
        Self { target, messages, pending_calls: Vec::new(), n_calls: 0 }
    }

    pub(super) fn decode(&mut self, contents: &'a RawValue) -> Result<(), Untranslatable> {
        let unreadable = |_| Untranslatable::Unreadable { field: "contents" };
        let contents: Vec<InputContent<'a>> = serde_json::from_str(contents.get()).map_err(unreadable)?;
        contents.into_iter().try_for_each(|input| match input.role.as_deref() {
            Some("model") => self.decode_model_turn(input.parts),
            Some("user" | "function") | None => self.decode_user_turn(input.parts),
            Some(_) => Err(Untranslatable::Unreadable { field: "contents.role" }),
        })
    }

    fn decode_model_turn(&mut self, parts: Vec<&'a RawValue>) -> Result<(), Untranslatable> {
        let (mut content_parts, mut tool_calls) = (Vec::new(), Vec::new());
        for raw in parts {
            match parse_part(raw)? {
                // Earlier thinking is dropped. A Gemini provider still receives it in the native request.
                thought @ InputPart { thought: true, function_response: None, .. }
                    if !thought.has_media() || self.target != DecodeTarget::Gateway => {}
                InputPart { function_call: Some(call), .. } => tool_calls.push(self.call(call)),
                other => content_parts.push(part(raw, other, self.target)?),
            }
        }
        let content = Content::of(content_parts);
        self.messages.push(Message { role: "assistant", content, tool_calls, ..Message::default() });
        Ok(())
    }

    fn call(&mut self, FunctionCall { id, name, args }: FunctionCall<'a>) -> Call<'a> {
        let id = id.unwrap_or_else(|| format!("call_{}", self.n_calls));
        self.n_calls += 1;
        self.pending_calls.push((name.clone(), id.clone()));
        Call::new(id.into(), name, args.map_or("{}", RawValue::get).into())
    }

    fn decode_user_turn(&mut self, parts: Vec<&'a RawValue>) -> Result<(), Untranslatable> {
        let mut content_parts = Vec::new();
        for raw in parts {
            match parse_part(raw)? {
                InputPart { function_response: Some(result), .. } => {
                    // OpenAI's tool results hold only text, so other parts move to a user message.
                    for raw in result.parts.iter().flatten() {
                        content_parts.push(part(raw, parse_part(raw)?, self.target)?);
                    }
                    self.result(result)?;
                }
                other => content_parts.push(part(raw, other, self.target)?),
            }
        }
        if !content_parts.is_empty() {
            self.messages.push(Message {
                role: "user",
                content: Content::of(content_parts),
                ..Message::default()
            });
        }
        Ok(())
    }

    fn result(
        &mut self,
        FunctionResponse { id, name, response, .. }: FunctionResponse<'a>,
    ) -> Result<(), Untranslatable> {
        let is_matching_call =
            |call: &(Cow<'_, str>, String)| id.as_ref().map_or(call.0 == name, |id| *id == call.1);
        let index = self.pending_calls.iter().position(is_matching_call);
        let index = index.ok_or(Untranslatable::Unreadable { field: "contents.parts.functionResponse" })?;
        let (_, id) = self.pending_calls.remove(index);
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

fn parse_part(raw: &RawValue) -> Result<InputPart<'_>, Untranslatable> {
    let input = serde_json::from_str::<InputPart<'_>>(raw.get()).ok();
    input.filter(|input| !input.is_ambiguous()).ok_or(Untranslatable::Unreadable { field: PARTS })
}

fn part<'a>(
    raw: &'a RawValue,
    input: InputPart<'a>,
    target: DecodeTarget,
) -> Result<Part<'a>, Untranslatable> {
    let known = match input {
        InputPart { text: Some(text), .. } => Some(Part::text(text)),
        InputPart { inline_data: Some(InlineData { mime_type, data }), .. } => string_value(data)
            .and_then(|bytes| media(&mime_type, format!("data:{mime_type};base64,{bytes}"), target)),
        InputPart { file_data: Some(FileData { mime_type, file_uri }), .. } => {
            media(&mime_type, file_uri, target)
        }
        _ => None,
    };
    match (known, target) {
        (Some(part), _) => Ok(part),
        (None, DecodeTarget::Gateway) => Ok(Part::Native(raw)),
        (None, DecodeTarget::OpenAi(_)) => Err(Untranslatable::Unsupported { field: PARTS }),
    }
}

/// Converts an image or a document. Providers of OpenAI's dialect fetch only images by URL.
fn media<'a>(mime_type: &str, url: String, target: DecodeTarget) -> Option<Part<'a>> {
    if mime_type.starts_with("image/") {
        return Some(Part::ImageUrl { image_url: ImageUrl { url: url.into(), detail: None } });
    }
    let is_document = ["application/", "text/"].iter().any(|kind| mime_type.starts_with(kind));
    let is_known = is_document && (target == DecodeTarget::Gateway || url.starts_with("data:"));
    is_known.then(|| Part::File { file: File { filename: "file".into(), file_data: url.into() } })
}
