//! Adds spend files up column by column. A row is built only for each distinct combination that a query reads.

use super::candidate_rows::candidate_rows;
use crate::format::{Cell, Column, ParquetFile, Row, amount_columns};
use crate::query::{Field, SpendQuery, SpendReport};
use crate::spend::{Period, SpendRow};
use foldhash::HashMap;
use quorate_domain::LogTime;
use std::io;

/// The groups form a tree: a row starts at that of its interval, and each of its cells leads one level down.
#[derive(Default)]
pub(super) struct SpendSums {
    /// The fields of each group, and whether any row ended in it.
    groups: Vec<(SpendRow, bool)>,
    roots: HashMap<LogTime, usize>,
    /// By parent, column and value.
    children: HashMap<(usize, u8, u64), usize>,
    /// The number that stands for each text in `children`.
    texts: HashMap<String, u64>,
    /// By amount column, and then by group.
    sums: Vec<Vec<u64>>,
}

impl SpendSums {
    /// Adds the file of a period. If the query divides the period, the rows keep their own times.
    pub(super) fn add_file(
        &mut self,
        file: &ParquetFile,
        period: Period,
        query: &SpendQuery,
    ) -> io::Result<()> {
        let rows =
            candidate_rows::<SpendRow>(file, &query.filter, &[Field::Model, Field::Route, Field::Provider])?;
        let (Some(&first), Some(&last)) = (rows.first(), rows.last()) else { return Ok(()) };
        let (start, is_divided) = (period.start(), query.divides(period));
        // Files are summed together, but not across the creation of a tenant, which decides whose older rows they are.
        let creations = query.filter.tenants().map(|it| it.created_at).filter(|at| *at <= start);
        let shared_start =
            creations.fold(query.interval_start(start).unwrap_or(query.range.from), LogTime::max);
        let start = if is_divided { start } else { shared_start.min(start) };
        let root = *self.roots.entry(start).or_insert_with(|| {
            self.groups.push((SpendRow { start, ..SpendRow::default() }, false));
            self.groups.len() - 1
        });
        let mut group_of = vec![None; last + 1 - first];
        rows.iter().for_each(|row| group_of[row - first] = Some(root));

        let is_read = |field| query.reads(field) || (is_divided && field == "minute");
        for column in SpendRow::columns().iter().filter(|column| is_read(column.shape.field())) {
            // Neighbouring rows mostly have the same owner, so the last step is likely to repeat.
            let (mut last_text, mut last_step) = (None::<(String, u64)>, None);
            file.visit(column, first..last + 1, |row, index, cell| {
                let Some(Some(group)) = group_of.get_mut(row) else { return };
                let step = (*group, column.tag, self.number_of(cell, &mut last_text));
                *group = last_step
                    .filter(|(last, _)| *last == step)
                    .map_or_else(|| self.child(step, column, index, cell), |it| it.1);
                last_step = Some((step, *group));
            })?;
        }
        group_of.iter().flatten().for_each(|group| self.groups[*group].1 = true);

        self.sums.resize(amount_columns().len(), Vec::new());
        for (column, sums) in amount_columns().iter().zip(&mut self.sums) {
            sums.resize(self.groups.len(), 0);
            file.visit(column, first..last + 1, |row, _, cell| {
                if let Cell::Integer(amount @ 1..) = cell
                    && let Some(Some(group)) = group_of.get(row)
                {
                    sums[*group] = sums[*group].saturating_add(amount);
                }
            })?;
        }
        Ok(())
    }

    /// Empties the sums. The caller applies the query's filter.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = SpendRow> + use<> {
        let Self { groups, sums, .. } = std::mem::take(self);
        groups.into_iter().enumerate().filter(|(_, (_, has_rows))| *has_rows).map(
            move |(at, (mut row, _))| {
                for (column, sums) in amount_columns().iter().zip(&sums) {
                    (column.set)(&mut row, 0, Cell::Integer(sums.get(at).copied().unwrap_or(0)));
                }
                row
            },
        )
    }

    /// Returns whether it should be drained, to bound its memory.
    pub(super) const fn is_full(&self) -> bool {
        self.groups.len() > SpendReport::ROWS_MAX
    }

    fn child(
        &mut self,
        step: (usize, u8, u64),
        column: &Column<SpendRow>,
        index: usize,
        cell: Cell<'_>,
    ) -> usize {
        *self.children.entry(step).or_insert_with(|| {
            let mut row = self.groups[step.0].0.clone();
            (column.set)(&mut row, index, cell);
            self.groups.push((row, false));
            self.groups.len() - 1
        })
    }

    fn number_of(&mut self, cell: Cell<'_>, last: &mut Option<(String, u64)>) -> u64 {
        match (cell, &*last) {
            (Cell::Integer(number), _) => number,
            (Cell::Text(text), Some((known, number))) if text == known => *number,
            (Cell::Text(text), _) => {
                let next = self.texts.len() as u64;
                let number = self
                    .texts
                    .get(text)
                    .copied()
                    .unwrap_or_else(|| *self.texts.entry(text.to_owned()).or_insert(next));
                last.insert((text.to_owned(), number)).1
            }
            (Cell::Null | Cell::Float(_), _) => 0,
        }
    }
}
