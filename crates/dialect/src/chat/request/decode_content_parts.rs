//! Decodes a message's content into parts: text, images, audio, files and cache marks.

use crate::wire::json_scan::borrowed_value::Node;
use crate::wire::json_scan::string_value;
use crate::wire::lazy_json_string::Text;
use crate::wire::normalise_base64;
use crate::wire::request_error::Untranslatable;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// The media types outside `text/` whose files are text.
const TEXT_TYPES: [&str; 5] =
    ["application/json", "application/xml", "application/yaml", "application/x-yaml", "application/csv"];

/// One part of a message's content.
#[derive(Debug)]
pub(crate) enum Part<'a> {
    Text(Text<'a>),
    Image {
        source: Source<'a>,
        /// OpenAI's resolution setting, unless it is the default.
        detail: Option<&'a RawValue>,
    },
    Audio(Source<'a>),
    File {
        source: Source<'a>,
        name: Option<Cow<'a, str>>,
    },
    /// Anthropic's `cache_control`: the provider may cache the prompt up to here.
    CacheMark(&'a RawValue),
}

/// The location of a part's data.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Source<'a> {
    /// In the request, encoded as standard base64.
    Inline { media_type: Cow<'a, str>, bytes: Cow<'a, str> },
    /// At a URL that the provider fetches.
    Url(Cow<'a, str>),
}

impl<'a> Part<'a> {
    pub(crate) fn text(text: impl Into<Text<'a>>) -> Self {
        Self::Text(text.into())
    }

    /// Returns `None` if the URL is not [valid](Source::is_valid).
    pub(super) fn image(url: Cow<'a, str>, detail: Option<&'a RawValue>) -> Option<Self> {
        let detail = detail.filter(|detail| detail.get() != r#""auto""#);
        Some(Self::Image { source: Source::of(url)?, detail })
    }

    pub(crate) const fn is_cache_mark(&self) -> bool {
        matches!(self, Self::CacheMark(_))
    }

    pub(crate) const fn is_media(&self) -> bool {
        matches!(self, Self::Image { .. } | Self::Audio(_) | Self::File { .. })
    }

    /// Checks whether the part has content. Several providers reject blank text.
    pub(crate) fn is_visible(&self) -> bool {
        self.is_media() || matches!(self, Self::Text(text) if !text.is_blank())
    }
}

impl<'a> Source<'a> {
    /// Parses a URL. A data URL (RFC 2397) becomes inline data, and must be base64.
    pub(super) fn of(url: Cow<'a, str>) -> Option<Self> {
        let Some(rest) = url.strip_prefix("data:") else { return Some(Self::Url(url)) };
        let (media_type, data) = split_base64(rest)?;
        let (media_type, start) = (media_type.to_ascii_lowercase(), url.len() - data.len());
        let bytes = match url {
            Cow::Borrowed(url) => Cow::Borrowed(&url[start..]),
            Cow::Owned(url) => Cow::Owned(url[start..].to_owned()),
        };
        // A common misspelling, which Anthropic rejects.
        let media_type = if media_type == "image/jpg" { "image/jpeg".into() } else { media_type.into() };
        Some(Self::Inline { media_type, bytes: normalise_base64::standard(bytes) })
    }

    /// Checks whether [`Self::of`] accepts a URL.
    pub(super) fn is_valid(url: &str) -> bool {
        url.strip_prefix("data:").is_none_or(|rest| split_base64(rest).is_some())
    }

    /// Returns the URL. Inline data becomes a data URL.
    pub(crate) fn into_url(self) -> Cow<'a, str> {
        match self {
            Self::Inline { media_type, bytes } => format!("data:{media_type};base64,{bytes}").into(),
            Self::Url(url) => url,
        }
    }

    /// Returns the content of an inline text file, without a byte order mark.
    pub(crate) fn as_text(&self) -> Option<String> {
        let Self::Inline { media_type, bytes } = self else { return None };
        let is_text = media_type.starts_with("text/") || TEXT_TYPES.contains(&&**media_type);
        let text = String::from_utf8(is_text.then(|| normalise_base64::decode(bytes))??).ok()?;
        Some(text.strip_prefix('\u{feff}').map(str::to_owned).unwrap_or(text))
    }
}

/// Splits what follows `data:` into the media type and the data, if that is base64.
fn split_base64(url: &str) -> Option<(&str, &str)> {
    let (head, data) = url.split_once(',')?;
    Some((head.strip_suffix(";base64")?.split(';').next()?, data))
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
    /// Mistral's form of a file at a URL.
    #[serde(borrow, default)]
    document_url: Option<&'a RawValue>,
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

/// Decodes `content`, a string or a list of parts. Adds untranslated fields to `ignored`.
pub(super) fn parts_of<'a>(
    root: Node<'a>,
    content: &'a RawValue,
    ignored: &mut BTreeSet<String>,
) -> Result<Vec<Part<'a>>, Untranslatable> {
    if let Some(text) = Text::of(content) {
        return Ok(vec![Part::Text(text)]);
    }
    let unreadable = |_| Untranslatable::Unreadable { field: "messages.content" };
    let values: Option<Vec<&RawValue>> = root.decode_inner(content).map_err(unreadable)?;
    let mut parts = Vec::new();
    for value in values.unwrap_or_default() {
        if let Some(text) = Text::of(value) {
            parts.push(Part::Text(text));
            continue;
        }
        let wire: WirePart<'_> = root.decode_inner(value).map_err(unreadable)?;
        let mark = wire.cache_control.map(Part::CacheMark);
        parts.extend(part_of(wire, ignored)?.into_iter().chain(mark));
    }
    Ok(parts)
}

fn part_of<'a>(
    part: WirePart<'a>,
    ignored: &mut BTreeSet<String>,
) -> Result<Option<Part<'a>>, Untranslatable> {
    let decoded = match &*part.kind.and_then(string_value).unwrap_or_default() {
        "text" | "input_text" | "output_text" => part.text.and_then(Text::of).map(Part::Text),
        "refusal" => part.refusal.and_then(Text::of).map(Part::Text),
        "image_url" | "input_image" => part.image_url.and_then(image_of),
        "input_audio" => part.input_audio.map(audio_of),
        "file" => part.file.as_ref().and_then(file_of),
        "document_url" => file_of(&WireFile { file_data: part.document_url, filename: None }),
        // Mistral's earlier reasoning, which no other provider reads.
        "thinking" => {
            ignored.insert("messages.content.thinking".to_owned());
            return Ok(None);
        }
        _ => return Err(Untranslatable::Unsupported { field: "messages.content" }),
    };
    decoded.map(Some).ok_or(Untranslatable::Unreadable { field: "messages.content" })
}

fn image_of(value: &RawValue) -> Option<Part<'_>> {
    let WireImage { url, detail } = match string_value(value) {
        Some(url) => WireImage { url, detail: None },
        None => serde_json::from_str(value.get()).ok()?,
    };
    Part::image(url, detail)
}

fn audio_of(audio: WireAudio<'_>) -> Part<'_> {
    let media_type = format!("audio/{}", audio.format).into();
    Part::Audio(Source::Inline { media_type, bytes: normalise_base64::standard(audio.data) })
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

    #[test]
    fn a_text_file_is_decoded_without_its_byte_order_mark() {
        let text = |url: &'static str| Source::of(url.into()).unwrap().as_text();
        assert_eq!(text("data:text/csv;charset=utf-8;base64,77u_aGk").as_deref(), Some("hi"));
        assert_eq!(text("data:application/pdf;base64,aGk="), None);
    }
}
