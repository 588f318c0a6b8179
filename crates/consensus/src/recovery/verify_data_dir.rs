//! Checks a data directory after a recovery or a restore, and summarises it.

use super::error::RecoveryError;
use super::plan_format::LogPosition;
use super::plan_text;
use super::read_data_dir::DataDir;
use quorate_domain::{BudgetId, NodeId};
use serde::Serialize;
use std::path::Path;

/// A summary of a directory from which a cluster can continue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Verified {
    /// The cluster, hexadecimal.
    pub cluster: String,
    /// Its lineage.
    pub lineage: u32,
    /// The id of the last recovery plan that was applied.
    pub plan: Option<String>,
    /// The node of the directory.
    pub node: NodeId,
    /// The node's peer address.
    pub address: String,
    /// The last entry.
    pub last: LogPosition,
    /// All members.
    pub members: Vec<NodeId>,
    /// The nodes that a recovery left behind.
    pub fenced: Vec<NodeId>,
    /// The budgets with an amount in doubt.
    pub in_doubt: Vec<BudgetId>,
}

/// Reads a directory, and checks the ledger's invariants and that the node is a voter of its cluster. Changes
/// nothing.
///
/// # Errors
/// Fails if the directory is unreadable, in use or inconsistent.
pub fn verify(dir: &Path) -> Result<Verified, RecoveryError> {
    let copy = DataDir::open_read_only(dir)?;
    let unsound = |why: String| RecoveryError::Unsound { dir: dir.to_owned(), why };
    let ledger = copy.state.ledger.read();
    ledger.validate().map_err(|violation| unsound(violation.to_string()))?;
    let members = copy.state.membership.read();
    let record = members.get(copy.place.node).ok_or(RecoveryError::NoMember(copy.place.node))?;
    if members.cluster() != Some(copy.place.cluster) {
        return Err(unsound("its identity and its state name different clusters".to_owned()));
    }
    let voters = copy.state.progress().1.membership().voter_ids().collect::<Vec<_>>();
    if !voters.contains(&copy.place.node.get()) {
        return Err(unsound(format!("its node is not among the voters {voters:?}")));
    }
    let in_doubt = |id: &BudgetId| ledger.report(*id).is_some_and(|report| report.in_doubt.get() > 0);
    Ok(Verified {
        cluster: plan_text::hex(copy.place.cluster.get()),
        lineage: members.lineage(),
        plan: members.fence().plan().map(|plan| plan.to_string()),
        node: copy.place.node,
        address: record.address().to_owned(),
        last: copy.last.into(),
        members: members.iter().map(|(id, _)| id).collect(),
        fenced: members.fence().nodes().keys().copied().collect(),
        in_doubt: ledger.unpacked_budgets().map(|(id, _)| id).filter(in_doubt).collect(),
    })
}
