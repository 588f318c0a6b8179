//! Tests of the comparison, each with a planted difference. A model costs $1 for a million tokens.

use super::*;
use crate::BillCause::{
    Assumed, Bypassed, ChangedModel, NotBilled, Price, Timing, ToolFees, Unknown, UnknownModel, Wildcard,
};
use crate::BillStatus::{Agrees, Differs, Explained, Failed, Partial, Pending};
use crate::{Bill, BillCause, BillLine, BillReport, BillStatus, BillTokens, Day, Days, Decimal, Statement};

fn day(number: u64) -> Day {
    "2026-11-30".parse::<Day>().unwrap().plus(number)
}

fn days(first: u64, last: u64) -> Days {
    Days { first: day(first), last: day(last) }
}

fn millions(count: u64) -> BillTokens {
    BillTokens::new(count * 800_000, 0, count * 200_000)
}

/// A bill of the 1st to the 9th, which is read long afterwards.
struct Case {
    bill: Bill,
    statement: Statement,
    spend: Spend,
}

impl Case {
    fn new() -> Self {
        let models =
            [("ours", "o3"), ("any", "*")].map(|(name, upstream)| (name.to_owned(), upstream.to_owned()));
        Self {
            bill: Bill::of_file(Vec::new()),
            statement: Statement {
                lines: Vec::new(),
                covers: days(1, 9),
                complete_until: None,
                read_at: day(30).start(),
            },
            spend: Spend { upstream_models: models.into(), ..Spend::default() },
        }
    }

    fn billed(mut self, on: u64, item: &str, usd: &str, tokens: Option<u64>) -> Self {
        let (item, usd, tokens) = (item.to_owned(), usd.parse().unwrap(), tokens.map(millions));
        self.statement.lines.push(BillLine { day: day(on), item, usd, tokens, ..BillLine::default() });
        self
    }

    fn charged(mut self, on: u64, model: &str, usd: u64, tokens: u64) -> Self {
        let (model, usd, tokens) = (Some(model.to_owned()), usd.into(), millions(tokens));
        self.spend.charges.push(Charge { day: day(on), model, usd, tokens, ..Charge::default() });
        self
    }

    fn assumed(mut self, on: u64, usd: u64) -> Self {
        let (model, assumed_tokens, usd) = (Some("ours".to_owned()), usd * 1_000_000, Decimal::from(usd));
        let charge =
            Charge { day: day(on), model, usd, assumed_usd: usd, assumed_tokens, ..Charge::default() };
        self.spend.charges.push(charge);
        self
    }

    fn report(&self, days: Days) -> BillReport {
        compare(&self.bill, days, &self.statement, &self.spend)
    }

    fn rows(&self) -> Vec<(BillStatus, Vec<BillCause>)> {
        self.report(days(1, 9)).rows.into_iter().map(|row| (row.status, row.causes)).collect()
    }
}

#[test]
fn tokens_tell_a_price_from_traffic_and_from_assumed_usage() {
    for (usd, tokens, assumed, expected) in [
        ("101", Some(100), 0, vec![]),
        ("120", Some(100), 0, vec![Price]),
        ("80", Some(100), 0, vec![Price]),
        ("150", Some(150), 0, vec![Bypassed]),
        ("150", Some(200), 0, vec![Bypassed]),
        ("180", Some(150), 0, vec![Price, Bypassed]),
        ("60", Some(60), 0, vec![NotBilled]),
        ("105", Some(105), 30, vec![Assumed]),
        ("105", None, 30, vec![Assumed]),
        ("200", Some(200), 30, vec![Bypassed]),
        ("120", None, 0, vec![Unknown]),
        ("0", None, 0, vec![NotBilled]),
    ] {
        let case = Case::new().charged(1, "ours", 100, 100).assumed(1, assumed).billed(1, "o3", usd, tokens);
        let status = if expected.is_empty() { Agrees } else { Differs };
        assert_eq!(case.rows(), [(status, expected)], "{usd} {tokens:?} {assumed}");
    }
}

#[test]
fn without_tokens_other_days_tell_a_price_from_traffic() {
    let case = |second| {
        let first = Case::new().charged(1, "ours", 100, 100).billed(1, "o3", "120", None);
        first.charged(2, "ours", 50, 50).billed(2, "o3", second, None).rows()
    };
    assert_eq!(case("60"), [(Differs, vec![Price]), (Differs, vec![Price])]);
    assert_eq!(case("50"), [(Differs, vec![Bypassed]), (Agrees, vec![])]);
}

#[test]
fn a_job_that_straddles_days_is_explained_even_across_the_end_of_the_range() {
    let case = |charged_on| Case::new().billed(2, "o3", "40", Some(40)).charged(charged_on, "ours", 40, 40);
    let report = case(3).report(days(1, 9));
    let running: Vec<_> = report.rows.iter().map(|row| row.running_difference_usd.to_string()).collect();
    assert_eq!((report.status, running), (Agrees, vec!["40".to_owned(), "0".to_owned()]));
    assert_eq!(case(3).rows(), [(Explained, vec![Timing]), (Explained, vec![Timing])]);
    assert_eq!([days(1, 2), days(3, 9)].map(|days| case(3).report(days).status), [Agrees, Agrees]);
    assert_eq!(case(6).rows(), [(Differs, vec![Bypassed]), (Differs, vec![NotBilled])]);
}

#[test]
fn noise_explains_no_difference() {
    let case = Case::new().charged(1, "ours", 100, 100).billed(1, "o3", "101.2", Some(100));
    let rows = case.charged(2, "ours", 100, 100).billed(2, "o3", "99.7", Some(100)).rows();
    assert_eq!(rows, [(Differs, vec![Price]), (Agrees, vec![])]);
}

#[test]
fn tool_fees_and_wildcards_cancel_across_the_rows_of_a_day() {
    let fees = |usd| {
        let case = Case::new().charged(1, "ours", 110, 100).billed(1, "o3, input", "100", Some(100));
        case.billed(1, "web search tool calls", usd, None).rows()
    };
    assert_eq!(fees("10"), [(Explained, vec![ToolFees]), (Explained, vec![ToolFees])]);
    assert_eq!(fees("30")[0], (Differs, vec![ToolFees]));
    let wildcard = Case::new().charged(1, "ours", 10, 10).charged(1, "any", 25, 25);
    let rows = wildcard.billed(1, "o3", "15", Some(15)).billed(1, "gpt-4o", "20", Some(20)).rows();
    assert_eq!(rows, [(Explained, vec![Wildcard]), (Explained, vec![Wildcard])]);
}

#[test]
fn a_deleted_model_is_found_by_its_name_and_an_unknown_one_is_named() {
    let case = Case::new().charged(1, "openai/gpt-4o", 5, 5).billed(1, "gpt-4o-2024-08-06, input", "5", None);
    let case = case.billed(1, "tts-1, output", "2", None);
    assert_eq!(case.rows(), [(Agrees, vec![]), (Differs, vec![Bypassed, UnknownModel])]);
    assert_eq!(case.report(days(1, 9)).rows[1].model, "tts-1");

    let mut ignoring = case;
    ignoring.bill.ignore.push("TTS-*".to_owned());
    assert_eq!(ignoring.rows(), [(Agrees, vec![])]);
    assert!(ignoring.report(days(1, 9)).warnings[0].starts_with("2 USD of"));
}

#[test]
fn a_bill_without_names_is_compared_by_day() {
    let case = Case::new().charged(1, "ours", 5, 5).charged(1, "gone", 2, 2).billed(1, "", "7", None);
    assert_eq!(case.rows(), [(Agrees, vec![])]);
}

#[test]
fn unfinished_and_partial_days_neither_differ_nor_alert() {
    let wrong = || Case::new().charged(5, "ours", 10, 10).billed(5, "o3", "20", Some(10));
    let (mut early, mut stale, mut partial) = (wrong(), wrong(), wrong());
    early.statement.read_at = day(8).start();
    stale.statement.complete_until = Some(day(5).start());
    partial.spend.missing.push("node 2 is silent".to_owned());
    for (case, status, n_alerts) in
        [(early, Pending, 0), (stale, Pending, 0), (partial, Partial, 0), (wrong(), Differs, 1)]
    {
        let report = case.report(days(5, 5));
        assert_eq!(
            (report.status, report.rows[0].status, report.rows_to_alert().count()),
            (status, status, n_alerts)
        );
    }
}

#[test]
fn traffic_alerts_only_once_the_next_day_is_finished() {
    let case = Case::new().billed(5, "o3", "20", Some(20));
    assert_eq!([days(1, 5), days(1, 6)].map(|days| case.report(days).rows_to_alert().count()), [0, 1]);
}

#[test]
fn days_and_projects_that_the_bill_lacks_are_pointed_out() {
    let mut case = Case::new().charged(1, "ours", 5, 5).charged(12, "ours", 5, 5).billed(1, "o3", "5", None);
    assert_eq!((case.report(days(1, 12)).status, case.report(days(10, 12)).status), (Agrees, Failed));
    assert_eq!(
        case.report(days(1, 12)).warnings,
        ["the bill has only the days from 2026-12-01 to 2026-12-09"]
    );
    case.bill.projects.push("proj_1".to_owned());
    let report = case.report(days(1, 9));
    assert_eq!(report.warnings, ["the bill has no line of the project proj_1, but has lines of default"]);
    assert_eq!(report.status, Differs);
}

#[test]
fn a_busy_row_that_agrees_explains_a_quiet_one() {
    let busy = |model| Case::new().charged(1, model, 1_000, 1_000);
    let days =
        busy("ours").billed(1, "o3", "1005", None).charged(2, "ours", 105, 105).billed(2, "o3", "100", None);
    assert_eq!(days.rows(), [(Agrees, vec![]), (Explained, vec![Timing])]);
    let quiet = |case: Case, day| case.charged(day, "ours", 100, 100).billed(day, "o3", "105", None);
    let twice = quiet(quiet(Case::new(), 1), 3).charged(2, "ours", 1_000, 1_000).billed(2, "o3", "995", None);
    assert_eq!(twice.rows().iter().map(|row| row.0).collect::<Vec<_>>(), [Explained, Agrees, Differs]);
    let models =
        busy("any").billed(1, "o1", "995", None).charged(1, "ours", 10, 10).billed(1, "o3", "15", None);
    assert_eq!(models.rows(), [(Agrees, vec![]), (Explained, vec![Wildcard])]);
}

#[test]
fn the_past_of_a_changed_model_is_explained_only_by_the_same_traffic() {
    let rows = |model, tokens| Case::new().charged(1, model, 40, 40).billed(1, "o1", "40", tokens).rows();
    for (model, tokens) in [("ours", Some(40)), ("deleted", None)] {
        assert_eq!(rows(model, tokens), [(Explained, vec![ChangedModel]), (Explained, vec![ChangedModel])]);
    }
    assert_eq!(rows("ours", Some(10)), [(Differs, vec![Bypassed, UnknownModel]), (Differs, vec![NotBilled])]);
    assert_eq!(rows("openai/passthrough", None), [(Agrees, vec![])]);
}

#[test]
fn a_week_is_unchecked_if_spend_is_missing_or_no_day_is_final() {
    let case = || Case::new().charged(5, "ours", 10, 10).billed(5, "o3", "10", Some(10));
    let (mut late, mut stalled, mut partial) = (case(), case(), case());
    late.statement.complete_until = Some(day(2).start());
    stalled.statement.complete_until = Some(day(1).start());
    partial.spend.missing.push("node 2 is silent".to_owned());
    let is_unchecked = |case: Case| case.report(days(1, 7)).why_unchecked().is_some();
    assert_eq!([case(), late, stalled, partial].map(is_unchecked), [false, false, true, true]);
}
