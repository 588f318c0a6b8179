//! Finds the images and documents that a request names by URL, and puts their bytes in their place.

use crate::wire::editable_json::Json;
use crate::wire::google_field_names::GOOGLE_FILES_URL;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;

const PDF: &str = "application/pdf";
/// The types that are recognised by the bytes at an offset. Object stores often declare a wrong type, or none.
const SIGNATURES: [(usize, &[u8], &str); 5] = [
    (0, b"\x89PNG", "image/png"),
    (0, b"\xFF\xD8\xFF", "image/jpeg"),
    (0, b"GIF8", "image/gif"),
    (8, b"WEBPVP8", "image/webp"),
    (0, b"%PDF-", PDF),
];
/// The fields of messages and parts that hold further parts, in any API.
const CONTAINERS: [&str; 6] =
    ["content", "output", "parts", "source", "functionResponse", "function_response"];
/// Where a part of any API has its URL.
const URL_PATHS: [(&[&str], Shape); 11] = [
    (&["image_url", "url"], Shape::OpenAiImage),
    (&["image_url"], Shape::OpenAiImage),
    (&["file", "file_data"], Shape::ChatFile),
    (&["document_url"], Shape::DocumentUrl),
    (&["file_url"], Shape::ResponsesFile),
    (&["file_data"], Shape::ResponsesFile),
    (&["source", "url"], Shape::Anthropic),
    (&["fileData", "fileUri"], Shape::Gemini),
    (&["fileData", "file_uri"], Shape::Gemini),
    (&["file_data", "fileUri"], Shape::Gemini),
    (&["file_data", "file_uri"], Shape::Gemini),
];

/// A part's URL. It has no `Debug`, because a signed URL is a secret.
pub struct MediaLink {
    /// The URL as the client wrote it.
    pub url: String,
    is_image: bool,
    path: &'static [&'static str],
    shape: Shape,
}

/// The content at a URL.
pub struct Media {
    media_type: String,
    bytes: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    OpenAiImage,
    ChatFile,
    DocumentUrl,
    ResponsesFile,
    Anthropic,
    Gemini,
}

impl Media {
    /// Determines the type of some content. Returns `None` if it is empty, or binary and of no known type.
    #[must_use]
    pub fn new(bytes: Vec<u8>, content_type: &str) -> Option<Self> {
        let signed = SIGNATURES.iter().find(|(at, mark, _)| bytes.get(*at..at + mark.len()) == Some(mark));
        let declared = content_type.split(';').next()?.trim().to_ascii_lowercase();
        let is_usable = declared.contains('/')
            && !declared.ends_with("/octet-stream")
            && declared.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/+-.".contains(&byte));
        let media_type = match signed {
            _ if bytes.is_empty() => return None,
            Some((.., media_type)) => (*media_type).to_owned(),
            None if is_usable => declared,
            None => str::from_utf8(&bytes).map(|_| "text/plain".to_owned()).ok()?,
        };
        Some(Self { media_type, bytes })
    }

    /// Returns the most bytes that it adds to a request: as base64, or as text with JSON's escapes.
    #[must_use]
    pub fn inline_len(&self) -> usize {
        let escaped = |byte| match byte {
            b'"' | b'\\' | b'\n' | b'\r' | b'\t' => 2,
            ..b' ' => 6,
            _ => 1,
        };
        self.text().map_or(0, |text| text.bytes().map(escaped).sum()).max(self.bytes.len().div_ceil(3) * 4)
    }

    /// Checks whether it can replace a link. Clients also send PDFs as images, but a web page there is a mistake.
    #[must_use]
    pub fn fits(&self, link: &MediaLink) -> bool {
        !link.is_image || self.media_type.starts_with("image/") || self.media_type == PDF
    }

    fn text(&self) -> Option<&str> {
        self.media_type.starts_with("text/").then(|| str::from_utf8(&self.bytes).ok())?
    }

    /// Returns a JSON string with the base64 after a prefix.
    fn encoded<'a>(&self, prefix: &str) -> Json<'a> {
        Json::literal(format!("\"{prefix}{}\"", STANDARD.encode(&self.bytes)))
    }

    fn data_url<'a>(&self) -> Json<'a> {
        self.encoded(&format!("data:{};base64,", self.media_type))
    }
}

/// Returns the links of a chat request in any client's format. The body must have been decoded before.
#[must_use]
pub fn media_links(body: &[u8]) -> Vec<MediaLink> {
    let mut links = Vec::new();
    for_each_link(&mut Json::of(body), &mut |_, link| links.push(link));
    links
}

/// Replaces each of [`media_links`] with the content at the same position of `contents`.
#[must_use]
pub fn inline_media(body: &Bytes, contents: &[&Media]) -> Bytes {
    let (mut request, mut contents) = (Json::of(body), contents.iter());
    for_each_link(&mut request, &mut |part, link| {
        if let Some(media) = contents.next() {
            inline(part, &link, media);
        }
    });
    request.edited().unwrap_or_else(|| body.clone())
}

type Visitor<'v> = &'v mut dyn FnMut(&mut Json<'_>, MediaLink);

fn for_each_link(request: &mut Json<'_>, visit: Visitor<'_>) {
    for name in ["messages", "input", "contents"] {
        request.get(name).into_iter().for_each(|conversation| walk(conversation, visit));
    }
}

fn walk(value: &mut Json<'_>, visit: Visitor<'_>) {
    if value.is_list() {
        return value.items().for_each(|item| walk(item, visit));
    }
    if let Some(link) = link_of(value) {
        return visit(value, link);
    }
    for name in CONTAINERS {
        value.get(name).into_iter().for_each(|inner| walk(inner, visit));
    }
}

fn link_of(part: &mut Json<'_>) -> Option<MediaLink> {
    URL_PATHS.into_iter().find_map(|(path, shape)| {
        let text = part.at(path)?.text()?;
        let (scheme, _) = text.trim_start().split_once(':')?;
        let is_link = ["http", "https"].iter().any(|it| it.eq_ignore_ascii_case(scheme));
        // Only Google can read the files that it stores.
        let url = (is_link && !text.starts_with(GOOGLE_FILES_URL)).then(|| text.into_owned())?;
        Some(MediaLink {
            url,
            is_image: shape == Shape::OpenAiImage || part.is("type", "image"),
            path,
            shape,
        })
    })
}

fn inline(part: &mut Json<'_>, link: &MediaLink, media: &Media) {
    let (media_type, is_pdf) = (Json::string(&media.media_type), media.media_type == PDF);
    match link.shape {
        Shape::OpenAiImage if is_pdf => {
            part.remove("image_url");
            part.remove("detail");
            if part.is("type", "input_image") {
                part.set("type", Json::string("input_file"));
                set_file(part, media);
            } else {
                let mut file = Json::object([]);
                set_file(&mut file, media);
                part.set("type", Json::string("file"));
                part.set("file", file);
            }
        }
        Shape::OpenAiImage | Shape::DocumentUrl => {
            part.at(link.path).into_iter().for_each(|url| *url = media.data_url());
        }
        Shape::ChatFile => part.get("file").into_iter().for_each(|file| set_file(file, media)),
        Shape::ResponsesFile => set_file(part, media),
        Shape::Anthropic => {
            let (kind, media_type, data) = match media.text() {
                Some(text) => ("text", Json::string("text/plain"), Json::string(text)),
                None => ("base64", media_type, media.encoded("")),
            };
            let source = [("type", Json::string(kind)), ("media_type", media_type), ("data", data)];
            part.set("source", Json::object(source));
            if is_pdf {
                part.set("type", Json::string("document"));
            }
        }
        Shape::Gemini => {
            part.remove(link.path[0]);
            part.set("inlineData", Json::object([("mimeType", media_type), ("data", media.encoded(""))]));
        }
    }
}

/// OpenAI requires a name beside a file's data.
fn set_file(file: &mut Json<'_>, media: &Media) {
    file.remove("file_url");
    file.set("file_data", media.data_url());
    if file.get("filename").is_none() {
        file.set("filename", Json::string(if media.media_type == PDF { "document.pdf" } else { "document" }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_content_decides_the_type_before_the_header_does() {
        let of = |bytes: &[u8], header| Media::new(bytes.to_vec(), header).map(|it| it.media_type);
        assert_eq!(of(b"\xFF\xD8\xFF", "image/png").unwrap(), "image/jpeg");
        assert_eq!(of(b"a,b", "Text/CSV; charset=utf-8").unwrap(), "text/csv");
        assert_eq!(of(b"a,b", "text/\"csv").unwrap(), "text/plain");
        assert_eq!([of(b"\xFF", "binary/octet-stream"), of(b"", "image/png")], [None, None]);
    }

    #[test]
    fn a_tools_result_has_links_but_its_arguments_and_text_have_none() {
        let body = br#"{"messages":[{"content":[{"type":"text","text":"https://a"},
            {"type":"tool_use","input":{"image_url":"https://b"}},{"image_url":"data:,"},
            {"type":"tool_result","content":[{"type":"image","source":{"url":"HTTPS:\/\/c"}}]}]}]}"#;
        assert_eq!(media_links(body).into_iter().map(|link| link.url).collect::<Vec<_>>(), ["HTTPS://c"]);
    }
}
