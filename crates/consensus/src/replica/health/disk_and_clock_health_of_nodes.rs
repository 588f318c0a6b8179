//! The health of this node and its peers: disk space, write stalls and clock skew
//! (docs/adr/0027-machine-faults.md). This module only stores and evaluates measurements.

use super::peer_digest_agreement::PeerDigests;
use crate::replica::settings::MachineLimits;
use crate::replica::shared_raft_handles::LocalNode;
use crate::transport::Pulse;
use parking_lot::Mutex;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_membership::internal::PeerPolls;
use quorate_membership::{DiskPressure, DiskUse, UNREACHABLE_AFTER, Unfit};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;

/// How long a node stays unfit to lead after a write that took seconds.
const STALL_COOLDOWN: Span = Span::from_millis(30_000);
/// The clock skew above which the node logs a warning.
pub(crate) const SKEW_WARN_MS: u64 = 250;

/// The latest status received from a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PeerSample {
    pub(crate) at: MonoTime,
    /// How far the peer's clock is ahead of this node's.
    pub(crate) ahead_ms: i64,
    pub(crate) pulse: Pulse,
}

/// A function that counts this node's requests in flight.
type RequestCounter = Box<dyn Fn() -> usize + Send + Sync>;

/// The latest measurements of this node and its peers.
#[derive(Default)]
pub(crate) struct HealthStats {
    pub(crate) disk: Option<DiskUse>,
    stalled_at: Option<MonoTime>,
    /// The duration of the slowest recent write.
    pub(crate) write_delay: Span,
    /// Whether this node is a preferred leader.
    pub(crate) is_preferred: bool,
    /// How far this node's clock is ahead of the median. `None` without a majority of at least three clocks.
    pub(crate) skew_ms: Option<i64>,
    peers: BTreeMap<NodeId, PeerSample>,
    /// Set once the node serves requests.
    pub(crate) count: Option<RequestCounter>,
}

/// The health of this node and of its peers, as the polling tasks last found it.
pub(crate) struct Health {
    pub(crate) local: Arc<LocalNode>,
    pub(crate) limits: MachineLimits,
    pub(crate) stats: Mutex<HealthStats>,
    /// No other lock is taken while this one is held.
    pub(crate) polls: Mutex<PeerPolls>,
    /// The result of comparing each voter's applied-log digest with this node's.
    pub(crate) digests: watch::Sender<PeerDigests>,
}

impl Health {
    pub(crate) fn new(local: Arc<LocalNode>, limits: MachineLimits) -> Self {
        Self {
            local,
            limits,
            stats: Mutex::default(),
            polls: Mutex::default(),
            digests: watch::Sender::default(),
        }
    }

    /// Returns the status that this node reports to a polling peer.
    pub(crate) fn own_status(&self) -> Pulse {
        let stats = self.stats.lock();
        let unfit = stats.unfit(self.local.clock.mono(), &self.limits);
        Pulse { wall: self.local.clock.wall(), unfit, disk: stats.disk, requests: stats.requests() }
    }
}

impl HealthStats {
    pub(crate) fn record_peer_status(&mut self, peer: NodeId, sample: PeerSample) {
        self.peers.insert(peer, sample);
    }

    /// Records that a write took seconds.
    pub(crate) fn record_stall(&mut self, now: MonoTime) {
        self.stalled_at = Some(now);
    }

    /// Drops the peers that have left, and recomputes the clock skew.
    pub(crate) fn refresh(&mut self, now: MonoTime, members: &BTreeSet<NodeId>) {
        self.peers.retain(|peer, _| members.contains(peer));
        let clocks: Vec<i64> = self.recent(now).map(|(_, sample)| sample.ahead_ms).collect();
        self.skew_ms = skew(clocks, members.len());
    }

    /// Returns the number of requests in flight on this node, if it serves any.
    pub(crate) fn requests(&self) -> Option<u64> {
        self.count.as_ref().map(|count| u64::try_from(count()).unwrap_or(u64::MAX))
    }

    /// Returns the latest status of a peer.
    pub(crate) fn last(&self, peer: NodeId) -> Option<&PeerSample> {
        self.peers.get(&peer)
    }

    /// Returns the reason why this node should not lead while another can.
    pub(crate) fn unfit(&self, now: MonoTime, limits: &MachineLimits) -> Option<Unfit> {
        let is_skewed = self.skew_ms.is_some_and(|ms| ms.unsigned_abs() > limits.clock_skew_max.millis());
        let cooled = |at: MonoTime| now >= at.plus(STALL_COOLDOWN);
        match self.disk {
            Some(DiskUse { fill: DiskPressure::ReadOnly, .. }) => Some(Unfit::Disk),
            Some(_) | None if self.stalled_at.is_some_and(|at| !cooled(at)) => Some(Unfit::Stall),
            Some(_) | None => is_skewed.then_some(Unfit::Clock),
        }
    }

    /// Returns the peers that last reported themselves unfit to lead.
    pub(crate) fn unfit_peers(&self) -> impl Iterator<Item = (NodeId, Unfit)> {
        self.peers.iter().filter_map(|(peer, sample)| Some((*peer, sample.pulse.unfit?)))
    }

    fn recent(&self, now: MonoTime) -> impl Iterator<Item = (NodeId, &PeerSample)> {
        let is_recent = move |sample: &PeerSample| now < sample.at.plus(UNREACHABLE_AFTER);
        self.peers.iter().filter(move |(_, sample)| is_recent(sample)).map(|(peer, sample)| (*peer, sample))
    }
}

/// Returns how far this clock is ahead of the median of itself and the peers' clocks. Needs a majority of at
/// least three, because either of two differing clocks could be the wrong one.
fn skew(mut ahead_ms: Vec<i64>, n_members: usize) -> Option<i64> {
    ahead_ms.push(0);
    if ahead_ms.len() < 3 || 2 * ahead_ms.len() <= n_members {
        return None;
    }
    ahead_ms.sort_unstable();
    let (lower, upper) = (ahead_ms.get((ahead_ms.len() - 1) / 2)?, ahead_ms.get(ahead_ms.len() / 2)?);
    Some(-i64::midpoint(*lower, *upper))
}

impl MachineLimits {
    /// Returns the disk's fill level.
    ///
    /// A level ends only one percent below its threshold, to avoid flapping. No level applies while there is
    /// headroom, because a few percent of a large disk are more than a node needs.
    pub(crate) fn fill(&self, used_permille: u16, left: u64, before: DiskPressure) -> DiskPressure {
        if left > self.headroom_bytes {
            return DiskPressure::Ample;
        }
        let levels = [
            (DiskPressure::ReadOnly, self.read_only_percent),
            (DiskPressure::Scarce, self.scarce_percent),
            (DiskPressure::Filling, self.warn_percent),
        ];
        let is_reached = |(fill, percent): &(DiskPressure, u8)| {
            let slack = if *fill <= before { 10 } else { 0 };
            used_permille + slack >= u16::from(*percent) * 10
        };
        levels.iter().find(|level| is_reached(level)).map_or(DiskPressure::Ample, |(fill, _)| *fill)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::LogTime;

    const LIMITS: MachineLimits = MachineLimits::DEFAULT;

    fn at(millis: u64) -> MonoTime {
        MonoTime::from_micros(millis * 1_000)
    }

    fn sample(at: MonoTime, ahead_ms: i64, unfit: Option<Unfit>) -> PeerSample {
        let pulse = Pulse { wall: LogTime::from_millis(0), unfit, disk: None, requests: None };
        PeerSample { at, ahead_ms, pulse }
    }

    fn nodes(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId::new).collect()
    }

    #[test]
    fn skew_is_measured_against_the_median_clock() {
        assert_eq!(skew(vec![3_000, 3_010], 3), Some(-3_000), "this one is behind both");
        assert_eq!(skew(vec![3_000, 10], 3), Some(-10), "another one is wrong");
        assert_eq!(skew(vec![3_000], 2), None, "either of two may be wrong");
        assert_eq!(skew(vec![3_000, 3_000], 7), None, "no majority responded");
        assert_eq!(skew(vec![], 1), None);
    }

    #[test]
    fn a_skewed_node_is_unfit_only_while_the_skew_is_measurable() {
        let (mut stats, members) = (HealthStats::default(), nodes(&[1, 2, 3]));
        stats.record_peer_status(NodeId::new(2), sample(at(1_000), -2_500, None));
        stats.record_peer_status(NodeId::new(3), sample(at(1_000), -2_400, None));
        stats.refresh(at(1_100), &members);
        assert_eq!((stats.skew_ms, stats.unfit(at(1_100), &LIMITS)), (Some(2_400), Some(Unfit::Clock)));
        stats.refresh(at(7_000), &members);
        assert_eq!((stats.skew_ms, stats.unfit(at(7_000), &LIMITS)), (None, None), "all are silent");
    }

    #[test]
    fn a_disk_that_stalled_is_fit_again_after_a_while() {
        let mut stats = HealthStats::default();
        stats.record_stall(at(1_000));
        let unfit = |now| stats.unfit(at(now), &LIMITS);
        assert_eq!([2_000, 30_999, 31_000].map(unfit), [Some(Unfit::Stall), Some(Unfit::Stall), None]);
    }

    #[test]
    fn a_fill_level_ends_one_percent_below_its_threshold() {
        use DiskPressure::{Ample, Filling, ReadOnly, Scarce};
        let (mut fill, mut seen) = (Ample, Vec::new());
        for used in [849, 850, 845, 920, 970, 961, 959, 839] {
            fill = LIMITS.fill(used, 0, fill);
            seen.push(fill);
        }
        assert_eq!(seen, [Ample, Filling, Filling, Scarce, ReadOnly, ReadOnly, Scarce, Ample]);
    }

    #[test]
    fn a_disk_with_headroom_is_ample_at_any_percentage() {
        assert_eq!(LIMITS.fill(990, LIMITS.headroom_bytes + 1, DiskPressure::Ample), DiskPressure::Ample);
        assert_eq!(LIMITS.fill(990, LIMITS.headroom_bytes, DiskPressure::Ample), DiskPressure::ReadOnly);
    }
}
