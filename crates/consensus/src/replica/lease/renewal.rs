//! Renews this node's lease with the leader (G3, docs/adr/0010-freshness-lease.md).

use super::own_lease_and_peer_lease_bounds::LeaseState;
use super::revocation_barrier;
use crate::replica::shared_raft_handles::LocalNode;
use crate::store::LogStore;
use crate::transport::{Lane, Request, Response};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_domain::Span;
use quorate_lease::{RenewalResponse, Renewals};
use std::sync::Arc;

/// The pause after a failed renewal. A change of leader ends it early.
const RETRY_DELAY: Span = Span::from_millis(50);

/// Runs until the replica stops. Renewals overlap, so a slow response still counts and a lost one delays no other.
pub(crate) async fn run(local: Arc<LocalNode>, leases: Arc<LeaseState>, log: LogStore) {
    let mut renewals = Renewals::new(leases.bound, Arc::clone(&leases.lease));
    let (mut leader, mut applied) = (local.leader.subscribe(), local.applied.clone());
    let (mut in_flight, mut due) = (FuturesUnordered::new(), local.clock.mono());
    loop {
        let log_end = leases.lease.working_log_end();
        tokio::select! {
            () = tokio::time::sleep(due.since(local.clock.mono())) => {}
            Ok(()) = leader.changed() => due = local.clock.mono(),
            Ok(()) = applied.changed(), if renewals.awaits_entries() => {}
            Some((renewal, response)) = in_flight.next() => if let Some(response) = response {
                local.metrics.lease.renewed.inc();
                renewals.on_response_with_log(renewal, response, log.last_index());
            } else {
                local.metrics.lease.failed.inc();
                due = due.min(local.clock.mono().plus(RETRY_DELAY));
            },
        }
        renewals.applied(*applied.borrow_and_update());
        if leases.lease.working_log_end() > log_end {
            // If the log stalls from now on, the node extrapolates log time from here with its own clock.
            leases.lease.record_log_time(local.state.time(), local.clock.mono());
        }
        let now = local.clock.mono();
        if now >= due {
            revocation_barrier::record_departures(&local, &leases);
            let renewal = renewals.begin(now);
            in_flight.push(request_renewal(&local, &leases).map(move |response| (renewal, response)));
            due = now.plus(leases.bound.renewal_interval());
        }
    }
}

/// Requests a confirmed index from the leader, which may be this node.
async fn request_renewal(local: &LocalNode, leases: &LeaseState) -> Option<RenewalResponse> {
    let (leader, bound) = (local.leader()?, leases.bound.span());
    if leader == local.id {
        return Some(RenewalResponse { index: leases.confirmed_index().await?, bound });
    }
    let request = Request::Renew { node: local.id, bound };
    let response = local.link(leader)?.request(Lane::Control, &request, bound.into()).await.ok()?;
    let Response::Renewed { index, bound } = response else { return None };
    leases.record_bound(leader, bound);
    Some(RenewalResponse { index, bound })
}
