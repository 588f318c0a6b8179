//! The watermark journal of the node's wallet: a durable bound on each session's spending (I2, G4).
//!
//! The journal is independent of Raft. It has its own RocksDB and writer thread, so that neither waits for
//! the other's fsync. One fsync serves all waiting writes (docs/adr/0002-storage-layout.md).

use crate::codec::{self, BegunV1, CodecError, Kind, MarkV1, MarkV2};
use crate::host::write_stall_timer::WriteTimer;
use crate::host::{Disk, Host, Table, Write};
use crate::metrics::JournalMetrics;
use crate::store::{Database, META, Writer};
use crate::store_error::StoreError;
use quorate_domain::{Amount, BudgetId, GroupId, LogTime, SessionId, WindowId};
use quorate_ledger::internal::OverspendKey;
use quorate_ledger::{TimeMark, Watermark};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

const MARKS: Table = Table("marks");
const OVERSPENT: Table = Table("overspent");
const TABLES: [Table; 3] = [MARKS, OVERSPENT, META];
const PURPOSE: &str = "watermark journal";
const GENERATION: &[u8] = &[0, 0, 1];
const BEGUN: &[u8] = &[0, 0, 2];
const COPIED: &[u8] = &[0, 0, 3];
/// The prefix of new end users' overspend. It is in `META`, where earlier releases do not look for it.
const PENDING: &[u8] = &[0, 0, 4];

/// A handle on the watermark journal. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Journal {
    database: Arc<Database>,
    writer: Arc<Writer>,
    /// The latest generation assigned to a write, and the latest that is durable.
    generation: Arc<Generation>,
}

/// The contents of a stopped node's journal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct JournalContents {
    /// See [`Journal::load`].
    pub(crate) marks: Vec<Watermark>,
    /// See [`Journal::load_overspent`].
    pub(crate) overspent: BTreeMap<BudgetId, Amount>,
    /// See [`Journal::is_copied`].
    pub(crate) is_copied: bool,
}

#[derive(Debug)]
struct Generation {
    issued: AtomicU64,
    durable: AtomicU64,
}

impl Journal {
    /// Opens or creates the journal in `dir`. Blocks.
    ///
    /// # Errors
    /// Fails if the directory is in use, damaged, foreign or of a newer format, or if the disk is full.
    pub fn open(dir: &Path, metrics: JournalMetrics) -> Result<Self, StoreError> {
        Self::open_on(&*Host::machine().disk, dir, metrics)
    }

    /// Opens the journal like [`Journal::open`], but on the given disk.
    ///
    /// # Errors
    /// The same as [`Journal::open`].
    #[expect(clippy::needless_pass_by_value, reason = "a handle of metrics, given once")]
    pub fn open_on(disk: &dyn Disk, dir: &Path, metrics: JournalMetrics) -> Result<Self, StoreError> {
        let database = Arc::new(Database::open(disk, dir, PURPOSE, &TABLES)?);
        let opened = stored_generation(&database)?;
        let generation = Arc::new(Generation { issued: opened.into(), durable: opened.into() });
        let writer = Arc::new(Writer::start(disk, "journal", &database, metrics.sync.clone())?);
        Ok(Self { database, writer, generation })
    }

    /// Marks the journal in `dir` as part of a copied data directory, whose original may have spent more
    /// since. [`Journal::forget_before`] clears the mark once the ledger has closed the earlier sessions.
    /// Blocks.
    ///
    /// # Errors
    /// The same as [`Journal::open`].
    pub fn note_copied(dir: &Path) -> Result<(), StoreError> {
        Self::note_copied_on(&*Host::machine().disk, dir)
    }

    /// Marks the journal like [`Journal::note_copied`], but on the given disk.
    ///
    /// # Errors
    /// The same as [`Journal::open`].
    pub fn note_copied_on(disk: &dyn Disk, dir: &Path) -> Result<(), StoreError> {
        let database = Database::open(disk, dir, PURPOSE, &TABLES)?;
        database.write_synced(vec![Write::Put { table: META, key: COPIED.to_vec(), value: Vec::new() }])
    }

    /// Returns whether the journal is marked as copied. If so, spending may have exceeded its watermarks.
    /// Blocks.
    ///
    /// # Errors
    /// Fails if the journal cannot be read.
    pub fn is_copied(&self) -> Result<bool, StoreError> {
        is_copied(&self.database)
    }

    /// Returns the timer of the write in progress.
    #[must_use]
    pub fn write_timer(&self) -> WriteTimer {
        self.writer.write_timer().clone()
    }

    /// Returns the durable generation, which counts the writes of watermarks. A lower value than before means
    /// that the disk was rolled back.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.generation.durable.load(Ordering::Acquire)
    }

    /// Returns the watermarks of all remembered sessions, except those of windows that had not begun and so
    /// cannot have been spent from (I6, I15). Blocks.
    ///
    /// # Errors
    /// Fails if a record is damaged.
    pub fn load(&self) -> Result<Vec<Watermark>, StoreError> {
        marks_in(&self.database)
    }

    /// Reads the journal of a stopped node without changing it. A missing journal reads as empty.
    pub(crate) fn read_offline(dir: &Path) -> Result<JournalContents, StoreError> {
        if !dir.exists() {
            return Ok(JournalContents::default());
        }
        let database = Database::open_read_only(dir, PURPOSE, &TABLES)?;
        let (marks, overspent) = (marks_in(&database)?, overspent_in(&database)?.into_iter().collect());
        Ok(JournalContents { marks, overspent, is_copied: is_copied(&database)? })
    }

    /// Returns the bound on the node's overspend of each budget. Blocks.
    ///
    /// # Errors
    /// Fails if a record is damaged.
    pub fn load_overspent(&self) -> Result<Vec<(BudgetId, Amount)>, StoreError> {
        overspent_in(&self.database)
    }

    /// Works like [`Journal::load_overspent`], and includes the overspend of new end users.
    ///
    /// # Errors
    /// Fails if a record is damaged.
    pub fn load_overspent_by_key(&self) -> Result<Vec<(OverspendKey, Amount)>, StoreError> {
        let mut bounds = by_key(&self.load_overspent()?);
        self.database.raw.scan(META, PENDING, &mut |key, value| {
            if !key.starts_with(PENDING) {
                return Ok(ControlFlow::Break(()));
            }
            let (copy, bound) = codec::decode(Kind::PendingOverspend, value)
                .map_err(|error| StoreError::from_codec(&self.database.dir, &error))?;
            bounds.push((OverspendKey::Pending(copy), Amount::new(bound)));
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(bounds)
    }

    /// Durably writes bounds on overspend, which must be journalled before it is spent (G1).
    ///
    /// The generation stays. A node that overspends before its first session would otherwise hide that its
    /// disk was rolled back.
    ///
    /// # Errors
    /// Fails if this or an earlier write failed. Nothing is written after a failure.
    pub async fn write_overspent(&self, bounds: &[(BudgetId, Amount)]) -> Result<(), StoreError> {
        self.write_overspent_by_key(&by_key(bounds)).await
    }

    /// Works like [`Journal::write_overspent`]. A new end user's bound of zero deletes their record.
    ///
    /// # Errors
    /// The same as [`Journal::write_overspent`].
    pub async fn write_overspent_by_key(&self, bounds: &[(OverspendKey, Amount)]) -> Result<(), StoreError> {
        self.writer.write(bounds.iter().map(|(key, bound)| overspend_write(key, bound.get())).collect()).await
    }

    /// Deletes the overspend records of budgets that no longer exist.
    ///
    /// # Errors
    /// Fails if this or an earlier write failed.
    pub async fn forget_overspent(&self, budgets: &[BudgetId]) -> Result<(), StoreError> {
        let delete = |budget: &BudgetId| Write::Delete { table: OVERSPENT, key: budget_key(*budget) };
        self.writer.write(budgets.iter().map(delete).collect()).await
    }

    /// Writes watermarks and the time up to which windows have begun, and raises the generation. All are
    /// durable when this returns (I2, I15).
    ///
    /// Writes must not overlap, or the later one could store the lower generation.
    ///
    /// # Errors
    /// Fails if this or an earlier write failed. Nothing is written after a failure.
    pub async fn write(&self, begun: TimeMark, marks: Vec<Watermark>) -> Result<(), StoreError> {
        let stored = BegunV1 { session: begun.session.get(), upto: begun.upto.millis() };
        let value = codec::encode(Kind::Begun, &stored);
        let begun = Write::Put { table: META, key: BEGUN.to_vec(), value };
        self.write_with_generation(marks.iter().map(put).chain([begun]).collect()).await
    }

    /// Deletes the watermarks of windows that the ledger has fully accounted for.
    ///
    /// # Errors
    /// Fails if this or an earlier write failed.
    pub async fn forget(
        &self,
        session: SessionId,
        windows: &[(BudgetId, WindowId)],
    ) -> Result<(), StoreError> {
        let delete = |(budget, window): &(BudgetId, WindowId)| Write::Delete {
            table: MARKS,
            key: mark_key(session, *budget, *window),
        };
        self.writer.write(windows.iter().map(delete).collect()).await
    }

    /// Deletes the watermarks of all sessions before `session`, which the ledger has closed, and clears the
    /// copied mark.
    ///
    /// The generation continues from at least `ledger_generation`. That is higher than the journal's own
    /// after an old disk was restored.
    ///
    /// # Errors
    /// Fails if this or an earlier write failed.
    pub async fn forget_before(&self, session: SessionId, ledger_generation: u64) -> Result<(), StoreError> {
        let (from, to) = (session_key(SessionId::new(0)), session_key(session));
        self.generation.issued.fetch_max(ledger_generation, Ordering::AcqRel);
        let is_copied = Write::Delete { table: META, key: COPIED.to_vec() };
        self.write_with_generation(vec![Write::DeleteRange { table: MARKS, from, to }, is_copied]).await
    }

    async fn write_with_generation(&self, mut writes: Vec<Write>) -> Result<(), StoreError> {
        let generation = self.generation.issued.fetch_add(1, Ordering::AcqRel) + 1;
        let value = codec::encode(Kind::Generation, &generation);
        writes.push(Write::Put { table: META, key: GENERATION.to_vec(), value });
        self.writer.write(writes).await?;
        self.generation.durable.fetch_max(generation, Ordering::AcqRel);
        Ok(())
    }

    /// Flushes queued writes and stops the writer thread. Blocks.
    pub fn close(&self) {
        self.writer.stop();
    }
}

fn marks_in(database: &Database) -> Result<Vec<Watermark>, StoreError> {
    let begun = stored_begun(database)?;
    let mut marks = Vec::new();
    database.raw.scan(MARKS, &[], &mut |key, value| {
        let mark = read(database, key, value)?;
        marks.extend(begun.is_none_or(|begun| begun.allows(&mark)).then_some(mark));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(marks)
}

fn overspent_in(database: &Database) -> Result<Vec<(BudgetId, Amount)>, StoreError> {
    let mut overspent = Vec::new();
    database.raw.scan(OVERSPENT, &[], &mut |key, value| {
        let bound: u64 = codec::decode(Kind::Overspent, value)
            .map_err(|error| StoreError::from_codec(&database.dir, &error))?;
        overspent.push((BudgetId::new(number(database, key, 2)?), Amount::new(bound)));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(overspent)
}

fn by_key(bounds: &[(BudgetId, Amount)]) -> Vec<(OverspendKey, Amount)> {
    bounds.iter().map(|&(budget, bound)| (OverspendKey::Budget(budget), bound)).collect()
}

fn overspend_write(key: &OverspendKey, bound: u64) -> Write {
    match key {
        OverspendKey::Budget(budget) => Write::Put {
            table: OVERSPENT,
            key: budget_key(*budget),
            value: codec::encode(Kind::Overspent, &bound),
        },
        OverspendKey::Pending(copy) => {
            let record = |bound: u64| codec::encode(Kind::PendingOverspend, &(copy, bound));
            let key = [PENDING, &record(0)].concat();
            match bound {
                0 => Write::Delete { table: META, key },
                _ => Write::Put { table: META, key, value: record(bound) },
            }
        }
    }
}

fn is_copied(database: &Database) -> Result<bool, StoreError> {
    Ok(database.get(META, COPIED)?.is_some())
}

fn stored_generation(database: &Database) -> Result<u64, StoreError> {
    let Some(bytes) = database.get(META, GENERATION)? else { return Ok(0) };
    codec::decode(Kind::Generation, &bytes).map_err(|error| StoreError::from_codec(&database.dir, &error))
}

/// Reads the time up to which windows had begun. A journal of another release may lack this record.
fn stored_begun(database: &Database) -> Result<Option<TimeMark>, StoreError> {
    let Some(bytes) = database.get(META, BEGUN)? else { return Ok(None) };
    let stored: BegunV1 =
        codec::decode(Kind::Begun, &bytes).map_err(|error| StoreError::from_codec(&database.dir, &error))?;
    Ok(Some(TimeMark { session: SessionId::new(stored.session), upto: LogTime::from_millis(stored.upto) }))
}

fn session_key(session: SessionId) -> Vec<u8> {
    [&GroupId::default().get().to_be_bytes()[..], &session.get().to_be_bytes()].concat()
}

fn budget_key(budget: BudgetId) -> Vec<u8> {
    [&GroupId::default().get().to_be_bytes()[..], &budget.get().to_be_bytes()].concat()
}

fn mark_key(session: SessionId, budget: BudgetId, window: WindowId) -> Vec<u8> {
    let mut key = session_key(session);
    key.extend(budget.get().to_be_bytes());
    key.extend(window.start().millis().to_be_bytes());
    key
}

fn put(mark: &Watermark) -> Write {
    let key = mark_key(mark.session, mark.budget, mark.window);
    let stored = MarkV2 {
        spent_bound: mark.spent_bound.get(),
        settled: mark.settled.get(),
        overrun: mark.overrun.get(),
    };
    Write::Put { table: MARKS, key, value: codec::encode(Kind::MarkV2, &stored) }
}

fn read(database: &Database, key: &[u8], value: &[u8]) -> Result<Watermark, StoreError> {
    let stored = stored(value).map_err(|error| StoreError::from_codec(&database.dir, &error))?;
    let number = |from| number(database, key, from);
    Ok(Watermark {
        session: SessionId::new(number(2)?),
        budget: BudgetId::new(number(10)?),
        window: WindowId::beginning(LogTime::from_millis(number(18)?)),
        spent_bound: Amount::new(stored.spent_bound),
        settled: Amount::new(stored.settled),
        overrun: Amount::new(stored.overrun),
    })
}

fn number(database: &Database, key: &[u8], from: usize) -> Result<u64, StoreError> {
    let bytes = key.get(from..from + 8).and_then(|bytes| bytes.try_into().ok());
    bytes.map(u64::from_be_bytes).ok_or_else(|| StoreError::Corrupt {
        dir: database.dir.clone(),
        cause: format!("a journal record has an invalid key of {} bytes", key.len()),
    })
}

fn stored(value: &[u8]) -> Result<MarkV2, CodecError> {
    if Kind::Mark.is_of(value) {
        return codec::decode::<MarkV1>(Kind::Mark, value).map(MarkV2::from);
    }
    codec::decode(Kind::MarkV2, value)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trust::tests::ManualClock;
    use tempfile::TempDir;

    fn open(dir: &TempDir) -> Journal {
        let mut registry = prometheus_client::registry::Registry::default();
        Journal::open(dir.path(), JournalMetrics::register(&mut registry, ManualClock::at(0))).unwrap()
    }

    fn mark(session: u64, budget: u64, spent: u64) -> Watermark {
        Watermark {
            session: SessionId::new(session),
            budget: BudgetId::new(budget),
            window: WindowId::beginning(LogTime::from_millis(60_000)),
            spent_bound: Amount::new(spent),
            settled: Amount::new(spent / 2),
            overrun: Amount::new(spent / 5),
        }
    }

    fn begun(session: u64, upto: u64) -> TimeMark {
        TimeMark { session: SessionId::new(session), upto: LogTime::from_millis(upto) }
    }

    #[tokio::test]
    async fn watermarks_of_windows_that_had_not_begun_are_ignored() {
        let dir = TempDir::new().unwrap();
        let journal = open(&dir);
        journal.write(begun(2, 59_999), vec![mark(1, 1, 10), mark(2, 1, 30)]).await.unwrap();
        // The record covers only session 2, so the earlier session's watermark still counts.
        assert_eq!(journal.load().unwrap(), [mark(1, 1, 10)]);
        journal.write(begun(2, 60_000), vec![]).await.unwrap();
        assert_eq!(journal.load().unwrap(), [mark(1, 1, 10), mark(2, 1, 30)]);
        journal.close();
    }

    #[tokio::test]
    async fn the_last_mark_of_each_account_is_there_after_a_restart_and_each_write_raises_the_generation() {
        let dir = TempDir::new().unwrap();
        let journal = open(&dir);
        assert_eq!(journal.generation(), 0);
        let begun = begun(2, 60_000);
        journal.write(begun, vec![mark(1, 1, 10), mark(1, 2, 20), mark(2, 1, 30)]).await.unwrap();
        journal.write(begun, vec![mark(1, 1, 15)]).await.unwrap();
        journal.close();
        drop(journal);
        let journal = open(&dir);
        assert_eq!(journal.generation(), 2);
        assert_eq!(journal.load().unwrap(), [mark(1, 1, 15), mark(1, 2, 20), mark(2, 1, 30)]);
        let settled = (mark(1, 2, 20).budget, mark(1, 2, 20).window);
        journal.forget(SessionId::new(1), &[settled]).await.unwrap();
        assert_eq!(journal.load().unwrap(), [mark(1, 1, 15), mark(2, 1, 30)]);
        journal.forget_before(SessionId::new(2), 0).await.unwrap();
        assert_eq!(journal.load().unwrap(), [mark(2, 1, 30)]);
        assert_eq!(journal.generation(), 3);
        journal.forget_before(SessionId::new(2), 500).await.unwrap();
        assert_eq!(journal.generation(), 501, "it continues from the ledger's generation");
        journal.close();
        assert!(journal.write(begun, vec![mark(2, 1, 40)]).await.is_err());
    }

    #[tokio::test]
    async fn a_journal_counts_as_copied_until_earlier_sessions_are_closed() {
        let dir = TempDir::new().unwrap();
        let journal = open(&dir);
        journal.write(begun(2, 60_000), vec![mark(1, 1, 10)]).await.unwrap();
        assert!(!journal.is_copied().unwrap());
        journal.close();
        drop(journal);
        Journal::note_copied(dir.path()).unwrap();
        let contents = Journal::read_offline(dir.path()).unwrap();
        assert_eq!((contents.marks, contents.is_copied), (vec![mark(1, 1, 10)], true));
        let journal = open(&dir);
        assert!(journal.is_copied().unwrap());
        journal.forget_before(SessionId::new(2), 0).await.unwrap();
        assert!(!journal.is_copied().unwrap());
        journal.close();
    }

    #[tokio::test]
    async fn overspend_survives_a_restart_and_the_removal_of_sessions() {
        let dir = TempDir::new().unwrap();
        let journal = open(&dir);
        let of = |budget, bound| (BudgetId::new(budget), Amount::new(bound));
        journal.write_overspent(&[of(1, 10), of(2, 20)]).await.unwrap();
        journal.write_overspent(&[of(1, 7)]).await.unwrap();
        journal.forget_before(SessionId::new(9), 0).await.unwrap();
        journal.close();
        drop(journal);
        let journal = open(&dir);
        assert_eq!(journal.generation(), 1, "overspend must not hide a rollback");
        assert_eq!(journal.load_overspent().unwrap(), [of(1, 7), of(2, 20)]);
        assert_eq!(journal.load().unwrap(), []);
        journal.forget_overspent(&[BudgetId::new(1)]).await.unwrap();
        assert_eq!(journal.load_overspent().unwrap(), [of(2, 20)]);
    }
}
