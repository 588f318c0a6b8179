//! The way of a request and of its answer through this crate, as the gateway goes it.

use bytes::Bytes;
use quorate_dialect::openai::{
    ChatRequest, DONE, InvalidRequest, OutputLimitField, Rewrite, Seen, StreamEnd, StreamReader, UsageChunk,
    error_event, read_answer,
};
use quorate_dialect::{
    Address, Dialect, ErrorBody, ErrorKind, Foreign, Heading, Operation, Surface, Teller, Translated,
    Translator, Untranslatable, Vendor, Words,
};
use quorate_domain::Tokens;

/// What clients speak.
pub(crate) const SURFACES: [(&str, Surface); 5] = [
    ("openai", Surface::OpenAi),
    ("responses", Surface::Responses),
    ("anthropic", Surface::Anthropic),
    ("gemini", Surface::Gemini),
    ("completions", Surface::Completions),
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
    pub(crate) foreign: Option<Foreign>,
}

impl Heard {
    pub(crate) fn of(surface: Surface, body: &Bytes, is_stream: bool) -> Result<Self, InvalidRequest> {
        let address = Address { model: "m".to_owned(), is_stream };
        let (ours, foreign) = surface.hear(body, &address)?;
        Ok(Self { ours, foreign })
    }

    /// What a provider of this dialect is told, and in whose words. An answer that is cut has this limit.
    pub(crate) fn told(
        &self,
        dialect: Dialect,
        cut_to: Option<Tokens>,
        vendor: Option<&Vendor>,
    ) -> Result<(Translated, Words), Untranslatable> {
        let of_client = || self.ours.output_limit().map_or(OUTPUT_TOKENS_MAX, |limit| limit.0);
        let field = OutputLimitField::MaxCompletionTokens;
        let changes = Rewrite {
            model: Some(if dialect == Dialect::Bedrock { MODEL_OF_BEDROCK } else { MODEL }),
            output_limit: cut_to
                .or_else(|| dialect.wants_limit().then(of_client))
                .map(|limit| (field, limit)),
            include_usage: true,
        };
        let Some(foreign) = &self.foreign else {
            let told = dialect.request(self.ours.operation(), &self.ours.rewrite(&changes))?;
            return Ok((told.but_for(vendor.map_or(&[], |vendor| vendor.differences))?, Words::OpenAis));
        };
        let wording = foreign.wording_for(dialect, &self.ours, &changes, field)?;
        let words = wording.words();
        if let Some(path) = wording.own_path {
            return Ok((Translated { path, body: wording.body, ignored: wording.ignored }, words));
        }
        let told = dialect.request(Operation::Chat, &wording.body)?;
        let told = told.but_for(vendor.map_or(&[], |vendor| vendor.differences))?;
        Ok((Translated { ignored: [wording.ignored, told.ignored].concat(), ..told }, words))
    }
}

/// Whose words a client and a provider have in common.
fn words(surface: Surface, dialect: Dialect) -> Words {
    match (surface, dialect) {
        (Surface::Anthropic, Dialect::Anthropic) | (Surface::Gemini, Dialect::Gemini) => Words::Providers,
        (
            Surface::OpenAi
            | Surface::OpenAiEvents
            | Surface::Completions
            | Surface::Responses
            | Surface::Anthropic
            | Surface::Gemini,
            _,
        ) => Words::OpenAis,
    }
}

/// What those who do not say it are said to have answered with.
fn heading() -> Heading {
    Heading { id: "r".to_owned(), model: MODEL.to_owned(), created: CREATED }
}

/// A stream that was passed on to its end.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Streamed {
    /// What the client got.
    pub(crate) got: Vec<u8>,
    pub(crate) seen: Seen,
    pub(crate) end: StreamEnd,
}

/// Passes on a stream that comes in these pieces.
pub(crate) fn streamed<'a>(
    surface: Surface,
    dialect: Dialect,
    pieces: impl Iterator<Item = &'a [u8]>,
) -> Streamed {
    let mut translator = Translator::new(dialect, words(surface, dialect), heading());
    let usage_chunk = if matches!(surface, Surface::OpenAi | Surface::Completions) {
        UsageChunk::Hide
    } else {
        UsageChunk::Show
    };
    let mut reader = StreamReader::new(usage_chunk, 1, EVENT_BYTES_MAX);
    let mut teller = Teller::new(surface);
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
        if !last.is_empty() || reader.seen().done {
            break;
        }
    }
    if let Some(translator) = translator.as_mut().filter(|_| last.is_empty() && !reader.seen().done) {
        let passed = reader.feed(&translator.close()).expect("events are short");
        tell(&passed.forward);
        last = passed.last;
    }
    if last.is_empty() && !reader.seen().done {
        let passed = reader.close();
        tell(&passed.forward);
        last = passed.last;
    }
    tell(&last);
    match reader.end() {
        StreamEnd::Done => {}
        StreamEnd::Failed | StreamEnd::Finished => tell(DONE),
        StreamEnd::Cut => {
            let error = ErrorBody::new(ErrorKind::ServerError, "the provider went away").coded("cut");
            tell(&error_event(&reader.chunk_head().unwrap_or_default(), &error));
        }
    }
    if let Some(teller) = &mut teller {
        got.extend_from_slice(&teller.close());
    }
    Streamed { got, end: reader.end(), seen: reader.seen().clone() }
}

/// A whole answer: as this gateway reads it, and as the client gets it.
pub(crate) fn answered(surface: Surface, dialect: Dialect, body: &Bytes) -> (Bytes, Bytes) {
    let ours = dialect.answer(body.clone(), words(surface, dialect), heading());
    // An error under a good status is answered with its own, or with 502.
    let status = read_answer(&ours).error.map_or(200, |error| error.status().unwrap_or(502));
    (ours.clone(), surface.answer(status, ours))
}

/// The same of a refusal.
pub(crate) fn refused(surface: Surface, dialect: Dialect, status: u16, body: &Bytes) -> (Bytes, Bytes) {
    let ours = dialect.refusal(status, body.clone(), words(surface, dialect));
    (ours.clone(), surface.answer(status, ours))
}
