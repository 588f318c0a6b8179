//! Polls the peers' health, and reports this node's (docs/adr/0027-machine-faults.md).
//!
//! Each response also lists the addresses that the peer knows. One node that all can reach is therefore
//! enough to reconnect the cluster (docs/adr/0031-members-that-move.md).

use super::disk_and_clock_health_of_nodes::{Health, PeerSample, SKEW_WARN_MS};
use crate::replica::lease::own_lease_and_peer_lease_bounds::LeaseState;
use crate::transport::{Lane, LinkError, Pulse, Request, Response};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver as _;
use quorate_domain::{NodeId, Span};
use quorate_membership::Unfit;
use quorate_membership::internal::{Condition, POLL_INTERVAL, Readiness, readiness};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// A slower response would give no useful measurement of the peer's clock.
const TIMEOUT: Duration = Duration::from_millis(900);
/// The level from which a peer can decode [`Request::Poll`]. An older one would close the connection.
const LEVEL_POLL: u32 = 5;

/// Runs until the replica stops. Rounds overlap, so that a silent peer delays no news of the others.
pub(crate) async fn run(health: Arc<Health>, leases: Arc<LeaseState>) {
    let ticks = futures_util::stream::repeat(POLL_INTERVAL.into()).then(tokio::time::sleep);
    ticks.for_each_concurrent(None, |()| poll_peers(&health, &leases)).await;
}

/// Responds to a peer's poll.
pub(crate) fn respond(health: &Health, leases: &LeaseState, takes_part: bool) -> Response {
    let mut condition = Box::new(own_condition(health, leases));
    if !takes_part {
        // No link to a quarantined node counts, or leadership would move away from a leader that rejects it (M2).
        condition.unanswered.values_mut().for_each(|polls| *polls = u32::MAX);
        condition.linked.clear();
    }
    Response::Polled(health.own_status(), health.local.registry.peer_addresses(), condition)
}

pub(crate) fn own_condition(health: &Health, leases: &LeaseState) -> Condition {
    let local = &health.local;
    let left = leases.lease.left(local.clock.mono());
    // When renewals stop everywhere, the nodes' leases end up to one renewal interval apart.
    let is_renewing = Span::of(left) > leases.bound.renewal_interval();
    let takes_requests =
        local.state.membership.read().get(local.id).is_some_and(|it| it.standing.is_serving());
    let (stats, polls) = (health.stats.lock(), health.polls.lock());
    Condition {
        has_lease: !left.is_zero(),
        is_serving: is_renewing && takes_requests,
        write_delay: stats.write_delay,
        is_preferred: stats.is_preferred,
        unanswered: polls.unanswered(),
        linked: polls.linked(local.id),
    }
}

pub(crate) fn own_readiness(health: &Health, leases: &LeaseState) -> Readiness {
    let membership = health.local.raft.metrics().borrow_watched().membership_config.clone();
    let (own, voters) = (own_condition(health, leases), membership.voter_ids().map(NodeId::new).collect());
    readiness(health.local.id, &own, &health.polls.lock(), &voters)
}

async fn poll_peers(health: &Health, leases: &LeaseState) {
    let members: BTreeSet<NodeId> = health.local.raft_addresses().into_keys().collect();
    let peers: BTreeSet<NodeId> = members.iter().copied().filter(|peer| *peer != health.local.id).collect();
    let own = own_condition(health, leases);
    health.polls.lock().begin(&peers, &own);
    join_all(peers.iter().map(|peer| poll_peer(health, leases, *peer, &members))).await;
    update_skew(health, &members);
}

async fn poll_peer(health: &Health, leases: &LeaseState, peer: NodeId, members: &BTreeSet<NodeId>) {
    let local = &health.local;
    let Some(link) = local.link(peer) else { return };
    let request = if link.peer_level() >= LEVEL_POLL { Request::Poll } else { Request::Pulse };
    let sent = local.clock.mono();
    let (pulse, addresses, condition) = match link.request(Lane::Control, &request, TIMEOUT).await {
        Ok(Response::Polled(pulse, addresses, condition)) => (pulse, addresses, *condition),
        Ok(Response::Pulse(pulse, addresses)) => (pulse, addresses, presumed_condition(&pulse)),
        Err(LinkError::Unreachable { .. }) => return health.polls.lock().record_unreachable(peer),
        Ok(_) | Err(_) => return,
    };
    let at = local.clock.mono();
    // The peer read its clock half a round trip ago, with an error of up to the same amount.
    let halfway = Span::of(at.since(sent) / 2);
    let ahead_ms = signed(pulse.wall.plus(halfway).millis()) - signed(local.clock.wall().millis());
    health.stats.lock().record_peer_status(peer, PeerSample { at, ahead_ms, pulse });
    local.registry.record_reported_addresses(addresses, members);
    let own = own_condition(health, leases);
    health.polls.lock().record_response(peer, condition, &own, Span::of(at.since(sent)));
}

/// Returns the condition of an older peer, which reports none. It counts as serving unless its disk has stalled.
fn presumed_condition(pulse: &Pulse) -> Condition {
    Condition { has_lease: true, is_serving: pulse.unfit != Some(Unfit::Stall), ..Condition::default() }
}

fn update_skew(health: &Health, members: &BTreeSet<NodeId>) {
    let (before, skew_ms) = {
        let mut stats = health.stats.lock();
        let before = stats.skew_ms;
        stats.refresh(health.local.clock.mono(), members);
        (before, stats.skew_ms)
    };
    // The gauge is in fractional seconds, for dashboards.
    health.local.metrics.machine.skew.set(skew_ms.unwrap_or(0) as f64 / 1_000.0);
    let is_skewed = |ms: i64| ms.unsigned_abs() > SKEW_WARN_MS;
    if skew_ms.is_some_and(is_skewed) && !before.is_some_and(is_skewed) {
        tracing::warn!(ahead_ms = skew_ms, "clock skew: this node's clock differs from the majority's");
    }
}

fn signed(millis: u64) -> i64 {
    i64::try_from(millis).unwrap_or(i64::MAX)
}
