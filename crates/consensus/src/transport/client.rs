//! The client side of a peer connection. Requests queue in three priority lanes, and responses arrive in any
//! order.

use super::frame::{FRAME_MAX, FrameError, Frames};
use super::handshake::{self, Credentials, HandshakeError};
use super::handshake_rejections::Rejections;
use super::message::{Request, Response};
use crate::codec::{self, Kind};
use crate::host::{self, Stream};
use crate::trust::{PeerBoot, PeerRegistry};
use futures_util::StreamExt as _;
use parking_lot::Mutex;
use quorate_domain::NodeId;
use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, BufWriter};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::timeout;
use tokio_util::codec::FramedRead;

/// The capacity of each lane. At most a few dozen appends are in flight, so a longer queue means a dead peer.
const LANE_MAX: usize = 256;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// A peer that owes a response and is silent this long counts as gone, even if TCP reports no error. After a
/// longer cut, a new connection is seconds faster than TCP's next retransmission.
const SILENCE_MAX: Duration = Duration::from_secs(4);
/// The age at which a connection is replaced, so that no peer keeps using an expired certificate.
const CONNECTION_MAX: Duration = Duration::from_secs(60 * 60);

/// The queue of a request. Earlier variants always have priority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Votes, heartbeats and read indexes. A delay here can cause an election.
    Control,
    /// Entries and proposals.
    Bulk,
    /// Snapshot chunks, and calls between the replicas' owners.
    Snapshot,
}

/// The reason why a request got no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LinkError {
    /// There is no connection. The request was not sent.
    #[error("node {node} at {address} cannot be reached: {cause}")]
    Unreachable {
        /// The node.
        node: NodeId,
        /// The address that was dialled.
        address: String,
        /// The connection error.
        cause: String,
    },
    /// The connection broke before the response arrived.
    #[error("the connection to node {node} broke")]
    Broken {
        /// The node.
        node: NodeId,
    },
    /// The response did not arrive in time.
    #[error("node {node} did not respond within {within:?}")]
    TimedOut {
        /// The node.
        node: NodeId,
        /// The timeout.
        within: Duration,
    },
}

type Reply = oneshot::Sender<Result<Response, LinkError>>;
/// The future response to a queued request.
pub(crate) type PendingResponse = oneshot::Receiver<Result<Response, LinkError>>;

struct Outgoing {
    id: u64,
    bytes: Vec<u8>,
    reply: Reply,
}

/// The client for one peer. It connects when there is a request to send.
#[derive(Debug)]
pub(crate) struct Link {
    node: NodeId,
    address: Mutex<String>,
    ids: AtomicU64,
    peer_level: AtomicU32,
    control: mpsc::Sender<Outgoing>,
    bulk: mpsc::Sender<Outgoing>,
    snapshot: mpsc::Sender<Outgoing>,
}

/// The credentials and the network with which this node dials.
#[derive(Clone, Debug)]
pub(crate) struct Dialer {
    pub(crate) credentials: Credentials,
    /// Records handshake rejections, some of which stop this node.
    pub(crate) rejections: Rejections,
    pub(crate) network: Arc<dyn host::Network>,
}

/// The links to all peers.
#[derive(Debug)]
pub(crate) struct Links {
    dialer: Dialer,
    links: Mutex<BTreeMap<NodeId, Arc<Link>>>,
    started: mpsc::Sender<LinkTask>,
}

impl Links {
    /// Creates an empty set of links. The caller must run every task that the receiver yields.
    pub(crate) fn new(dialer: Dialer) -> (Arc<Self>, mpsc::Receiver<LinkTask>) {
        let (started, tasks) = mpsc::channel(LANE_MAX);
        (Arc::new(Self { dialer, links: Mutex::default(), started }), tasks)
    }

    /// Returns the link to `node`, and sets its address.
    pub(crate) fn to(&self, node: NodeId, address: &str) -> Arc<Link> {
        let mut links = self.links.lock();
        let link = links.entry(node).or_insert_with(|| self.start(node, address));
        address.clone_into(&mut link.address.lock());
        link.clone()
    }

    /// Returns the registry with which a member dials.
    pub(crate) fn registry(&self) -> Option<&PeerRegistry> {
        let Credentials::Member(_, registry) = &self.dialer.credentials else { return None };
        Some(registry)
    }

    /// Updates the address of the link to `node`, if there is one.
    pub(crate) fn readdress(&self, node: NodeId, address: &str) {
        if let Some(link) = self.links.lock().get(&node) {
            address.clone_into(&mut link.address.lock());
        }
    }

    /// Performs only a handshake with `node`, or with any member at `address`. Each side learns the other's
    /// address. Returns the peer's identity, or `None` if this node is not a member.
    pub(crate) async fn probe(
        &self,
        address: &str,
        node: Option<NodeId>,
    ) -> Result<Option<PeerBoot>, HandshakeError> {
        let connected = connect(address, &self.dialer, node).await;
        connected.map(|(_, peer_boot)| peer_boot).inspect_err(|error| self.dialer.rejections.record(error))
    }

    fn start(&self, node: NodeId, address: &str) -> Arc<Link> {
        let (control, control_queue) = mpsc::channel(LANE_MAX);
        let (bulk, bulk_queue) = mpsc::channel(LANE_MAX);
        let (snapshot, snapshot_queue) = mpsc::channel(LANE_MAX);
        let (address, ids) = (Mutex::new(address.to_owned()), AtomicU64::new(1));
        let link =
            Arc::new(Link { node, address, ids, peer_level: AtomicU32::new(0), control, bulk, snapshot });
        let queues = Queues { control: control_queue, bulk: bulk_queue, snapshot: snapshot_queue };
        // If the runner has stopped, the task is dropped. No caller waits for a response by then.
        let (dialer, shared) = (self.dialer.clone(), link.clone());
        let _ = self.started.try_send(LinkTask { link: shared, dialer, queues, failures: 0, warned: false });
        link
    }
}

impl Link {
    /// Sends a request and waits for its response.
    pub(crate) async fn request(
        &self,
        lane: Lane,
        request: &Request,
        within: Duration,
    ) -> Result<Response, LinkError> {
        let node = self.node;
        let exchange = async {
            let response = self.send(lane, request).await?;
            response.await.unwrap_or(Err(LinkError::Broken { node }))
        };
        timeout(within, exchange).await.unwrap_or(Err(LinkError::TimedOut { node, within }))
    }

    /// Queues a request in its lane. Waits for queue capacity, but not for the response.
    pub(crate) async fn send(&self, lane: Lane, request: &Request) -> Result<PendingResponse, LinkError> {
        let id = self.next_id();
        let bytes = codec::encode(Kind::Frame, &(id, request));
        let (reply, response) = oneshot::channel();
        let queue = match lane {
            Lane::Control => &self.control,
            Lane::Bulk => &self.bulk,
            Lane::Snapshot => &self.snapshot,
        };
        let sent = queue.send(Outgoing { id, bytes, reply }).await;
        sent.map_err(|_| LinkError::Broken { node: self.node })?;
        Ok(response)
    }

    /// Returns an id that no other request or stream on this link has.
    pub(crate) fn next_id(&self) -> u64 {
        self.ids.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns the highest format level that the peer supported at the last handshake, or 0 before the first.
    pub(crate) fn peer_level(&self) -> u32 {
        self.peer_level.load(Ordering::Relaxed)
    }

    /// Returns the peer's id.
    pub(crate) const fn node(&self) -> NodeId {
        self.node
    }
}

/// Sends one request to `address` over a connection of its own. A node uses this before it is a member.
pub(crate) async fn request_once(
    dialer: &Dialer,
    address: &str,
    request: &Request,
    within: Duration,
) -> Result<Response, OneShotError> {
    timeout(within, async {
        let (Stream { read, mut write, peer: _ }, _) = connect(address, dialer, None).await?;
        write.write_all(&codec::encode(Kind::Frame, &(1_u64, request))).await.map_err(HandshakeError::Io)?;
        write.flush().await.map_err(HandshakeError::Io)?;
        let mut responses = FramedRead::new(read, Frames::<(u64, Response)>::new(Kind::Frame, FRAME_MAX));
        match responses.next().await {
            Some(response) => Ok(response?.1),
            None => Err(OneShotError::Handshake(HandshakeError::Ended)),
        }
    })
    .await
    .unwrap_or(Err(OneShotError::TooSlow(within)))
}

/// The reason why [`request_once`] got no response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OneShotError {
    /// The handshake or the connection failed.
    #[error(transparent)]
    Handshake(#[from] HandshakeError),
    /// The response cannot be read.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// The response did not arrive in time.
    #[error("no response within {0:?}")]
    TooSlow(Duration),
}

async fn connect(
    address: &str,
    dialer: &Dialer,
    expects: Option<NodeId>,
) -> Result<(Stream, Option<PeerBoot>), HandshakeError> {
    let stream = timeout(CONNECT_TIMEOUT, dialer.network.dial(address))
        .await
        .map_err(|_| HandshakeError::TooSlow)
        .and_then(|dialled| Ok(dialled?))?;
    handshake::call(stream, &dialer.credentials, expects).await
}

/// The task behind a link. It connects, writes queued requests, delivers responses and reconnects after a
/// failure.
#[derive(Debug)]
pub(crate) struct LinkTask {
    link: Arc<Link>,
    dialer: Dialer,
    queues: Queues,
    /// The number of failed dials since the last successful one.
    failures: usize,
    /// Whether the peer's rejection has been logged as a warning.
    warned: bool,
}

#[derive(Debug)]
struct Queues {
    control: mpsc::Receiver<Outgoing>,
    bulk: mpsc::Receiver<Outgoing>,
    snapshot: mpsc::Receiver<Outgoing>,
}

/// The requests that await a response.
#[derive(Default)]
struct Pending {
    /// Ordered by request id, so that callers are notified in a deterministic order.
    replies: Mutex<BTreeMap<u64, Reply>>,
    responded: Notify,
}

impl LinkTask {
    /// Runs until the link's owner stops it.
    pub(crate) async fn run(mut self) {
        while let Some(first) = self.queues.next().await {
            let address = self.address();
            match connect(&address, &self.dialer, Some(self.link.node)).await {
                Ok((stream, peer_boot)) => {
                    (self.failures, self.warned) = (0, false);
                    self.link.peer_level.store(peer_boot.map_or(0, |peer| peer.level), Ordering::Relaxed);
                    self.run_connection(stream, peer_boot, first).await;
                    // The peer may come back as an earlier release.
                    self.link.peer_level.store(0, Ordering::Relaxed);
                }
                Err(error) => self.fail_queued(first, &address, &error),
            }
        }
    }

    fn address(&self) -> String {
        let given = self.link.address.lock().clone();
        match &self.dialer.credentials {
            Credentials::Member(_, registry) => registry.find(self.link.node, &given, self.failures),
            Credentials::Joining(..) => given,
        }
    }

    async fn run_connection(&mut self, stream: Stream, peer_boot: Option<PeerBoot>, first: Outgoing) {
        let pending = Pending::default();
        let Stream { read, write, peer: _ } = stream;
        let stale = stale(&self.dialer.credentials);
        let credentials = self.dialer.credentials.clone();
        let is_superseded = || match (&credentials, peer_boot) {
            (Credentials::Member(_, registry), Some(peer_boot)) => registry.is_superseded(peer_boot),
            (Credentials::Member(..) | Credentials::Joining(..), _) => false,
        };
        let ended = tokio::select! {
            ended = write_requests((write, first), &mut self.queues, &pending, stale) => ended,
            ended = read_responses(read, &pending, is_superseded) => ended,
        };
        let node = self.link.node;
        tracing::debug!(peer = node.get(), cause = ?ended.err(), "connection to a peer ended");
        for (_, reply) in pending.replies.into_inner() {
            let _ = reply.send(Err(LinkError::Broken { node }));
        }
    }

    /// Fails all queued requests after a failed dial.
    fn fail_queued(&mut self, first: Outgoing, address: &str, error: &HandshakeError) {
        let node = self.link.node;
        self.failures += 1;
        self.report_failure(address, error);
        let mut next = Some(first);
        while let Some(outgoing) = next {
            let (address, cause) = (address.to_owned(), error.to_string());
            let _ = outgoing.reply.send(Err(LinkError::Unreachable { node, address, cause }));
            next = self.queues.ready();
        }
    }

    /// Logs a failed dial. An unreachable peer usually returns, but a rejection needs an operator, so the
    /// first one is a warning.
    fn report_failure(&mut self, address: &str, error: &HandshakeError) {
        let peer = self.link.node.get();
        self.dialer.rejections.record(error);
        let refused = matches!(error, HandshakeError::Refused(_) | HandshakeError::Refuses(_));
        if refused && !std::mem::replace(&mut self.warned, true) {
            tracing::warn!(peer, address, %error, "the handshake with a peer was rejected");
        } else {
            tracing::debug!(peer, address, %error, "a peer cannot be reached");
        }
    }
}

impl Queues {
    /// Returns the next request in lane order, or `None` when the link is dropped.
    async fn next(&mut self) -> Option<Outgoing> {
        tokio::select! {
            biased;
            Some(outgoing) = self.control.recv() => Some(outgoing),
            Some(outgoing) = self.bulk.recv() => Some(outgoing),
            Some(outgoing) = self.snapshot.recv() => Some(outgoing),
            else => None,
        }
    }

    fn ready(&mut self) -> Option<Outgoing> {
        let control = self.control.try_recv();
        control.or_else(|_| self.bulk.try_recv()).or_else(|_| self.snapshot.try_recv()).ok()
    }
}

/// Waits until the connection must be replaced: after an hour, or as soon as this node's key material
/// changes. Both peers then present their certificates again.
async fn stale(credentials: &Credentials) {
    let Credentials::Member(keyring, _) = credentials else { return std::future::pending().await };
    let mut changes = keyring.changes();
    let changed = changes.changed();
    let _ = timeout(CONNECTION_MAX, changed).await;
}

/// Writes requests until the connection is stale and no response is outstanding.
async fn write_requests(
    (write, first): (impl AsyncWrite + Unpin, Outgoing),
    queues: &mut Queues,
    pending: &Pending,
    stale: impl Future<Output = ()>,
) -> Result<(), FrameError> {
    let mut write = BufWriter::new(write);
    let mut stale = std::pin::pin!(stale);
    let mut next = Some(first);
    while let Some(outgoing) = next {
        // Skip a request whose caller timed out while it was queued.
        if !outgoing.reply.is_closed() {
            pending.replies.lock().insert(outgoing.id, outgoing.reply);
            write.write_all(&outgoing.bytes).await?;
        }
        next = queues.ready();
        if next.is_none() {
            write.flush().await?;
            next = tokio::select! {
                next = queues.next() => next,
                () = &mut stale => break,
            };
        }
    }
    // Requests queued from now on use the next connection.
    while !none_pending(pending) {
        let _ = timeout(SILENCE_MAX / 10, pending.responded.notified()).await;
    }
    Ok(())
}

/// Delivers responses until the connection ends or the peer is superseded by a later start. A superseded
/// process may only have been paused, and its responses no longer count (M2).
async fn read_responses(
    read: impl AsyncRead + Unpin,
    pending: &Pending,
    is_superseded: impl Fn() -> bool,
) -> Result<(), FrameError> {
    let mut responses = FramedRead::new(read, Frames::<(u64, Response)>::new(Kind::Frame, FRAME_MAX));
    loop {
        match timeout(SILENCE_MAX, responses.next()).await {
            Ok(Some(_)) if is_superseded() => return Ok(()),
            Ok(Some(frame)) => {
                let (id, response) = frame?;
                let reply = pending.replies.lock().remove(&id);
                if let Some(reply) = reply {
                    let _ = reply.send(Ok(response));
                }
                pending.responded.notify_one();
            }
            Ok(None) => return Ok(()),
            Err(_) if none_pending(pending) => {}
            Err(_) => return Err(std::io::Error::from(std::io::ErrorKind::TimedOut).into()),
        }
    }
}

/// Drops the requests whose callers stopped waiting, and returns whether none is left.
fn none_pending(pending: &Pending) -> bool {
    let mut replies = pending.replies.lock();
    replies.retain(|_, reply| !reply.is_closed());
    replies.is_empty()
}
