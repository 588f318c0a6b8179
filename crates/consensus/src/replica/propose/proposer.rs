//! Sends this node's proposals to the leader and returns their outcomes.
//!
//! A proposal is retried until it has an outcome or its caller stops waiting. A command that must not be
//! applied twice carries an operation id, by which the state machine recognises the retry.

use super::batcher::{ENTRY_BYTES, ENTRY_PROPOSALS, Group, NotWritten};
use super::pipeline;
use crate::codec;
use crate::command::{Command, OpId, Outcome, Proposal};
use crate::replica::error::ProposeError;
use crate::replica::shared_raft_handles::LocalNode;
use crate::transport::{Lane, LeaderHint, LinkError, Request, Response};
use quorate_domain::NodeId;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};

/// The capacity of this node's queue of proposals. Each has a waiting caller.
pub(crate) const PENDING_MAX: usize = 16_384;
/// The limit on operations with an id in flight. The state machine remembers more than this, so it
/// forgets one only if later operations overtake a stalled retry. That retry is then reported as timed out.
const OPERATIONS_MAX: usize = 512;
/// The largest command. It must fit into one append together with others.
const COMMAND_BYTES: usize = 1 << 20;
/// The time limit of one attempt. It is long, because a retry only adds to the work of a slow leader. A change of
/// leader ends the attempt early.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit if another node named the leader. This node may never notice that such a leader is replaced.
const HINTED_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between attempts. A change of leader ends it early.
const RETRY_DELAY: Duration = Duration::from_millis(25);

/// A queued proposal and the channel to its caller.
#[derive(Debug)]
pub(crate) struct Pending {
    proposal: Proposal,
    bytes: usize,
    /// Whether any attempt may have reached the log.
    may_be_written: Arc<AtomicBool>,
    reply: oneshot::Sender<Outcome>,
}

impl Command {
    /// Checks whether it is small enough to be proposed.
    #[must_use]
    pub fn fits_an_entry(&self) -> bool {
        codec::size_of(self) <= COMMAND_BYTES
    }
}

/// The entry point for this node's writes.
pub(crate) struct Proposer {
    local: Arc<LocalNode>,
    /// The sequence number of the next operation id.
    sequence: AtomicU64,
    /// Limits the operations in flight, so that the state machine remembers them for their retries.
    operations: Semaphore,
    pending: mpsc::Sender<Pending>,
    groups: mpsc::Sender<Group>,
}

impl Proposer {
    /// Creates a proposer that feeds [`Proposer::run`] through `pending` and the batcher through `groups`.
    pub(crate) fn new(
        local: Arc<LocalNode>,
        pending: mpsc::Sender<Pending>,
        groups: mpsc::Sender<Group>,
    ) -> Self {
        let (sequence, operations) = (AtomicU64::new(1), Semaphore::new(OPERATIONS_MAX));
        Self { local, sequence, operations, pending, groups }
    }

    /// Returns whether the replica has stopped.
    pub(crate) fn is_stopped(&self) -> bool {
        self.pending.is_closed()
    }

    /// Proposes a command and waits for its outcome.
    pub(crate) async fn propose(&self, command: Command, within: Duration) -> Result<Outcome, ProposeError> {
        let (needs, level) = (command.level(), self.local.state.membership.read().level());
        if needs > level {
            return Err(ProposeError::Level { level, needs });
        }
        let bytes = codec::size_of(&command);
        if bytes > COMMAND_BYTES {
            return Err(ProposeError::TooLarge { bytes, max: COMMAND_BYTES });
        }
        let may_be_written = Arc::new(AtomicBool::new(false));
        self.local.metrics.proposals.pending.inc();
        let outcome =
            tokio::time::timeout(within, self.enqueue(command, bytes, may_be_written.clone())).await;
        self.local.metrics.proposals.pending.dec();
        let result = match outcome {
            Ok(Ok(Outcome::Forgotten)) => Err(ProposeError::TimedOut),
            Ok(outcome) => outcome,
            Err(_) if may_be_written.load(Ordering::Acquire) => Err(ProposeError::TimedOut),
            Err(_) => Err(ProposeError::Unavailable),
        };
        match &result {
            Ok(_) => self.local.metrics.proposals.done.inc(),
            Err(_) => self.local.metrics.proposals.failed.inc(),
        };
        result
    }

    async fn enqueue(
        &self,
        command: Command,
        bytes: usize,
        may_be_written: Arc<AtomicBool>,
    ) -> Result<Outcome, ProposeError> {
        let _operation = match command.is_idempotent() {
            true => None,
            false => Some(self.operations.acquire().await.map_err(|_| ProposeError::Stopped)?),
        };
        let origin = _operation
            .is_some()
            .then(|| OpId { boot: self.local.boot, sequence: self.sequence.fetch_add(1, Ordering::Relaxed) });
        let (reply, outcome) = oneshot::channel();
        let pending = Pending { proposal: Proposal { origin, command }, bytes, may_be_written, reply };
        self.pending.send(pending).await.map_err(|_| ProposeError::Stopped)?;
        outcome.await.map_err(|_| ProposeError::Stopped)
    }

    /// Runs until the replica stops.
    pub(crate) async fn run(self: Arc<Self>, queue: mpsc::Receiver<Pending>) {
        pipeline::run(queue, |first, queue| self.deliver(fill(first, queue))).await;
    }

    /// Sends a group to the leader, and retries until it has outcomes or no caller is waiting.
    async fn deliver(&self, mut group: Vec<Pending>) {
        let mut leader = self.local.leader.subscribe();
        let mut hint: Option<LeaderHint> = None;
        loop {
            group.retain(|pending| !pending.reply.is_closed());
            if group.is_empty() {
                return;
            }
            let known = *leader.borrow_and_update();
            let written_before: Vec<bool> = group.iter().map(Pending::mark_sent).collect();
            let target = hint.as_ref().map(|hint| hint.node).or(known);
            let result = tokio::select! {
                biased;
                result = self.attempt(&group, target, hint.take()) => result,
                () = replaced(&mut leader, target) => Err(NotWritten::Unknown),
            };
            match result {
                Ok(outcomes) => return reply_to(group, outcomes),
                Err(NotWritten::NotLeader(next)) => {
                    for (pending, before) in group.iter().zip(written_before) {
                        pending.may_be_written.store(before, Ordering::Release);
                    }
                    hint = next;
                }
                Err(NotWritten::Unknown) => {}
            }
            self.local.metrics.proposals.retried.inc();
            if hint.is_none() && self.local.leader() == known {
                let _ = tokio::time::timeout(RETRY_DELAY, leader.changed()).await;
            }
        }
    }

    async fn attempt(
        &self,
        group: &[Pending],
        leader: Option<NodeId>,
        hint: Option<LeaderHint>,
    ) -> Result<Vec<Outcome>, NotWritten> {
        let proposals: Vec<Proposal> = group.iter().map(|pending| pending.proposal.clone()).collect();
        let bytes = group.iter().map(|pending| pending.bytes).sum();
        let count = proposals.len();
        let outcomes = match leader {
            None => return Err(NotWritten::NotLeader(None)),
            Some(leader) if leader == self.local.id => self.write_locally(proposals, bytes).await?,
            Some(leader) => self.forward_to(leader, hint, proposals).await?,
        };
        // A response of the wrong length would give callers each other's outcomes.
        if outcomes.len() == count { Ok(outcomes) } else { Err(NotWritten::Unknown) }
    }

    /// Passes proposals to this node's batcher. Succeeds only on the leader.
    pub(crate) async fn write_locally(
        &self,
        proposals: Vec<Proposal>,
        bytes: usize,
    ) -> Result<Vec<Outcome>, NotWritten> {
        let (reply, outcomes) = oneshot::channel();
        let sent = self.groups.send(Group { proposals, bytes, reply }).await;
        sent.map_err(|_| NotWritten::NotLeader(None))?;
        match tokio::time::timeout(ATTEMPT_TIMEOUT, outcomes).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => Err(NotWritten::Unknown),
        }
    }

    async fn forward_to(
        &self,
        leader: NodeId,
        hint: Option<LeaderHint>,
        proposals: Vec<Proposal>,
    ) -> Result<Vec<Outcome>, NotWritten> {
        let (link, within) = match hint {
            Some(hint) => (Some(self.local.links.to(leader, &hint.address)), HINTED_TIMEOUT),
            None => (self.local.link(leader), ATTEMPT_TIMEOUT),
        };
        let link = link.ok_or(NotWritten::NotLeader(None))?;
        match link.request(Lane::Bulk, &Request::Propose(proposals), within).await {
            Ok(Response::Proposed(outcomes)) => Ok(outcomes),
            Ok(Response::NotLeader(hint)) => Err(NotWritten::NotLeader(hint)),
            Err(LinkError::Unreachable { .. }) => Err(NotWritten::NotLeader(None)),
            Ok(_) | Err(LinkError::Broken { .. } | LinkError::TimedOut { .. }) => Err(NotWritten::Unknown),
        }
    }
}

/// Waits until the known leader changes to anything but `target`.
async fn replaced(leader: &mut watch::Receiver<Option<NodeId>>, target: Option<NodeId>) {
    while leader.changed().await.is_ok() && *leader.borrow() == target {}
}

fn fill(first: Pending, queue: &mut mpsc::Receiver<Pending>) -> Vec<Pending> {
    let mut bytes = first.bytes;
    let mut filled = vec![first];
    while bytes < ENTRY_BYTES
        && filled.len() < ENTRY_PROPOSALS
        && let Ok(pending) = queue.try_recv()
    {
        bytes += pending.bytes;
        filled.push(pending);
    }
    filled
}

fn reply_to(group: Vec<Pending>, outcomes: Vec<Outcome>) {
    for (pending, outcome) in group.into_iter().zip(outcomes) {
        let _ = pending.reply.send(outcome);
    }
}

impl Pending {
    /// Marks the proposal as possibly written, and returns the previous value.
    fn mark_sent(&self) -> bool {
        self.may_be_written.swap(true, Ordering::AcqRel)
    }
}
