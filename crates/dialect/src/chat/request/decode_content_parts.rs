//! Decodes a message's content into parts: text, images, audio and files.

use crate::wire::json_scan::string_value;
use crate::wire::request_error::Untranslatable;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// One part of a message's content.
#[derive(Debug)]
pub(crate) enum Part<'a> {
    Text {
        text: Cow<'a, str>,
        /// Anthropic's `cache_control` breakpoint.
        cache: Option<&'a RawValue>,
    },
    Image(Source<'a>),
    Audio(Source<'a>),
    File {
        source: Source<'a>,
        name: Option<Cow<'a, str>>,
    },
}

/// The location of a part's data.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Source<'a> {
    /// In the request, encoded as base64.
    Inline { media_type: Cow<'a, str>, bytes: Cow<'a, str> },
    /// At a URL that the provider fetches.
    Url(Cow<'a, str>),
}

impl<'a> Part<'a> {
    pub(crate) const fn text(text: Cow<'a, str>) -> Self {
        Self::Text { text, cache: None }
    }
}

impl<'a> Source<'a> {
    /// Parses a URL. A data URL (RFC 2397) becomes inline data, and must be base64.
    fn of(url: Cow<'a, str>) -> Option<Self> {
        let Some(rest) = url.strip_prefix("data:") else { return Some(Self::Url(url)) };
        let at = url.len() - rest.len();
        let (head, _) = rest.split_once(',')?;
        let media_type = head.strip_suffix(";base64")?;
        let (media_type, bytes) = (at..at + media_type.len(), at + head.len() + 1..url.len());
        Some(match url {
            Cow::Borrowed(url) => {
                Self::Inline { media_type: url[media_type].into(), bytes: url[bytes].into() }
            }
            Cow::Owned(url) => Self::Inline {
                media_type: url[media_type].to_owned().into(),
                bytes: url[bytes].to_owned().into(),
            },
        })
    }
}

#[derive(Deserialize)]
struct WirePart<'a> {
    #[serde(borrow, rename = "type", default)]
    kind: Option<&'a RawValue>,
    #[serde(borrow, default)]
    text: Option<&'a RawValue>,
    #[serde(borrow, default)]
    refusal: Option<&'a RawValue>,
    #[serde(borrow, default)]
    image_url: Option<&'a RawValue>,
    #[serde(borrow, default)]
    input_audio: Option<WireAudio<'a>>,
    #[serde(borrow, default)]
    file: Option<WireFile<'a>>,
    #[serde(borrow, default)]
    cache_control: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct WireImage<'a> {
    #[serde(borrow)]
    url: Cow<'a, str>,
    #[serde(borrow, default)]
    detail: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct WireAudio<'a> {
    #[serde(borrow)]
    data: Cow<'a, str>,
    #[serde(borrow)]
    format: Cow<'a, str>,
}

#[derive(Deserialize)]
struct WireFile<'a> {
    #[serde(borrow, default)]
    file_data: Option<&'a RawValue>,
    #[serde(borrow, default)]
    filename: Option<&'a RawValue>,
}

/// Decodes `content`, a string or a list of parts. Adds untranslated fields to `unknown_fields`.
pub(super) fn parts_of<'a>(
    content: &'a RawValue,
    unknown_fields: &mut BTreeSet<String>,
) -> Result<Vec<Part<'a>>, Untranslatable> {
    if let Some(text) = string_value(content) {
        return Ok(vec![Part::text(text)]);
    }
    let unreadable = |_| Untranslatable::Unreadable { field: "messages.content" };
    let parts: Option<Vec<&RawValue>> = serde_json::from_str(content.get()).map_err(unreadable)?;
    parts.unwrap_or_default().into_iter().map(|part| part_of(part, unknown_fields)).collect()
}

fn part_of<'a>(
    value: &'a RawValue,
    unknown_fields: &mut BTreeSet<String>,
) -> Result<Part<'a>, Untranslatable> {
    if let Some(text) = string_value(value) {
        return Ok(Part::text(text));
    }
    let unreadable = || Untranslatable::Unreadable { field: "messages.content" };
    let part: WirePart<'_> = serde_json::from_str(value.get()).map_err(|_| unreadable())?;
    let kind = part.kind.and_then(string_value).unwrap_or_default();
    if !kind.ends_with("text") && part.cache_control.is_some() {
        unknown_fields.insert("messages.content.cache_control".to_owned());
    }
    let decoded = match &*kind {
        "text" | "input_text" | "output_text" => {
            part.text.and_then(string_value).map(|text| Part::Text { text, cache: part.cache_control })
        }
        "refusal" => part.refusal.and_then(string_value).map(Part::text),
        "image_url" | "input_image" => {
            part.image_url.and_then(|image| image_of(image, unknown_fields)).map(Part::Image)
        }
        "input_audio" => part.input_audio.map(audio_of),
        "file" => part.file.as_ref().and_then(file_of),
        _ => return Err(Untranslatable::Unsupported { field: "messages.content" }),
    };
    decoded.ok_or_else(unreadable)
}

fn image_of<'a>(value: &'a RawValue, unknown_fields: &mut BTreeSet<String>) -> Option<Source<'a>> {
    if let Some(url) = string_value(value) {
        return Source::of(url);
    }
    let WireImage { url, detail } = serde_json::from_str(value.get()).ok()?;
    // Other dialects have no `detail` setting; their providers choose the resolution.
    let has_detail = detail.is_some_and(|detail| detail.get() != r#""auto""#);
    unknown_fields.extend(has_detail.then(|| "messages.content.image_url.detail".to_owned()));
    Source::of(url)
}

fn audio_of(audio: WireAudio<'_>) -> Part<'_> {
    let media_type = format!("audio/{}", audio.format).into();
    Part::Audio(Source::Inline { media_type, bytes: audio.data })
}

/// Decodes an inline or linked file. A file id is valid only at its provider and cannot be translated.
fn file_of<'a>(file: &WireFile<'a>) -> Option<Part<'a>> {
    let source = Source::of(file.file_data.and_then(string_value)?)?;
    Some(Part::File { source, name: file.filename.and_then(string_value) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_urls_become_inline_data() {
        let of = |url: &'static str| Source::of(url.into());
        let inline = Source::Inline { media_type: "image/png".into(), bytes: "aGk=".into() };
        assert_eq!(of("data:image/png;base64,aGk="), Some(inline));
        assert_eq!(of("https://a/b.png"), Some(Source::Url("https://a/b.png".into())));
        assert_eq!(of("data:text/plain,hi"), None, "it is not in base64");
        assert_eq!(of("data:"), None);
    }
}
