//! Counts the samples until a route retreats, after its cheap model has lost some of its right answers.

use super::split::{SHUFFLES, Split, judge};
use crate::two_targets::{FLOOR, STRONG, fit};
use anyhow::{Result, ensure};
use quorate_catalog::learning::{Example, Fixed};
use quorate_catalog::{Fraction, LearningPolicy};
use quorate_routing::SeededRng;
use quorate_routing::learned::{choose, has_drifted, margin};
use std::sync::Arc;

/// The manual's bound for the loss of half.
const SAMPLES_MAX: usize = 1_000;

pub(super) fn measure(examples: &[Arc<Example>]) -> Result<()> {
    println!("\n| right answers lost | retreats | samples until each |\n|---|---|---|");
    let row = |lost_percent| {
        let mut counts = Vec::new();
        for seed in 0..SHUFFLES {
            counts.extend(samples_until_retreat(examples, lost_percent, seed)?);
        }
        counts.sort_unstable();
        println!("| {lost_percent} % | {} of {SHUFFLES} | {counts:?} |", counts.len());
        anyhow::Ok(counts)
    };
    let [unchanged, _, halved, _] = [row(0)?, row(25)?, row(50)?, row(100)?];
    ensure!(unchanged.is_empty(), "a route retreated although nothing had changed");
    let n_in_time = halved.iter().filter(|count| **count <= SAMPLES_MAX).count();
    ensure!(n_in_time as u64 == SHUFFLES, "a route did not retreat within {SAMPLES_MAX} samples");
    Ok(())
}

/// Samples each held-out prompt once. Like the leader, it fits a new router when the examples grow by a tenth.
fn samples_until_retreat(examples: &[Arc<Example>], lost_percent: u8, seed: u64) -> Result<Option<usize>> {
    let mut rng = SeededRng::of_request(seed);
    let Split { mut training, held_out } = Split::new(examples, 3_500, &mut rng)?.judged(&mut rng);
    let (floor, error_rate) = (Fraction::percent(95), LearningPolicy::DEFAULT.judge_error_rate);
    let mut router = fit(&training)?.0;
    for (count, mut example) in (1..).zip(held_out) {
        if rng.sample_percent(lost_percent) {
            Arc::make_mut(&mut example).scores[1 - STRONG] = Fixed::new(0.0);
        }
        let mut sample = judge(&example, &mut rng);
        sample.margin =
            Some(margin(&sample, choose(&router, &sample.prompt, FLOOR), STRONG, floor, error_rate));
        training.push(Arc::new(sample));
        if count % 10 == 0 && has_drifted(&training) {
            return Ok(Some(count));
        }
        if training.len() >= router.inputs.examples * 11 / 10 {
            router = fit(&training)?.0;
        }
    }
    Ok(None)
}
