//! Calls between nodes that share a secret but not yet a cluster (docs/adr/0060-automatic-joins.md).
//!
//! A call uses the peer port. It starts with the byte `Q`, which no TLS record starts with, and goes on
//! as mutual TLS 1.3 under a root whose key is derived from the secret. Each side then sends one message, and
//! closes its half of the connection. The messages' content is the owner's business.

use crate::host::{BoxedFuture, Host, Stream};
use crate::trust::shared_secret_tls;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_domain::{Clock, Secret};
use rustls::pki_types::ServerName;
use std::convert::Infallible;
use std::io::{self, Cursor};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The first byte of a call.
const PREFIX: u8 = b'Q';
const MESSAGE_BYTES_MAX: u64 = 16 << 10;
/// The time limit for connecting and authenticating.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);
/// The most calls that a node without a cluster serves at once.
const CALLS_MAX: usize = 128;

/// The owner's side of incoming calls.
pub trait Responder: Send + Sync + 'static {
    /// Returns the secret that a caller must have. It is read for each call, so that it can be replaced.
    ///
    /// # Errors
    /// The secret cannot be read.
    fn secret(&self) -> io::Result<Secret<String>>;

    /// Responds to an authenticated caller, or returns `None` to close the connection.
    fn respond(&self, request: Vec<u8>) -> BoxedFuture<'_, Option<Vec<u8>>>;
}

/// Sends a request to the node at `address`, and returns its response. The caller applies a timeout.
///
/// # Errors
/// The node is unreachable, or does not have the secret.
pub async fn call(
    address: &str,
    secret: &Secret<String>,
    clock: &Arc<dyn Clock>,
    request: &[u8],
) -> io::Result<Vec<u8>> {
    let (client, _) = shared_secret_tls(secret, clock)?;
    let connect = async {
        let Stream { read, mut write, peer: _ } = Host::machine().network.dial(address).await?;
        write.write_all(&[PREFIX]).await?;
        let name = ServerName::try_from("quorate.internal").expect("it is a name");
        let connected = TlsConnector::from(client).connect(name, tokio::io::join(read, write)).await;
        // The cause would mislead: TLS reports another secret's certificate as expired.
        connected.map_err(|_| io::Error::other("it has another secret, or does not join automatically"))
    };
    let mut tls = timeout(HANDSHAKE_TIMEOUT, connect).await??;
    send(&mut tls, request).await?;
    receive(&mut tls).await
}

/// Serves calls on the peer address of a node whose replica does not run.
///
/// # Errors
/// The address cannot be bound, or no longer accepts connections.
pub async fn listen(
    address: SocketAddr,
    responder: &dyn Responder,
    clock: &Arc<dyn Clock>,
) -> io::Result<Infallible> {
    let socket = Host::machine().network.listen(address).await?;
    let mut calls = FuturesUnordered::new();
    loop {
        tokio::select! {
            accepted = socket.accept(), if calls.len() < CALLS_MAX => {
                calls.push(intercept(accepted?, responder, clock));
            }
            // Members still dial the node that had this address. Their connections are dropped.
            Some(_) = calls.next() => {}
        }
    }
}

/// Serves the connection if it is a call. Returns any other connection with nothing consumed.
pub(crate) async fn intercept(
    mut stream: Stream,
    responder: &dyn Responder,
    clock: &Arc<dyn Clock>,
) -> Option<Stream> {
    let first = timeout(HANDSHAKE_TIMEOUT, stream.read.read_u8()).await.ok()?.ok()?;
    if first != PREFIX {
        return Some(Stream { read: Box::new(Cursor::new([first]).chain(stream.read)), ..stream });
    }
    let from = stream.peer.clone();
    if let Err(error) = serve(stream, responder, clock).await {
        tracing::debug!(from, %error, "a discovery call failed");
    }
    None
}

async fn serve(stream: Stream, responder: &dyn Responder, clock: &Arc<dyn Clock>) -> io::Result<()> {
    let (_, server) = shared_secret_tls(&responder.secret()?, clock)?;
    let accept = async {
        let mut tls = TlsAcceptor::from(server).accept(tokio::io::join(stream.read, stream.write)).await?;
        // The configuration also accepts a client without a certificate, as a node that joins by token is.
        if tls.get_ref().1.peer_certificates().is_none() {
            return Err(io::Error::other("the caller sent no certificate"));
        }
        Ok((receive(&mut tls).await?, tls))
    };
    let (request, mut tls) = timeout(HANDSHAKE_TIMEOUT, accept).await??;
    let response = responder.respond(request).await.ok_or(io::ErrorKind::InvalidData)?;
    timeout(HANDSHAKE_TIMEOUT, send(&mut tls, &response)).await?
}

async fn send(tls: &mut (impl AsyncWrite + Unpin), message: &[u8]) -> io::Result<()> {
    tls.write_all(message).await?;
    tls.shutdown().await
}

async fn receive(tls: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut message = Vec::new();
    tls.take(MESSAGE_BYTES_MAX).read_to_end(&mut message).await?;
    Ok(message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::JoinCredentials;
    use quorate_domain::{LogTime, MonoTime};
    use quorate_membership::RootId;

    struct Echo;

    impl Responder for Echo {
        fn secret(&self) -> io::Result<Secret<String>> {
            Ok(Secret::new("the right secret".to_owned()))
        }

        fn respond(&self, request: Vec<u8>) -> BoxedFuture<'_, Option<Vec<u8>>> {
            Box::pin(std::future::ready(Some(request)))
        }
    }

    struct Stopped;

    impl Clock for Stopped {
        fn wall(&self) -> LogTime {
            LogTime::from_millis(1_800_000_000_000)
        }

        fn mono(&self) -> MonoTime {
            MonoTime::default()
        }
    }

    /// Runs a client against one connection of a server.
    async fn against_echo<T>(client: impl AsyncFnOnce(String, Arc<dyn Clock>) -> T) -> T {
        let clock: Arc<dyn Clock> = Arc::new(Stopped);
        let socket = Host::machine().network.listen(([127, 0, 0, 1], 0).into()).await.unwrap();
        let server = async { intercept(socket.accept().await.unwrap(), &Echo, &clock).await };
        tokio::join!(client(socket.address().unwrap().to_string(), clock.clone()), server).0
    }

    #[tokio::test]
    async fn only_a_caller_with_the_secret_gets_a_response() {
        for (secret, expected) in [("the right secret", Some(b"hi".to_vec())), ("another secret", None)] {
            let secret = Secret::new(secret.to_owned());
            let response = against_echo(async |at, clock| call(&at, &secret, &clock, b"hi").await).await;
            assert_eq!(response.ok(), expected);
        }
    }

    #[tokio::test]
    async fn a_caller_that_trusts_the_server_but_has_no_certificate_gets_no_response() {
        let response = against_echo(async |at, clock| {
            let root = crate::trust::shared_secret_root(&Echo.secret().unwrap()).unwrap();
            let client = JoinCredentials::new(&[RootId::of(&root.certificate)], &clock).unwrap().client;
            let mut tcp = tokio::net::TcpStream::connect(at).await.unwrap();
            tcp.write_all(&[PREFIX]).await.unwrap();
            let name = ServerName::try_from("quorate.internal").unwrap();
            let mut tls = TlsConnector::from(client).connect(name, tcp).await.unwrap();
            send(&mut tls, b"hi").await?;
            receive(&mut tls).await
        });
        assert_eq!(response.await.ok(), None);
    }
}
