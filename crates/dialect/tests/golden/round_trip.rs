//! Passes a request and its response through this crate as the gateway does.

use bytes::Bytes;
use quorate_dialect::chat::{
    ChatRequest, OutputLimitField, Rewrite, StreamEnd, StreamProgress, StreamReader, UsageChunk,
    check_response, error_event,
};
use quorate_dialect::wire::{DONE, ErrorBody, ErrorKind, InvalidRequest};
use quorate_dialect::{
    BodyFormat, ClientApi, Dialect, NativeRequest, Operation, PreparedRequest, ReasoningKey,
    ResponseMetadata, StreamDecoder, StreamEncoder, TargetModel, TranslatedRequest, Translation,
    Untranslatable, UrlParams, Vendor,
};
use quorate_domain::Tokens;
use std::sync::Arc;

/// The client APIs, by their names in the case files.
pub(crate) const CLIENT_APIS: [(&str, ClientApi); 5] = [
    ("openai", ClientApi::OpenAi),
    ("responses", ClientApi::Responses),
    ("anthropic", ClientApi::Anthropic),
    ("gemini", ClientApi::Gemini),
    ("completions", ClientApi::Completions),
];

/// The provider dialects. Adding a line here generates every case for a new dialect.
pub(crate) const DIALECTS: [(&str, Dialect); 5] = [
    ("openai", Dialect::OpenAi),
    ("anthropic", Dialect::Anthropic),
    ("gemini", Dialect::Gemini),
    ("bedrock", Dialect::Bedrock),
    ("cohere", Dialect::Cohere),
];

/// The creation time of every response, in Unix seconds.
const CREATED: u64 = 1_700_000_000;
/// The provider's name for the model that clients call `m`.
pub(crate) const MODEL: &str = "big";
/// The model's name at Bedrock, where the maker's prefix matters.
const BEDROCK_MODEL: &str = "anthropic.big";
/// The model's output maximum, sent to providers that require a limit.
const OUTPUT_TOKENS_MAX: Tokens = Tokens::new(4_096);
const EVENT_BYTES_MAX: usize = 4 << 20;

/// A decoded client request.
pub(crate) struct DecodedRequest {
    pub(crate) internal: ChatRequest,
    pub(crate) native: Option<NativeRequest>,
}

impl DecodedRequest {
    pub(crate) fn of(api: ClientApi, body: &Bytes, is_stream: bool) -> Result<Self, InvalidRequest> {
        let url_params = UrlParams { model: "m".to_owned(), is_stream };
        let (internal, native) = api.decode_request(body, &url_params)?;
        Ok(Self { internal, native })
    }

    /// Returns the request for a provider of this dialect, and the means to decode its response. `cut_to`
    /// overrides the output limit.
    pub(crate) fn encode(
        &self,
        dialect: Dialect,
        cut_to: Option<Tokens>,
        (vendor, model): (Option<&Vendor>, Option<&str>),
    ) -> Result<(TranslatedRequest, Option<Arc<Translation>>), Untranslatable> {
        let of_client = || self.internal.output_limit().map_or(OUTPUT_TOKENS_MAX, |limit| limit.0);
        let limit_field = OutputLimitField::MaxCompletionTokens;
        let name = model.unwrap_or(if dialect == Dialect::Bedrock { BEDROCK_MODEL } else { MODEL });
        let changes = Rewrite {
            model: Some(name),
            output_limit: cut_to
                .or_else(|| dialect.requires_output_limit().then(of_client))
                .map(|limit| (limit_field, limit)),
            include_usage: true,
        };
        let target = TargetModel { dialect, vendor, name, limit_field, ..TargetModel::default() };
        let (mut request, mut native) = (self.internal.clone(), self.native.clone());
        native.iter_mut().for_each(|native| {
            native.set_has_responses_api(model.and(vendor).is_some_and(|it| it.has_responses));
        });
        request.set_target(&target, native.as_ref());
        let PreparedRequest { body, translation } =
            request.prepare(&target, native.as_ref(), &changes, ReasoningKey::default)?;
        let sent = match body.own_path {
            Some(path) => TranslatedRequest { path, body: body.body, ignored: body.ignored },
            None => TranslatedRequest {
                ignored: body.ignored,
                ..dialect.encode_request(request.operation(), &body.body)?
            }
            .with_vendor_fields(vendor.map_or(&[], |vendor| vendor.differences))?,
        };
        Ok((sent, translation))
    }
}

/// Returns the means to decode the response to a plain request, if that is translated.
fn translation(api: ClientApi, dialect: Dialect) -> Option<Arc<Translation>> {
    let body = r#"{"model":"m","max_tokens":9,"messages":[],"input":"","contents":[]}"#;
    let body = if api == ClientApi::Completions { r#"{"model":"m","prompt":""}"# } else { body };
    let request = DecodedRequest::of(api, &Bytes::from(body), false).expect("every API reads it");
    request.encode(dialect, None, (None, None)).expect("every provider takes it").1
}

/// Returns the format that a client and a provider share.
fn body_format(api: ClientApi, dialect: Dialect) -> BodyFormat {
    match (api, dialect) {
        (ClientApi::Anthropic, Dialect::Anthropic) | (ClientApi::Gemini, Dialect::Gemini) => {
            BodyFormat::Providers
        }
        (
            ClientApi::OpenAi
            | ClientApi::OpenAiEvents
            | ClientApi::Completions
            | ClientApi::Responses
            | ClientApi::Anthropic
            | ClientApi::Gemini,
            _,
        ) => BodyFormat::OpenAis,
    }
}

/// Returns the metadata for providers whose responses lack it.
fn metadata() -> ResponseMetadata {
    ResponseMetadata { id: "r".to_owned(), model: MODEL.to_owned(), created: CREATED }
}

/// A stream that was relayed to its end.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RelayedStream {
    /// The bytes that the client received.
    pub(crate) received: Vec<u8>,
    pub(crate) progress: StreamProgress,
    pub(crate) end: StreamEnd,
}

/// Relays a stream that arrives in these chunks.
pub(crate) fn relay_stream<'a>(
    api: ClientApi,
    dialect: Dialect,
    chunks: impl Iterator<Item = &'a [u8]>,
) -> RelayedStream {
    let mut decoder = match translation(api, dialect) {
        Some(translation) => Some(StreamDecoder::of_translation(translation, metadata())),
        None => StreamDecoder::new(dialect, body_format(api, dialect), metadata()),
    };
    let usage_chunk = if matches!(api, ClientApi::OpenAi | ClientApi::Completions) {
        UsageChunk::Hide
    } else {
        UsageChunk::Show
    };
    let mut reader = StreamReader::new(usage_chunk, 1, EVENT_BYTES_MAX);
    let mut encoder = StreamEncoder::new(api);
    let (mut received, mut last) = (Vec::new(), Bytes::new());
    let mut send = |chunk: &[u8]| match &mut encoder {
        Some(encoder) => received.extend_from_slice(&encoder.feed(chunk)),
        None => received.extend_from_slice(chunk),
    };
    for chunk in chunks {
        let events = match &mut decoder {
            Some(decoder) => decoder.feed(chunk).expect("events are short"),
            None => Bytes::copy_from_slice(chunk),
        };
        let output = reader.feed(&events).expect("events are short");
        send(&output.forward);
        last = output.last;
        if !last.is_empty() || reader.progress().done {
            break;
        }
    }
    if let Some(decoder) = decoder.as_mut().filter(|_| last.is_empty() && !reader.progress().done) {
        let output = reader.feed(&decoder.close()).expect("events are short");
        send(&output.forward);
        last = output.last;
    }
    if last.is_empty() && !reader.progress().done {
        let output = reader.close();
        send(&output.forward);
        last = output.last;
    }
    send(&last);
    match reader.end() {
        StreamEnd::Done => {}
        StreamEnd::Failed | StreamEnd::Finished => send(DONE),
        StreamEnd::Cut => {
            let error = ErrorBody::new(ErrorKind::ServerError, "the provider went away").with_code("cut");
            send(&error_event(&reader.chunk_head().unwrap_or_default(), &error));
        }
    }
    if let Some(encoder) = &mut encoder {
        received.extend_from_slice(&encoder.close());
    }
    RelayedStream { received, end: reader.end(), progress: reader.progress().clone() }
}

/// Returns a buffered response in the internal format and as the client receives it.
pub(crate) fn relay_response(api: ClientApi, dialect: Dialect, body: &Bytes) -> (Bytes, Bytes) {
    let mut internal = match translation(api, dialect) {
        Some(translation) => translation.decode_response(body.clone(), metadata()),
        None => dialect.decode_response(body.clone(), body_format(api, dialect), metadata()),
    };
    let (summary, is_readable) = check_response(&mut internal, api, Operation::Chat);
    if !is_readable && summary.error.is_none() {
        let error = ErrorBody::new(ErrorKind::ServerError, "the response is unreadable").to_bytes();
        return (internal, api.encode_response(502, error));
    }
    // An error in a 200 response is returned with its own status, or with 502.
    let status = summary.error.map_or(200, |error| error.status().unwrap_or(502));
    (internal.clone(), api.encode_response(status, internal))
}

/// Returns an error in the internal format and as the client receives it.
pub(crate) fn relay_error(api: ClientApi, dialect: Dialect, status: u16, body: &Bytes) -> (Bytes, Bytes) {
    let internal = match translation(api, dialect) {
        Some(translation) => translation.decode_error(status, body.clone()),
        None => dialect.decode_error(status, body.clone(), body_format(api, dialect)),
    };
    (internal.clone(), api.encode_response(status, internal))
}
