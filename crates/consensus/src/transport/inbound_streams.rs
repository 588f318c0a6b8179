//! What one peer's connection keeps at the answering end: its stream of appends, and a snapshot on its way.

use super::handler::RequestHandler;
use super::message::{AppendV1, Response};
use crate::codec::{self, Kind};
use crate::host::{Disk, run_blocking};
use crate::raft::{self, Types};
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

/// Appends of one stream that may wait for openraft, which itself takes 64.
const APPENDS_MAX: usize = 64;

type Request = AppendEntriesRequest<Types>;

/// The pipelined appends of a connection: there is one stream at a time, because a peer has one leader.
#[derive(Debug, Default)]
pub(super) struct AppendStream {
    current: Option<(u64, mpsc::Sender<(u64, Request)>)>,
}

impl AppendStream {
    /// Takes the next append of a stream. A new stream ends the one before.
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
        // A stream ends at its first conflict; what was sent behind it is void, and its sender knows.
        let _ = queue.send((id, request)).await;
        self.current = Some((stream, queue));
        Ok(())
    }
}

/// Feeds appends to openraft in order and answers in the same order.
async fn pump(
    raft: Raft<Types, StateStore>,
    requests: mpsc::Receiver<(u64, Request)>,
    responses: ResponseQueue,
) {
    let ids = Arc::new(Mutex::new(VecDeque::new()));
    let sent_ids = ids.clone();
    let input = futures_util::stream::unfold(requests, move |mut requests| {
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

/// A snapshot that arrives piece by piece.
#[derive(Debug)]
pub(super) struct SnapshotReceiver {
    snapshots: Arc<Snapshots>,
    current: Option<(u64, u64, Incoming)>,
}

impl SnapshotReceiver {
    pub(super) const fn new(snapshots: Arc<Snapshots>) -> Self {
        Self { snapshots, current: None }
    }

    /// Begins anew.
    pub(super) fn begin(&mut self, transfer: u64, size: u64) -> Response {
        match self.snapshots.receive() {
            Ok(incoming) => {
                self.current = Some((transfer, size, incoming));
                Response::SnapshotProgress
            }
            Err(error) => Response::Failed(error.to_string()),
        }
    }

    /// Adds a piece, if it is the next one.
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

    /// Takes the complete file out, if it is complete. It still has to be installed.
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

/// Makes an arrived snapshot durable and hands it to openraft.
pub(super) async fn install(
    (raft, handler): (&Raft<Types, StateStore>, &impl RequestHandler),
    disk: &dyn Disk,
    vote: raft::Vote,
    incoming: Incoming,
) -> Response {
    let finished = run_blocking(disk, move || {
        let file = incoming.finish()?;
        Ok::<(raft::SnapshotMeta, SnapshotFile), StoreError>((file.meta()?, file))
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

/// Where answers wait for the network.
#[derive(Clone, Debug)]
pub(crate) struct ResponseQueue(pub(super) mpsc::Sender<Vec<u8>>);

impl ResponseQueue {
    /// Sends an answer. If the connection is gone, so is the one who asked.
    pub(super) async fn send(&self, id: u64, response: &Response) {
        let _ = self.0.send(codec::encode(Kind::Frame, &(id, response))).await;
    }
}
