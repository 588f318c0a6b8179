//! Plans and applies a membership change that this node needs, with the same checks as an operator's.

use quorate_gateway::replica::{Replica, Unavailable};
use quorate_membership::{ChangeRequest, Command, LeaderView, Outcome, Plan, Requester};
use std::time::Duration;

/// The timeout of one proposal or read. It outlasts an election.
pub(crate) const CONSENSUS_TIMEOUT: Duration = Duration::from_secs(5);

/// The effect of a plan's failed safety checks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SafetyChecks {
    Obey,
    /// For the drain of a node that is about to be stopped either way.
    Ignore,
}

/// Returns the leader's view, once this node's table is at least as recent.
pub(crate) async fn leader_view(replica: &dyn Replica) -> Result<LeaderView, Unavailable> {
    let view = replica.sight(CONSENSUS_TIMEOUT).await?;
    replica.read_barrier(CONSENSUS_TIMEOUT).await?;
    Ok(view)
}

/// Applies the change once. Returns whether there was anything to change, or the reason why it failed.
pub(crate) async fn apply(
    replica: &dyn Replica,
    request: &ChangeRequest,
    by: Requester,
    checks: SafetyChecks,
) -> Result<bool, String> {
    let view = leader_view(replica).await.map_err(|error| error.to_string())?;
    let plan = Plan::of(&replica.membership().read(), &view, request).map_err(|error| error.to_string())?;
    if let Some(refusal) = plan.refusals().find(|_| checks == SafetyChecks::Obey) {
        return Err(refusal.to_owned());
    }
    let Some(change) = plan.to_change(by) else { return Ok(false) };
    match replica.propose_membership(Command::Change(change), CONSENSUS_TIMEOUT).await {
        Ok(Outcome::Rejected(rejection)) => Err(rejection.to_string()),
        Ok(Outcome::Founded(_) | Outcome::Admitted(_) | Outcome::Done) => Ok(true),
        Err(unavailable) => Err(unavailable.to_string()),
    }
}
