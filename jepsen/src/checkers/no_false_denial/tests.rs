//! Histories in which somebody is denied what was there, or what was not.

use super::super::test_history::Script;
use super::*;
use crate::history::Kind;
use crate::history::event_values::{Effect, Plan};
use expect_test::{Expect, expect};

fn check(script: &Script, expected: &Expect) {
    expected.assert_eq(&script.judged(Check::NoFalseDenial));
}

/// Of 100 so many are spent, and 40 more reserved from 50 to 90, when somebody who needs 30 is denied.
fn denied(spent: u64, when: std::ops::Range<u64>) -> Script {
    let mut script = Script::new();
    script.budget("a", Unit::Tokens, Span::Lifetime, 100);
    script.served("r1", 0..10, &[("a", 60)], spent);
    script.served("r2", 50..90, &[("a", 40)], 5);
    script.refused("r3", when, &[("a", 30)], "budget_held");
    script
}

#[test]
fn who_was_denied_met_an_instant_with_too_little() {
    check(
        &denied(31, 20..60),
        &expect!["Valid: 1 requests were denied, and each met an instant with too little"],
    );
    check(
        &denied(31, 90..99),
        &expect!["Valid: 1 requests were denied, and each met an instant with too little"],
    );
}

#[test]
fn a_denial_while_there_was_enough_is_false() {
    check(
        &denied(31, 20..49),
        &expect!["Invalid: G2: r3 was told budget_held while there was enough (a: 30 needed, 69 left)"],
    );
    check(
        &denied(30, 20..60),
        &expect!["Invalid: G2: r3 was told budget_held while there was enough (a: 30 needed, 30 left)"],
    );
    check(
        &denied(31, 91..99),
        &expect!["Invalid: G2: r3 was told budget_held while there was enough (a: 30 needed, 64 left)"],
    );
}

#[test]
fn whose_end_is_unclear_may_have_spent_all_it_needed() {
    let mut script = denied(31, 91..99);
    script.lost("r4", 1..5, &[("a", 35)]);
    check(&script, &expect!["Valid: 1 requests were denied, and each met an instant with too little"]);
}

#[test]
fn what_a_client_left_is_over_when_its_provider_has_ended() {
    let denied_after = |when| {
        let mut script = Script::new();
        script.budget("a", Unit::Requests, Span::BucketMs(100), 1);
        script.lost("r1", 0..5, &[("a", 1)]);
        script.bill("r1", 1..10, 5);
        script.refused("r2", when, &[("a", 1)], "rate_limit_exceeded");
        script
    };
    check(
        &denied_after(1_109..1_110),
        &expect!["Valid: 1 requests were denied, and each met an instant with too little"],
    );
    check(
        &denied_after(1_111..1_112),
        &expect!["Invalid: G2: r2 was told rate_limit_exceeded while there was enough (a: 1 needed, 1 left)"],
    );
}

#[test]
fn whoever_was_served_and_is_on_no_bill_may_have_spent_all_it_needed() {
    let mut script = denied(31, 91..99);
    let answer = Answer { status: Some(200), ..Answer::default() };
    script.request("r4", 1..5, &[("a", 35)], (Kind::Ok, answer));
    check(&script, &expect!["Valid: 1 requests were denied, and each met an instant with too little"]);
}

#[test]
fn what_a_crash_cost_is_believed_if_it_is_in_the_books() {
    let crashed = |charged| {
        let mut script = denied(31, 91..99);
        script.fault("kill", 92..94, &["n1"], Effect::Crashed);
        script.books("a", 9_000..9_001, 36 + charged, |books| books.crash_charged = charged);
        script
    };
    check(&crashed(35), &expect!["Valid: 1 requests were denied, and each met an instant with too little"]);
    check(
        &crashed(34),
        &expect!["Invalid: G2: r3 was told budget_held while there was enough (a: 30 needed, 30 left)"],
    );
    let mut unread = denied(31, 91..99);
    unread.fault("kill", 92..94, &["n1"], Effect::Crashed);
    check(
        &unread,
        &expect![
            "Unknown: r3 was told budget_held, which only what faults had cost or silenced can explain (a: 30 needed, 64 left)"
        ],
    );
}

#[test]
fn what_is_said_to_be_in_doubt_is_so_only_if_somebody_is_silent_or_dead() {
    let denied = |when, code: &str| {
        let mut script = Script::new();
        script.budget("a", Unit::Requests, Span::Lifetime, 1_000);
        script.served("r1", 0..10, &[("a", 1)], 5);
        script.fault("partition", 2_000..3_000, &["n1"], Effect::Hindered);
        script.served("r2", 3_100..3_110, &[], 5);
        let code = Some(code.to_owned());
        let answer = Answer { status: Some(429), code, in_doubt: 999, ..Answer::default() };
        script.request("r3", when, &[("a", 1)], (Kind::Fail, answer));
        script.books("a", 9_000..9_001, 1, |_| ());
        script
    };
    let valid = expect!["Valid: 1 requests were denied, and each met an instant with too little"];
    check(&denied(2_500..2_600, "budget_held"), &valid);
    check(&denied(4_000..4_100, "budget_held"), &valid);
    check(
        &denied(4_200..4_300, "budget_held"),
        &expect![
            "Unknown: r3 was told budget_held, which only what faults had cost or silenced can explain (a: 1 needed, 999 left)"
        ],
    );
    // Nobody was declared dead.
    let lie = denied(2_500..2_600, "budget_in_doubt");
    check(
        &lie,
        &expect!["Invalid: G2: r3 was told budget_in_doubt while there was enough (a: 1 needed, 999 left)"],
    );
    expect!["Invalid: no order explains what a said: r3 was turned away"]
        .assert_eq(&lie.judged(Check::Budgets));
}

#[test]
fn a_fault_that_costs_nothing_excuses_no_denial() {
    let denied_after = |nemesis: &str, effect| {
        let mut script = Script::new();
        script.budget("a", Unit::Requests, Span::BucketMs(1_000), 3);
        script.served("r1", 1_000..1_010, &[("a", 1)], 5);
        script.fault(nemesis, 5_000..5_500, &[], effect);
        script.served("r2", 5_500..5_510, &[], 5);
        script.refused("r3", 7_000..7_010, &[("a", 1)], "rate_limit_exceeded");
        script
    };
    check(
        &denied_after("leader", Effect::Hindered),
        &expect!["Invalid: G2: r3 was told rate_limit_exceeded while there was enough (a: 1 needed, 3 left)"],
    );
    // What a crash cost leaks for a while.
    check(
        &denied_after("kill", Effect::Crashed),
        &expect![
            "Unknown: r3 was told rate_limit_exceeded, which only what faults had cost or silenced can explain (a: 1 needed, 3 left)"
        ],
    );
}

#[test]
fn what_is_spent_of_a_window_is_free_in_the_next() {
    let denied_at = |when| {
        let mut script = Script::new();
        script.budget("a", Unit::Requests, Span::WindowMs(1_000), 1);
        script.served("r1", 100..110, &[("a", 1)], 5);
        script.refused("r2", when, &[("a", 1)], "credit_balance_exhausted");
        script
    };
    check(
        &denied_at(990..999),
        &expect!["Valid: 1 requests were denied, and each met an instant with too little"],
    );
    check(
        &denied_at(1_001..1_002),
        &expect![
            "Invalid: G2: r2 was told credit_balance_exhausted while there was enough (a: 1 needed, 1 left)"
        ],
    );
}

#[test]
fn whoever_was_denied_took_nothing_from_others() {
    let mut script = Script::new();
    script.budget("a", Unit::Requests, Span::BucketMs(1_000), 3);
    for number in 0..300 {
        let at = 1_000 + number * 100;
        script.refused(&format!("d{number}"), at..at + 500, &[("a", 1)], "rate_limit_exceeded");
    }
    check(
        &script,
        &expect!["Invalid: G2: d0 was told rate_limit_exceeded while there was enough (a: 1 needed, 3 left)"],
    );
}

#[test]
fn requests_of_which_the_ledger_says_that_they_cost_nothing_explain_no_denial() {
    let mut script = Script::new();
    script.budget("a", Unit::Requests, Span::Lifetime, 10);
    for number in 0..10 {
        script.lost(&format!("r{number}"), number..number + 5, &[("a", 1)]);
    }
    script.refused("denied", 60_000..60_100, &[("a", 1)], "credit_balance_exhausted");
    // Without the books nobody knows what they cost.
    check(&script, &expect!["Valid: 1 requests were denied, and each met an instant with too little"]);
    script.books("a", 90_000..90_001, 0, |_| ());
    check(
        &script,
        &expect![
            "Invalid: G2: denied was told credit_balance_exhausted while there was enough (a: 1 needed, 10 left)"
        ],
    );
    expect!["Invalid: no order explains what a said: denied was turned away"]
        .assert_eq(&script.judged(Check::Budgets));
}

#[test]
fn a_provider_that_is_slow_takes_no_permits_away() {
    let mut script = Script::new();
    script.budget("a", Unit::Permits, Span::Lifetime, 4);
    script.fault("provider", 1_000..9_000, &[], Effect::Unserving);
    script.refused("denied", 3_000..5_000, &[("a", 1)], "budget_held");
    check(
        &script,
        &expect!["Invalid: G2: denied was told budget_held while there was enough (a: 1 needed, 4 left)"],
    );
}

/// One node of five stands still, or most do, while what others spent of a bucket should leak.
#[test]
fn what_was_spent_leaks_though_another_node_stands_still() {
    let denied_beside = |still: &[&str]| {
        let mut script = Script::new();
        let nodes = ["n1", "n2", "n3", "n4", "n5"].map(str::to_owned).into();
        script.note("run", "plan", Plan { nodes, ..Plan::default() });
        script.budget("a", Unit::Requests, Span::BucketMs(1_000), 3);
        script.fault("pause", 900..9_000, still, Effect::Paused);
        for number in 0..3 {
            script.served(&format!("r{number}"), 1_000 + number..1_010 + number, &[("a", 1)], 5);
        }
        script.refused("early", 4_000..4_100, &[("a", 1)], "rate_limit_exceeded");
        script.refused("late", 7_000..7_100, &[("a", 1)], "rate_limit_exceeded");
        script
    };
    check(
        &denied_beside(&["n2"]),
        &expect![
            "Unknown: late was told rate_limit_exceeded, which only what faults had cost or silenced can explain (a: 1 needed, 3 left)"
        ],
    );
    check(
        &denied_beside(&["n2", "n3", "n4"]),
        &expect!["Valid: 2 requests were denied, and each met an instant with too little"],
    );
}

#[test]
fn whoever_is_told_to_be_too_large_is_larger_than_the_budget() {
    let told = |need| {
        let mut script = Script::new();
        script.budget("a", Unit::Tokens, Span::Lifetime, 100);
        script.served("r1", 0..1_000, &[("a", 80)], 5);
        script.refused("denied", 100..200, &[("a", need)], "request_exceeds_budget");
        script
    };
    check(&told(101), &expect!["Valid: 1 requests were denied, and each met an instant with too little"]);
    check(
        &told(30),
        &expect![
            "Invalid: G2: denied was told request_exceeds_budget while there was enough (a: 30 needed, 100 left)"
        ],
    );
}
