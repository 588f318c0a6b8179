//! What happens in a run, drawn from its seed: the cluster, its traffic, and what goes wrong.

use crate::random_streams::SeededRng;
use crate::simulated_host::crash_trigger::CrashPoint;
use crate::simulated_host::faulty_network::Latency;
use quorate_domain::Refill;
use quorate_ledger::Reserve;
use quorate_simulator::Listed;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// A whole run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Plan {
    /// The number it was made from.
    pub seed: u64,
    pub(crate) nodes: usize,
    pub(crate) latency: Latency,
    /// The longest a sync takes, in microseconds.
    pub(crate) sync_us: u64,
    /// A snapshot is taken after so many entries, and so many are kept before it.
    pub(crate) snapshots: (u64, u64),
    /// By how many parts in a million each node's clock runs fast.
    pub(crate) ppm: Vec<i64>,
    /// So long before a full minute by the day the run begins.
    pub(crate) before_minute_ms: u64,
    /// For how long traffic and faults go on.
    pub(crate) runs_ms: u64,
    /// When keys are revoked.
    pub(crate) revoke_ms: u64,
    /// Limits of the shared budget (for ever), of the shared budget (by the minute), and of each key.
    pub(crate) limits: [u64; 3],
    /// Of one key: how many requests run at the same time, and how fast it may spend.
    pub(crate) permits: u64,
    pub(crate) bucket: (Refill, u64, Reserve),
    /// Keys whose requests go on without a quorum, whatever they cost.
    pub(crate) open_keys: Vec<usize>,
    pub(crate) requests: Vec<RequestPlan>,
    pub(crate) limit_changes: Vec<(u64, u64)>,
    pub(crate) faults: Vec<Fault>,
}

/// One request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct RequestPlan {
    pub(crate) at_ms: u64,
    pub(crate) node: usize,
    pub(crate) key: usize,
    pub(crate) most: u64,
    pub(crate) least: u64,
    /// What it is expected to use, where a budget goes by that.
    pub(crate) expected: u64,
    pub(crate) actual: u64,
    pub(crate) takes_ms: u64,
    pub(crate) patience_ms: u64,
    pub(crate) provider: Provider,
}

/// What its provider does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Provider {
    /// Works and says what it cost.
    Tells,
    /// Does not say what it cost.
    LosesUsage,
    /// Breaks off in the middle of its answer, and bills when it is done nevertheless.
    BreaksOff,
    /// Answers that it has failed, and bills nothing.
    Fails,
    /// Bills so much more than was reserved.
    Overbills(u64),
    /// Says nothing for longer than anybody waits, and bills then.
    Hangs,
    /// Never says anything, and bills nothing.
    IsGone,
}

impl Provider {
    fn draw(rng: &SeededRng) -> Self {
        match rng.within(0..1_000) {
            0..20 => Self::LosesUsage,
            20..40 => Self::Overbills(rng.within(1..100)),
            40..50 => Self::Hangs,
            50..60 => Self::IsGone,
            60..80 => Self::BreaksOff,
            80..100 => Self::Fails,
            _ => Self::Tells,
        }
    }
}

impl RequestPlan {
    /// One that asks for little and is quickly over.
    pub(crate) const fn small() -> Self {
        Self {
            at_ms: 0,
            node: 0,
            key: 0,
            most: 100,
            least: 100,
            expected: 100,
            actual: 60,
            takes_ms: 10,
            patience_ms: 2_000,
            provider: Provider::Tells,
        }
    }
}

/// Something that goes wrong.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Fault {
    pub(crate) at_ms: u64,
    pub(crate) for_ms: u64,
    pub(crate) what: FaultKind,
}

/// Whom it meets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FaultTarget {
    Node(usize),
    /// Whoever leads at that moment.
    Leader,
}

/// What goes wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FaultKind {
    /// The process dies.
    Kill(FaultTarget),
    /// The machine is gone.
    Vanish(FaultTarget),
    /// Neither heard nor hearing.
    CutOff(FaultTarget),
    /// What is sent to it is lost.
    Deafen(FaultTarget),
    /// What it sends is lost.
    Mute(FaultTarget),
    /// From one to the other nothing gets through.
    OneWay(usize, usize),
    /// Two nodes do not see each other.
    Pair(usize, usize),
    /// The nodes up to there do not see those behind.
    Split(usize),
    /// The same, but one sees both sides.
    Bridge(usize),
    /// The machine stands still.
    Pause(FaultTarget),
    /// Its time of day jumps by so many milliseconds.
    Jump(FaultTarget, i64),
    /// The connections between two nodes break.
    Reset(usize, usize),
    /// All its connections break again and again.
    Shake(usize),
    /// Its process dies, and an old copy of its journal is put in place of the journal.
    RollBack(FaultTarget),
    /// Its process dies, and one begins with an old copy of all its files.
    Copy(FaultTarget),
    /// Syncs take up to so many microseconds.
    SlowDisk(FaultTarget, u64),
    /// The process dies at the next such moment.
    Trip(FaultTarget, CrashPoint),
    /// Two camps that do not see each other both need the vote of whoever leads, who dies again and again while it votes.
    Contest,
    /// Leadership is handed over.
    Transfer,
    /// The process is told to stop, and started again.
    Drain(FaultTarget),
    /// Somebody takes a node for dead that is not, and ends its session.
    Expire(FaultTarget),
    /// Another node joins.
    Join,
    /// A node is removed for good.
    Remove(usize),
}

fn bucket(rng: &SeededRng) -> (Refill, u64, Reserve) {
    let (refill, capacity) = match rng.index(3) {
        0 => (Refill::Second, rng.within(100..600)),
        1 => (Refill::Minute, rng.within(300..3_000)),
        _ => (Refill::Minute, rng.within(3_000..30_000)),
    };
    (refill, capacity, if rng.per_mille(500) { Reserve::Estimate } else { Reserve::Bound })
}

/// A time of day jumps by some minutes, or by hours, forward or back.
const MINUTES_MS: u64 = 120_000;
const HOURS_MS: u64 = 10_000_000;

fn jump(rng: &SeededRng, most_ms: u64) -> i64 {
    let far = i64::try_from(rng.within(0..most_ms)).unwrap_or(0);
    if rng.per_mille(500) { far } else { -far }
}

impl Listed for Plan {
    fn lengths(&self) -> Vec<usize> {
        vec![self.faults.len(), self.requests.len(), self.limit_changes.len()]
    }

    fn drop_part(&mut self, list: usize, part: Range<usize>) {
        match list {
            0 => drop(self.faults.drain(part)),
            1 => drop(self.requests.drain(part)),
            _ => drop(self.limit_changes.drain(part)),
        }
    }
}

/// The route that all requests name.
pub(crate) const ROUTE: &str = "gpt";
/// Keys that send requests. The last of them is revoked on the way.
pub(crate) const KEYS: usize = 4;

impl Plan {
    /// The run of a seed.
    #[must_use]
    pub fn of(seed: u64) -> Self {
        let rng = SeededRng::of(seed, 1);
        let nodes = [3, 3, 3, 4, 5][rng.index(5)];
        let runs_ms = rng.within(8_000..16_000);
        let snapshots = match rng.index(4) {
            0 => (5_000, 1_000),
            1 => (200, 50),
            2 => (60, 10),
            _ => (25, 0),
        };
        let late = [0, 5, 20][rng.index(3)];
        let mut plan = Self {
            seed,
            nodes,
            latency: Latency { usual_us: [400, 2_000, 10_000][rng.index(3)], late, late_us: 250_000 },
            sync_us: [300, 2_000, 10_000, 80_000][rng.index(4)],
            snapshots,
            ppm: (0..=nodes).map(|_| i64::try_from(rng.within(0..1_900)).unwrap_or(0) - 950).collect(),
            before_minute_ms: rng.within(6_000..20_000),
            runs_ms,
            revoke_ms: runs_ms * 6 / 10,
            limits: [0; 3],
            permits: rng.within(1..5),
            bucket: bucket(&rng),
            open_keys: [1, 2].into_iter().filter(|_| rng.per_mille(400)).collect(),
            requests: Vec::new(),
            limit_changes: Vec::new(),
            faults: Vec::new(),
        };
        plan.draw_requests(&rng);
        plan.draw_faults(&rng);
        if rng.per_mille(350) {
            plan.draw_leader_isolation(&rng);
        }
        // Last, so that the rest of a seed stays what it was.
        if rng.per_mille(150) {
            plan.draw_copy(&rng);
        }
        plan.faults.sort_by_key(|fault| fault.at_ms);
        plan
    }

    /// What there is to say about it, but for its requests.
    #[must_use]
    pub fn summary(&self) -> Self {
        Self { requests: Vec::new(), ..self.clone() }
    }

    fn draw_requests(&mut self, rng: &SeededRng) {
        let count = rng.within(60..260);
        // As good as can be, or far too low for most.
        let expected_of = [1, 4][rng.index(2)];
        for _ in 0..count {
            let most = rng.within(10..200);
            let takes_ms = if rng.per_mille(60) { 3_000 } else { rng.within(1..400) };
            self.requests.push(RequestPlan {
                at_ms: rng.within(0..self.runs_ms),
                node: rng.index(self.nodes),
                key: rng.index(KEYS),
                most,
                least: if rng.per_mille(300) { rng.within(5..most + 1) } else { most },
                expected: rng.within(1..most.div_ceil(expected_of) + 1),
                actual: rng.within(1..most + 1),
                takes_ms,
                patience_ms: rng.within(50..2_500),
                provider: Provider::draw(rng),
            });
        }
        self.requests.sort_by_key(|request| request.at_ms);
        let demand: u64 = self.requests.iter().map(|request| request.actual).sum();
        // Between plenty, and so little that most are turned away.
        let part = |least, most| (demand * rng.within(least..most) / 1_000).max(50);
        self.limits = [part(200, 1_300), part(200, 1_300), part(80, 600)];
        if rng.per_mille(100) {
            // Larger than the whole budget.
            let request = &mut self.requests[rng.index(usize::try_from(count).unwrap_or(1))];
            request.most = self.limits[1] + 1;
            request.least = request.most;
        }
        for _ in 0..rng.within(0..3) {
            self.limit_changes.push((rng.within(0..self.runs_ms), part(200, 1_300)));
        }
        self.limit_changes.sort_unstable();
    }

    fn draw_faults(&mut self, rng: &SeededRng) {
        let count = rng.within(1..9);
        for _ in 0..count {
            let at_ms = rng.within(200..self.runs_ms);
            let for_ms = if rng.per_mille(200) { rng.within(3_000..8_000) } else { rng.within(100..3_000) };
            self.faults.push(Fault { at_ms, for_ms, what: self.draw_fault(rng) });
        }
        if rng.per_mille(150) {
            self.faults.push(Fault {
                at_ms: rng.within(200..self.runs_ms),
                for_ms: 0,
                what: FaultKind::Join,
            });
        }
        if self.nodes > 3 && rng.per_mille(250) {
            let what = FaultKind::Remove(rng.index(self.nodes));
            self.faults.push(Fault { at_ms: rng.within(200..self.runs_ms), for_ms: 0, what });
        }
    }

    fn draw_copy(&mut self, rng: &SeededRng) {
        let target =
            if rng.per_mille(400) { FaultTarget::Leader } else { FaultTarget::Node(rng.index(self.nodes)) };
        let (at_ms, for_ms) = (rng.within(200..self.runs_ms), rng.within(0..4_000));
        self.faults.push(Fault { at_ms, for_ms, what: FaultKind::Copy(target) });
    }

    /// A leader is out of reach until long after another has taken its place, and keys are revoked meanwhile.
    fn draw_leader_isolation(&mut self, rng: &SeededRng) {
        let (at_ms, for_ms) = (rng.within(500..self.runs_ms - 3_000), rng.within(3_000..7_000));
        let leader = FaultTarget::Leader;
        let what = [
            FaultKind::CutOff(leader),
            FaultKind::CutOff(leader),
            FaultKind::Mute(leader),
            FaultKind::Deafen(leader),
        ];
        self.faults.push(Fault { at_ms, for_ms, what: what[rng.index(4)] });
        self.revoke_ms = at_ms + rng.within(800..for_ms - 500);
    }

    fn draw_fault(&self, rng: &SeededRng) -> FaultKind {
        let node = rng.index(self.nodes);
        let other = (node + 1 + rng.index(self.nodes - 1)) % self.nodes;
        let target = if rng.per_mille(400) { FaultTarget::Leader } else { FaultTarget::Node(node) };
        let points = [
            CrashPoint::AnsweredUnsynced,
            CrashPoint::SpentUnsynced,
            CrashPoint::LogUntold,
            CrashPoint::JournalUntold,
        ];
        match rng.index(32) {
            0..=3 => FaultKind::Kill(target),
            4 | 5 => FaultKind::Vanish(target),
            6 | 7 => FaultKind::CutOff(target),
            8 => FaultKind::Deafen(target),
            9 => FaultKind::Mute(target),
            10 => FaultKind::OneWay(node, other),
            11 => FaultKind::Pair(node, other),
            12 => FaultKind::Split(1 + rng.index(self.nodes - 1)),
            13 => FaultKind::Bridge(node),
            14 => FaultKind::Pause(target),
            15 => FaultKind::Jump(target, jump(rng, MINUTES_MS)),
            30 | 31 => FaultKind::Jump(target, jump(rng, HOURS_MS)),
            16 => FaultKind::Reset(node, other),
            17 => FaultKind::SlowDisk(target, rng.within(20_000..900_000)),
            18 => FaultKind::Transfer,
            19 => FaultKind::Expire(target),
            20..=23 => FaultKind::Trip(target, points[rng.index(4)]),
            24 | 25 => FaultKind::Contest,
            26 => FaultKind::Shake(node),
            27 | 28 => FaultKind::RollBack(target),
            _ => FaultKind::Drain(target),
        }
    }
}
