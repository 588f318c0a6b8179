//! Simulates months whose requests would cost 1.5 times the budget at the route's first floor.

use super::budget_cluster::{BudgetCluster, NODES};
use super::split::Split;
use crate::two_targets::{FLOOR, PRICES, STRONG, fit};
use anyhow::{Result, ensure};
use quorate_catalog::learning::{Example, Router};
use quorate_domain::{Amount, NanoUsd, Tokens};
use quorate_routing::SeededRng;
use quorate_routing::learned::{choose, paced_floor};
use quorate_wallet::{Cost, Reservation};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

const PACING_FLOOR: f64 = 0.85;
const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
/// 1 January 2027. The months of a year begin and end on every day of the week.
const FIRST_DAY: u64 = 20_819;
const MONTH_DAYS: [u64; 12] = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
const RESPONSE_MS: u64 = 60_000;
const OUTPUT_TOKENS_MAX: u64 = 1_000;

pub(super) fn measure(examples: &[Arc<Example>]) -> Result<()> {
    check(examples, 0..MONTH_DAYS.len(), 50_000)
}

struct Request<'a> {
    at_ms: u64,
    node: usize,
    example: &'a Example,
    output_tokens: u64,
}

impl Request<'_> {
    fn cost(&self, target: usize, output_tokens: u64) -> Cost {
        let (price, prompt_tokens) = (PRICES[target], u64::from(self.example.prompt.bytes) / 4);
        let money = NanoUsd::new((prompt_tokens * price.input + output_tokens * price.output) / 1_000_000);
        Cost { tokens: Tokens::new(prompt_tokens + output_tokens), money }
    }
}

/// The results of a month, in percent of its requests, of its budget and of the strong model's quality.
struct Month {
    served: f64,
    billed: f64,
    quality: f64,
}

fn check(examples: &[Arc<Example>], months: Range<usize>, n_requests: usize) -> Result<()> {
    println!(
        "\n| month | served without pacing | with pacing | budget billed | quality |\n|---|---|---|---|---|"
    );
    for month in months {
        let mut rng = SeededRng::of_request(month as u64);
        let Split { training, held_out } = Split::new(examples, 3_500, &mut rng)?;
        let (router, requests) = (fit(&training)?.0, demand(&held_out, month, n_requests, &mut rng));
        let unpaced = run(&router, &requests, FLOOR)?.served;
        let Month { served, billed, quality } = run(&router, &requests, PACING_FLOOR)?;
        println!("| {} | {unpaced:.1} % | {served:.2} % | {billed:.1} % | {quality:.1} % |", month + 1);
        ensure!((60.0..75.0).contains(&unpaced), "the budget should cover two thirds of the demand");
        ensure!(served >= 99.0, "pacing served too few requests");
        ensure!(billed >= 90.0 && quality >= PACING_FLOOR * 100.0, "pacing gave up too much quality");
    }
    Ok(())
}

/// Returns a month's requests in order. Nights have a tenth of the traffic of working hours, weekends a quarter
/// of that of weekdays, and each day differs by up to a quarter from its mean.
fn demand<'a>(
    prompts: &'a [Arc<Example>],
    month: usize,
    count: usize,
    rng: &mut SeededRng,
) -> Vec<Request<'a>> {
    let first_day = FIRST_DAY + MONTH_DAYS[..month].iter().sum::<u64>();
    let activity = |day: u64| (day, (60 + rng.below(41)) / if (day + 3) % 7 < 5 { 1 } else { 4 });
    let days: Vec<_> = (first_day..first_day + MONTH_DAYS[month]).map(activity).collect();
    let mut requests = Vec::new();
    while requests.len() < count {
        let ((day, percent), time_ms) = (days[rng.below(days.len() as u64) as usize], rng.below(DAY_MS));
        if rng.below(100) < percent && ((8..18).contains(&(time_ms / HOUR_MS)) || rng.sample_percent(10)) {
            requests.push(Request {
                at_ms: day * DAY_MS + time_ms,
                node: rng.below(NODES) as usize,
                example: &prompts[rng.below(prompts.len() as u64) as usize],
                output_tokens: 1 + rng.below(OUTPUT_TOKENS_MAX),
            });
        }
    }
    requests.sort_by_key(|request| request.at_ms);
    requests
}

/// The provider bills each request when it is sent, whatever the wallets and the ledger count.
fn run(router: &Router, requests: &[Request<'_>], second_floor: f64) -> Result<Month> {
    let costs =
        requests.iter().map(|it| it.cost(choose(router, &it.example.prompt, FLOOR), it.output_tokens));
    let limit = costs.map(|cost| cost.money.get()).sum::<u64>() * 2 / 3;
    let mut cluster = BudgetCluster::new(Amount::new(limit), requests[0].at_ms)?;
    let mut in_flight = VecDeque::<(u64, Reservation, Cost)>::new();
    let (mut served, mut bill, mut score, mut strong_score) = (0.0, 0, 0.0, 0.0);
    for request @ Request { at_ms, node, example, output_tokens } in requests {
        for (_, reservation, cost) in
            in_flight.drain(..in_flight.partition_point(|(end_ms, ..)| end_ms <= at_ms))
        {
            let _no_overrun = reservation.settle(&cost);
        }
        let target = choose(router, &example.prompt, paced_floor(FLOOR, second_floor, cluster.pressure()?));
        let [bound, cost] = [OUTPUT_TOKENS_MAX, *output_tokens].map(|tokens| request.cost(target, tokens));
        let Some(reservation) = cluster.reserve(*node, bound, *at_ms)? else { continue };
        in_flight.push_back((at_ms + RESPONSE_MS, reservation, cost));
        (served, bill) = (served + 1.0, bill + cost.money.get());
        score += example.scores[target].get();
        strong_score += example.scores[STRONG].get();
    }
    ensure!(bill <= limit, "G1: {bill} billed of {limit}");
    Ok(Month {
        served: 100.0 * served / requests.len() as f64,
        billed: 100.0 * bill as f64 / limit as f64,
        quality: 100.0 * score / strong_score,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::generated_examples::generate;
    use crate::two_targets::{NAMES, parse};

    /// February ends with a weekend, and April with five working days.
    #[test]
    fn pacing_serves_a_month_that_its_budget_would_not_cover() {
        check(&parse(&generate(5_000, NAMES)).unwrap(), 1..4, 3_000).unwrap();
    }
}
