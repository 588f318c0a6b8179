//! How a node hears of its peers' machines, and stays out of the lead while its own is not fit for it, or it is leaving its work
//! (docs/adr/0027-machine-faults.md). With each pulse a peer says where it heard of others, so that one node which all can find brings all
//! together (docs/adr/0031-members-that-move.md).

use super::leader_view;
use crate::replica::health::cluster_status;
use crate::replica::health::node_health::{Heard, Pulse, SKEW_WARN_MS};
use crate::replica::runner;
use crate::replica::shared::Core;
use crate::transport::{Lane, Request, Response};
use futures_util::future::join_all;
use quorate_domain::{MonoTime, NodeId, Span};
use quorate_membership::{self as membership, Objection, Unfit};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Between two rounds: a small question to each member.
const EVERY: Duration = Duration::from_secs(1);
/// Whoever is slower says nothing exact about its clock.
const PATIENCE: Duration = Duration::from_millis(900);
/// Without a leader for so many elections, who is unfit stands too: those that are fit may lack entries.
const ELECTIONS: u32 = 8;

/// What is remembered from round to round.
#[derive(Default)]
struct Watch {
    leaderless_since: Option<MonoTime>,
    unfit: Option<Unfit>,
    is_skewed: bool,
}

/// Runs until the replica stops.
pub(crate) async fn run(core: Arc<Core>) {
    let mut watch = Watch::default();
    loop {
        tokio::time::sleep(EVERY).await;
        let members: BTreeSet<NodeId> =
            cluster_status::status(&core).peers.iter().map(|peer| peer.node).collect();
        join_all(members.iter().filter(|peer| **peer != core.node).map(|peer| ask(&core, *peer, &members)))
            .await;
        let now = core.clock.mono();
        core.vitals.lock().look(now, &members);
        watch.warn_of_clock(&core);
        watch.stand_or_stand_back(&core, now).await;
    }
}

/// What this node says of its machine.
pub(crate) fn pulse(core: &Core) -> Pulse {
    let vitals = core.vitals.lock();
    let unfit = vitals.unfit(core.clock.mono(), &core.limits);
    Pulse { wall: core.clock.wall(), unfit, disk: vitals.disk, requests: vitals.requests() }
}

async fn ask(core: &Core, peer: NodeId, members: &BTreeSet<NodeId>) {
    let Some(link) = core.link(peer) else { return };
    let asked = core.clock.mono();
    let answer = link.ask(Lane::Control, &Request::Pulse, PATIENCE).await;
    let Ok(Response::Pulse(pulse, whereabouts)) = answer else { return };
    let at = core.clock.mono();
    // The answer was written half a round trip ago, give or take as much.
    let halfway = Span::of(at.since(asked) / 2);
    let ahead_ms = signed(pulse.wall.plus(halfway).millis()) - signed(core.clock.wall().millis());
    core.vitals.lock().heard(peer, Heard { at, ahead_ms, pulse });
    core.register.note_hearsay(whereabouts, members);
}

fn signed(millis: u64) -> i64 {
    i64::try_from(millis).unwrap_or(i64::MAX)
}

impl Watch {
    fn warn_of_clock(&mut self, core: &Core) {
        let skew_ms = core.vitals.lock().skew_ms;
        // Seconds with a fraction, for people who look at graphs.
        core.metrics.machine.skew.set(skew_ms.unwrap_or(0) as f64 / 1_000.0);
        let is_skewed = skew_ms.is_some_and(|ms| ms.unsigned_abs() > SKEW_WARN_MS);
        if is_skewed && !self.is_skewed {
            tracing::warn!(ahead_ms = skew_ms, "clock skew: this node's clock differs from the majority's");
        }
        self.is_skewed = is_skewed;
    }

    /// Leaves the lead to a node that is better suited, and does not stand for election while there is one: as long as this machine is not
    /// fit, or the node is drained. If nobody is elected all the same, it stands.
    async fn stand_or_stand_back(&mut self, core: &Core, now: MonoTime) {
        // Whoever followed a leader that died goes on to name it, also when it is back and lacks what it needs to lead again.
        let is_led = core.leader().is_some() && core.freshness.lease.is_fresh(now);
        self.leaderless_since = if is_led { None } else { self.leaderless_since.or(Some(now)) };
        let patience = Span::of(core.timings.election_max * ELECTIONS);
        let is_stuck = self.leaderless_since.is_some_and(|since| now >= since.plus(patience));
        let view = leader_view::view(core);
        self.tell(core, view.unfit.get(&core.node).copied());
        let better = {
            let table = core.state.membership.read();
            let objection = membership::objection(&table, &view, core.node);
            // A leader that is to lose its seat is the steward's affair.
            let reason = objection.filter(|objection| *objection < Objection::Unseated);
            reason.filter(|reason| membership::heir(&table, &view, core.node, *reason).is_some())
        };
        let takes_part = *core.takes_part.borrow();
        core.raft.runtime_config().elect(takes_part && (better.is_none() || is_stuck));
        if let Some(reason) = better
            && core.leads()
            && let Err(error) = runner::hand_over(core, reason).await
        {
            tracing::warn!(%error, "leadership transfer failed");
        }
    }

    fn tell(&mut self, core: &Core, unfit: Option<Unfit>) {
        core.metrics.machine.unfit.set(i64::from(unfit.is_some()));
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
