//! What the ledger says in the end, against what providers billed: conservation (I5, I6) and what crashes cost (G4).

use super::client_request::ClientRequest;
use super::fault_intervals::FaultInterval;
use super::indexed_history::{BudgetHistory, IndexedHistory, QUIET};
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::{Balance, Unit};
use crate::history::operations::Outcome;
use std::collections::BTreeSet;

/// A watermark covers at least so many requests beyond those in flight or in line.
const WATERMARK_REQUESTS: u64 = 4;
/// One that was reached within 50 ms is followed by one that covers twice as much. Clients see their requests begin a little earlier.
const BURST: u64 = 100 * MILLISECOND;

/// I5 and I6: in the end the ledger's books agree with the bills.
pub(super) fn conservation(run: &IndexedHistory<'_>) -> Option<Finding> {
    let mut malformed =
        run.budgets.iter().filter_map(|(name, budget)| Some((name, budget.malformed.first()?)));
    if let Some((name, index)) = malformed.next() {
        let text = format!("I5: the balance of {name} is malformed");
        return Some(Finding::invalid(Check::Conservation, text, vec![*index]));
    }
    for (name, budget) in &run.budgets {
        let Some((read, balance)) = budget.last_balance() else { continue };
        if let Some(fault) = unexplained_excess(run, name, budget, balance) {
            return Some(Finding::invalid(
                Check::Conservation,
                format!("I5: {name}: {fault}"),
                vec![read.index],
            ));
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
            .or_else(|| hidden_overrun(run, name, budget, balance))
            .or_else(|| bill_mismatch(run, name, budget, balance))
            .or_else(|| children_mismatch(run, name, balance))
        {
            let text = format!("I5: {name}: {fault}");
            return Some(Finding::invalid(Check::Conservation, text, vec![read.index]));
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

/// Other checks believe what the ledger calls overrun, so it must have come from a provider. Overspend is of keys that are `open`, and no history has one.
fn unexplained_excess(
    run: &IndexedHistory<'_>,
    name: &str,
    budget: &BudgetHistory,
    balance: &Balance,
) -> Option<String> {
    let reported_beyond = |(request, need): (&ClientRequest, u64)| {
        let met = run.faults.iter().filter(|fault| fault.overlaps(request.op.began, request.op.ended()));
        let claimed = met.map(FaultInterval::tokens_claimed).max().unwrap_or_default();
        request.bills.iter().map(|bill| bill.tokens.max(claimed).saturating_sub(need)).sum::<u64>()
    };
    let most =
        if budget.spec.unit == Unit::Tokens { run.limited_by(name).map(reported_beyond).sum() } else { 0 };
    if balance.overrun > most {
        return Some(format!(
            "{} counted as overrun, but providers reported at most {most}",
            balance.overrun
        ));
    }
    (balance.overspend > 0).then(|| format!("{} were spent without a grant", balance.overspend))
}

/// Every unit is in one place, and there are more of them than the limit only after it was changed or overrun.
fn imbalance(budget: &BudgetHistory, balance: &Balance) -> Option<String> {
    let total = balance.used + balance.granted + balance.overrun + balance.overspend + balance.free;
    let can_exceed = balance.free == 0 && (balance.excess <= balance.overrun || !budget.limits.is_constant());
    let limit = balance.limit + if can_exceed { balance.excess } else { 0 };
    (total != limit).then(|| format!("{total} spent, granted or free, but the limit is {limit}"))
}

/// G1: what is billed beyond a bound is in the books, once its client has its answer or its node has had time to tell of it; and if that one's disk stays.
fn hidden_overrun(
    run: &IndexedHistory<'_>,
    name: &str,
    budget: &BudgetHistory,
    balance: &Balance,
) -> Option<String> {
    let is_kept = |request: &ClientRequest| {
        let is_lost = run.faults.iter().any(|fault| fault.leaves_doubt() && fault.may_fail(request));
        // A node reads on when its client has left.
        let finished =
            request.bills.last().filter(|bill| bill.outcome == "finished").and_then(|bill| bill.to);
        let known = request.op.done().map(|_| request.op.ended()).or(finished.map(|to| to + QUIET));
        known.is_some_and(|known| !run.met_fault(request, known)) && !is_lost
    };
    let unit = budget.spec.unit;
    let kept = run.limited_by(name).filter(|(request, _)| is_kept(request));
    let beyond: u64 =
        kept.map(|(request, need)| request.billed(unit, u64::MAX) - request.billed(unit, need)).sum();
    (balance.overrun < beyond)
        .then(|| format!("{beyond} billed beyond reservations, but overrun is {}", balance.overrun))
}

/// Whoever reads a budget finds the limit that was set last.
fn lost_change(budget: &BudgetHistory) -> Option<String> {
    let reads = budget.reads.iter().filter_map(|read| Some((read, read.done()?.limit)));
    let mut lost = reads.filter(|(read, limit)| !budget.limits.may_be(*limit, read.began, read.ended()));
    lost.next().map(|(_, limit)| format!("its limit is {limit}, which was not in force then"))
}

/// What is spent is what was billed, but for crashes, and for attempts whose usage nobody told.
fn bill_mismatch(
    run: &IndexedHistory<'_>,
    name: &str,
    budget: &BudgetHistory,
    balance: &Balance,
) -> Option<String> {
    let unit = budget.spec.unit;
    let billed: u64 = run.limited_by(name).map(|(request, need)| request.billed(unit, need)).sum();
    // What was billed beyond its bounds stands in an account of its own: neither makes up for what is missing in the other.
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

/// What may have been charged of a request beyond its bills: all it reserved for each attempt whose end its node did not see.
fn assumed(run: &IndexedHistory<'_>, request: &ClientRequest, billed: u64, need: u64) -> u64 {
    let status = request.op.failure().and_then(|response| response.status);
    let is_clean = match (&request.op.outcome, request.bills.len()) {
        // There was no connection, or its node says that nothing was sent.
        (Outcome::Failed(_), 0) if status.is_none_or(|status| status == 503) => true,
        // An attempt may have failed before the one that is on the bill, or before it was refused.
        (Outcome::Done(_), 1) | (Outcome::Failed(_), 0) => !run.met_fault(request, request.op.ended()),
        (Outcome::Done(_) | Outcome::Failed(_) | Outcome::Unknown, _) => false,
    };
    if is_clean { 0 } else { (need * run.expectations.attempts_max).saturating_sub(billed) }
}

/// Every request of a whole is one of its parts', too.
fn children_mismatch(run: &IndexedHistory<'_>, parent: &str, balance: &Balance) -> Option<String> {
    let children = run.budgets.values().filter(|budget| budget.spec.part_of.as_deref() == Some(parent));
    let children: Vec<&Balance> = children.filter_map(|part| Some(part.last_balance()?.1)).collect();
    let spent = |balance: &Balance| balance.used + balance.overrun + balance.overspend;
    let sum: u64 = children.iter().map(|balance| spent(balance)).sum();
    // Each budget has watermarks of its own: what was charged for a crash can differ by all of it.
    let doubt = |balance: &Balance| balance.crash_charged + balance.in_doubt;
    let slack = doubt(balance) + children.iter().map(|balance| doubt(balance)).sum::<u64>();
    (!children.is_empty() && sum.abs_diff(spent(balance)) > slack)
        .then(|| format!("{} spent, but its children spent {sum}", spent(balance)))
}

/// G4: a crash makes unusable at most what lay between settlements and watermarks, and leaves nothing in doubt if the disk comes back.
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

/// The most that can lie below the watermarks of the nodes that a crash strikes, unspent.
fn watermark_gap(run: &IndexedHistory<'_>, budget: &str, crash: &FaultInterval) -> u64 {
    let nodes: BTreeSet<&str> =
        run.requests.iter().filter_map(|request| request.op.node.as_deref()).collect();
    let targeted = nodes.into_iter().filter(|node| crash.targets(node));
    let of_node = |node: &str| {
        // One whose disk fails goes on until it notices.
        let died = if crash.surely_ends_processes() { crash.injected.1 } else { crash.healed.1 };
        let lived = run.started_since(node, crash)..=died;
        let request = run.limited_by(budget).filter(|(request, _)| request.op.node.as_deref() == Some(node));
        let request: Vec<(&ClientRequest, u64)> =
            request.filter(|(request, _)| lived.contains(&request.op.began)).collect();
        let largest = request.iter().map(|(_, need)| *need).max().unwrap_or_default();
        // When the last one was written, so much was in flight or in line; what was raised before lay no further.
        let held = request.iter().map(|(request, need)| (request.op.began, run.settled(request), *need));
        let open = open_at_once(&held.collect::<Vec<_>>());
        open + (WATERMARK_REQUESTS * largest).max(2 * (busiest(&request) + open))
    };
    targeted.map(of_node).sum()
}

/// What requests needed that held something at one instant, at most: from when each did, until when, and how much.
fn open_at_once(held: &[(u64, u64, u64)]) -> u64 {
    let at = |instant: u64| held.iter().filter(move |(from, to, _)| *from <= instant && instant <= *to);
    held.iter().map(|(latest, ..)| at(*latest).map(|(.., need)| need).sum()).max().unwrap_or_default()
}

/// What requests that began within one short span needed, at most.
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
