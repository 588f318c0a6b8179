//! Reads what a model's recent calls have cost, and prices their tokens at another model.

use crate::responses::CostComparison;
use quorate_catalog::{BillableUsage, ModelSpec, Prices, TokenClass};
use quorate_domain::{LogTime, NanoUsd, Tokens};
use quorate_records::{Amounts, ClusterRecords, Field, Filter, SpendQuery, Text, TimeRange};
use std::time::Duration;

const DAYS: u64 = 30;
const TIMEOUT: Duration = Duration::from_secs(5);
/// A warning says so if tokens explain the recorded cost less closely than to one part in this many.
const TOLERANCE: u64 = 20;

/// Returns the comparison, and adds a warning for each of its limits.
pub(super) async fn compare(
    records: &ClusterRecords,
    (old, new): (&ModelSpec, &ModelSpec),
    now: LogTime,
    warnings: &mut Vec<String>,
) -> CostComparison {
    let from = LogTime::from_millis(now.millis().saturating_sub(DAYS * 86_400_000));
    let mut query = SpendQuery {
        filter: Filter(vec![(Field::Model, vec![Text::from(&old.name)])]),
        range: TimeRange { from, to: now },
        group_by: vec![Field::Operation],
        interval: None,
        starts: Vec::new(),
    };
    // Only a query with an hourly interval can fail.
    _ = query.round_range(now);
    let report = records.report(&query, TIMEOUT).await;
    warnings.extend(report.missing.iter().map(|it| format!("the costs lack the calls of node {}", it.node)));
    let total = report.value.total;
    if report.value.into_rows().iter().any(|row| row.values[0].as_deref() == Some("embeddings")) {
        warnings
            .push("embeddings of two models cannot be compared: stored ones must be made again".to_owned());
    }
    let cost = total.usage.cost_nano_usd;
    let is_by_tokens = |model: &ModelSpec| !model.is_wildcard() && !model.price.is_by_units_only();
    let new_cost = (is_by_tokens(old) && is_by_tokens(new)).then(|| {
        let standard = cost_at(&old.price, &total);
        if standard.get().abs_diff(cost) > cost / TOLERANCE {
            warnings.push(format!(
                "the estimate leaves out batches, service tiers, tool fees and earlier prices: without them, \
                 {} would have cost ${standard}",
                old.name
            ));
        }
        cost_at(&new.price, &total)
    });
    CostComparison {
        days: DAYS,
        requests: total.requests,
        input_tokens: total.usage.tokens.input_tokens,
        output_tokens: total.usage.tokens.output_tokens,
        cost_usd: NanoUsd::new(cost).to_string(),
        new_cost_usd: new_cost.map(|cost| cost.to_string()),
    }
}

/// Prices the reported tokens, in the context tier of the average prompt. A charge without usage stays as it is.
fn cost_at(price: &Prices, amounts: &Amounts) -> NanoUsd {
    let (tokens, served) = (&amounts.usage.tokens, amounts.requests.saturating_sub(amounts.errors));
    let inputs = [
        (TokenClass::CachedInput, tokens.cached_input_tokens),
        (TokenClass::CacheWrite, tokens.cache_write_tokens),
        (TokenClass::AudioInput, tokens.audio_input_tokens),
        (TokenClass::ImageInput, tokens.image_input_tokens),
        (TokenClass::Input, u64::MAX),
    ];
    let outputs = [
        (TokenClass::Reasoning, tokens.reasoning_tokens),
        (TokenClass::AudioOutput, tokens.audio_output_tokens),
        (TokenClass::ImageOutput, tokens.image_output_tokens),
        (TokenClass::Output, u64::MAX),
    ];
    let mut usage = BillableUsage::default();
    // Each whole includes its classes, and its last class takes the rest.
    for (mut left, classes) in [(tokens.input_tokens, &inputs[..]), (tokens.output_tokens, &outputs[..])] {
        for &(class, count) in classes {
            usage = usage.with(class, Tokens::new(count.min(left)));
            left = left.saturating_sub(count);
        }
    }
    usage.prompt = Tokens::new(tokens.input_tokens / served.max(1));
    let fee = price.cost(&BillableUsage::default()).money.get();
    let of_tokens = Prices { per_request: None, ..*price }.cost(&usage).money;
    of_tokens.saturating_add(NanoUsd::new(
        fee.saturating_mul(served).saturating_add(amounts.usage.assumed_nano_usd),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_class_of_tokens_has_its_rate_and_each_request_its_fee() {
        let price = json!({ "input": "2", "cached_input": "1", "output": "10", "per_request": "0.5" });
        let amounts = json!({ "requests": 5, "errors": 1, "input_tokens": 3_000_000, "cached_input_tokens": 1_000_000,
            "output_tokens": 1_000_000, "reasoning_tokens": 400_000 });
        let cost =
            cost_at(&serde_json::from_value(price).unwrap(), &serde_json::from_value(amounts).unwrap());
        assert_eq!(cost, NanoUsd::new((4 + 1 + 10 + 2) * 1_000_000_000));
    }
}
