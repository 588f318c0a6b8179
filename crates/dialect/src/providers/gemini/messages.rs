//! Encodes messages for Gemini: a separate system prompt, alternating roles, and tool results in turns of
//! their own.

use super::thought_signature::{ExtraContent, UNSIGNED};
use crate::chat::request::content_parts::{self, Source};
use crate::chat::request::parsed::{self, Turn};
use crate::wire::request_error::Untranslatable;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::mem;

/// Who speaks. Results are told by the person, but never in one turn with anything else: Gemini would not know them for an answer to its calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Speaker {
    User,
    Model,
    #[serde(rename = "user")]
    Tools,
}

/// What one of them says before another one does.
#[derive(Debug, Serialize)]
pub(super) struct Content<'a> {
    role: Speaker,
    parts: Vec<Part<'a>>,
}

/// All that was said.
#[derive(Debug, Default)]
pub(super) struct Messages<'a> {
    pub(super) system: Vec<Part<'a>>,
    pub(super) contents: Vec<Content<'a>>,
    /// Fields that Gemini has no word for.
    pub(super) ignored: BTreeSet<&'static str>,
    /// The names of tools, by the ids of their calls.
    called: BTreeMap<Cow<'a, str>, Cow<'a, str>>,
}

impl<'a> Messages<'a> {
    pub(super) fn of(turns: Vec<Turn<'a>>) -> Result<Self, Untranslatable> {
        let mut conversation = Self::default();
        turns.into_iter().try_for_each(|turn| conversation.hear(turn))?;
        if conversation.contents.is_empty() {
            // Somebody has to say something.
            let parts = mem::take(&mut conversation.system);
            conversation.contents.push(Content { role: Speaker::User, parts });
        }
        Ok(conversation)
    }

    fn hear(&mut self, turn: Turn<'a>) -> Result<(), Untranslatable> {
        let (role, parts) = match turn {
            Turn::System(parts) => {
                let parts = self.parts(parts);
                self.system.extend(parts);
                return Ok(());
            }
            Turn::User(parts) => (Speaker::User, self.parts(parts)),
            Turn::Assistant { thoughts, parts, calls, extra } => {
                // What another provider's model thought, and signed.
                self.ignore_if(!thoughts.is_empty(), "messages.thinking_blocks");
                let mut said = self.parts(parts);
                if let Some(Part::Text { thought_signature, .. }) = said.last_mut() {
                    *thought_signature = extra.and_then(ExtraContent::signature);
                }
                said.extend(self.calls(calls));
                (Speaker::Model, said)
            }
            Turn::Tool { call, parts, is_error } => {
                let response = if is_error { Response::Error } else { Response::Output };
                (Speaker::Tools, vec![self.result(call, parts, response)?])
            }
        };
        match self.contents.last_mut().filter(|last| last.role == role) {
            Some(last) => last.parts.extend(parts),
            None if parts.is_empty() => {}
            None => self.contents.push(Content { role, parts }),
        }
        Ok(())
    }

    /// The calls of one turn, of which the first has to be signed.
    fn calls(&mut self, calls: Vec<parsed::Call<'a>>) -> Vec<Part<'a>> {
        let mut unsigned = Some(UNSIGNED.into());
        let signed = |call: parsed::Call<'a>| {
            self.called.insert(call.id.clone(), call.name.clone());
            let thought_signature = call.extra.and_then(ExtraContent::signature).or(unsigned.take());
            let function_call = Call { id: call.id, name: call.name, args: call.arguments };
            Part::Call { function_call, thought_signature }
        };
        calls.into_iter().map(signed).collect()
    }

    fn result(
        &mut self,
        id: Cow<'a, str>,
        parts: Vec<content_parts::Part<'a>>,
        response: impl FnOnce(String) -> Response,
    ) -> Result<Part<'a>, Untranslatable> {
        let name = self.called.get(&id).cloned();
        let name = name.ok_or(Untranslatable::Unreadable { field: "messages.tool_call_id" })?;
        let (mut output, mut others) = (String::new(), Vec::new());
        for part in self.parts(parts) {
            match part {
                Part::Text { text, .. } => output.push_str(&text),
                Part::Inline { .. } | Part::File { .. } | Part::Call { .. } | Part::Result { .. } => {
                    others.push(part);
                }
            }
        }
        let function_response = FunctionResponse { id, name, response: response(output), parts: others };
        Ok(Part::Result { function_response })
    }

    /// The parts of a message. Texts that say nothing are left out: Gemini refuses them.
    fn parts(&mut self, parts: Vec<content_parts::Part<'a>>) -> Vec<Part<'a>> {
        let says = |part: &content_parts::Part<'_>| !matches!(part, content_parts::Part::Text { text, .. } if text.is_empty());
        parts.into_iter().filter(says).map(|part| self.part(part)).collect()
    }

    fn part(&mut self, part: content_parts::Part<'a>) -> Part<'a> {
        match part {
            content_parts::Part::Text { text, cache } => {
                self.ignore_if(cache.is_some(), "messages.content.cache_control");
                Part::Text { text, thought_signature: None }
            }
            content_parts::Part::Image(source) => Part::image(source),
            content_parts::Part::Audio(source) => source.into(),
            content_parts::Part::File { source, name } => {
                self.ignore_if(name.is_some(), "messages.content.file.filename");
                source.into()
            }
        }
    }

    fn ignore_if(&mut self, is_said: bool, field: &'static str) {
        if is_said {
            self.ignored.insert(field);
        }
    }
}

/// Media that are told by the end of an address. What is at others, Gemini has to find out.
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

/// One part.
#[derive(Debug, Serialize)]
#[serde(untagged, rename_all_fields = "camelCase")]
pub(super) enum Part<'a> {
    Text {
        text: Cow<'a, str>,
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
}

/// Bytes in base64.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Inline<'a> {
    mime_type: Cow<'a, str>,
    data: Cow<'a, str>,
}

/// Something at an address.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct File<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    mime_type: Option<&'static str>,
    file_uri: Cow<'a, str>,
}

/// A tool that the model called.
#[derive(Debug, Serialize)]
pub(super) struct Call<'a> {
    pub(super) id: Cow<'a, str>,
    pub(super) name: Cow<'a, str>,
    pub(super) args: Box<RawValue>,
}

/// What a tool gave back.
#[derive(Debug, Serialize)]
pub(super) struct FunctionResponse<'a> {
    pub(super) id: Cow<'a, str>,
    pub(super) name: Cow<'a, str>,
    pub(super) response: Response,
    /// What of it is no text.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) parts: Vec<Part<'a>>,
}

/// The names under which Google's models look for either.
#[derive(Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Response {
    Output(String),
    Error(String),
}

impl<'a> Part<'a> {
    /// What is bounded as a picture is said to be one, also where its address does not tell which kind: Gemini would take a document or a film there.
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
    MEDIA_TYPES.iter().find(|(end, _)| path.ends_with(end)).map(|(_, media_type)| *media_type)
}
