//! A simulated network of byte streams that have latency, stall while a link is cut, and can be reset.
//!
//! Like TCP, a connection loses and duplicates nothing. A reset loses the bytes in transit, and the caller
//! must retry.

use crate::event_log_and_determinism_digest::Story;
use crate::random_streams::SeededRng;
use crate::simulated_host::crash_at_chosen_point::CrashTrigger;
use crate::true_time_of_run::now;
use parking_lot::Mutex;
use quorate_consensus::host::Stream;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use std::{fmt, io};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, Sleep};

/// The bytes that a connection buffers before its writer must wait, like a kernel's socket buffer.
const IN_FLIGHT_MAX: usize = 512 << 10;
/// The number of connections that can wait to be accepted.
const BACKLOG: usize = 64;
const PEER_PORT: u16 = 7_000;

/// The distribution of network delays.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Latency {
    /// The longest usual delay, in microseconds.
    pub(crate) usual_us: u64,
    /// The chunks per thousand that are delayed as if by a retransmission.
    pub(crate) late: u64,
    /// The longest delay of such a chunk, in microseconds.
    pub(crate) late_us: u64,
}

/// The way in which a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CrashKind {
    /// The process is killed, and the machine closes its connections.
    Killed,
    /// The machine disappears, and its peers are not notified.
    Vanished,
}

/// The network between all machines.
pub(crate) struct SimNetwork {
    latency: Latency,
    rng: SeededRng,
    story: Arc<Story>,
    /// Each node's crash trigger.
    triggers: Vec<Arc<CrashTrigger>>,
    state: Mutex<State>,
    changed: Notify,
}

#[derive(Default)]
struct State {
    listeners: BTreeMap<SocketAddr, mpsc::Sender<Stream>>,
    /// The links that deliver nothing, as sender and receiver.
    cut: BTreeSet<(usize, usize)>,
    /// The paused machines.
    frozen: BTreeSet<usize>,
    /// The machines that have disappeared. They do not even refuse connections.
    vanished: BTreeSet<usize>,
    pipes: Vec<Weak<Pipe>>,
}

/// Returns the address on which a node listens for its peers.
pub(crate) fn address(node: usize) -> SocketAddr {
    let last = u8::try_from(node + 1).expect("a simulated cluster has a few nodes");
    SocketAddr::from(([10, 0, 0, last], PEER_PORT))
}

fn node_at(address: SocketAddr) -> usize {
    match address {
        SocketAddr::V4(v4) => usize::from(v4.ip().octets()[3]).saturating_sub(1),
        SocketAddr::V6(_) => usize::MAX,
    }
}

impl SimNetwork {
    pub(crate) fn new(
        latency: Latency,
        (rng, story): (SeededRng, Arc<Story>),
        triggers: Vec<Arc<CrashTrigger>>,
    ) -> Self {
        Self { latency, rng, story, triggers, state: Mutex::default(), changed: Notify::new() }
    }

    /// Stops all delivery on `links`.
    pub(crate) fn cut(&self, links: &BTreeSet<(usize, usize)>) {
        self.state.lock().cut.extend(links.iter().copied());
    }

    pub(crate) fn heal(&self, links: &BTreeSet<(usize, usize)>) {
        self.state.lock().cut.retain(|link| !links.contains(link));
        self.wake();
    }

    pub(crate) fn heal_all(&self) {
        let mut state = self.state.lock();
        state.cut.clear();
        state.frozen.clear();
        drop(state);
        self.wake();
    }

    pub(crate) fn freeze(&self, node: usize) {
        self.state.lock().frozen.insert(node);
    }

    pub(crate) fn thaw(&self, node: usize) {
        self.state.lock().frozen.remove(&node);
        self.wake();
    }

    /// Resets all connections between two nodes.
    pub(crate) fn reset(&self, one: usize, other: usize) {
        self.break_where(|pipe| (pipe.from, pipe.to) == (one, other) || (pipe.from, pipe.to) == (other, one));
    }

    /// Returns how many of the first `nodes` nodes have uncut links to and from `node`.
    pub(crate) fn reachable_peers(&self, node: usize, nodes: usize) -> usize {
        (0..nodes).filter(|other| *other != node && self.is_linked(node, *other)).count()
    }

    /// Returns whether neither direction between two nodes is cut.
    pub(crate) fn is_linked(&self, one: usize, other: usize) -> bool {
        let state = self.state.lock();
        !state.cut.contains(&(one, other)) && !state.cut.contains(&(other, one))
    }

    pub(crate) fn on_crash(&self, node: usize, kind: CrashKind) {
        {
            let mut state = self.state.lock();
            state.listeners.remove(&address(node));
            match kind {
                CrashKind::Killed => state.vanished.remove(&node),
                CrashKind::Vanished => state.vanished.insert(node),
            };
            state.frozen.remove(&node);
        }
        if kind == CrashKind::Killed {
            self.break_where(|pipe| pipe.from == node || pipe.to == node);
        }
    }

    /// Brings a machine back. Its earlier connections are reset, because it no longer knows them.
    pub(crate) fn on_boot(&self, node: usize) {
        self.state.lock().vanished.remove(&node);
        self.break_where(|pipe| pipe.from == node || pipe.to == node);
        self.wake();
    }

    /// Waits until the node's machine is not paused.
    pub(crate) async fn thawed(&self, node: usize) {
        while self.state.lock().frozen.contains(&node) {
            self.changed.notified().await;
        }
    }

    fn break_where(&self, breaks: impl Fn(&Pipe) -> bool) {
        let pipes: Vec<_> = self.state.lock().pipes.iter().filter_map(Weak::upgrade).collect();
        for pipe in pipes.into_iter().filter(|pipe| breaks(pipe)) {
            pipe.state.lock().is_broken = true;
            pipe.wake();
        }
    }

    fn wake(&self) {
        let pipes: Vec<_> = {
            let mut state = self.state.lock();
            state.pipes.retain(|pipe| pipe.strong_count() > 0);
            state.pipes.iter().filter_map(Weak::upgrade).collect()
        };
        pipes.iter().for_each(|pipe| pipe.wake());
        self.changed.notify_waiters();
    }

    fn is_open(&self, from: usize, to: usize) -> bool {
        let state = self.state.lock();
        !state.cut.contains(&(from, to)) && !state.frozen.contains(&to)
    }

    /// Returns whether any link is cut.
    pub(crate) fn is_cut(&self) -> bool {
        !self.state.lock().cut.is_empty()
    }

    pub(crate) fn is_frozen(&self, node: usize) -> bool {
        self.state.lock().frozen.contains(&node)
    }

    fn delay(&self) -> Duration {
        if self.rng.per_mille(self.latency.late) {
            return self.rng.micros(self.latency.usual_us..self.latency.late_us);
        }
        self.rng.micros(30..self.latency.usual_us)
    }

    fn pipe(self: &Arc<Self>, from: usize, to: usize) -> Arc<Pipe> {
        let pipe = Arc::new(Pipe { from, to, network: self.clone(), state: Mutex::default() });
        self.state.lock().pipes.push(Arc::downgrade(&pipe));
        pipe
    }

    pub(super) fn listen(&self, address: SocketAddr) -> mpsc::Receiver<Stream> {
        let (sender, accepted) = mpsc::channel(BACKLOG);
        self.state.lock().listeners.insert(address, sender);
        accepted
    }

    /// Waits for one round trip, and then until the two machines can reach each other.
    pub(super) async fn handshake(&self, from: usize, to: SocketAddr) {
        let at = node_at(to);
        tokio::time::sleep(self.delay() + self.delay()).await;
        loop {
            let is_free = {
                let state = self.state.lock();
                let is_cut = state.cut.contains(&(from, at)) || state.cut.contains(&(at, from));
                let is_frozen = state.frozen.contains(&from) || state.frozen.contains(&at);
                !is_cut && !is_frozen && !state.vanished.contains(&at)
            };
            if is_free {
                break;
            }
            self.changed.notified().await;
        }
    }

    pub(super) fn connect(self: &Arc<Self>, from: usize, to: SocketAddr) -> io::Result<Stream> {
        let at = node_at(to);
        let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
        let listener = self.state.lock().listeners.get(&to).cloned().ok_or_else(refused)?;
        let (outbound, inbound) = (self.pipe(from, at), self.pipe(at, from));
        listener.try_send(ends(&inbound, &outbound, address(from))).map_err(|_| refused())?;
        Ok(ends(&outbound, &inbound, to))
    }
}

impl fmt::Debug for SimNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hub").finish_non_exhaustive()
    }
}

fn ends(write: &Arc<Pipe>, read: &Arc<Pipe>, peer: SocketAddr) -> Stream {
    Stream {
        read: Box::new(ReadEnd { pipe: read.clone(), timer: None }),
        write: Box::new(WriteEnd(write.clone())),
        peer: peer.to_string(),
    }
}

/// One direction of a connection.
struct Pipe {
    from: usize,
    to: usize,
    network: Arc<SimNetwork>,
    state: Mutex<PipeState>,
}

#[derive(Default)]
struct PipeState {
    chunks: VecDeque<(Instant, Vec<u8>)>,
    bytes: usize,
    is_closed: bool,
    is_broken: bool,
    has_reader_left: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

impl Pipe {
    fn wake(&self) {
        let mut flow = self.state.lock();
        let (reader, writer) = (flow.reader.take(), flow.writer.take());
        drop(flow);
        [reader, writer].into_iter().flatten().for_each(Waker::wake);
    }
}

struct ReadEnd {
    pipe: Arc<Pipe>,
    timer: Option<Pin<Box<Sleep>>>,
}

struct WriteEnd(Arc<Pipe>);

impl AsyncRead for ReadEnd {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        let is_open = this.pipe.network.is_open(this.pipe.from, this.pipe.to);
        let mut flow = this.pipe.state.lock();
        if flow.is_broken {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        flow.reader = Some(cx.waker().clone());
        if !is_open {
            return Poll::Pending;
        }
        let Some((at, chunk)) = flow.chunks.front_mut() else {
            return if flow.is_closed { Poll::Ready(Ok(())) } else { Poll::Pending };
        };
        if *at > now() {
            let mut timer = Box::pin(tokio::time::sleep_until(*at));
            let polled = timer.as_mut().poll(cx);
            this.timer = Some(timer);
            if polled.is_pending() {
                return Poll::Pending;
            }
        }
        let length = chunk.len().min(buffer.remaining());
        buffer.put_slice(&chunk[..length]);
        chunk.drain(..length);
        if chunk.is_empty() {
            flow.chunks.pop_front();
        }
        flow.bytes -= length;
        if let Some(writer) = flow.writer.take() {
            writer.wake();
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for WriteEnd {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let Self(pipe) = &*self;
        let is_frozen = pipe.network.is_frozen(pipe.from);
        let mut flow = pipe.state.lock();
        if flow.is_broken || flow.has_reader_left {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        if is_frozen || flow.bytes >= IN_FLIGHT_MAX {
            flow.writer = Some(cx.waker().clone());
            return Poll::Pending;
        }
        let earliest = flow.chunks.back().map_or_else(now, |(at, _)| *at);
        let at = earliest.max(now() + pipe.network.delay());
        flow.bytes += bytes.len();
        flow.chunks.push_back((at, bytes.to_vec()));
        pipe.network.triggers[pipe.from].on_peer_message();
        pipe.network.story.mix(&[pipe.from as u64, pipe.to as u64, bytes.len() as u64]);
        if let Some(reader) = flow.reader.take() {
            reader.wake();
        }
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.state.lock().is_closed = true;
        self.0.wake();
        Poll::Ready(Ok(()))
    }
}

impl Pipe {
    /// Returns whether this end can signal a close. A machine that has disappeared cannot.
    fn can_notify_peer(&self, end: usize) -> bool {
        !self.network.state.lock().vanished.contains(&end)
    }
}

impl Drop for WriteEnd {
    fn drop(&mut self) {
        if self.0.can_notify_peer(self.0.from) {
            self.0.state.lock().is_closed = true;
            self.0.wake();
        }
    }
}

impl Drop for ReadEnd {
    fn drop(&mut self) {
        if self.pipe.can_notify_peer(self.pipe.to) {
            self.pipe.state.lock().has_reader_left = true;
            self.pipe.wake();
        }
    }
}
