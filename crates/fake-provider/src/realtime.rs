//! The WebSocket of `/v1/realtime`. This file does the I/O, and `session` decides which events to send.

mod session;

use crate::concurrency_stats::InFlight;
use crate::http_reply::{self, Reply};
use crate::shared_state::Shared;
use futures_util::{SinkExt, StreamExt};
use hyper::header::{CONNECTION, HeaderValue, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, UPGRADE};
use hyper::http::request::Parts;
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper::{HeaderMap, Response, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde_json::Value;
use session::Session;
use std::time::Duration;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Message, Role};

/// An accepted WebSocket handshake, whose session starts after the upgrade.
#[derive(Debug)]
pub(crate) struct PendingSession {
    upgrade: OnUpgrade,
    headers: HeaderMap,
    model: String,
    /// Counts the session as a running request.
    _in_flight: InFlight,
}

/// Returns the `model` parameter of a URL's query.
pub(crate) fn model(uri: &Uri) -> String {
    let query = uri.query().unwrap_or_default();
    query.split('&').find_map(|pair| pair.strip_prefix("model=")).unwrap_or_default().to_owned()
}

/// Responds to a WebSocket handshake. If it is accepted, `pending` receives the session to run.
pub(crate) fn begin(
    head: &Parts,
    upgrade: OnUpgrade,
    in_flight: InFlight,
    pending: &Mutex<Option<PendingSession>>,
) -> Reply {
    let Some(key) = head.headers.get(SEC_WEBSOCKET_KEY) else {
        return http_reply::error(
            StatusCode::UPGRADE_REQUIRED,
            "no_websocket",
            "this path requires a WebSocket",
        );
    };
    let mut reply = Response::new(http_reply::full_body(""));
    *reply.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    reply.headers_mut().insert(CONNECTION, HeaderValue::from_static("upgrade"));
    reply.headers_mut().insert(UPGRADE, HeaderValue::from_static("websocket"));
    *pending.lock() = Some(PendingSession {
        upgrade,
        headers: head.headers.clone(),
        model: model(&head.uri),
        _in_flight: in_flight,
    });
    http_reply::with_header(reply, SEC_WEBSOCKET_ACCEPT.as_str(), &derive_accept_key(key.as_bytes()))
}

impl PendingSession {
    /// Runs the session until either side closes the connection.
    pub(crate) async fn run(self, shared: &Shared) {
        let Ok(upgraded) = self.upgrade.await else { return };
        let mut socket = WebSocketStream::from_raw_socket(TokioIo::new(upgraded), Role::Server, None).await;
        let mut session = Session::new(&self.model);
        let mut events = vec![session.created()];
        loop {
            if !send_all(&mut socket, std::mem::take(&mut events)).await {
                return;
            }
            let pause = Duration::from_millis(shared.behaviour().chunk_delay_ms);
            events = tokio::select! {
                message = socket.next() => match message {
                    Some(Ok(Message::Text(text))) => {
                        let event: Value = serde_json::from_str(&text).unwrap_or_default();
                        session.handle(&event, &|model, tokens| {
                            (shared.behaviour(), shared.bill.open(&self.headers, model, tokens))
                        })
                    }
                    Some(Ok(Message::Close(_)) | Err(_)) | None => return,
                    Some(Ok(_)) => Vec::new(),
                },
                () = tokio::time::sleep(pause), if session.is_responding() => session.advance(),
            };
        }
    }
}

/// Sends the events. Returns `false` if the client has disconnected.
async fn send_all(socket: &mut WebSocketStream<TokioIo<Upgraded>>, events: Vec<Value>) -> bool {
    for event in events {
        if socket.send(Message::text(event.to_string())).await.is_err() {
            return false;
        }
    }
    true
}
