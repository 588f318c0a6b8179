//! Rewrites the files that have data of erased people (docs/adr/0069-erasure.md).
//!
//! Only records say whose bodies are whose, so the bodies go first. A crash at any point then leaves work that the
//! next round finds again.

use super::body_frames::Decoder;
use super::checked_files::CheckedFiles;
use super::directory::{Directory, ignore_missing};
use super::file_names::{FileId, FileName, SpendFile};
use super::handle::Store;
use super::spend_file;
use crate::format::{Cell, ParquetFile, Row, to_parquet};
use crate::record::{Erasures, Place, RequestRecord};
use crate::spend::{DAY_MS, Period, SpendRow, Totals};
use foldhash::HashMap;
use quorate_domain::Span;
use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// How long after an erasure a request that it found in flight may still add to the totals.
const IN_FLIGHT_MAX: Span = Span::from_millis(DAY_MS);

impl Store {
    /// Hides erased people from lists and exports from now on. [`Self::erase`] removes them from the files.
    #[doc(hidden)]
    pub fn set_erasures(&self, erasures: Erasures) {
        *self.erasures.lock() = Some(Arc::new(erasures));
    }

    /// Removes erased people from each file that has not been checked since the latest erasure. Call it
    /// regularly, because files also arrive later.
    ///
    /// # Errors
    /// A file cannot be read or written. The other files are still rewritten.
    #[doc(hidden)]
    pub fn erase(&self) -> io::Result<()> {
        let Some(erasures) = self.erasures() else { return Ok(()) };
        let mut checked = self.checked.lock();
        let is_new = checked.begin(&self.directory(), erasures.version())?;
        if self.has_late_records.swap(false, Ordering::AcqRel) || is_new {
            self.flush();
        }
        let (directory, mut result) = (self.directory(), Ok(()));
        let due = checked.missing(&directory);
        for file in due.iter().filter_map(FileId::spend) {
            let erased = self.erase_totals(file, &erasures);
            let is_final = file.period.end() < self.clock.wall();
            result = result.and(erased.map(|clean| checked.add(&directory, clean, is_final)));
        }
        let segments = due.into_iter().filter(|file| file.segment().is_some());
        result.and(self.erase_records(segments, &erasures, &mut checked))
    }

    /// Removes what is personal from records that may come from a file which is not rewritten yet.
    pub(crate) fn hide_erased(&self, records: &mut [RequestRecord]) -> bool {
        let Some(erasures) = self.erasures() else { return false };
        records.iter_mut().map(|record| usize::from(erasures.apply(record))).sum::<usize>() > 0
    }

    fn directory(&self) -> Directory {
        self.writer.lock().directory.clone()
    }

    /// Rewrites the latest version of a spend file, and returns it. It keeps its version, so peers do not send it
    /// again. The lock keeps a checkpoint from replacing it meanwhile.
    fn erase_totals(&self, file: SpendFile, erasures: &Erasures) -> io::Result<FileId> {
        let id = |file| FileId::own(FileName::Spend(file));
        let is_later = file.period.start() > erasures.latest().plus(IN_FLIGHT_MAX);
        if is_later || matches!(file.period, Period::Charges(_)) {
            return Ok(id(file));
        }
        let mut writer = self.writer.lock();
        let Some(file) = writer.directory.stored_version(file) else { return Ok(id(file)) };
        let stored = ParquetFile::open(writer.directory.read_totals(file)?)?;
        let label = |SpendRow { key, .. }: &SpendRow| {
            let (organisation, start) = (key.organisation.as_deref(), file.period.start());
            erasures.label(key.user.as_ref()?, false, Place { organisation, tenants: key.tenants, start })
        };
        let named = rows_with::<SpendRow>(&stored, "user", |name| erasures.has_name(name))?;
        if stored.read_rows::<SpendRow>(&named)?.iter().all(|row| label(row).is_none()) {
            return Ok(id(file));
        }
        let mut totals = Totals::default();
        for mut row in stored.read_fields::<SpendRow>(|_| true)? {
            row.key.user = label(&row).or_else(|| row.key.user.clone());
            totals.add_spend(row.key, &row.amounts);
        }
        let bytes = spend_file::encode(file.period.start(), totals)?;
        let new = id(file).with_checksum(crc32fast::hash(&bytes));
        writer.directory.write(new, &bytes).map(|()| new)
    }

    fn erase_records(
        &self,
        segments: impl Iterator<Item = FileId>,
        erasures: &Erasures,
        checked: &mut CheckedFiles,
    ) -> io::Result<()> {
        let (directory, mut affected, mut result) = (self.directory(), Vec::new(), Ok(()));
        for file in segments {
            match ignore_missing(bodies_to_erase(&directory, file, erasures)) {
                Ok(Some(ids)) => {
                    if !ids.is_empty() {
                        checked.bodies.clear();
                        self.writer.lock().erased_bodies.extend(ids);
                    }
                    affected.push(file);
                }
                Ok(None) => checked.add(&directory, file, true),
                Err(error) => result = result.and(Err(error)),
            }
        }
        self.erase_bodies(checked)?;
        for file in affected {
            result = result.and(ignore_missing(self.rewrite_segment(&directory, file, erasures)));
        }
        result
    }

    fn rewrite_segment(&self, directory: &Directory, file: FileId, erasures: &Erasures) -> io::Result<()> {
        let mut records = directory.open_parquet(file)?.read_fields::<RequestRecord>(|_| true)?;
        records.iter_mut().for_each(|record| _ = erasures.apply(record));
        let bytes = to_parquet(&records)?;
        let mut writer = self.writer.lock();
        // Retention may have deleted it meanwhile.
        if writer.directory.size_of(file).is_none() {
            return Ok(());
        }
        writer.directory.write(file.with_checksum(crc32fast::hash(&bytes)), &bytes)
    }

    fn erase_bodies(&self, checked: &mut CheckedFiles) -> io::Result<()> {
        let files: Vec<_> = self.directory().files().filter(|(file, _)| file.bodies().is_some()).collect();
        // The writer leaves erased bodies out, so only another node's file can gain any.
        let is_due = |(file, bytes): &(FileId, u64)| {
            checked.bodies.get(file).is_none_or(|known| known != bytes && file.inherited_from.is_some())
        };
        for (file, _) in files.into_iter().filter(is_due).collect::<Vec<_>>() {
            let mut writer = self.writer.lock();
            if writer.erased_bodies.is_empty() {
                break;
            }
            let old = ignore_missing(writer.directory.read(file))?;
            if let Some(new) = Decoder::new(&old).without(&writer.erased_bodies)? {
                writer.close_bodies_file();
                if new.is_empty() {
                    writer.directory.remove(file)
                } else {
                    writer.directory.write(file, &new)
                }?;
            }
            checked.bodies.extend(writer.directory.size_of(file).map(|bytes| (file, bytes)));
        }
        Ok(())
    }
}

/// Returns the ids of the bodies of a segment's erased records, or `None` if it has no such record.
fn bodies_to_erase(directory: &Directory, file: FileId, erasures: &Erasures) -> io::Result<Option<Vec<u64>>> {
    let stored = directory.open_parquet(file)?;
    let mut rows = stored.find::<RequestRecord>("score", |_| true)?;
    for field in ["user", "end_user"] {
        rows.extend(rows_with::<RequestRecord>(&stored, field, |name| erasures.has_name(name))?);
    }
    rows.extend(rows_with::<RequestRecord>(&stored, "failure_summary", |text| erasures.has_name_in(text))?);
    rows.sort_unstable();
    rows.dedup();
    let mut found: Option<Vec<u64>> = None;
    for mut record in stored.read_rows::<RequestRecord>(&rows)? {
        let ids = [record.bodies_id, record.failure.provider_message_id];
        if erasures.apply(&mut record) {
            found.get_or_insert_default().extend(ids.into_iter().flatten());
        }
    }
    Ok(found)
}

/// Returns the rows in which a field has a matching text. Each distinct text is tested once.
fn rows_with<R: Row>(
    file: &ParquetFile,
    field: &str,
    matches: impl Fn(&str) -> bool,
) -> io::Result<Vec<usize>> {
    let known = RefCell::new(HashMap::<String, bool>::default());
    file.find::<R>(field, |cell| {
        let Cell::Text(name) = cell else { return false };
        let mut known = known.borrow_mut();
        let is_erased = known.get(name).copied();
        is_erased.unwrap_or_else(|| *known.entry(name.to_owned()).or_insert(matches(name)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Bodies, Erasure};
    use crate::test_data::{START_MS, open, record, settings};
    use quorate_domain::LogTime;
    use std::fs;

    fn erasures() -> Erasures {
        let before = LogTime::from_millis(START_MS + 10);
        let erasure = Erasure { label: "x".into(), digest: 3, before, ..Erasure::default() };
        Erasures::new(vec![erasure], |name| name.len() as u64)
    }

    fn of_ann(number: u64) -> RequestRecord {
        RequestRecord { user: Some("ann".into()), bodies_id: Some(number), ..record(number) }
    }

    fn users(store: &Store) -> Vec<String> {
        let directory = store.directory();
        let files = directory.files().filter(|(file, _)| file.segment().is_some());
        let read =
            |file| directory.open_parquet(file).unwrap().read_fields::<RequestRecord>(|_| true).unwrap();
        files.flat_map(|(file, _)| read(file)).map(|record| record.user.unwrap().to_string()).collect()
    }

    #[test]
    fn a_request_in_flight_is_erased_with_its_late_bodies_and_a_later_one_is_not() {
        let dir = tempfile::tempdir().unwrap();
        let store = open(dir.path(), 1, settings(), &Arc::default());
        store.set_erasures(erasures());
        store.erase().unwrap();
        [1, 20].into_iter().for_each(|number| store.record(of_ann(number)));
        drop(store.current());
        store.erase().unwrap();
        store.record_bodies(1, Bodies::new(b"secret", b""));
        assert_eq!(users(&store), ["x", "ann"]);
        assert_eq!(store.bodies(1, record(1).ended_at, 1).value, None);
    }

    #[test]
    fn a_reader_follows_a_rewritten_segment_and_a_crash_leaves_no_second_copy() {
        let (dir, clock) = (tempfile::tempdir().unwrap(), Arc::default());
        let store = open(dir.path(), 1, settings(), &clock);
        store.record(of_ann(1));
        store.flush();
        let earlier = store.directory();
        let (old, _) = earlier.files().find(|(file, _)| file.segment().is_some()).unwrap();
        let bytes = earlier.read(old).unwrap();
        store.set_erasures(erasures());
        store.erase().unwrap();
        assert_ne!(earlier.read(old).unwrap(), bytes);

        fs::write(earlier.path_of(old), bytes).unwrap();
        let store = open(dir.path(), 1, settings(), &clock);
        store.set_erasures(erasures());
        store.erase().unwrap();
        assert_eq!(users(&store), ["x"]);
    }
}
