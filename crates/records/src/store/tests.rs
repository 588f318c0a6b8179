//! A store through crashes, damage, overload and time.

use super::file_names::FileId;
use super::handle::BUILD_BATCH;
use super::writer::SEGMENT_RECORDS;
use super::{Metrics, Settings, Store};
use crate::format::may_have_key;
use crate::query::{Field, Position, RecordQuery, SpendQuery};
use crate::record::{Bodies, RequestRecord};
use crate::spend::DAY_MS;
use crate::test_data::{TestClock, open, record, record_query, settings, spend_query};
use prometheus_client::registry::Registry;
use proptest::prelude::*;
use quorate_domain::{MonoTime, NodeId};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

fn search(store: &Store, query: &RecordQuery) -> Vec<RequestRecord> {
    let page = store.search(query, &BTreeSet::new(), MonoTime::NEVER, MonoTime::NEVER);
    assert_eq!(page.problem, None);
    page.value.records
}

fn costs(records: &[RequestRecord]) -> Vec<u64> {
    records.iter().map(|record| record.usage.cost_nano_usd).collect()
}

/// Returns the requests and the cost in the totals, which must be the same by day and by hour.
fn totals(store: &Store) -> (u64, u64) {
    let of = |interval| {
        let report =
            store.report_from_totals(&SpendQuery { interval, ..spend_query(&[]) }, &[store.node].into());
        assert_eq!(report.problem, None);
        (report.value.total.requests, report.value.total.usage.cost_nano_usd)
    };
    assert_eq!(of(None), of(Some(crate::Interval::Hour)));
    of(None)
}

fn first_segment(store: &Store) -> FileId {
    store.snapshot().directory.files().map(|(file, _)| file).find(|file| file.segment().is_some()).unwrap()
}

fn only_file(folder: &Path) -> PathBuf {
    let [file] =
        fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect::<Vec<_>>().try_into().unwrap();
    file
}

fn with_registry(dir: &Path, settings: Settings) -> (Arc<Store>, impl Fn() -> String + use<>) {
    let mut registry = Registry::default();
    let metrics = Metrics::register(&mut registry);
    let store = Store::open(dir, NodeId::new(1), settings, Arc::new(TestClock::default()), metrics);
    (store, move || {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        text
    })
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Record,
    Maintain,
    Seal,
    Crash,
    /// A crash after a checkpoint or a seal, before the cursor was saved or the spool deleted.
    CrashInFlush,
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn every_written_record_is_listed_exported_and_counted_once(
        steps in prop::collection::vec(
            prop::sample::select(&[Step::Record, Step::Record, Step::Maintain, Step::Seal, Step::Crash, Step::CrashInFlush]),
            1..14,
        ),
    ) {
        let (dir, clock) = (tempfile::tempdir().unwrap(), Arc::default());
        let (mut store, mut written) = (open(dir.path(), 1, settings(), &clock), Vec::new());
        for step in steps {
            match step {
                Step::Record => {
                    // Records fall into different hours and days.
                    written.push((written.len() as u64 + 1) * DAY_MS / 3);
                    store.record(record(written[written.len() - 1]));
                    drop(store.current());
                }
                Step::Maintain => {
                    clock.advance(6_000);
                    store.maintain();
                }
                Step::Seal => store.current().seal(),
                Step::Crash => store = open(dir.path(), 1, settings(), &clock),
                Step::CrashInFlush => {
                    let kept = ["spool", "cursors/_totals"].map(|name| (dir.path().join(name), fs::read(dir.path().join(name))));
                    store.flush();
                    for (path, bytes) in kept {
                        drop(bytes.map_or_else(|_| fs::remove_file(&path), |bytes| fs::write(&path, bytes)));
                    }
                    store = open(dir.path(), 1, settings(), &clock);
                }
            }
            prop_assert_eq!(totals(&store), (written.len() as u64, written.iter().sum()));
        }
        let (mut exported, mut listed) = (Vec::<RequestRecord>::new(), Vec::new());
        while let [next, ..] = &store.read_after(exported.last().map_or(0, |it| it.sequence), 2).unwrap()[..] {
            exported.push(next.clone());
            listed.extend(search(&store, &RecordQuery { before: listed.last().map(Position::of), ..record_query(2) }));
        }
        listed.reverse();
        prop_assert_eq!(costs(&exported), written);
        prop_assert_eq!(listed, exported);
    }
}

#[test]
fn filters_find_records_in_segments_and_in_the_spool() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), 1, settings(), &Arc::default());
    for number in 1..=9 {
        store.record(record(number));
        if number % 4 == 0 {
            store.flush();
        }
    }
    let found = |field, value: &'static str| {
        let mut query = record_query(3);
        query.filter.allow(field, value.into());
        costs(&search(&store, &query))
    };
    assert_eq!(found(Field::Team, "odd"), [9, 7, 5]);
    assert_eq!(found(Field::RequestId, "req_2"), [2]);
    assert_eq!(found(Field::Key, "7"), [9, 8, 7]);
    let segment = || File::open(store.snapshot().directory.path_of(first_segment(&store))).unwrap();
    assert_eq!([[7, 8], [8, 9]].map(|keys| may_have_key(segment(), keys).unwrap()), [true, false]);
    assert_eq!(found(Field::Property("feature".into()), "search"), [9, 8, 7]);
    assert_eq!(found(Field::StatusClass, "4xx"), [0; 0]);
    let query = spend_query(&[Field::Team, Field::Model]);
    let from_records = store.report_from_records(&query, &BTreeSet::new(), MonoTime::NEVER).value;
    assert_eq!(from_records[&1], store.report_from_totals(&query, &[1].into()).value);
    assert!(
        store
            .search(&record_query(9), &BTreeSet::new(), MonoTime::NEVER, MonoTime::default())
            .problem
            .is_some()
    );
}

#[test]
fn a_report_on_a_key_reads_only_the_segments_that_have_it() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), 1, settings(), &Arc::default());
    store.record(record(1));
    store.flush();
    // Only a read of the whole file notices this byte of its first page.
    let damaged = only_file(&dir.path().join("requests"));
    let mut bytes = fs::read(&damaged).unwrap();
    bytes[8] ^= 1;
    fs::write(&damaged, bytes).unwrap();
    store.record(RequestRecord { key: Some(8), ..record(2) });
    store.record(record(4));
    store.flush();

    let of_key = |key: &'static str| {
        let mut query = spend_query(&[]);
        query.filter.allow(Field::Key, key.into());
        let report = store.report_from_records(&query, &BTreeSet::new(), MonoTime::NEVER);
        (report.value[&1].total.usage.cost_nano_usd, report.problem.is_some())
    };
    assert_eq!(["8", "7"].map(of_key), [(2, false), (4, true)]);
}

#[test]
fn a_damaged_spool_loses_only_the_damaged_record_and_says_so() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), 1, settings(), &Arc::default());
    // Their frames have the same size.
    [1, 3, 5].into_iter().for_each(|number| store.record(record(number)));
    drop(store.current());
    let mut bytes = fs::read(dir.path().join("spool")).unwrap();
    let third = bytes.len() / 3;
    bytes[third + 20] ^= 1;
    fs::write(dir.path().join("spool"), bytes).unwrap();

    let (store, metrics) = with_registry(dir.path(), settings());
    assert_eq!(costs(&search(&store, &record_query(9))), [5, 1]);
    assert!(metrics().contains(&format!("records_damaged_bytes_total {third}\n")), "{}", metrics());
}

#[test]
fn a_damaged_segment_is_named_and_the_others_are_still_read() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), 1, settings(), &Arc::default());
    store.record(record(1));
    store.flush();
    let damaged = only_file(&dir.path().join("requests"));
    fs::write(&damaged, b"PAR1").unwrap();
    store.record(record(2));
    store.flush();

    let page = store.search(&record_query(9), &BTreeSet::new(), MonoTime::NEVER, MonoTime::NEVER);
    assert_eq!(costs(&page.value.records), [2]);
    assert!(page.problem.unwrap().contains(damaged.file_name().unwrap().to_str().unwrap()));
    assert_eq!(costs(&store.read_after(0, 9).unwrap()), [2]);
    assert_eq!(totals(&store), (2, 3));
}

#[test]
fn a_stalled_writer_on_a_full_disk_drops_records_and_keeps_their_totals() {
    let dir = tempfile::tempdir().unwrap();
    let full = Settings { free_bytes_min: u64::MAX, free_percent_min: 100, ..settings() };
    let (store, metrics) = with_registry(dir.path(), full);
    let (stalled, count) = (store.writer.lock(), (4 * SEGMENT_RECORDS + BUILD_BATCH) as u64);
    (0..count).for_each(|_| store.record(record(2)));
    store.record_bodies(1, Bodies::default());
    assert!(metrics().contains(&format!("records_dropped_total{{what=\"record\"}} {BUILD_BATCH}\n")));
    assert!(metrics().contains("records_dropped_total{what=\"bodies\"} 1\n"));
    drop(stalled);

    store.flush();
    assert_eq!(totals(&open(dir.path(), 1, full, &Arc::default())), (count, 2 * count));
    assert!(metrics().contains(&format!("records_dropped_total{{what=\"record\"}} {count}\n")));
    assert!(!dir.path().join("requests").exists() && !dir.path().join("spool").exists());
}

#[test]
fn bodies_do_not_wait_for_a_segment_that_is_being_sealed() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = with_registry(dir.path(), settings());
    store.record(record(1));
    let mut writer = store.current();
    store.record_provider_message(7, "overloaded".to_owned());
    writer.seal();
    let found = super::bodies::find(&writer.directory, store.node, store.clock.wall(), 7).unwrap();
    assert_eq!(found.unwrap().response.unwrap(), "overloaded");
    assert!(only_file(&dir.path().join("requests")).exists());
}

#[test]
fn bodies_expire_before_their_record_and_the_record_before_its_totals() {
    let (dir, clock) = (tempfile::tempdir().unwrap(), Arc::<TestClock>::default());
    let store = open(dir.path(), 1, settings(), &clock);
    store.record(record(5));
    store.record_bodies(77, Bodies::new(b"question", b"answer"));
    store.flush();
    let kept_after = |days| {
        clock.advance(days * DAY_MS);
        store.maintain();
        let bodies = store.bodies(1, record(5).ended_at, 77).value.and_then(|bodies| bodies.response);
        let report = store.report_from_totals(&spend_query(&[]), &[1].into());
        (bodies, search(&store, &record_query(9)).len(), report.value.total.requests)
    };
    assert_eq!(kept_after(6), (Some("answer".to_owned()), 1, 1));
    assert_eq!(kept_after(2), (None, 1, 1));
    assert_eq!(kept_after(30), (None, 0, 1));
}

#[test]
fn label_sets_beyond_the_cap_share_one_series() {
    let dir = tempfile::tempdir().unwrap();
    let (store, metrics) = with_registry(dir.path(), Settings { label_sets_max: 1, ..settings() });
    for team in ["a", "b", "c", "a"] {
        store.record(RequestRecord { team: Some(team.into()), provider: Some("openai".into()), ..record(1) });
        store.maintain();
    }
    let text = metrics();
    let mut series: Vec<_> = text.lines().filter(|line| line.starts_with("model_requests_total")).collect();
    series.sort_unstable();
    assert_eq!(
        series,
        [
            r#"model_requests_total{route="_other",model="_other",provider="_other",team="_other"} 2"#,
            r#"model_requests_total{route="chat",model="gpt",provider="openai",team="a"} 2"#,
        ]
    );
}

#[test]
fn a_filter_finds_the_same_records_before_and_after_they_are_sealed() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = with_registry(dir.path(), settings());
    for number in 0..300 {
        let name = |count: u64| (number % 7 > 0).then(|| crate::Text::copy(&(number % count).to_string()));
        let (key, user, team, organisation) = (Some(number), name(150), name(3), name(2));
        let (session, end_user, error) = (name(50), name(90), name(2));
        store.record(RequestRecord {
            key,
            user,
            team,
            organisation,
            session,
            end_user,
            error,
            ..record(number)
        });
    }
    let search_all = || {
        let plain =
            [Field::Key, Field::User, Field::Team, Field::Organisation, Field::Session, Field::EndUser];
        let conditions = plain
            .map(|field| (field, "1"))
            .into_iter()
            .chain([(Field::Failed, "true"), (Field::Failed, "false")]);
        let filters = conditions.map(|(field, value)| crate::Filter(vec![(field, vec![value.into()])]));
        filters.map(|filter| search(&store, &RecordQuery { filter, ..record_query(20) })).collect::<Vec<_>>()
    };
    let unsealed = search_all();
    assert!(unsealed.iter().all(|found| !found.is_empty()));
    store.flush();
    assert!(only_file(&dir.path().join("requests")).exists());
    assert_eq!(search_all(), unsealed);
}

#[test]
fn a_tenant_has_its_own_records_and_totals_and_not_those_of_an_earlier_one_of_its_name() {
    use crate::{Tenant, TenantKind, TenantTimes, Undated};
    let dir = tempfile::tempdir().unwrap();
    let clock = Arc::default();
    let store = open(dir.path(), 1, settings(), &clock);
    let created = [record(0).ended_at, record(400).ended_at];
    // Enough keys for an indexed spend file. Every tenth record has only the name, as in format 2.
    for number in 0..600 {
        let time = (number % 10 > 0).then(|| created[usize::from(number >= 400)].millis());
        let tenants = TenantTimes { team_created_at_ms: time, ..TenantTimes::default() };
        store.record(RequestRecord {
            key: Some(number),
            team: Some("red".into()),
            tenants,
            ..record(number)
        });
    }
    let seen = |store: &Store| {
        let claims = [(0, Undated::None), (1, Undated::None), (1, Undated::AfterCreation)];
        claims.map(|(which, undated)| {
            let (kind, name, created_at) = (TenantKind::Team, "red".into(), created[which]);
            let mut filter = crate::Filter::default();
            filter.keep_to(Tenant { kind, name, created_at, is_optional: false, undated });
            let listed = search(store, &RecordQuery { filter: filter.clone(), ..record_query(1_000) }).len();
            let report =
                store.report_from_totals(&SpendQuery { filter, ..spend_query(&[]) }, &[store.node].into());
            assert_eq!(report.problem, None);
            (listed, report.value.total.requests)
        })
    };
    // The totals without a time began before the second team, so they may be the first team's.
    let expected = [(360, 360), (180, 180), (200, 180)];
    assert_eq!(seen(&store), expected);
    store.flush();
    assert_eq!(seen(&store), expected);
    drop(store);
    assert_eq!(seen(&open(dir.path(), 1, settings(), &clock)), expected);
}
