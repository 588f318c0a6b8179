//! The `x-quorate-*` headers that describe how a request was served. Operators can turn them off.

use super::rate_limit;
use crate::node_context::NodeContext;
use crate::request::Exchange;
use http::{HeaderMap, HeaderName, HeaderValue};
use quorate_catalog::ModelSpec;
use quorate_domain::{Amount, NanoUsd, Unit};
use quorate_wallet::Charge;
use std::fmt::Display;
use std::io::{Cursor, Write as _};

const PROVIDER: HeaderName = HeaderName::from_static("x-quorate-provider");
const MODEL: HeaderName = HeaderName::from_static("x-quorate-model");
const ATTEMPTS: HeaderName = HeaderName::from_static("x-quorate-attempts");
const COST_USD: HeaderName = HeaderName::from_static("x-quorate-cost-usd");
const PROMPT_CACHE: HeaderName = HeaderName::from_static("x-quorate-prompt-cache");
const OVERHEAD_US: HeaderName = HeaderName::from_static("x-quorate-overhead-us");
const REMAINING_TOKENS: HeaderName = HeaderName::from_static("x-quorate-remaining-tokens");
const REMAINING_USD: HeaderName = HeaderName::from_static("x-quorate-remaining-usd");

/// Names the target that responded.
pub(crate) fn add_target(headers: &mut HeaderMap, model: &ModelSpec) {
    for (header, name) in [(PROVIDER, &model.provider), (MODEL, &model.name)] {
        // A name may have characters that a header cannot carry.
        if let Ok(value) = HeaderValue::from_bytes(name.as_str().as_bytes()) {
            headers.insert(header, value);
        }
    }
}

/// Adds what this node can still spend of the tightest token and money budgets.
pub(crate) fn add_remaining(headers: &mut HeaderMap, node: &NodeContext, budgets: &[Charge]) {
    if let Some(left) = remaining(node, budgets, Unit::Tokens) {
        headers.insert(REMAINING_TOKENS, number(left.get()));
    }
    if let Some(left) = remaining(node, budgets, Unit::NanoUsd) {
        headers.insert(REMAINING_USD, number(NanoUsd::new(left.get())));
    }
}

/// Adds the number of attempts and the gateway's overhead so far.
pub(crate) fn add_progress(headers: &mut HeaderMap, exchange: &Exchange) {
    headers.insert(ATTEMPTS, number(exchange.attempts.len()));
    headers.insert(
        OVERHEAD_US,
        number(u64::try_from(exchange.stopwatch.overhead().as_micros()).unwrap_or(u64::MAX)),
    );
}

/// Adds the cost and the use of the provider's prompt cache. A stream's headers are sent before either is
/// known.
pub(crate) fn add_usage(headers: &mut HeaderMap, exchange: &Exchange) {
    headers.insert(COST_USD, number(exchange.charged.total().money));
    let Some(usage) = &exchange.usage else { return };
    let status = match (usage.cached_total().get(), usage.written.get()) {
        (0, 0) => "miss",
        (0, _) => "write",
        _ => "hit",
    };
    headers.insert(PROMPT_CACHE, HeaderValue::from_static(status));
}

fn remaining(node: &NodeContext, budgets: &[Charge], unit: Unit) -> Option<Amount> {
    let mut of_unit = budgets.iter().filter(|charge| charge.unit == unit).peekable();
    of_unit.peek()?;
    let wallet = node.funds.wallet()?;
    let ledger = node.ledger();
    of_unit.filter_map(|charge| rate_limit::remaining(*charge, &ledger, &wallet)).min()
}

/// Allocates once, where `HeaderValue::from` and `to_string` allocate twice or more.
fn number(value: impl Display) -> HeaderValue {
    let mut text = Cursor::new([0; 32]);
    write!(text, "{value}").expect("a 64-bit number has at most 20 digits");
    HeaderValue::from_bytes(&text.get_ref()[..text.position() as usize])
        .expect("digits and a point are legal in a header")
}
