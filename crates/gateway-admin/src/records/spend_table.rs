//! The rows of a spend report, with their keys' labels and the period before, as JSON fields and as CSV.

use super::csv_text;
use super::local_calendar::LocalCalendar;
use crate::request::page::Search;
use quorate_domain::NanoUsd;
use quorate_records::{Amounts, Field, ReportRow, SpendQuery};
use serde_json::{Value, json};
use std::collections::HashMap;

/// The rows of a report, and what decides their columns.
pub(super) struct Table {
    pub(super) query: SpendQuery,
    pub(super) calendar: LocalCalendar,
    pub(super) rows: Vec<Row>,
    is_compared: bool,
}

/// One group of a report.
pub(super) struct Row {
    pub(super) sums: ReportRow,
    pub(super) key_label: Option<String>,
    previous: Amounts,
}

impl Row {
    fn new(sums: ReportRow) -> Self {
        Self { sums, key_label: None, previous: Amounts::default() }
    }

    fn previous_fields(&self) -> [(&'static str, Value); 3] {
        let Amounts { requests, usage, .. } = self.previous;
        let cost = NanoUsd::new(usage.cost_nano_usd).to_string();
        [
            ("cost_usd", json!(cost)),
            ("requests", json!(requests)),
            ("total_tokens", json!(usage.total_tokens)),
        ]
    }
}

impl Table {
    pub(super) fn new(query: SpendQuery, calendar: LocalCalendar, rows: Vec<ReportRow>) -> Self {
        Self { query, calendar, rows: rows.into_iter().map(Row::new).collect(), is_compared: false }
    }

    /// Adds the sums of the period before. The groups that spent only then come last.
    pub(super) fn compare_with(&mut self, previous: Vec<ReportRow>) {
        self.is_compared = true;
        let positions: HashMap<_, usize> =
            self.rows.iter().map(|row| row.sums.values.clone()).zip(0..).collect();
        for mut sums in previous {
            let previous = std::mem::take(&mut sums.amounts);
            match positions.get(&sums.values) {
                Some(position) => self.rows[*position].previous = previous,
                None => self.rows.push(Row { previous, ..Row::new(sums) }),
            }
        }
    }

    pub(super) fn label_keys(&mut self, label_of: impl Fn(u64) -> Option<String>) {
        let Some(column) = self.key_column() else { return };
        for row in &mut self.rows {
            row.key_label = row.sums.values[column].as_deref().and_then(|id| label_of(id.parse().ok()?));
        }
    }

    pub(super) fn keep_matching(&mut self, search: &Search) {
        self.rows.retain(|row| {
            let values = row.sums.values.iter().map(Option::as_deref).chain([row.key_label.as_deref()]);
            search.matches(|| values.flatten().flat_map(|value| [value, " "]).collect())
        });
    }

    /// Returns a row from which to take the names of the columns.
    pub(super) fn empty_row(&self) -> Row {
        let values = vec![None; self.query.group_by.len()];
        Row::new(ReportRow { start: None, values, amounts: Amounts::default() })
    }

    pub(super) fn row_json(&self, row: &Row) -> Value {
        let previous =
            self.is_compared.then(|| ("previous".to_owned(), Value::from_iter(row.previous_fields())));
        self.fields(row).chain(previous).collect()
    }

    pub(super) fn to_csv(&self) -> Vec<u8> {
        let columns = |row: &Row| -> (Vec<String>, Vec<Value>) {
            let previous = self.is_compared.then(|| row.previous_fields()).into_iter().flatten();
            let previous = previous.map(|(name, value)| (format!("previous_{name}"), value));
            let mut fields: Vec<_> = self.fields(row).chain(previous).collect();
            // Programs read the older columns by position.
            fields.sort_by_key(|(name, _)| {
                matches!(name.trim_start_matches("previous_"), "cache_cost_usd" | "net_saved_usd")
            });
            fields.into_iter().unzip()
        };
        csv_text::write(columns(&self.empty_row()).0, self.rows.iter().map(|row| columns(row).1))
    }

    /// Returns a row's own fields, in the order of the CSV columns.
    fn fields(&self, Row { sums, key_label, .. }: &Row) -> impl Iterator<Item = (String, Value)> {
        let start = sums.start.map(|at| self.calendar.format(at));
        let start = self.query.interval.map(|_| ("start".to_owned(), json!(start)));
        let groups = self.query.group_by.iter().zip(&sums.values).map(|(field, value)| {
            let number =
                value.as_deref().filter(|_| field.is_number()).and_then(|text| text.parse::<u64>().ok());
            (field.to_string(), number.map_or_else(|| json!(value), Value::from))
        });
        let label = self.key_column().map(|_| ("key_label".to_owned(), json!(key_label)));
        start.into_iter().chain(groups).chain(amount_fields(&sums.amounts)).chain(label)
    }

    fn key_column(&self) -> Option<usize> {
        self.query.group_by.iter().position(|field| *field == Field::Key)
    }
}

pub(crate) fn amount_fields(amounts: &Amounts) -> impl Iterator<Item = (String, Value)> + use<> {
    let counts = [("requests", json!(amounts.requests)), ("errors", json!(amounts.errors))];
    let (saved, spent) = (amounts.saved_nano_usd, amounts.cache_cost_nano_usd);
    let sign = if saved < spent { "-" } else { "" };
    let cache = [
        ("cache_hits", json!(amounts.cache_hits)),
        ("saved_usd", json!(NanoUsd::new(saved).to_string())),
        ("cache_cost_usd", json!(NanoUsd::new(spent).to_string())),
        ("net_saved_usd", json!(format!("{sign}{}", NanoUsd::new(saved.abs_diff(spent))))),
    ];
    counts
        .into_iter()
        .chain(amounts.usage.api_fields())
        .chain(cache)
        .chain([("charge_usd", json!(NanoUsd::new(amounts.charge_nano_usd()).to_string()))])
        .map(|(name, value)| (name.to_owned(), value))
}
