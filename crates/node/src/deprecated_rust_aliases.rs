//! Earlier public names, kept so that dependent code still compiles.

use crate::exit_code::ExitCode;
use crate::offline_recovery::{OfflineError, Recovery};
use quorate_consensus::recovery::Plan;
use std::path::Path;

#[doc(hidden)]
pub use crate::background::log_time_ticker::run_log_ticker as keep_time;
#[doc(hidden)]
pub use crate::config::initial_state::InitialState as Beginning;
#[doc(hidden)]
pub use crate::gateway_consensus_adapter::JournalAdapter as BridgedJournal;
#[doc(hidden)]
pub use crate::gateway_consensus_adapter::ReplicaAdapter as BridgedReplica;
#[doc(hidden)]
pub use crate::tasks::TaskExit as Ended;

impl ExitCode {
    /// Forwards to [`ExitCode::description`].
    #[deprecated(note = "renamed to `description`")]
    #[must_use]
    pub const fn line(self) -> &'static str {
        self.description()
    }
}

impl Recovery {
    /// Forwards to [`Recovery::write_plan`].
    ///
    /// # Errors
    /// The same as [`Recovery::write_plan`].
    #[deprecated(note = "renamed to `write_plan`")]
    pub fn keep(plan: &Plan, file: &Path) -> Result<(), OfflineError> {
        Self::write_plan(plan, file)
    }

    /// Forwards to [`Recovery::read_plan`].
    ///
    /// # Errors
    /// The same as [`Recovery::read_plan`].
    #[deprecated(note = "renamed to `read_plan`")]
    pub fn read(file: &Path) -> Result<Plan, OfflineError> {
        Self::read_plan(file)
    }

    /// Forwards to [`Recovery::confirm_move`].
    ///
    /// # Errors
    /// The same as [`Recovery::confirm_move`].
    #[deprecated(note = "renamed to `confirm_move`")]
    pub fn moved(data_dir: &Path) -> Result<(), OfflineError> {
        Self::confirm_move(data_dir)
    }

    /// Forwards to [`Recovery::rejection_reason`].
    #[deprecated(note = "renamed to `rejection_reason`")]
    #[must_use]
    pub fn refusal(data_dir: &Path) -> Option<String> {
        Self::rejection_reason(data_dir)
    }
}
