//! Reads a provider's response: the head at once, and the body in chunks, decoded from the provider's format.

use crate::attempt_deadlines::{Awaited, Deadlines};
use crate::connection_pool::ResponseBody;
use crate::error::TransportError;
use crate::{AttemptError, Provider, header_forwarding};
use bytes::{Bytes, BytesMut};
use http::header::{CONTENT_TYPE, LOCATION};
use http::{HeaderMap, HeaderValue, Response, StatusCode};
use quorate_dialect::chat::Usage;
use quorate_dialect::internal::is_missing_object;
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
pub(crate) struct RequestInfo {
    pub(crate) operation: Operation,
    /// The request id.
    pub(crate) id: String,
    /// The provider's name for the model, if the response's decoder needs it.
    pub(crate) model: String,
    /// The request, if it is for embeddings or a ranking, whose decoders read it.
    pub(crate) body: Bytes,
    /// The format in which the client wants the response.
    pub(crate) format: Words,
    pub(crate) ignored: Vec<String>,
    /// The sealer for the ids of stored objects.
    pub(crate) seal: Option<Arc<dyn Seal>>,
    /// The translation that decodes the response, if the request body was already translated.
    pub(crate) translation: Option<Arc<Translation>>,
}

/// A provider's error response, with its body read.
#[derive(Debug)]
pub struct ErrorResponse {
    /// The kind of error. It takes the body into account, because some providers report rejected credentials
    /// only there.
    pub reply: ResponseKind,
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
pub enum ResponseKind {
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
    decoder: Decoder,
    seal: Option<Arc<dyn Seal>>,
    response: ResponseBody,
    /// Created at the first wait. Moving a timer to a later time is much cheaper than a new one.
    timer: Option<Pin<Box<Sleep>>>,
    deadlines: Deadlines,
    clock: Arc<dyn Clock>,
}

/// The conversion that a response body needs.
enum Decoder {
    /// None.
    Unchanged,
    /// A stream, translated event by event.
    Events(Box<Translator>),
    /// A buffered response.
    Buffered(Dialect, Words, Heading),
    /// Embeddings, with their request and the token count from a response header.
    Embeddings(Dialect, Bytes, Option<Tokens>),
    /// Embeddings from a Gemini provider for a Gemini client.
    NativeEmbeddings,
    /// A rerank result, with its request.
    Rerank(Dialect, Bytes),
    /// An error response with this status.
    Error(Dialect, u16, Words),
    /// The buffered response to a translated request.
    Translated(Arc<Translation>, Heading),
    /// The error response with this status to a translated request.
    TranslatedError(Arc<Translation>, u16),
}

impl Decoder {
    fn of(dialect: Dialect, status: StatusCode, head: &HeaderMap, created: u64, info: &RequestInfo) -> Self {
        if let Some(translation) = info.translation.clone() {
            let metadata = translation.metadata(format!("chatcmpl-{}", info.id), created);
            return match (status.is_success(), is_stream(dialect, head)) {
                (false, _) => Self::TranslatedError(translation, status.as_u16()),
                (true, false) => Self::Translated(translation, metadata),
                (true, true) => Self::Events(Box::new(
                    Translator::of_translation(translation, metadata).with_sealer(info.seal.clone()),
                )),
            };
        }
        if needs_no_decoding(dialect, info.format) {
            let is_chat_stream =
                || info.format == Words::OpenAis && status.is_success() && is_stream(dialect, head);
            let sealer = info.seal.clone().filter(|_| is_chat_stream());
            return sealer.map_or(Self::Unchanged, |it| Self::Events(Box::new(Translator::of_chat(it))));
        }
        if !status.is_success() {
            return Self::Error(dialect, status.as_u16(), info.format);
        }
        match info.operation {
            Operation::Embeddings if info.format == Words::Providers => return Self::NativeEmbeddings,
            Operation::Embeddings => {
                return Self::Embeddings(dialect, info.body.clone(), input_tokens(dialect, head));
            }
            Operation::Rerank => return Self::Rerank(dialect, info.body.clone()),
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
        let metadata = Heading { id: format!("chatcmpl-{}", info.id), model: info.model.clone(), created };
        let translator = if is_stream(dialect, head) {
            let translator = Translator::new(dialect, info.format, metadata.clone());
            translator.map(|translator| translator.with_sealer(info.seal.clone()))
        } else {
            None
        };
        match translator {
            Some(translator) => Self::Events(Box::new(translator)),
            None => Self::Buffered(dialect, info.format, metadata),
        }
    }
}

pub(crate) fn needs_no_decoding(dialect: Dialect, format: Words) -> bool {
    dialect.is_openai() && format == Words::OpenAis || format == Words::Unread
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
        info: &RequestInfo,
    ) -> Self {
        let status = response.status();
        let headers = std::mem::take(response.headers_mut());
        let now = provider.clock.wall();
        let created = now.millis() / 1_000;
        let decoder = Decoder::of(provider.dialect, status, &headers, created, info);
        let retry_after =
            if status.is_success() { None } else { header_forwarding::retry_after(&headers, now) };
        let mut headers = header_forwarding::for_client(headers);
        if matches!(decoder, Decoder::Events(_)) {
            // The translator emits server-sent events, whichever framing the provider used.
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
        }
        header_forwarding::insert_ignored_fields(&mut headers, &info.ignored);
        Self {
            status,
            retry_after,
            headers,
            body: UpstreamBody {
                provider: provider.name.clone(),
                dialect: provider.dialect,
                decoder,
                seal: info.seal.clone(),
                response: response.into_body(),
                timer: None,
                deadlines,
                clock: Arc::clone(&provider.clock),
            },
        }
    }

    /// Classifies the response by its status.
    #[must_use]
    pub fn kind(&self) -> ResponseKind {
        match self.status.as_u16() {
            200..=299 => ResponseKind::Answer,
            401 | 402 | 403 | 407 => ResponseKind::CredentialsRefused,
            400..=599 => ResponseKind::Refused,
            _ => ResponseKind::Unexpected,
        }
    }

    /// Returns the URL to which the response to `path` redirects, unless that has another scheme, host or port than
    /// the provider. Only then may it get the provider's credential.
    #[must_use]
    pub fn redirect_within(&self, provider: &Provider, path: &str) -> Option<String> {
        let location = self.headers.get(LOCATION).filter(|_| self.status.is_redirection())?;
        let from = provider.urls.url(path);
        let to = from.join(location.to_str().ok()?).ok()?;
        (to.scheme() == from.scheme() && to.authority() == from.authority()).then(|| to.into())
    }

    /// Reads up to `bytes_max` bytes of an error response, and decodes them.
    pub async fn read_error(self, bytes_max: usize) -> ErrorResponse {
        let reply = self.kind();
        let Self { status, headers, retry_after, mut body } = self;
        let bytes = body.read_all_chunks(bytes_max).await.unwrap_or_default();
        let hints = body.dialect.error_hints(&bytes);
        let is_missing = status == StatusCode::FORBIDDEN && is_missing_object(&bytes);
        let reply = if is_missing { ResponseKind::Refused } else { reply };
        let body = match body.decoder {
            Decoder::Error(dialect, status, format) => dialect.decode_error(status, bytes, format),
            Decoder::TranslatedError(translation, status) => translation.decode_error(status, bytes),
            Decoder::Unchanged
            | Decoder::Translated(..)
            | Decoder::Events(_)
            | Decoder::Buffered(..)
            | Decoder::Embeddings(..)
            | Decoder::NativeEmbeddings
            | Decoder::Rerank(..) => bytes,
        };
        let reply = if hints.refuses_us { ResponseKind::CredentialsRefused } else { reply };
        ErrorResponse { reply, status, headers, retry_after: retry_after.or(hints.retry_after), body }
    }
}

impl UpstreamBody {
    /// Returns the next chunk, or `None` after the last.
    ///
    /// # Errors
    /// The response stalls or breaks off, a deadline passes, or an event is too long.
    pub async fn next_chunk(&mut self) -> Result<Option<Bytes>, AttemptError> {
        self.next(Awaited::Chunk).await
    }

    /// Works like [`UpstreamBody::next_chunk`], for a stream that has had no content yet. The content must
    /// arrive within the first-byte timeout, even if other events precede it.
    ///
    /// # Errors
    /// As [`UpstreamBody::next_chunk`].
    pub async fn next_chunk_before_content(&mut self) -> Result<Option<Bytes>, AttemptError> {
        self.next(Awaited::Content).await
    }

    /// Returns the time until the total or request deadline, and the error for missing it. A caller uses this
    /// to bound its wait for a slow client.
    #[must_use]
    pub fn time_left(&self) -> (Duration, AttemptError) {
        let (left, deadline) = self.deadlines.left(Awaited::Client, self.clock.mono());
        (left, self.deadlines.error_for(deadline, Awaited::Client, &self.provider))
    }

    /// Returns the usage of a stream's prompt, if the provider has reported it ahead of the output.
    #[must_use]
    pub fn prompt_usage(&self) -> Option<Usage> {
        let Decoder::Events(translator) = &self.decoder else { return None };
        translator.prompt_usage()
    }

    /// Removes the total and request deadlines, so that the rest of the body can still be read. The caller
    /// must apply its own time limit.
    pub fn lift_deadlines(&mut self) {
        self.deadlines = self.deadlines.lifted();
    }

    async fn next(&mut self, awaited: Awaited) -> Result<Option<Bytes>, AttemptError> {
        while let Some(chunk) = self.next_raw_chunk(awaited).await? {
            let Decoder::Events(translator) = &mut self.decoder else { return Ok(Some(chunk)) };
            let bytes = translator.feed(&chunk);
            let bytes = bytes.map_err(|error| self.too_long(error.bytes_max))?;
            if !bytes.is_empty() {
                return Ok(Some(bytes));
            }
        }
        let Decoder::Events(translator) = &mut self.decoder else { return Ok(None) };
        Ok(Some(translator.close()).filter(|bytes| !bytes.is_empty()))
    }

    async fn next_raw_chunk(&mut self, awaited: Awaited) -> Result<Option<Bytes>, AttemptError> {
        let (left, deadline) = self.deadlines.left(awaited, self.clock.mono());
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
        let result = if left.is_zero() { None } else { chunk_or_timeout.await };
        match result {
            Some(Ok(chunk)) => Ok(chunk),
            Some(Err(error)) => Err(AttemptError::Cut {
                provider: self.provider.clone(),
                source: TransportError::of_connection(error),
            }),
            None => Err(self.deadlines.error_for(deadline, awaited, &self.provider)),
        }
    }

    /// Reads and decodes the whole body. A body that arrives in one chunk is not copied.
    ///
    /// # Errors
    /// As [`UpstreamBody::next_chunk`], or the body is longer than `bytes_max`.
    pub async fn read_to_end(mut self, bytes_max: usize) -> Result<Bytes, AttemptError> {
        let mut body = self.read_all_chunks(bytes_max).await?;
        if let Some(seal) = &self.seal {
            body = sealed(&body, &**seal);
        }
        Ok(match self.decoder {
            Decoder::Unchanged | Decoder::Events(_) => body,
            Decoder::Buffered(dialect, format, metadata) => dialect.decode_response(body, format, metadata),
            Decoder::Embeddings(dialect, request, billed) => {
                dialect.decode_embeddings(&request, body, billed)
            }
            Decoder::Translated(translation, metadata) => translation.decode_response(body, metadata),
            Decoder::TranslatedError(translation, status) => translation.decode_error(status, body),
            Decoder::NativeEmbeddings => EmbedContent::decode_response(&body),
            Decoder::Rerank(dialect, request) => dialect.decode_rerank(&request, body),
            Decoder::Error(dialect, status, format) => dialect.decode_error(status, body, format),
        })
    }

    /// Reads all chunks into one buffer.
    async fn read_all_chunks(&mut self, bytes_max: usize) -> Result<Bytes, AttemptError> {
        let mut first = Bytes::new();
        let mut joined = BytesMut::new();
        while let Some(chunk) = self.next_chunk().await? {
            if first.len() + joined.len() + chunk.len() > bytes_max {
                return Err(self.too_long(bytes_max));
            }
            if first.is_empty() && joined.is_empty() {
                first = chunk;
                continue;
            }
            joined.extend_from_slice(&std::mem::take(&mut first));
            joined.extend_from_slice(&chunk);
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
