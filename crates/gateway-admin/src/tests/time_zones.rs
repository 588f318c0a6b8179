//! Tests of when a node stores time zone rules in the ledger.

use super::{FakeReplica, NOW, StoppedClock, founded};
use crate::time_zones::{edition, named, propose_rules, refresh};
use quorate_domain::{Calendar, LogTime, Offsets, Period, TimeZone, Weekday};
use quorate_gateway_replica::Replica;
use quorate_ledger::{Command, Kind, Outcome};
use std::sync::Arc;
use std::time::Duration;

/// Returns a replica with rules for Berlin from the given edition, without daylight saving.
fn replica_with_rules(edition: &str) -> Arc<FakeReplica> {
    let replica = founded(true);
    let (name, known_until) = (named("Europe/Berlin").unwrap(), LogTime::from_millis(u64::MAX));
    let zone = TimeZone { name, edition: edition.to_owned(), known_until, offsets: Offsets::UTC };
    assert_eq!(replica.ledger.write().apply(NOW, Command::PutTimeZone(zone)), Outcome::Done);
    Arc::new(replica)
}

/// Returns each stored zone with its edition.
fn stored_zones(replica: &FakeReplica) -> Vec<(String, String)> {
    let ledger = replica.ledger.read();
    ledger.time_zones().map(|zone| (zone.name.to_string(), zone.edition.clone())).collect()
}

fn berlin_of(edition: &str) -> Vec<(String, String)> {
    vec![("Europe/Berlin".to_owned(), edition.to_owned())]
}

async fn start(replica: &Arc<FakeReplica>) {
    let replica: Arc<dyn Replica> = Arc::<FakeReplica>::clone(replica);
    refresh(replica, Arc::new(StoppedClock)).await;
}

#[tokio::test]
async fn a_starting_node_updates_only_the_zones_in_use() {
    let replica = replica_with_rules("2000a");
    start(&replica).await;
    assert_eq!(stored_zones(&replica), berlin_of(edition()));
}

#[tokio::test]
async fn a_node_with_an_older_database_leaves_the_rules_as_they_are() {
    let replica = replica_with_rules("2999z");
    start(&replica).await;
    assert_eq!(stored_zones(&replica), berlin_of("2999z"));
}

#[tokio::test]
async fn a_new_budget_updates_the_rules_of_its_zone() {
    let replica = replica_with_rules("2000a");
    let day_in = |zone| Kind::windowed(Calendar::new(Period::Day, named(zone).unwrap(), Weekday::Monday));
    propose_rules(&*replica, &Kind::Fixed(Period::Day), NOW, Duration::ZERO).await.unwrap();
    assert_eq!(stored_zones(&replica), berlin_of("2000a"), "a budget in UTC needs no rules");
    propose_rules(&*replica, &day_in("Europe/Berlin"), NOW, Duration::ZERO).await.unwrap();
    assert_eq!(stored_zones(&replica), berlin_of(edition()));
}

#[tokio::test]
async fn a_node_with_a_skewed_clock_proposes_the_rules_for_log_time() {
    let replica = replica_with_rules("2000a");
    let berlin = Kind::windowed(Calendar::new(Period::Day, named("Europe/Berlin").unwrap(), Weekday::Monday));
    let in_years = LogTime::from_millis(NOW.millis() + 20 * 365 * 86_400_000);
    propose_rules(&*replica, &berlin, in_years, Duration::ZERO).await.unwrap();
    let from_skewed_clock = replica.ledger.read().time_zones().next().cloned();
    let reference = replica_with_rules("2000a");
    propose_rules(&*reference, &berlin, NOW, Duration::ZERO).await.unwrap();
    assert_eq!(from_skewed_clock, reference.ledger.read().time_zones().next().cloned());
}
