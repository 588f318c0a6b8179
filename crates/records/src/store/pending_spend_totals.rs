//! The totals that are not in their period's file yet, and the checkpoint that adds them to it.

use super::directory::Directory;
use super::file_names::{FileId, FileName, SpendFile};
use super::spend_file;
use crate::format::{ParquetFile, encode_parquet};
use crate::record::RequestRecord;
use crate::spend::{ChargeRow, HALF_HOUR_MS, Period, SpendKey, SpendRow, Totals};
use quorate_domain::LogTime;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};

/// A day's file keeps only a budget's latest windows, as the ledger does. A budget can have one a minute.
const WINDOWS_KEPT: usize = 3;

#[derive(Default)]
struct Delta {
    totals: Totals,
    /// The sequence number of the last record in it.
    version: u64,
}

/// This node's additions to each period since its file was written.
#[derive(Default)]
pub(super) struct PendingTotals {
    deltas: BTreeMap<Period, Delta>,
    /// Files that began earlier are not extended. They may come from a backup, and peers may have later versions.
    pub(super) since_min: u64,
}

impl PendingTotals {
    pub(super) fn is_empty(&self) -> bool {
        self.deltas.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Period, &Totals)> {
        self.deltas.iter().map(|(period, delta)| (*period, &delta.totals))
    }

    /// Adds the totals of new records from the half hour of `at`. The last has the sequence number `version`.
    pub(super) fn add(&mut self, period: Period, at: LogTime, new: &Totals, version: u64) {
        let is_of_charges = matches!(period, Period::Charges(_));
        if is_of_charges && new.charges.is_empty() {
            return;
        }
        let delta = self.deltas.entry(period).or_default();
        delta.version = version;
        if is_of_charges {
            new.charges.values().for_each(|row| delta.totals.add_charges(*row));
        } else {
            let minute = matches!(period, Period::Hour(_)).then_some(at.millis() / HALF_HOUR_MS % 2 * 30);
            for (key, amounts) in &new.spend {
                delta.totals.add_spend(SpendKey { minute, ..key.clone() }, amounts);
            }
        }
    }

    /// Adds a record that was written before a crash to the periods whose files lack it.
    pub(super) fn replay(&mut self, record: &RequestRecord, directory: &Directory) {
        let mut totals = Totals::default();
        totals.add_record(record);
        for period in Period::containing(record.ended_at) {
            if directory.spend_files_of(period, record.node).all(|file| file.version < record.sequence) {
                self.add(period, record.ended_at, &totals, record.sequence);
            }
        }
    }

    /// Writes a new version of each changed period's file, and returns the number of rows. After an error, the
    /// rest stays pending.
    pub(super) fn checkpoint(&mut self, directory: &mut Directory, node: u64) -> io::Result<usize> {
        let mut n_rows = 0;
        while let Some(entry) = self.deltas.first_entry() {
            let (period, Delta { totals, version }) = (*entry.key(), entry.get());
            let (mut totals, version, mut since) = (totals.clone(), *version, *version);
            if let Some(file) =
                directory.spend_files_of(period, node).next().filter(|it| it.since >= self.since_min)
            {
                match add_stored(&mut totals, directory, file) {
                    Ok(()) => since = file.since,
                    // The damaged file stays, and makes reports partial until a peer's copy replaces it.
                    Err(error) if error.kind() == ErrorKind::InvalidData => {}
                    Err(error) => return Err(error),
                }
            }
            n_rows += totals.spend.len() + totals.charges.len();
            let bytes = encode(period, totals)?;
            let file = SpendFile { period, node, since, version, checksum: crc32fast::hash(&bytes) };
            directory.write(FileId::own(FileName::Spend(file)), &bytes)?;
            entry.remove();
        }
        Ok(n_rows)
    }
}

fn add_stored(totals: &mut Totals, directory: &Directory, file: SpendFile) -> io::Result<()> {
    let stored = ParquetFile::open(directory.read_totals(file)?)?;
    if let Period::Charges(_) = file.period {
        stored.read_fields(|_| true)?.into_iter().for_each(|row| totals.add_charges(row));
    } else {
        stored
            .read_fields(|_| true)?
            .into_iter()
            .for_each(|row: SpendRow| totals.add_spend(row.key, &row.amounts));
    }
    Ok(())
}

fn encode(period: Period, totals: Totals) -> io::Result<Vec<u8>> {
    if let Period::Charges(_) = period {
        let rows: Vec<&ChargeRow> = totals.charges.values().collect();
        let by_budget = rows.chunk_by(|one, other| one.budget == other.budget);
        let latest = by_budget.flat_map(|windows| &windows[windows.len().saturating_sub(WINDOWS_KEPT)..]);
        return encode_parquet(&latest.copied().collect::<Vec<_>>());
    }
    spend_file::encode(period.start(), totals)
}
