//! Advances log time on an idle cluster, so that keys expire and windows end on time. Also triggers
//! auto-resolve rules.

use crate::background::auto_resolve_in_doubt_spend;
use quorate_domain::{Clock, LogTime, Span};
use quorate_gateway::replica::Replica;
use quorate_ledger::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The tick interval, which is roughly how far log time may lag on an idle cluster.
const TICK_INTERVAL: Duration = Duration::from_secs(1);
const LAG_MAX: Span = Span::from_millis(900);
/// Every window starts on a full minute. A tick at that moment lets nodes use their grants for the new window
/// without delay.
const MINUTE_MS: u64 = 60_000;

/// Runs the ticker until `stop` is cancelled.
///
/// While this node leads, it proposes a tick whenever log time lags, and then the resolutions that are due.
pub async fn run_log_ticker(replica: Arc<dyn Replica>, clock: Arc<dyn Clock>, stop: CancellationToken) {
    while tokio::time::timeout(until_next_check(clock.wall()), stop.cancelled()).await.is_err() {
        let is_leader = replica.status().leader == Some(replica.node());
        if is_leader && is_behind(replica.ledger().read().time(), clock.wall()) {
            // If this tick is lost, the next one makes up for it.
            drop(stop.run_until_cancelled(replica.propose_ledger(Command::Tick, TICK_INTERVAL)).await);
        }
        if is_leader {
            auto_resolve_in_doubt_spend::resolve_due(&*replica, &stop).await;
        }
    }
}

/// Returns the time until the next tick or the next full minute, whichever comes first.
fn until_next_check(wall: LogTime) -> Duration {
    TICK_INTERVAL.min(Duration::from_millis(MINUTE_MS - wall.millis() % MINUTE_MS))
}

fn is_behind(log_time: LogTime, wall: LogTime) -> bool {
    wall.since(log_time) >= LAG_MAX || wall.millis() / MINUTE_MS > log_time.millis() / MINUTE_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tick_is_due_each_second_and_when_a_minute_begins() {
        let at = LogTime::from_millis;
        assert_eq!(until_next_check(at(59_990)), Duration::from_millis(10));
        assert_eq!(until_next_check(at(60_000)), TICK_INTERVAL);
        assert!(is_behind(at(59_990), at(60_000)) && is_behind(at(1_000), at(2_000)));
        assert!(!is_behind(at(60_000), at(60_000)) && !is_behind(at(1_000), at(1_500)));
        assert!(!is_behind(at(61_000), at(2_000)), "a clock that was set back");
    }
}
