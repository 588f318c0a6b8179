//! Names the likely causes of a difference.

use super::cells::{Cell, TOOL_FEES};
use crate::bill::Tolerance;
use crate::decimal::Decimal;
use crate::report::{BillCause, BillStatus};
use crate::statement::BillTokens;

/// Two days have the same ratio of billed to charged if they are within half a percent.
const SAME_RATIO_PERCENT: Decimal = Decimal::from_nanos(500_000_000);

/// Returns the causes of a cell that differs. `days` are all cells of its model.
pub(super) fn find(cell: &Cell, days: &[Cell], tolerance: Tolerance) -> Vec<BillCause> {
    let (charged, allowed) = (&cell.charged, cell.allowed(tolerance));
    let reported = charged.usd - charged.assumed_usd;
    let is_within_assumed = reported - allowed <= cell.billed && cell.billed < charged.usd;
    match cell.billed_tokens {
        _ if cell.model == TOOL_FEES => vec![BillCause::ToolFees],
        _ if cell.is_unknown => vec![BillCause::Bypassed, BillCause::UnknownModel],
        _ if charged.usd == Decimal::ZERO && charged.tokens.total == 0 && cell.billed > Decimal::ZERO => {
            vec![BillCause::Bypassed]
        }
        Some(tokens) if charged.tokens.total > 0 => by_tokens(cell, tokens, tolerance),
        _ if is_within_assumed => vec![BillCause::Assumed],
        None if cell.billed == Decimal::ZERO => vec![BillCause::NotBilled],
        _ if reported == Decimal::ZERO && charged.assumed_usd > Decimal::ZERO => vec![BillCause::Assumed],
        // A model that served tokens for nothing has no price.
        _ if charged.usd == Decimal::ZERO => vec![BillCause::Price],
        Some(_) | None => vec![by_other_days(cell, days)],
    }
}

/// Separates traffic from price: at the gateway's prices, the billed tokens would cost an amount between the
/// charge times the lowest and times the highest ratio of a class of tokens.
fn by_tokens(cell: &Cell, billed: BillTokens, tolerance: Tolerance) -> Vec<BillCause> {
    let (charged, allowed) = (&cell.charged, cell.allowed(tolerance));
    let (ours, reported) = (charged.tokens, charged.usd - charged.assumed_usd);
    let (volumes, priced) = if billed.input.saturating_add(billed.output) == billed.total {
        let uncached = |tokens: BillTokens| tokens.input.saturating_sub(tokens.cached_input);
        let (input, output) = ((billed.input, ours.input), (billed.output, ours.output));
        let by_cache =
            vec![(uncached(billed), uncached(ours)), (billed.cached_input, ours.cached_input), output];
        // Some bills do not say which input was cached.
        (vec![input, output], if billed.cached_input > 0 { by_cache } else { vec![input, output] })
    } else {
        (vec![(billed.total, ours.total)], vec![(billed.total, ours.total)])
    };
    let exceeds = |one: u64, other: u64| {
        Decimal::from(one) > Decimal::from(other) + Decimal::from(one).percent(tolerance.percent)
    };
    let has_more =
        volumes.iter().any(|(billed, ours)| exceeds(*billed, ours.saturating_add(charged.assumed_tokens)));
    let has_fewer = volumes.iter().any(|(billed, ours)| exceeds(*ours, *billed));
    // A class that only the vendor counted has no ratio, and so no upper bound. The tokens that only one side
    // has may be those of a batch, at half the rate.
    let costs: Vec<_> = priced
        .iter()
        .filter(|pair| **pair != (0, 0))
        .flat_map(|&(billed, ours)| [billed, billed.midpoint(ours)].map(|it| reported.scaled(it, ours)))
        .collect();
    let is_price = costs.iter().flatten().all(|cost| cell.billed < *cost - allowed)
        || costs.iter().all(|cost| cost.is_some_and(|cost| cell.billed > cost + allowed));
    let is_higher = cell.difference() > Decimal::ZERO;
    let found = [
        (is_price, BillCause::Price),
        (!is_higher && charged.assumed_usd > allowed, BillCause::Assumed),
        (has_more && (is_higher || is_price), BillCause::Bypassed),
        (has_fewer && (!is_higher || is_price), BillCause::NotBilled),
    ];
    let causes: Vec<_> = found.into_iter().filter_map(|(applies, cause)| applies.then_some(cause)).collect();
    match causes.is_empty() {
        true if charged.assumed_usd > Decimal::ZERO => vec![BillCause::Assumed],
        // The tokens agree, but the two sides put them into different classes.
        true => vec![BillCause::Price],
        false => causes,
    }
}

/// Without tokens, a ratio that repeats points to a price, and a day that agrees shows that the price is
/// right.
fn by_other_days(cell: &Cell, days: &[Cell]) -> BillCause {
    let ratio = |cell: &Cell| cell.billed.ratio(cell.charged.usd);
    let is_same =
        |(one, other): (Decimal, Decimal)| (one - other).abs() <= one.abs().percent(SAME_RATIO_PERCENT);
    let others = || days.iter().filter(|other| other.day != cell.day && other.is_final());
    let is_repeated = others().any(|other| {
        other.status == BillStatus::Differs && ratio(cell).zip(ratio(other)).is_some_and(is_same)
    });
    // A small amount is within the tolerance at any price.
    let is_price_right = others().filter_map(ratio).any(|ratio| is_same((Decimal::from(1_u64), ratio)));
    match (is_repeated, is_price_right) {
        (true, _) => BillCause::Price,
        (false, true) if cell.difference() > Decimal::ZERO => BillCause::Bypassed,
        (false, true) => BillCause::NotBilled,
        (false, false) => BillCause::Unknown,
    }
}
