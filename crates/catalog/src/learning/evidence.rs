//! The examples, ratings and totals that nodes report about a learned route.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A number in millionths, which replicas store exactly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Fixed(i32);

impl Fixed {
    /// Rounds a number. One beyond about ±2,147 saturates.
    #[must_use]
    pub fn new(value: f64) -> Self {
        Self((value * 1e6).round() as i32)
    }

    /// Returns the number.
    #[must_use]
    pub fn get(self) -> f64 {
        f64::from(self.0) / 1e6
    }
}

/// What a router knows of a prompt. The way in which it is computed is a stored format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PromptFeatures {
    /// The hash buckets of its words, in ascending order. Many words share each bucket.
    pub words: Vec<u16>,
    /// Its length.
    pub bytes: u32,
    /// The mean length of its words.
    pub word_length: Fixed,
}

/// A prompt with a score for every target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Example {
    /// The prompt.
    pub prompt: PromptFeatures,
    /// The scores from 0 to 1, in the order of the route's learned targets.
    pub scores: Vec<Fixed>,
    /// Identifies the client whose request was sampled. It is `None` for an example from a file.
    pub client: Option<u64>,
    /// Equal for the steps of one tool loop. They share a question, and so are not independent evidence.
    pub tool_loop: Option<u64>,
    /// By how much the choice of the router in use at the time scored above the quality floor.
    pub margin: Option<Fixed>,
}

/// A client's feedback on one target's response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rating {
    /// The prompt.
    pub prompt: PromptFeatures,
    /// The index of the target that responded.
    pub target: usize,
    /// The score, from 0 to 1.
    pub score: Fixed,
    /// Identifies the client.
    pub client: u64,
}

/// What a route has served and spent while it was learning.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LearningTotals {
    /// The requests that a target has served.
    pub requests: u64,
    /// Those for which the router chose a target other than the best.
    pub cheaper_requests: u64,
    /// The cost of the requests.
    pub cost_nano_usd: u64,
    /// What the same tokens would have cost in addition at the best target.
    pub saved_nano_usd: i64,
    /// What the router's choices would have saved in shadow mode.
    pub shadow_saved_nano_usd: i64,
    /// The cost of samples and of their judge.
    pub learning_nano_usd: u64,
    /// The samples that gave an example.
    pub samples: u64,
    /// The samples that gave none.
    pub failed_samples: u64,
    /// Those since the last report with an example.
    pub failures_in_a_row: u64,
    /// The cause of the latest such failure.
    pub last_failure: Option<String>,
}

impl LearningTotals {
    /// Begins the [`Self::last_failure`] of a sample that could not be paid for. It is unstable.
    #[doc(hidden)]
    pub const NO_BUDGET: &str = "a budget has no room for a sample";

    /// Returns whether samples keep failing, so that quality is no longer checked.
    #[must_use]
    pub const fn is_failing(&self) -> bool {
        self.failures_in_a_row >= 20
    }

    /// Adds later totals.
    pub fn add(&mut self, more: Self) {
        *self = Self {
            requests: self.requests.saturating_add(more.requests),
            cheaper_requests: self.cheaper_requests.saturating_add(more.cheaper_requests),
            cost_nano_usd: self.cost_nano_usd.saturating_add(more.cost_nano_usd),
            saved_nano_usd: self.saved_nano_usd.saturating_add(more.saved_nano_usd),
            shadow_saved_nano_usd: self.shadow_saved_nano_usd.saturating_add(more.shadow_saved_nano_usd),
            learning_nano_usd: self.learning_nano_usd.saturating_add(more.learning_nano_usd),
            samples: self.samples.saturating_add(more.samples),
            failed_samples: self.failed_samples.saturating_add(more.failed_samples),
            failures_in_a_row: if more.samples > 0 {
                0
            } else {
                self.failures_in_a_row.saturating_add(more.failed_samples)
            },
            last_failure: more.last_failure.or_else(|| self.last_failure.take()),
        };
    }
}

/// What one node has observed of a route since its last report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampleReport {
    /// The judged samples.
    pub examples: Vec<Arc<Example>>,
    /// The clients' feedback.
    pub ratings: Vec<Arc<Rating>>,
    /// The additions to the route's totals.
    pub totals: LearningTotals,
}
