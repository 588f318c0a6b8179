//! Transfers leadership from this node to another voter.

use super::follower_progress::Leadership;
use crate::replica::error::ChangeError;
use quorate_domain::NodeId;
use quorate_membership::{self as membership, Objection};
use std::time::Duration;

impl Leadership {
    /// Transfers leadership to exactly `to`. With `None`, picks a node that is better suited than this one.
    /// Returns the new leader.
    pub(crate) async fn transfer_on_request(&self, to: Option<NodeId>) -> Result<NodeId, ChangeError> {
        let view = self.view();
        let objection =
            membership::objection(&self.local.state.membership.read(), &view, to.unwrap_or(self.local.id));
        match (to, objection) {
            (None, reason) => self.step_down(reason.unwrap_or(Objection::Unwanted)).await,
            (Some(node), Some(objection)) => Err(ChangeError::Unsuited(node, objection)),
            (Some(node), None) => match self.transfer_to(node).await? {
                leader if leader == node => Ok(leader),
                other => Err(ChangeError::OtherLeader(other)),
            },
        }
    }

    /// Transfers leadership to the best successor, given the `reason` against this node. Returns the new
    /// leader.
    pub(crate) async fn step_down(&self, reason: Objection) -> Result<NodeId, ChangeError> {
        let target = self.successor(reason).ok_or(ChangeError::NoHeir(self.local.id))?;
        self.transfer_to(target).await
    }

    /// Returns the time limit of a transfer. If the target does not take over, another node is elected within
    /// two elections.
    pub(crate) fn transfer_timeout(&self) -> Duration {
        self.local.timings.election_max * 3
    }

    /// Transfers leadership to `node`, and waits for a new leader. Returns that leader, which may be a
    /// different node.
    pub(super) async fn transfer_to(&self, node: NodeId) -> Result<NodeId, ChangeError> {
        let _guard = self.transfer_lock.lock().await;
        if !self.local.is_leader() {
            return Err(ChangeError::NotLeader(self.local.leader()));
        }
        if node == self.local.id {
            return Ok(node);
        }
        tracing::info!(to = node.get(), "transferring leadership to another node");
        let mut leader = self.local.leader.subscribe();
        self.local.raft.trigger().transfer_leader(node.get()).await.map_err(|_| ChangeError::TimedOut)?;
        let transferred = leader.wait_for(|leader| leader.is_some_and(|leader| leader != self.local.id));
        match tokio::time::timeout(self.transfer_timeout(), transferred).await {
            Ok(Ok(leader)) => leader.ok_or(ChangeError::TimedOut),
            Ok(Err(_)) | Err(_) => Err(ChangeError::TimedOut),
        }
    }
}
