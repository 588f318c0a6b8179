//! The replicated settings of the autopilot.

use quorate_domain::Span;
use serde::{Deserialize, Serialize};
use std::fmt;

/// More voters make each write slower and nothing safer; other nodes serve as learners.
pub const VOTERS_MAX: usize = 7;

/// What the autopilot goes by. Part of the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AutopilotSettings {
    /// Whether it acts.
    pub mode: Mode,
    /// How many voters there should be.
    pub target: u32,
    /// For how long a learner must have been caught up; while there is one voter, a second is enough.
    pub stable: Span,
    /// For how long a voter must be silent until a learner takes its seat.
    pub dead_voter: Span,
    /// For how long a learner must be silent until it is removed.
    pub dead_learner: Span,
}

/// Whether the autopilot acts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// It does.
    Active,
    /// Seats stay as they are until somebody changes them; replacements that were asked for go on.
    Paused,
}

impl Default for AutopilotSettings {
    fn default() -> Self {
        Self {
            mode: Mode::Active,
            target: 5,
            stable: Span::from_millis(10_000),
            dead_voter: Span::from_millis(15 * 60_000),
            dead_learner: Span::from_millis(24 * 60 * 60_000),
        }
    }
}

impl AutopilotSettings {
    /// The largest odd number of voters that is wanted.
    #[must_use]
    pub fn goal(&self) -> usize {
        let target = usize::try_from(self.target).unwrap_or(VOTERS_MAX).clamp(1, VOTERS_MAX);
        target - usize::from(target % 2 == 0)
    }
}

impl fmt::Display for AutopilotSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mode = match self.mode {
            Mode::Active => "active",
            Mode::Paused => "paused",
        };
        let seconds = |span: Span| span.millis() / 1_000;
        write!(
            f,
            "{mode}, {} voters, stable after {} s, dead voters after {} s, dead learners after {} s",
            self.goal(),
            seconds(self.stable),
            seconds(self.dead_voter),
            seconds(self.dead_learner)
        )
    }
}
