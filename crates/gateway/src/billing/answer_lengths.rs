//! Remembers the keys whose answers are longer than most, so that sharing a budget does not cut those.

use super::share::WHOLE_ANSWER;
use crate::targets::RecentMap;
use parking_lot::Mutex;
use quorate_domain::{KeyId, MonoTime, Tokens};
use std::time::Duration;

const KEYS_MAX: usize = 10_000;
/// After this time, one long answer no longer keeps its key's requests from running side by side.
const KEPT: Duration = Duration::from_hours(24);

/// The output limit that each such key needs on this node, and when an answer showed that.
#[derive(Debug, Default)]
pub(crate) struct AnswerLengths(Mutex<RecentMap<KeyId, (Tokens, MonoTime), KEYS_MAX>>);

impl AnswerLengths {
    /// Notes the length of an answer. The next may be twice as long, above all if this one was cut.
    pub(super) fn learn(&self, key: KeyId, length: Tokens, now: impl Fn() -> MonoTime) {
        let limit = length.saturating_mul(2);
        if length >= WHOLE_ANSWER && limit >= self.whole_answer(key, now()) {
            self.0.lock().insert(key, (limit, now()));
        }
    }

    /// Returns the output limit that the key's answers are not expected to reach.
    pub(super) fn whole_answer(&self, key: KeyId, now: MonoTime) -> Tokens {
        self.0
            .lock()
            .get(&key)
            .filter(|(_, at)| now.since(*at) < KEPT)
            .map_or(WHOLE_ANSWER, |(limit, _)| *limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_answer_of_a_day_raises_only_its_own_keys_limit() {
        let (lengths, at) =
            (AnswerLengths::default(), |hour: u64| MonoTime::from_micros(hour * 3_600_000_000));
        for (key, length) in [(1, 30_000), (1, 20_000), (2, 12_000)] {
            lengths.learn(KeyId::new(key), Tokens::new(length), || at(0));
        }
        let limit = |key, hour| lengths.whole_answer(KeyId::new(key), at(hour)).get();
        assert_eq!([limit(1, 23), limit(1, 24), limit(2, 0)], [60_000, 16_384, 16_384]);
    }
}
