//! Sends one attempt: translates the request, authenticates it, and waits for the head of the response.

use crate::attempt_deadlines::{Awaited, Deadlines};
use crate::cloud_auth::{BodyDigest, TemporaryCredential};
use crate::connection_pool::{GATEWAY_AGENT, SendError};
use crate::error::TransportError;
use crate::pre_send_check::{self, GuardedBody};
use crate::response_reader::{RequestInfo, UpstreamResponse, needs_no_decoding};
use crate::share_request_body::share;
use crate::streamed_body::StreamedBody;
use crate::url_cache::Address;
use crate::{AddressRefused, AttemptError, PreSendCheck, Provider, header_forwarding, untyped_stream};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request};
use quorate_dialect::{Dialect, Heading, Operation, Seal, Translated, Translation, Untranslatable, Wording};
use quorate_domain::{MonoTime, Span};
use std::borrow::Cow;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

const X_REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// One request to one provider.
#[derive(Clone, Debug)]
pub struct Attempt {
    /// The HTTP method.
    pub method: Method,
    /// The API operation.
    pub operation: Operation,
    /// The index of the credential in [`Provider::credentials`].
    pub credential: usize,
    /// The client's headers to forward (see [`crate::forwardable`]). The provider's configured headers
    /// override them, except for `content-type`.
    pub headers: HeaderMap,
    /// The request body and its format.
    pub wording: Wording,
    /// The deadline of the client's request, across all attempts. It is [`MonoTime::NEVER`] if there is none.
    pub deadline: MonoTime,
    /// The check that runs once a connection is ready, just before the request is written.
    pub permit: Arc<dyn PreSendCheck>,
    /// The sealer that replaces the ids of stored objects in native responses with ids for the client.
    pub seal: Option<Arc<dyn Seal>>,
}

/// A streamed body, with its digest if the provider's requests are signed.
struct Upload<'a> {
    body: &'a StreamedBody,
    digest: Option<BodyDigest>,
}

impl Provider {
    /// Sends the request and waits for the head of the response, whichever status it has.
    ///
    /// # Errors
    /// No response arrived. The error says whether the provider may have started work.
    pub async fn send(&self, attempt: Attempt) -> Result<UpstreamResponse, AttemptError> {
        self.translate(attempt)?.await
    }

    /// Works like [`Provider::send`], with `body` in place of the attempt's, which must be native and empty.
    ///
    /// # Errors
    /// As [`Provider::send`].
    #[doc(hidden)]
    pub fn send_streamed<'a>(
        &'a self,
        mut attempt: Attempt,
        body: &'a StreamedBody,
    ) -> BoxFuture<'a, Result<UpstreamResponse, AttemptError>> {
        Box::pin(async move {
            let (path, info) = self.encode_in_place(&mut attempt, None, None)?;
            let deadlines = Deadlines::new(self.timeouts, self.clock.mono(), attempt.deadline);
            let digest = match self.temporary_credential(attempt.credential, &deadlines).await? {
                Some(TemporaryCredential::Keys(_)) => Some(BodyDigest::of_streamed(body).await),
                Some(TemporaryCredential::Token { .. }) | None => None,
            };
            let digest =
                digest.transpose().map_err(|error| self.attempt_error(SendError::Unsent(error.into())))?;
            self.send_encoded((path, Some(&Upload { body, digest })), attempt, info, None).await
        })
    }

    /// Translates the request into the provider's format now, and returns a future that sends it.
    ///
    /// # Errors
    /// The provider's format cannot express part of the request.
    pub fn translate(
        &self,
        attempt: Attempt,
    ) -> Result<impl Future<Output = Result<UpstreamResponse, AttemptError>>, AttemptError> {
        self.prepare(attempt, None)
    }

    /// Works like [`Provider::translate`], for a body that may already be translated. In that case,
    /// `translation` decodes the response.
    ///
    /// # Errors
    /// As [`Provider::translate`].
    pub fn prepare(
        &self,
        attempt: Attempt,
        translation: Option<Arc<Translation>>,
    ) -> Result<impl Future<Output = Result<UpstreamResponse, AttemptError>>, AttemptError> {
        self.prepare_sharing(attempt, translation, None)
    }

    /// Works like [`Provider::prepare`], for a body that was made from `original`, which the caller keeps
    /// anyway. The part that both have in common is held in memory only once.
    ///
    /// # Errors
    /// As [`Provider::translate`].
    pub fn prepare_sharing<'p>(
        &'p self,
        mut attempt: Attempt,
        translation: Option<Arc<Translation>>,
        original: Option<&Bytes>,
    ) -> Result<impl Future<Output = Result<UpstreamResponse, AttemptError>> + use<'p>, AttemptError> {
        let (path, info) = self.encode_in_place(&mut attempt, translation, original)?;
        Ok(self.send_encoded((path, None), attempt, info, None))
    }

    /// Works like [`Provider::prepare_sharing`], and returns a future that can move to another task.
    ///
    /// With `on_timeout`, a timeout while waiting for the head goes to that channel, and the future waits on.
    /// The caller must then apply its own time limit.
    ///
    /// # Errors
    /// As [`Provider::translate`].
    pub fn prepare_owned(
        self: Arc<Self>,
        mut attempt: Attempt,
        (translation, original): (Option<Arc<Translation>>, Option<&Bytes>),
        on_timeout: Option<oneshot::Sender<AttemptError>>,
    ) -> Result<BoxFuture<'static, Result<UpstreamResponse, AttemptError>>, AttemptError> {
        let (path, info) = self.encode_in_place(&mut attempt, translation, original)?;
        Ok(Box::pin(async move { self.send_encoded((path, None), attempt, info, on_timeout).await }))
    }

    /// Puts the attempt's body into the provider's format. Returns its path, and what decodes its response.
    fn encode_in_place(
        &self,
        attempt: &mut Attempt,
        translation: Option<Arc<Translation>>,
        original: Option<&Bytes>,
    ) -> Result<(Cow<'static, str>, RequestInfo), AttemptError> {
        let Translated { path, body, ignored } = self.encode(attempt)?;
        let info = RequestInfo::new(attempt, self.dialect, ignored, translation);
        attempt.wording.body = match original.and_then(|original| share(&body, original)) {
            Some([head, shared, tail]) => {
                attempt.wording.rest.splice(..0, [shared, tail]);
                head
            }
            None => body,
        };
        Ok((path, info))
    }

    /// Sends the attempt's body without further translation.
    async fn send_encoded(
        &self,
        (path, upload): (Cow<'static, str>, Option<&Upload<'_>>),
        attempt: Attempt,
        info: RequestInfo,
        on_timeout: Option<oneshot::Sender<AttemptError>>,
    ) -> Result<UpstreamResponse, AttemptError> {
        let deadlines = Deadlines::new(self.timeouts, self.clock.mono(), attempt.deadline);
        let temporary = self.temporary_credential(attempt.credential, &deadlines).await?;
        let now = self.clock.mono();
        if let (Duration::ZERO, deadline) = deadlines.left(Awaited::Credential, now) {
            return Err(deadlines.error_for(deadline, Awaited::Credential, &self.name));
        }
        let deadlines =
            deadlines.sent(upload.map_or(now, |it| now.plus(Span::of(it.body.upload_time_max()))));
        let (wait, deadline) = deadlines.left(Awaited::FirstByte, now);
        let address =
            self.urls.get(&path).map_err(|error| self.attempt_error(SendError::Unsent(error.into())))?;
        let mut sending =
            pin!(self.pool.send(|| self.request(&address, &attempt, temporary.as_ref(), upload), now));
        let (result, deadlines) = if let Ok(result) = tokio::time::timeout(wait, &mut sending).await {
            (result, deadlines)
        } else {
            let error = deadlines.error_for(deadline, Awaited::FirstByte, &self.name);
            let Some(on_timeout) = on_timeout else { return Err(error) };
            on_timeout.send(error)?;
            (sending.await, deadlines.lifted())
        };
        let mut response = result.map_err(|error| self.attempt_error(error))?;
        if !response.headers().contains_key(CONTENT_TYPE)
            && response.status().is_success()
            && untyped_stream::may_be_expected(&path, &attempt.wording)
        {
            let (wait, _) = deadlines.left(Awaited::Chunk, self.clock.mono());
            response = Box::pin(untyped_stream::with_type(response, wait)).await;
        }
        let plan_limits =
            self.uses_callers_account(&attempt).then(|| header_forwarding::plan_limits(response.headers()));
        let mut response = UpstreamResponse::new(self, response, deadlines, &info);
        plan_limits.into_iter().for_each(|limits| response.headers.extend(limits));
        Ok(response)
    }

    /// Checks whether the attempt has the caller's own credential. No other header of these names is forwarded.
    fn uses_callers_account(&self, attempt: &Attempt) -> bool {
        let is_credential = |name: &HeaderName| name == AUTHORIZATION || name == self.credential_header().0;
        let configured = &self.credential_at(attempt.credential).headers;
        attempt.headers.keys().any(is_credential) && !configured.keys().any(is_credential)
    }

    /// Waits for the temporary credential, or returns `None` if the provider takes a static header.
    ///
    /// A failure here costs nothing, because the request has not been sent.
    pub(crate) async fn temporary_credential(
        &self,
        credential: usize,
        deadlines: &Deadlines,
    ) -> Result<Option<TemporaryCredential>, AttemptError> {
        let Some(refresher) = &self.credential_at(credential).refresher else { return Ok(None) };
        let (wait, deadline) = deadlines.left(Awaited::Credential, self.clock.mono());
        match tokio::time::timeout(wait, refresher.current()).await {
            Ok(Ok(temporary)) => Ok(Some(temporary)),
            Ok(Err(source)) => Err(AttemptError::Unproven { provider: self.name.clone(), source }),
            Err(_elapsed) => Err(deadlines.error_for(deadline, Awaited::Credential, &self.name)),
        }
    }

    /// Returns the path and body in the provider's format, with the vendor's differences applied.
    fn encode(&self, attempt: &Attempt) -> Result<Translated, AttemptError> {
        let Wording { body, own_path, ignored, form_model, is_unread, .. } = attempt.wording.clone();
        let encoded = match own_path {
            Some(path) => Translated { path, body, ignored },
            None => {
                let encoded = self.dialect.encode_request_at(attempt.operation, &body, form_model.as_deref());
                let encoded = encoded.and_then(|encoded| {
                    encoded.with_vendor_fields(self.vendor.map_or(&[], |vendor| vendor.differences))
                });
                let encoded = encoded.map_err(|source| self.untranslatable(source))?;
                Translated { ignored: [ignored, encoded.ignored].concat(), ..encoded }
            }
        };
        Ok(match self.vendor {
            // A request whose response is relayed undecoded already names its path.
            Some(vendor) if is_unread => encoded.with_version(vendor),
            Some(vendor) => encoded.with_vendor_path(vendor, form_model),
            None => encoded,
        })
    }

    fn request(
        &self,
        address: &Address,
        attempt: &Attempt,
        temporary: Option<&TemporaryCredential>,
        upload: Option<&Upload<'_>>,
    ) -> Request<GuardedBody> {
        let (configured, body) = (&self.credential_at(attempt.credential).headers, &attempt.wording.body);
        // Room for `accept`, `user-agent`, `host` and `content-length` too.
        let mut headers = HeaderMap::with_capacity(attempt.headers.len() + configured.len() + 4);
        for (name, value) in &attempt.headers {
            headers.append(name, value.clone());
        }
        // The dialect's headers are defaults: the client's replace them, and the operator's replace both.
        for (name, value) in self.dialect.headers() {
            headers.entry(HeaderName::from_static(name)).or_insert(HeaderValue::from_static(value));
        }
        for (name, value) in configured {
            headers.insert(name, value.clone());
        }
        if let Some(content_type) = attempt.headers.get(CONTENT_TYPE) {
            headers.insert(CONTENT_TYPE, content_type.clone());
        }
        if let Some(temporary) = temporary {
            let chunks = std::iter::once(body).chain(&attempt.wording.rest).map(Bytes::as_ref);
            let digest = || upload.and_then(|it| it.digest.clone()).unwrap_or_else(|| BodyDigest::of(chunks));
            temporary.add_to(&mut headers, (&attempt.method, &address.url), digest, self.clock.wall());
        }
        headers.entry(ACCEPT).or_insert(const { HeaderValue::from_static("*/*") });
        headers.entry(USER_AGENT).or_insert(const { HeaderValue::from_static(GATEWAY_AGENT) });
        let mut request =
            Request::new(GuardedBody::new(body.clone(), &attempt.wording.rest, Arc::clone(&attempt.permit)));
        (*request.method_mut(), *request.uri_mut()) = (attempt.method.clone(), address.uri.clone());
        request.body_mut().streamed = upload.map(|it| it.body.open());
        *request.headers_mut() = headers;
        request
    }

    fn untranslatable(&self, source: Untranslatable) -> AttemptError {
        AttemptError::Untranslatable { provider: self.name.clone(), source }
    }

    fn attempt_error(&self, error: SendError) -> AttemptError {
        let provider = self.name.clone();
        match error {
            SendError::Broken(cause) if pre_send_check::was_withheld(&*cause) => {
                AttemptError::Withheld { provider }
            }
            SendError::Connect(cause) | SendError::Unsent(cause) | SendError::Refused(cause) => {
                match AddressRefused::in_causes_of(&*cause) {
                    Some(source) => AttemptError::Misled { provider, source },
                    None => AttemptError::Connect { provider, source: TransportError::of_connection(cause) },
                }
            }
            SendError::Broken(cause) => {
                AttemptError::Broken { provider, source: TransportError::of_connection(cause) }
            }
        }
    }
}

impl RequestInfo {
    /// Keeps no reference to a chat request's body, which can then be freed before the response arrives.
    fn new(
        attempt: &Attempt,
        dialect: Dialect,
        ignored: Vec<String>,
        translation: Option<Arc<Translation>>,
    ) -> Self {
        let (operation, format, body) = (attempt.operation, attempt.wording.format(), &attempt.wording.body);
        let id = attempt.headers.get(X_REQUEST_ID).and_then(|id| id.to_str().ok()).unwrap_or_default();
        let (model, body) = if translation.is_some() || needs_no_decoding(dialect, format) {
            (String::new(), Bytes::new())
        } else if matches!(operation, Operation::Embeddings | Operation::Rerank) {
            (String::new(), body.clone())
        } else {
            (Heading::of(body, String::new(), 0).model, Bytes::new())
        };
        Self {
            operation,
            id: id.to_owned(),
            model,
            body,
            format,
            ignored,
            seal: attempt.seal.clone(),
            translation,
        }
    }
}
