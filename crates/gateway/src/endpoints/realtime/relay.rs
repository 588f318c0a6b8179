//! Runs both directions of a realtime session, with backpressure, and relays the provider's events.

use super::client_events::ClientEvents;
use super::close::{self, CloseReason};
use super::connect::ProviderSession;
use super::screen::{self, ResponseScreen};
use super::session::Session;
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::request::Exchange;
use axum::extract::ws::WebSocket;
use futures_util::StreamExt;
use parking_lot::Mutex;
use quorate_dialect::operations::realtime::{ProviderEvent, TurnEvent, UnboundedPolicy};
use quorate_upstream::SocketReader;
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::{Mutex as AsyncMutex, Notify};
use tokio_util::task::TaskTracker;

/// Relays events until the client, the provider or this node ends the session.
pub(super) async fn run(
    services: &Arc<Services>,
    exchange: &mut Exchange,
    provider: ProviderSession,
    socket: WebSocket,
) {
    let _open = services.node.metrics.stream_open();
    let ProviderSession { terms, conversation, settings, created, sender, mut receiver, share: _share } =
        provider;
    let ((sink, client), permits) = (socket.split(), terms.request.payer.permits.clone());
    let session = Session {
        services: Arc::clone(services),
        terms: Mutex::new(terms),
        conversation: Mutex::new(conversation),
        settings: Mutex::new(settings),
        placeholders: Mutex::default(),
        active_response: Mutex::new(None),
        ending: TaskTracker::new(),
        changed: Notify::new(),
        speech_ended: Notify::new(),
        client: AsyncMutex::new(sink),
        last_activity: Mutex::new(services.node.now()),
        exchange: Arc::new(Mutex::new(exchange.clone())),
    };
    // A closed tracker still takes tasks, and waits only while it has any.
    session.ending.close();
    let mut outbound =
        ClientEvents { session: &session, client, sender, permits, next: None, has_cancelled: false };
    let reason = tokio::select! {
        // Poll this first, so that nothing is relayed once the session must end.
        biased;
        reason = close::must_close(&session) => reason,
        Err(error) = relay_provider(&session, &created, &mut receiver) => CloseReason::Failed(error),
        reason = outbound.relay() => reason,
    };
    close::close(&session, &reason, outbound.client, outbound.sender, receiver).await;
    std::mem::swap(exchange, &mut session.exchange.lock());
    if let CloseReason::Failed(error) = reason {
        exchange.fail_stream(error);
    }
}

async fn relay_provider(
    session: &Session,
    created: &str,
    receiver: &mut SocketReader,
) -> Result<Infallible, RequestError> {
    let mut response = None;
    forward_event(session, &mut response, created).await?;
    loop {
        let event = tokio::select! {
            event = receiver.receive() => event,
            () = close::stalled(session) => {
                let provider = session.provider_name();
                return Err(RequestError::ProviderTimeout { provider, may_have_been_charged: true });
            }
        };
        let Ok(Some(event)) = event else { return Err(session.provider_disconnected()) };
        session.record_activity();
        forward_event(session, &mut response, &event).await?;
    }
}

/// Processes a provider's event and forwards it. The end of a response is forwarded only after it is settled.
async fn forward_event(
    session: &Session,
    response: &mut Option<Box<ResponseScreen>>,
    event: &str,
) -> Result<(), RequestError> {
    let ProviderEvent { forward, news } = session.conversation.lock().on_provider_event(event);
    let mut _delivering = None;
    match news {
        TurnEvent::Nothing => {}
        TurnEvent::Spoken => session.speech_ended.notify_one(),
        TurnEvent::Begun => check_requested(session)?,
        TurnEvent::Ended(_) | TurnEvent::Failed(_) | TurnEvent::NotBegun => {
            _delivering = Some(session.ending.token());
            let (node, unknown) =
                (&session.services.node, session.conversation.lock().take_unknown_counters());
            node.metrics.unknown_usage.record(&session.terms().target.config.spec, &unknown, &*node.clock);
            session.settle(news).await;
        }
    }
    let Some(event) = forward else { return Ok(()) };
    for event in screen::output(session, response, (event.into_owned(), news)).await? {
        session.send_to_client(event).await;
    }
    Ok(())
}

/// Ends a budgeted session if the provider starts a response by itself, because nothing is reserved for it.
fn check_requested(session: &Session) -> Result<(), RequestError> {
    if session.is_responding() || session.conversation.lock().unbounded_policy() == UnboundedPolicy::Allowed {
        return Ok(());
    }
    let (terms, provider) = (session.terms(), session.provider_name());
    tracing::error!(
        request = terms.target.label.request(),
        provider,
        "the provider started a response that was not requested: closing the session"
    );
    Err(RequestError::ProviderBadAnswer(provider))
}
