//! Implements openraft's network traits on top of the peer links.

use super::client::{Lane, Link, LinkError, Links};
use super::message::{Request, Response};
use super::raft_failure::{Failure, unexpected};
use super::snapshot_upload::SnapshotUpload;
use crate::raft_runtime::REQUEST_TIMEOUT_MIN;
use crate::raft_types::{self, Types};
use crate::store::SnapshotFile;
use futures_util::stream::BoxStream;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use openraft::alias::SnapshotOf;
use openraft::errors::{NetworkError, ReplicationClosed, StreamingError};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{RaftNetworkFactory, RaftNetworkV2};
use quorate_domain::NodeId;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The limit on appends in flight: enough for a round trip of a few milliseconds, and few enough to fit in
/// memory.
const APPENDS_MAX: usize = 32;
/// An append also waits for the follower's disk, so openraft's own limit of one heartbeat is too short. Each
/// follower has its own replication task, so the wait blocks nothing else.
const APPEND_TIMEOUT: Duration = Duration::from_secs(10);

/// The factory of openraft's clients.
#[derive(Clone, Debug)]
pub(crate) struct Network {
    links: Arc<Links>,
    takes_part: watch::Receiver<bool>,
    election_max: Duration,
}

/// One lane of the link to a peer.
#[derive(Debug)]
pub(crate) struct PeerLane {
    link: Arc<Link>,
    lane: Lane,
    network: Network,
    /// The snapshot whose transfer openraft has interrupted.
    upload: Option<SnapshotUpload>,
}

impl Network {
    /// Creates the factory. While `takes_part` is false, received votes are discarded (M2). openraft
    /// continues an election that has begun, and a quarantined node must not win it.
    pub(crate) fn new(links: &Arc<Links>, takes_part: watch::Receiver<bool>, election_max: Duration) -> Self {
        Self { links: links.clone(), takes_part, election_max }
    }

    fn peer_lane(&self, target: u64, peer: &raft_types::Peer, lane: Lane) -> PeerLane {
        let link = self.links.to(NodeId::new(target), &peer.address);
        PeerLane { link, lane, network: self.clone(), upload: None }
    }
}

impl RaftNetworkFactory<Types> for Network {
    type Network = PeerLane;

    async fn new_client(&mut self, target: u64, peer: &raft_types::Peer) -> PeerLane {
        self.peer_lane(target, peer, Lane::Bulk)
    }

    async fn new_heartbeat_client(&mut self, target: u64, peer: &raft_types::Peer) -> PeerLane {
        self.peer_lane(target, peer, Lane::Control)
    }

    async fn new_snapshot_client(&mut self, target: u64, peer: &raft_types::Peer) -> PeerLane {
        self.peer_lane(target, peer, Lane::Snapshot)
    }
}

fn appended(response: Result<Response, LinkError>) -> Result<AppendResult<Types>, Failure> {
    let response = response?;
    let Response::Append(appended) = response else { return Err(unexpected(&response)) };
    Ok(appended.into())
}

impl PeerLane {
    async fn request_vote(&self, request: Request, within: Duration) -> Result<VoteResponse<Types>, Failure> {
        let response = self.link.request(Lane::Control, &request, within.max(REQUEST_TIMEOUT_MIN)).await?;
        if !*self.network.takes_part.borrow() {
            return Err(Failure::Network(NetworkError::from_string("this node does not vote yet")));
        }
        let Response::Vote(voted) = response else { return Err(unexpected(&response)) };
        Ok(voted.into())
    }

    /// Queues an append, and returns the future of its response.
    async fn append(
        link: Arc<Link>,
        lane: Lane,
        stream: u64,
        request: AppendEntriesRequest<Types>,
    ) -> impl Future<Output = Result<AppendResult<Types>, Failure>> {
        let node = link.node();
        // openraft sends no further heartbeat to a follower until the last one has ended.
        let within = if lane == Lane::Control { REQUEST_TIMEOUT_MIN } else { APPEND_TIMEOUT };
        let sent = link.send(lane, &Request::Append { stream, append: (&request).into() }).await;
        async move {
            let response = tokio::time::timeout(within, sent?).await;
            let response = response.map_err(|_| LinkError::TimedOut { node, within })?;
            appended(response.unwrap_or(Err(LinkError::Broken { node })))
        }
    }

    /// Sends a snapshot, or the rest of it. `within` is the time limit for its installation.
    async fn send_snapshot(
        &mut self,
        vote: &raft_types::Vote,
        snapshot: SnapshotOf<Types, SnapshotFile>,
        within: Duration,
    ) -> Result<SnapshotResponse<Types>, Failure> {
        self.upload.take_if(|upload| upload.meta != snapshot.meta);
        let upload = self
            .upload
            .get_or_insert_with(|| SnapshotUpload::new(&self.link, snapshot.meta, snapshot.snapshot));
        let sent = upload.send_chunks(&self.link).await;
        self.upload = None;
        let (transfer, checksum) = sent?;
        let end = Request::SnapshotEnd { transfer, vote: vote.into(), checksum };
        let response = self.link.request(Lane::Snapshot, &end, within).await?;
        let Response::SnapshotInstalled { vote } = response else { return Err(unexpected(&response)) };
        Ok(SnapshotResponse::new(vote.into()))
    }
}

impl RaftNetworkV2<Types> for PeerLane {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendResult<Types>, Failure> {
        Self::append(self.link.clone(), self.lane, 0, request).await.await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> openraft::base::BoxFuture<
        's,
        Result<openraft::base::BoxStream<'s, Result<AppendResult<Types>, Failure>>, Failure>,
    >
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let (link, lane) = (self.link.clone(), self.lane);
        // Heartbeats belong to no stream, so that they overtake entries on the server too.
        let stream = if lane == Lane::Control { 0 } else { link.next_id() };
        // `then` sends the appends in order. Only the responses are awaited concurrently.
        let responses: BoxStream<'s, _> = input
            .then(move |request| Self::append(link.clone(), lane, stream, request))
            .buffered(APPENDS_MAX)
            .boxed();
        let until_failure = futures_util::stream::unfold(Some(responses), |responses| async move {
            let mut responses = responses?;
            let response = responses.next().await?;
            let more = matches!(response, Ok(Ok(_)));
            Some((response, more.then_some(responses)))
        });
        async move { Ok(until_failure.boxed() as openraft::base::BoxStream<'s, _>) }.boxed()
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, Failure> {
        self.request_vote(Request::Vote((&request).into()), option.soft_ttl()).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types>, Failure> {
        if self
            .network
            .links
            .registry()
            .is_some_and(|registry| registry.log().awaits_election(self.network.election_max))
        {
            return Err(Failure::Network(NetworkError::from_string("an election may still be running")));
        }
        self.request_vote(Request::PreVote((&request).into()), option.soft_ttl()).await
    }

    async fn full_snapshot(
        &mut self,
        vote: raft_types::Vote,
        snapshot: SnapshotOf<Types, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.send_snapshot(&vote, snapshot, option.soft_ttl()) => Ok(sent?),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, Failure> {
        let from = *request.from_leader();
        let last = request.last_log_id().map(Into::into);
        let transfer = Request::TransferLeader { from: (&from).into(), to: *request.to_node_id(), last };
        let response =
            self.link.request(Lane::Control, &transfer, option.soft_ttl().max(REQUEST_TIMEOUT_MIN)).await?;
        let Response::TransferLeader { accepted } = response else { return Err(unexpected(&response)) };
        let refused = TransferLeaderError::VoteChanged { expected: from, actual: from };
        Ok(if accepted { Ok(()) } else { Err(refused) })
    }
}
