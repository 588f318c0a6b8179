//! The server side of peer connections: accepts and authenticates peers, and dispatches their requests.

use super::connection_limit::ConnectionLimit;
use super::frame::{FRAME_MAX, FrameError, Frames};
use super::handshake::{self, Peer};
use super::handshake_rejections::Rejections;
use super::inbound_streams::{AppendStream, ResponseQueue, SnapshotReceiver, install};
use super::message::{Request, Response};
use super::request_handler_trait::RequestHandler;
use crate::codec::{self, Kind};
use crate::host::{Socket, Stream};
use crate::raft_types::Types;
use crate::store::{Snapshots, StateStore};
use crate::trust::{Keyring, PeerBoot, PeerRegistry};
use futures_util::StreamExt as _;
use openraft::Raft;
use quorate_domain::NodeId;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncWrite, AsyncWriteExt as _, BufWriter};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio_util::codec::FramedRead;

/// The capacity of a connection's response queue: one for each request in flight.
const RESPONSES_MAX: usize = 1_024;
/// The limit on one peer's concurrent requests. Further ones wait in its connection.
const REQUESTS_MAX: usize = 1_024;
/// The limit on members' connections. Each peer opens one, and another when it breaks.
const MEMBERS_MAX: usize = 256;
/// The limit on connections that are not authenticated as members. A member's handshake takes milliseconds,
/// so crowding it out would take hundreds of connections a second.
const UNAUTHENTICATED_MAX: usize = 128;
/// The largest join request. The time limit below equals the joining node's own.
const JOIN_BYTES_MAX: usize = 4_096;
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

/// The server for peer connections.
#[derive(Clone, Debug)]
pub(crate) struct Listener<H> {
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) registry: Arc<PeerRegistry>,
    pub(crate) rejections: Rejections,
    pub(crate) raft: Raft<Types, StateStore>,
    pub(crate) snapshots: Arc<Snapshots>,
    pub(crate) handler: H,
}

impl<H: RequestHandler> Listener<H> {
    /// Runs until it is dropped.
    pub(crate) async fn run(self, socket: Box<dyn Socket>) {
        let (mut unauthenticated, mut members) =
            (ConnectionLimit::new(UNAUTHENTICATED_MAX), ConnectionLimit::new(MEMBERS_MAX));
        loop {
            tokio::select! {
                accepted = socket.accept() => match accepted {
                    Ok(stream) => unauthenticated.spawn(self.clone().authenticate(stream)),
                    Err(error) => {
                        tracing::warn!(%error, "a peer's connection could not be accepted");
                        tokio::time::sleep(Duration::from_millis(100)).await;
                    }
                },
                authenticated = unauthenticated.next() => if let Some((stream, member)) = authenticated {
                    members.spawn(self.clone().serve(stream, member));
                },
                () = members.next() => {}
            }
        }
    }

    /// Performs the handshake, and returns a member's connection. Serves a joining node directly.
    async fn authenticate(self, stream: Stream) -> Option<(Stream, PeerBoot)> {
        let stream = self.handler.intercept(stream).await?;
        let from = stream.peer.clone();
        match handshake::accept(stream, &self.keyring, &self.registry).await {
            Ok((stream, Peer::Member(peer_boot))) => return Some((stream, peer_boot)),
            Ok((stream, Peer::Joining)) => {
                let answered = tokio::time::timeout(JOIN_TIMEOUT, self.serve_join(stream)).await;
                tracing::debug!(from, ?answered, "handled a connection without a certificate");
            }
            Err(error) => {
                self.rejections.record(&error);
                tracing::warn!(from, %error, "the handshake with an incoming peer failed");
            }
        }
        None
    }

    /// Serves the single request that a client without a certificate may send: a join.
    async fn serve_join(&self, stream: Stream) -> Result<(), FrameError> {
        let Stream { read, mut write, peer: from } = stream;
        let mut requests = FramedRead::new(read, Frames::<(u64, Request)>::new(Kind::Frame, JOIN_BYTES_MAX));
        match requests.next().await.transpose()? {
            Some((id, Request::Join { token, secret, storage, profile, key })) => {
                let response = self.handler.join((token, secret), (storage, profile), key).await;
                write.write_all(&codec::encode(Kind::Frame, &(id, response))).await?;
                write.flush().await?;
            }
            Some(_) => tracing::warn!(from, "a peer without a certificate sent a request other than a join"),
            None => {}
        }
        Ok(())
    }

    async fn serve(self, stream: Stream, member: PeerBoot) {
        if let Err(error) = self.run_connection(stream, member).await {
            tracing::debug!(peer = member.node.get(), %error, "a peer's connection failed");
        }
    }

    async fn run_connection(self, stream: Stream, mut peer_boot: PeerBoot) -> Result<(), FrameError> {
        let peer = peer_boot.node;
        let Stream { read, write, peer: _ } = stream;
        let (queue, responses) = mpsc::channel(RESPONSES_MAX);
        let mut tasks = JoinSet::new();
        tasks.spawn(write_responses(write, responses));
        let mut connection = Connection {
            snapshot: SnapshotReceiver::new(self.snapshots.clone()),
            peer,
            listener: Arc::new(self),
            appends: AppendStream::default(),
            responses: ResponseQueue(queue),
            slots: Arc::new(Semaphore::new(REQUESTS_MAX)),
            tasks,
        };
        let mut requests = FramedRead::new(read, Frames::<(u64, Request)>::new(Kind::Frame, FRAME_MAX));
        while let Some(frame) = requests.next().await {
            let (id, request) = frame?;
            if connection.listener.registry.is_gone(peer) {
                tracing::warn!(peer = peer.get(), "closing the connection to a removed peer");
                return Ok(());
            }
            if let Request::Append { append, .. } = &request {
                peer_boot.leader_id = Some(append.leader());
            }
            if connection.listener.registry.is_superseded(peer_boot) {
                tracing::warn!(
                    peer = peer.get(),
                    "closing the connection to a peer that has since started elsewhere"
                );
                return Ok(());
            }
            connection.dispatch(id, request).await?;
        }
        Ok(())
    }
}

/// The server's state for one member's connection.
struct Connection<H> {
    peer: NodeId,
    listener: Arc<Listener<H>>,
    appends: AppendStream,
    snapshot: SnapshotReceiver,
    responses: ResponseQueue,
    slots: Arc<Semaphore>,
    tasks: JoinSet<()>,
}

impl<H: RequestHandler> Connection<H> {
    /// Dispatches a request. Appends and snapshot chunks are processed in order, and all others concurrently.
    /// A quarantined node rejects Raft's requests (M2).
    async fn dispatch(&mut self, id: u64, request: Request) -> Result<(), FrameError> {
        while self.tasks.try_join_next().is_some() {}
        if request.needs_participation() && !self.listener.handler.takes_part() {
            let reason =
                "this node's data directory was copied or moved: it does not vote or store entries yet";
            self.responses.send(id, &Response::Failed(reason.to_owned())).await;
            return Ok(());
        }
        if let Request::Append { append, .. } = &request
            && let Err(reason) =
                self.listener.handler.check_log_conflict(append.leader(), append.log_ids()).await
        {
            self.responses.send(id, &Response::Failed(reason)).await;
            return Ok(());
        }
        match request {
            Request::Append { stream, append } if stream > 0 => {
                let raft = &self.listener.raft;
                self.appends.push((stream, id), append, raft, (&self.responses, &mut self.tasks)).await?;
            }
            Request::SnapshotBegin { transfer, size } => {
                self.responses.send(id, &self.snapshot.begin(transfer, size)).await;
            }
            Request::SnapshotChunk { transfer, offset, piece } => {
                self.responses.send(id, &self.snapshot.add(transfer, offset, &piece.0)).await;
            }
            Request::SnapshotEnd { transfer, vote, checksum } => {
                match self.snapshot.end(transfer, checksum) {
                    Ok(incoming) => {
                        let (listener, responses) = (self.listener.clone(), self.responses.clone());
                        self.tasks.spawn(async move {
                            let (raft, disk) = (&listener.raft, &*listener.snapshots.disk);
                            let response =
                                install((raft, &listener.handler), disk, vote.into(), incoming).await;
                            responses.send(id, &response).await;
                        });
                    }
                    Err(response) => self.responses.send(id, &response).await,
                }
            }
            Request::Append { .. }
            | Request::Vote(_)
            | Request::PreVote(_)
            | Request::TransferLeader { .. }
            | Request::Propose(_)
            | Request::ReadIndex
            | Request::Join { .. }
            | Request::Renew { .. }
            | Request::Applied { .. }
            | Request::History { .. }
            | Request::Certify { .. }
            | Request::Sight
            | Request::HandOver { .. }
            | Request::Pulse
            | Request::Poll
            | Request::Tell(_)
            | Request::Recognise(_)
            | Request::Call(_) => self.respond_concurrently(id, request).await,
        }
        Ok(())
    }

    async fn respond_concurrently(&mut self, id: u64, request: Request) {
        let Ok(slot) = self.slots.clone().acquire_owned().await else { return };
        let (listener, responses, peer) = (self.listener.clone(), self.responses.clone(), self.peer);
        self.tasks.spawn(async move {
            responses.send(id, &listener.handler.respond(peer, request).await).await;
            drop(slot);
        });
    }
}

async fn write_responses(write: impl AsyncWrite + Unpin, mut responses: mpsc::Receiver<Vec<u8>>) {
    let mut write = BufWriter::new(write);
    while let Some(bytes) = responses.recv().await {
        let mut next = Some(bytes);
        while let Some(bytes) = next {
            if write.write_all(&bytes).await.is_err() {
                return;
            }
            next = responses.try_recv().ok();
        }
        if write.flush().await.is_err() {
            return;
        }
    }
}
