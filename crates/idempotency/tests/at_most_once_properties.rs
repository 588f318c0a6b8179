//! Checks I14 and I9 over random logs with duplicate, late and reordered commands, and with dying owners.

#![expect(clippy::unwrap_used, reason = "a test that finds something else has failed")]

use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;
use quorate_domain::{BootId, KeyId, LogTime, SessionId, Span};
use quorate_idempotency::{
    Begin, Command, Digest, End, Ending, Lookup, Outcome, Owner, RecordId, Records, StoredResponse,
};
use std::collections::{BTreeMap, BTreeSet};

const KEEP_MS: u64 = 50;
const RECORDS_MAX: u64 = 8;
const BYTES_MAX: u64 = 40;

/// One step of a random log. The ranges are small, so that the same records and owners recur.
#[derive(Clone, Copy, Debug)]
enum Event {
    Begin {
        name: u8,
        owner: u8,
        body: u8,
    },
    End {
        name: u8,
        owner: u8,
        ending: u8,
    },
    TimePasses {
        millis: u8,
    },
    SessionDies {
        session: u8,
    },
    /// A duplicate of an earlier command, after any delay.
    Duplicate {
        which: usize,
    },
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        4 => (0..4_u8, 0..6_u8, 0..2_u8).prop_map(|(name, owner, body)| Event::Begin { name, owner, body }),
        4 => (0..4_u8, 0..6_u8, 0..40_u8).prop_map(|(name, owner, ending)| Event::End { name, owner, ending }),
        2 => (0..40_u8).prop_map(|millis| Event::TimePasses { millis }),
        1 => (0..3_u8).prop_map(|session| Event::SessionDies { session }),
        2 => any::<usize>().prop_map(|which| Event::Duplicate { which }),
    ]
}

fn name(number: u8) -> RecordId {
    RecordId { key: KeyId::new(u64::from(number % 2)), text: Digest::of(&[&[number]]) }
}

fn owner(number: u8) -> Owner {
    let session = SessionId::new(u64::from(number % 3));
    Owner { session, boot: BootId::new(7), number: u64::from(number) }
}

fn begin((of, by, body): (u8, u8, u8)) -> Command {
    let (fingerprint, keep) = (Digest::of(&[&[body]]), Span::from_millis(KEEP_MS));
    Command::Begin(Begin { name: name(of), fingerprint, owner: owner(by), keep, records_max: RECORDS_MAX })
}

fn end((of, by, ending): (u8, u8, u8)) -> Command {
    let body = Bytes::from(vec![ending; usize::from(ending)]);
    let ending = match ending {
        0 => Ending::Unknown,
        1 => Ending::NotKept,
        2..6 => Ending::Released,
        status => {
            Ending::Kept(StoredResponse { status: u16::from(status), content_type: None, cut_to: None, body })
        }
    };
    Command::End(End { name: name(of), owner: owner(by), ending, bytes_max: BYTES_MAX })
}

/// The state that clients may expect from the outcomes so far.
#[derive(Debug, Default)]
struct Expected {
    /// The owner and start time of each execution that has begun and not ended.
    executes: BTreeMap<RecordId, (Owner, u64)>,
    /// The end time of each finished execution, with the status of its response if that was stored.
    done: BTreeMap<RecordId, (u64, Option<u16>)>,
}

struct Model {
    records: Records,
    now: u64,
    dead: BTreeSet<SessionId>,
    log: Vec<Command>,
    expected: Expected,
}

impl Model {
    fn new() -> Self {
        let (records, dead, log) = (Records::default(), BTreeSet::new(), Vec::new());
        Self { records, now: 0, dead, log, expected: Expected::default() }
    }

    fn apply_event(&mut self, event: Event) {
        match event {
            Event::Begin { name, owner, body } => self.commit(begin((name, owner, body))),
            Event::End { name, owner, ending } => self.commit(end((name, owner, ending))),
            Event::TimePasses { millis } => self.now += u64::from(millis),
            Event::SessionDies { session } => {
                self.dead.insert(SessionId::new(u64::from(session)));
            }
            Event::Duplicate { which } if !self.log.is_empty() => {
                let command = self.log[which % self.log.len()].clone();
                // The `consensus` crate drops duplicates of commands that are not idempotent.
                if command.is_idempotent() {
                    self.commit(command);
                }
            }
            Event::Duplicate { .. } => {}
        }
    }

    fn commit(&mut self, command: Command) {
        let dead = self.dead.clone();
        let is_live = move |session| !dead.contains(&session);
        let outcome = self.records.apply(LogTime::from_millis(self.now), command.clone(), &is_live);
        self.records.validate().unwrap();
        assert!(self.records.len() as u64 <= RECORDS_MAX && self.records.bytes() <= BYTES_MAX);
        let mut twin = self.records.clone();
        if command.is_idempotent() {
            twin.apply(LogTime::from_millis(self.now), command.clone(), &is_live);
            assert_eq!(twin, self.records, "a duplicate must change nothing");
        }
        self.check_outcome(&command, outcome);
        self.log.push(command);
    }

    fn check_outcome(&mut self, command: &Command, outcome: Outcome) {
        let Expected { executes, done } = &mut self.expected;
        match (command, outcome) {
            (Command::Begin(begin), Outcome::Begun) => {
                if let Some((at, _)) = done.remove(&begin.name) {
                    assert!(self.now >= at + KEEP_MS, "I14: executed at {at} and again at {}", self.now);
                }
                let begun = (begin.owner, self.now);
                let (other, since) = *executes.entry(begin.name).or_insert(begun);
                if other != begin.owner {
                    let is_forgotten = self.dead.contains(&other.session) && self.now >= since + KEEP_MS;
                    assert!(is_forgotten, "I14: {other:?} executes it since {since}, and {begun:?} begins");
                    executes.insert(begin.name, begun);
                }
            }
            (Command::End(end), Outcome::Ended) => {
                let is_owners = executes.get(&end.name).is_some_and(|(owner, _)| *owner == end.owner);
                if is_owners {
                    executes.remove(&end.name);
                    let status = match &end.ending {
                        Ending::Released => return,
                        Ending::Kept(answer) => Some(answer.status),
                        Ending::NotKept | Ending::Unknown => None,
                    };
                    done.insert(end.name, (self.now, status));
                }
            }
            (Command::Begin(_) | Command::End(_), _) => {}
        }
        self.check_finished_requests();
    }

    /// Checks that each finished request keeps its record until it expires, and that a stored response is its
    /// own.
    fn check_finished_requests(&self) {
        for (name, (at, status)) in &self.expected.done {
            if self.now >= at + KEEP_MS {
                continue;
            }
            let found =
                [0, 1].map(|body| self.records.lookup(name, &Digest::of(&[&[body]]), &|_| true)).into_iter();
            let found: Vec<_> = found.filter(|found| *found != Lookup::OtherRequest).collect();
            let matches = match found.as_slice() {
                [Lookup::Kept(answer)] => Some(answer.status) == *status,
                [Lookup::NotKept | Lookup::Unknown] => true,
                _ => false,
            };
            assert!(matches, "I14: {name:?} was executed at {at} with {status:?}, and {found:?} is found");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn a_request_is_executed_once_despite_duplicates_delays_and_crashes(events in vec(event(), 0..60)) {
        let mut model = Model::new();
        for event in events {
            model.apply_event(event);
        }
    }

    #[test]
    fn the_same_log_gives_the_same_records_and_outcomes(events in vec(event(), 0..60)) {
        let models = [(), ()].map(|()| {
            let mut model = Model::new();
            for event in events.clone() {
                model.apply_event(event);
            }
            model.records
        });
        prop_assert_eq!(&models[0], &models[1]);
    }
}
