//! What the ledger says in the end, against what providers billed: conservation (I5, I6) and what crashes cost (G4).

use super::client_request::Sent;
use super::fault_intervals::Struck;
use super::indexed_history::{Case, Limited, QUIET};
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::{Books, Unit};
use crate::history::operations::Outcome;
use std::collections::BTreeSet;

/// A watermark covers at least so many requests beyond those in flight or in line.
const MARKED_REQUESTS: u64 = 4;
/// One that was reached within 50 ms is followed by one that covers twice as much. Clients see their requests begin a little earlier.
const SHORT: u64 = 100 * MILLISECOND;

/// I5 and I6: in the end the ledger's books agree with the bills.
pub(super) fn conservation(case: &Case<'_>) -> Option<Finding> {
    let mut nonsense =
        case.budgets.iter().filter_map(|(name, budget)| Some((name, budget.nonsense.first()?)));
    if let Some((name, place)) = nonsense.next() {
        let what = format!("I5: what the ledger said of {name} can be no books");
        return Some(Finding::invalid(Check::Conservation, what, vec![*place]));
    }
    for (name, budget) in &case.budgets {
        let Some((read, books)) = budget.last_books() else { continue };
        if let Some(fault) = excuses(case, name, budget, books) {
            return Some(Finding::invalid(
                Check::Conservation,
                format!("I5: {name}: {fault}"),
                vec![read.place],
            ));
        }
    }
    let mut n_budgets = 0_u64;
    let mut unseen = Vec::new();
    for (name, budget) in case.budgets.iter().filter(|(_, budget)| budget.counts_for_ever()) {
        let Some((read, books)) = budget.last_books() else {
            unseen.push(format!("nobody asked for the books of {name} in the end"));
            continue;
        };
        if budget.final_books().is_none() {
            unseen.push(format!("{name} was still in use when its books were read"));
            continue;
        }
        if let Some(fault) = balance(budget, books)
            .or_else(|| lost_change(budget))
            .or_else(|| hidden_overrun(case, name, budget, books))
            .or_else(|| agreement(case, name, budget, books))
            .or_else(|| parts(case, name, books))
        {
            let what = format!("I5: {name}: {fault}");
            return Some(Finding::invalid(Check::Conservation, what, vec![read.place]));
        }
        n_budgets += 1;
    }
    match (unseen.first(), n_budgets) {
        (Some(unseen), _) => Some(Finding::unknown(Check::Conservation, unseen.clone())),
        (None, 0) => None,
        (None, _) => {
            let what = format!("the books of {n_budgets} budgets agree with the bills");
            Some(Finding::valid(Check::Conservation, what))
        }
    }
}

/// Other checks believe what the ledger calls overrun, so it must have come from a provider. Overspend is of keys that are `open`, and no history has one.
fn excuses(case: &Case<'_>, name: &str, budget: &Limited, books: &Books) -> Option<String> {
    let told_beyond = |(sent, need): (&Sent, u64)| {
        let met = case.faults.iter().filter(|fault| fault.touches(sent.call.began, sent.call.ended()));
        let lie = met.map(Struck::tokens_claimed).max().unwrap_or_default();
        sent.bills.iter().map(|bill| bill.tokens.max(lie).saturating_sub(need)).sum::<u64>()
    };
    let most =
        if budget.spec.unit == Unit::Tokens { case.limited_by(name).map(told_beyond).sum() } else { 0 };
    if books.overrun > most {
        return Some(format!("{} are called overrun, and providers can have told of {most}", books.overrun));
    }
    (books.overspend > 0).then(|| format!("{} were spent without a grant", books.overspend))
}

/// Every unit is in one place, and there are more of them than the limit only after it was changed or overrun.
fn balance(budget: &Limited, books: &Books) -> Option<String> {
    let places = books.used + books.granted + books.overrun + books.overspend + books.free;
    let can_exceed = books.free == 0 && (books.excess <= books.overrun || !budget.limits.is_constant());
    let limit = books.limit + if can_exceed { books.excess } else { 0 };
    (places != limit).then(|| format!("{places} are spent, granted or free, of a limit of {limit}"))
}

/// G1: what is billed beyond a bound is in the books, once its client has its answer or its node has had time to tell of it; and if that one's disk stays.
fn hidden_overrun(case: &Case<'_>, name: &str, budget: &Limited, books: &Books) -> Option<String> {
    let is_kept = |sent: &Sent| {
        let is_lost = case.faults.iter().any(|fault| fault.leaves_doubt() && fault.troubles(sent));
        // A node reads on when its client has left.
        let finished = sent.bills.last().filter(|bill| bill.outcome == "finished").and_then(|bill| bill.to);
        let known = sent.call.done().map(|_| sent.call.ended()).or(finished.map(|to| to + QUIET));
        known.is_some_and(|known| !case.is_troubled(sent, known)) && !is_lost
    };
    let unit = budget.spec.unit;
    let kept = case.limited_by(name).filter(|(sent, _)| is_kept(sent));
    let beyond: u64 = kept.map(|(sent, need)| sent.billed(unit, u64::MAX) - sent.billed(unit, need)).sum();
    (books.overrun < beyond).then(|| {
        format!("{beyond} were billed beyond their bounds, and {} are called overrun", books.overrun)
    })
}

/// Whoever reads a budget finds the limit that was set last.
fn lost_change(budget: &Limited) -> Option<String> {
    let reads = budget.books.iter().filter_map(|read| Some((read, read.done()?.limit)));
    let mut lost = reads.filter(|(read, limit)| !budget.limits.may_be(*limit, read.began, read.ended()));
    lost.next().map(|(_, limit)| format!("its limit is {limit}, which nobody had set then"))
}

/// What is spent is what was billed, but for crashes, and for attempts whose usage nobody told.
fn agreement(case: &Case<'_>, name: &str, budget: &Limited, books: &Books) -> Option<String> {
    let unit = budget.spec.unit;
    let billed: u64 = case.limited_by(name).map(|(sent, need)| sent.billed(unit, need)).sum();
    // What was billed beyond its bounds stands in an account of its own: neither makes up for what is missing in the other.
    let within = books.used + books.overspend;
    if within + books.in_doubt < billed {
        return Some(format!("{billed} were billed, and {within} are counted as spent"));
    }
    let spent = within + books.overrun;
    let assumed: u64 =
        case.limited_by(name).map(|(sent, need)| assumed(case, sent, sent.billed(unit, need), need)).sum();
    let most = billed + books.crash_charged + books.overrun + assumed;
    (spent > most).then(|| {
        format!("{spent} are counted as spent, and no more than {most} can be: {billed} were billed, {} charged for crashes", books.crash_charged)
    })
}

/// What may have been charged of a request beyond its bills: all it reserved for each attempt whose end its node did not see.
fn assumed(case: &Case<'_>, sent: &Sent, billed: u64, need: u64) -> u64 {
    let status = sent.call.refused().and_then(|answer| answer.status);
    let is_clean = match (&sent.call.outcome, sent.bills.len()) {
        // There was no connection, or its node says that nothing was sent.
        (Outcome::Refused(_), 0) if status.is_none_or(|status| status == 503) => true,
        // An attempt may have failed before the one that is on the bill, or before it was refused.
        (Outcome::Done(_), 1) | (Outcome::Refused(_), 0) => !case.is_troubled(sent, sent.call.ended()),
        (Outcome::Done(_) | Outcome::Refused(_) | Outcome::Unclear, _) => false,
    };
    if is_clean { 0 } else { (need * case.expectations.attempts_max).saturating_sub(billed) }
}

/// Every request of a whole is one of its parts', too.
fn parts(case: &Case<'_>, whole: &str, books: &Books) -> Option<String> {
    let parts = case.budgets.values().filter(|budget| budget.spec.part_of.as_deref() == Some(whole));
    let parts: Vec<&Books> = parts.filter_map(|part| Some(part.last_books()?.1)).collect();
    let spent = |books: &Books| books.used + books.overrun + books.overspend;
    let sum: u64 = parts.iter().map(|books| spent(books)).sum();
    // Each budget has watermarks of its own: what was charged for a crash can differ by all of it.
    let doubt = |books: &Books| books.crash_charged + books.in_doubt;
    let slack = doubt(books) + parts.iter().map(|books| doubt(books)).sum::<u64>();
    (!parts.is_empty() && sum.abs_diff(spent(books)) > slack)
        .then(|| format!("{} are spent of it, and {sum} of its parts", spent(books)))
}

/// G4: a crash makes unusable at most what lay between settlements and watermarks, and leaves nothing in doubt if the disk comes back.
pub(super) fn crash_loss(case: &Case<'_>) -> Option<Finding> {
    let known = case.budgets.iter().filter(|(_, budget)| budget.counts_for_ever());
    let known: Vec<_> = known.filter_map(|(name, budget)| Some((name, budget.last_books()?))).collect();
    let mut worst = 0;
    for (name, (read, books)) in &known {
        let invalid = |what| Some(Finding::invalid(Check::CrashLoss, what, vec![read.place]));
        if books.in_doubt > case.in_doubt_by(books) {
            return invalid(format!(
                "G4: {} of {name} are in doubt, and every disk came back",
                books.in_doubt
            ));
        }
        let bound =
            case.faults.iter().filter(|fault| fault.kills()).map(|fault| marked(case, name, fault)).sum();
        if books.crash_charged > bound {
            let charged = books.crash_charged;
            return invalid(format!(
                "G4: {charged} of {name} were charged for crashes, which can have cost {bound}"
            ));
        }
        worst = worst.max(books.crash_charged);
    }
    let crashes = case.faults.iter().filter(|fault| fault.kills()).count();
    let finding = match (known.is_empty(), crashes) {
        (true, _) => return None,
        (false, 0) => {
            Finding::unknown(Check::CrashLoss, "nothing crashed, and nothing was charged for it".to_owned())
        }
        (false, _) => {
            let what = format!("{crashes} crashes cost {} budgets no more than {worst} each", known.len());
            Finding::valid(Check::CrashLoss, what)
        }
    };
    Some(finding.measured("crash_charged", worst as f64))
}

/// The most that can lie below the watermarks of the nodes that a crash strikes, unspent.
fn marked(case: &Case<'_>, budget: &str, crash: &Struck) -> u64 {
    let nodes: BTreeSet<&str> = case.requests.iter().filter_map(|sent| sent.call.node.as_deref()).collect();
    let struck = nodes.into_iter().filter(|node| crash.strikes(node));
    let of_node = |node: &str| {
        // One whose disk fails goes on until it notices.
        let died = if crash.surely_ends_processes() { crash.made.1 } else { crash.healed.1 };
        let lived = case.lived_since(node, crash)..=died;
        let sent = case.limited_by(budget).filter(|(sent, _)| sent.call.node.as_deref() == Some(node));
        let sent: Vec<(&Sent, u64)> = sent.filter(|(sent, _)| lived.contains(&sent.call.began)).collect();
        let largest = sent.iter().map(|(_, need)| *need).max().unwrap_or_default();
        // When the last one was written, so much was in flight or in line; what was raised before lay no further.
        let held = sent.iter().map(|(sent, need)| (sent.call.began, case.settled(sent), *need));
        let open = open_at_once(&held.collect::<Vec<_>>());
        open + (MARKED_REQUESTS * largest).max(2 * (busiest(&sent) + open))
    };
    struck.map(of_node).sum()
}

/// What requests needed that held something at one instant, at most: from when each did, until when, and how much.
fn open_at_once(held: &[(u64, u64, u64)]) -> u64 {
    let at = |instant: u64| held.iter().filter(move |(from, to, _)| *from <= instant && instant <= *to);
    held.iter().map(|(latest, ..)| at(*latest).map(|(.., need)| need).sum()).max().unwrap_or_default()
}

/// What requests that began within one short span needed, at most.
fn busiest(sent: &[(&Sent, u64)]) -> u64 {
    let mut first = 0;
    let (mut sum, mut most) = (0, 0);
    for (latest, need) in sent {
        sum += need;
        while sent[first].0.call.began + SHORT < latest.call.began {
            sum -= sent[first].1;
            first += 1;
        }
        most = most.max(sum);
    }
    most
}

#[cfg(test)]
mod tests;
