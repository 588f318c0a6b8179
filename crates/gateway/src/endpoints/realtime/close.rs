//! Closes a realtime session: detects when it must end, reports the reason to the client, and settles the
//! response in progress.

use super::session_state::Session;
use crate::admission::SendGuard;
use crate::billing::WithoutUsage;
use crate::error::RequestError;
use axum::extract::ws::{CloseFrame, Message, WebSocket, close_code};
use futures_util::stream::SplitStream;
use futures_util::{SinkExt, StreamExt};
use quorate_dialect::chat::ReportedUsage;
use quorate_dialect::operations::realtime::{TurnEvent, cancel_event, error_event};
use quorate_dialect::wire::{ErrorBody, ErrorKind};
use quorate_upstream::{SocketReader, SocketWriter};
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The longest wait for the client to read the close reason, and for the provider to report the usage of a
/// cancelled response. It is shorter than the time that a stopping node gives its requests.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The reason why a session ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CloseReason {
    /// The client disconnected.
    ClientGone,
    /// The session reached its maximum duration or its idle timeout. Holds the message for the client.
    Expired(&'static str),
    /// The session failed with this error.
    Failed(RequestError),
}

impl CloseReason {
    /// Returns the error for the client, and the WebSocket close code.
    fn error_and_code(&self) -> Option<(ErrorBody, u16)> {
        match self {
            Self::ClientGone => None,
            Self::Expired(reason) => {
                let error =
                    ErrorBody::new(ErrorKind::InvalidRequestError, *reason).with_code("session_expired");
                Some((error, close_code::AWAY))
            }
            Self::Failed(error) => {
                let code = if matches!(error, RequestError::NotReady | RequestError::CutOff) {
                    close_code::RESTART
                } else if error.classify().0.is_client_error() {
                    close_code::POLICY
                } else {
                    close_code::ERROR
                };
                Some((error.body(), code))
            }
        }
    }
}

/// Resolves when the session must end, even if both sides are still sending.
pub(super) async fn must_close(session: &Session, guard: &SendGuard) -> CloseReason {
    let (limits, stop_waiting, cut_off) = (
        session.services.limits.realtime,
        session.services.node.drain.stop_waiting(),
        session.services.node.drain.cut_off(),
    );
    tokio::select! {
        biased;
        reason = revoked(session, guard) => CloseReason::Failed(reason),
        () = cut_off.cancelled() => CloseReason::Failed(RequestError::CutOff),
        () = drained(session, &stop_waiting) => CloseReason::Failed(RequestError::NotReady),
        () = tokio::time::sleep(limits.total) => CloseReason::Expired("the session reached its maximum duration"),
        () = idle_for(session, limits.idle) => CloseReason::Expired("the session was idle for too long"),
    }
}

/// Resolves when the key is revoked. Unless the key cuts streams, the response in progress may finish first.
async fn revoked(session: &Session, guard: &SendGuard) -> RequestError {
    loop {
        let reason = guard.revoked().await;
        if guard.cuts_streams() {
            return reason;
        }
        no_active_response(session).await;
        // The client's events are held back during this wait.
        if let Err(reason) = guard.check_through_outage().await {
            return reason;
        }
    }
}

/// Resolves when the node is shutting down and no response is in progress.
async fn drained(session: &Session, stop_waiting: &CancellationToken) {
    stop_waiting.cancelled().await;
    no_active_response(session).await;
}

/// Resolves when no response is in progress.
async fn no_active_response(session: &Session) {
    loop {
        let changed = session.changed.notified();
        if session.active_response.lock().is_none() {
            return;
        }
        changed.await;
    }
}

/// Resolves when a response has been in progress for the provider's idle timeout. The caller restarts it
/// after each event.
pub(super) async fn stalled(session: &Session) {
    loop {
        let changed = session.changed.notified();
        if session.active_response.lock().is_some() {
            return tokio::time::sleep(session.target.config.spec.timeouts.idle.into()).await;
        }
        changed.await;
    }
}

async fn idle_for(session: &Session, idle: Duration) {
    loop {
        let elapsed = session.services.node.now().since(*session.last_activity.lock());
        match idle.checked_sub(elapsed) {
            Some(left) if !left.is_zero() => tokio::time::sleep(left).await,
            Some(_) | None => return,
        }
    }
}

/// Reports the reason to the client, stops the provider, and settles the response in progress.
pub(super) async fn close(
    session: &Session,
    reason: CloseReason,
    mut client: SplitStream<WebSocket>,
    mut sender: SocketWriter,
    mut receiver: SocketReader,
) {
    let error_and_code = reason.error_and_code();
    if let Some((error, _)) = &error_and_code {
        let is_responding = session.active_response.lock().is_some();
        if is_responding {
            session.services.node.metrics.stream_cut();
        }
        tracing::info!(
            request = session.target.label.request(),
            key = session.target.label.key(),
            route = session.target.label.route(),
            code = error.code.as_deref(),
            is_answering = is_responding,
            "session ended"
        );
    }
    let close_client = async {
        let Some((error, code)) = error_and_code else { return };
        session.send_to_client(error_event(&error, None)).await;
        let reason = error.code.unwrap_or_default().into_owned().into();
        drop(session.client.lock().await.send(Message::Close(Some(CloseFrame { code, reason }))).await);
        // Drain the client's pending messages. Otherwise its connection could be reset before it reads the
        // reason.
        while let Some(Ok(_)) = client.next().await {}
    };
    let close_provider = close_provider(session, &mut sender, &mut receiver);
    let _ = tokio::join!(
        tokio::time::timeout(CLOSE_TIMEOUT, close_client),
        tokio::time::timeout(CLOSE_TIMEOUT, close_provider),
    );
    // Close the provider's connection before its permit goes to another request (I11).
    drop((sender, receiver));
    if session.active_response.lock().is_some() {
        session.settle(ReportedUsage::Absent, WithoutUsage::Assumed).await;
    }
}

/// Cancels the response in progress and settles the usage that the provider reports. Otherwise closes the
/// socket.
async fn close_provider(session: &Session, sender: &mut SocketWriter, receiver: &mut SocketReader) {
    let is_responding = session.active_response.lock().is_some();
    if is_responding && sender.send(cancel_event()).await.is_ok() {
        while let Ok(Some(event)) = receiver.receive().await {
            let news = session.conversation.lock().on_provider_event(&event).news;
            match news {
                TurnEvent::Ended(usage) => return session.settle(usage, WithoutUsage::Assumed).await,
                TurnEvent::Failed(usage) => return session.settle(usage, WithoutUsage::Nothing).await,
                TurnEvent::NotBegun => {
                    return session.settle(ReportedUsage::Absent, WithoutUsage::Nothing).await;
                }
                TurnEvent::Nothing | TurnEvent::Spoken | TurnEvent::Begun => {}
            }
        }
    }
    sender.close().await;
}
