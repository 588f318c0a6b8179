//! Commits admin changes through Raft, logs them, and waits until this node has applied them.

mod disk_check;

use crate::auth::extractors::Administrator;
use crate::error::AdminError;
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use quorate_catalog::{Apply, Change, Command, Outcome};
use quorate_domain::Revision;
use quorate_gateway_replica::Unavailable;
use quorate_membership::Membership;

impl Admin {
    /// Commits catalogue changes and waits until this node has applied them.
    ///
    /// Key revocations are accepted even when the disk is almost full.
    pub(crate) async fn commit_catalog(
        &self,
        caller: &Administrator,
        changes: Vec<Change>,
    ) -> Result<Revision, AdminError> {
        let replica = self.replica()?;
        check_level(&replica.membership().read(), &changes)?;
        let is_revocation = |change: &Change| matches!(change, Change::RevokeKey { .. });
        if !changes.iter().all(is_revocation) {
            disk_check::ensure_space(&replica.status())?;
        }
        let descriptions: Vec<String> = changes.iter().map(ToString::to_string).collect();
        let apply = Apply { actor: caller.actor(), reason: caller.reason.clone(), changes };
        match replica.propose_catalog(Command::Apply(apply), CONSENSUS_TIMEOUT).await? {
            Outcome::Applied { revision } => {
                descriptions.iter().for_each(|change| caller.log_change(change));
                self.wait_until_applied().await?;
                Ok(revision)
            }
            Outcome::Rejected(rejection) => Err(AdminError::Catalog(rejection)),
        }
    }

    /// Commits a ledger command and waits until this node has applied it. Logs `description` on success.
    pub(crate) async fn commit_ledger(
        &self,
        caller: &Administrator,
        description: String,
        command: quorate_ledger::Command,
    ) -> Result<quorate_ledger::Outcome, AdminError> {
        let replica = self.replica()?;
        disk_check::ensure_space(&replica.status())?;
        match replica.propose_ledger(command, CONSENSUS_TIMEOUT).await? {
            quorate_ledger::Outcome::Rejected(rejection) => Err(AdminError::Ledger(rejection)),
            outcome @ (quorate_ledger::Outcome::Done
            | quorate_ledger::Outcome::BudgetStored { .. }
            | quorate_ledger::Outcome::SessionOpened { .. }
            | quorate_ledger::Outcome::Synced { .. }
            | quorate_ledger::Outcome::Fenced) => {
                caller.log_change(&description);
                self.wait_until_applied().await?;
                Ok(outcome)
            }
        }
    }

    /// Commits a membership command and waits until this node has applied it. Logs `description` on success.
    pub(crate) async fn commit_membership(
        &self,
        caller: &Administrator,
        description: String,
        command: quorate_membership::Command,
    ) -> Result<(), AdminError> {
        match self.replica()?.propose_membership(command, CONSENSUS_TIMEOUT).await? {
            quorate_membership::Outcome::Rejected(rejection) => Err(AdminError::Membership(rejection)),
            quorate_membership::Outcome::Founded(_)
            | quorate_membership::Outcome::Admitted(_)
            | quorate_membership::Outcome::Done => {
                caller.log_change(&description);
                self.wait_until_applied().await
            }
        }
    }

    /// Waits until this node has applied a committed change.
    ///
    /// Every failure is reported as a timeout, because `unavailable` would promise that nothing was changed.
    pub(crate) async fn wait_until_applied(&self) -> Result<(), AdminError> {
        self.replica()?
            .read_barrier(CONSENSUS_TIMEOUT)
            .await
            .map_err(|_| AdminError::Replica(Unavailable::TimedOut))
    }
}

/// Rejects changes that the cluster cannot store before `upgrade finalize`.
fn check_level(members: &Membership, changes: &[Change]) -> Result<(), AdminError> {
    let (level, needs) = (members.level(), changes.iter().map(Change::level).max().unwrap_or(1));
    if needs > level { Err(AdminError::Level { level, needs }) } else { Ok(()) }
}
