//! A learned route with a cheap and a strong target, fitted in this process by the gateway's own code.

use anyhow::Result;
use quorate_catalog::LearningPolicy;
use quorate_catalog::learning::{Example, ListPrice, RouteLearning, Router};
use quorate_routing::learned::{Training, parse_examples};
use std::sync::Arc;

pub(crate) const NAMES: [&str; 2] = ["cheap", "strong"];
pub(crate) const STRONG: usize = 1;
pub(crate) const FLOOR: f64 = 0.95;
pub(crate) const PRICES: [ListPrice; 2] = [
    ListPrice { input: 1_000_000_000, output: 3_000_000_000 },
    ListPrice { input: 10_000_000_000, output: 30_000_000_000 },
];

pub(crate) fn parse(lines: &str) -> Result<Vec<Arc<Example>>> {
    parse_examples(lines, &NAMES).map_err(anyhow::Error::msg)
}

/// Fits a router with a route's default settings.
pub(crate) fn fit(examples: &[Arc<Example>]) -> Result<Router> {
    let state = RouteLearning { examples: examples.to_vec(), ..RouteLearning::default() };
    Ok(Training::new(&state, PRICES.into(), LearningPolicy::DEFAULT.judge_error_rate)?.fit())
}
