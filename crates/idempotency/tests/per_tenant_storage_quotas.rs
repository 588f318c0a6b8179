//! Tests of the shares of teams and organisations.

#![expect(clippy::unwrap_used, reason = "a test that finds something else has failed")]

use quorate_domain::{BootId, KeyId, LogTime, SessionId, Span};
use quorate_idempotency::{
    Begin, Command, Digest, End, Ending, KeyTenants, Lookup, Outcome, Owner, RecordId, Records,
    StoredResponse,
};

const RECORDS_MAX: u64 = 100;
const BYTES_MAX: u64 = 1_000;

/// Every request has a key of its own, so that only the shares of tenants hold it back.
#[derive(Default)]
struct Table {
    records: Records,
    requests: u64,
}

impl Table {
    /// Stores a response of this size. Returns its record's id, or `None` if the table is full.
    fn store(&mut self, organisation: &str, team: &str, size: usize) -> Option<RecordId> {
        self.requests += 1;
        let name = RecordId { key: KeyId::new(self.requests), text: Digest::of(&[]) };
        let owner = Owner { session: SessionId::new(1), boot: BootId::new(1), number: self.requests };
        let (fingerprint, keep) = (Digest::of(&[]), Span::from_millis(1_000));
        let tenants = KeyTenants { organisation: Some(organisation.into()), team: Some(team.into()) };
        let mut apply = |command| {
            self.records.apply_with_tenants(LogTime::default(), command, &|_| true, tenants.clone())
        };
        if apply(Command::Begin(Begin { name, fingerprint, owner, keep, records_max: RECORDS_MAX }))
            == Outcome::Full
        {
            return None;
        }
        let answer =
            StoredResponse { status: 200, content_type: None, cut_to: None, body: vec![0; size].into() };
        apply(Command::End(End { name, owner, ending: Ending::Kept(answer), bytes_max: BYTES_MAX }));
        self.records.validate().unwrap();
        Some(name)
    }

    fn fill(&mut self, organisation: &str, team: &str) -> usize {
        std::iter::from_fn(|| self.store(organisation, team, 0)).count()
    }
}

#[test]
fn a_team_leaves_room_for_its_organisation_and_that_for_others() {
    let mut table = Table::default();
    assert_eq!(["red", "blue", "green"].map(|team| table.fill("acme", team)), [50, 25, 0]);
    assert_eq!(table.fill("beta", "search"), 13);
    table.records.advance(LogTime::from_millis(1_001), &|_| true);
    assert!(table.records.tenants().is_empty(), "expired records leave nothing behind");
}

#[test]
fn the_large_responses_of_one_team_do_not_push_out_another_teams() {
    let mut table = Table::default();
    let others = table.store("beta", "search", 100).unwrap();
    let own: Vec<_> = (0..20).map(|_| table.store("acme", "red", 100).unwrap()).collect();
    let is_kept =
        |name: &RecordId| matches!(table.records.lookup(name, &Digest::of(&[]), &|_| true), Lookup::Kept(_));
    assert_eq!([&others, &own[0], &own[19]].map(is_kept), [true, false, true]);
}
