//! Histories in which the books do not say what was billed, or say so for a good reason.

use super::super::test_history::Script;
use super::*;
use crate::history::Kind;
use crate::history::event_values::{Answer, Effect, Span, Unit};
use crate::nemeses::cluster_fault::Blow;
use expect_test::{Expect, expect};
use serde_json::json;

/// Two requests are billed 30 and 20; `lost` may have cost anything up to 10.
fn script() -> Script {
    let mut script = Script::new();
    script.budget("a", Unit::Tokens, Span::Lifetime, 100);
    script.served("r1", 0..10, &[("a", 40)], 30);
    script.served("r2", 1_000..1_010, &[("a", 40)], 20);
    script
}

fn read(script: Script, used: u64, change: impl Fn(&mut Books)) -> Script {
    let mut script = script;
    script.books("a", 9_000..9_001, used, change);
    script
}

fn conserved(script: &Script, expected: &Expect) {
    expected.assert_eq(&script.judged(Check::Conservation));
}

fn lost(script: &Script, expected: &Expect) {
    expected.assert_eq(&script.judged(Check::CrashLoss));
}

#[test]
fn what_was_billed_is_in_the_books() {
    conserved(&read(script(), 50, |_| ()), &expect!["Valid: the books of 1 budgets agree with the bills"]);
    conserved(
        &read(script(), 49, |_| ()),
        &expect!["Invalid: I5: a: 50 were billed, and 49 are counted as spent"],
    );
    conserved(
        &read(script(), 51, |_| ()),
        &expect![
            "Invalid: I5: a: 51 are counted as spent, and no more than 50 can be: 50 were billed, 0 charged for crashes"
        ],
    );
}

#[test]
fn every_unit_is_in_one_place() {
    let leaking = read(script(), 50, |books| books.free = 49);
    conserved(&leaking, &expect!["Invalid: I5: a: 99 are spent, granted or free, of a limit of 100"]);
    let granted = read(script(), 50, |books| (books.free, books.granted) = (40, 10));
    conserved(&granted, &expect!["Valid: the books of 1 budgets agree with the bills"]);
}

#[test]
fn a_limit_that_was_set_is_in_the_books() {
    let changed = |when| {
        let mut script = read(script(), 50, |_| ());
        script.limit("a", when, 120);
        script
    };
    conserved(&changed(9_001..9_002), &expect!["Valid: the books of 1 budgets agree with the bills"]);
    conserved(
        &changed(8_000..8_999),
        &expect!["Invalid: I5: a: its limit is 100, which nobody had set then"],
    );
}

#[test]
fn an_attempt_whose_end_nobody_saw_may_have_been_charged() {
    let mut unclear = script();
    unclear.lost("r3", 20..30, &[("a", 5)]);
    conserved(&read(unclear, 70, |_| ()), &expect!["Valid: the books of 1 budgets agree with the bills"]);
    let mut unclear = script();
    unclear.lost("r3", 20..30, &[("a", 5)]);
    conserved(
        &read(unclear, 71, |_| ()),
        &expect![
            "Invalid: I5: a: 71 are counted as spent, and no more than 70 can be: 50 were billed, 0 charged for crashes"
        ],
    );
}

#[test]
fn only_what_befell_its_node_excuses_a_charge_that_is_on_no_bill() {
    let charged = |nodes: &[&str], effect| {
        let mut script = script();
        script.fault("some", 0..20, nodes, effect);
        read(script, 51, |_| ())
    };
    let valid = expect!["Valid: the books of 1 budgets agree with the bills"];
    let invalid = expect![
        "Invalid: I5: a: 51 are counted as spent, and no more than 50 can be: 50 were billed, 0 charged for crashes"
    ];
    conserved(&charged(&["n1"], Effect::Unserving), &valid);
    conserved(&charged(&[], Effect::Unserving), &valid);
    conserved(&charged(&["n2"], Effect::Unserving), &invalid);
    conserved(&charged(&["n1"], Effect::Hindered), &invalid);
}

#[test]
fn books_that_were_read_too_soon_or_never_show_nothing() {
    conserved(&script(), &expect!["Unknown: nobody asked for the books of a in the end"]);
    let mut busy = read(script(), 50, |_| ());
    busy.refused("r3", 7_500..7_600, &[("a", 40)], "budget_held");
    conserved(&busy, &expect!["Unknown: a was still in use when its books were read"]);
}

#[test]
fn a_whole_is_the_sum_of_its_parts() {
    let teams = |used: u64| {
        let mut script = Script::new();
        script.budget("org", Unit::Requests, Span::Lifetime, 100);
        script.part_of = Some("org");
        for team in ["x", "y"] {
            script.budget(team, Unit::Requests, Span::Lifetime, 9);
            script.lost(team, 0..10, &[("org", 1), (team, 1)]);
            script.books(team, 9_000..9_001, 1, |_| ());
        }
        script.books("org", 9_000..9_001, used, |_| ());
        script
    };
    conserved(&teams(2), &expect!["Valid: the books of 3 budgets agree with the bills"]);
    conserved(&teams(3), &expect!["Invalid: I5: org: 3 are spent of it, and 2 of its parts"]);
}

#[test]
fn a_crash_costs_what_lay_below_the_watermark() {
    let crashed = |charged: u64, in_doubt| {
        let mut script = script();
        script.fault("kill", 1_005..1_020, &["n1"], Effect::Crashed);
        read(script, 50 + charged, |books| {
            (books.crash_charged, books.in_doubt) = (charged, in_doubt);
        })
    };
    // One of 40 at a time, and four of them ahead.
    lost(&crashed(200, 0), &expect!["Valid: 1 crashes cost 1 budgets no more than 200 each"]);
    lost(
        &crashed(201, 0),
        &expect!["Invalid: G4: 201 of a were charged for crashes, which can have cost 200"],
    );
    lost(&crashed(0, 1), &expect!["Invalid: G4: 1 of a are in doubt, and every disk came back"]);
}

#[test]
fn a_burst_raises_the_watermark_by_twice_what_it_took() {
    let burst = |charged: u64| {
        let mut script = Script::new();
        script.budget("a", Unit::Requests, Span::Lifetime, 100);
        for (number, name) in ["r1", "r2", "r3", "r4"].into_iter().enumerate() {
            script.served(name, number as u64..10, &[("a", 1)], 1);
        }
        script.fault("kill", 1_005..1_020, &["n1"], Effect::Crashed);
        read(script, 4 + charged, |books| books.crash_charged = charged)
    };
    lost(&burst(20), &expect!["Valid: 1 crashes cost 1 budgets no more than 20 each"]);
    lost(&burst(21), &expect!["Invalid: G4: 21 of a were charged for crashes, which can have cost 20"]);
}

#[test]
fn what_clients_left_long_ago_is_not_in_flight_at_a_crash() {
    let crashed = |charged: u64| {
        let mut script = Script::new();
        script.budget("a", Unit::Requests, Span::Lifetime, 1_000);
        for number in 0..50 {
            let (name, began) = (format!("r{number}"), number * 2_000);
            script.lost(&name, began..began + 5, &[("a", 1)]);
            script.bill(&name, began + 1..began + 9, 5);
        }
        script.fault("kill", 105_000..106_000, &["n1"], Effect::Crashed);
        script.books("a", 120_000..120_001, 50 + charged, |books| books.crash_charged = charged);
        script
    };
    lost(&crashed(5), &expect!["Valid: 1 crashes cost 1 budgets no more than 5 each"]);
    lost(&crashed(6), &expect!["Invalid: G4: 6 of a were charged for crashes, which can have cost 5"]);
}

#[test]
fn a_crash_costs_nothing_of_what_an_earlier_process_had_marked() {
    let crashed_twice = |charged: u64| {
        let mut script = script();
        script.fault("kill", 1_105..1_120, &["n1"], Effect::Crashed);
        script.served("r3", 1_200..1_210, &[("a", 1)], 1);
        script.fault("kill", 1_305..1_320, &["n1"], Effect::Crashed);
        read(script, 51 + charged, |books| books.crash_charged = charged)
    };
    lost(&crashed_twice(205), &expect!["Valid: 2 crashes cost 1 budgets no more than 205 each"]);
    lost(
        &crashed_twice(206),
        &expect!["Invalid: G4: 206 of a were charged for crashes, which can have cost 205"],
    );
}

#[test]
fn without_a_crash_nothing_is_charged_for_one() {
    lost(&read(script(), 50, |_| ()), &expect!["Unknown: nothing crashed, and nothing was charged for it"]);
    let charged = read(script(), 51, |books| books.crash_charged = 1);
    lost(&charged, &expect!["Invalid: G4: 1 of a were charged for crashes, which can have cost 0"]);
}

#[test]
fn whoever_had_no_connection_was_charged_nothing() {
    let mut script = Script::new();
    script.budget("a", Unit::Requests, Span::Lifetime, 100);
    script.served("r1", 0..10, &[("a", 1)], 5);
    script.fault("kill", 100..5_000, &["n1"], Effect::Crashed);
    for number in 0..10 {
        let nobody = (Kind::Fail, Answer::default());
        script.request(&format!("n{number}"), 1_000 + number..1_001 + number, &[("a", 1)], nobody);
    }
    script.books("a", 20_000..20_001, 41, |_| ());
    expect!["Invalid: I5: a: 41 are counted as spent, and no more than 1 can be: 1 were billed, 0 charged for crashes"].assert_eq(&script.judged(Check::Conservation));
}

#[test]
fn what_was_billed_beyond_its_bounds_makes_up_for_no_charge_that_is_missing() {
    let lied = |used| {
        let mut script = script();
        script.served("lied", 2_000..2_010, &[("a", 10)], 20);
        read(script, used, |books| (books.overrun, books.free) = (10, 90 - used))
    };
    expect!["Valid: the books of 1 budgets agree with the bills"]
        .assert_eq(&lied(60).judged(Check::Conservation));
    expect!["Invalid: I5: a: 60 were billed, and 50 are counted as spent"]
        .assert_eq(&lied(50).judged(Check::Conservation));
}

#[test]
fn a_process_whose_disk_fails_lives_on_for_a_while() {
    let charged = |began: u64| {
        let mut script = Script::new();
        script.budget("a", Unit::Requests, Span::Lifetime, 100);
        script.fault("disk", 1_000..5_000, &["n1"], Effect::Crashed);
        script.lost("r1", began..began + 20, &[("a", 1)]);
        script.books("a", 30_000..30_001, 4, |books| books.crash_charged = 4);
        script.judged(Check::CrashLoss)
    };
    expect!["Valid: 1 crashes cost 1 budgets no more than 4 each"].assert_eq(&charged(1_003));
    expect!["Invalid: G4: 4 of a were charged for crashes, which can have cost 0"].assert_eq(&charged(5_003));
}

#[test]
fn what_was_billed_beyond_a_bound_is_in_the_books() {
    let booked = |overrun, effect| {
        let mut script = script();
        script.served("dear", 2_000..2_010, &[("a", 10)], 20);
        script.fault("some", 3_000..4_000, &["n1"], effect);
        read(script, 60, |books| (books.overrun, books.free) = (overrun, 40 - overrun))
    };
    let valid = expect!["Valid: the books of 1 budgets agree with the bills"];
    conserved(&booked(10, Effect::Crashed), &valid);
    conserved(
        &booked(9, Effect::Crashed),
        &expect!["Invalid: I5: a: 10 were billed beyond their bounds, and 9 are called overrun"],
    );
    conserved(&booked(0, Effect::Lost), &valid);
    let left = |crash: u64| {
        let mut script = script();
        script.lost("dear", 2_000..2_005, &[("a", 10)]);
        script.bill("dear", 2_001..2_010, 20);
        script.fault("kill", crash..crash + 10, &["n1"], Effect::Crashed);
        read(script, 60, |_| ())
    };
    conserved(&left(2_100), &valid);
    conserved(
        &left(5_000),
        &expect!["Invalid: I5: a: 10 were billed beyond their bounds, and 0 are called overrun"],
    );
}

#[test]
fn nothing_is_overrun_that_no_provider_told_of() {
    let booked = |overrun, lie: Option<u64>| {
        let mut script = script();
        script.fault("provider", 900..1_100, &[], Effect::Unserving);
        let changes = json!({"usage": {"lie": {"prompt_tokens": lie, "completion_tokens": 5}}});
        let blow = Blow::Misbehave { kind: "lies".to_owned(), changes };
        for event in script.events.iter_mut().filter(|event| event.f == "break" && lie.is_some()) {
            event.value["detail"] = json!(blow);
        }
        read(script, 70, |books| (books.overrun, books.free) = (overrun, 30 - overrun))
    };
    conserved(&booked(5, Some(40)), &expect!["Valid: the books of 1 budgets agree with the bills"]);
    conserved(
        &booked(6, Some(40)),
        &expect!["Invalid: I5: a: 6 are called overrun, and providers can have told of 5"],
    );
    conserved(
        &booked(1, None),
        &expect!["Invalid: I5: a: 1 are called overrun, and providers can have told of 0"],
    );
}

#[test]
fn the_ledger_has_no_account_in_which_to_hide_a_mistake() {
    let overspent = read(script(), 0, |books| (books.overspend, books.free) = (50, 50));
    conserved(&overspent, &expect!["Invalid: I5: a: 50 were spent without a grant"]);
    let more = expect!["Invalid: I5: a: 107 are spent, granted or free, of a limit of 100"];
    conserved(&read(script(), 50, |books| (books.free, books.excess) = (57, 7)), &more);
    let exceeded = |books: &mut Books| (books.granted, books.free, books.excess) = (57, 0, 7);
    conserved(&read(script(), 50, exceeded), &more);
    let mut cut = script();
    cut.limit("a", 2_000..2_001, 200);
    cut.limit("a", 3_000..3_001, 100);
    conserved(&read(cut, 50, exceeded), &expect!["Valid: the books of 1 budgets agree with the bills"]);
}

#[test]
fn a_counter_that_went_below_zero_is_found() {
    let wrapped = read(script(), 101, |books| books.free = u64::MAX);
    conserved(&wrapped, &expect!["Invalid: I5: what the ledger said of a can be no books"]);
}
