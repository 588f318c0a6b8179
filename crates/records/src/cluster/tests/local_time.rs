//! Reports that divide days and hours, from indexed files and from those of earlier releases.

use super::{Network, TIMEOUT};
use crate::cluster::protocol::Request;
use crate::format::encode_parquet;
use crate::query::{Field, Interval, SpendQuery, SpendReport, TimeRange};
use crate::record::RequestRecord;
use crate::spend::{Amounts, DAY_MS, HOUR_MS, MINUTE_MS, SpendRow};
use crate::test_data::{START_MS, record, spend_query};
use crate::text::Text;
use quorate_domain::LogTime;
use std::sync::Arc;

const fn at(minute: u64) -> LogTime {
    LogTime::from_millis(START_MS + minute * MINUTE_MS)
}

fn between(from: u64, to: u64, group_by: &[Field]) -> SpendQuery {
    SpendQuery { range: TimeRange { from: at(from), to: at(to) }, ..spend_query(group_by) }
}

#[tokio::test]
async fn half_hours_of_indexed_files_equal_the_sums_of_the_records() {
    let (dir, network) = (tempfile::tempdir().unwrap(), Arc::<Network>::default());
    let of = |number: u64| RequestRecord {
        ended_at: at(number % 179),
        key: Some(number % 401),
        user: Some(Text::copy(&format!("u{}", number % 7))),
        ..record(number)
    };
    let (writer, reader) = (network.join(&dir, 1), network.join(&dir, 2));
    (0..1_500).for_each(|number| writer.store().record(of(number)));
    writer.store().flush();
    (1_500..1_700).for_each(|number| writer.store().record(of(number)));

    for field in [Field::Key, Field::User, Field::Team, Field::Session] {
        let whole = between(30, 150, &[field]);
        let by_hour =
            SpendQuery { interval: Some(Interval::Hour), starts: vec![at(30), at(90)], ..whole.clone() };
        for query in [whole, by_hour] {
            let mut expected = SpendReport::default();
            (0..1_700).for_each(|number| expected.add_record(&query, &of(number)));
            assert_eq!(reader.first_rows(&query, 999, TIMEOUT).await.value, expected, "{query:?}");
            let rows = expected.clone().into_rows();
            assert_eq!(reader.same_groups(&query, &rows, TIMEOUT).await.value, expected, "{query:?}");
        }
    }
}

#[tokio::test]
async fn coarser_totals_of_an_earlier_release_count_once_and_are_named() {
    let (dir, network) = (tempfile::tempdir().unwrap(), Arc::<Network>::default());
    let (day, hour, folder) = (START_MS / DAY_MS, START_MS / HOUR_MS, dir.path().join("1/spend"));
    std::fs::create_dir_all(&folder).unwrap();
    // The first day has lost its first hour, and the second has an hour without halves.
    for (kind, index, since, requests) in
        [("day", day, 1, 3), ("hour", hour + 20, 2, 2), ("day", day + 1, 4, 10), ("hour", hour + 24, 4, 10)]
    {
        let row = SpendRow { amounts: Amounts { requests, ..Amounts::default() }, ..SpendRow::default() };
        let bytes = encode_parquet(&[&row]).unwrap();
        let name = format!("{kind}-{index}-1-{since}-20-{}.parquet", crc32fast::hash(&bytes));
        std::fs::write(folder.join(name), bytes).unwrap();
    }
    let node = network.join(&dir, 1);

    for (from, to, requests, undivided) in [
        (0, 300, 0, vec![at(0)]),
        (300, 1_470, 13, vec![at(1_440), at(0)]),
        (1_470, 1_500, 0, vec![at(1_440)]),
        (0, 1_500, 13, vec![]),
    ] {
        let report = node.report(&between(from, to, &[]), TIMEOUT).await.value;
        let named: Vec<_> = report.undivided().map(|whole| whole.from).collect();
        assert_eq!((report.total.requests, named), (requests, undivided), "{from} to {to}");
    }
}

#[test]
fn an_earlier_release_can_read_only_the_queries_that_it_answers_correctly() {
    let is_guarded = |query, days: u64| {
        let request = Request::ReportFromTotals { query, nodes: [1].into() };
        matches!(request.guarded(at(days * 1_440)), Request::InLocalTime(_))
    };
    assert!(!is_guarded(between(300, 600, &[]), 30) && !is_guarded(between(0, 1_440, &[]), 400));
    assert!(is_guarded(between(300, 600, &[]), 40) && is_guarded(between(330, 600, &[]), 1));
    assert!(is_guarded(SpendQuery { starts: vec![at(300)], ..between(300, 600, &[]) }, 1));
}
