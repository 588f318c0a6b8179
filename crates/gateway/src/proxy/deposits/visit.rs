//! A call about what a provider keeps. It has no route: one provider, one attempt.

use super::{Proxy, Sealer};
use crate::error::{RequestError, mark_as_providers};
use crate::proxy::attempt::told;
use crate::proxy::pass::{Cover, Pass};
use crate::proxy::reply::{signed, with_headers};
use crate::proxy::request::Ticket;
use crate::proxy::{admit, door};
use axum::body::Body;
use axum::extract::{FromRequestParts, Path, Request};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::stream::try_unfold;
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderMap, Method, Uri};
use quorate_catalog::{ApiKey, Deposit, DepositKind};
use quorate_dialect::{Operation, Seal, Surface, Wording};
use quorate_domain::{MonoTime, Name, Secret};
use quorate_upstream::{Attempt, Refusal, Reply, UpstreamResponse};
use serde::de::DeserializeOwned;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The longest answer in JSON that is kept whole; a list of thousands of files fits.
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// The longest error body that is passed on.
const ERROR_BYTES_MAX: usize = 256 << 10;

/// Who calls, and with what.
pub(in crate::proxy) struct Visit {
    pub(in crate::proxy) proxy: Arc<Proxy>,
    pub(in crate::proxy) key: Arc<ApiKey>,
    pub(in crate::proxy) head: Arc<Secret<HeaderMap>>,
    pub(in crate::proxy) body: Bytes,
    pub(in crate::proxy) uri: Uri,
    /// The headers that a provider is to see.
    headers: HeaderMap,
}

/// What a provider is asked.
pub(in crate::proxy) struct Call {
    pub(in crate::proxy) method: Method,
    /// Below its base URL, with a query.
    pub(in crate::proxy) path: String,
    /// In pieces.
    pub(in crate::proxy) body: Vec<Bytes>,
    /// Whether it is as the caller has it, of the type that the caller says.
    pub(in crate::proxy) is_callers: bool,
    /// Whether nobody here reads the answer, whatever it is.
    pub(in crate::proxy) is_unread: bool,
    pub(in crate::proxy) seal: Option<Arc<dyn Seal>>,
}

impl Call {
    pub(in crate::proxy) const fn new(method: Method, path: String) -> Self {
        Self { method, path, body: Vec::new(), is_callers: false, is_unread: false, seal: None }
    }

    pub(super) fn get(path: String) -> Self {
        Self::new(Method::GET, path)
    }
}

impl Proxy {
    /// Lets a caller in, and answers what `serve` says.
    pub(in crate::proxy) async fn visit(
        self: Arc<Self>,
        request: Request,
        serve: impl AsyncFnOnce(&Visit) -> Result<Response, RequestError>,
    ) -> Response {
        // Before the look at the door: who closes it and counts nobody has nobody left inside.
        let _inside = self.requests.token();
        let mut ticket = Ticket::new(&self, request.headers(), self.parts.clock.mono());
        let served = match Visit::begin(&self, request, &mut ticket).await {
            Ok(visit) => serve(&visit).await,
            Err(refused) => Err(refused),
        };
        let response = match served {
            Ok(response) => {
                ticket.ended(&self, response.status().as_u16());
                response
            }
            Err(refused) => {
                ticket.refused(&self, &refused);
                refused.into_response()
            }
        };
        signed(response, &ticket.label.id)
    }
}

impl Visit {
    async fn begin(proxy: &Arc<Proxy>, request: Request, ticket: &mut Ticket) -> Result<Self, RequestError> {
        let (head, body) = request.into_parts();
        if proxy.is_closed.load(Ordering::SeqCst) {
            return Err(RequestError::NotReady);
        }
        let body = proxy.hear(&head.headers, body).await?;
        let held = proxy.parts.replica.lease().hold();
        // A body may take its time, and the key may have been revoked meanwhile.
        let key = proxy.authenticate(&head.headers)?;
        ticket.label.key = Some(key.id);
        proxy.trust(held, &key, Cover::Nothing)?;
        let mut headers = quorate_upstream::forwardable(&head.headers);
        headers.insert(crate::proxy::request::X_REQUEST_ID, ticket.label.id.header());
        let (proxy, uri) = (Arc::clone(proxy), head.uri);
        Ok(Self { proxy, key, head: Arc::new(Secret::new(head.headers)), body, uri, headers })
    }

    /// What has this id and is one of these.
    pub(super) fn open(&self, id: &str, kinds: &[DepositKind]) -> Result<Deposit, RequestError> {
        let found = self.proxy.parts.replica.catalog().read().open(id, &self.key);
        let found = found.filter(|deposit| kinds.contains(&deposit.kind));
        found.ok_or_else(|| RequestError::UnknownId(admit::shown(id)))
    }

    pub(super) fn sealer(&self, provider: &Name) -> Sealer {
        Sealer::new(&self.proxy, &self.key, provider)
    }

    /// The query, with the question mark; nothing if there is none.
    pub(in crate::proxy) fn query(&self) -> String {
        self.uri.query().map(|query| format!("?{query}")).unwrap_or_default()
    }

    /// Sends a call to a provider. Its answer is one, and no refusal.
    pub(in crate::proxy) async fn ask(&self, provider: &Name, call: Call) -> Result<Answer, RequestError> {
        self.ask_with(self.pass(), provider, call).await
    }

    /// What lets one call leave.
    pub(super) fn pass(&self) -> Arc<Pass> {
        let (head, key) = (Arc::clone(&self.head), Arc::clone(&self.key));
        Arc::new(Pass::new(Arc::clone(&self.proxy), head, key, Cover::Nothing))
    }

    /// Asks with a pass that tells afterwards whether the call has left.
    pub(super) async fn ask_with(
        &self,
        pass: Arc<Pass>,
        provider: &Name,
        call: Call,
    ) -> Result<Answer, RequestError> {
        let proxy = &self.proxy;
        let found = proxy.parts.replica.catalog().read().provider(provider.as_str());
        let found = found.ok_or(RequestError::NoUsableProvider)?;
        let settings = || proxy.provider_settings(&found);
        let prepared = proxy.parts.upstream.provider(&found.spec.name, found.revision, settings);
        let prepared = prepared.map_err(|unusable| {
            tracing::error!(key = self.key.id.get(), %unusable, "provider cannot be used from this node");
            RequestError::NoUsableProvider
        })?;
        // What is kept is in the account of the first credential, and so is what is looked for.
        if prepared.main_credential().is_empty() {
            return Err(RequestError::NoUsableProvider);
        }
        let mut headers = self.headers.clone();
        if let Some(content_type) = self.head.expose().get(CONTENT_TYPE).filter(|_| call.is_callers) {
            headers.insert(CONTENT_TYPE, content_type.clone());
        }
        let wording = Wording::in_pieces(call.body, call.path.into());
        let attempt = Attempt {
            method: call.method,
            operation: Operation::Chat,
            credential: 0,
            headers,
            wording: if call.is_unread { wording.unread() } else { wording },
            deadline: MonoTime::NEVER,
            permit: pass.clone(),
            seal: call.seal,
        };
        let response = prepared.send(attempt).await;
        let response = response.map_err(|error| pass.refusal().unwrap_or_else(|| told(&error).1))?;
        let answer = Answer::of(response, provider).await;
        if matches!(answer, Err(RequestError::CredentialsExhausted)) {
            // Perhaps the credential was replaced in its file: read it again next time.
            proxy.parts.upstream.forget(provider);
        }
        answer
    }

    /// Asks, and gives the caller ids of his own for what the answer names.
    pub(super) async fn ask_by_own_ids(&self, holder: &Name, call: Call) -> Result<Response, RequestError> {
        let seal = Some(Arc::new(self.sealer(holder)) as _);
        self.ask(holder, Call { seal, ..call }).await?.passed_on().await
    }
}

/// What a provider answered.
pub(in crate::proxy) enum Answer {
    /// What was asked for.
    Given(Box<UpstreamResponse>),
    /// Its refusal, in its own words.
    Refused(Response),
}

impl Answer {
    async fn of(response: UpstreamResponse, provider: &Name) -> Result<Self, RequestError> {
        match response.reply() {
            Reply::Answer => return Ok(Self::Given(Box::new(response))),
            Reply::Unexpected => return Err(RequestError::ProviderBadAnswer(provider.to_string())),
            Reply::CredentialsRefused | Reply::Refused => {}
        }
        let Refusal { reply, status, mut headers, retry_after, body } =
            response.refusal(ERROR_BYTES_MAX).await;
        if reply == Reply::CredentialsRefused {
            tracing::error!(%provider, status = status.as_u16(), "the provider refuses our credentials");
            return Err(RequestError::CredentialsExhausted);
        }
        mark_as_providers(&mut headers, retry_after);
        Ok(Self::Refused(with_headers(status, headers, body.into())))
    }

    /// For the client, who is told streams in the provider's own words.
    pub(super) async fn passed_on(self) -> Result<Response, RequestError> {
        Ok(door::told(Surface::OpenAiEvents, self.unchanged().await?).await)
    }

    /// As it came: JSON whole, everything else piece by piece.
    pub(in crate::proxy) async fn unchanged(self) -> Result<Response, RequestError> {
        let response = match self {
            Self::Given(response) => response,
            Self::Refused(response) => return Ok(response),
        };
        let is_json = response
            .headers
            .get(CONTENT_TYPE)
            .is_some_and(|kind| kind.as_bytes().to_ascii_lowercase().starts_with(b"application/json"));
        let UpstreamResponse { status, headers, body, .. } = *response;
        if is_json {
            let whole = body.whole(ANSWER_BYTES_MAX).await.map_err(|error| told(&error).1)?;
            return Ok(with_headers(status, headers, whole.into()));
        }
        let pieces = try_unfold(body, async |mut body| {
            Ok::<_, quorate_upstream::AttemptError>(body.piece().await?.map(|piece| (piece, body)))
        });
        Ok(with_headers(status, headers, Body::from_stream(pieces)))
    }

    /// The whole of it, to be read here; the refusal if it is one.
    pub(super) async fn read(self) -> Result<(Bytes, http::StatusCode, HeaderMap), NotRead> {
        match self {
            Self::Refused(response) => Err(NotRead::Refused(Box::new(response))),
            Self::Given(response) => {
                let UpstreamResponse { status, headers, body, .. } = *response;
                let whole =
                    body.whole(ANSWER_BYTES_MAX).await.map_err(|error| NotRead::Failed(told(&error).1))?;
                Ok((whole, status, headers))
            }
        }
    }
}

/// Why there is nothing to read.
pub(super) enum NotRead {
    Refused(Box<Response>),
    Failed(RequestError),
}

impl NotRead {
    /// What the client is told.
    pub(super) fn told(self) -> Result<Response, RequestError> {
        match self {
            Self::Refused(response) => Ok(*response),
            Self::Failed(error) => Err(error),
        }
    }
}

/// What an address names; nothing, if that is no text.
pub(in crate::proxy) struct Named<T>(pub(in crate::proxy) T);

impl<T: DeserializeOwned + Default + Send, S: Send + Sync> FromRequestParts<S> for Named<T> {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Infallible> {
        let path = Path::<T>::from_request_parts(parts, state).await;
        Ok(Self(path.map(|Path(named)| named).unwrap_or_default()))
    }
}

/// An id as it can stand in an address.
pub(super) fn in_address(id: &str) -> String {
    let mut text = String::with_capacity(id.len());
    for byte in id.bytes() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_') {
            text.push(char::from(byte));
        } else {
            text.push_str(&format!("%{byte:02X}"));
        }
    }
    text
}
