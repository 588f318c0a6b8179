//! Injects the plan's faults into the running cluster.

use crate::cluster::start_watch_and_drain_node::JOURNAL;
use crate::cluster::world_state_shared_by_tasks::{World, node_id};
use crate::random_plan::{Fault, FaultKind, FaultTarget};
use crate::simulated_host::crash_at_chosen_point::CrashPoint;
use crate::simulated_host::faulty_network::CrashKind;
use crate::states_a_campaign_must_reach::Reached;
use crate::true_time_of_run::millis;
use quorate_gateway::replica::Replica;
use quorate_membership::{ChangeRequest, Command, Outcome, Plan, Report, Requester};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How long an operator waits for a response.
const OPERATOR_TIMEOUT: Duration = Duration::from_secs(5);

type Links = BTreeSet<(usize, usize)>;

fn between(one: &[usize], other: &[usize]) -> Links {
    let pairs = one.iter().flat_map(|one| other.iter().map(move |other| (*one, *other)));
    pairs.flat_map(|(one, other)| [(one, other), (other, one)]).collect()
}

impl World {
    /// Starts each fault of the plan at its scheduled time.
    pub(crate) async fn inject_faults(self: Arc<Self>) {
        let start = self.at();
        for fault in self.plan.faults.clone() {
            let due = start + Duration::from_millis(fault.at_ms);
            tokio::time::sleep(due.saturating_sub(self.at())).await;
            self.story.tell(|| format!("{:?} for {} ms", fault.what, fault.for_ms));
            self.disturb();
            self.spawn(self.clone().inject(fault));
        }
    }

    async fn inject(self: Arc<Self>, fault: Fault) {
        let span = Duration::from_millis(fault.for_ms);
        match fault.what {
            FaultKind::Kill(target) => self.kill(target, CrashKind::Killed, span).await,
            FaultKind::Vanish(target) => self.kill(target, CrashKind::Vanished, span).await,
            FaultKind::CutOff(target) => self.partition(self.links_of(target, true, true), span).await,
            FaultKind::Deafen(target) => self.partition(self.links_of(target, true, false), span).await,
            FaultKind::Mute(target) => self.partition(self.links_of(target, false, true), span).await,
            FaultKind::OneWay(from, to) => self.partition(Links::from([(from, to)]), span).await,
            FaultKind::Pair(one, other) => {
                self.partition(Links::from([(one, other), (other, one)]), span).await;
            }
            FaultKind::Split(at) => {
                self.partition(between(&self.indices(0..at), &self.indices(at..usize::MAX)), span).await;
            }
            FaultKind::Bridge(target) => self.partition(self.links_across(target), span).await,
            FaultKind::CutAll => self.partition(self.all_links(), span).await,
            FaultKind::StallDisks => self.machines.iter().for_each(|machine| machine.storage.stall(span)),
            FaultKind::Pause(target) => self.pause(target, span).await,
            FaultKind::Jump(target, by_ms) => self.jump(target, by_ms),
            FaultKind::Reset(one, other) => {
                self.network.reset(one, other);
                self.reach(Reached::ConnectionBroke);
            }
            FaultKind::Shake(index) => self.reset_repeatedly(index, span).await,
            FaultKind::RollBack(target) => self.roll_back(target, span).await,
            FaultKind::Copy(target) => self.start_from_copy(target, span).await,
            FaultKind::SlowDisk(target, up_to_us) => self.slow_down(target, up_to_us, span).await,
            FaultKind::Trip(target, point) => self.crash_at_point((target, point), span).await,
            FaultKind::Contest => self.contest_election(span).await,
            FaultKind::Transfer => self.transfer().await,
            FaultKind::Drain(target) => {
                if let Some(index) = self.resolve_target(target) {
                    self.drain(index, span).await;
                }
            }
            FaultKind::Expire(target) => {
                if let Some(index) = self.resolve_target(target) {
                    self.expire(index).await;
                }
            }
            FaultKind::Join => self.join().await,
            FaultKind::Remove(index) => self.remove(index).await,
        }
    }

    async fn kill(self: &Arc<Self>, target: FaultTarget, kind: CrashKind, span: Duration) {
        let Some(index) = self.resolve_target(target) else { return };
        self.reach_if(self.leader() == Some(index), Reached::LeaderCrashed);
        self.reach_if(kind == CrashKind::Vanished, Reached::Vanished);
        self.crash_and_restart((index, kind), span).await;
    }

    /// Crashes a node, and restarts it after `span` unless it has been removed.
    async fn crash_and_restart(self: &Arc<Self>, (index, kind): (usize, CrashKind), span: Duration) {
        self.crash(index, kind);
        tokio::time::sleep(span).await;
        if !self.state(index).is_out {
            self.boot(index);
        }
    }

    async fn crash_at_point(self: &Arc<Self>, (target, point): (FaultTarget, CrashPoint), span: Duration) {
        let Some(index) = self.resolve_target(target) else { return };
        // Slow the disk down, because a crash point within a sync occurs only if syncs take time.
        let max_sync = &self.machines[index].storage.max_sync_us;
        max_sync.store(self.rng.within(10_000..200_000).max(self.plan.sync_us), Ordering::Relaxed);
        let has_fired = self.await_crash_point((index, point), span).await;
        max_sync.store(self.plan.sync_us, Ordering::Relaxed);
        if has_fired {
            self.reach(match point {
                CrashPoint::AnsweredUnsynced => Reached::DiedAnswering,
                CrashPoint::SpentUnsynced => Reached::DiedSpending,
                CrashPoint::LogUntold | CrashPoint::JournalUntold => Reached::DiedUntold,
            });
            let kind = if self.rng.per_mille(800) { CrashKind::Killed } else { CrashKind::Vanished };
            let downtime = self.rng.micros(5_000..1_500_000);
            self.crash_and_restart((index, kind), downtime).await;
        }
    }

    /// Waits for a crash point, and then briefly so that messages just sent can arrive. Returns whether to
    /// crash.
    async fn await_crash_point(&self, (index, point): (usize, CrashPoint), span: Duration) -> bool {
        let trigger = self.machines[index].storage.trigger.clone();
        if self.is_healed() {
            return false;
        }
        trigger.arm(point);
        let has_fired = tokio::time::timeout(span, trigger.fired()).await.is_ok();
        trigger.disarm();
        if has_fired {
            tokio::time::sleep(self.rng.micros(50..self.plan.latency.usual_us * 3)).await;
        }
        has_fired && !self.is_healed()
    }

    /// Crashes the leader repeatedly while two partitions compete for its vote.
    ///
    /// If the node forgot a vote, both partitions could win, because votes are ordered by term and node.
    async fn contest_election(self: &Arc<Self>, span: Duration) {
        let Some(voter) = self.leader() else { return };
        let (until, storage) = (self.at() + span, self.machines[voter].storage.clone());
        let mut links = self.links_across(voter);
        self.network.cut(&links);
        // The downtime is longer than any node's election timeout.
        self.crash_and_restart((voter, CrashKind::Killed), self.rng.micros(650_000..1_000_000)).await;
        for _ in 0..=self.rng.index(4) {
            storage.max_sync_us.store(self.rng.within(30_000..250_000), Ordering::Relaxed);
            let left = until.saturating_sub(self.at());
            if !self.await_crash_point((voter, CrashPoint::AnsweredUnsynced), left).await {
                break;
            }
            self.reach(Reached::VoterDied);
            storage.max_sync_us.store(self.plan.sync_us, Ordering::Relaxed);
            self.crash(voter, CrashKind::Killed);
            tokio::time::sleep(self.rng.micros(500..30_000)).await;
            if let Some(elected) = self.leader() {
                let link = Links::from([(elected, voter), (voter, elected)]);
                self.network.cut(&link);
                links.extend(link);
            }
            self.boot(voter);
        }
        storage.max_sync_us.store(self.plan.sync_us, Ordering::Relaxed);
        tokio::time::sleep(until.saturating_sub(self.at())).await;
        self.network.heal(&links);
    }

    async fn partition(&self, links: Links, span: Duration) {
        self.network.cut(&links);
        tokio::time::sleep(span).await;
        self.network.heal(&links);
    }

    async fn reset_repeatedly(&self, index: usize, span: Duration) {
        let until = self.at() + span;
        while self.at() < until && !self.is_healed() {
            tokio::time::sleep(self.rng.micros(20_000..400_000)).await;
            (0..self.machines.len()).for_each(|other| self.network.reset(index, other));
            self.disturb();
        }
    }

    /// Restarts a node with the journal that it had `span` earlier.
    ///
    /// Does so only if the ledger knows of a later generation. No invariant covers a rollback that the
    /// cluster cannot detect.
    async fn roll_back(self: &Arc<Self>, target: FaultTarget, span: Duration) {
        let Some(index) = self.resolve_target(target) else { return };
        let Some(copied) = self.alive(index).map(|alive| alive.journal.generation()) else { return };
        let storage = &self.machines[index].storage;
        let copy = storage.copy_database(JOURNAL);
        tokio::time::sleep(span).await;
        let ledger_generation = self
            .furthest()
            .map(|other| other.replica.state().ledger.read().journal_generation(node_id(index)));
        if !self.is_healed() && ledger_generation.is_some_and(|ledger_generation| ledger_generation > copied)
        {
            self.crash(index, CrashKind::Killed);
            self.checker.lock().disk_restored(node_id(index));
            storage.restore_database(JOURNAL, copy);
            self.story.tell(|| format!("the journal of node {} is as it was at write {copied}", index + 1));
            self.boot(index);
        }
    }

    /// Restarts a node with a copy of all the files that it had `span` earlier.
    ///
    /// Only one node at a time runs from a copy, because a majority must record that the copy has started.
    async fn start_from_copy(self: &Arc<Self>, target: FaultTarget, span: Duration) {
        let Some(index) = self.resolve_target(target).filter(|index| self.alive(*index).is_some()) else {
            return;
        };
        let copy = self.machines[index].storage.durable_image();
        tokio::time::sleep(span).await;
        let has_other_copy = self.machines.iter().any(|machine| machine.state.lock().newer_disk.is_some());
        if self.is_healed() || has_other_copy || self.alive(index).is_none() {
            return;
        }
        self.crash(index, CrashKind::Killed);
        self.checker.lock().disk_restored(node_id(index));
        let newer = self.machines[index].storage.swap_image(copy);
        self.state(index).newer_disk = Some(newer);
        self.story.tell(|| format!("node {} has an old copy of all its files", index + 1));
        self.boot(index);
    }

    /// Returns the links to a node if `to` is set, and the links from it if `from` is set.
    fn links_of(&self, target: FaultTarget, to: bool, from: bool) -> Links {
        let Some(index) = self.resolve_target(target) else { return Links::new() };
        let others = || (0..self.machines.len()).filter(|other| *other != index);
        let mut links = Links::new();
        links.extend(others().filter(|_| to).map(|other| (other, index)));
        links.extend(others().filter(|_| from).map(|other| (index, other)));
        links
    }

    fn all_links(&self) -> Links {
        (0..self.machines.len())
            .flat_map(|index| self.links_of(FaultTarget::Node(index), true, true))
            .collect()
    }

    fn indices(&self, of: Range<usize>) -> Vec<usize> {
        (0..self.machines.len()).filter(|index| of.contains(index)).collect()
    }

    /// Returns the links between two halves of the cluster, so that cutting them leaves only `bridge`
    /// connected to both.
    fn links_across(&self, bridge: usize) -> Links {
        let others: Vec<_> =
            self.indices(0..usize::MAX).into_iter().filter(|index| *index != bridge).collect();
        let (one, other) = others.split_at(self.plan.nodes / 2);
        between(one, other)
    }

    async fn pause(&self, target: FaultTarget, span: Duration) {
        let Some(index) = self.resolve_target(target) else { return };
        self.reach(Reached::Paused);
        self.network.freeze(index);
        tokio::time::sleep(span).await;
        self.network.thaw(index);
    }

    fn jump(&self, target: FaultTarget, by_ms: i64) {
        let Some(index) = self.resolve_target(target) else { return };
        self.reach_if(by_ms < 0, Reached::ClockJumpedBack);
        self.machines[index].clock.jump(by_ms);
    }

    async fn slow_down(&self, target: FaultTarget, up_to_us: u64, span: Duration) {
        let Some(index) = self.resolve_target(target) else { return };
        let max_sync = &self.machines[index].storage.max_sync_us;
        self.reach(Reached::DiskSlow);
        max_sync.store(up_to_us, Ordering::Relaxed);
        tokio::time::sleep(span).await;
        max_sync.store(self.plan.sync_us, Ordering::Relaxed);
    }

    async fn transfer(&self) {
        let Some(alive) = self.leader().and_then(|index| self.alive(index)) else { return };
        if alive.replica.transfer_leadership(None).await.is_ok() {
            self.reach(Reached::LeaderTransferred);
        }
    }

    async fn join(self: &Arc<Self>) {
        let index = self.plan.nodes;
        self.state(index).is_out = false;
        self.boot(index);
        while self.alive(index).is_none() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        self.reach(Reached::Joined);
    }

    /// Expires a node's session, as an operator would if the node seemed dead.
    async fn expire(&self, index: usize) {
        let Some(other) = self.random_alive() else { return };
        let session = other.replica.state().ledger.read().latest_session(node_id(index));
        let expire = quorate_ledger::Command::ExpireSession { session };
        let expired = other.bridged.propose_ledger(expire, Duration::from_secs(3)).await;
        self.story.tell(|| format!("session {session} of node {} is ended: {expired:?}", index + 1));
    }

    /// Removes a node through membership plans, as an operator would. A plan may refuse while other nodes are
    /// down.
    ///
    /// The node does not really drain: this function reports it as drained. It keeps spending until it learns
    /// of its removal, which is worse than a real node behaves.
    async fn remove(&self, index: usize) {
        let Some(other) = self.all_alive().into_iter().find(|alive| alive.process.node != index) else {
            return;
        };
        let (replica, node) = (&*other.bridged, node_id(index));
        if let Some(drain) = plan_command(replica, &ChangeRequest::Drain(node, None)).await {
            let boot = replica.membership().read().get(node).map(|record| record.boot).unwrap_or_default();
            let report = Command::Report { node, boot, report: Report::Drained };
            let _ = replica.propose_membership(drain, OPERATOR_TIMEOUT).await;
            let _ = replica.propose_membership(report, OPERATOR_TIMEOUT).await;
        }
        let Some(removal) = plan_command(replica, &ChangeRequest::Remove(node)).await else {
            return self.story.tell(|| format!("node {} may not be removed now", index + 1));
        };
        // Planning took time. Once the faults are healed, a running node stays a member.
        if self.is_healed.load(Ordering::Relaxed) {
            return;
        }
        self.reach_if(self.leader() == Some(index), Reached::LeaderRemoved);
        // Whether or not the removal commits, the node is not restarted and the final checks do not wait for
        // it.
        self.state(index).is_out = true;
        self.checker.lock().lost.insert(node);
        let removed = replica.propose_membership(removal, OPERATOR_TIMEOUT).await;
        self.story.tell(|| format!("node {} removed after {} ms: {removed:?}", index + 1, millis(self.at())));
        self.reach_if(removed == Ok(Outcome::Done), Reached::Removed);
        if self.rng.per_mille(600) {
            self.expire(index).await;
        }
    }
}

/// Returns the command that carries out an operator's request, unless its plan has refusals.
async fn plan_command(replica: &dyn Replica, request: &ChangeRequest) -> Option<Command> {
    let view = replica.sight(OPERATOR_TIMEOUT).await.ok()?;
    replica.read_barrier(OPERATOR_TIMEOUT).await.ok()?;
    let plan = Plan::of(&replica.membership().read(), &view, request).ok()?;
    let by = Requester { actor: "operator".to_owned(), reason: None };
    plan.to_change(by).filter(|_| plan.refusals().next().is_none()).map(Command::Change)
}
