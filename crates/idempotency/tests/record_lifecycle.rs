//! Scripted tests of a record's life: begin, end, lookup, expiry and eviction.

#![expect(clippy::unwrap_used, reason = "a test that finds something else has failed")]

use bytes::Bytes;
use expect_test::{Expect, expect};
use quorate_domain::{BootId, KeyId, LogTime, SessionId, Span};
use quorate_idempotency::{
    Begin, Command, Digest, End, Ending, Outcome, Owner, RecordId, Records, StoredResponse,
};
use std::fmt::Write as _;

const KEEP: Span = Span::from_millis(1_000);

/// A table with a clock and a transcript of outcomes. Sessions with ids up to `dead` have died.
struct Model {
    records: Records,
    at: u64,
    dead: u64,
    transcript: String,
    records_max: u64,
    bytes_max: u64,
}

fn name(key: u64, text: &str) -> RecordId {
    RecordId { key: KeyId::new(key), text: Digest::of(&[text.as_bytes()]) }
}

fn owner(session: u64, number: u64) -> Owner {
    Owner { session: SessionId::new(session), boot: BootId::new(session), number }
}

fn kept(text: &str) -> Ending {
    let body = Bytes::copy_from_slice(text.as_bytes());
    Ending::Kept(StoredResponse { status: 200, content_type: None, cut_to: None, body })
}

impl Model {
    fn new() -> Self {
        let (records, transcript) = (Records::default(), String::new());
        Self { records, at: 0, dead: 0, transcript, records_max: 100, bytes_max: 100 }
    }

    fn apply(&mut self, command: Command) -> Outcome {
        let dead = self.dead;
        let is_live = move |session: SessionId| session.get() > dead;
        let outcome = self.records.apply(LogTime::from_millis(self.at), command, &is_live);
        self.records.validate().unwrap();
        outcome
    }

    fn begin(mut self, of: RecordId, body: &str, owner: Owner) -> Self {
        let (fingerprint, records_max) = (Digest::of(&[body.as_bytes()]), self.records_max);
        let begin = Begin { name: of, fingerprint, owner, keep: KEEP, records_max };
        let outcome = self.apply(Command::Begin(begin));
        writeln!(self.transcript, "{outcome:?}").unwrap();
        self
    }

    fn end(mut self, of: RecordId, owner: Owner, ending: Ending) -> Self {
        let bytes_max = self.bytes_max;
        let outcome = self.apply(Command::End(End { name: of, owner, ending, bytes_max }));
        writeln!(self.transcript, "{outcome:?}").unwrap();
        self
    }

    fn lookup(mut self, of: RecordId, body: &str) -> Self {
        let dead = self.dead;
        let found =
            self.records.lookup(&of, &Digest::of(&[body.as_bytes()]), &|session| session.get() > dead);
        writeln!(self.transcript, "{found:?}").unwrap();
        self
    }

    fn at(mut self, millis: u64) -> Self {
        self.at = millis;
        self.records.advance(LogTime::from_millis(millis), &|session| session.get() > self.dead);
        self.records.validate().unwrap();
        self
    }

    fn kill_session(self, session: u64) -> Self {
        Self { dead: session, ..self }
    }

    fn check(&self, expected: &Expect) {
        expected.assert_eq(&self.transcript);
    }
}

#[test]
fn a_retry_finds_the_response_and_a_different_request_is_detected() {
    let (a, me) = (name(1, "a"), owner(1, 1));
    Model::new()
        .begin(a, "body", me)
        .lookup(a, "body")
        .begin(a, "body", owner(2, 1))
        .end(a, me, kept("hello"))
        .lookup(a, "body")
        .lookup(a, "another body")
        .begin(a, "body", owner(2, 2))
        .lookup(name(2, "a"), "body")
        .check(&expect![[r#"
            Begun
            InFlight
            Found
            Ended
            Kept(Answer(200, 5 bytes))
            OtherRequest
            Found
            Nothing
        "#]]);
}

#[test]
fn a_dead_owners_record_is_unknown_until_it_ends_and_cannot_begin_again() {
    let (a, me) = (name(1, "a"), owner(1, 1));
    Model::new()
        .begin(a, "body", me)
        .kill_session(1)
        .lookup(a, "body")
        .begin(a, "body", owner(2, 1))
        .begin(name(1, "b"), "body", owner(1, 2))
        .end(a, me, kept("late"))
        .lookup(a, "body")
        .check(&expect![[r#"
            Begun
            Unknown
            Found
            OwnerGone
            Ended
            Kept(Answer(200, 4 bytes))
        "#]]);
}

#[test]
fn a_released_name_can_be_claimed_again_and_only_the_new_owner_ends_it() {
    let (a, first, second) = (name(1, "a"), owner(1, 1), owner(2, 1));
    Model::new()
        .begin(a, "body", first)
        .end(a, first, Ending::Released)
        .begin(a, "another body", second)
        .end(a, first, kept("not mine"))
        .lookup(a, "another body")
        .end(a, second, Ending::Unknown)
        .end(a, second, Ending::Released)
        .lookup(a, "another body")
        .check(&expect![[r#"
            Begun
            Ended
            Begun
            NotYours
            InFlight
            Ended
            Ended
            Unknown
        "#]]);
}

#[test]
fn records_expire_by_log_time_but_not_while_their_owner_lives() {
    let (a, b, me) = (name(1, "a"), name(1, "b"), owner(1, 1));
    Model::new()
        .begin(a, "body", me)
        .begin(b, "body", owner(1, 2))
        .at(900)
        .end(a, me, kept("x"))
        .at(1_899)
        .lookup(a, "body")
        .lookup(b, "body")
        .at(1_900)
        .lookup(a, "body")
        .begin(a, "new body", owner(1, 3))
        .kill_session(1)
        .lookup(b, "body")
        .at(3_000)
        .lookup(b, "body")
        .check(&expect![[r#"
            Begun
            Begun
            Ended
            Kept(Answer(200, 1 bytes))
            InFlight
            Nothing
            Begun
            Unknown
            Nothing
        "#]]);
}

#[test]
fn the_oldest_responses_are_evicted_and_their_records_stay() {
    let mut model = Model { bytes_max: 20, ..Model::new() };
    for (number, key) in [1, 1, 2, 2].into_iter().enumerate() {
        let (of, me) = (name(key, &number.to_string()), owner(1, number as u64));
        model = model.begin(of, "body", me).end(of, me, kept("12345678"));
    }
    model.transcript.clear();
    model
        .lookup(name(1, "0"), "body")
        .lookup(name(1, "1"), "body")
        .lookup(name(2, "2"), "body")
        .lookup(name(2, "3"), "body")
        .begin(name(1, "0"), "body", owner(1, 9))
        .begin(name(3, "4"), "body", owner(1, 10))
        .end(name(3, "4"), owner(1, 10), kept("larger than half of it"))
        .lookup(name(3, "4"), "body")
        .check(&expect![[r#"
            NotKept
            Kept(Answer(200, 8 bytes))
            NotKept
            Kept(Answer(200, 8 bytes))
            Found
            Begun
            Ended
            NotKept
        "#]]);
}

#[test]
fn one_api_key_gets_half_of_the_records_and_none_is_evicted_early() {
    let model = Model { records_max: 4, ..Model::new() };
    model
        .begin(name(1, "a"), "body", owner(1, 1))
        .begin(name(1, "b"), "body", owner(1, 2))
        .begin(name(1, "c"), "body", owner(1, 3))
        .begin(name(2, "a"), "body", owner(1, 4))
        .begin(name(3, "a"), "body", owner(1, 5))
        .begin(name(4, "a"), "body", owner(1, 6))
        .end(name(2, "a"), owner(1, 4), Ending::NotKept)
        .begin(name(4, "a"), "body", owner(1, 7))
        .at(1_000)
        .begin(name(4, "a"), "body", owner(1, 8))
        .check(&expect![[r#"
            Begun
            Begun
            Full
            Begun
            Begun
            Full
            Ended
            Full
            Begun
        "#]]);
}
