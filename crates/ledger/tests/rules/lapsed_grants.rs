//! A silent session's share of a rate limit refills by itself.

use super::ledger_fixture::*;
use quorate_domain::{Amount, Refill, SessionId};
use quorate_ledger::*;

fn holding_20_of_100(kind: Kind) -> (Fixture, SessionId) {
    let mut fixture = Fixture::with_budget(100, kind);
    fixture.ledger.begin_level_5();
    let session = fixture.open_with_grant(20);
    (fixture, session)
}

fn pass_seconds(fixture: &mut Fixture, seconds: u64) {
    (0..seconds).for_each(|_| fixture.tick(fixture.at + 1_000));
}

#[test]
fn a_grant_counts_as_spent_after_a_silent_period_and_then_refills() {
    let (mut fixture, session) = holding_20_of_100(Kind::Bucket(Refill::Minute));
    for (seconds, balances) in [(60, (0, 20, 80)), (1, (20, 0, 80)), (12, (0, 0, 100))] {
        pass_seconds(&mut fixture, seconds);
        assert_eq!(fixture.balances(), balances);
    }
    assert!(fixture.ledger.is_live(session));
}

#[test]
fn no_budget_is_written_off_and_nothing_below_level_5() {
    let mut old = Fixture::with_budget(100, Kind::Bucket(Refill::Second));
    old.open_with_grant(20);
    for mut fixture in [old, holding_20_of_100(Kind::Lifetime).0] {
        pass_seconds(&mut fixture, 100);
        assert_eq!(fixture.balances(), (0, 20, 80));
    }
}

#[test]
fn an_empty_message_ends_a_silence_and_an_outage_is_none() {
    let (mut fixture, session) = holding_20_of_100(Kind::Bucket(Refill::Second));
    for _ in 0..3 {
        pass_seconds(&mut fixture, 3);
        fixture.tick(fixture.at + 3_600_000);
        assert_eq!(fixture.balances(), (0, 20, 80));
        fixture.sync(session, vec![], vec![]);
    }
}

#[test]
fn a_session_that_is_back_keeps_its_totals_and_is_recalled_if_the_pool_is_short() {
    for (others, is_recalled) in [(0, false), (90, true)] {
        let (mut fixture, session) = holding_20_of_100(Kind::Bucket(Refill::Second));
        pass_seconds(&mut fixture, 10);
        let other = fixture.open(2, 1, fresh());
        for _ in 0..10 {
            fixture.send(other, GrantRequest { want: Amount::new(others), ..queued(&[]) });
        }
        assert!(!fixture.is_central());
        assert!(matches!(fixture.report(session, 5, 0), Outcome::Synced { .. }));
        assert_eq!((fixture.granted(session), fixture.is_central()), (20, is_recalled), "I12: {others}");
    }
}

#[test]
fn the_journal_still_charges_its_debt_once() {
    for is_expired in [false, true] {
        let (mut fixture, session) = holding_20_of_100(Kind::Bucket(Refill::Second));
        pass_seconds(&mut fixture, 10);
        if is_expired {
            fixture.apply(Command::ExpireSession { session });
        }
        let marks = vec![Watermark { overrun: Amount::new(7), ..mark(session, 20, 20) }];
        fixture.open(1, 2, Evidence::Intact { generation: 1, marks });
        assert_eq!((fixture.balances(), fixture.ledger.lapsed_grants().count()), ((0, 0, 93), 0));
    }
}
