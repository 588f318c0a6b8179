//! The real network: TCP.

use super::{BoxedFuture, Network, Socket, Stream};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::time::timeout;

/// The kernel's send buffer, which bounds the data that a heartbeat can queue behind.
const SEND_BUFFER: u32 = 512 << 10;

/// The time limit for each address of a host name except the last. The first may be unresponsive, and the
/// next must be tried before the caller's own timeout.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(900);

/// The operating system's TCP.
#[derive(Debug)]
pub(super) struct Tcp;

impl Network for Tcp {
    fn listen(&self, address: SocketAddr) -> BoxedFuture<'_, io::Result<Box<dyn Socket>>> {
        Box::pin(async move { Ok(Box::new(TcpListener::bind(address).await?) as Box<dyn Socket>) })
    }

    fn dial<'a>(&'a self, address: &'a str) -> BoxedFuture<'a, io::Result<Stream>> {
        Box::pin(async move { Ok(stream(connect(address).await?, address.to_owned())) })
    }
}

impl Socket for TcpListener {
    fn address(&self) -> io::Result<SocketAddr> {
        self.local_addr()
    }

    fn accept(&self) -> BoxedFuture<'_, io::Result<Stream>> {
        Box::pin(async {
            let (accepted, from) = Self::accept(self).await?;
            accepted.set_nodelay(true)?;
            Ok(stream(accepted, from.to_string()))
        })
    }
}

async fn connect(address: &str) -> io::Result<TcpStream> {
    let mut failure = io::Error::new(io::ErrorKind::NotFound, "the host name resolves to no address");
    let mut addresses = tokio::net::lookup_host(address).await?.peekable();
    while let Some(address) = addresses.next() {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_send_buffer_size(SEND_BUFFER)?;
        socket.set_nodelay(true)?;
        let limit = if addresses.peek().is_some() { ATTEMPT_TIMEOUT } else { Duration::MAX };
        match timeout(limit, socket.connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => failure = error,
            Err(_) => failure = io::ErrorKind::TimedOut.into(),
        }
    }
    Err(failure)
}

fn stream(connected: TcpStream, peer: String) -> Stream {
    let (read, write) = connected.into_split();
    Stream { read: Box::new(read), write: Box::new(write), peer }
}
