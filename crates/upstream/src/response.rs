//! Reads a provider's response: the head at once, and the body in chunks, decoded from the provider's format.

use crate::attempt_deadlines::{Awaited, Deadlines};
use crate::connection_pool::ResponseBody;
use crate::error::TransportError;
use crate::{AttemptError, Provider, header_forwarding};
use bytes::{Bytes, BytesMut};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use quorate_dialect::{
    Dialect, EmbedContent, Heading, Operation, Seal, Translation, Translator, Words, sealed,
};
use quorate_domain::{Clock, Name, Tokens};
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;
use tokio::time::{Sleep, sleep};

/// A response whose head has arrived.
#[derive(Debug)]
pub struct UpstreamResponse {
    /// The provider's status. The gateway decides which status the client gets: see
    /// [`UpstreamResponse::kind`].
    pub status: StatusCode,
    /// The headers that a client may see.
    pub headers: HeaderMap,
    /// The retry delay that the provider requests.
    pub retry_after: Option<Duration>,
    /// The unread body.
    pub body: UpstreamBody,
}

/// The parts of a request that are needed to decode its response.
pub(crate) struct Asked {
    pub(crate) operation: Operation,
    /// The request id.
    pub(crate) id: String,
    /// The provider's name for the model, if the response's decoder needs it.
    pub(crate) model: String,
    /// The request, if it is for embeddings or a ranking, whose decoders read it.
    pub(crate) body: Bytes,
    /// The format in which the client wants the response.
    pub(crate) words: Words,
    pub(crate) ignored: Vec<String>,
    /// The sealer for the ids of stored objects.
    pub(crate) seal: Option<Arc<dyn Seal>>,
    /// The translation that decodes the response, if the request body was already translated.
    pub(crate) translation: Option<Arc<Translation>>,
}

/// A provider's error response, with its body read.
#[derive(Debug)]
pub struct Refusal {
    /// The kind of error. It takes the body into account, because some providers report rejected credentials
    /// only there.
    pub reply: Reply,
    /// The provider's status.
    pub status: StatusCode,
    /// The headers that a client may see.
    pub headers: HeaderMap,
    /// The retry delay that the provider requests, in a header or in the body.
    pub retry_after: Option<Duration>,
    /// The decoded body. If it broke off or was too long, an empty body was decoded instead.
    pub body: Bytes,
}

/// The meaning of a provider's response for the gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The request succeeded.
    Answer,
    /// The provider rejects the gateway's credentials, or the account has no funds. The client cannot fix
    /// that, so it must never receive this as a 401, 402 or 403 of its own.
    CredentialsRefused,
    /// The provider rejects the request, or cannot serve it now.
    Refused,
    /// A status that no supported API returns, such as a redirect. The base URL is probably wrong.
    Unexpected,
}

/// A response body. Dropping it early closes the connection or resets the stream, which tells the provider to
/// stop.
pub struct UpstreamBody {
    provider: Name,
    dialect: Dialect,
    rendering: Rendering,
    seal: Option<Arc<dyn Seal>>,
    response: ResponseBody,
    /// Created at the first wait. Moving a timer to a later time is much cheaper than a new one.
    timer: Option<Pin<Box<Sleep>>>,
    deadlines: Deadlines,
    clock: Arc<dyn Clock>,
}

/// The conversion that a response body needs.
enum Rendering {
    /// None.
    AsItIs,
    /// A stream, translated event by event.
    Events(Box<Translator>),
    /// A buffered response.
    Answer(Dialect, Words, Heading),
    /// Embeddings, with their request and the token count from a response header.
    Vectors(Dialect, Bytes, Option<Tokens>),
    /// Embeddings from a Gemini provider for a Gemini client.
    NativeVectors,
    /// A rerank result, with its request.
    Ranking(Dialect, Bytes),
    /// An error response with this status.
    Refusal(Dialect, u16, Words),
    /// The buffered response to a translated request.
    Translated(Arc<Translation>, Heading),
    /// The error response with this status to a translated request.
    TranslatedError(Arc<Translation>, u16),
}

impl Rendering {
    fn of(dialect: Dialect, status: StatusCode, headers: &HeaderMap, created: u64, asked: &Asked) -> Self {
        if let Some(translation) = asked.translation.clone() {
            let metadata = translation.metadata(format!("chatcmpl-{}", asked.id), created);
            return match (status.is_success(), is_stream(dialect, headers)) {
                (false, _) => Self::TranslatedError(translation, status.as_u16()),
                (true, false) => Self::Translated(translation, metadata),
                (true, true) => Self::Events(Box::new(Translator::of_translation(translation, metadata))),
            };
        }
        if needs_no_decoding(dialect, asked.words) {
            return Self::AsItIs;
        }
        if !status.is_success() {
            return Self::Refusal(dialect, status.as_u16(), asked.words);
        }
        match asked.operation {
            Operation::Embeddings if asked.words == Words::Providers => return Self::NativeVectors,
            Operation::Embeddings => {
                return Self::Vectors(dialect, asked.body.clone(), input_tokens(dialect, headers));
            }
            Operation::Rerank => return Self::Ranking(dialect, asked.body.clone()),
            Operation::Chat
            | Operation::Completions
            | Operation::Moderations
            | Operation::Images
            | Operation::Speech
            | Operation::Transcriptions
            | Operation::Translations
            | Operation::ImageEdits
            | Operation::ImageVariations => {}
        }
        let heading = Heading { id: format!("chatcmpl-{}", asked.id), model: asked.model.clone(), created };
        let translator = if is_stream(dialect, headers) {
            let translator = Translator::new(dialect, asked.words, heading.clone());
            translator.map(|translator| translator.with_sealer(asked.seal.clone()))
        } else {
            None
        };
        match translator {
            Some(translator) => Self::Events(Box::new(translator)),
            None => Self::Answer(dialect, asked.words, heading),
        }
    }
}

pub(crate) fn needs_no_decoding(dialect: Dialect, words: Words) -> bool {
    dialect.is_openai() && words == Words::OpenAis || words == Words::Unread
}

fn is_stream(dialect: Dialect, headers: &HeaderMap) -> bool {
    let content_type = headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
    content_type.trim_ascii().to_ascii_lowercase().starts_with(dialect.stream_type().as_bytes())
}

fn input_tokens(dialect: Dialect, headers: &HeaderMap) -> Option<Tokens> {
    headers.get(dialect.input_tokens_header()?)?.to_str().ok()?.parse().ok().map(Tokens::new)
}

impl UpstreamResponse {
    pub(crate) fn new(
        provider: &Provider,
        mut response: Response<ResponseBody>,
        deadlines: Deadlines,
        asked: &Asked,
    ) -> Self {
        let status = response.status();
        let headers = std::mem::take(response.headers_mut());
        let now = provider.clock.wall();
        let created = now.millis() / 1_000;
        let rendering = Rendering::of(provider.dialect, status, &headers, created, asked);
        let retry_after =
            if status.is_success() { None } else { header_forwarding::retry_after(&headers, now) };
        let mut headers = header_forwarding::passed_back(headers);
        if matches!(rendering, Rendering::Events(_)) {
            // The translator emits server-sent events, whichever framing the provider used.
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
        }
        header_forwarding::tell_ignored(&mut headers, &asked.ignored);
        Self {
            status,
            retry_after,
            headers,
            body: UpstreamBody {
                provider: provider.name.clone(),
                dialect: provider.dialect,
                rendering,
                seal: asked.seal.clone(),
                response: response.into_body(),
                timer: None,
                deadlines,
                clock: Arc::clone(&provider.clock),
            },
        }
    }

    /// Classifies the response by its status.
    #[must_use]
    pub fn reply(&self) -> Reply {
        match self.status.as_u16() {
            200..=299 => Reply::Answer,
            401 | 402 | 403 | 407 => Reply::CredentialsRefused,
            400..=599 => Reply::Refused,
            _ => Reply::Unexpected,
        }
    }

    /// Reads up to `bytes_max` bytes of an error response, and decodes them.
    pub async fn refusal(self, bytes_max: usize) -> Refusal {
        let reply = self.reply();
        let Self { status, headers, retry_after, mut body } = self;
        let said = body.joined(bytes_max).await.unwrap_or_default();
        let hints = body.dialect.error_hints(&said);
        let body = match body.rendering {
            Rendering::Refusal(dialect, status, words) => dialect.decode_error(status, said, words),
            Rendering::TranslatedError(translation, status) => translation.decode_error(status, said),
            Rendering::AsItIs
            | Rendering::Translated(..)
            | Rendering::Events(_)
            | Rendering::Answer(..)
            | Rendering::Vectors(..)
            | Rendering::NativeVectors
            | Rendering::Ranking(..) => said,
        };
        let reply = if hints.refuses_us { Reply::CredentialsRefused } else { reply };
        Refusal { reply, status, headers, retry_after: retry_after.or(hints.retry_after), body }
    }
}

impl UpstreamBody {
    /// Returns the next chunk, or `None` after the last.
    ///
    /// # Errors
    /// The response stalls or breaks off, a deadline passes, or an event is too long.
    pub async fn piece(&mut self) -> Result<Option<Bytes>, AttemptError> {
        self.next(Awaited::More).await
    }

    /// Works like [`UpstreamBody::next_chunk`], for a stream that has had no content yet. The content must
    /// arrive within the first-byte timeout, even if other events precede it.
    ///
    /// # Errors
    /// As [`UpstreamBody::next_chunk`].
    pub async fn piece_before_content(&mut self) -> Result<Option<Bytes>, AttemptError> {
        self.next(Awaited::Content).await
    }

    /// Returns the time until the total or request deadline, and the error for missing it. A caller uses this
    /// to bound its wait for a slow client.
    #[must_use]
    pub fn time_left(&self) -> (Duration, AttemptError) {
        let (left, over) = self.deadlines.left(Awaited::Client, self.clock.mono());
        (left, self.deadlines.missed(over, Awaited::Client, &self.provider))
    }

    /// Removes the total and request deadlines, so that the rest of the body can still be read. The caller
    /// must apply its own time limit.
    pub fn lift_deadlines(&mut self) {
        self.deadlines = self.deadlines.lifted();
    }

    async fn next(&mut self, awaited: Awaited) -> Result<Option<Bytes>, AttemptError> {
        while let Some(piece) = self.received(awaited).await? {
            let Rendering::Events(translator) = &mut self.rendering else { return Ok(Some(piece)) };
            let said = translator.feed(&piece);
            let said = said.map_err(|error| self.too_long(error.bytes_max))?;
            if !said.is_empty() {
                return Ok(Some(said));
            }
        }
        let Rendering::Events(translator) = &mut self.rendering else { return Ok(None) };
        Ok(Some(translator.close()).filter(|said| !said.is_empty()))
    }

    async fn received(&mut self, awaited: Awaited) -> Result<Option<Bytes>, AttemptError> {
        let (left, over) = self.deadlines.left(awaited, self.clock.mono());
        let Self { response, timer, .. } = self;
        let mut is_timer_set = false;
        let chunk_or_timeout = poll_fn(|context| {
            if let Poll::Ready(chunk) = response.poll_chunk(context) {
                return Poll::Ready(Some(chunk));
            }
            let timer = timer.get_or_insert_with(|| Box::pin(sleep(left)));
            if !std::mem::replace(&mut is_timer_set, true) {
                timer.as_mut().reset(sleep(left).deadline());
            }
            ready!(timer.as_mut().poll(context));
            Poll::Ready(None)
        });
        // Past the deadline, chunks that are always ready must not keep the response going.
        let came = if left.is_zero() { None } else { chunk_or_timeout.await };
        match came {
            Some(Ok(piece)) => Ok(piece),
            Some(Err(error)) => Err(AttemptError::Cut {
                provider: self.provider.clone(),
                source: TransportError::of_connection(error),
            }),
            None => Err(self.deadlines.missed(over, awaited, &self.provider)),
        }
    }

    /// Reads and decodes the whole body. A body that arrives in one chunk is not copied.
    ///
    /// # Errors
    /// As [`UpstreamBody::next_chunk`], or the body is longer than `bytes_max`.
    pub async fn whole(mut self, bytes_max: usize) -> Result<Bytes, AttemptError> {
        let mut whole = self.joined(bytes_max).await?;
        if let Some(seal) = &self.seal {
            whole = sealed(&whole, &**seal);
        }
        Ok(match self.rendering {
            Rendering::AsItIs | Rendering::Events(_) => whole,
            Rendering::Answer(dialect, words, heading) => dialect.decode_response(whole, words, heading),
            Rendering::Vectors(dialect, request, billed) => {
                dialect.decode_embeddings(&request, whole, billed)
            }
            Rendering::Translated(translation, metadata) => translation.decode_response(whole, metadata),
            Rendering::TranslatedError(translation, status) => translation.decode_error(status, whole),
            Rendering::NativeVectors => EmbedContent::decode_response(&whole),
            Rendering::Ranking(dialect, request) => dialect.decode_rerank(&request, whole),
            Rendering::Refusal(dialect, status, words) => dialect.decode_error(status, whole, words),
        })
    }

    /// Reads all chunks into one buffer.
    async fn joined(&mut self, bytes_max: usize) -> Result<Bytes, AttemptError> {
        let mut first = Bytes::new();
        let mut joined = BytesMut::new();
        while let Some(piece) = self.piece().await? {
            if first.len() + joined.len() + piece.len() > bytes_max {
                return Err(self.too_long(bytes_max));
            }
            if first.is_empty() && joined.is_empty() {
                first = piece;
                continue;
            }
            joined.extend_from_slice(&std::mem::take(&mut first));
            joined.extend_from_slice(&piece);
        }
        Ok(if joined.is_empty() { first } else { joined.freeze() })
    }

    fn too_long(&self, bytes_max: usize) -> AttemptError {
        AttemptError::TooLong { provider: self.provider.clone(), bytes_max }
    }
}

impl fmt::Debug for UpstreamBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("UpstreamBody").field("provider", &self.provider).finish_non_exhaustive()
    }
}
