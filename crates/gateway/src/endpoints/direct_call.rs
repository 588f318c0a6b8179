//! A call about what a provider keeps. It has no route: one provider, one attempt.

use crate::admission::{Coverage, SendGuard};
use crate::error::{RequestError, attempt_error, excerpt, mark_as_providers};
use crate::pipeline::dispatch::failure::ERROR_BYTES_MAX;
use crate::pipeline::respond::encode;
use crate::pipeline::{Accepted, Authenticated, ExchangeGuard, Services, accept, authenticate, finish};
use crate::request::stored_ids::IdSealer;
use crate::request::{Attributes, Kind, X_REQUEST_ID, response_from};
use axum::body::Body;
use axum::extract::{FromRequestParts, Path, Request};
use axum::response::Response;
use bytes::Bytes;
use futures_util::stream::try_unfold;
use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{HeaderMap, Method, Uri};
use parking_lot::Mutex;
use quorate_catalog::{ApiKey, Deposit, DepositKind};
use quorate_dialect::{Operation, Seal, Surface, Wording};
use quorate_domain::{MonoTime, Name, Secret};
use quorate_upstream::{Attempt, Refusal, Reply, UpstreamResponse};
use serde::de::DeserializeOwned;
use std::convert::Infallible;
use std::sync::Arc;

/// The longest answer in JSON that is kept whole; a list of thousands of files fits.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// Who calls, and with what.
pub(super) struct Visit {
    pub(super) services: Arc<Services>,
    pub(super) key: Arc<ApiKey>,
    pub(super) head: Arc<Secret<HeaderMap>>,
    pub(super) body: Bytes,
    pub(super) uri: Uri,
    /// Shared, so that a batch can add its charge even if the client disconnects.
    pub(super) exchange: Mutex<ExchangeGuard>,
    /// The headers that a provider is to see.
    headers: HeaderMap,
}

/// What a provider is asked.
pub(super) struct Call {
    pub(super) method: Method,
    /// Below its base URL, with a query.
    pub(super) path: String,
    /// In pieces.
    pub(super) body: Vec<Bytes>,
    /// Whether it is as the caller has it, of the type that the caller says.
    pub(super) is_callers: bool,
    /// Whether nobody here reads the answer, whatever it is.
    pub(super) is_unread: bool,
    pub(super) seal: Option<Arc<dyn Seal>>,
}

impl Call {
    pub(super) const fn new(method: Method, path: String) -> Self {
        Self { method, path, body: Vec::new(), is_callers: false, is_unread: false, seal: None }
    }

    pub(super) fn get(path: String) -> Self {
        Self::new(Method::GET, path)
    }
}

/// Authenticates a request, and responds with the result of `handle`.
pub(super) async fn serve(
    services: Arc<Services>,
    request: Request,
    handle: impl AsyncFnOnce(&Visit) -> Result<Response, RequestError>,
) -> Response {
    let Services { node, limits, admission, .. } = &*services;
    let Accepted { mut exchange, responder, request } = accept(node, Kind::Direct, Surface::OpenAi, request);
    let authenticated = async {
        let Authenticated { key, head, body } =
            authenticate(&admission.keys, limits, &mut exchange, request?).await?;
        // No grant limits a direct call, so only a key that is open without a quorum may make one without a lease.
        let key = admission.keys.recheck(&key, &head.headers, Coverage::Unlimited)?;
        Ok::<_, RequestError>(Authenticated { key, head, body })
    };
    let Authenticated { key, head, body } = match authenticated.await {
        Ok(request) => request,
        Err(error) => return responder.respond(finish(exchange, error.into())).await,
    };
    let mut headers = quorate_upstream::forwardable(&head.headers);
    headers.insert(X_REQUEST_ID, exchange.label.id.header());
    let (uri, head, exchange) = (head.uri, Arc::new(Secret::new(head.headers)), Mutex::new(exchange));
    let request = Visit { services, key, head, body, uri, exchange, headers };
    let outcome = handle(&request).await.into();
    responder.respond(finish(request.exchange.into_inner(), outcome)).await
}

impl Visit {
    /// Returns the attributes that conditional targets match on. A direct call has no body for a model.
    pub(super) fn description(&self) -> Attributes<'_> {
        Attributes::new(&self.key, None, self.head.expose(), &[])
    }

    /// What has this id and is one of these.
    pub(super) fn open(&self, id: &str, kinds: &[DepositKind]) -> Result<Deposit, RequestError> {
        let found = self.services.node.catalog().open(id, &self.key);
        let found = found.filter(|deposit| kinds.contains(&deposit.kind));
        found.ok_or_else(|| RequestError::UnknownId(excerpt(id)))
    }

    pub(super) fn sealer(&self, provider: &Name) -> IdSealer {
        IdSealer::new(&self.services.node, &self.key, provider)
    }

    /// The query, with the question mark; nothing if there is none.
    pub(super) fn query(&self) -> String {
        self.uri.query().map(|query| format!("?{query}")).unwrap_or_default()
    }

    /// Sends a call to a provider. Its answer is one, and no refusal.
    pub(super) async fn ask(&self, provider: &Name, call: Call) -> Result<Answer, RequestError> {
        self.ask_with(self.pass(), provider, call).await
    }

    /// What lets one call leave.
    pub(super) fn pass(&self) -> Arc<SendGuard> {
        SendGuard::with_coverage(&self.services.admission.keys, &self.head, &self.key, Coverage::Unlimited)
    }

    /// Asks with a pass that tells afterwards whether the call has left.
    pub(super) async fn ask_with(
        &self,
        pass: Arc<SendGuard>,
        provider: &Name,
        call: Call,
    ) -> Result<Answer, RequestError> {
        let services = &self.services;
        let found = services.node.catalog().provider(provider.as_str());
        let found = found.ok_or(RequestError::NoUsableProvider)?;
        let prepared = services.targets.providers.prepare(&found).map_err(|unusable| {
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
        let response = response.map_err(|error| pass.rejection().unwrap_or_else(|| attempt_error(&error)))?;
        let answer = Answer::of(response, provider).await;
        if matches!(answer, Err(RequestError::CredentialsExhausted)) {
            services.targets.providers.reload_credentials(provider);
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
pub(super) enum Answer {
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
        Ok(Self::Refused(response_from(status, headers, body.into())))
    }

    /// For the client, who is told streams in the provider's own words.
    pub(super) async fn passed_on(self) -> Result<Response, RequestError> {
        Ok(encode::for_client(Surface::OpenAiEvents, self.unchanged().await?).await)
    }

    /// As it came: JSON whole, everything else piece by piece.
    pub(super) async fn unchanged(self) -> Result<Response, RequestError> {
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
            let whole = body.whole(ANSWER_BYTES_MAX).await.map_err(|error| attempt_error(&error))?;
            return Ok(response_from(status, headers, whole.into()));
        }
        let pieces = try_unfold(body, async |mut body| {
            Ok::<_, quorate_upstream::AttemptError>(body.piece().await?.map(|piece| (piece, body)))
        });
        Ok(response_from(status, headers, Body::from_stream(pieces)))
    }

    /// The whole of it, to be read here; the refusal if it is one.
    pub(super) async fn read(self) -> Result<(Bytes, http::StatusCode, HeaderMap), NotRead> {
        match self {
            Self::Refused(response) => Err(NotRead::Refused(Box::new(response))),
            Self::Given(response) => {
                let UpstreamResponse { status, headers, body, .. } = *response;
                let whole = body
                    .whole(ANSWER_BYTES_MAX)
                    .await
                    .map_err(|error| NotRead::Failed(attempt_error(&error)))?;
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
pub(super) struct Named<T>(pub(crate) T);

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
