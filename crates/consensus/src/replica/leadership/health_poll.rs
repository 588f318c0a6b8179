//! How a node hears of its peers' machines, and stays out of the lead while its own is not fit for it, or it is leaving its work
//! (docs/adr/0027-machine-faults.md). With each pulse a peer says where it heard of others, so that one node which all can find brings all
//! together (docs/adr/0031-members-that-move.md).

use super::leader_view::Leadership;
use crate::replica::copy_quarantine::Quarantine;
use crate::replica::health::node_health::{Health, PeerSample, SKEW_WARN_MS};
use crate::replica::local_node::LocalNode;
use crate::transport::{Lane, Request, Response};
use futures_util::future::join_all;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_lease::Lease;
use quorate_membership::{self as membership, Objection, Unfit};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Between two rounds: a small question to each member.
const INTERVAL: Duration = Duration::from_secs(1);
/// Whoever is slower says nothing exact about its clock.
const TIMEOUT: Duration = Duration::from_millis(900);
/// Without a leader for so many elections, who is unfit stands too: those that are fit may lack entries.
const LEADERLESS_ELECTIONS_MAX: u32 = 8;

/// What is remembered from round to round.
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
        join_all(
            members.iter().filter(|peer| **peer != local.id).map(|peer| poll_peer(health, *peer, &members)),
        )
        .await;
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
    // The answer was written half a round trip ago, give or take as much.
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
        // Seconds with a fraction, for people who look at graphs.
        health.local.metrics.machine.skew.set(skew_ms.unwrap_or(0) as f64 / 1_000.0);
        let is_skewed = skew_ms.is_some_and(|ms| ms.unsigned_abs() > SKEW_WARN_MS);
        if is_skewed && !self.is_skewed {
            tracing::warn!(ahead_ms = skew_ms, "clock skew: this node's clock differs from the majority's");
        }
        self.is_skewed = is_skewed;
    }

    /// Leaves the lead to a node that is better suited, and does not stand for election while there is one: as long as this machine is not
    /// fit, or the node is drained. If nobody is elected all the same, it stands.
    async fn update_candidacy(
        &mut self,
        leadership: &Leadership,
        quarantine: &Quarantine,
        lease: &Lease,
        now: MonoTime,
    ) {
        let local = &leadership.local;
        // Whoever followed a leader that died goes on to name it, also when it is back and lacks what it needs to lead again.
        let has_leader = local.leader().is_some() && lease.is_fresh(now);
        self.leaderless_since = if has_leader { None } else { self.leaderless_since.or(Some(now)) };
        let limit = Span::of(local.timings.election_max * LEADERLESS_ELECTIONS_MAX);
        let is_stuck = self.leaderless_since.is_some_and(|since| now >= since.plus(limit));
        let view = leadership.view();
        self.report_fitness(local, view.unfit.get(&local.id).copied());
        let better = {
            let table = local.state.membership.read();
            let objection = membership::objection(&table, &view, local.id);
            // A leader that is to lose its seat is the steward's affair.
            let reason = objection.filter(|objection| *objection < Objection::Unseated);
            reason.filter(|reason| membership::heir(&table, &view, local.id, *reason).is_some())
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
