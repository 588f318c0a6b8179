//! Watches which nodes belong to a connected majority, and checks failed requests against that (L4).

use crate::cluster::world_state_shared_by_tasks::{LiveNode, World};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Shorter than any partition, pause or stall.
const INTERVAL: Duration = Duration::from_millis(90);

impl World {
    /// Records each node's outages until the run ends.
    pub(crate) async fn watch_connectivity(self: Arc<Self>) {
        let mut before = self.connected_majority();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let majority = self.connected_majority();
            for (index, machine) in self.machines.iter().enumerate() {
                // A node that leaves or returns may cause an election.
                if majority != before || !majority.contains(&index) {
                    machine.outages.lock().record(self.at());
                }
            }
            if majority != before {
                let nodes: Vec<_> = majority.iter().map(|index| index + 1).collect();
                self.story.tell(|| format!("the connected majority is {nodes:?}"));
            }
            before = majority;
        }
    }

    /// Records an event that may cost every node an election.
    pub(crate) fn disturb(&self) {
        self.machines.iter().for_each(|machine| machine.outages.lock().record(self.at()));
    }

    /// Checks that a request failed only on a node that is leaving, or in a long outage (L4).
    pub(crate) fn check_failure(
        &self,
        alive: &LiveNode,
        number: usize,
        (arrived, budget_wait): (Duration, Duration),
        reason: &str,
    ) {
        let (index, now) = (alive.process.node, self.at());
        if !self.is_leaving(alive) && !self.machines[index].outages.lock().excuses(arrived, budget_wait, now)
        {
            let (node, waited) = (index + 1, now.saturating_sub(arrived));
            self.violate("L4", format!("request {number} failed on node {node} after {waited:?}: {reason}"));
        }
    }

    /// Returns the working nodes that reach each other and no other one, if they have a majority of the votes.
    fn connected_majority(&self) -> BTreeSet<usize> {
        let mut working = self.all_alive();
        working.retain(|alive| self.is_working(alive));
        let reached_by = |index: usize| -> BTreeSet<usize> {
            let all = working.iter().map(|other| other.process.node);
            all.filter(|other| self.network.is_linked(index, *other)).collect()
        };
        let peers = self.furthest().map(|alive| alive.replica.status().peers).unwrap_or_default();
        let voters: Vec<_> = peers.iter().filter(|peer| peer.votes).map(|peer| peer.node).collect();
        let is_majority = |group: &BTreeSet<usize>| {
            let members = working.iter().filter(|alive| group.contains(&alive.process.node));
            2 * members.filter(|alive| voters.contains(&alive.replica.node())).count() > voters.len()
        };
        let mut groups = working.iter().map(|alive| reached_by(alive.process.node)).filter(is_majority);
        groups.find(|group| group.iter().all(|index| reached_by(*index) == *group)).unwrap_or_default()
    }

    fn is_working(&self, alive: &LiveNode) -> bool {
        let index = alive.process.node;
        let is_copy = self.state(index).newer_disk.is_some();
        let is_slow = self.machines[index].storage.is_slower_than(self.plan.sync_us);
        !(is_copy || is_slow || self.network.is_frozen(index) || self.is_leaving(alive))
    }

    fn is_leaving(&self, alive: &LiveNode) -> bool {
        let state = self.state(alive.process.node);
        state.drains || state.is_out || alive.stop_funds.is_cancelled() || !alive.process.is_alive()
    }
}
