//! What happens to each frame on its way: pure, but for the lots it draws from a seed.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// From where to where: places of the switch.
pub(crate) type Link = (usize, usize);

/// What a fault does to the frames of its links. Shares are of all frames, from 0 to 1.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Weather {
    /// Nothing gets through.
    pub(crate) cut: bool,
    /// All come later by so much.
    pub(crate) delay_ms: u64,
    /// So many are lost.
    pub(crate) lost: f64,
    /// So many come twice.
    pub(crate) doubled: f64,
    /// So many are held back, so that others overtake them.
    pub(crate) overtaken: f64,
    /// No more than so much in a second, each way.
    pub(crate) bytes_per_s: Option<u64>,
}

impl Weather {
    /// What it does above all, as tables call it.
    pub(crate) fn kind(&self) -> &'static str {
        let does = [
            (self.cut, "cut"),
            (self.delay_ms > 0, "delay"),
            (self.lost > 0.0, "loss"),
            (self.doubled > 0.0, "duplication"),
            (self.overtaken > 0.0, "reordering"),
            (self.bytes_per_s.is_some(), "bandwidth"),
        ];
        does.into_iter().find_map(|(does, kind)| does.then_some(kind)).unwrap_or("fine")
    }
}

/// For how long a frame is held back that is to be overtaken.
const HELD_BACK: Duration = Duration::from_millis(20);
/// What would wait longer for a slow link is dropped, as a router's full queue does.
const QUEUE: Duration = Duration::from_millis(500);

/// All links, and the faults on them.
#[derive(Debug)]
pub(crate) struct Wires {
    faults: BTreeMap<u64, (BTreeSet<Link>, Weather)>,
    /// When a slow link has sent what waits for it.
    free_at: BTreeMap<Link, Duration>,
    draw: ChaCha8Rng,
}

impl Wires {
    pub(crate) fn new(seed: u64) -> Self {
        let draw = ChaCha8Rng::seed_from_u64(seed);
        Self { faults: BTreeMap::new(), free_at: BTreeMap::new(), draw }
    }

    /// From now on links are like this, besides what else is wrong with them.
    pub(crate) fn strike(&mut self, fault: u64, links: BTreeSet<Link>, weather: Weather) {
        self.faults.insert(fault, (links, weather));
    }

    /// That fault is over.
    pub(crate) fn heal(&mut self, fault: u64) {
        self.faults.remove(&fault);
    }

    /// When each copy of a frame that is sent now arrives: none if it is lost.
    pub(crate) fn pass(&mut self, link: Link, bytes: usize, now: Duration) -> Vec<Duration> {
        let mut copies = vec![now];
        for (links, weather) in self.faults.values().filter(|(links, _)| links.contains(&link)) {
            debug_assert!(!links.is_empty(), "a fault has links");
            if weather.cut || self.draw.random_bool(weather.lost) {
                return Vec::new();
            }
            let mut late = Duration::from_millis(weather.delay_ms);
            if let Some(rate) = weather.bytes_per_s {
                let free_at = self.free_at.entry(link).or_default();
                let begins = (*free_at).max(now);
                if begins - now > QUEUE {
                    return Vec::new();
                }
                *free_at = begins
                    + Duration::from_secs(1) * u32::try_from(bytes).unwrap_or(u32::MAX)
                        / u32::try_from(rate).unwrap_or(u32::MAX);
                late += *free_at - now;
            }
            if self.draw.random_bool(weather.overtaken) {
                late += HELD_BACK;
            }
            copies.iter_mut().for_each(|arrives| *arrives += late);
            if self.draw.random_bool(weather.doubled) {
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

    fn wires(faults: &[(&[Link], Weather)]) -> Wires {
        let mut wires = Wires::new(1);
        for (fault, (links, weather)) in (0..).zip(faults) {
            wires.strike(fault, links.iter().copied().collect(), *weather);
        }
        wires
    }

    #[test]
    fn a_cut_goes_one_way_until_it_is_healed() {
        let mut wires = wires(&[(&[(0, 1)], Weather { cut: true, ..Weather::default() })]);
        assert_eq!(wires.pass((0, 1), 100, NOW), []);
        assert_eq!(wires.pass((1, 0), 100, NOW), [NOW]);
        wires.heal(0);
        assert_eq!(wires.pass((0, 1), 100, NOW), [NOW]);
    }

    #[test]
    fn faults_on_one_link_add_up() {
        let late = Weather { delay_ms: 30, ..Weather::default() };
        let doubled = Weather { doubled: 1.0, ..Weather::default() };
        let mut wires = wires(&[(&[(0, 1)], late), (&[(0, 1)], late), (&[(0, 1)], doubled)]);
        assert_eq!(wires.pass((0, 1), 100, NOW), [NOW + ms(60), NOW + ms(60)]);
    }

    #[test]
    fn a_slow_link_sends_one_frame_after_the_other_and_drops_what_would_wait_too_long() {
        let mut wires = wires(&[(&[(0, 1)], Weather { bytes_per_s: Some(1_000), ..Weather::default() })]);
        let arrivals: Vec<_> = (0..8).map(|_| wires.pass((0, 1), 100, NOW)).collect();
        assert_eq!(arrivals[..2], [[NOW + ms(100)], [NOW + ms(200)]]);
        assert_eq!(arrivals.iter().filter(|copies| copies.is_empty()).count(), 2);
    }

    #[test]
    fn a_share_of_frames_is_lost() {
        let mut wires = wires(&[(&[(0, 1)], Weather { lost: 0.3, ..Weather::default() })]);
        let lost = (0..1_000).filter(|_| wires.pass((0, 1), 100, NOW).is_empty()).count();
        assert!((250..350).contains(&lost), "{lost} of 1000");
    }
}
