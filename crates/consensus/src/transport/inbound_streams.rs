//! The ordered streams of an inbound connection: appends, snapshot chunks and the responses to the peer.

use super::message::{AppendV1, Response};
use super::request_handler_trait::RequestHandler;
use crate::codec::{self, Kind};
use crate::host::{Disk, run_blocking};
use crate::raft_types::{self, Types};
use crate::store::{Incoming, SnapshotFile, Snapshots, StateStore};
use crate::store_error::StoreError;
use futures_util::StreamExt as _;
use openraft::raft::AppendEntriesRequest;
use openraft::{Raft, Snapshot};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

/// The capacity of a stream's queue of appends. openraft itself buffers another 64.
const APPENDS_MAX: usize = 64;

type Request = AppendEntriesRequest<Types>;

/// The pipelined appends of a connection. There is one stream at a time, because a node has one leader.
#[derive(Debug, Default)]
pub(super) struct AppendStream {
    current: Option<(u64, mpsc::Sender<(u64, Request)>)>,
}

impl AppendStream {
    /// Queues the next append of a stream. A new stream ends the previous one.
    pub(super) async fn push(
        &mut self,
        (stream, id): (u64, u64),
        append: AppendV1,
        raft: &Raft<Types, StateStore>,
        (responses, tasks): (&ResponseQueue, &mut JoinSet<()>),
    ) -> Result<(), std::io::Error> {
        let request = Request::try_from(append)?;
        let running = self.current.take().filter(|(current, _)| *current == stream);
        let (_, queue) = running.unwrap_or_else(|| {
            let (queue, requests) = mpsc::channel(APPENDS_MAX);
            tasks.spawn(pump(raft.clone(), requests, responses.clone()));
            (stream, queue)
        });
        // A stream ends at its first conflict. Later appends on it are dropped, as the leader expects.
        let _ = queue.send((id, request)).await;
        self.current = Some((stream, queue));
        Ok(())
    }
}

/// Feeds appends to openraft, and responds in the same order.
async fn pump(
    raft: Raft<Types, StateStore>,
    queue: mpsc::Receiver<(u64, Request)>,
    responses: ResponseQueue,
) {
    let ids = Arc::new(Mutex::new(VecDeque::new()));
    let sent_ids = ids.clone();
    let input = futures_util::stream::unfold(queue, move |mut requests| {
        let sent_ids = sent_ids.clone();
        async move {
            let (id, request): (u64, Request) = requests.recv().await?;
            sent_ids.lock().push_back(id);
            Some((request, requests))
        }
    });
    let mut results = std::pin::pin!(raft.stream_append(Box::pin(input)));
    while let Some(result) = results.next().await {
        let Some(id) = ids.lock().pop_front() else { return };
        let Ok(result) = result else { return };
        responses.send(id, &Response::Append(result.into())).await;
    }
}

/// The receiver of a snapshot that arrives in chunks.
#[derive(Debug)]
pub(super) struct SnapshotReceiver {
    snapshots: Arc<Snapshots>,
    current: Option<(u64, u64, Incoming)>,
}

impl SnapshotReceiver {
    pub(super) const fn new(snapshots: Arc<Snapshots>) -> Self {
        Self { snapshots, current: None }
    }

    /// Starts a transfer, and abandons any earlier one.
    pub(super) fn begin(&mut self, transfer: u64, size: u64) -> Response {
        match self.snapshots.receive() {
            Ok(incoming) => {
                self.current = Some((transfer, size, incoming));
                Response::SnapshotProgress
            }
            Err(error) => Response::Failed(error.to_string()),
        }
    }

    /// Appends a chunk. Fails unless it is the next chunk of the current transfer.
    pub(super) fn add(&mut self, transfer: u64, offset: u64, chunk: &[u8]) -> Response {
        match &mut self.current {
            Some((current, size, incoming))
                if *current == transfer
                    && incoming.size() == offset
                    && offset + chunk.len() as u64 <= *size =>
            {
                match incoming.write(chunk) {
                    Ok(()) => Response::SnapshotProgress,
                    Err(error) => Response::Failed(error.to_string()),
                }
            }
            Some(_) | None => Response::Failed(format!("no snapshot transfer continues at offset {offset}")),
        }
    }

    /// Ends the transfer, and returns the file if its size and checksum match. The caller must install it.
    pub(super) fn end(&mut self, transfer: u64, checksum: u32) -> Result<Incoming, Response> {
        match self.current.take() {
            Some((current, size, incoming))
                if current == transfer && incoming.size() == size && incoming.checksum() == checksum =>
            {
                Ok(incoming)
            }
            Some(_) | None => {
                Err(Response::Failed("the received snapshot is damaged or incomplete".to_owned()))
            }
        }
    }
}

/// Makes a received snapshot durable and passes it to openraft.
pub(super) async fn install(
    (raft, handler): (&Raft<Types, StateStore>, &impl RequestHandler),
    disk: &dyn Disk,
    vote: raft_types::Vote,
    incoming: Incoming,
) -> Response {
    let finished = run_blocking(disk, move || {
        let file = incoming.finish()?;
        Ok::<(raft_types::SnapshotMeta, SnapshotFile), StoreError>((file.meta()?, file))
    });
    let (meta, snapshot) = match finished.await {
        Ok(Ok(finished)) => finished,
        Ok(Err(error)) => return Response::Failed(error.to_string()),
        Err(error) => return Response::Failed(error.to_string()),
    };
    if let Err(reason) = handler.check_log_conflict(vote.leader_id, meta.last_log_id.into_iter()).await {
        return Response::Failed(reason);
    }
    let upto = meta.last_log_id.map_or(0, |last| last.index);
    match raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await {
        Ok(response) => {
            tracing::info!(upto, "this node was behind, and has taken over the leader's state");
            Response::SnapshotInstalled { vote: (&response.vote).into() }
        }
        Err(fatal) => Response::Failed(fatal.to_string()),
    }
}

/// The queue of encoded responses of one connection.
#[derive(Clone, Debug)]
pub(crate) struct ResponseQueue(pub(super) mpsc::Sender<Vec<u8>>);

impl ResponseQueue {
    /// Queues a response. It is dropped if the connection has ended.
    pub(super) async fn send(&self, id: u64, response: &Response) {
        let _ = self.0.send(codec::encode(Kind::Frame, &(id, response))).await;
    }
}
