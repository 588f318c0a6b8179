//! Fits routers to one part of the data, and measures them by the true scores of the rest.

use super::split::{SHUFFLES, Split};
use crate::two_targets::{FLOOR, STRONG, fit};
use anyhow::{Context, Result, ensure};
use quorate_catalog::learning::Example;
use quorate_routing::SeededRng;
use quorate_routing::internal::{Task, judge_task};
use quorate_routing::learned::predicted_loss;
use std::sync::Arc;

const APGR_MIN: f64 = 0.63;
const STRONG_SHARE_MAX: f64 = 0.6;

/// The means over all shuffles, and the number of those that keep the floor.
#[derive(Default)]
struct Row {
    apgr: f64,
    strong_share: f64,
    quality: f64,
    n_held: u64,
}

pub(super) fn measure(mmlu: &[Arc<Example>], gsm8k: &[Arc<Example>]) -> Result<()> {
    println!(
        "| data | examples | APGR | to the strong model | quality | floor holds |\n|---|---|---|---|---|---|"
    );
    let rows = [
        row("MMLU", mmlu, 200, false)?,
        row("MMLU", mmlu, 1_500, false)?,
        row("MMLU", mmlu, 3_500, false)?,
        row("MMLU, judge errs", mmlu, 3_500, true)?,
        row("GSM8K", gsm8k, gsm8k.len() / 2, false)?,
    ];
    let [_, early, trained, ..] = &rows;
    ensure!(early.apgr >= APGR_MIN, "the APGR with 1,500 examples is below {APGR_MIN}");
    ensure!(trained.strong_share <= STRONG_SHARE_MAX, "the strong model's share is above {STRONG_SHARE_MAX}");
    ensure!(rows.iter().all(|row| row.n_held + 1 >= SHUFFLES), "the floor breaks in more than one shuffle");
    Ok(())
}

fn row(name: &str, examples: &[Arc<Example>], count: usize, is_judged: bool) -> Result<Row> {
    let mut row = Row::default();
    for mut rng in (0..SHUFFLES).map(SeededRng::of_request) {
        let split = Split::new(examples, count, &mut rng)?;
        let Split { training, held_out } = if is_judged { split.judged(&mut rng) } else { split };
        let (router, coverage) = fit(&training)?;
        let choose = |example: &Example| {
            let task = Task { prompt: example.prompt.clone(), ..Task::default() };
            judge_task(&router, Some(&coverage), &task, 0).map_or(STRONG, |verdict| verdict.choice(FLOOR))
        };
        let predictor = router.predictors.first().context("the cheap model counts as the best")?;
        let sum = |value: &dyn Fn(&Example, usize) -> f64| -> f64 {
            held_out.iter().map(|it| value(it, choose(it))).sum()
        };
        let quality = sum(&|it, to| it.scores[to].get()) / sum(&|it, _| it.scores[STRONG].get());
        let loss = |it: &Example| it.scores[STRONG].get() - it.scores[predictor.target].get();
        let losses = held_out.iter().map(|it| (predicted_loss(predictor, &it.prompt), loss(it)));
        row.apgr += apgr(losses.collect()) / SHUFFLES as f64;
        row.strong_share += sum(&|_, to| f64::from(to == STRONG)) / held_out.len() as f64 / SHUFFLES as f64;
        row.quality += quality / SHUFFLES as f64;
        row.n_held += u64::from(quality >= FLOOR);
    }
    let [share, quality] = [row.strong_share, row.quality].map(|it| it * 100.0);
    println!(
        "| {name} | {count} | {:.3} | {share:.1} % | {quality:.1} % | {} of {SHUFFLES} |",
        row.apgr, row.n_held
    );
    Ok(row)
}

/// Returns the average performance gap recovered: the area under the share of the gap between the two models
/// that a router closes, over the share that it sends to the strong one. Takes predicted and true losses.
fn apgr(mut losses: Vec<(f64, f64)>) -> f64 {
    losses.sort_by(|one, other| other.0.total_cmp(&one.0));
    let (area, gap) =
        losses.iter().fold((0.0, 0.0), |(area, gap), (_, loss)| (area + gap + loss / 2.0, gap + loss));
    area / gap / losses.len() as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apgr_is_a_half_without_information_and_higher_for_the_right_order() {
        let of = |[low, high]: [f64; 2]| apgr(vec![(0.1, low), (0.9, high)]);
        assert_eq!([[1.0, 1.0], [0.0, 1.0], [1.0, 0.0]].map(of), [0.5, 0.75, 0.25]);
    }
}
