//! Relays the events of a realtime session in both directions, with backpressure. A response is requested
//! from the provider only after its cost is reserved.

use super::close::{self, CloseReason};
use super::connect::ProviderSession;
use super::session_state::{Session, is_counted};
use crate::admission::SendGuard;
use crate::billing::{AttemptReservation, WithoutUsage};
use crate::error::RequestError;
use crate::pipeline::Services;
use crate::request::{Admitted, Charged, Client, FailedAttempt, Inference, Turn};
use crate::targets::Target;
use axum::extract::ws::{Message, WebSocket};
use futures_util::StreamExt;
use futures_util::stream::SplitStream;
use parking_lot::Mutex;
use quorate_dialect::chat::{ReportedUsage, Unbounded};
use quorate_dialect::operations::realtime::{
    ClientEvent, ClientEventError, ResponseRequest, TurnEvent, UnboundedPolicy, error_event, event_id,
};
use quorate_dialect::wire::{ErrorBody, ErrorKind, InvalidRequest};
use quorate_upstream::{SocketReader, SocketWriter};
use quorate_wallet::Receipt;
use std::sync::Arc;
use tokio::sync::{Mutex as AsyncMutex, Notify, oneshot};

/// The state that only the client-to-provider direction uses.
struct ClientToProvider {
    sender: SocketWriter,
    /// `None` while the task that reserves for a response owns it.
    request: Option<Admitted>,
}

/// Relays events until the client, the provider or this node ends the session. Returns the total charge, and
/// the error that ended the session.
pub(super) async fn run(
    services: &Arc<Services>,
    (request, receipt): (Admitted, Option<Receipt>),
    provider: ProviderSession,
    socket: WebSocket,
) -> (Charged, Option<RequestError>) {
    let _open = services.node.metrics.stream_open();
    let ProviderSession { target, conversation, created, sender, mut receiver } = provider;
    let (sink, mut client) = socket.split();
    let session = Session {
        services: Arc::clone(services),
        target: Arc::new(target),
        conversation: Mutex::new(conversation),
        active_response: Mutex::new(None),
        changed: Notify::new(),
        speech_ended: Notify::new(),
        client: AsyncMutex::new(sink),
        last_activity: Mutex::new(services.node.now()),
        charged: Mutex::new(Charged::NOTHING),
        receipt,
    };
    let guard = SendGuard::new(&services.admission.keys, &request.payer);
    let mut outbound = ClientToProvider { sender, request: Some(request) };
    let reason = tokio::select! {
        // Poll this first, so that nothing is relayed once the session must end.
        biased;
        reason = close::must_close(&session, &guard) => reason,
        reason = relay_provider(&session, &created, &mut receiver) => reason,
        reason = relay_client(&session, &guard, &mut client, &mut outbound) => reason,
    };
    let error = if let CloseReason::Failed(error) = &reason { Some(error.clone()) } else { None };
    close::close(&session, reason, client, outbound.sender, receiver).await;
    (session.charged.into_inner(), error)
}

async fn relay_client(
    session: &Session,
    guard: &SendGuard,
    client: &mut SplitStream<WebSocket>,
    outbound: &mut ClientToProvider,
) -> CloseReason {
    loop {
        let create = tokio::select! {
            () = session.speech_ended.notified() => Ok(Some(session.conversation.lock().response_to_speech())),
            message = client.next() => match message {
                Some(Ok(message)) => handle_message(session, guard, message, outbound).await,
                Some(Err(_)) | None => Err(CloseReason::ClientGone),
            }
        };
        let done = match create {
            Ok(Some(create)) => create_response(session, create, outbound).await,
            Ok(None) => Ok(()),
            Err(reason) => Err(reason),
        };
        if let Err(reason) = done {
            return reason;
        }
    }
}

/// Forwards a client's event to the provider. A `response.create` is returned instead.
async fn handle_message(
    session: &Session,
    guard: &SendGuard,
    message: Message,
    outbound: &mut ClientToProvider,
) -> Result<Option<ResponseRequest>, CloseReason> {
    record_activity(session);
    let text = match message {
        Message::Text(text) => text,
        Message::Close(_) => return Err(CloseReason::ClientGone),
        Message::Ping(_) | Message::Pong(_) => return Ok(None),
        Message::Binary(_) => {
            send_error(session, &InvalidRequest::NotAnObject.into(), None).await;
            return Ok(None);
        }
    };
    if session.active_response.lock().is_none() {
        guard.check_through_outage().await.map_err(CloseReason::Failed)?;
    }
    let decoded = session.conversation.lock().on_client_event(&text);
    match decoded {
        Ok(ClientEvent::Answer(create)) => return Ok(Some(create)),
        Ok(ClientEvent::Plain(event)) => {
            let sent = outbound.sender.send(event.into_owned()).await;
            sent.map_err(|_| provider_disconnected(session))?;
        }
        Err(rejection) => {
            let error = match rejection {
                ClientEventError::Invalid(invalid) => invalid.into(),
                ClientEventError::Unbounded(unbounded) => unbounded.into(),
            };
            send_error(session, &error, event_id(&text).as_deref()).await;
        }
    }
    Ok(None)
}

/// Requests a response from the provider, if the budgets cover it.
async fn create_response(
    session: &Session,
    create: ResponseRequest,
    outbound: &mut ClientToProvider,
) -> Result<(), CloseReason> {
    if session.active_response.lock().is_some() {
        let error = ErrorBody::new(
            ErrorKind::InvalidRequestError,
            "a response is in progress: wait for response.done, or cancel it",
        );
        let error = error.with_code("conversation_already_has_active_response");
        session.send_to_client(error_event(&error, create.event_id())).await;
        return Ok(());
    }
    match reserve_detached(session, &create, outbound).await {
        Ok(reserved) => {
            let event = {
                let mut conversation = session.conversation.lock();
                // If budgets count the session, always send an output limit instead of trusting the
                // provider's default.
                let is_bounded =
                    conversation.unbounded_policy() != UnboundedPolicy::Allowed && create.limit.is_none();
                let limit = is_bounded.then_some(session.target.model.spec.output_tokens_max);
                conversation.request_response(create, reserved.lowered_limit.or(limit))
            };
            *session.active_response.lock() = Some(reserved);
            session.changed.notify_waiters();
            outbound.sender.send(event).await.map_err(|_| provider_disconnected(session))
        }
        Err(error) => {
            send_error(session, &error, create.event_id()).await;
            Ok(())
        }
    }
}

/// Reserves the maximum cost of a response. A separate task does this, and releases the reservation if the
/// session ends meanwhile.
async fn reserve_detached(
    session: &Session,
    create: &ResponseRequest,
    outbound: &mut ClientToProvider,
) -> Result<AttemptReservation, RequestError> {
    let Some(mut request) = outbound.request.take() else { return Err(RequestError::NotReady) };
    let (bound, extras) = {
        let conversation = session.conversation.lock();
        (conversation.bound(), conversation.unbounded_policy())
    };
    let model = request.inference.model().to_owned();
    request.inference = Inference::Turn(Turn::new(model, bound, create.limit));
    let (services, target) = (Arc::clone(&session.services), Arc::clone(&session.target));
    let (mut client, _waiting) = Client::new();
    let receipt = session.receipt.clone();
    let (result_tx, result_rx) = oneshot::channel();
    session.services.node.drain.spawn(async move {
        let reserved =
            reserve_response(&services, (&mut request, receipt.as_ref()), (&target, extras), &mut client)
                .await;
        if let Err((_, Ok(reserved))) = result_tx.send((request, reserved)) {
            services.node.funds.cancel(reserved.reservation);
        }
    });
    let (request, reserved) = result_rx.await.map_err(|_| RequestError::NotReady)?;
    outbound.request = Some(request);
    reserved
}

async fn relay_provider(session: &Session, created: &str, receiver: &mut SocketReader) -> CloseReason {
    if let Err(reason) = forward_event(session, created).await {
        return reason;
    }
    loop {
        let event = tokio::select! {
            event = receiver.receive() => event,
            () = close::stalled(session) => {
                let provider = session.target.provider.name().to_string();
                return CloseReason::Failed(RequestError::ProviderTimeout { provider, may_have_been_charged: true });
            }
        };
        let Ok(Some(event)) = event else { return provider_disconnected(session) };
        record_activity(session);
        if let Err(reason) = forward_event(session, &event).await {
            return reason;
        }
    }
}

/// Processes a provider's event and forwards it. The end of a response is forwarded only after it is settled.
async fn forward_event(session: &Session, event: &str) -> Result<(), CloseReason> {
    let decoded = session.conversation.lock().on_provider_event(event);
    match decoded.news {
        TurnEvent::Nothing => {}
        TurnEvent::Spoken => session.speech_ended.notify_one(),
        TurnEvent::Begun => check_requested(session)?,
        TurnEvent::Ended(usage) => session.settle(usage, WithoutUsage::Assumed).await,
        TurnEvent::Failed(usage) => session.settle(usage, WithoutUsage::Nothing).await,
        TurnEvent::NotBegun => session.settle(ReportedUsage::Absent, WithoutUsage::Nothing).await,
    }
    if let Some(event) = decoded.forward {
        session.send_to_client(event.into_owned()).await;
    }
    Ok(())
}

/// Ends a budgeted session if the provider starts a response by itself, because nothing is reserved for it.
fn check_requested(session: &Session) -> Result<(), CloseReason> {
    if session.active_response.lock().is_some()
        || session.conversation.lock().unbounded_policy() == UnboundedPolicy::Allowed
    {
        return Ok(());
    }
    let provider = session.target.provider.name().to_string();
    tracing::error!(
        request = session.target.label.request(),
        provider,
        "the provider started a response that was not requested: closing the session"
    );
    Err(CloseReason::Failed(RequestError::ProviderBadAnswer(provider)))
}

/// Sends the client the reason why one of its events was not forwarded.
async fn send_error(session: &Session, error: &RequestError, event_id: Option<&str>) {
    session.send_to_client(error_event(&error.body(), event_id)).await;
}

fn record_activity(session: &Session) {
    *session.last_activity.lock() = session.services.node.now();
}

fn provider_disconnected(session: &Session) -> CloseReason {
    let provider = session.target.provider.name().to_string();
    let may_have_been_charged = session.active_response.lock().is_some();
    CloseReason::Failed(RequestError::ProviderUnreachable { provider, may_have_been_charged })
}

/// Reserves for one response, using the current key and budgets.
async fn reserve_response(
    services: &Services,
    (request, receipt): (&mut Admitted, Option<&Receipt>),
    (target, extras): (&Target, UnboundedPolicy),
    client: &mut Client,
) -> Result<AttemptReservation, RequestError> {
    let (payer, model) = request.payer_and_model();
    services.admission.readmit(payer, model).await?;
    if extras == UnboundedPolicy::Allowed && is_counted(services, request, target) {
        return Err(Unbounded::BegunWithoutBudget.into());
    }
    // A session cannot move to a cheaper model.
    request.may_use_cheaper = false;
    let capacity_wait = request.options.budget_wait;
    let mut reserved = match services.reserver.reserve(request, target, capacity_wait, client).await {
        Ok(reserved) => reserved.with_receipt(receipt),
        Err(FailedAttempt::Rejected(error)) => return Err(error),
        Err(FailedAttempt::HeldBack(cooldown)) => return Err(RequestError::CoolingDown(cooldown.left)),
        Err(
            FailedAttempt::Abandoned { .. } | FailedAttempt::TakenByOtherLeg | FailedAttempt::Target { .. },
        ) => {
            return Err(RequestError::CutOff);
        }
    };
    services.reserver.capacity.charge_request(&mut reserved).await;
    // The key may have been revoked while the request was queued.
    if let Err(error) =
        SendGuard::new(&services.admission.keys, &request.payer).check_with_reservation().await
    {
        services.node.funds.cancel(reserved.reservation);
        return Err(error);
    }
    Ok(reserved)
}
