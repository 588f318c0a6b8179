//! Divides examples into those that a router learns from and those that it is judged on.

use anyhow::{Result, ensure};
use quorate_catalog::learning::{Example, Fixed};
use quorate_routing::SeededRng;
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) const SHUFFLES: u64 = 20;
const JUDGE_ERROR_PERCENT: u8 = 10;

pub(super) struct Split {
    pub(super) training: Vec<Arc<Example>>,
    /// The rest, without the prompts that the training part also has.
    pub(super) held_out: Vec<Arc<Example>>,
}

impl Split {
    pub(super) fn new(examples: &[Arc<Example>], count: usize, rng: &mut SeededRng) -> Result<Self> {
        ensure!(examples.len() > count, "{} examples are too few to train on {count}", examples.len());
        let mut training = examples.to_vec();
        training.sort_by_cached_key(|_| rng.below(u64::MAX));
        let mut held_out = training.split_off(count);
        let seen: BTreeSet<_> = training.iter().map(|it| &it.prompt.words).collect();
        held_out.retain(|it| !seen.contains(&it.prompt.words));
        Ok(Self { training, held_out })
    }

    /// Replaces the training part's scores with the judge's.
    pub(super) fn judged(self, rng: &mut SeededRng) -> Self {
        Self { training: self.training.iter().map(|it| Arc::new(judge(it, rng))).collect(), ..self }
    }
}

/// Returns an example as a sample, from a judge that flips some scores.
pub(super) fn judge(example: &Example, rng: &mut SeededRng) -> Example {
    let score =
        |it: &Fixed| if rng.sample_percent(JUDGE_ERROR_PERCENT) { Fixed::new(1.0 - it.get()) } else { *it };
    Example { scores: example.scores.iter().map(score).collect(), client: Some(0), ..example.clone() }
}
