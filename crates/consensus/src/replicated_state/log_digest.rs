//! A running digest of all applied entries and their outcomes (I9). Once two replicas differ in one outcome,
//! all their later digests differ.

use crate::codec::{self, EntryV1};
use crate::command::Outcome;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::VecDeque;
use std::fmt;

/// The number of past digests kept. It covers the entries that a replica applies while a peer's request is on
/// its way.
const REMEMBERED: usize = 4_096;

/// The version of the digest's input: the bytes of `EntryV1` and of the outcomes, as every release has
/// written them so far.
///
/// A release that encodes an old log's content differently must raise this, or it would appear to diverge
/// from older releases. Digests of different versions are never compared, neither between nodes nor with the
/// one that a node continues from.
pub(crate) const DIGEST_VERSION: u32 = 1;
const _: () =
    assert!(DIGEST_VERSION == 1, "snapshots do not tell the version of their history: first store it there");

/// A digest at a log index. It is equal on all nodes that have applied that index (I9).
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    /// The last applied entry.
    pub applied: u64,
    /// SHA-256.
    pub sha256: [u8; 32],
}

/// The current digest, and those of the most recent entries.
#[derive(Debug, Default)]
pub(super) struct LogDigest {
    /// `None` before the first entry. That entry has index 0, so no index could stand for "none".
    now: Option<Fingerprint>,
    earlier: VecDeque<Fingerprint>,
}

/// The computation of digests. It is separate from [`LogDigest`], so that readers never wait for hashing.
#[derive(Debug, Default)]
pub(super) struct DigestHasher {
    /// A buffer for the input, whose parts are too small to hash efficiently one by one.
    bytes: Vec<u8>,
}

impl LogDigest {
    /// Continues from a snapshot's digest. Earlier digests are unknown.
    pub(super) const fn since(now: Option<Fingerprint>) -> Self {
        Self { now, earlier: VecDeque::new() }
    }

    /// Returns the current digest, or `None` before the first entry.
    pub(super) const fn now(&self) -> Option<Fingerprint> {
        self.now
    }

    /// Returns the digest at `index`, if it is still kept and `version` matches.
    pub(super) fn at(&self, version: u32, index: u64) -> Option<Fingerprint> {
        if version != DIGEST_VERSION {
            return None;
        }
        let now = self.now?;
        if now.applied == index {
            return Some(now);
        }
        let at = self.earlier.binary_search_by_key(&index, |earlier| earlier.applied).ok()?;
        self.earlier.get(at).copied()
    }

    /// Advances to the digest of the next entry.
    pub(super) fn push(&mut self, next: Fingerprint) {
        if self.earlier.len() == REMEMBERED {
            self.earlier.pop_front();
        }
        self.earlier.extend(self.now.replace(next));
    }
}

impl DigestHasher {
    /// Returns the digest that follows `before` after an entry and its outcomes.
    pub(super) fn after(
        &mut self,
        before: Option<Fingerprint>,
        entry: &EntryV1,
        outcomes: &[Outcome],
    ) -> Fingerprint {
        self.bytes.clear();
        codec::append(&mut self.bytes, entry);
        codec::append(&mut self.bytes, &outcomes);
        let before = before.unwrap_or_default().sha256;
        let sum = Sha256::new_with_prefix(before).chain_update(&self.bytes);
        Fingerprint { applied: entry.log_id.index, sha256: sum.finalize().into() }
    }
}

impl Fingerprint {
    /// Returns the digest in hexadecimal.
    #[must_use]
    pub fn hex(&self) -> String {
        self.sha256.iter().map(|byte| format!("{byte:02x}")).collect()
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.hex(), self.applied)
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::tests::frozen;
    use crate::codec::{Kind, LogIdV1, PayloadV1};
    use quorate_membership::{Outcome as Members, Rejection};

    fn entry(index: u64) -> EntryV1 {
        EntryV1 { log_id: LogIdV1 { term: 1, node: 1, index }, payload: PayloadV1::Blank }
    }

    impl LogDigest {
        fn record(&mut self, entry: &EntryV1, outcomes: &[Outcome]) {
            self.push(DigestHasher::default().after(self.now(), entry, outcomes));
        }
    }

    #[test]
    fn one_different_outcome_makes_all_that_follows_different() {
        let (mut ours, mut theirs) = (LogDigest::default(), LogDigest::default());
        let outcomes = [Members::Done, Members::Rejected(Rejection::NotFounded)].map(Outcome::Membership);
        for (history, outcome) in [&mut ours, &mut theirs].into_iter().zip(outcomes) {
            history.record(&entry(1), &[]);
            history.record(&entry(2), &[outcome]);
            history.record(&entry(3), &[]);
        }
        assert_eq!(
            [0, 1].map(|index| ours.at(DIGEST_VERSION, index)),
            [0, 1].map(|index| theirs.at(DIGEST_VERSION, index))
        );
        assert_ne!(ours.at(DIGEST_VERSION, 2), theirs.at(DIGEST_VERSION, 2));
        assert_ne!(ours.now(), theirs.now());
        assert_eq!((ours.at(DIGEST_VERSION, 3), ours.at(DIGEST_VERSION, 4)), (ours.now(), None));
    }

    #[test]
    fn there_is_no_digest_before_the_first_entry() {
        let (fresh, mut begun) = (LogDigest::default(), LogDigest::default());
        begun.record(&entry(0), &[]);
        assert_eq!((fresh.now(), fresh.at(DIGEST_VERSION, 0)), (None, None));
        assert!(begun.at(DIGEST_VERSION, 0).is_some() && begun.at(DIGEST_VERSION, 0) == begun.now());
        let first = begun.now();
        begun.record(&entry(1), &[]);
        assert_eq!(begun.at(DIGEST_VERSION, 0), first);
        assert_eq!(begun.earlier, [first.unwrap()], "nothing stands before the first entry");
        let restored = LogDigest::since(fresh.now());
        assert_eq!((restored.now(), restored.at(DIGEST_VERSION, 0)), (None, None));
    }

    #[test]
    fn a_request_for_another_digest_version_gets_none() {
        let mut history = LogDigest::default();
        history.record(&entry(0), &[]);
        assert_eq!(
            [DIGEST_VERSION - 1, DIGEST_VERSION, DIGEST_VERSION + 1].map(|version| history.at(version, 0)),
            [None, history.now(), None]
        );
    }

    #[test]
    fn the_digest_covers_exactly_the_stored_bytes() {
        let (entries, outcomes) = (frozen(&["v1_entry_", "v1_command_"]), frozen(&["v1_outcome_"]));
        assert!(entries.len() > 50 && outcomes.len() > 4, "the samples are where they were");
        let sum_of =
            |parts: [&[u8]; 2]| <[u8; 32]>::from(Sha256::digest([&[0; 32], parts[0], parts[1]].concat()));
        let digest = |entry: &EntryV1, outcomes: &[Outcome]| {
            DigestHasher::default().after(None, entry, outcomes).sha256
        };
        for sample in &entries {
            let entry = codec::decode(Kind::Entry, sample).unwrap();
            let stored = sum_of([codec::open(Kind::Entry, sample).unwrap(), &[0; 8]]);
            assert_eq!(digest(&entry, &[]), stored, "raise DIGEST_VERSION: {entry:?}");
        }
        let mut blank = Vec::new();
        codec::append(&mut blank, &entry(1));
        for sample in &outcomes {
            let outcomes: Vec<Outcome> = codec::decode(Kind::State, sample).unwrap();
            let stored = sum_of([&blank, codec::open(Kind::State, sample).unwrap()]);
            assert_eq!(digest(&entry(1), &outcomes), stored, "raise DIGEST_VERSION: {outcomes:?}");
        }
    }

    #[test]
    fn the_latest_indices_are_remembered_and_a_snapshot_begins_anew() {
        let mut history = LogDigest::default();
        (1..=2 * REMEMBERED as u64).for_each(|index| history.record(&entry(index), &[]));
        let oldest = REMEMBERED as u64;
        assert!(
            history.at(DIGEST_VERSION, oldest).is_some() && history.at(DIGEST_VERSION, oldest - 1).is_none()
        );
        let since = LogDigest::since(history.now());
        assert_eq!((since.now(), since.at(DIGEST_VERSION, oldest)), (history.now(), None));
    }
}
