//! Converts the rows of files to the lines of a bill.

use super::charges::item;
use super::columns::{Columns, letters};
use super::notation::Notation;
use super::numbers::Written;
use super::options::{AmountUnit, DecimalMark, FileError, FileOptions, quoted};
use super::rows::{Row, Table};
use crate::dates;
use crate::day::Day;
use crate::decimal::Decimal;
use crate::statement::{BillLine, BillLineKind, BillTokens, LineSums, token_unit};
use quorate_domain::LogTime;

/// The item of what a commitment or a credit took off a line's amount.
const COVERED: &str = "Commitments and credits";

/// The sum of a bill's files. A cloud splits a large export into several.
#[derive(Debug, Default)]
pub struct FileReader {
    options: FileOptions,
    sums: LineSums,
}

impl FileReader {
    /// Creates a reader without lines.
    #[must_use]
    pub fn new(options: FileOptions) -> Self {
        Self { options, sums: LineSums::default() }
    }

    /// Adds the lines of one file.
    ///
    /// # Errors
    /// The file is malformed, ambiguous, too large, not by UTC day, or in another currency.
    pub fn add(&mut self, text: &str) -> Result<(), FileError> {
        let table = Table::open(text)?;
        let notation = Notation::detect(&table, self.options)?;
        table.for_each_row(|row| {
            let mut line = line(&table.columns, notation, row)?;
            let reductions = take_reductions(&mut line, &table.columns, notation, row)?;
            let mut lines = reductions.into_iter().chain([line]);
            lines.try_for_each(|line| self.sums.add(line)).map_err(|error| error.to_string())
        })
    }

    /// Returns the lines of all files, added up by day, item and project.
    #[must_use]
    pub fn finish(self) -> Vec<BillLine> {
        self.sums.into_lines()
    }
}

fn line(columns: &Columns, notation: Notation, row: Row<'_>) -> Result<BillLine, String> {
    let (kind, item) = item(columns, row);
    let usd = match row.get(columns.amount) {
        Some(cell) => dollars(cell, row.get(columns.currency), notation)?,
        // OpenAI lists the days without spend.
        None if item.is_empty() => Decimal::ZERO,
        None => return Err(format!("{} has no amount", quoted(&item))),
    };
    let added = row.get(columns.added_amount).map(|cell| dollars(cell, None, notation)).transpose()?;
    Ok(BillLine {
        day: day(columns, notation, row, kind)?,
        project: row.get(columns.project).map(str::to_owned),
        project_name: row.get(columns.project_name).map(str::to_owned),
        tokens: if kind == BillLineKind::NotUsage { None } else { tokens(columns, notation, row, &item)? },
        kind,
        item,
        usd: usd + added.unwrap_or_default(),
    })
}

/// Returns a line of its own for each reduction of a line, and raises the line to what its traffic is worth.
fn take_reductions(
    line: &mut BillLine,
    columns: &Columns,
    notation: Notation,
    row: Row<'_>,
) -> Result<Vec<BillLine>, String> {
    let mut reductions = Vec::new();
    for (at, name) in &columns.savings {
        // An export may have a list of credits in place of their sum.
        let cell = row.get(*at).filter(|cell| !cell.starts_with(['[', '{']));
        let usd = cell.map(|cell| dollars(cell, None, notation)).transpose()?.unwrap_or_default();
        reductions.push((name.as_str(), -usd.abs()));
    }
    let is_covered = columns.covered_by.iter().any(|at| row.get(*at).is_some_and(|cell| cell != "[]"));
    if line.kind != BillLineKind::NotUsage && (is_covered || line.usd == Decimal::ZERO) {
        let amounts =
            columns.worth.iter().filter_map(|at| row.get(*at)).map(|it| dollars(it, None, notation));
        let worth = amounts.collect::<Result<Vec<_>, _>>()?.into_iter().find(|usd| *usd > Decimal::ZERO);
        if let Some(worth) = worth.filter(|worth| *worth > line.usd) {
            reductions.push((COVERED, line.usd - worth));
            line.usd = worth;
        }
    }
    let as_line = |(item, usd): (&str, Decimal)| BillLine {
        item: item.to_owned(),
        kind: BillLineKind::NotUsage,
        usd,
        tokens: None,
        ..line.clone()
    };
    Ok(reductions.into_iter().filter(|(_, usd)| *usd != Decimal::ZERO).map(as_line).collect())
}

fn dollars(cell: &str, currency: Option<&str>, notation: Notation) -> Result<Decimal, String> {
    if let Some(currency) = currency.filter(|it| !["usd", "usdollar", "usdollars"].contains(&&*letters(it))) {
        return Err(format!(
            "the amount is in {}, not in US dollars: convert the bill first",
            quoted(currency)
        ));
    }
    let amount = Written::of(cell)?;
    if amount.unit == Some(AmountUnit::Dollars) && notation.unit == AmountUnit::Cents {
        return Err(format!("{} is in dollars, but its column is in cents", quoted(cell)));
    }
    let is_cents = amount.unit.unwrap_or(notation.unit) == AmountUnit::Cents;
    amount.read(notation.amount_mark, if is_cents { -2 } else { 0 })
}

fn day(columns: &Columns, notation: Notation, row: Row<'_>, kind: BillLineKind) -> Result<Day, String> {
    let time = |cell: &str| -> Result<LogTime, String> {
        let moment = dates::parse(cell, notation.date_order);
        moment.map(|it| it.at).ok_or_else(|| format!("{} is not a date such as 2026-12-01", quoted(cell)))
    };
    let start = row.get(columns.day).ok_or("it has no date")?;
    let day = Day::containing(time(start)?);
    match row.get(columns.end) {
        Some(end) if kind == BillLineKind::Usage && time(end)? > day.end() => Err(format!(
            "{} to {} is not within one UTC day: export the bill by day or by hour, in UTC",
            quoted(start),
            quoted(end)
        )),
        Some(_) | None => Ok(day),
    }
}

fn tokens(
    columns: &Columns,
    notation: Notation,
    row: Row<'_>,
    item: &str,
) -> Result<Option<BillTokens>, String> {
    let [input, cached, output, total] = columns.tokens.map(|at| row.get(at).map(count).transpose());
    let (input, cached, output) = (input?, cached?, output?);
    if input.or(output).is_some() {
        return Ok(Some(BillTokens::new(input.unwrap_or(0), cached.unwrap_or(0), output.unwrap_or(0))));
    }
    // Google names the unit only in the item.
    let shift =
        |unit: &str| token_unit(unit).or((unit == "count" && item.contains("token count")).then_some(0));
    let quantity = columns.quantity.and_then(|(at, unit)| row.get(at).zip(shift(row.get(unit)?)));
    let total = match quantity {
        Some((cell, 0)) if !cell.starts_with('-') => Some(count(cell)?),
        // A correction has a negative quantity.
        Some((cell, shift)) => Written::of(cell)?.read(notation.quantity_mark, shift)?.to_count(),
        None => total?,
    };
    Ok(total.map(|total| BillTokens::of_item(item, total)))
}

/// Reads a count of tokens. It is whole, so `1,234` and `1.234` are both above a thousand.
fn count(cell: &str) -> Result<u64, String> {
    let written = Written::of(cell)?;
    let mark = match written.ambiguous_mark() {
        Some(DecimalMark::Point) => DecimalMark::Comma,
        Some(DecimalMark::Comma) => DecimalMark::Point,
        None => written.only_mark().unwrap_or(DecimalMark::Point),
    };
    let number = Some(written.read(mark, 0)?).filter(|number| number.is_whole());
    number.and_then(Decimal::to_count).ok_or_else(|| format!("{} is not a number of tokens", quoted(cell)))
}
