//! Simulates five nodes with one log and one key. Times are real time in microseconds, which no node can
//! read.

use quorate_domain::{MonoTime, NodeId, Span};
use quorate_lease::{
    Lease, RenewalRequest, RenewalResponse, Renewals, RevocationBound, RevocationStatus, RevocationWait,
};
use std::collections::BTreeSet;
use std::sync::Arc;

const NODES: usize = 5;
const STEP_US: u64 = 2_000;
const END_US: u64 = 9_000_000;
/// The index of the entry that revokes the key.
const REVOCATION: u64 = 10;
const BOUND: RevocationBound = RevocationBound::DEFAULT;
/// The real time that G3 allows: T(1+2ρ).
const ALLOWED_US: u64 = 2_004_000;

/// A bug that is planted in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    None,
    /// The lease counts from the response instead of the request.
    CountsFromAnswer,
    /// A leader responds without confirming its leadership with a majority.
    NoRound,
    /// A node extends its lease before it has applied the confirmed index.
    DoesNotApply,
    /// The revoking node waits only about one lease length by its own clock, though other clocks may be
    /// slower.
    WaitsTooShort,
    /// The revoking node waits for only some of the nodes.
    WaitsForSome,
}

impl Mistake {
    pub(crate) const EVERY: [Self; 5] =
        [Self::CountsFromAnswer, Self::NoRound, Self::DoesNotApply, Self::WaitsTooShort, Self::WaitsForSome];
}

/// The checker's counts over one or more runs.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Findings {
    pub(crate) after_commit: u64,
    pub(crate) after_bound: u64,
    pub(crate) after_return: u64,
    pub(crate) acknowledged: u64,
    pub(crate) waited_out: u64,
    pub(crate) latest_us: u64,
    pub(crate) seed: Option<u64>,
}

impl Findings {
    pub(crate) fn add(&mut self, other: Self) {
        self.after_commit += other.after_commit;
        self.after_bound += other.after_bound;
        self.after_return += other.after_return;
        self.acknowledged += other.acknowledged;
        self.waited_out += other.waited_out;
        self.latest_us = self.latest_us.max(other.latest_us);
        self.seed = self.seed.or(other.seed);
    }
}

struct Node {
    renewals: Renewals,
    lease: Arc<Lease>,
    /// The drift of its clock, in parts per million.
    drift_ppm: i64,
    offset_us: u64,
    paused_until: u64,
    /// The time until which it receives neither messages nor entries.
    cut_off_until: u64,
    next_renewal: u64,
    applied: u64,
    /// The time until which it acts as leader. A deposed leader continues for a while.
    leads_until: u64,
}

#[derive(Clone, Copy)]
enum Message {
    Request { from: usize, request: RenewalRequest },
    Response { to: usize, request: RenewalRequest, response: RenewalResponse },
    Applied { from: usize },
}

struct InTransit {
    at: u64,
    to: usize,
    message: Message,
}

pub(crate) struct Cluster {
    random: u64,
    mistake: Mistake,
    now: u64,
    nodes: Vec<Node>,
    leader: usize,
    committed: u64,
    committed_at: Option<u64>,
    revoker: usize,
    wait: Option<RevocationWait>,
    returned_at: Option<u64>,
    network: Vec<InTransit>,
    findings: Findings,
}

impl Cluster {
    pub(crate) fn run(seed: u64, mistake: Mistake) -> Findings {
        let mut cluster = Self::new(seed, mistake);
        let revoked_at = 3_000_000 + cluster.below(2_000_000);
        while cluster.now < END_US {
            cluster.now += STEP_US;
            cluster.inject_faults();
            if cluster.committed_at.is_none() && cluster.now >= revoked_at {
                cluster.revoke();
            }
            cluster.deliver();
            for index in 0..NODES {
                cluster.step(index);
            }
        }
        if cluster.findings.after_bound + cluster.findings.after_return > 0 {
            cluster.findings.seed = Some(seed);
        }
        cluster.findings
    }

    fn new(seed: u64, mistake: Mistake) -> Self {
        let mut cluster = Self {
            random: seed,
            mistake,
            now: 0,
            nodes: Vec::new(),
            leader: 0,
            committed: REVOCATION - 1,
            committed_at: None,
            revoker: 0,
            wait: None,
            returned_at: None,
            network: Vec::new(),
            findings: Findings::default(),
        };
        for _ in 0..NODES {
            let lease = Arc::new(Lease::default());
            let node = Node {
                renewals: Renewals::new(BOUND, Arc::clone(&lease)),
                lease,
                drift_ppm: [-1_000, 0, 1_000][cluster.choice(3)],
                offset_us: cluster.below(1 << 40),
                paused_until: 0,
                cut_off_until: 0,
                next_renewal: 0,
                applied: 0,
                leads_until: 0,
            };
            cluster.nodes.push(node);
        }
        cluster.nodes[0].leads_until = END_US;
        cluster
    }

    /// Returns a random number below `bound`, from SplitMix64.
    fn below(&mut self, bound: u64) -> u64 {
        self.random = self.random.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut mixed = self.random;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        (mixed ^ (mixed >> 31)) % bound
    }

    fn choice(&mut self, bound: usize) -> usize {
        usize::try_from(self.below(bound as u64)).unwrap_or_default()
    }

    /// Returns a node's own clock, which is up to a thousandth fast or slow.
    fn clock(&self, index: usize) -> MonoTime {
        let node = &self.nodes[index];
        let drifted = i64::try_from(self.now).unwrap_or(i64::MAX) * node.drift_ppm / 1_000_000;
        MonoTime::from_micros((self.now + node.offset_us).saturating_add_signed(drifted))
    }

    fn is_awake(&self, index: usize) -> bool {
        self.nodes[index].paused_until <= self.now
    }

    fn is_reached(&self, index: usize) -> bool {
        self.is_awake(index) && self.nodes[index].cut_off_until <= self.now
    }

    /// Injects pauses, partitions and elections, each about once in two or three seconds.
    fn inject_faults(&mut self) {
        if self.below(1_000) == 0 {
            let (index, length) = (self.choice(NODES), self.below(4_000_000));
            self.nodes[index].paused_until = self.now + length;
        }
        if self.below(1_000) == 0 {
            let (index, length) = (self.choice(NODES), self.below(4_000_000));
            self.nodes[index].cut_off_until = self.now + length;
        }
        if self.below(1_500) == 0 {
            let (old, linger) = (self.leader, self.below(5_000_000));
            self.nodes[old].leads_until = self.now + linger;
            self.leader = self.choice(NODES);
            self.nodes[self.leader].leads_until = END_US;
        }
    }

    fn revoke(&mut self) {
        let index = self.choice(NODES);
        if !self.is_reached(index) {
            return;
        }
        self.renew_at_the_last_moment();
        (self.committed, self.committed_at, self.revoker) = (REVOCATION, Some(self.now), index);
        let (bound, members) = match self.mistake {
            Mistake::WaitsForSome => (BOUND, 0..NODES / 2),
            Mistake::WaitsTooShort => {
                (RevocationBound::new(Span::from_millis(1_990)).unwrap_or(BOUND), 0..NODES)
            }
            Mistake::None | Mistake::CountsFromAnswer | Mistake::NoRound | Mistake::DoesNotApply => {
                (BOUND, 0..NODES)
            }
        };
        let members: BTreeSet<NodeId> = members.map(id).collect();
        self.wait = Some(RevocationWait::new(members, bound, self.clock(index)));
    }

    /// Sets up the worst case in up to half of the runs: a node renews just before the commit, and is then
    /// partitioned.
    fn renew_at_the_last_moment(&mut self) {
        let index = self.choice(NODES);
        if self.below(2) == 0 || !self.is_reached(index) || !self.is_reached(self.leader) {
            return;
        }
        let response = RenewalResponse { index: self.committed, bound: BOUND.span() };
        let request = self.nodes[index].renewals.begin(self.clock(index));
        self.nodes[index].renewals.on_response(request, response);
        self.nodes[index].cut_off_until = self.now + 3_000_000;
    }

    /// Sends a message. Most take milliseconds, some take seconds, and some are lost.
    fn send(&mut self, from: usize, to: usize, message: Message) {
        let delay = match self.below(20) {
            0 => return,
            1 | 2 => self.below(3_000_000),
            _ => self.below(40_000),
        };
        if self.nodes[from].cut_off_until <= self.now {
            self.network.push(InTransit { at: self.now + delay, to, message });
        }
    }

    fn deliver(&mut self) {
        let (due, later): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.network).into_iter().partition(|sent| sent.at <= self.now);
        self.network = later;
        for sent in due {
            if self.nodes[sent.to].cut_off_until > self.now {
                continue;
            }
            if !self.is_awake(sent.to) {
                // The message waits in the socket until the process resumes.
                self.network.push(sent);
                continue;
            }
            self.receive(sent.to, sent.message);
        }
    }

    fn receive(&mut self, index: usize, message: Message) {
        match message {
            Message::Request { from, request } => self.serve_renewal(index, from, request),
            Message::Response { to, request, response } => {
                let restarts = self.mistake == Mistake::CountsFromAnswer;
                let request = if restarts { self.nodes[to].renewals.begin(self.clock(to)) } else { request };
                self.nodes[to].renewals.on_response(request, response);
                if self.mistake == Mistake::DoesNotApply {
                    self.nodes[to].renewals.applied(u64::MAX);
                }
            }
            Message::Applied { from } => {
                if let Some(wait) = &mut self.wait {
                    wait.acknowledged(id(from));
                }
            }
        }
    }

    /// Responds to a renewal request. Only the real leader does, since a majority confirms no other node.
    fn serve_renewal(&mut self, index: usize, from: usize, request: RenewalRequest) {
        let acts_as_leader = self.nodes[index].leads_until > self.now;
        let is_leader = self.leader == index;
        if !acts_as_leader || !(is_leader || self.mistake == Mistake::NoRound) {
            return;
        }
        // A deposed leader does not know the entries that were committed without it.
        let committed = if is_leader { self.committed } else { self.committed.min(REVOCATION - 1) };
        let response = RenewalResponse { index: committed, bound: BOUND.span() };
        self.send(index, from, Message::Response { to: from, request, response });
    }

    fn step(&mut self, index: usize) {
        if !self.is_awake(index) {
            return;
        }
        self.admit(index);
        self.apply(index);
        if self.now >= self.nodes[index].next_renewal {
            self.nodes[index].next_renewal = self.now + BOUND.renewal_interval().millis() * 1_000;
            let request = self.nodes[index].renewals.begin(self.clock(index));
            let leader = if self.below(3) == 0 { self.choice(NODES) } else { self.leader };
            self.send(index, leader, Message::Request { from: index, request });
        }
        self.step_revocation(index);
    }

    /// Admits the key if the node has a lease and has not applied the revocation, and counts any violation.
    fn admit(&mut self, index: usize) {
        let node = &self.nodes[index];
        let (true, Some(committed_at)) = (node.applied < REVOCATION, self.committed_at) else { return };
        if !node.lease.is_fresh(self.clock(index)) {
            return;
        }
        let after = self.now - committed_at;
        self.findings.after_commit += 1;
        self.findings.latest_us = self.findings.latest_us.max(after);
        self.findings.after_bound += u64::from(after > ALLOWED_US);
        self.findings.after_return += u64::from(self.returned_at.is_some_and(|at| self.now > at));
    }

    fn apply(&mut self, index: usize) {
        let lags = self.below(20) != 0;
        if lags || !self.is_reached(index) || self.nodes[index].applied == self.committed {
            return;
        }
        let committed = self.committed;
        let node = &mut self.nodes[index];
        node.applied = committed;
        node.renewals.applied(committed);
    }

    /// Resends a node's acknowledgement once it has applied the revocation. On the revoking node, also checks
    /// whether the wait is over.
    fn step_revocation(&mut self, index: usize) {
        if self.committed_at.is_none() || self.returned_at.is_some() {
            return;
        }
        if self.nodes[index].applied >= REVOCATION && self.below(10) == 0 {
            self.send(index, self.revoker, Message::Applied { from: index });
        }
        if index != self.revoker {
            return;
        }
        let now = self.clock(index);
        match self.wait.as_ref().map(|wait| wait.status(now)) {
            None | Some(RevocationStatus::Open(_)) => return,
            Some(RevocationStatus::Acknowledged) => self.findings.acknowledged += 1,
            Some(RevocationStatus::WaitedOut(_)) => self.findings.waited_out += 1,
        }
        self.returned_at = Some(self.now);
    }
}

fn id(index: usize) -> NodeId {
    NodeId::new(index as u64 + 1)
}
