//! Sends one call to a provider, with that provider's first credential.

use super::authenticated_request::{CallStatus, DirectRequest};
use super::relay_response::DirectResponse;
use super::spooled_body::streamed;
use crate::admission::{Permit, SendGuard};
use crate::error::{RequestError, attempt_error};
use crate::pipeline::Services;
use crate::request::{DirectCall, caller_credential};
use axum::response::Response;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue, Method};
use quorate_dialect::UpstreamBody;
use quorate_dialect::operations::IdSealer;
use quorate_domain::{MonoTime, Name};
use quorate_rules::internal::{DirectTarget, Purpose};
use quorate_spool::internal::SpoolReader;
use quorate_upstream::internal::StreamedBody;
use quorate_upstream::{Attempt, Provider};
use std::sync::Arc;

/// How often a `GET` follows a redirect within its provider's host.
const REDIRECTS_MAX: usize = 3;

/// One HTTP request to a provider, without its body.
pub(crate) struct ProviderCall {
    pub(crate) method: Method,
    /// The path and query, relative to the provider's base URL.
    pub(crate) path: String,
    /// Whether the response is opaque, so that it is not inspected whatever its content type.
    pub(crate) is_opaque: bool,
    pub(crate) seal: Option<Arc<dyn IdSealer>>,
}

/// The body of a call. It is sent only with a permit for its purpose.
#[derive(Default)]
pub(crate) struct Payload {
    chunks: Vec<Bytes>,
    streamed: Option<StreamedBody>,
    /// The headers that describe it. Without a `Content-Type`, it is JSON.
    headers: HeaderMap,
    /// Whether the call's URL authorises it, so that the caller's own credential is not needed.
    is_presigned: bool,
}

impl Payload {
    pub(crate) fn json(body: Bytes) -> Self {
        Self { chunks: vec![body], ..Self::default() }
    }

    /// Takes chunks of the client's body, which keep its `Content-Type`.
    pub(crate) fn of_client(request: &DirectRequest, chunks: Vec<Bytes>) -> Self {
        Self { chunks, ..Self::of_type(request.headers.expose().get(CONTENT_TYPE).cloned()) }
    }

    /// Takes a spool's content, and the text before and after it.
    pub(crate) fn spooled(
        content: SpoolReader,
        around: [Bytes; 2],
        content_type: Option<HeaderValue>,
    ) -> Self {
        Self { streamed: Some(streamed(content, around)), ..Self::of_type(content_type) }
    }

    /// Adds headers that are not forwarded by themselves.
    pub(crate) fn with_headers(mut self, headers: HeaderMap) -> Self {
        self.headers.extend(headers);
        self
    }

    pub(crate) fn presigned(self) -> Self {
        Self { is_presigned: true, ..self }
    }

    fn of_type(content_type: Option<HeaderValue>) -> Self {
        Self { headers: content_type.into_iter().map(|it| (CONTENT_TYPE, it)).collect(), ..Self::default() }
    }
}

/// A call that is ready to be sent.
pub(crate) struct PreparedCall {
    services: Arc<Services>,
    provider: Arc<Provider>,
    attempt: Attempt,
    streamed: Option<StreamedBody>,
    guard: Arc<SendGuard>,
    has_caller_credential: bool,
}

impl PreparedCall {
    /// Sends the call. Also returns the provider's status, if it responded.
    pub(crate) async fn send(self) -> (Option<CallStatus>, Result<DirectResponse, RequestError>) {
        let Self { services, provider, mut attempt, streamed, guard, has_caller_credential } = self;
        let forwarded = has_caller_credential.then(|| attempt.headers.clone());
        let mut redirects_left = REDIRECTS_MAX;
        let response = loop {
            let sent = match &streamed {
                Some(body) => provider.send_streamed(attempt.clone(), body).await,
                None => provider.send(attempt.clone()).await,
            };
            let error = match sent {
                Ok(response) => match Permit::redirected(&attempt, &response, &provider) {
                    Some(next) if redirects_left > 0 => {
                        (attempt, redirects_left) = (next, redirects_left - 1);
                        continue;
                    }
                    Some(_) | None => break response,
                },
                Err(error) => attempt_error(&error),
            };
            if !guard.may_resend().await {
                return (None, Err(guard.rejection().unwrap_or(error)));
            }
        };
        let status = response.status;
        let (result, fault) = DirectResponse::classify(response, &provider, forwarded.as_ref()).await;
        if matches!(result, Err(RequestError::CredentialsExhausted)) {
            services.targets.providers.reload_credentials(provider.name());
        }
        (Some((status, fault)), result)
    }
}

impl ProviderCall {
    pub(crate) const fn new(method: Method, path: String) -> Self {
        Self { method, path, is_opaque: false, seal: None }
    }

    pub(crate) fn get(path: String) -> Self {
        Self::new(Method::GET, path)
    }

    /// Marks the response as one that is not decoded.
    pub(crate) fn opaque(self) -> Self {
        Self { is_opaque: true, ..self }
    }

    /// Sends a lookup, which cannot carry content. A `POST` has an empty JSON object as its body.
    pub(crate) async fn send(
        self,
        request: &DirectRequest,
        provider: &Name,
    ) -> Result<DirectResponse, RequestError> {
        let payer = request.payer(
            Purpose::Lookup,
            DirectCall::to(DirectTarget::Storage(provider.clone(), None)),
            None,
        )?;
        let payload =
            if self.method == Method::POST { Payload::json("{}".into()) } else { Payload::default() };
        self.send_with(request, provider, &Permit::direct(&request.services.admission.keys, &payer)?, payload)
            .await
    }

    /// Sends the call with a permit, whose guard afterwards shows whether the provider may have received it.
    pub(crate) async fn send_with(
        self,
        request: &DirectRequest,
        provider: &Name,
        permit: &Permit,
        payload: Payload,
    ) -> Result<DirectResponse, RequestError> {
        let (status, result) = self.prepare(request, provider, permit, payload)?.send().await;
        request.end_call(status);
        result
    }

    /// Prepares the call, which can then be sent even if the client disconnects.
    pub(crate) fn prepare(
        self,
        request: &DirectRequest,
        provider: &Name,
        permit: &Permit,
        payload: Payload,
    ) -> Result<PreparedCall, RequestError> {
        let (services, config) = (&request.services, request.provider(provider)?);
        let prepared = services.targets.providers.prepare(&config).map_err(|unusable| {
            tracing::error!(key = request.key.id.get(), %unusable, "provider cannot be used from this node");
            RequestError::NoUsableProvider
        })?;
        // Stored objects are created and looked up in the account of the first credential.
        if prepared.main_credential().is_empty() {
            return Err(RequestError::NoUsableProvider);
        }
        let mut headers = request.upstream_headers.clone();
        headers.extend(payload.headers);
        // It would make the provider do something else than the gateway has checked.
        headers.remove("x-http-method-override");
        if config.spec.forward_credential && !payload.is_presigned {
            let credential = caller_credential::for_provider(request.headers.expose(), &prepared);
            headers.extend(credential.ok_or_else(|| RequestError::NoCallerCredential(provider.to_string()))?);
        }
        request.exchange.lock().credential_number = prepared.credential_number(0);
        request.exchange.lock().add_traceparent(&mut headers);
        request.exchange.lock().start_attempt(&config, None, services.node.now());
        let body = UpstreamBody::native_chunks(payload.chunks, self.path.into());
        let mut attempt =
            permit.post(0, headers, if self.is_opaque { body.opaque() } else { body }, MonoTime::NEVER);
        (attempt.method, attempt.seal) = (self.method, self.seal);
        let guard = Arc::clone(permit.guard());
        let has_caller_credential = config.spec.forward_credential;
        Ok(PreparedCall {
            services: Arc::clone(services),
            provider: prepared,
            attempt,
            streamed: payload.streamed,
            guard,
            has_caller_credential,
        })
    }

    /// Sends the call, and seals the ids in the response for the client.
    pub(crate) async fn send_and_seal(
        self,
        request: &DirectRequest,
        provider: &Name,
    ) -> Result<Response, RequestError> {
        let seal = Some(Arc::new(request.sealer(provider)) as _);
        Self { seal, ..self }.send(request, provider).await?.into_client_response().await
    }
}
