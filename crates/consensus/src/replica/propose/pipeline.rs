//! Decides when the next batch of proposals may start, on their way to the leader and into its log.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Four batches keep a nearby log, network and disks busy, and still let batches fill up.
const IN_FLIGHT_USUAL: usize = 4;
/// A further batch starts after this delay, so that across regions it does not wait for an earlier commit.
const DELAY: Duration = Duration::from_millis(10);
const IN_FLIGHT_MAX: usize = 24;

/// Runs until the queue closes. `start` gets a batch's first item, and takes the others from the queue.
pub(super) async fn run<T, F: Future<Output = ()>>(
    mut queue: mpsc::Receiver<T>,
    start: impl Fn(T, &mut mpsc::Receiver<T>) -> F,
) {
    let mut in_flight = FuturesUnordered::new();
    loop {
        tokio::select! {
            Some(()) = in_flight.next(), if !in_flight.is_empty() => continue,
            first = queue.recv(), if in_flight.len() < IN_FLIGHT_MAX => match first {
                Some(first) => in_flight.push(start(first, &mut queue)),
                None => return,
            },
        }
        if let Some(extra) = in_flight.len().checked_sub(IN_FLIGHT_USUAL) {
            drop(timeout(DELAY, in_flight.by_ref().take(extra + 1).count()).await);
        }
    }
}
