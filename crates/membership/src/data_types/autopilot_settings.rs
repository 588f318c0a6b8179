//! The replicated settings of the autopilot.

use quorate_domain::Span;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The most voters that a cluster may have. More would slow each write and add no safety, so further nodes
/// serve as learners.
pub const VOTERS_MAX: usize = 7;

/// The autopilot's settings. They are part of the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AutopilotSettings {
    /// Whether the autopilot is active.
    pub mode: Mode,
    /// The desired number of voters. See [`Self::goal`].
    pub target: u32,
    /// How long a learner must have been caught up before its promotion. With a single voter, one second is
    /// enough.
    pub stable: Span,
    /// How long a voter must be silent before a learner replaces it.
    pub dead_voter: Span,
    /// How long a learner must be silent before it is removed.
    pub dead_learner: Span,
}

/// The operating mode of the autopilot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// The autopilot promotes, demotes and removes nodes.
    Active,
    /// The autopilot only carries on with the replacements that an operator requested.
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
    /// Returns `target` limited to between 1 and [`VOTERS_MAX`], and rounded down to an odd number.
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
