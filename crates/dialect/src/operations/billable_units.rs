//! Measures a non-chat request in the units that providers bill for it.

use crate::api_and_operation_enums::operation::Operation;
use crate::wire::json_scan::string_value;
use crate::wire::multipart::Form;
use crate::wire::request_error::InvalidRequest;
use quorate_raw_json::RawValue;
use serde::Deserialize;
use std::borrow::Cow;

/// The fields in which compatible providers take the number of images.
const IMAGE_COUNTS: [&str; 3] = ["n", "num_images", "batch_size"];

/// The frames of a GIF whose request has no `frame_count`.
const GIF_FRAMES: u32 = 9;
/// Cohere splits a document into chunks of this many tokens, query included.
const CHUNK_TOKENS: u64 = 500;

/// The part of a chunk that is assumed to be left beside a long query.
const CHUNK_TOKENS_MIN: u64 = 100;

/// One search unit covers this many chunks.
const CHUNKS_PER_SEARCH: u64 = 100;

/// The most tokens that a reranker's template adds to a query and a document.
const PAIR_OVERHEAD: u64 = 96;

/// The size of a non-chat request's input or output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// Embeddings or moderation: input tokens and no output.
    Input,
    /// Image generation, edits or variations.
    Images {
        /// The number of images to generate.
        count: u32,
        /// The number of uploaded images.
        uploads: u64,
        /// The bytes of the request, without uploads.
        text_bytes: u64,
    },
    /// Text to speech.
    Speech {
        /// The characters to speak.
        characters: u32,
        /// Their bytes, multiplied by how much slower than normal they are spoken.
        slowed_bytes: u64,
        /// The bytes of the request.
        text_bytes: u64,
    },
    /// Transcription or translation.
    Transcription {
        /// The number of files, uploaded or linked.
        uploads: u64,
        /// Their bytes, or `u64::MAX` if one is linked, so that its size is unknown.
        audio_bytes: u64,
        /// The bytes of the request, without uploads.
        text_bytes: u64,
    },
    /// Ranking of documents.
    Rerank {
        /// The most search units.
        searches: u32,
        /// The most tokens. The query is billed once for each document.
        tokens: u64,
    },
}

/// The fields that decide the size of a JSON request.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields<'a> {
    #[serde(borrow)]
    n: Option<&'a RawValue>,
    #[serde(borrow)]
    num_images: Option<&'a RawValue>,
    #[serde(borrow)]
    batch_size: Option<&'a RawValue>,
    #[serde(borrow)]
    frame_count: Option<&'a RawValue>,
    #[serde(borrow)]
    output_format: Option<&'a RawValue>,
    #[serde(borrow)]
    input: Option<&'a RawValue>,
    #[serde(borrow)]
    speed: Option<&'a RawValue>,
    #[serde(borrow)]
    query: Option<&'a RawValue>,
    #[serde(borrow, alias = "texts")]
    documents: Option<&'a RawValue>,
}

impl Workload {
    /// Measures a request with a JSON body.
    pub(super) fn of_json(operation: Operation, body: &str) -> Result<Self, InvalidRequest> {
        if !matches!(operation, Operation::Images | Operation::Speech | Operation::Rerank) {
            return Ok(Self::Input);
        }
        let fields: Fields<'_> = serde_json::from_str(body)
            .map_err(|error| InvalidRequest::NotJson { reason: error.to_string() })?;
        let text_bytes = body.len() as u64;
        if operation == Operation::Images {
            let counts = [fields.n, fields.num_images, fields.batch_size].map(|count| count.map(number_text));
            let format = fields.output_format.and_then(string_value);
            let frames = frames(format.as_deref(), fields.frame_count.map(number_text))?;
            return Ok(Self::Images {
                count: image_count(counts)?.saturating_mul(frames),
                uploads: 0,
                text_bytes,
            });
        }
        Ok(if operation == Operation::Speech { fields.speech(text_bytes) } else { fields.rerank(text_bytes) })
    }

    /// Measures a request with a multipart body of `body_bytes`.
    pub(super) fn of_form(
        operation: Operation,
        form: &Form,
        body_bytes: u64,
    ) -> Result<Self, InvalidRequest> {
        let uploads = form.files().count() as u64;
        let upload_bytes: u64 = form.files().map(|file| file.content.len() as u64).sum();
        let text_bytes = body_bytes.saturating_sub(upload_bytes);
        if matches!(operation, Operation::Transcriptions | Operation::Translations) {
            let has_field = |field| !matches!(form.text(field), Ok(None | Some("")));
            let is_linked = uploads == 0 || ["url", "file_url", "file_id"].into_iter().any(has_field);
            let (uploads, audio_bytes) =
                if is_linked { (uploads + 1, u64::MAX) } else { (uploads, upload_bytes) };
            return Ok(Self::Transcription { uploads, audio_bytes, text_bytes });
        }
        let [n, num_images, batch_size] = IMAGE_COUNTS.map(|field| form.text(field));
        let frames = frames(form.text("output_format")?, form.text("frame_count")?)?;
        let count = image_count([n?, num_images?, batch_size?])?.saturating_mul(frames);
        // A linked image, as in `images[][image_url]`, is billed like an uploaded one.
        let links = form.names().filter(|name| memchr::memmem::find(name, b"image_url").is_some()).count();
        Ok(Self::Images { count, uploads: uploads + links as u64, text_bytes })
    }
}

impl Fields<'_> {
    fn speech(&self, text_bytes: u64) -> Workload {
        let input = self.input.map_or("", RawValue::get);
        let text = serde_json::from_str(input).map_or(Cow::Borrowed(input), Cow::Owned);
        let speed = self.speed.and_then(|speed| number_text(speed).parse::<f64>().ok());
        // No provider speaks slower than a quarter of the normal speed.
        let slowed_bytes = (text.len() as f64 / speed.unwrap_or(1.0).clamp(0.25, 1.0)).ceil() as u64;
        let characters = u32::try_from(text.chars().count()).unwrap_or(u32::MAX);
        Workload::Speech { characters, slowed_bytes, text_bytes }
    }

    /// Counts a token for each byte.
    fn rerank(&self, text_bytes: u64) -> Workload {
        let bytes = |value: &RawValue| value.get().len() as u64;
        let documents =
            self.documents.and_then(|list| serde_json::from_str::<Vec<&RawValue>>(list.get()).ok());
        let documents = documents.unwrap_or_default();
        let query = self.query.map_or(0, bytes);
        let room = CHUNK_TOKENS.saturating_sub(query).max(CHUNK_TOKENS_MIN);
        let chunks: u64 = documents.iter().map(|document| bytes(document).div_ceil(room)).sum();
        let searches = u32::try_from(chunks.div_ceil(CHUNKS_PER_SEARCH).max(1)).unwrap_or(u32::MAX);
        let repeated = (query + PAIR_OVERHEAD).saturating_mul(documents.len() as u64);
        Workload::Rerank { searches, tokens: text_bytes.saturating_add(repeated) }
    }
}

/// Returns the text of a number. Some providers also accept one in quotes.
fn number_text(value: &RawValue) -> &str {
    value.get().trim_matches('"')
}

/// Returns the largest of the [`IMAGE_COUNTS`], and at least 1.
fn image_count(counts: [Option<&str>; 3]) -> Result<u32, InvalidRequest> {
    IMAGE_COUNTS
        .into_iter()
        .zip(counts)
        .try_fold(1, |largest: u32, (field, count)| Ok(largest.max(whole_number(field, count)?.unwrap_or(1))))
}

/// Returns the frames of each image, all of which the model generates.
fn frames(format: Option<&str>, frame_count: Option<&str>) -> Result<u32, InvalidRequest> {
    let is_animated = format.is_some_and(|format| format.trim().eq_ignore_ascii_case("gif"));
    Ok(if is_animated { whole_number("frame_count", frame_count)?.unwrap_or(GIF_FRAMES).max(1) } else { 1 })
}

fn whole_number(field: &'static str, text: Option<&str>) -> Result<Option<u32>, InvalidRequest> {
    let text = text.map(str::trim).filter(|text| !text.is_empty());
    let number = text.map(|text| text.trim_suffix(".0").parse()).transpose();
    number.map_err(|_| InvalidRequest::WrongType { field, expected: "a whole number" })
}

/// Checks whether an `output_format` asks for a vector image.
pub(super) fn is_svg(format: &str) -> bool {
    format.trim().eq_ignore_ascii_case("svg")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn images_are_counted_under_each_providers_field() {
        let count = |body| match Workload::of_json(Operation::Images, body) {
            Ok(Workload::Images { count, .. }) => Some(count),
            Ok(_) | Err(_) => None,
        };
        assert_eq!(count(r#"{"n":null}"#), Some(1));
        assert_eq!(count(r#"{"n":3.0}"#), Some(3));
        assert_eq!(count(r#"{"n":1,"batch_size":"4"}"#), Some(4));
        assert_eq!(count(r#"{"n":"many"}"#), None);
        assert_eq!(count(r#"{"num_images":1,"num_images":9}"#), None);
    }

    #[test]
    fn speech_is_measured_in_characters_however_they_are_escaped() {
        let body = r#"{"input":"Grüße\n","speed":0.5}"#;
        let expected = Workload::Speech { characters: 6, slowed_bytes: 16, text_bytes: body.len() as u64 };
        assert_eq!(Workload::of_json(Operation::Speech, body), Ok(expected));
    }

    #[test]
    fn long_or_many_documents_take_more_search_units() {
        let searches = |n: usize, bytes: usize| {
            let body = json!({"query": "tides", "documents": vec!["x".repeat(bytes); n]}).to_string();
            let Ok(Workload::Rerank { searches, .. }) = Workload::of_json(Operation::Rerank, &body) else {
                panic!("not a rerank request");
            };
            searches
        };
        assert_eq!(
            [searches(0, 0), searches(100, 400), searches(101, 400), searches(100, 600)],
            [1, 1, 2, 2]
        );
    }
}
