//! Renews this node's lease with the leader (G3, docs/adr/0010-freshness-lease.md).

use super::own_lease_and_peer_lease_bounds::LeaseState;
use super::revocation_barrier;
use crate::replica::shared_raft_handles::LocalNode;
use crate::transport::{Lane, Request, Response};
use quorate_domain::NodeId;
use quorate_lease::{RenewalResponse, Renewals};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The pause after a failed renewal. A change of leader ends it early.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Runs until the replica stops.
pub(crate) async fn run(local: Arc<LocalNode>, leases: Arc<LeaseState>) {
    let beat = Duration::from(leases.bound.renewal_interval());
    let mut renewals = Renewals::new(leases.bound, Arc::clone(&leases.lease));
    let mut leader = local.leader.subscribe();
    loop {
        revocation_barrier::record_departures(&local, &leases);
        leader.mark_unchanged();
        let started = local.clock.mono();
        let renewal = renewals.begin(started);
        let confirmed = tokio::select! {
            confirmed = request_renewal(&local, &leases) => confirmed,
            () = tokio::time::sleep(beat) => None,
            // Stop waiting for a paused leader as soon as another is elected.
            _ = leader.changed() => None,
        };
        let pause = match confirmed {
            Some(confirmed) => {
                local.metrics.lease.renewed.inc();
                renewals.on_response(renewal, confirmed);
                record_log_time(&local, &leases);
                beat.saturating_sub(local.clock.mono().since(started))
            }
            None => {
                local.metrics.lease.failed.inc();
                RETRY_DELAY
            }
        };
        track_applied(&local, &leases, &mut renewals, (&mut leader, pause)).await;
    }
}

/// Requests a confirmed index from the leader, which may be this node.
async fn request_renewal(local: &LocalNode, leases: &LeaseState) -> Option<RenewalResponse> {
    let (leader, bound) = (local.leader()?, leases.bound.span());
    if leader == local.id {
        return Some(RenewalResponse { index: leases.confirmed_index().await?, bound });
    }
    let request = Request::Renew { node: local.id, bound };
    let within = Duration::from(leases.bound.renewal_interval());
    let response = local.link(leader)?.request(Lane::Control, &request, within).await.ok()?;
    let Response::Renewed { index, bound } = response else { return None };
    leases.record_bound(leader, bound);
    Some(RenewalResponse { index, bound })
}

/// Reports applied entries to `renewals` until the next renewal is due or the leader changes.
async fn track_applied(
    local: &LocalNode,
    leases: &LeaseState,
    renewals: &mut Renewals,
    (leader, pause): (&mut watch::Receiver<Option<NodeId>>, Duration),
) {
    let mut applied = local.applied.clone();
    // Entries that were applied before this call count too.
    applied.mark_changed();
    let mut due = std::pin::pin!(tokio::time::sleep(pause));
    loop {
        tokio::select! {
            () = &mut due => return,
            _ = leader.changed() => return,
            Ok(()) = applied.changed(), if renewals.awaits_entries() => {
                renewals.applied(*applied.borrow_and_update());
                record_log_time(local, leases);
            }
        }
    }
}

/// Records the log time of a renewal. If no further renewal succeeds, the node extrapolates log time from it
/// with its own clock.
fn record_log_time(local: &LocalNode, leases: &LeaseState) {
    let log = local.state.time();
    leases.lease.record_log_time(log, local.clock.mono());
}
