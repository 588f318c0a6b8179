//! The only way to a provider. A [`Permit`] sends content, and a [`Probe`] cannot carry any.
//!
//! `cargo xtask tidy` checks that no other file of the gateway builds an [`Attempt`].

use super::authenticate_key::Keys;
use super::key_recheck::SendGuard;
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::{Admitted, Payer};
use bytes::Bytes;
use http::{HeaderMap, Method};
use quorate_catalog::{GuardrailSpec, ModelSpec};
use quorate_dialect::operations::realtime::cancel_event;
use quorate_dialect::{Operation, UpstreamBody};
use quorate_domain::MonoTime;
use quorate_rules::internal::{Call, Caller, Content, Destination, Purpose};
use quorate_upstream::{
    Attempt, AttemptError, Connected, PreSendCheck, Provider, SocketReader, SocketWriter, Unconditional,
    UpstreamResponse,
};
use std::sync::Arc;

/// The proof that the rules have allowed a call. Its guard checks the key again just before the first byte (G3).
#[derive(Clone)]
pub(crate) struct Permit<Guard = SendGuard>(Arc<Guard>);

/// The permit for guardrail services. It outlasts the key, because a response that is under way must still be screened.
pub(crate) type ServicePermit = Permit<Unconditional>;

/// The sending half of a provider's WebSocket, which takes content only with a permit.
pub(crate) struct PermitWriter(SocketWriter);

/// The gateway's own call, which has no caller: a health check, or the poll or cancellation of a job.
#[derive(Clone)]
pub(crate) struct Probe {
    pub(crate) method: Method,
    /// The path and query, relative to the provider's base URL.
    pub(crate) path: String,
    pub(crate) credential: usize,
    pub(crate) deadline: MonoTime,
}

impl Permit {
    /// Decides a request's call to one model of its route.
    pub(crate) fn for_model(
        keys: &Keys,
        purpose: Purpose,
        request: &Admitted,
        model: &ModelSpec,
    ) -> Result<Self, RequestError> {
        let (to, content) =
            (Destination::Model(request.model(), model), &request.content(&keys.node, purpose));
        keys.node.decide(&Call { purpose, caller: request.caller(), to, content })?;
        Ok(Self(SendGuard::new(keys, &request.payer)))
    }

    /// Decides a payer's direct call.
    pub(crate) fn direct(keys: &Keys, payer: &Payer) -> Result<Self, RequestError> {
        debug_assert!(payer.direct.is_some(), "a routed call is decided with its model");
        keys.node.decide(&payer.call(""))?;
        Ok(Self(SendGuard::new(keys, payer)))
    }

    pub(crate) const fn guard(&self) -> &Arc<SendGuard> {
        &self.0
    }

    /// Returns the `GET` that follows a redirect within the provider's own host. It keeps the first one's guard.
    pub(crate) fn redirected(
        attempt: &Attempt,
        response: &UpstreamResponse,
        provider: &Provider,
    ) -> Option<Attempt> {
        let path = attempt.wording.own_path.as_deref().filter(|_| attempt.method == Method::GET)?;
        let url = response.redirect_within(provider, path)?;
        let mut next = attempt.clone();
        next.wording.own_path = Some(url.into());
        Some(next)
    }

    /// Opens a WebSocket with one of a provider's credentials. The inner error is the provider's refusal.
    pub(crate) async fn connect(
        &self,
        (provider, credential): (&Provider, usize),
        (path, query): (&str, &[(&str, &str)]),
        headers: HeaderMap,
    ) -> Result<Result<(PermitWriter, SocketReader), Box<UpstreamResponse>>, AttemptError> {
        // The handshake has no content. The session checks the key before each event.
        Ok(match provider.connect(credential, path, query, headers).await? {
            Connected::Socket(socket) => {
                let (writer, reader) = socket.split();
                Ok((PermitWriter(writer), reader))
            }
            Connected::Refused(response) => Err(response),
        })
    }
}

impl PermitWriter {
    /// Sends an event. The caller checks the permit's guard first, because it can wait for a lease.
    pub(crate) async fn send(&mut self, _: &Permit, event: String) -> Result<(), AttemptError> {
        self.0.send(event).await
    }

    /// Cancels the response in progress, which needs no permit.
    pub(crate) async fn cancel_response(&mut self) -> Result<(), AttemptError> {
        self.0.send(cancel_event()).await
    }

    pub(crate) async fn close(&mut self) {
        self.0.close().await;
    }
}

impl ServicePermit {
    /// Decides the calls to these guardrails' services.
    pub(crate) fn for_services<'a>(
        node: &NodeContext,
        caller: Caller<'_>,
        guardrails: impl Iterator<Item = &'a GuardrailSpec>,
    ) -> Result<Self, RequestError> {
        for to in guardrails.map(Destination::Service) {
            node.decide(&Call { purpose: Purpose::Screening, caller, to, content: Content::PLAIN })?;
        }
        Ok(Self(Arc::new(Unconditional)))
    }
}

impl<Guard: PreSendCheck> Permit<Guard> {
    /// Builds a `POST` with one of the provider's credentials.
    pub(crate) fn post(
        &self,
        credential: usize,
        headers: HeaderMap,
        body: UpstreamBody,
        deadline: MonoTime,
    ) -> Attempt {
        let (method, operation, permit) = (Method::POST, Operation::Chat, self.0.clone());
        Attempt { method, operation, credential, headers, wording: body, deadline, permit, seal: None }
    }
}

impl Probe {
    /// Describes a `GET` with the provider's first credential.
    pub(crate) const fn get(path: String, deadline: MonoTime) -> Self {
        Self { method: Method::GET, path, credential: 0, deadline }
    }

    /// Sends it. A `POST` has an empty JSON object as its body.
    pub(crate) async fn send(self, provider: &Provider) -> Result<UpstreamResponse, AttemptError> {
        let chunks = (self.method == Method::POST).then_some(Bytes::from_static(b"{}")).into_iter().collect();
        let body = UpstreamBody::native_chunks(chunks, self.path.into()).opaque();
        let attempt =
            Permit(Arc::new(Unconditional)).post(self.credential, HeaderMap::new(), body, self.deadline);
        provider.send(Attempt { method: self.method, ..attempt }).await
    }
}
