//! The interface of a network: byte streams between peers.

use std::fmt;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use tokio::io::{AsyncRead, AsyncWrite};

/// A future that a trait object can return.
pub type BoxedFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A connection.
pub struct Stream {
    /// The bytes from the peer.
    pub read: Box<dyn AsyncRead + Send + Unpin>,
    /// The bytes to the peer.
    pub write: Box<dyn AsyncWrite + Send + Unpin>,
    /// The peer's address, for logs.
    pub peer: String,
}

/// A listening socket.
pub trait Socket: fmt::Debug + Send + Sync {
    /// Returns the bound address.
    ///
    /// # Errors
    /// Fails if the operating system does not report it.
    fn address(&self) -> io::Result<SocketAddr>;

    /// Accepts the next connection.
    fn accept(&self) -> BoxedFuture<'_, io::Result<Stream>>;
}

/// The network between peers.
pub trait Network: fmt::Debug + Send + Sync + 'static {
    /// Listens at an address; port 0 takes any free one.
    fn listen(&self, address: SocketAddr) -> BoxedFuture<'_, io::Result<Box<dyn Socket>>>;

    /// Connects to `host:port`. The caller applies the timeout.
    fn dial<'a>(&'a self, address: &'a str) -> BoxedFuture<'a, io::Result<Stream>>;
}

impl fmt::Debug for Stream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Stream").field("peer", &self.peer).finish_non_exhaustive()
    }
}
