//! Decides how a node with an empty data directory takes over the name and address of a member that lost its
//! own (docs/adr/0060-automatic-joins.md).
//!
//! The new node gets a new id and starts as a learner, exactly as after an operator's `node replace`. The old
//! node's grants stay in doubt.

use crate::{ChangeRequest, LeaderView, Membership, Mode, NodeRecord, StorageId, Successor};
use quorate_domain::{Name, NodeId};
use serde::{Deserialize, Serialize};

/// A node that asks to join by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applicant {
    /// Its data directory.
    pub storage: StorageId,
    /// Its configured name.
    pub name: Option<Name>,
    /// The `host:port` at which it listens for peers.
    pub peer_address: String,
}

/// The next step towards admitting an [`Applicant`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum JoinStep {
    /// Nothing is in the way, so the node may have a join token.
    Admit,
    /// This change must be applied first.
    Apply(ChangeRequest),
    /// This member has the name or address, and still responds.
    InUse(NodeId),
    /// This member has the name or address, and the paused autopilot leaves its replacement to an operator.
    Paused(NodeId),
}

/// Returns the next step towards admitting `applicant`. A member that responds is never replaced.
#[must_use]
pub fn join_step(table: &Membership, view: &LeaderView, applicant: &Applicant) -> JoinStep {
    // The node was admitted before, and lost the response.
    if table.iter().any(|(_, record)| record.storage == applicant.storage) {
        return JoinStep::Admit;
    }
    let is_in_the_way = |(_, record): &(NodeId, &NodeRecord)| {
        applicant.name.as_ref() == Some(&record.name) || applicant.peer_address == record.address()
    };
    let in_the_way: Vec<_> = table.iter().filter(is_in_the_way).collect();
    let Some(&(first, record)) = in_the_way.first() else { return JoinStep::Admit };
    if in_the_way.len() == 1 && record.replaced.is_some() && table.successor(first).is_none() {
        return JoinStep::Admit;
    }
    if let Some((node, _)) = in_the_way.iter().find(|(node, _)| view.reaches(*node)) {
        return JoinStep::InUse(*node);
    }
    if table.autopilot().mode == Mode::Paused {
        return JoinStep::Paused(first);
    }
    // A successor lost its directory too, before the replacement ended. A node replaces only one other, so
    // the one without a vote is removed.
    match in_the_way.iter().find(|(node, _)| !table.voters().contains(node)) {
        Some((learner, _)) if in_the_way.len() > 1 => JoinStep::Apply(ChangeRequest::Remove(*learner)),
        Some(_) | None => JoinStep::Apply(ChangeRequest::Replace(first, Successor::Namesake)),
    }
}
