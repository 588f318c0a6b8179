//! Decides whether each frame is dropped, delayed or duplicated. The module does no I/O, and its random
//! numbers come from a seed.
//!
//! Frames are never corrupted, because TLS would reject them anyway.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A directed link, as the switch ports of its source and destination.
pub(crate) type Link = (usize, usize);

/// The effect of a fault on the frames of its links. Probabilities range from 0 to 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LinkConditions {
    /// Whether every frame is dropped.
    pub(crate) cut: bool,
    /// The delay added to every frame.
    pub(crate) delay_ms: u64,
    /// The probability that a frame is dropped.
    pub(crate) lost: f64,
    /// The probability that a frame is duplicated.
    pub(crate) doubled: f64,
    /// The probability that a frame is held back, so that later ones overtake it.
    pub(crate) overtaken: f64,
    /// The bandwidth limit in each direction.
    pub(crate) bytes_per_s: Option<u64>,
}

impl LinkConditions {
    /// Returns the name of the main effect, for reports.
    pub(crate) fn kind(&self) -> &'static str {
        let applies = [
            (self.cut, "cut"),
            (self.delay_ms > 0, "delay"),
            (self.lost > 0.0, "loss"),
            (self.doubled > 0.0, "duplication"),
            (self.overtaken > 0.0, "reordering"),
            (self.bytes_per_s.is_some(), "bandwidth"),
        ];
        applies.into_iter().find_map(|(applies, kind)| applies.then_some(kind)).unwrap_or("fine")
    }
}

/// The time for which a reordered frame is held back.
const REORDER_DELAY: Duration = Duration::from_millis(20);
/// The longest wait for a slow link. A frame that would wait longer is dropped, as by a router with a full
/// queue.
const QUEUE_DELAY_MAX: Duration = Duration::from_millis(500);

/// The active faults on all links.
#[derive(Debug)]
pub(crate) struct LinkFaults {
    faults: BTreeMap<u64, (BTreeSet<Link>, LinkConditions)>,
    /// The time at which each slow link will have sent its backlog.
    free_at: BTreeMap<Link, Duration>,
    rng: ChaCha8Rng,
}

impl LinkFaults {
    pub(crate) fn new(seed: u64) -> Self {
        let rng = ChaCha8Rng::seed_from_u64(seed);
        Self { faults: BTreeMap::new(), free_at: BTreeMap::new(), rng }
    }

    /// Adds a fault. Its effects combine with those of other faults on the same links.
    pub(crate) fn inject(&mut self, fault: u64, links: BTreeSet<Link>, conditions: LinkConditions) {
        self.faults.insert(fault, (links, conditions));
    }

    /// Removes a fault.
    pub(crate) fn heal(&mut self, fault: u64) {
        self.faults.remove(&fault);
    }

    /// Returns the arrival time of each copy of a frame that is sent at `now`. A dropped frame has none.
    pub(crate) fn pass(&mut self, link: Link, bytes: usize, now: Duration) -> Vec<Duration> {
        let mut copies = vec![now];
        for (links, conditions) in self.faults.values().filter(|(links, _)| links.contains(&link)) {
            debug_assert!(!links.is_empty(), "a fault has links");
            if conditions.cut || self.rng.random_bool(conditions.lost) {
                return Vec::new();
            }
            let mut late = Duration::from_millis(conditions.delay_ms);
            if let Some(rate) = conditions.bytes_per_s {
                let free_at = self.free_at.entry(link).or_default();
                let begins = (*free_at).max(now);
                if begins - now > QUEUE_DELAY_MAX {
                    return Vec::new();
                }
                *free_at = begins
                    + Duration::from_secs(1) * u32::try_from(bytes).unwrap_or(u32::MAX)
                        / u32::try_from(rate).unwrap_or(u32::MAX);
                late += *free_at - now;
            }
            if self.rng.random_bool(conditions.overtaken) {
                late += REORDER_DELAY;
            }
            copies.iter_mut().for_each(|arrives| *arrives += late);
            if self.rng.random_bool(conditions.doubled) {
                copies.push(copies[0]);
            }
        }
        copies
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1);

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn link_faults(faults: &[(&[Link], LinkConditions)]) -> LinkFaults {
        let mut link_faults = LinkFaults::new(1);
        for (fault, (links, conditions)) in (0..).zip(faults) {
            link_faults.inject(fault, links.iter().copied().collect(), *conditions);
        }
        link_faults
    }

    #[test]
    fn a_cut_goes_one_way_until_it_is_healed() {
        let mut link_faults =
            link_faults(&[(&[(0, 1)], LinkConditions { cut: true, ..LinkConditions::default() })]);
        assert_eq!(link_faults.pass((0, 1), 100, NOW), []);
        assert_eq!(link_faults.pass((1, 0), 100, NOW), [NOW]);
        link_faults.heal(0);
        assert_eq!(link_faults.pass((0, 1), 100, NOW), [NOW]);
    }

    #[test]
    fn faults_on_one_link_add_up() {
        let late = LinkConditions { delay_ms: 30, ..LinkConditions::default() };
        let doubled = LinkConditions { doubled: 1.0, ..LinkConditions::default() };
        let mut link_faults = link_faults(&[(&[(0, 1)], late), (&[(0, 1)], late), (&[(0, 1)], doubled)]);
        assert_eq!(link_faults.pass((0, 1), 100, NOW), [NOW + ms(60), NOW + ms(60)]);
    }

    #[test]
    fn a_slow_link_queues_frames_and_drops_them_when_full() {
        let mut link_faults = link_faults(&[(
            &[(0, 1)],
            LinkConditions { bytes_per_s: Some(1_000), ..LinkConditions::default() },
        )]);
        let arrivals: Vec<_> = (0..8).map(|_| link_faults.pass((0, 1), 100, NOW)).collect();
        assert_eq!(arrivals[..2], [[NOW + ms(100)], [NOW + ms(200)]]);
        assert_eq!(arrivals.iter().filter(|copies| copies.is_empty()).count(), 2);
    }

    #[test]
    fn a_share_of_frames_is_lost() {
        let mut link_faults =
            link_faults(&[(&[(0, 1)], LinkConditions { lost: 0.3, ..LinkConditions::default() })]);
        let lost = (0..1_000).filter(|_| link_faults.pass((0, 1), 100, NOW).is_empty()).count();
        assert!((250..350).contains(&lost), "{lost} of 1000");
    }
}
