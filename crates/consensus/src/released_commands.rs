//! The commands as they were released. The log stores their successors in [`crate::command`].

use crate::command::{self, OpId};
use quorate_audit::Note;
use quorate_domain::LogTime;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

/// A request to change the replicated state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Changes the configuration.
    Catalog(quorate_catalog::Command),
    /// Changes the budgets.
    Ledger(quorate_ledger::Command),
    /// Changes the node table.
    Membership(quorate_membership::Command),
    /// Changes the records of requests with an `Idempotency-Key`.
    Idempotency(quorate_idempotency::Command),
    /// Changes the configuration. If the command is accepted, the note goes into the audit log.
    AuditedCatalog(quorate_catalog::Command, Note),
    /// Changes the budgets. If the command is accepted, the note goes into the audit log.
    AuditedLedger(quorate_ledger::Command, Note),
    /// Changes the alerts and soft budgets. The note's changes, if any, go into the audit log.
    Alerts(quorate_alerts::Command, Note),
}

/// A command to be written to the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Proposal {
    /// The operation id, for a command that must not be applied twice.
    pub origin: Option<OpId>,
    /// The command.
    pub command: Command,
}

/// The payload of a log entry: proposals that share one log time, each with its own outcome. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Batch {
    /// The leader's wall-clock time when it wrote the entry.
    pub at: LogTime,
    /// The commands, applied in this order.
    pub proposals: Arc<[Proposal]>,
}

impl Command {
    /// Returns the lowest cluster level that allows this command (docs/adr/0025-levels.md).
    #[must_use]
    pub fn level(&self) -> u32 {
        command::Command::from(self.clone()).level()
    }

    /// Checks whether it is small enough to be proposed.
    #[must_use]
    pub fn fits_an_entry(&self) -> bool {
        command::Command::from(self.clone()).fits_an_entry()
    }

    /// Returns whether applying the command twice equals applying it once. If so, its retries need no
    /// operation id.
    #[must_use]
    pub const fn is_idempotent(&self) -> bool {
        match self {
            Self::Catalog(_) | Self::AuditedCatalog(..) | Self::AuditedLedger(..) | Self::Alerts(..) => false,
            Self::Ledger(command) => command.is_idempotent(),
            Self::Membership(command) => command.is_idempotent(),
            Self::Idempotency(command) => command.is_idempotent(),
        }
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} proposals at {}", self.proposals.len(), self.at)
    }
}

impl From<Command> for command::Command {
    fn from(released: Command) -> Self {
        match released {
            Command::Catalog(command) => Self::Catalog(command),
            Command::Ledger(command) => Self::Ledger(command),
            Command::Membership(command) => Self::Membership(command),
            Command::Idempotency(command) => Self::Idempotency(command),
            Command::AuditedCatalog(command, note) => Self::AuditedCatalog(command, note),
            Command::AuditedLedger(command, note) => Self::AuditedLedger(command, note),
            Command::Alerts(command, note) => Self::Alerts(command, note),
        }
    }
}
