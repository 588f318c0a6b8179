//! Reads the inputs of an OpenAI embeddings request and writes its response, for providers of other dialects.

use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;

const BASE64_ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

#[derive(Deserialize)]
#[serde(untagged)]
enum Input {
    One(String),
    Several(Vec<String>),
}

/// The request fields that determine how the response is encoded.
#[derive(Deserialize)]
struct ResponseOptions<'a> {
    #[serde(borrow)]
    model: Cow<'a, str>,
    #[serde(default)]
    encoding_format: Option<String>,
}

#[derive(Serialize)]
struct List<'a, U> {
    object: &'static str,
    data: Vec<Vector<'a>>,
    model: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<U>,
}

#[derive(Serialize)]
struct Vector<'a> {
    object: &'static str,
    index: u64,
    embedding: EncodedVector<'a>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum EncodedVector<'a> {
    Numbers(&'a RawValue),
    Base64(String),
}

/// Removes the input texts from a request. Also consumes `encoding_format`, which [`build_response`] applies.
///
/// # Errors
/// The input is missing, consists of token ids, which are specific to OpenAI, or has more than `n_max` texts.
pub(crate) fn take_texts(rest: &mut ObjectReader<'_>, n_max: usize) -> Result<Vec<String>, Untranslatable> {
    rest.take::<&RawValue>("encoding_format")?;
    let unsupported = Untranslatable::Unsupported { field: "input" };
    match rest.take("input").map_err(|_| unsupported)? {
        None => Err(Untranslatable::Unreadable { field: "input" }),
        Some(Input::One(text)) => Ok(vec![text]),
        Some(Input::Several(texts)) if texts.len() > n_max => Err(unsupported),
        Some(Input::Several(texts)) => Ok(texts),
    }
}

/// Builds the response from vectors, each a JSON array of numbers, in the encoding that `request` selects.
/// Returns `None` if parsing fails.
pub(crate) fn build_response<'a>(
    request: &[u8],
    vectors: impl IntoIterator<Item = &'a RawValue>,
    usage: Option<impl Serialize>,
) -> Option<Bytes> {
    let options: ResponseOptions<'_> = serde_json::from_slice(request).ok()?;
    let is_base64 = options.encoding_format.as_deref() == Some("base64");
    let encode = |values: &'a RawValue| {
        if is_base64 {
            encode_base64(values).map(EncodedVector::Base64)
        } else {
            Some(EncodedVector::Numbers(values))
        }
    };
    let vector = |(index, values)| Some(Vector { object: "embedding", index, embedding: encode(values)? });
    let data = (0..).zip(vectors).map(vector).collect::<Option<_>>()?;
    serde_json::to_vec(&List { object: "list", data, model: &options.model, usage }).ok().map(Bytes::from)
}

/// Encodes a vector as little-endian 32-bit floats in base64.
fn encode_base64(values: &RawValue) -> Option<String> {
    let values: Vec<f32> = serde_json::from_str(values.get()).ok()?;
    let bytes: Vec<u8> = values.into_iter().flat_map(f32::to_le_bytes).collect();
    let mut text = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for triple in bytes.chunks(3) {
        let group = triple.iter().fold(0_usize, |group, byte| group << 8 | usize::from(*byte));
        let group = group << (8 * (3 - triple.len()));
        let digits = [18, 12, 6, 0].map(|shift| char::from(BASE64_ALPHABET[group >> shift & 63]));
        text.extend(&digits[..=triple.len()]);
        text.extend(&['='; 2][triple.len() - 1..]);
    }
    Some(text)
}
