//! The checks that a run must pass, and the bounds that the checkers apply.

use super::Check;
use serde::{Deserialize, Serialize};

/// Of a history's clock.
pub(super) const MILLISECOND: u64 = 1_000_000;

/// What a run was meant to show, and what the cluster was set to. Event `expect` of process `run`, `info`; a history without it is judged by the defaults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Expectations {
    /// These must come to a verdict, or the run is unknown. The others are heard if they do. If none is named, all for which the history has anything.
    pub(crate) checks: Vec<Check>,
    /// `limits.revocation_bound_ms` of the nodes.
    pub(crate) revocation_bound_ms: u64,
    /// By how much the clock of a leader may have been off: of windows and buckets. Without the nemesis `clock` all nodes have the same one, and this is for how long an entry of
    /// the log may be on its way; no promise has a number for that.
    pub(crate) clock_error_ms: u64,
    /// How long after the end of all faults every node has to serve again. L2 has no number for it: this one is chosen.
    pub(crate) recovery_max_ms: u64,
    /// Fewer requests that were answered show nothing.
    pub(crate) requests_min: u64,
    /// How often a node tries a request, at most: each attempt may have been charged.
    pub(crate) attempts_max: u64,
    /// How long an attempt lasts at most: `timeouts.total_ms` of the providers.
    pub(crate) attempt_max_ms: u64,
    /// How many steps one search for an order may take.
    pub(crate) search_steps_max: u64,
}

impl Default for Expectations {
    fn default() -> Self {
        Self {
            checks: Vec::new(),
            revocation_bound_ms: 2_000,
            clock_error_ms: 100,
            recovery_max_ms: 30_000,
            requests_min: 100,
            attempts_max: 4,
            attempt_max_ms: 10_000,
            search_steps_max: 5_000_000,
        }
    }
}
