//! Gemini clients' embeddings requests: `:embedContent` and `:batchEmbedContents`.
//!
//! A Gemini provider gets the client's bytes with the model renamed. Any other provider gets an OpenAI
//! embeddings request, and its response is converted back.

use crate::api_and_operation_enums::dialect::Dialect;
use crate::providers::gemini::embeddings::decode_response;
use crate::providers::gemini::url_path::method_path;
use crate::wire::attach_native_response;
use crate::wire::json_scan;
use crate::wire::object_reader::ObjectReader;
use crate::wire::request_error::{InvalidRequest, Untranslatable};
use crate::wire::splice::{Insert, apply_edits};
use crate::wire::typed_fields::body_as_str;
use crate::wire::upstream_body::UpstreamBody;
use bytes::Bytes;
use quorate_raw_json::RawValue;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeSet;
use std::ops::Range;

/// The method that the client called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EmbedMethod {
    /// `:embedContent`, for one vector.
    Single,
    /// `:batchEmbedContents`, for one vector per entry of `requests`.
    Batch,
}

/// An embeddings request of a Gemini client.
#[derive(Clone, Debug)]
pub struct EmbedContent {
    method: EmbedMethod,
    body: Bytes,
    /// The byte ranges of the model names in `body`.
    model_spans: Vec<Range<usize>>,
}

/// One content to embed, with its options.
struct Entry<'a> {
    model: Option<&'a RawValue>,
    texts: Vec<String>,
    /// The parts that are not text.
    media: Vec<&'a RawValue>,
    title: Option<String>,
    dimensions: Option<u64>,
    /// The names of the options that only Gemini has.
    gemini_options: Vec<String>,
}

/// An OpenAI embeddings request.
#[derive(Serialize)]
struct Embeddings<'a, I> {
    model: &'a str,
    input: Vec<I>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dimensions: Option<u64>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum Input<'a> {
    Text(&'a str),
    Media(&'a RawValue),
}

impl EmbedContent {
    /// Parses a request for `model`. Also returns an OpenAI embeddings request with everything that is
    /// billed.
    ///
    /// # Errors
    /// The body is not such a request.
    pub fn parse(method: EmbedMethod, model: &str, body: &Bytes) -> Result<(Bytes, Self), InvalidRequest> {
        let text = body_as_str(body)?;
        let root = serde_json::from_str(text)
            .map_err(|error| InvalidRequest::NotJson { reason: error.to_string() })?;
        let entries = method.entries(root).map_err(|error| InvalidRequest::WrongType {
            field: error.field(),
            expected: "as this API has it",
        })?;
        let input = entries.iter().flat_map(|entry| {
            let texts = entry.texts.iter().chain(&entry.title).map(|text| Input::Text(text));
            texts.chain(entry.media.iter().map(|part| Input::Media(part)))
        });
        let view = to_bytes(&Embeddings { model, input: input.collect(), dimensions: None });
        let model_spans =
            entries.iter().filter_map(|entry| Some(json_scan::span_of(entry.model?.get(), text))).collect();
        Ok((view, Self { method, body: body.clone(), model_spans }))
    }

    /// Returns the method that the client called.
    #[must_use]
    pub const fn method(&self) -> EmbedMethod {
        self.method
    }

    /// Returns the client's body, if it is a batch.
    pub(crate) fn batch(&self) -> Option<&Bytes> {
        (self.method == EmbedMethod::Batch).then_some(&self.body)
    }

    /// Returns the body for a provider of this dialect that knows the model by this name.
    ///
    /// # Errors
    /// The provider is not Gemini, and the request has media or asks for vectors of several sizes.
    pub fn upstream_body(&self, model: &str, dialect: Dialect) -> Result<UpstreamBody, Untranslatable> {
        if dialect == Dialect::Gemini {
            let name = json!(format!("models/{model}")).to_string();
            let edits = self.model_spans.iter().map(|span| (span.clone(), Insert::Owned(name.clone())));
            return Ok(UpstreamBody::native(
                apply_edits(&self.body, edits.collect()),
                method_path(model, self.method.name()).into(),
            ));
        }
        let root = serde_json::from_slice(&self.body)
            .map_err(|_| Untranslatable::Unreadable { field: "requests" })?;
        let entries = self.method.entries(root)?;
        let dimensions = entries.first().and_then(|entry| entry.dimensions);
        if entries.iter().any(|entry| entry.dimensions != dimensions) {
            return Err(Untranslatable::Unsupported { field: "outputDimensionality" });
        }
        if entries.iter().any(|entry| !entry.media.is_empty()) {
            return Err(Untranslatable::Unsupported { field: "content.parts" });
        }
        let input = entries.iter().map(|entry| entry.texts.join("\n")).collect();
        let ignored: BTreeSet<_> = entries.into_iter().flat_map(|entry| entry.gemini_options).collect();
        let body = to_bytes(&Embeddings { model, input, dimensions });
        Ok(UpstreamBody { ignored: ignored.into_iter().collect(), ..UpstreamBody::internal(body) })
    }

    /// Wraps a Gemini provider's response so that its usage can be read as OpenAI's. The client gets the
    /// original.
    /// Vertex AI's predictions are converted to OpenAI's format instead.
    #[must_use]
    pub fn decode_response(body: &Bytes) -> Bytes {
        const REQUEST: &[u8] = br#"{"model":""}"#;
        #[derive(Deserialize)]
        #[serde(rename_all = "camelCase")]
        struct Response<'a> {
            #[serde(borrow)]
            usage_metadata: Option<&'a RawValue>,
            #[serde(borrow)]
            predictions: Option<&'a RawValue>,
        }
        match serde_json::from_slice::<Response<'_>>(body) {
            Ok(Response { predictions: Some(_), .. }) => decode_response(REQUEST, body),
            Ok(Response { usage_metadata, .. }) => {
                let usage_only = to_bytes(&json!({ "embeddings": [], "usageMetadata": usage_metadata }));
                decode_response(REQUEST, &usage_only)
                    .map(|usage| attach_native_response::attach_body(usage, body))
            }
            Err(_) => None,
        }
        .unwrap_or_else(|| body.clone())
    }
}

impl EmbedMethod {
    const fn name(self) -> &'static str {
        match self {
            Self::Single => "embedContent",
            Self::Batch => "batchEmbedContents",
        }
    }

    fn entries(self, body: &RawValue) -> Result<Vec<Entry<'_>>, Untranslatable> {
        if self == Self::Single {
            return Ok(vec![Entry::read(body)?]);
        }
        list(&mut object(body, "requests")?, "requests")?.into_iter().map(Entry::read).collect()
    }

    /// Converts an OpenAI embeddings response to this method's format. Any other body is returned unchanged.
    #[must_use]
    pub fn encode_response(self, body: Bytes) -> Bytes {
        #[derive(Deserialize)]
        struct List<'a> {
            #[serde(borrow)]
            data: Vec<Vector<'a>>,
            usage: Option<Usage>,
        }
        #[derive(Deserialize, Serialize)]
        struct Vector<'a> {
            #[serde(default, skip_serializing)]
            index: u64,
            #[serde(borrow, rename(deserialize = "embedding"))]
            values: &'a RawValue,
        }
        #[derive(Deserialize, Serialize)]
        struct Usage {
            #[serde(default, rename(serialize = "promptTokenCount"))]
            prompt_tokens: u64,
        }
        #[derive(Serialize)]
        #[serde(rename_all = "camelCase")]
        struct Response<'a> {
            #[serde(skip_serializing_if = "Option::is_none")]
            embedding: Option<&'a Vector<'a>>,
            #[serde(skip_serializing_if = "Option::is_none")]
            embeddings: Option<&'a [Vector<'a>]>,
            #[serde(skip_serializing_if = "Option::is_none")]
            usage_metadata: Option<Usage>,
        }
        let Ok(List { mut data, usage }) = serde_json::from_slice(&body) else { return body };
        data.sort_by_key(|vector| vector.index);
        to_bytes(&Response {
            embedding: data.first().filter(|_| self == Self::Single),
            embeddings: (self == Self::Batch).then_some(&data),
            usage_metadata: usage,
        })
    }
}

impl<'a> Entry<'a> {
    fn read(request: &'a RawValue) -> Result<Self, Untranslatable> {
        let mut fields = object(request, "requests")?;
        let content = fields.take("content")?.ok_or(Untranslatable::Unreadable { field: "content" })?;
        let (model, mut texts, mut media) = (fields.take("model")?, Vec::new(), Vec::new());
        for part in list(&mut object(content, "content")?, "parts")? {
            let mut kinds = object(part, "parts")?;
            match kinds.take("text")? {
                Some(text) if kinds.remaining().next().is_none() => texts.push(text),
                Some(_) | None => media.push(part),
            }
        }
        // The options are either in the request itself or in this object.
        let config = fields.take("embedContentConfig")?.map(|config| object(config, "embedContentConfig"));
        let mut entry =
            Self { model, texts, media, title: None, dimensions: None, gemini_options: Vec::new() };
        for mut options in std::iter::once(fields).chain(config.transpose()?) {
            entry.dimensions =
                options.take::<&RawValue>("outputDimensionality")?.and_then(number).or(entry.dimensions);
            entry.gemini_options.extend(options.remaining().map(str::to_owned));
            if let Some(title) = options.take::<&RawValue>("title")? {
                entry.title.get_or_insert_default().push_str(&json_scan::text(title.get().as_bytes()));
            }
        }
        Ok(entry)
    }
}

/// Reads an object whose fields may be in either of Google's two spellings.
fn object<'a>(value: &'a RawValue, field: &'static str) -> Result<ObjectReader<'a>, Untranslatable> {
    ObjectReader::of(value.get().as_bytes())
        .and_then(ObjectReader::in_camel_case)
        .map_err(|_| Untranslatable::Unreadable { field })
}

/// Takes a list. Google also accepts a single object in its place.
fn list<'a>(fields: &mut ObjectReader<'a>, field: &'static str) -> Result<Vec<&'a RawValue>, Untranslatable> {
    let value: &RawValue = fields.take(field)?.ok_or(Untranslatable::Unreadable { field })?;
    Ok(serde_json::from_str(value.get()).unwrap_or_else(|_| vec![value]))
}

/// Reads a whole number. Google also accepts one in quotes.
fn number(value: &RawValue) -> Option<u64> {
    json_scan::token_count(value).or_else(|| json_scan::text(value.get().as_bytes()).parse().ok())
}

fn to_bytes(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("strings, numbers and parsed JSON always serialise").into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api_and_operation_enums::client_api::ClientApi;
    use crate::chat::response::read_usage_and_error::read_response;

    const BATCH: &str = r#"{"requests":[
        {"model":"models/alias","content":{"parts":[{"text":"a"},{"text":"b"}]},"task_type":"CLUSTERING","outputDimensionality":2},
        {"model":"models/alias","content":{"parts":{"text":"c"}},"embedContentConfig":{"title":"T","outputDimensionality":2}}]}"#;

    fn parse(method: EmbedMethod, body: &'static str) -> Result<(Bytes, EmbedContent), InvalidRequest> {
        EmbedContent::parse(method, "alias", &Bytes::from_static(body.as_bytes()))
    }

    #[test]
    fn gemini_gets_the_clients_bytes_and_the_bound_covers_titles() {
        let (view, request) = parse(EmbedMethod::Batch, BATCH).unwrap();
        assert_eq!(view, r#"{"model":"alias","input":["a","b","c","T"]}"#);
        let sent = request.upstream_body("real", Dialect::Gemini).unwrap();
        assert_eq!(sent.body, BATCH.replace("alias", "real"));
        assert_eq!(sent.own_path.unwrap(), "models/real:batchEmbedContents");
    }

    #[test]
    fn other_providers_get_one_input_per_content_and_dropped_options_are_named() {
        let sent =
            parse(EmbedMethod::Batch, BATCH).unwrap().1.upstream_body("real", Dialect::OpenAi).unwrap();
        assert_eq!(sent.body, r#"{"model":"real","input":["a\nb","c"],"dimensions":2}"#);
        assert_eq!(sent.ignored, ["taskType", "title"]);
    }

    #[test]
    fn media_is_for_gemini_alone() {
        let (view, request) =
            parse(EmbedMethod::Single, r#"{"content":{"parts":[{"inlineData":{"data":"AA"}}]}}"#).unwrap();
        assert_eq!(view, r#"{"model":"alias","input":[{"inlineData":{"data":"AA"}}]}"#);
        assert!(request.upstream_body("real", Dialect::Gemini).is_ok());
        assert_eq!(request.upstream_body("real", Dialect::OpenAi).unwrap_err().field(), "content.parts");
    }

    #[test]
    fn a_malformed_request_names_its_field() {
        assert_eq!(parse(EmbedMethod::Batch, "{}").unwrap_err().param(), Some("requests"));
        assert_eq!(parse(EmbedMethod::Single, r#"{"content":{}}"#).unwrap_err().param(), Some("parts"));
    }

    #[test]
    fn geminis_response_is_billed_by_its_usage_and_reaches_the_client_unchanged() {
        let body = Bytes::from_static(
            br#"{"embeddings":[{"values":[1e0]}], "usageMetadata":{"promptTokenCount":7}}"#,
        );
        let decoded = EmbedContent::decode_response(&body);
        assert!(read_response(&decoded).usage.found().is_some());
        assert_eq!(EmbedMethod::Batch.encode_response(ClientApi::Gemini.encode_response(200, decoded)), body);
    }

    #[test]
    fn other_responses_are_converted_in_the_order_of_the_inputs() {
        let list = br#"{"data":[{"index":1,"embedding":[2]},{"index":0,"embedding":[1]}],"usage":{"prompt_tokens":3}}"#;
        let list = ClientApi::Gemini.encode_response(200, Bytes::from_static(list));
        let usage = r#""usageMetadata":{"promptTokenCount":3}"#;
        let batch = format!(r#"{{"embeddings":[{{"values":[1]}},{{"values":[2]}}],{usage}}}"#);
        assert_eq!(EmbedMethod::Batch.encode_response(list.clone()), batch);
        assert_eq!(
            EmbedMethod::Single.encode_response(list),
            format!(r#"{{"embedding":{{"values":[1]}},{usage}}}"#)
        );
        let predicted = Bytes::from_static(br#"{"predictions":[{"embeddings":{"values":[1]}}]}"#);
        let converted = EmbedMethod::Batch.encode_response(EmbedContent::decode_response(&predicted));
        assert_eq!(converted, r#"{"embeddings":[{"values":[1]}]}"#);
    }
}
