//! Passes a request and its response through this crate as the gateway does.

use bytes::Bytes;
use quorate_dialect::chat::{
    ChatRequest, OutputLimitField, Rewrite, StreamEnd, StreamProgress, StreamReader, UsageChunk, error_event,
    read_response,
};
use quorate_dialect::wire::{DONE, ErrorBody, ErrorKind, InvalidRequest};
use quorate_dialect::{
    BodyFormat, ClientApi, Dialect, NativeRequest, Operation, ResponseMetadata, StreamDecoder, StreamEncoder,
    TranslatedRequest, Untranslatable, UrlParams, Vendor,
};
use quorate_domain::Tokens;

/// What clients speak.
pub(crate) const SURFACES: [(&str, ClientApi); 5] = [
    ("openai", ClientApi::OpenAi),
    ("responses", ClientApi::Responses),
    ("anthropic", ClientApi::Anthropic),
    ("gemini", ClientApi::Gemini),
    ("completions", ClientApi::Completions),
];

/// What providers speak. Of a new dialect a line here writes every case.
pub(crate) const DIALECTS: [(&str, Dialect); 5] = [
    ("openai", Dialect::OpenAi),
    ("anthropic", Dialect::Anthropic),
    ("gemini", Dialect::Gemini),
    ("bedrock", Dialect::Bedrock),
    ("cohere", Dialect::Cohere),
];

/// When every answer begins, in seconds since 1970.
const CREATED: u64 = 1_700_000_000;
/// What a provider calls the model that clients call `m`.
pub(crate) const MODEL: &str = "big";
/// The same behind Bedrock, where it matters who made it.
const MODEL_OF_BEDROCK: &str = "anthropic.big";
/// The longest answer of the model, told to providers who want to know.
const OUTPUT_TOKENS_MAX: Tokens = Tokens::new(4_096);
const EVENT_BYTES_MAX: usize = 4 << 20;

/// A request that was heard.
pub(crate) struct Heard {
    pub(crate) ours: ChatRequest,
    pub(crate) foreign: Option<NativeRequest>,
}

impl Heard {
    pub(crate) fn of(surface: ClientApi, body: &Bytes, is_stream: bool) -> Result<Self, InvalidRequest> {
        let address = UrlParams { model: "m".to_owned(), is_stream };
        let (ours, foreign) = surface.decode_request(body, &address)?;
        Ok(Self { ours, foreign })
    }

    /// What a provider of this dialect is told, and in whose words. An answer that is cut has this limit.
    pub(crate) fn told(
        &self,
        dialect: Dialect,
        cut_to: Option<Tokens>,
        vendor: Option<&Vendor>,
    ) -> Result<(TranslatedRequest, BodyFormat), Untranslatable> {
        let of_client = || self.ours.output_limit().map_or(OUTPUT_TOKENS_MAX, |limit| limit.0);
        let field = OutputLimitField::MaxCompletionTokens;
        let changes = Rewrite {
            model: Some(if dialect == Dialect::Bedrock { MODEL_OF_BEDROCK } else { MODEL }),
            output_limit: cut_to
                .or_else(|| dialect.requires_output_limit().then(of_client))
                .map(|limit| (field, limit)),
            include_usage: true,
        };
        let Some(foreign) = &self.foreign else {
            let told = dialect.encode_request(self.ours.operation(), &self.ours.rewrite(&changes))?;
            return Ok((
                told.with_vendor_fields(vendor.map_or(&[], |vendor| vendor.differences))?,
                BodyFormat::OpenAis,
            ));
        };
        let wording = foreign.upstream_body(dialect, &self.ours, &changes, field)?;
        let words = wording.format();
        if let Some(path) = wording.own_path {
            return Ok((TranslatedRequest { path, body: wording.body, ignored: wording.ignored }, words));
        }
        let told = dialect.encode_request(Operation::Chat, &wording.body)?;
        let told = told.with_vendor_fields(vendor.map_or(&[], |vendor| vendor.differences))?;
        Ok((TranslatedRequest { ignored: [wording.ignored, told.ignored].concat(), ..told }, words))
    }
}

/// Whose words a client and a provider have in common.
fn words(surface: ClientApi, dialect: Dialect) -> BodyFormat {
    match (surface, dialect) {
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

/// What those who do not say it are said to have answered with.
fn heading() -> ResponseMetadata {
    ResponseMetadata { id: "r".to_owned(), model: MODEL.to_owned(), created: CREATED }
}

/// A stream that was passed on to its end.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Streamed {
    /// What the client got.
    pub(crate) got: Vec<u8>,
    pub(crate) seen: StreamProgress,
    pub(crate) end: StreamEnd,
}

/// Passes on a stream that comes in these pieces.
pub(crate) fn streamed<'a>(
    surface: ClientApi,
    dialect: Dialect,
    pieces: impl Iterator<Item = &'a [u8]>,
) -> Streamed {
    let mut translator = StreamDecoder::new(dialect, words(surface, dialect), heading());
    let usage_chunk = if matches!(surface, ClientApi::OpenAi | ClientApi::Completions) {
        UsageChunk::Hide
    } else {
        UsageChunk::Show
    };
    let mut reader = StreamReader::new(usage_chunk, 1, EVENT_BYTES_MAX);
    let mut teller = StreamEncoder::new(surface);
    let (mut got, mut last) = (Vec::new(), Bytes::new());
    let mut tell = |piece: &[u8]| match &mut teller {
        Some(teller) => got.extend_from_slice(&teller.feed(piece)),
        None => got.extend_from_slice(piece),
    };
    for piece in pieces {
        let said = match &mut translator {
            Some(translator) => translator.feed(piece).expect("events are short"),
            None => Bytes::copy_from_slice(piece),
        };
        let passed = reader.feed(&said).expect("events are short");
        tell(&passed.forward);
        last = passed.last;
        if !last.is_empty() || reader.progress().done {
            break;
        }
    }
    if let Some(translator) = translator.as_mut().filter(|_| last.is_empty() && !reader.progress().done) {
        let passed = reader.feed(&translator.close()).expect("events are short");
        tell(&passed.forward);
        last = passed.last;
    }
    if last.is_empty() && !reader.progress().done {
        let passed = reader.close();
        tell(&passed.forward);
        last = passed.last;
    }
    tell(&last);
    match reader.end() {
        StreamEnd::Done => {}
        StreamEnd::Failed | StreamEnd::Finished => tell(DONE),
        StreamEnd::Cut => {
            let error = ErrorBody::new(ErrorKind::ServerError, "the provider went away").with_code("cut");
            tell(&error_event(&reader.chunk_head().unwrap_or_default(), &error));
        }
    }
    if let Some(teller) = &mut teller {
        got.extend_from_slice(&teller.close());
    }
    Streamed { got, end: reader.end(), seen: reader.progress().clone() }
}

/// A whole answer: as this gateway reads it, and as the client gets it.
pub(crate) fn answered(surface: ClientApi, dialect: Dialect, body: &Bytes) -> (Bytes, Bytes) {
    let ours = dialect.decode_response(body.clone(), words(surface, dialect), heading());
    // An error under a good status is answered with its own, or with 502.
    let status = read_response(&ours).error.map_or(200, |error| error.status().unwrap_or(502));
    (ours.clone(), surface.encode_response(status, ours))
}

/// The same of a refusal.
pub(crate) fn refused(surface: ClientApi, dialect: Dialect, status: u16, body: &Bytes) -> (Bytes, Bytes) {
    let ours = dialect.decode_error(status, body.clone(), words(surface, dialect));
    (ours.clone(), surface.encode_response(status, ours))
}
