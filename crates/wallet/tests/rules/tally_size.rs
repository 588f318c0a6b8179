//! The tally drops the lines of ended windows, so it does not grow with the node's uptime.

use super::wallet_fixture::*;
use parking_lot::Mutex;
use quorate_domain::{BootId, Period};
use quorate_ledger::{Command, Kind};
use quorate_wallet::TallyStore;
use std::sync::Arc;

/// Keeps only the size of each rewritten tally.
#[derive(Debug, Default)]
struct Sizes(Mutex<Vec<usize>>);

impl TallyStore for Sizes {
    fn load(&self) -> Option<Vec<u8>> {
        None
    }

    fn replace(&self, bytes: &[u8]) {
        self.0.lock().push(bytes.len());
    }

    fn append(&self, _: &[u8]) {}

    fn remove(&self) {}

    fn spare_bytes(&self) -> usize {
        0
    }
}

#[test]
fn the_tally_is_no_larger_in_the_second_hour_than_in_the_first() {
    let mut cluster = Cluster::new(1_000, 0, Kind::Fixed(Period::Minute));
    let sizes = Arc::new(Sizes::default());
    cluster.wallet.start_tally(Arc::<Sizes>::clone(&sizes), BootId::new(2));
    let largest_by_hour = [0, 60].map(|first| {
        for minute in first..first + 60 {
            let now = at(minute * 60_000 + 1);
            assert!(cluster.run(&[TEAM], 10, now).settle(&cost(7)).is_durable());
            while cluster.sync(now).is_some() {}
            cluster.follow(now);
            drop(cluster.wallet.settled_windows());
            cluster.pass(60_000);
            cluster.apply(Command::Tick);
        }
        sizes.0.lock().drain(..).max().unwrap()
    });
    assert!(largest_by_hour[1] <= largest_by_hour[0], "{largest_by_hour:?}");
}
