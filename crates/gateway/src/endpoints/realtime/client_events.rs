//! Takes each event of a client through the rules to the provider. A response is requested only after its cost is
//! reserved.

use super::close::CloseReason;
use super::session::Session;
use super::terms::Terms;
use super::{screen, turn};
use crate::admission::{Permit, PermitWriter};
use crate::error::RequestError;
use crate::guardrails::{attached, refuse_unscreened};
use crate::pipeline::read_directives;
use crate::request::{Admitted, Endpoint, Permits, stored_id_mapping};
use axum::extract::ws::{Message, WebSocket};
use futures_util::StreamExt;
use futures_util::stream::SplitStream;
use quorate_dialect::internal::{Draft, SessionInput};
use quorate_dialect::operations::realtime::{
    ClientEvent, ClientEventError, UnboundedPolicy, error_event, event_id,
};
use quorate_dialect::wire::JsonBody;
use quorate_dialect::wire::{ErrorBody, ErrorKind, InvalidRequest};
use quorate_dialect::{ClientApi, Operation};
use std::sync::Arc;

const RESPONSE_TO_SPEECH: &str = r#"{"type":"response.create"}"#;

/// The direction from the client to the provider.
pub(super) struct ClientEvents<'a> {
    pub(super) session: &'a Session,
    pub(super) client: SplitStream<WebSocket>,
    pub(super) sender: PermitWriter,
    /// The session's permits, with those of limits that were created after it began.
    pub(super) permits: Permits,
    /// A message that arrived while a response waited for its reservation.
    pub(super) next: Option<Message>,
    /// Whether the client has cancelled the latest response. The next one then waits for its end.
    pub(super) has_cancelled: bool,
}

/// The reason why an event is not sent.
enum Stop {
    /// The client gets this error, and the session goes on.
    Refused(ErrorBody),
    /// The key or a rule no longer allows the session.
    Forbidden(RequestError),
    Closed(CloseReason),
}

impl ClientEvents<'_> {
    /// Relays events until the session must end.
    pub(super) async fn relay(&mut self) -> CloseReason {
        let session = self.session;
        loop {
            let message = tokio::select! {
                () = session.speech_ended.notified() => Some(Message::text(RESPONSE_TO_SPEECH)),
                message = self.receive() => message,
            };
            let (result, event) = match &message {
                Some(Message::Text(event)) => (self.forward(event).await, event.as_str()),
                Some(_) => (Err(RequestError::from(InvalidRequest::NotAnObject).into()), ""),
                None => return CloseReason::ClientGone,
            };
            match result {
                Ok(()) => {}
                Err(Stop::Refused(error)) => {
                    session.send_to_client(error_event(&error, event_id(event).as_deref())).await;
                }
                Err(Stop::Forbidden(error)) => return self.finish_response(message, error).await,
                Err(Stop::Closed(reason)) => return reason,
            }
        }
    }

    /// Lets the last response of a revoked key finish, unless the client cancels it or leaves.
    async fn finish_response(&mut self, mut message: Option<Message>, error: RequestError) -> CloseReason {
        let session = self.session;
        while let Some(event) = message {
            if matches!(event.to_text().map(SessionInput::read), Ok(Ok(SessionInput::Cancel))) {
                return CloseReason::Failed(error);
            }
            message = tokio::select! {
                () = session.between_responses() => return CloseReason::Failed(error),
                message = self.receive() => message,
            };
        }
        CloseReason::ClientGone
    }

    /// Returns the next message with data, or `None` once the client has left.
    async fn receive(&mut self) -> Option<Message> {
        while self.next.is_none() {
            let message = self.client.next().await?.ok()?;
            self.session.record_activity();
            match message {
                Message::Text(_) | Message::Binary(_) => return Some(message),
                Message::Close(_) => return None,
                Message::Ping(_) | Message::Pong(_) => {}
            }
        }
        self.next.take()
    }

    /// Answers pings up to the client's next message, and resolves if the client leaves before that.
    async fn client_gone(&mut self) {
        self.next = self.receive().await;
        if self.next.is_some() {
            std::future::pending::<()>().await;
        }
    }

    async fn forward(&mut self, event: &str) -> Result<(), Stop> {
        let terms = self.session.admit(Session::check).await.map_err(Stop::Forbidden)?;
        match SessionInput::read(event)? {
            SessionInput::Content(draft) => return Box::pin(self.forward_content(terms, *draft)).await,
            SessionInput::Audio => refuse_unscreened(terms.on_input(), "audio: send text")?,
            SessionInput::Cancel => self.has_cancelled = true,
            SessionInput::Control => {}
        }
        let event = self.validate(event)?;
        self.send(&terms.permit, event).await
    }

    async fn forward_content(&mut self, terms: Arc<Terms>, mut draft: Draft) -> Result<(), Stop> {
        let session = self.session;
        if draft.is_response() && session.is_responding() && !self.has_cancelled {
            let message = "a response is in progress: wait for response.done, or cancel it";
            let error = ErrorBody::new(ErrorKind::InvalidRequestError, message);
            return Err(Stop::Refused(error.with_code("conversation_already_has_active_response")));
        }
        self.expand_and_screen(terms, &mut draft).await?;
        let examples = session.settings.lock().move_examples(&mut draft);
        for event in examples {
            let terms = session.admit(Session::check).await.map_err(Stop::Forbidden)?;
            let event = self.validate(&event)?;
            self.send(&terms.permit, event).await?;
        }
        if draft.is_response() {
            return self.request_response(&draft).await;
        }
        let mut terms = session.admit(Session::check).await.map_err(Stop::Forbidden)?;
        let edited = session.settings.lock().edit(draft, &terms.parameters).map_err(RequestError::from)?;
        if edited.settings.models() != session.settings.lock().models() {
            terms = Arc::new(terms.renew(&session.services, &edited.settings)?);
        }
        let event = self.validate(&edited.event)?;
        *session.settings.lock() = edited.settings;
        self.send(&terms.permit, event).await
    }

    /// Expands the event's prompt template, runs the input guardrails, and opens the ids of stored objects.
    async fn expand_and_screen(&mut self, terms: Arc<Terms>, draft: &mut Draft) -> Result<(), Stop> {
        let (session, services, payer) = (self.session, &self.session.services, &terms.request.payer);
        if draft.has_media() {
            refuse_unscreened(terms.on_input(), "audio or images: send text")?;
        }
        session.settings.lock().complete(draft);
        let mut json = JsonBody::new(draft.request());
        let directives = read_directives(
            &services.node,
            &Endpoint::new(ClientApi::Responses, Operation::Chat),
            &mut session.exchange.lock(),
            (payer.headers.expose(), &mut json),
            services.limits.body_bytes_max,
        )?;
        if let Some(directives) = directives {
            terms.refuse_new(&attached(&services.node.catalog(), &payer.key, [], &directives.requested)?)?;
        }
        let mut body = json.bytes().clone();
        if terms.on_input().next().is_some() {
            body = Box::pin(screen::input(session, (&terms, self.request(&terms)), body)).await?;
        }
        draft.set_request(&body)?;
        Ok(draft.open_ids(|part| {
            match stored_id_mapping::open_in_body(&services.node, ClientApi::Responses, &payer.key, part)? {
                (_, Some(at)) if at != *terms.target.provider.name() => Err(RequestError::NoMatchingProvider),
                (part, _) => Ok(part),
            }
        })?)
    }

    /// Requests a response, if the budgets cover it. Starts over if its terms change while it queues.
    async fn request_response(&mut self, draft: &Draft) -> Result<(), Stop> {
        let session = self.session;
        session.between_responses().await;
        loop {
            let terms = session.admit(Session::decide).await.map_err(Stop::Forbidden)?;
            let edited =
                session.settings.lock().edit(draft.clone(), &terms.parameters).map_err(RequestError::from)?;
            if edited.wants_audio {
                terms.check_audio_output()?;
            }
            let decoded = session.conversation.lock().on_client_event(&edited.event)?;
            let ClientEvent::Answer(create) = decoded else { unreachable!("the draft is a response") };
            session.record_by(&terms);
            let reserving =
                Box::pin(turn::reserve(session, (Arc::clone(&terms), self.request(&terms)), create.limit));
            let (unsent, permit) = tokio::select! {
                reserved = reserving => reserved?,
                () = self.client_gone() => return Err(Stop::Closed(CloseReason::ClientGone)),
            };
            let is_same =
                |now: Arc<Terms>| now.parameters == terms.parameters && session.is_recorded_by(&now);
            if permit.guard().check().is_err() || !session.check().is_ok_and(is_same) {
                continue;
            }
            let reserved = unsent.take();
            // If budgets count the session, always send an output limit instead of trusting the provider's default.
            let is_counted = session.conversation.lock().unbounded_policy() == UnboundedPolicy::Refused;
            let limit =
                (is_counted && create.limit.is_none()).then_some(terms.target.model.spec.output_tokens_max);
            let event =
                session.conversation.lock().request_response(create, reserved.lowered_limit.or(limit));
            (self.permits, self.has_cancelled) = (reserved.permits.clone(), false);
            *session.active_response.lock() = Some((reserved, terms));
            session.changed.notify_waiters();
            return self.send(&permit, event).await;
        }
    }

    fn request(&self, terms: &Terms) -> Admitted {
        let mut request = terms.request.clone();
        request.payer.permits = self.permits.clone();
        request
    }

    /// Validates an event that asks for no response, and adds it to the bound of the prompt.
    fn validate(&self, event: &str) -> Result<String, ClientEventError> {
        match self.session.conversation.lock().on_client_event(event)? {
            ClientEvent::Plain(event) => Ok(event.into_owned()),
            ClientEvent::Answer(_) => unreachable!("`request_response` takes every response"),
        }
    }

    async fn send(&mut self, permit: &Permit, event: String) -> Result<(), Stop> {
        let sent = self.sender.send(permit, event).await;
        sent.map_err(|_| Stop::Closed(CloseReason::Failed(self.session.provider_disconnected())))
    }
}

impl From<RequestError> for Stop {
    fn from(error: RequestError) -> Self {
        Self::Refused(error.body())
    }
}

impl From<ClientEventError> for Stop {
    fn from(error: ClientEventError) -> Self {
        match error {
            ClientEventError::Invalid(invalid) => RequestError::from(invalid).into(),
            ClientEventError::Unbounded(unbounded) => RequestError::from(unbounded).into(),
        }
    }
}
