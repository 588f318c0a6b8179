//! In the end, a budget's records and adjustments add up to the ledger, and agree with the providers' bills.

use super::client_request::Sent;
use super::fault_intervals::Struck;
use super::indexed_history::{Case, Limited};
use super::{Check, Finding, MILLISECOND};
use crate::history::event_values::Lines;

/// A killed process loses the records of its last 100 ms. On a busy machine, that can be longer.
const QUEUED_MAX: u64 = 2_000 * MILLISECOND;

pub(super) fn check(case: &Case<'_>) -> Option<Finding> {
    let (mut n_budgets, mut worst) = (0, 0);
    for (name, budget) in case.budgets.iter().filter(|(_, budget)| budget.counts_for_ever()) {
        let lines = budget.final_books().and_then(|books| books.lines).filter(|lines| !lines.partial);
        let Some(((read, _), lines)) = budget.last_books().zip(lines) else { continue };
        if let Some(fault) =
            sum(&lines).or_else(|| gaps(case, name, &lines)).or_else(|| bill(case, name, budget, &lines))
        {
            return Some(Finding::invalid(Check::Records, format!("{name}: {fault}"), vec![read.place]));
        }
        (n_budgets, worst) = (n_budgets + 1, worst.max(lines.unrecorded));
    }
    let what = format!("the records of {n_budgets} budgets agree with the ledger and the bills");
    (n_budgets > 0).then(|| Finding::valid(Check::Records, what).measured("unrecorded", worst as f64))
}

fn sum(lines: &Lines) -> Option<String> {
    let Lines {
        recorded, assumed, crash_charged, in_doubt, overspend, unrecorded, unreported, ledger, ..
    } = *lines;
    let added = recorded + assumed + crash_charged + in_doubt + overspend + unrecorded;
    (added != ledger + unreported)
        .then(|| format!("its lines add up to {added} less {unreported}, and the ledger has {ledger}"))
}

/// Only a crash may leave a charge without a record, or a record that the ledger knows only as an adjustment.
fn gaps(case: &Case<'_>, name: &str, lines: &Lines) -> Option<String> {
    // An operator then says what a session spent.
    if case.faults.iter().any(Struck::leaves_doubt) {
        return None;
    }
    let may_be_lost = |sent: &Sent| {
        let mut crashes = case.faults.iter().filter(|fault| fault.kills() && fault.troubles(sent));
        crashes.any(|fault| {
            let is_recent = case.settled(sent).saturating_add(QUEUED_MAX) >= fault.made.0;
            sent.call.began <= fault.healed.1 && (is_recent || fault.fault.nemesis != "kill")
        })
    };
    let lost = case.limited_by(name).filter(|(sent, _)| may_be_lost(sent));
    let most: u64 = lost.map(|(_, need)| need * case.expectations.attempts_max).sum();
    let Lines { unrecorded, unreported, crash_charged, .. } = *lines;
    if unrecorded > most {
        return Some(format!("{unrecorded} have no record, and crashes can have lost the records of {most}"));
    }
    let has_crashed = case.faults.iter().any(Struck::kills);
    // A machine crash charges up to the watermarks, which also cover the requests that ended since the last report.
    (unreported > if has_crashed { crash_charged } else { 0 })
        .then(|| format!("{unreported} are recorded, and the ledger has not counted them"))
}

/// Records claim no usage that was not billed, and without a crash they lack none.
fn bill(case: &Case<'_>, name: &str, budget: &Limited, lines: &Lines) -> Option<String> {
    if case.faults.iter().any(Struck::is_of_providers) {
        return None;
    }
    let billed: u64 = case.limited_by(name).map(|(sent, _)| sent.billed(budget.spec.unit, u64::MAX)).sum();
    let Lines { recorded, assumed, .. } = *lines;
    let is_whole = !case.faults.iter().any(Struck::kills);
    (recorded > billed || (is_whole && recorded + assumed < billed))
        .then(|| format!("{billed} were billed, {recorded} are recorded and {assumed} assumed"))
}

#[cfg(test)]
mod tests {
    use super::super::test_history::Script;
    use super::*;
    use crate::history::event_values::{Effect, Span, Unit};

    /// Judges a run in which two requests were billed 30 and 20, and the node was perhaps killed after the second.
    fn judged(is_killed: bool, lines: Lines) -> String {
        let mut script = Script::new();
        script.budget("a", Unit::Tokens, Span::Lifetime, 100);
        script.served("r1", 0..10, &[("a", 40)], 30);
        script.served("r2", 5_000..5_010, &[("a", 5)], 20);
        if is_killed {
            script.fault("kill", 5_020..5_030, &["n1"], Effect::Crashed);
        }
        script.books("a", 19_000..19_001, 50, |books| books.lines = Some(lines));
        script.judged(Check::Records)
    }

    #[test]
    fn only_a_crash_excuses_a_missing_record_and_only_a_recent_one() {
        let with = |recorded, unrecorded| Lines { recorded, unrecorded, ledger: 50, ..Lines::default() };
        assert!(judged(false, with(50, 0)).starts_with("Valid"));
        assert!(judged(false, with(49, 0)).contains("add up to 49"));
        assert!(judged(false, with(30, 20)).contains("20 have no record"));
        assert!(judged(true, with(30, 20)).starts_with("Valid"));
        assert!(judged(true, with(0, 50)).contains("50 have no record"));
    }

    #[test]
    fn records_must_agree_with_the_bills() {
        let with = |recorded| Lines { recorded, ledger: recorded, ..Lines::default() };
        assert!(judged(false, with(51)).contains("50 were billed, 51 are recorded"));
        assert!(judged(false, with(49)).contains("50 were billed, 49 are recorded"));
    }
}
