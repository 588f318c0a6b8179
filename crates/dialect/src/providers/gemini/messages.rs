//! Encodes messages for Gemini: a separate system prompt, alternating roles, and tool results in turns of
//! their own.

use super::thought_signature::UNSIGNED;
use crate::chat::request::decode_content_parts::{self, Source};
use crate::chat::request::full_decode::{self, Assistant, ToolResult, Turn};
use crate::wire::lazy_json_string::Text;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValueBuf;
use serde::Serialize;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The role of a turn. Tool results have the user role but need a turn of their own, or Gemini does not match
/// them to its calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Role {
    User,
    Model,
    #[serde(rename = "user")]
    Tools,
}

/// A turn: the consecutive content of one role.
#[derive(Debug, Serialize)]
pub(super) struct Content<'a> {
    role: Role,
    parts: Vec<Part<'a>>,
}

/// The encoded system prompt and messages of a request.
#[derive(Debug, Default)]
pub(super) struct Messages<'a> {
    pub(super) system: Vec<Part<'a>>,
    pub(super) contents: Vec<Content<'a>>,
    /// The fields that were dropped because Gemini does not support them.
    pub(super) ignored: BTreeSet<&'static str>,
    /// Tool names by call id.
    tool_names: BTreeMap<Cow<'a, str>, Cow<'a, str>>,
}

impl<'a> Messages<'a> {
    pub(super) fn of(turns: Vec<Turn<'a>>) -> Result<Self, Untranslatable> {
        let mut conversation = Self::default();
        turns.into_iter().try_for_each(|turn| conversation.add_turn(turn))?;
        Ok(conversation)
    }

    fn add_turn(&mut self, turn: Turn<'a>) -> Result<(), Untranslatable> {
        let (role, parts) = match turn {
            Turn::System(parts) => {
                let parts = self.parts(parts);
                self.system.extend(parts);
                return Ok(());
            }
            Turn::User(parts) => (Role::User, self.parts(parts)),
            Turn::Assistant(Assistant { reasoning, parts, calls }) => {
                let mut encoded = self.parts(parts);
                let signature = reasoning.signature.map(Cow::Owned);
                match encoded.last_mut() {
                    Some(Part::Text { thought_signature, .. }) if calls.is_empty() => {
                        *thought_signature = signature;
                    }
                    Some(_) | None => encoded.extend(self.calls(calls, signature)),
                }
                if !reasoning.details.is_empty() {
                    encoded.splice(..0, reasoning.details.into_iter().map(Part::SearchStep));
                }
                (Role::Model, encoded)
            }
            Turn::Tool(ToolResult { call, parts, is_error }) => {
                let response = if is_error { Response::Error } else { Response::Output };
                (Role::Tools, vec![self.result(call, parts, response)?])
            }
        };
        match self.contents.last_mut().filter(|last| last.role == role) {
            Some(last) => last.parts.extend(parts),
            None if parts.is_empty() => {}
            None => self.contents.push(Content { role, parts }),
        }
        Ok(())
    }

    /// Encodes the tool calls of one turn. The first one must have a thought signature.
    fn calls(&mut self, calls: Vec<full_decode::Call<'a>>, signature: Option<Cow<'a, str>>) -> Vec<Part<'a>> {
        let mut signature = signature.or(Some(UNSIGNED.into()));
        let signed = |call: full_decode::Call<'a>| {
            self.tool_names.insert(call.id.clone(), call.tool.name.clone());
            let function_call = Call { id: call.id, name: call.tool.name, args: call.arguments };
            Part::Call { function_call, thought_signature: signature.take() }
        };
        calls.into_iter().map(signed).collect()
    }

    fn result(
        &mut self,
        id: Cow<'a, str>,
        parts: Vec<decode_content_parts::Part<'a>>,
        response: impl FnOnce(String) -> Response,
    ) -> Result<Part<'a>, Untranslatable> {
        let name = self.tool_names.get(&id).cloned();
        let name = name.ok_or(Untranslatable::Unreadable { field: "messages.tool_call_id" })?;
        let (mut output, mut others) = (String::new(), Vec::new());
        for part in self.parts(parts) {
            match part {
                Part::Text { text, .. } => output.push_str(&text.decoded()),
                Part::Inline { .. }
                | Part::File { .. }
                | Part::Call { .. }
                | Part::Result { .. }
                | Part::SearchStep(_) => {
                    others.push(part);
                }
            }
        }
        let function_response = FunctionResponse { id, name, response: response(output), parts: others };
        Ok(Part::Result { function_response })
    }

    /// Encodes content parts. Omits empty text, which Gemini rejects.
    fn parts(&mut self, parts: Vec<decode_content_parts::Part<'a>>) -> Vec<Part<'a>> {
        parts.into_iter().filter_map(|part| self.part(part)).collect()
    }

    fn part(&mut self, part: decode_content_parts::Part<'a>) -> Option<Part<'a>> {
        match part {
            decode_content_parts::Part::Text(text) => {
                (!text.is_empty()).then_some(Part::Text { text, thought_signature: None })
            }
            decode_content_parts::Part::Image { source, .. } => Some(Part::image(source)),
            decode_content_parts::Part::Audio(source) => Some(source.into()),
            decode_content_parts::Part::File { source, name } => {
                self.ignored.extend(name.map(|_| "messages.content.file.filename"));
                Some(source.into())
            }
            decode_content_parts::Part::CacheMark(_) => None,
        }
    }
}

/// Media types by URL extension. Gemini must detect the type of any other URL.
const MEDIA_TYPES: [(&str, &str); 8] = [
    (".png", "image/png"),
    (".jpg", "image/jpeg"),
    (".jpeg", "image/jpeg"),
    (".webp", "image/webp"),
    (".heic", "image/heic"),
    (".heif", "image/heif"),
    (".gif", "image/gif"),
    (".pdf", "application/pdf"),
];

/// A content part.
#[derive(Debug, Serialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
pub(super) enum Part<'a> {
    Text {
        text: Text<'a>,
        #[serde(skip_serializing_if = "Option::is_none")]
        thought_signature: Option<Cow<'a, str>>,
    },
    Inline {
        inline_data: Inline<'a>,
    },
    File {
        file_data: File<'a>,
    },
    Call {
        function_call: Call<'a>,
        #[serde(skip_serializing_if = "Option::is_none")]
        thought_signature: Option<Cow<'a, str>>,
    },
    Result {
        function_response: FunctionResponse<'a>,
    },
    /// A `toolCall` or `toolResponse` of an earlier response.
    SearchStep(RawValueBuf),
}

/// Inline media, encoded as base64.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Inline<'a> {
    mime_type: Cow<'a, str>,
    data: Cow<'a, str>,
}

/// Media referenced by URL.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct File<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    mime_type: Option<&'static str>,
    file_uri: Cow<'a, str>,
}

/// A tool call made by the model.
#[derive(Debug, Serialize)]
pub(super) struct Call<'a> {
    pub(super) id: Cow<'a, str>,
    pub(super) name: Cow<'a, str>,
    pub(super) args: RawValueBuf,
}

/// The result of a tool call.
#[derive(Debug, Serialize)]
pub(super) struct FunctionResponse<'a> {
    pub(super) id: Cow<'a, str>,
    pub(super) name: Cow<'a, str>,
    pub(super) response: Response,
    /// The parts of the result that are not text.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) parts: Vec<Part<'a>>,
}

/// A tool's output or error, under the key that Google's models expect.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Response {
    Output(String),
    Error(String),
}

impl<'a> Part<'a> {
    /// Encodes an image, with an image media type even if its URL shows none. The cost bound assumes an
    /// image, and Gemini would otherwise accept a document or a video at that URL.
    pub(super) fn image(source: Source<'a>) -> Self {
        let mut part = Self::from(source);
        if let Self::File { file_data } = &mut part {
            file_data.mime_type.get_or_insert("image/jpeg");
        }
        part
    }
}

impl<'a> From<Source<'a>> for Part<'a> {
    fn from(source: Source<'a>) -> Self {
        match source {
            Source::Inline { media_type, bytes } => {
                Self::Inline { inline_data: Inline { mime_type: media_type, data: bytes } }
            }
            Source::Url(url) => Self::File { file_data: File { mime_type: media_type(&url), file_uri: url } },
        }
    }
}

fn media_type(url: &str) -> Option<&'static str> {
    let path = url.split(['?', '#']).next().unwrap_or_default().to_ascii_lowercase();
    MEDIA_TYPES.iter().find(|(extension, _)| path.ends_with(extension)).map(|(_, media_type)| *media_type)
}
