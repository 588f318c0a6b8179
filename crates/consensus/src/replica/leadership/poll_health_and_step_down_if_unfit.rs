//! Polls the peers' health, and keeps this node from leading while it is unfit or draining
//! (docs/adr/0027-machine-faults.md).
//!
//! Each response also lists the addresses that the peer knows. One node that all can reach is therefore
//! enough to reconnect the cluster (docs/adr/0031-members-that-move.md).

use super::follower_progress::Leadership;
use crate::replica::copied_data_dir_quarantine::Quarantine;
use crate::replica::health::disk_and_clock_health_of_nodes::{Health, PeerSample, SKEW_WARN_MS};
use crate::replica::shared_raft_handles::LocalNode;
use crate::transport::{Lane, Request, Response};
use futures_util::future::join_all;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_lease::Lease;
use quorate_membership::{self as membership, Objection, Unfit};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// The pause between polls, each of which costs one small request per member.
const INTERVAL: Duration = Duration::from_secs(1);
/// A slower response would give no useful measurement of the peer's clock.
const TIMEOUT: Duration = Duration::from_millis(900);
/// After this many election timeouts without a leader, an unfit node stands for election too. The fit nodes
/// may lack entries.
const LEADERLESS_ELECTIONS_MAX: u32 = 8;

/// The state kept between polls.
#[derive(Default)]
struct PollState {
    leaderless_since: Option<MonoTime>,
    unfit: Option<Unfit>,
    is_skewed: bool,
}

/// Runs until the replica stops.
pub(crate) async fn run(leadership: Arc<Leadership>, quarantine: Arc<Quarantine>, lease: Arc<Lease>) {
    let (local, health) = (&*leadership.local, &*leadership.health);
    let mut state = PollState::default();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let members: BTreeSet<NodeId> = local.raft_addresses().into_keys().collect();
        let others = members.iter().filter(|peer| **peer != local.id);
        join_all(others.map(|peer| poll_peer(health, *peer, &members))).await;
        let now = local.clock.mono();
        health.stats.lock().refresh(now, &members);
        state.report_skew(health);
        state.update_candidacy(&leadership, &quarantine, &lease, now).await;
    }
}

async fn poll_peer(health: &Health, peer: NodeId, members: &BTreeSet<NodeId>) {
    let local = &health.local;
    let Some(link) = local.link(peer) else { return };
    let sent = local.clock.mono();
    let response = link.request(Lane::Control, &Request::Pulse, TIMEOUT).await;
    let Ok(Response::Pulse(pulse, peer_addresses)) = response else { return };
    let at = local.clock.mono();
    // The peer read its clock half a round trip ago, with an error of up to the same amount.
    let halfway = Span::of(at.since(sent) / 2);
    let ahead_ms = signed(pulse.wall.plus(halfway).millis()) - signed(local.clock.wall().millis());
    health.stats.lock().record_peer_status(peer, PeerSample { at, ahead_ms, pulse });
    local.registry.record_reported_addresses(peer_addresses, members);
}

fn signed(millis: u64) -> i64 {
    i64::try_from(millis).unwrap_or(i64::MAX)
}

impl PollState {
    fn report_skew(&mut self, health: &Health) {
        let skew_ms = health.stats.lock().skew_ms;
        // The gauge is in fractional seconds, for dashboards.
        health.local.metrics.machine.skew.set(skew_ms.unwrap_or(0) as f64 / 1_000.0);
        let is_skewed = skew_ms.is_some_and(|ms| ms.unsigned_abs() > SKEW_WARN_MS);
        if is_skewed && !self.is_skewed {
            tracing::warn!(ahead_ms = skew_ms, "clock skew: this node's clock differs from the majority's");
        }
        self.is_skewed = is_skewed;
    }

    /// While this node is unfit or draining and a better node exists, transfers leadership to it and does not
    /// stand for election. Stands anyway if the cluster stays without a leader.
    async fn update_candidacy(
        &mut self,
        leadership: &Leadership,
        quarantine: &Quarantine,
        lease: &Lease,
        now: MonoTime,
    ) {
        let local = &leadership.local;
        // A follower keeps naming a leader that has crashed, even if that node is back and cannot lead again.
        // Only a valid lease shows that there is a leader.
        let has_leader = local.leader().is_some() && lease.is_fresh(now);
        self.leaderless_since = if has_leader { None } else { self.leaderless_since.or(Some(now)) };
        let limit = Span::of(local.timings.election_max * LEADERLESS_ELECTIONS_MAX);
        let is_stuck = self.leaderless_since.is_some_and(|since| now >= since.plus(limit));
        let view = leadership.view();
        self.report_fitness(local, view.unfit.get(&local.id).copied());
        let better = {
            let table = local.state.membership.read();
            let objection = membership::objection(&table, &view, local.id);
            // The reconciler handles a leader that is about to lose its vote.
            let reason = objection.filter(|objection| *objection < Objection::Unseated);
            reason.filter(|reason| membership::next_leader(&table, &view, local.id, *reason).is_some())
        };
        local.raft.runtime_config().elect(quarantine.takes_part() && (better.is_none() || is_stuck));
        if let Some(reason) = better
            && local.is_leader()
            && let Err(error) = leadership.step_down(reason).await
        {
            tracing::warn!(%error, "leadership transfer failed");
        }
    }

    fn report_fitness(&mut self, local: &LocalNode, unfit: Option<Unfit>) {
        local.metrics.machine.unfit.set(i64::from(unfit.is_some()));
        match (self.unfit, unfit) {
            (before, Some(reason)) if before != unfit => {
                tracing::warn!(
                    ?reason,
                    "this node is unfit to lead and will leave leadership to a healthy node"
                );
            }
            (Some(_), None) => tracing::info!("this node is fit to lead again"),
            (_, Some(_)) | (None, None) => {}
        }
        self.unfit = unfit;
    }
}
