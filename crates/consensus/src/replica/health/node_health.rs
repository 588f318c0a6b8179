//! What a node knows of its machine and of its peers': the room on its disk, how long a write takes, how far its clock is off
//! (docs/adr/0027-machine-faults.md). Told and asked, it does nothing by itself.

use super::peer_digests::Compared;
use crate::replica::local_node::LocalNode;
use crate::replica::settings::MachineLimits;
use crate::transport::Pulse;
use parking_lot::Mutex;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_membership::{DiskUse, Fill, SILENT, Unfit};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::watch;

/// A disk that took seconds for one write is not trusted with the lead again before it was well for so long.
const STALL_COOLS: Span = Span::from_millis(30_000);
/// A clock that is off by more is worth a warning.
pub(crate) const SKEW_WARN_MS: u64 = 250;

/// What was heard of a peer last.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Heard {
    pub(crate) at: MonoTime,
    /// By how many milliseconds its clock is ahead of this node's.
    pub(crate) ahead_ms: i64,
    pub(crate) pulse: Pulse,
}

/// Something that can be counted at any time.
type Count = Box<dyn Fn() -> usize + Send + Sync>;

/// What a node knows of its machine and of its peers'.
#[derive(Default)]
pub(crate) struct Vitals {
    pub(crate) disk: Option<DiskUse>,
    stalled_at: Option<MonoTime>,
    /// By how many milliseconds this node's clock is ahead of most others'. `None` without a majority.
    pub(crate) skew_ms: Option<i64>,
    peers: BTreeMap<NodeId, Heard>,
    /// Counts the requests under way on this node, once it serves any.
    pub(crate) count: Option<Count>,
}

/// The health of this node and of its peers, as the polling tasks last found it.
pub(crate) struct Health {
    pub(crate) local: Arc<LocalNode>,
    pub(crate) limits: MachineLimits,
    pub(crate) vitals: Mutex<Vitals>,
    /// The result of comparing each voter's applied-log digest with this node's.
    pub(crate) compared: watch::Sender<Compared>,
}

impl Health {
    pub(crate) fn new(local: Arc<LocalNode>, limits: MachineLimits) -> Self {
        Self { local, limits, vitals: Mutex::default(), compared: watch::Sender::default() }
    }

    /// Returns the status that this node reports to a polling peer.
    pub(crate) fn pulse(&self) -> Pulse {
        let vitals = self.vitals.lock();
        let unfit = vitals.unfit(self.local.clock.mono(), &self.limits);
        Pulse { wall: self.local.clock.wall(), unfit, disk: vitals.disk, requests: vitals.requests() }
    }
}

impl Vitals {
    /// Notes an answer of a peer's.
    pub(crate) fn heard(&mut self, peer: NodeId, heard: Heard) {
        self.peers.insert(peer, heard);
    }

    /// Notes that a write took seconds.
    pub(crate) fn stalled(&mut self, now: MonoTime) {
        self.stalled_at = Some(now);
    }

    /// Forgets who has left, and looks at the clocks again.
    pub(crate) fn look(&mut self, now: MonoTime, members: &BTreeSet<NodeId>) {
        self.peers.retain(|peer, _| members.contains(peer));
        let clocks: Vec<i64> = self.recent(now).map(|(_, heard)| heard.ahead_ms).collect();
        self.skew_ms = skew(clocks, members.len());
    }

    /// How many requests are under way on this node, if it serves any.
    pub(crate) fn requests(&self) -> Option<u64> {
        self.count.as_ref().map(|count| u64::try_from(count()).unwrap_or(u64::MAX))
    }

    /// What was heard of a peer last.
    pub(crate) fn last(&self, peer: NodeId) -> Option<&Heard> {
        self.peers.get(&peer)
    }

    /// Why this node should not lead while another one can.
    pub(crate) fn unfit(&self, now: MonoTime, limits: &MachineLimits) -> Option<Unfit> {
        let is_skewed = self.skew_ms.is_some_and(|ms| ms.unsigned_abs() > limits.clock_skew_max.millis());
        let cooled = |at: MonoTime| now >= at.plus(STALL_COOLS);
        match self.disk {
            Some(DiskUse { fill: Fill::ReadOnly, .. }) => Some(Unfit::Disk),
            Some(_) | None if self.stalled_at.is_some_and(|at| !cooled(at)) => Some(Unfit::Stall),
            Some(_) | None => is_skewed.then_some(Unfit::Clock),
        }
    }

    /// Peers that said they should not lead when they were heard last.
    pub(crate) fn unfit_peers(&self) -> impl Iterator<Item = (NodeId, Unfit)> {
        self.peers.iter().filter_map(|(peer, heard)| Some((*peer, heard.pulse.unfit?)))
    }

    fn recent(&self, now: MonoTime) -> impl Iterator<Item = (NodeId, &Heard)> {
        let is_recent = move |heard: &Heard| now < heard.at.plus(SILENT);
        self.peers.iter().filter(move |(_, heard)| is_recent(heard)).map(|(peer, heard)| (*peer, heard))
    }
}

/// By how much this clock is ahead of the median of all that were heard of and itself. Needs a majority: of two clocks that
/// differ nobody knows which is wrong.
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
    /// What follows from how full the disk is. A level is left again only a hundredth below where it began, so that nothing flaps.
    /// None is reached while there is headroom: on a large disk a few hundredths are more than a node needs.
    pub(crate) fn fill(&self, used_permille: u16, left: u64, before: Fill) -> Fill {
        if left > self.headroom_bytes {
            return Fill::Ample;
        }
        let levels = [
            (Fill::ReadOnly, self.read_only_percent),
            (Fill::Scarce, self.scarce_percent),
            (Fill::Filling, self.warn_percent),
        ];
        let is_reached = |(fill, percent): &(Fill, u8)| {
            let slack = if *fill <= before { 10 } else { 0 };
            used_permille + slack >= u16::from(*percent) * 10
        };
        levels.iter().find(|level| is_reached(level)).map_or(Fill::Ample, |(fill, _)| *fill)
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

    fn heard(at: MonoTime, ahead_ms: i64, unfit: Option<Unfit>) -> Heard {
        Heard {
            at,
            ahead_ms,
            pulse: Pulse { wall: LogTime::from_millis(0), unfit, disk: None, requests: None },
        }
    }

    fn nodes(ids: &[u64]) -> BTreeSet<NodeId> {
        ids.iter().copied().map(NodeId::new).collect()
    }

    #[test]
    fn a_clock_is_judged_by_most_of_the_others() {
        assert_eq!(skew(vec![3_000, 3_010], 3), Some(-3_000), "this one is behind both");
        assert_eq!(skew(vec![3_000, 10], 3), Some(-10), "another one is wrong");
        assert_eq!(skew(vec![3_000], 2), None, "of two nobody knows which");
        assert_eq!(skew(vec![3_000, 3_000], 7), None, "no majority was heard");
        assert_eq!(skew(vec![], 1), None);
    }

    #[test]
    fn a_node_whose_clock_is_off_is_unfit_until_it_is_right_or_nobody_can_tell() {
        let (mut vitals, members) = (Vitals::default(), nodes(&[1, 2, 3]));
        vitals.heard(NodeId::new(2), heard(at(1_000), -2_500, None));
        vitals.heard(NodeId::new(3), heard(at(1_000), -2_400, None));
        vitals.look(at(1_100), &members);
        assert_eq!((vitals.skew_ms, vitals.unfit(at(1_100), &LIMITS)), (Some(2_400), Some(Unfit::Clock)));
        vitals.look(at(7_000), &members);
        assert_eq!((vitals.skew_ms, vitals.unfit(at(7_000), &LIMITS)), (None, None), "all are silent");
    }

    #[test]
    fn a_disk_that_stalled_is_fit_again_after_a_while() {
        let mut vitals = Vitals::default();
        vitals.stalled(at(1_000));
        let unfit = |now| vitals.unfit(at(now), &LIMITS);
        assert_eq!([2_000, 30_999, 31_000].map(unfit), [Some(Unfit::Stall), Some(Unfit::Stall), None]);
    }

    #[test]
    fn a_disk_goes_through_its_levels_and_leaves_each_a_hundredth_below_its_beginning() {
        use Fill::{Ample, Filling, ReadOnly, Scarce};
        let (mut fill, mut seen) = (Ample, Vec::new());
        for used in [849, 850, 845, 920, 970, 961, 959, 839] {
            fill = LIMITS.fill(used, 0, fill);
            seen.push(fill);
        }
        assert_eq!(seen, [Ample, Filling, Filling, Scarce, ReadOnly, ReadOnly, Scarce, Ample]);
    }

    #[test]
    fn a_large_disk_has_room_left_when_little_of_it_is() {
        assert_eq!(LIMITS.fill(990, LIMITS.headroom_bytes + 1, Fill::Ample), Fill::Ample);
        assert_eq!(LIMITS.fill(990, LIMITS.headroom_bytes, Fill::Ample), Fill::ReadOnly);
    }
}
