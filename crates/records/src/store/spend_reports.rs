//! Answers spend reports from the totals of some nodes. Those of other nodes than this one are copies.

use super::file_names::SpendFile;
use super::handle::Store;
use super::local_queries::Partial;
use super::spend_index::SpendIndex;
use super::spend_sums::SpendSums;
use crate::format::ParquetFile;
use crate::query::{Field, KeyCosts, NO_KEY, SpendQuery, SpendReport};
use crate::spend::{Amounts, MINUTE_MS, Period, SpendRow};
use foldhash::HashMap;
use std::collections::BTreeSet;
use std::fs::File;
use std::io;

/// A report holds up to this many files open, to read them without the writer's lock.
const OPEN_FILES_MAX: usize = 128;

impl Store {
    pub(crate) fn report_from_totals(
        &self,
        query: &SpendQuery,
        nodes: &BTreeSet<u64>,
    ) -> Partial<SpendReport> {
        let mut report = SpendReport::default();
        let add = |row: SpendRow| report.add_totals(query, row.start, &row.key, &row.amounts);
        let Partial { value, problem } =
            self.visit_totals(query, nodes, |index| indexed_rows(query, index), add);
        report.undivided = value;
        Partial { value: report, problem }
    }

    /// Returns the cost of each key, for a query that ranks keys.
    pub(crate) fn key_costs(&self, query: &SpendQuery, nodes: &BTreeSet<u64>) -> Partial<KeyCosts> {
        let (mut costs, mut others) = (KeyCosts::default(), HashMap::default());
        let from_index =
            |index: &mut SpendIndex| index.add_costs(&query.filter, &mut costs).map(|()| Vec::new());
        let add = |row: SpendRow| {
            let sum = others.entry(row.key.key.unwrap_or(NO_KEY)).or_insert(0);
            *sum = row.amounts.usage.cost_nano_usd.saturating_add(*sum);
        };
        let problem = self.visit_totals(query, nodes, from_index, add).problem;
        costs.add(Vec::from_iter(others));
        Partial { value: costs, problem }
    }

    /// Returns the rows of some keys and the total of all, for a query that ranks keys.
    pub(crate) fn report_of_keys(
        &self,
        query: &SpendQuery,
        nodes: &BTreeSet<u64>,
        keys: &BTreeSet<u64>,
    ) -> Partial<SpendReport> {
        let (mut indexed, mut indexed_total) = (SpendReport::default(), Amounts::default());
        let from_index = |index: &mut SpendIndex| {
            index
                .rows_of(keys)?
                .iter()
                .for_each(|row| indexed.add_totals(query, row.start, &row.key, &row.amounts));
            let classes = index.classes.iter().filter(|class| query.filter.matches_totals(class));
            classes.for_each(|class| indexed_total.add(&class.amounts));
            Some(Vec::new())
        };
        let mut report = SpendReport::default();
        let Partial { value, problem } = self.visit_totals(query, nodes, from_index, |row| {
            if keys.contains(&row.key.key.unwrap_or(NO_KEY)) {
                report.add_totals(query, row.start, &row.key, &row.amounts);
            } else {
                report.total.add(&row.amounts);
            }
        });
        (indexed.total, indexed.undivided) = (indexed_total, value);
        report.merge(indexed);
        Partial { value: report, problem }
    }

    /// Passes on the sums that match a query, and returns the periods that it could not divide. `from_index` gets
    /// the files that count whole. Where it returns rows, they stand for the file's own.
    fn visit_totals(
        &self,
        query: &SpendQuery,
        nodes: &BTreeSet<u64>,
        mut from_index: impl FnMut(&mut SpendIndex) -> Option<Vec<SpendRow>>,
        mut visit: impl FnMut(SpendRow),
    ) -> Partial<BTreeSet<Period>> {
        let mut undivided = BTreeSet::new();
        let if_divided = |period| query.divides(period).then_some(period);
        let mut visit = |divided: Option<Period>, mut row: SpendRow| {
            if !query.filter.matches_totals(&row) {
                return;
            }
            if let (Some(period), None) = (divided, row.key.minute) {
                undivided.insert(period);
                row.key.minute = Some(period.end().since(period.start()).millis() / MINUTE_MS / 2 - 1);
            }
            if divided.is_none() || query.range.contains(row.key.counts_at(row.start)) {
                visit(row);
            }
        };
        // Under the lock, so that no checkpoint moves totals into a file between the two steps.
        let (writer, mut contents) = (self.current(), Vec::new());
        let directory = writer.directory.clone();
        let adds = |node, period: Period| {
            nodes.contains(&node) && query.adds(period, || directory.has_hours(period.day(), node))
        };
        for (period, totals) in writer.totals.iter().filter(|(period, _)| adds(self.node, *period)) {
            let divided = if_divided(period);
            for (key, amounts) in &totals.spend {
                visit(divided, SpendRow { start: period.start(), key: key.clone(), amounts: *amounts });
            }
        }
        let mut read = |(file, opened): (SpendFile, io::Result<File>)| {
            let mut index = opened.as_ref().ok().and_then(|it| SpendIndex::open(it.try_clone().ok()?));
            let divided = if_divided(file.period);
            let rows = |index| if divided.is_some() { indexed_rows(query, index) } else { from_index(index) };
            if let Some(rows) = index.as_mut().and_then(rows) {
                return rows.into_iter().for_each(|row| visit(divided, row));
            }
            let smaller = index.filter(|_| divided.is_none()).and_then(|index| index.smaller_file(query));
            contents
                .push((file.period, smaller.map_or_else(|| directory.read_opened_totals(file, opened), Ok)));
        };
        let files = directory.spend_files().filter(|file| adds(file.node, file.period));
        let mut files = files.map(|file| (file, directory.open_totals(file)));
        // An open file stays readable when a checkpoint replaces it.
        let deferred: Vec<_> = files.by_ref().take(OPEN_FILES_MAX).collect();
        files.for_each(&mut read);
        drop(writer);
        deferred.into_iter().for_each(read);

        let (mut sums, mut result) = (SpendSums::default(), Partial::<()>::default());
        for (period, bytes) in contents {
            let (divided, mut own_sums) = (if_divided(period), SpendSums::default());
            let sums = if divided.is_some() { &mut own_sums } else { &mut sums };
            result.check(bytes.and_then(|bytes| sums.add_file(&ParquetFile::open(bytes)?, period, query)));
            if divided.is_some() || sums.is_full() {
                sums.drain().for_each(|row| visit(divided, row));
            }
        }
        sums.drain().for_each(|row| visit(None, row));
        Partial { value: undivided, problem: result.problem }
    }
}

/// Returns rows that stand for those of a file, if its index has all that the query reads.
fn indexed_rows(query: &SpendQuery, index: &mut SpendIndex) -> Option<Vec<SpendRow>> {
    match (query.filter.keys(), query.filter.allowed(&Field::User)) {
        (Some(keys), _) => index.rows_of(&keys),
        (None, Some(users)) => index.rows_of(&index.keys_of(users)?),
        _ if query.group_by.contains(&Field::Key) => None,
        _ if query.group_by.contains(&Field::User) && index.has_users() => None,
        _ => Some(std::mem::take(&mut index.classes)),
    }
}
