//! Lays a file of spend totals out so that a report decodes few of its rows, however many keys there are.
//!
//! The rows of each owner are adjacent, and a large file carries a summary without keys and users. Both are optional:
//! a file without them gives the same report.

use crate::format::{ParquetFile, encode_parquet, encode_with_summary};
use crate::query::{Field, SpendQuery};
use crate::spend::{SpendKey, SpendRow, Totals};
use quorate_domain::LogTime;
use std::io;

/// A smaller file is read as quickly as its summary.
const SUMMARISED_ROWS_MIN: usize = 256;

pub(super) fn encode(start: LogTime, totals: Totals) -> io::Result<Vec<u8>> {
    let rows_of = |totals: Totals| -> Vec<_> {
        totals.spend.into_iter().map(|(key, amounts)| SpendRow { start, key, amounts }).collect()
    };
    let (rows, mut summary) = (rows_of(totals), Totals::default());
    for row in &rows {
        summary.add_spend(SpendKey { key: None, user: None, ..row.key.clone() }, &row.amounts);
    }
    let is_useful = rows.len() >= SUMMARISED_ROWS_MIN.max(2 * summary.spend.len());
    let summary = is_useful.then(|| encode_parquet(&by_owner(&rows_of(summary)))).transpose()?;
    encode_with_summary(&by_owner(&rows), summary)
}

fn by_owner(rows: &[SpendRow]) -> Vec<&SpendRow> {
    let mut sorted: Vec<_> = rows.iter().collect();
    sorted.sort_by_cached_key(|&SpendRow { key, .. }| {
        (key.organisation.as_deref(), key.team.as_deref(), key.user.as_deref(), key.key)
    });
    sorted
}

/// Opens a file, or only its summary if that can answer the query.
pub(super) fn open(bytes: Vec<u8>, query: &SpendQuery) -> io::Result<ParquetFile> {
    let file = ParquetFile::open(bytes)?;
    let needs_keys = [Field::Key, Field::User].iter().any(|field| query.reads(field.column()));
    Ok(if needs_keys { file } else { file.summary()?.unwrap_or(file) })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::{Filter, SpendReport};
    use crate::spend::Amounts;
    use crate::test_data::spend_query;
    use crate::text::Text;

    /// More than one Parquet page holds.
    const KEYS: u64 = 24_000;

    #[test]
    fn a_report_decodes_few_rows_and_equals_that_of_all_rows() {
        let (start, mut totals) = (LogTime::from_millis(0), Totals::default());
        for key in 0..KEYS {
            let named = |count: u64| Text::copy(&format!("n{}", key % count));
            let (user, team) = ((key % 5 > 0).then(|| named(1_000)), Some(named(10)));
            let tags = ["a", "b"].into_iter().zip(0..key % 3).map(|(tag, _)| tag.into()).collect();
            let owner = SpendKey { key: Some(key), user, team, tags, ..SpendKey::default() };
            totals.add_spend(owner, &Amounts { requests: key * key, errors: 1, ..Amounts::default() });
        }
        let bytes = encode(start, totals.clone()).unwrap();
        let only =
            |field, values: &[&'static str]| vec![(field, values.iter().map(|it| (*it).into()).collect())];
        for (conditions, group_by, decoded) in [
            (vec![], Field::Team, 30),
            (only(Field::Team, &["n3"]), Field::Model, 3),
            (only(Field::Team, &["n8"]), Field::Key, 2_400),
            (only(Field::User, &["n999"]), Field::Key, 24),
            (only(Field::Key, &["0", "23999"]), Field::User, 2),
            (only(Field::Organisation, &["none"]), Field::Key, 0),
        ] {
            let query = SpendQuery { filter: Filter(conditions), ..spend_query(&[group_by, Field::Tag]) };
            let (mut report, mut expected) = <(SpendReport, SpendReport)>::default();
            totals.spend.iter().for_each(|(key, amounts)| expected.add_totals(&query, start, key, amounts));
            let mut sums = crate::store::spend_sums::SpendSums::default();
            let n_rows = sums.add_file(&open(bytes.clone(), &query).unwrap(), start, &query).unwrap();
            sums.flush(&mut report, &query);
            assert_eq!((n_rows, report), (decoded, expected), "{query:?}");
        }
    }
}
