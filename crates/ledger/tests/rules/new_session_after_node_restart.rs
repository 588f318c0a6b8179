//! Opening a session, and its effect on the node's earlier sessions.

use super::ledger_fixture::*;
use quorate_domain::{
    Amount, BootId, BudgetId, Calendar, NodeId, Period, Revision, SessionId, Unit, Weekday, WindowId,
    ZoneName,
};
use quorate_ledger::*;

fn journal(generation: u64, marks: Vec<Watermark>) -> Evidence {
    Evidence::Intact { generation, marks }
}

/// Returns a session that holds 30 of 100 permits.
fn holder_of_permits() -> (Fixture, SessionId) {
    let mut fixture = Fixture::with_unit(100, Unit::Permits, Kind::Lifetime);
    let a = fixture.open_with_grant(30);
    assert_eq!(fixture.balances(), (0, 30, 70));
    (fixture, a)
}

/// The sender gave up on a command, which still reached the log after the node's next session had opened.
#[test]
fn an_opening_made_before_the_nodes_latest_session_is_refused_and_changes_nothing() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 60);
    let stale = [
        fixture.opening(1, 2, journal(2, vec![mark(a, 10, 0)])),
        // This generation is new, so only `previous` shows that the command is stale.
        fixture.opening(1, 2, journal(9, vec![mark(a, 10, 0)])),
        fixture.opening(1, 2, Evidence::Old(vec![])),
    ];
    let latest = fixture.open(1, 3, journal(3, vec![mark(a, 10, 0)]));
    assert_eq!(granted(&fixture.ask(latest, 40, 40)), 40);
    for open in stale {
        let before = fixture.ledger.clone();
        let refused = Rejection::LaterSession { node: NodeId::new(1), latest };
        assert_eq!(fixture.apply(Command::OpenSession(open)), Outcome::Rejected(refused));
        assert_eq!(fixture.ledger, before);
    }
    // G1: the stale evidence omits the grant of 40, which would otherwise be spent twice.
    assert_eq!(fixture.balances(), (10, 40, 50));
    assert!(matches!(fixture.report(latest, 40, 0), Outcome::Synced { .. }), "it is alive");
}

#[test]
fn a_stale_opening_is_rejected_even_after_the_latest_session_has_closed() {
    let (mut fixture, [a]) = Fixture::with_sessions(100);
    let stale = fixture.opening(1, 2, journal(2, vec![]));
    let latest = fixture.open(1, 3, journal(3, vec![]));
    assert_eq!(fixture.apply(Command::CloseSession { session: latest }), Outcome::Done);
    assert_eq!(fixture.ledger.sessions().count(), 0);
    let refused = Rejection::LaterSession { node: NodeId::new(1), latest };
    assert_eq!(fixture.apply(Command::OpenSession(stale)), Outcome::Rejected(refused));
    assert!(fixture.open(1, 4, journal(4, vec![])) > latest && latest > a);
}

#[test]
fn the_latest_session_of_a_node_is_its_own_and_not_another_nodes() {
    let (mut fixture, [a, b]) = Fixture::with_sessions(100);
    let open = fixture.opening(1, 2, journal(2, vec![]));
    assert_eq!((open.previous, fixture.ledger.latest_session(NodeId::new(2))), (a, b));
    let again = fixture.open(2, 2, journal(2, vec![]));
    assert!(
        matches!(fixture.apply(Command::OpenSession(open)), Outcome::SessionOpened { session } if session > again)
    );
    assert_eq!(fixture.ledger.latest_session(NodeId::new(3)), SessionId::default());
}

#[test]
fn permits_of_a_dead_session_all_come_back_whatever_its_journal_says() {
    let (mut fixture, a) = holder_of_permits();
    fixture.open(1, 2, journal(2, vec![mark(a, 25, 0)]));
    assert_eq!(fixture.balances(), (0, 0, 100));
    assert_eq!(fixture.ledger.report(BUDGET).unwrap().crash_charged, Amount::ZERO);
}

#[test]
fn permits_in_doubt_all_come_back_when_the_doubt_is_resolved() {
    let (mut fixture, a) = holder_of_permits();
    fixture.apply(Command::ExpireSession { session: a });
    assert_eq!(fixture.balances(), (0, 30, 70), "whether it runs still is not known");
    assert_eq!(fixture.apply(resolve(a, WindowId::LIFETIME, 30)), Outcome::Done);
    assert_eq!(fixture.balances(), (0, 0, 100));
}

#[test]
fn permits_in_doubt_come_back_when_the_next_process_of_the_node_opens_a_session() {
    let (mut fixture, a) = holder_of_permits();
    fixture.apply(Command::ExpireSession { session: a });
    let again = fixture.open(1, 1, journal(2, vec![]));
    assert_eq!(fixture.balances(), (0, 30, 70), "the same process may still run what it began");
    fixture.open(1, 2, journal(3, vec![]));
    assert_eq!(fixture.balances(), (0, 0, 100));
    assert!(fixture.ledger.session(a).is_none() && fixture.ledger.session(again).is_none());
}

/// This happens after a drain without a quorum that ended while a request was still running.
#[test]
fn permits_that_the_same_process_may_still_use_stay_in_doubt_and_the_others_come_back() {
    let (mut fixture, a) = holder_of_permits();
    fixture.open(1, 1, journal(2, vec![mark(a, 10, 0)]));
    assert_eq!(fixture.balances(), (0, 10, 90), "I11: ten may be in use");
    assert_eq!(fixture.ledger.session(a).unwrap().state, SessionState::InDoubt);
    fixture.open(1, 2, journal(3, vec![]));
    assert_eq!(fixture.balances(), (0, 0, 100));
    assert!(fixture.ledger.session(a).is_none());

    let (mut fixture, a) = holder_of_permits();
    fixture.open(1, 1, journal(2, vec![mark(a, 0, 0)]));
    assert_eq!(fixture.balances(), (0, 0, 100), "the process says that all are free");
}

#[test]
fn watermarks_can_be_uploaded_in_parts_but_only_by_the_opening_process() {
    let parts = |uploader: u64| {
        let (mut fixture, [a]) = Fixture::with_sessions(100);
        fixture.ask(a, 10, 60);
        let mark = mark(a, 7, 7);
        let (node, boot) = (NodeId::new(1), BootId::new(uploader));
        let upload = Command::TellMarks(UploadWatermarks { node, boot, marks: vec![mark] });
        // The upload is sent twice, because a response may be lost.
        assert_eq!([fixture.apply(upload.clone()), fixture.apply(upload)], [Outcome::Done, Outcome::Done]);
        // An earlier process's upload arrives late.
        let late = Command::TellMarks(UploadWatermarks { node, boot: BootId::new(1), marks: vec![] });
        assert_eq!(fixture.apply(late), Outcome::Done);
        fixture.open(1, 2, Evidence::Intact { generation: 1, marks: vec![] });
        fixture.balances()
    };
    assert_eq!(parts(2), (7, 0, 93));
    assert_eq!(parts(3), (0, 0, 100), "the upload of another process is ignored");
}

#[test]
fn overrun_counts_even_if_the_session_expired_before_its_journal_arrived() {
    let (mut fixture, [a]) = Fixture::with_grant(100, 10);
    let window = fixture.account().window().id;
    fixture.apply(Command::ExpireSession { session: a });
    let (spent_bound, overrun) = (Amount::new(10), Amount::new(25));
    let mark = Watermark { session: a, budget: BUDGET, window, spent_bound, settled: spent_bound, overrun };
    fixture.open(1, 2, Evidence::Intact { generation: 1, marks: vec![mark] });
    let report = fixture.ledger.report(BUDGET).unwrap();
    assert_eq!((report.overrun, report.in_doubt, report.free), (overrun, spent_bound, Amount::new(65)));
}

#[test]
fn a_recovered_ledger_skips_ids_and_keeps_the_grants_of_dead_sessions_in_doubt() {
    let (mut fixture, [session]) = Fixture::with_sessions(100);
    fixture.ask(session, 40, 40);
    let held = fixture.ledger.report(BUDGET).unwrap().outstanding;
    fixture.apply(Command::ExpireSession { session });
    assert_eq!(fixture.apply(Command::GoOn { left_out: 1_000_000 }), Outcome::Done);
    let report = fixture.ledger.report(BUDGET).unwrap();
    assert_eq!((report.in_doubt, report.outstanding), (held, held));
    assert_eq!(fixture.open(2, 1, fresh()), SessionId::new(1_000_002));
    let put = fixture.put(
        10,
        Kind::windowed(Calendar::new(Period::Day, ZoneName::utc(), Weekday::Monday)),
        Expected::Absent,
    );
    let Outcome::BudgetStored { budget, revision } = put else { panic!("{put:?}") };
    assert_eq!((budget, revision), (BudgetId::new(1_000_002), Revision::new(1_000_002)));
}
