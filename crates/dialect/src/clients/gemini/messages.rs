//! Decodes the `contents` and the system instruction of a Gemini API request.
//!
//! Tool calls need no id in this API. A result without one belongs to the first call of its name that has no
//! result yet.

use crate::chat::request::builder::{Call, Content, File, ImageUrl, Message, Part};
use crate::chat::sealed_reasoning_state::is_token;
use crate::clients::unsupported_fields::Losses;
use crate::providers::gemini::thought_signature::UNSIGNED;
use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::string_value;
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::{RawValue, to_raw_value};
use serde::Deserialize;
use serde_json::json;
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
    #[serde(default, alias = "thought_signature")]
    thought_signature: Option<String>,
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

/// A decoder for the system instruction and `contents`.
#[derive(Default)]
pub(super) struct MessageDecoder<'a> {
    /// The request.
    root: Node<'a>,
    pub(super) messages: Vec<Message<'a>>,
    pub(super) losses: Losses,
    /// The name and id of each call that has no result yet.
    pending_calls: Vec<(Cow<'a, str>, String)>,
    n_calls: usize,
}

impl<'a> MessageDecoder<'a> {
    pub(super) fn new(root: Node<'a>) -> Self {
        Self { root, ..Self::default() }
    }

    pub(super) fn system(&mut self, input: &'a RawValue) -> Result<(), Untranslatable> {
        let unreadable = |_| Untranslatable::Unreadable { field: "systemInstruction" };
        let input: InputContent<'_> = self.root.decode_inner(input).map_err(unreadable)?;
        let content = Content::of(self.parts(input.parts)?);
        self.messages.push(Message { role: "system", content, ..Message::default() });
        Ok(())
    }

    pub(super) fn contents(&mut self, contents: &'a RawValue) -> Result<(), Untranslatable> {
        let unreadable = |_| Untranslatable::Unreadable { field: "contents" };
        let contents: Vec<InputContent<'a>> = self.root.decode_inner(contents).map_err(unreadable)?;
        contents.into_iter().try_for_each(|input| match input.role.as_deref() {
            Some("model") => self.decode_model_turn(input.parts),
            Some("user" | "function") | None => self.decode_user_turn(input.parts),
            Some(_) => Err(Untranslatable::Unreadable { field: "contents.role" }),
        })
    }

    fn decode_model_turn(&mut self, parts: Vec<&'a RawValue>) -> Result<(), Untranslatable> {
        let (mut message, mut content_parts) =
            (Message { role: "assistant", ..Message::default() }, Vec::new());
        for raw in parts {
            let input = self.parse_part(raw)?;
            match input.thought_signature.as_deref() {
                Some(token) if is_token(token) => message.add_reasoning_token(token),
                // Only Gemini reads its own signatures, and it receives the native request.
                other => self.losses.ignore_if(other.is_some_and(|it| it != UNSIGNED), "thoughtSignature"),
            }
            match input {
                thought @ InputPart { thought: true, function_response: None, .. }
                    if !thought.has_media() => {}
                InputPart { function_call: Some(call), .. } => message.tool_calls.push(self.call(call)),
                InputPart { text: Some(text), .. } if text.get() == r#""""# => {}
                other => content_parts.push(self.part(raw, other)),
            }
        }
        self.messages.push(Message { content: Content::of(content_parts), ..message });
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
            match self.parse_part(raw)? {
                InputPart { function_response: Some(mut result), .. } => {
                    content_parts.extend(self.parts(result.parts.take().unwrap_or_default())?);
                    self.result(result);
                }
                other => content_parts.push(self.part(raw, other)),
            }
        }
        if !content_parts.is_empty() {
            let content = Content::of(content_parts);
            self.messages.push(Message { role: "user", content, ..Message::default() });
        }
        Ok(())
    }

    fn result(&mut self, FunctionResponse { id, name, response, .. }: FunctionResponse<'a>) {
        let by_id = self.pending_calls.iter().position(|call| id.as_ref() == Some(&call.1));
        let index = by_id.or_else(|| self.pending_calls.iter().position(|call| call.0 == name));
        let id = index.map(|index| self.pending_calls.remove(index).1).or(id).unwrap_or_default();
        let content = Content::Text(response.map_or("{}", RawValue::get).into());
        self.messages.push(Message {
            role: "tool",
            content,
            tool_call_id: Some(id.into()),
            ..Message::default()
        });
    }

    fn parts(&mut self, parts: Vec<&'a RawValue>) -> Result<Vec<Part<'a>>, Untranslatable> {
        parts.into_iter().map(|raw| Ok(self.part(raw, self.parse_part(raw)?))).collect()
    }

    fn part(&mut self, raw: &'a RawValue, input: InputPart<'a>) -> Part<'a> {
        let known = match input {
            InputPart { text: Some(text), .. } => Text::of(text).map(Part::text),
            InputPart { inline_data: Some(InlineData { mime_type, data }), .. } => string_value(data)
                .and_then(|bytes| {
                    audio(&mime_type, &bytes)
                        .or_else(|| media(&mime_type, format!("data:{mime_type};base64,{bytes}")))
                }),
            InputPart { file_data: Some(FileData { mime_type, file_uri }), .. } => {
                // Only Google reads its buckets and uploaded files.
                let is_googles = !file_uri.starts_with("http")
                    || file_uri.contains("//generativelanguage.googleapis.com/");
                self.losses.reject_if(is_googles, "contents.parts.fileData");
                media(&mime_type, file_uri)
            }
            _ => None,
        };
        known.unwrap_or_else(|| self.losses.native_part(raw, PARTS))
    }

    fn parse_part(&self, raw: &'a RawValue) -> Result<InputPart<'a>, Untranslatable> {
        let input = self.root.decode_inner::<InputPart<'_>>(raw).ok();
        input.filter(|input| !input.is_ambiguous()).ok_or(Untranslatable::Unreadable { field: PARTS })
    }
}

/// Converts an audio clip in one of the two formats of chat completions.
fn audio<'a>(mime_type: &str, data: &str) -> Option<Part<'a>> {
    let format = match mime_type.strip_prefix("audio/")? {
        "mp3" | "mpeg" => "mp3",
        "wav" | "wave" | "x-wav" => "wav",
        _ => return None,
    };
    Some(Part::InputAudio {
        input_audio: Cow::Owned(to_raw_value(&json!({ "data": data, "format": format })).ok()?),
    })
}

/// Converts an image or a document.
fn media<'a>(mime_type: &str, url: String) -> Option<Part<'a>> {
    if mime_type.starts_with("image/") {
        return Some(Part::image(ImageUrl { url: url.into(), detail: None }));
    }
    let is_document = ["application/", "text/"].iter().any(|kind| mime_type.starts_with(kind));
    is_document.then(|| Part::file(File { filename: None, file_data: url.into() }))
}
