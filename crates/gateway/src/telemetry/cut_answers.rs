//! Finds the keys whose responses often end at an output limit that a budget has lowered.

use parking_lot::Mutex;
use quorate_domain::{KeyId, MonoTime};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// A budget's last response or two are often cut, which its threshold alert already covers.
const CUTS_MIN: usize = 3;
const WINDOW_MINUTES: u64 = 60;
/// Bounds the memory of a node that checks no alerts, and so never drops a key.
const KEYS_MAX: usize = 10_000;

/// The times of each key's latest cuts on this node.
#[derive(Default)]
pub(crate) struct CutAnswers(Mutex<BTreeMap<KeyId, VecDeque<MonoTime>>>);

impl CutAnswers {
    pub(crate) fn record(&self, key: KeyId, now: MonoTime) {
        let mut keys = self.0.lock();
        if keys.len() < KEYS_MAX || keys.contains_key(&key) {
            let cuts = keys.entry(key).or_default();
            cuts.push_front(now);
            cuts.truncate(CUTS_MIN);
        }
    }

    /// Drops old cuts, and returns the keys that deserve an alert, each with the rule in words.
    pub(crate) fn frequent(&self, now: MonoTime) -> Vec<(KeyId, String)> {
        let mut keys = self.0.lock();
        keys.retain(|_, cuts| {
            cuts.retain(|at| now.since(*at) < Duration::from_secs(60 * WINDOW_MINUTES));
            !cuts.is_empty()
        });
        let frequent = keys.iter().filter(|(_, cuts)| cuts.len() == CUTS_MIN);
        frequent
            .map(|(key, _)| (*key, format!("at least {CUTS_MIN} times in {WINDOW_MINUTES} minutes")))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_recent_cuts_of_one_key_add_up() {
        let (cuts, minute) = (CutAnswers::default(), |it: u64| MonoTime::from_micros(it * 60_000_000));
        for (key, at) in [(1, 0), (1, 10), (2, 10), (1, 20), (2, 20), (1, 30)] {
            cuts.record(KeyId::new(key), minute(at));
        }
        let keys = |at| cuts.frequent(minute(at)).iter().map(|(key, _)| key.get()).collect::<Vec<_>>();
        assert_eq!([30, 69, 70, 90].map(keys), [vec![1], vec![1], vec![], vec![]]);
        assert!(cuts.0.lock().is_empty());
    }
}
