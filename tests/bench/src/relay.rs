//! A TCP relay that delays every byte, as the network between two regions does.

use crate::clock;
use anyhow::Result;
use bytes::BytesMut;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// The delay in each direction.
pub(crate) const DELAY: Duration = Duration::from_millis(50);
const READ_BYTES: usize = 16 << 10;
const READS_IN_FLIGHT_MAX: usize = 4_096;

/// Prints its address and relays connections until it is ended.
pub(crate) async fn serve(upstream: SocketAddr) -> Result<()> {
    let (listener, mut connections) = (TcpListener::bind("127.0.0.1:0").await?, JoinSet::new());
    println!("{}", listener.local_addr()?);
    loop {
        connections.spawn(relay(listener.accept().await?.0, upstream));
        while connections.try_join_next().is_some() {}
    }
}

async fn relay(mut caller: TcpStream, upstream: SocketAddr) -> Result<()> {
    let mut node = TcpStream::connect(upstream).await?;
    caller.set_nodelay(true)?;
    node.set_nodelay(true)?;
    let ((from_caller, to_caller), (from_node, to_node)) = (caller.split(), node.split());
    tokio::try_join!(copy_late(from_caller, to_node), copy_late(from_node, to_caller)).map(drop)
}

/// Keeps reading while earlier bytes wait, so that delays do not add up.
async fn copy_late(mut source: ReadHalf<'_>, mut sink: WriteHalf<'_>) -> Result<()> {
    let (sender, mut receiver) = mpsc::channel(READS_IN_FLIGHT_MAX);
    let read = async move {
        loop {
            let mut bytes = BytesMut::with_capacity(READ_BYTES);
            if source.read_buf(&mut bytes).await? == 0 {
                return anyhow::Ok(());
            }
            sender.send((clock::now() + DELAY, bytes)).await?;
        }
    };
    let write = async {
        while let Some((due, bytes)) = receiver.recv().await {
            tokio::time::sleep_until(due.into()).await;
            sink.write_all(&bytes).await?;
        }
        Ok(sink.shutdown().await?)
    };
    tokio::try_join!(read, write).map(drop)
}
