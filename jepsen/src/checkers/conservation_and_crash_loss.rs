//! Compares the ledger's final balances with the provider's bill: conservation (I5, I6) and crash loss (G4).

use super::fault_intervals::FaultInterval;
use super::indexed_history::{BudgetHistory, IndexedHistory, QUIET};
use super::request_joined_with_bill::ClientRequest;
use super::{Check, Finding, MILLISECOND};
use crate::history::event_payload_types::{Balance, Unit};
use crate::history::pair_invocations_with_completions::Outcome;
use crate::prices;
use std::collections::BTreeSet;

/// The fewest requests that a watermark covers beyond those in flight or queued.
const WATERMARK_REQUESTS: u64 = 4;
/// The length of a burst. A watermark that is reached within 50 ms is followed by one that covers twice as
/// much. This value is longer because clients record a request slightly before the node receives it.
const BURST: u64 = 100 * MILLISECOND;

/// Checks that the ledger's final balances agree with the bills (I5, I6).
pub(super) fn conservation(run: &IndexedHistory<'_>) -> Option<Finding> {
    let mut malformed =
        run.budgets.iter().filter_map(|(name, budget)| Some((name, budget.malformed.first()?)));
    if let Some((name, index)) = malformed.next() {
        let text = format!("I5: the balance of {name} is malformed");
        return Some(Finding::invalid(Check::Conservation, text, vec![*index]));
    }
    let invalid = |name: &str, fault: &str, index| {
        Finding::invalid(Check::Conservation, format!("I5: {name}: {fault}"), vec![index])
    };
    for (name, budget) in &run.budgets {
        let Some((read, balance)) = budget.last_balance() else { continue };
        if let Some(fault) = unexplained_excess(run, name, balance) {
            return Some(invalid(name, &fault, read.index));
        }
    }
    let mut n_budgets = 0_u64;
    let mut unseen = Vec::new();
    for (name, budget) in run.budgets.iter().filter(|(_, budget)| budget.is_lifetime()) {
        let Some((read, balance)) = budget.last_balance() else {
            unseen.push(format!("the balance of {name} was never read"));
            continue;
        };
        if budget.final_balance().is_none() {
            unseen.push(format!("{name} was still in use at its last read"));
            continue;
        }
        if let Some(fault) = imbalance(budget, balance)
            .or_else(|| lost_change(budget))
            .or_else(|| hidden_overrun(run, name, balance))
            .or_else(|| bill_mismatch(run, name, balance))
            .or_else(|| children_mismatch(run, name, balance))
        {
            return Some(invalid(name, &fault, read.index));
        }
        n_budgets += 1;
    }
    match (unseen.first(), n_budgets) {
        (Some(unseen), _) => Some(Finding::unknown(Check::Conservation, unseen.clone())),
        (None, 0) => None,
        (None, _) => {
            let text = format!("{n_budgets} budgets match the bills");
            Some(Finding::valid(Check::Conservation, text))
        }
    }
}

/// Reports overrun that the provider cannot have caused, and any overspend.
///
/// Other checkers trust the ledger's overrun, so it must be verified here. Only `open` keys can overspend,
/// and no workload uses one.
fn unexplained_excess(run: &IndexedHistory<'_>, name: &str, balance: &Balance) -> Option<String> {
    let unit = run.budgets[name].spec.unit;
    let per_token = if unit == Unit::Usd { prices::OUTPUT_TOKEN } else { 1 };
    let reported_beyond = |(request, need): (&ClientRequest, u64)| {
        let met = run.faults.iter().filter(|fault| fault.overlaps(request.op.began, request.op.ended()));
        let claimed = met.map(FaultInterval::tokens_claimed).max().unwrap_or_default();
        request
            .bills
            .iter()
            .map(|bill| bill.amount(unit).max(claimed * per_token).saturating_sub(need))
            .sum::<u64>()
    };
    let most = match unit {
        Unit::Tokens | Unit::Usd => run.limited_by(name).map(reported_beyond).sum(),
        Unit::Requests | Unit::Permits => 0,
    };
    if balance.overrun > most {
        return Some(format!(
            "{} counted as overrun, but providers reported at most {most}",
            balance.overrun
        ));
    }
    (balance.overspend > 0).then(|| format!("{} were spent without a grant", balance.overspend))
}

/// Reports accounts that do not add up to the limit. They may exceed it only after a limit change or an
/// overrun.
fn imbalance(budget: &BudgetHistory, balance: &Balance) -> Option<String> {
    let total = balance.used + balance.granted + balance.overrun + balance.overspend + balance.free;
    let can_exceed = balance.free == 0 && (balance.excess <= balance.overrun || !budget.limits.is_constant());
    let limit = balance.limit + if can_exceed { balance.excess } else { 0 };
    (total != limit).then(|| format!("{total} spent, granted or free, but the limit is {limit}"))
}

/// Reports usage that was billed beyond its reservation but is missing from the overrun (G1).
///
/// A request counts only if its client got the response or its node had time to report it. It does not count
/// if its node lost its disk or was declared dead.
fn hidden_overrun(run: &IndexedHistory<'_>, name: &str, balance: &Balance) -> Option<String> {
    let is_kept = |request: &ClientRequest| {
        let is_lost = run.faults.iter().any(|fault| fault.leaves_doubt() && fault.may_fail(request));
        // A node keeps reading the provider's response after the client has left.
        let finished =
            request.bills.last().filter(|bill| bill.outcome == "finished").and_then(|bill| bill.to);
        let known = request.op.done().map(|_| request.op.ended()).or(finished.map(|to| to + QUIET));
        known.is_some_and(|known| !run.met_fault(request, known)) && !is_lost
    };
    let unit = run.budgets[name].spec.unit;
    let kept = run.limited_by(name).filter(|(request, _)| is_kept(request));
    let beyond: u64 =
        kept.map(|(request, need)| request.billed(unit, u64::MAX) - request.billed(unit, need)).sum();
    (balance.overrun < beyond)
        .then(|| format!("{beyond} billed beyond reservations, but overrun is {}", balance.overrun))
}

/// Reports a read that returned a limit that was not in force at the time.
fn lost_change(budget: &BudgetHistory) -> Option<String> {
    let reads = budget.reads.iter().filter_map(|read| Some((read, read.done()?.limit)));
    let mut lost = reads.filter(|(read, limit)| !budget.limits.may_be(*limit, read.began, read.ended()));
    lost.next().map(|(_, limit)| format!("its limit is {limit}, which was not in force then"))
}

/// Reports a difference between spent and billed that neither crashes nor attempts with unknown usage
/// explain.
fn bill_mismatch(run: &IndexedHistory<'_>, name: &str, balance: &Balance) -> Option<String> {
    let unit = run.budgets[name].spec.unit;
    let billed: u64 = run.limited_by(name).map(|(request, need)| request.billed(unit, need)).sum();
    // Usage beyond a reservation has its own account, so overrun cannot make up for a missing charge.
    let within = balance.used + balance.overspend;
    if within + balance.in_doubt < billed {
        return Some(format!("{billed} billed, but only {within} spent"));
    }
    let spent = within + balance.overrun;
    let assumed: u64 = run
        .limited_by(name)
        .map(|(request, need)| assumed(run, request, request.billed(unit, need), need))
        .sum();
    let most = billed + balance.crash_charged + balance.overrun + assumed;
    (spent > most).then(|| {
        format!(
            "{spent} spent, at most {most} explained ({billed} billed, {} crash loss)",
            balance.crash_charged
        )
    })
}

/// Returns the most that a request may have been charged beyond its bills. A node charges the full
/// reservation for each attempt whose end it did not see.
fn assumed(run: &IndexedHistory<'_>, request: &ClientRequest, billed: u64, need: u64) -> u64 {
    let status = request.op.failure().and_then(|response| response.status);
    let is_clean = match (&request.op.outcome, request.bills.len()) {
        // The client could not connect, or the node says that it sent nothing.
        (Outcome::Failed(_), 0) if status.is_none_or(|status| status == 503) => true,
        // During a fault, an attempt may have failed before the billed one or before the rejection.
        (Outcome::Done(_), 1) | (Outcome::Failed(_), 0) => !run.met_fault(request, request.op.ended()),
        (Outcome::Done(_) | Outcome::Failed(_) | Outcome::Unknown, _) => false,
    };
    if is_clean { 0 } else { (need * run.expectations.attempts_max).saturating_sub(billed) }
}

/// Reports a parent budget whose spend is not the sum of its children's. Every request of the parent belongs
/// to one child.
fn children_mismatch(run: &IndexedHistory<'_>, parent: &str, balance: &Balance) -> Option<String> {
    let children = run.budgets.values().filter(|budget| budget.spec.part_of.as_deref() == Some(parent));
    let children: Vec<&Balance> = children.filter_map(|part| Some(part.last_balance()?.1)).collect();
    let spent = |balance: &Balance| balance.used + balance.overrun + balance.overspend;
    let sum: u64 = children.iter().map(|balance| spent(balance)).sum();
    // Each budget has its own watermarks, so their crash charges can differ by their full amounts.
    let doubt = |balance: &Balance| balance.crash_charged + balance.in_doubt;
    let slack = doubt(balance) + children.iter().map(|balance| doubt(balance)).sum::<u64>();
    (!children.is_empty() && sum.abs_diff(spent(balance)) > slack)
        .then(|| format!("{} spent, but its children spent {sum}", spent(balance)))
}

/// Checks that crashes cost at most the gap between settlements and watermarks, and leave nothing in doubt if
/// the disk returns (G4).
pub(super) fn crash_loss(run: &IndexedHistory<'_>) -> Option<Finding> {
    let known = run.budgets.iter().filter(|(_, budget)| budget.is_lifetime());
    let known: Vec<_> = known.filter_map(|(name, budget)| Some((name, budget.last_balance()?))).collect();
    let mut worst = 0;
    for (name, (read, balance)) in &known {
        let invalid = |text| Some(Finding::invalid(Check::CrashLoss, text, vec![read.index]));
        if balance.in_doubt > run.in_doubt_by(balance) {
            return invalid(format!("G4: {} of {name} in doubt, but every disk came back", balance.in_doubt));
        }
        let bound = run
            .faults
            .iter()
            .filter(|fault| fault.may_kill())
            .map(|fault| watermark_gap(run, name, fault))
            .sum();
        if balance.crash_charged > bound {
            let charged = balance.crash_charged;
            return invalid(format!("G4: {charged} of {name} charged for crashes; the bound is {bound}"));
        }
        worst = worst.max(balance.crash_charged);
    }
    let crashes = run.faults.iter().filter(|fault| fault.may_kill()).count();
    let finding = match (known.is_empty(), crashes) {
        (true, _) => return None,
        (false, 0) => Finding::unknown(Check::CrashLoss, "no crash and no crash loss".to_owned()),
        (false, _) => {
            let text = format!("{crashes} crashes cost {} budgets at most {worst} each", known.len());
            Finding::valid(Check::CrashLoss, text)
        }
    };
    Some(finding.measured("crash_charged", worst as f64))
}

/// Returns the largest unspent amount that can lie below the watermarks of the nodes that `crash` targets.
fn watermark_gap(run: &IndexedHistory<'_>, budget: &str, crash: &FaultInterval) -> u64 {
    let nodes: BTreeSet<&str> =
        run.requests.iter().filter_map(|request| request.op.node.as_deref()).collect();
    let targeted = nodes.into_iter().filter(|node| crash.targets(node));
    let of_node = |node: &str| {
        // A process whose disk fails keeps running until it notices.
        let died = if crash.surely_ends_processes() { crash.injected.1 } else { crash.healed.1 };
        let lived = run.started_since(node, crash)..=died;
        let request = run.limited_by(budget).filter(|(request, _)| request.op.node.as_deref() == Some(node));
        let request: Vec<(&ClientRequest, u64)> =
            request.filter(|(request, _)| lived.contains(&request.op.began)).collect();
        let largest = request.iter().map(|(_, need)| *need).max().unwrap_or_default();
        // At most this much was in flight or queued when the last watermark was written. No earlier watermark
        // lay higher.
        let held = request.iter().map(|(request, need)| (request.op.began, run.settled(request), *need));
        let open = open_at_once(&held.collect::<Vec<_>>());
        open + (WATERMARK_REQUESTS * largest).max(2 * (busiest(&request) + open))
    };
    targeted.map(of_node).sum()
}

/// Returns the largest total reservation at any instant. Each entry is a start, an end and an amount.
fn open_at_once(held: &[(u64, u64, u64)]) -> u64 {
    let at = |instant: u64| held.iter().filter(move |(from, to, _)| *from <= instant && instant <= *to);
    held.iter().map(|(latest, ..)| at(*latest).map(|(.., need)| need).sum()).max().unwrap_or_default()
}

/// Returns the largest total need of the requests that began within one [`BURST`].
fn busiest(request: &[(&ClientRequest, u64)]) -> u64 {
    let mut first = 0;
    let (mut sum, mut most) = (0, 0);
    for (latest, need) in request {
        sum += need;
        while request[first].0.op.began + BURST < latest.op.began {
            sum -= request[first].1;
            first += 1;
        }
        most = most.max(sum);
    }
    most
}

#[cfg(test)]
mod tests;
