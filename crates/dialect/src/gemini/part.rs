//! The parts of which turns are made, on their way to Gemini.

use crate::openai::Source;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;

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
        function_response: Returned<'a>,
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
pub(super) struct Returned<'a> {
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
    pub(super) fn picture(source: Source<'a>) -> Self {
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
