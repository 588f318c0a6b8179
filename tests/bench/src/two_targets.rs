//! A learned route with a cheap and a strong target, fitted in this process by the gateway's own code.

use anyhow::Result;
use quorate_catalog::internal::{Coverage, Observations};
use quorate_catalog::learning::{Example, ListPrice, RouteLearning, Router};
use quorate_catalog::{LearningPolicy, Prices};
use quorate_routing::internal::{CostModel, parse_tasks};
use quorate_routing::learned::Training;
use std::sync::Arc;

pub(crate) const NAMES: [&str; 2] = ["cheap", "strong"];
pub(crate) const STRONG: usize = 1;
pub(crate) const FLOOR: f64 = 0.95;
pub(crate) const PRICES: [ListPrice; 2] = [
    ListPrice { input: 1_000_000_000, output: 3_000_000_000 },
    ListPrice { input: 10_000_000_000, output: 30_000_000_000 },
];

pub(crate) fn parse(lines: &str) -> Result<Vec<Arc<Example>>> {
    parse_tasks(lines, &NAMES).map_err(anyhow::Error::msg)
}

/// Fits a router with a route's default settings.
pub(crate) fn fit(examples: &[Arc<Example>]) -> Result<(Router, Coverage)> {
    let state = RouteLearning { examples: examples.to_vec(), ..RouteLearning::default() };
    let training = Training::new(&state, PRICES.into(), LearningPolicy::DEFAULT.judge_error_rate)?;
    let [cheap, strong] = prices()?;
    let costs = CostModel { prices: &[&cheap, &strong], best: STRONG, observed: &Observations::default() };
    Ok(training.fit_with_coverage(&costs, None))
}

/// Returns [`PRICES`] as models state them.
pub(crate) fn prices() -> Result<[Prices; 2]> {
    let usd = |nanos: u64| (nanos / 1_000_000_000).to_string();
    let stated = PRICES.map(|it| serde_json::json!({ "input": usd(it.input), "output": usd(it.output) }));
    Ok(serde_json::from_value(stated.to_vec().into())?)
}
