//! WebSockets to a provider. They use the same credentials and address rules as other requests.

use crate::attempt_deadlines::Deadlines;
use crate::cloud_auth::{BodyDigest, TemporaryCredential};
use crate::connection_pool::ResponseBody;
use crate::error::TransportError;
use crate::http_client_cache::Purpose;
use crate::response_reader::RequestInfo;
use crate::{AttemptError, Provider, Sent, Timeouts, UpstreamResponse};
use bytes::Bytes;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt};
use http::header::{self, HeaderMap, HeaderValue};
use http::{Method, StatusCode, Version};
use quorate_dialect::{Operation, Words};
use quorate_domain::{MonoTime, Name};
use reqwest::{Request, Response, Upgraded, Url};
use std::fmt;
use std::time::Duration;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::{client::generate_key, derive_accept_key};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

/// Most events have a few kilobytes.
const READ_BUFFER_BYTES: usize = 16 << 10;

/// The result of a WebSocket handshake.
#[derive(Debug)]
pub enum Connected {
    /// The provider accepted the upgrade.
    Socket(Box<Socket>),
    /// The provider sent another response instead.
    Refused(Box<UpstreamResponse>),
}

/// A WebSocket to a provider. Dropping it closes the connection.
pub struct Socket {
    provider: Name,
    stream: WebSocketStream<Upgraded>,
}

/// The sending half of a [`Socket`].
pub struct SocketWriter {
    provider: Name,
    sink: SplitSink<WebSocketStream<Upgraded>, Message>,
}

/// The receiving half of a [`Socket`].
pub struct SocketReader {
    provider: Name,
    stream: SplitStream<WebSocketStream<Upgraded>>,
}

impl Provider {
    /// Opens a WebSocket at a path below the base URL. `credential` is an index into
    /// [`Provider::credentials`].
    ///
    /// # Errors
    /// Authentication or the connection fails, or the provider does not respond in time.
    pub async fn connect(
        &self,
        credential: usize,
        path: &str,
        query: &[(&str, &str)],
        headers: HeaderMap,
    ) -> Result<Connected, AttemptError> {
        let client = match &self.socket_tls {
            Some(tls) => self.connections.socket_client(tls.clone(), self.timeouts.connect),
            None => self.connections.client(Purpose::Socket, &self.urls.url(""), self.timeouts.connect),
        };
        let client = client.map_err(|error| self.connect_error(error))?;
        let temporary =
            self.temporary_credential(credential, &self.deadlines_in(self.timeouts.first_byte)).await?;
        let key = generate_key();
        let mut url = self.urls.url(path);
        url.query_pairs_mut().extend_pairs(query);
        let connecting = client.execute(self.upgrade(url, headers, credential, (&key, temporary)));
        let response = match tokio::time::timeout(self.timeouts.first_byte, connecting).await {
            Ok(result) => result.map_err(|error| self.connect_error(error))?,
            Err(_elapsed) => {
                let (after, sent) = (self.timeouts.first_byte, Sent::Request);
                return Err(AttemptError::FirstByteTimeout { provider: self.name.clone(), after, sent });
            }
        };
        if !is_upgraded(&response, &key) {
            let info = RequestInfo {
                operation: Operation::Chat,
                id: String::new(),
                model: String::new(),
                body: Bytes::new(),
                format: Words::OpenAis,
                ignored: Vec::new(),
                seal: None,
                translation: None,
            };
            let deadlines = self.deadlines_in(self.timeouts.idle);
            let response = http::Response::from(response).map(ResponseBody::Reqwest);
            return Ok(Connected::Refused(Box::new(UpstreamResponse::new(self, response, deadlines, &info))));
        }
        let upgraded = response.upgrade().await.map_err(|error| self.connect_error(error))?;
        let config = WebSocketConfig::default().read_buffer_size(READ_BUFFER_BYTES);
        let stream = WebSocketStream::from_raw_socket(upgraded, Role::Client, Some(config)).await;
        Ok(Connected::Socket(Box::new(Socket { provider: self.name.clone(), stream })))
    }

    fn upgrade(
        &self,
        url: Url,
        mut headers: HeaderMap,
        credential: usize,
        (key, temporary): (&str, Option<TemporaryCredential>),
    ) -> Request {
        headers.extend(self.credential_at(credential).headers.clone());
        headers.remove(header::CONTENT_TYPE);
        if let Some(temporary) = temporary {
            temporary.add_to(&mut headers, (&Method::GET, &url), || BodyDigest::of([]), self.clock.wall());
        }
        headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(header::SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
        let key = HeaderValue::from_bytes(key.as_bytes()).expect("base64 is legal in a header");
        headers.insert(header::SEC_WEBSOCKET_KEY, key);
        let mut request = Request::new(Method::GET, url);
        *request.version_mut() = Version::HTTP_11;
        *request.headers_mut() = headers;
        request
    }

    /// Returns deadlines that end after `total`, for fetching the credential or reading a rejected handshake.
    fn deadlines_in(&self, total: Duration) -> Deadlines {
        Deadlines::new(Timeouts { total, ..self.timeouts }, self.clock.mono(), MonoTime::NEVER)
    }

    /// Reports a failure as a connection error, because a handshake costs nothing however far it got.
    fn connect_error(&self, error: reqwest::Error) -> AttemptError {
        AttemptError::Connect { provider: self.name.clone(), source: TransportError::new(error) }
    }
}

fn is_upgraded(response: &Response, key: &str) -> bool {
    let accepted = response.headers().get(header::SEC_WEBSOCKET_ACCEPT);
    response.status() == StatusCode::SWITCHING_PROTOCOLS
        && accepted
            .is_some_and(|accepted| accepted.as_bytes() == derive_accept_key(key.as_bytes()).as_bytes())
}

impl Socket {
    /// Splits the socket into its sending and receiving halves.
    #[must_use]
    pub fn split(self) -> (SocketWriter, SocketReader) {
        let Self { provider, stream } = self;
        let (sink, stream) = stream.split();
        (SocketWriter { provider: provider.clone(), sink }, SocketReader { provider, stream })
    }
}

impl SocketWriter {
    /// Sends a text message. Waits while the provider is not reading.
    ///
    /// # Errors
    /// The connection is broken.
    pub async fn send(&mut self, text: String) -> Result<(), AttemptError> {
        let sent = self.sink.send(Message::text(text)).await;
        sent.map_err(|error| AttemptError::Cut {
            provider: self.provider.clone(),
            source: TransportError::of_socket(error),
        })
    }

    /// Sends a close frame. A failure is ignored, because the provider may already be gone.
    pub async fn close(&mut self) {
        drop(self.sink.close().await);
    }
}

impl SocketReader {
    /// Returns the next text message, or `None` once the provider has closed the socket.
    ///
    /// # Errors
    /// The connection is broken.
    pub async fn receive(&mut self) -> Result<Option<Utf8Bytes>, AttemptError> {
        while let Some(message) = self.stream.next().await {
            match message {
                Ok(Message::Text(text)) => return Ok(Some(text)),
                Ok(Message::Close(_)) => return Ok(None),
                Ok(Message::Binary(_) | Message::Ping(_) | Message::Pong(_) | Message::Frame(_)) => {}
                Err(error) => {
                    let (provider, source) = (self.provider.clone(), TransportError::of_socket(error));
                    return Err(AttemptError::Cut { provider, source });
                }
            }
        }
        Ok(None)
    }
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Socket").field("provider", &self.provider).finish_non_exhaustive()
    }
}
