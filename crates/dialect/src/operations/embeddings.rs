//! Reads the inputs of an OpenAI embeddings request and writes its response, for providers of other dialects.

use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::Untranslatable;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::borrow::Cow;

const DIGITS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

#[derive(Deserialize)]
#[serde(untagged)]
enum Input {
    One(String),
    Several(Vec<String>),
}

/// What of a request decides how its answer is written.
#[derive(Deserialize)]
struct Asked<'a> {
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
    embedding: Written<'a>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Written<'a> {
    Numbers(&'a RawValue),
    Base64(String),
}

/// Takes the texts out of a request, and the form of their vectors, which is for [`build_response`].
///
/// # Errors
/// Its inputs are tokens, which are OpenAI's, or more than the provider takes at once.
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

/// The answer with these vectors, each a list of numbers, written as the request wants them; `None` if that cannot be read.
pub(crate) fn build_response<'a>(
    request: &[u8],
    vectors: impl IntoIterator<Item = &'a RawValue>,
    usage: Option<impl Serialize>,
) -> Option<Bytes> {
    let asked: Asked<'_> = serde_json::from_slice(request).ok()?;
    let is_base64 = asked.encoding_format.as_deref() == Some("base64");
    let written = |values: &'a RawValue| {
        if is_base64 { packed(values).map(Written::Base64) } else { Some(Written::Numbers(values)) }
    };
    let vector = |(index, values)| Some(Vector { object: "embedding", index, embedding: written(values)? });
    let data = (0..).zip(vectors).map(vector).collect::<Option<_>>()?;
    serde_json::to_vec(&List { object: "list", data, model: &asked.model, usage }).ok().map(Bytes::from)
}

/// Numbers of 32 bits, the least byte first, in base64.
fn packed(values: &RawValue) -> Option<String> {
    let values: Vec<f32> = serde_json::from_str(values.get()).ok()?;
    let bytes: Vec<u8> = values.into_iter().flat_map(f32::to_le_bytes).collect();
    let mut text = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for three in bytes.chunks(3) {
        let group = three.iter().fold(0_usize, |group, byte| group << 8 | usize::from(*byte));
        let group = group << (8 * (3 - three.len()));
        let digits = [18, 12, 6, 0].map(|shift| char::from(DIGITS[group >> shift & 63]));
        text.extend(&digits[..=three.len()]);
        text.extend(&['='; 2][three.len() - 1..]);
    }
    Some(text)
}
