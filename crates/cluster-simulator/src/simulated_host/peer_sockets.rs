//! Implements the consensus crate's network traits on the simulated network.

use crate::simulated_host::node_process::Process;
use quorate_consensus::host::{BoxedFuture, Network, Socket, Stream};
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::mpsc;

/// One process's access to the network.
#[derive(Debug)]
pub(crate) struct NodeNetwork(pub(crate) Arc<Process>);

/// A process's listening socket.
#[derive(Debug)]
struct Listener {
    address: SocketAddr,
    accepted: tokio::sync::Mutex<mpsc::Receiver<Stream>>,
}

impl Network for NodeNetwork {
    fn listen(&self, address: SocketAddr) -> BoxedFuture<'_, io::Result<Box<dyn Socket>>> {
        Box::pin(async move {
            let accepted = tokio::sync::Mutex::new(self.0.network.listen(address));
            Ok(Box::new(Listener { address, accepted }) as Box<dyn Socket>)
        })
    }

    fn dial<'a>(&'a self, address: &'a str) -> BoxedFuture<'a, io::Result<Stream>> {
        Box::pin(async move {
            let to = address.parse().map_err(|_| io::Error::from(io::ErrorKind::InvalidInput))?;
            self.0.network.handshake(self.0.node, to).await;
            if !self.0.is_alive() {
                return std::future::pending().await;
            }
            self.0.network.connect(self.0.node, to)
        })
    }
}

impl Socket for Listener {
    fn address(&self) -> io::Result<SocketAddr> {
        Ok(self.address)
    }

    fn accept(&self) -> BoxedFuture<'_, io::Result<Stream>> {
        Box::pin(async {
            match self.accepted.lock().await.recv().await {
                Some(stream) => Ok(stream),
                None => std::future::pending().await,
            }
        })
    }
}
