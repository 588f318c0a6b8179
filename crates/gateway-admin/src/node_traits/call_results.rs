//! The recent results of calls to providers, in a form that adds up over models and nodes. Pure.
//!
//! Nodes exchange these types as JSON. Times are microseconds since 1970, and zero means never.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Each doubling of the latency has 2^3 buckets, so a percentile is off by at most 7%.
const BUCKET_BITS: u32 = 3;

/// The results of the calls to a model or a provider.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CallResults {
    /// The calls within [`Self::WINDOW_MS`].
    pub counts: CallCounts,
    /// The time of the last success.
    pub succeeded_at_us: u64,
    /// The last [`Self::ERRORS_KEPT`] errors of any age, oldest first.
    pub last_errors: Vec<CallError>,
    /// The results by the position of the credential.
    pub credentials: Vec<CredentialResults>,
}

/// The calls of some period.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CallCounts {
    /// All calls.
    pub requests: u64,
    /// The calls that failed through no fault of their clients.
    pub errors: u64,
    /// The number of responses by their rounded latency in microseconds.
    latencies: BTreeMap<u64, u64>,
}

/// A call that failed through no fault of its client.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CallError {
    /// When it failed.
    pub at_us: u64,
    /// The provider's status, if it responded.
    pub status: Option<u16>,
    /// The provider's code, or else the gateway's.
    pub code: String,
}

/// The latest verdicts of a provider on one credential.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CredentialResults {
    /// When it last got a response.
    pub accepted_at_us: u64,
    /// When it was last rejected as invalid or unfunded.
    pub rejected_at_us: u64,
    /// When it last got a 403.
    pub forbidden_at_us: u64,
    /// How many 403s it had got in a row by then.
    pub forbidden_in_a_row: usize,
}

impl CallResults {
    /// The period of the counts.
    pub const WINDOW_MS: u64 = 300_000;
    /// The number of errors in a row that show a busy provider to be failing.
    pub const ERRORS_KEPT: usize = 3;

    /// Keeps an error, if it is among the latest.
    pub fn note_error(&mut self, error: CallError) {
        self.last_errors.insert(self.last_errors.partition_point(|it| it.at_us <= error.at_us), error);
        if self.last_errors.len() > Self::ERRORS_KEPT {
            self.last_errors.remove(0);
        }
    }

    /// Returns the results of the credential at this position, from 0.
    pub fn credential(&mut self, position: usize) -> &mut CredentialResults {
        if self.credentials.len() <= position {
            self.credentials.resize(position + 1, CredentialResults::default());
        }
        &mut self.credentials[position]
    }

    pub(crate) fn add(&mut self, other: &Self) {
        self.counts.add(&other.counts);
        self.succeeded_at_us = self.succeeded_at_us.max(other.succeeded_at_us);
        other.last_errors.iter().cloned().for_each(|error| self.note_error(error));
        for (position, theirs) in other.credentials.iter().enumerate() {
            let ours = self.credential(position);
            ours.accepted_at_us = ours.accepted_at_us.max(theirs.accepted_at_us);
            ours.rejected_at_us = ours.rejected_at_us.max(theirs.rejected_at_us);
            ours.forbidden_at_us = ours.forbidden_at_us.max(theirs.forbidden_at_us);
            ours.forbidden_in_a_row += theirs.forbidden_in_a_row;
        }
    }

    /// Returns the number, from 1, of the first credential that the provider rejects.
    pub(crate) fn rejected_credential(&self) -> Option<usize> {
        self.credentials.iter().position(CredentialResults::is_rejected).map(|position| position + 1)
    }

    /// Returns whether the rejections have ended. After several errors, that takes a window without one, so
    /// that an alert does not fire and resolve with every other call.
    pub(crate) fn has_recovered(&self) -> bool {
        let is_past = |it: &CredentialResults| {
            it.rejected_at_us.max(it.forbidden_at_us) + Self::WINDOW_MS * 1_000 < self.succeeded_at_us
        };
        self.counts.has_responses() && (self.counts.errors <= 1 || self.credentials.iter().all(is_past))
    }

    /// Returns how many of the kept errors came after the last success.
    pub(crate) fn errors_in_a_row(&self) -> usize {
        self.last_errors.iter().filter(|error| error.at_us > self.succeeded_at_us).count()
    }

    /// Returns whether the last calls all failed: several, or all within the window.
    pub(crate) fn is_failing(&self) -> bool {
        let enough = if self.counts.has_responses() { Self::ERRORS_KEPT } else { 1 };
        self.errors_in_a_row() >= enough
    }
}

impl CallCounts {
    /// Counts a call that got a response after this time.
    pub fn count_response(&mut self, latency_us: u64) {
        let shift = latency_us.max(1).ilog2().saturating_sub(BUCKET_BITS);
        let middle_of_bucket = ((latency_us >> shift) << shift) + (1 << shift) / 2;
        *self.latencies.entry(middle_of_bucket).or_default() += 1;
        self.requests += 1;
    }

    /// Adds the calls of another period, model or node.
    pub fn add(&mut self, other: &Self) {
        self.requests += other.requests;
        self.errors += other.errors;
        for (latency, count) in &other.latencies {
            *self.latencies.entry(*latency).or_default() += count;
        }
    }

    pub(crate) fn has_responses(&self) -> bool {
        !self.latencies.is_empty()
    }

    pub(crate) fn error_rate(&self) -> f64 {
        self.errors as f64 / self.requests.max(1) as f64
    }

    pub(crate) fn latency_ms(&self, percentile: u64) -> Option<u64> {
        let mut rank = (self.latencies.values().sum::<u64>() * percentile).div_ceil(100);
        self.latencies.iter().find_map(|(latency_us, count)| {
            rank = rank.saturating_sub(*count);
            (rank == 0).then(|| latency_us.div_ceil(1_000))
        })
    }
}

impl CredentialResults {
    /// Counts a 403.
    pub const fn note_forbidden(&mut self, at_us: u64) {
        let earlier = if self.forbidden_at_us > self.accepted_at_us { self.forbidden_in_a_row } else { 0 };
        (self.forbidden_in_a_row, self.forbidden_at_us) = (earlier + 1, at_us);
    }

    /// A 403 can be about one model or prompt, so it takes several, and a whole window without a success.
    const fn is_rejected(&self) -> bool {
        self.rejected_at_us > self.accepted_at_us
            || (self.forbidden_in_a_row >= CallResults::ERRORS_KEPT
                && self.forbidden_at_us > self.accepted_at_us + CallResults::WINDOW_MS * 1_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_US: u64 = 3_600_000_000;

    #[test]
    fn a_single_403_rejects_no_credential() {
        let mut calls = CallResults::default();
        let verdicts = [(); 3].map(|()| {
            calls.credential(0).note_forbidden(HOUR_US);
            calls.rejected_credential()
        });
        assert_eq!(verdicts, [None, None, Some(1)]);
    }

    #[test]
    fn a_success_between_rejections_is_no_recovery() {
        let mut calls = CallResults { succeeded_at_us: HOUR_US + 1, ..CallResults::default() };
        calls.credential(0).rejected_at_us = HOUR_US;
        calls.counts.count_response(1);
        calls.counts.errors = 2;
        assert!(!calls.has_recovered());
        calls.succeeded_at_us += CallResults::WINDOW_MS * 1_000;
        assert!(calls.has_recovered());
    }

    #[test]
    fn percentiles_cover_the_calls_of_all_nodes() {
        let (mut fast, mut slow) = (CallCounts::default(), CallCounts::default());
        assert_eq!(fast.latency_ms(50), None);
        (1..=900).for_each(|ms| fast.count_response(ms * 1_000));
        (1..=100).for_each(|ms| slow.count_response(ms * 1_000_000));
        fast.add(&slow);
        for (percentile, exact) in [(50, 500), (95, 50_000), (99, 90_000)] {
            assert!(fast.latency_ms(percentile).unwrap().abs_diff(exact) * 100 <= exact * 7, "{percentile}");
        }
    }
}
