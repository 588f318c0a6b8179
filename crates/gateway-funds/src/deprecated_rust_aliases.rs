//! Earlier public names, kept so that dependent code still compiles.

use crate::detect_new_end_user::NewEndUser;
use crate::journal_and_sync_task::FundsWorker;
use crate::reserve_and_settle::Funds;
use quorate_domain::Subject;
use quorate_wallet::Charge;

#[doc(hidden)]
pub use crate::detect_new_end_user::NewEndUser as Unmet;
#[doc(hidden)]
pub use crate::journal_and_sync_task::FundsWorker as Treasurer;

impl Funds {
    /// Forwards to [`Funds::worker`].
    #[deprecated(note = "renamed to `worker`")]
    #[must_use]
    pub fn treasurer(&self) -> FundsWorker {
        self.worker()
    }

    /// Forwards to [`Funds::budgets_of`].
    ///
    /// # Errors
    /// The same as [`Funds::budgets_of`].
    #[deprecated(note = "renamed to `budgets_of`")]
    pub fn path_of(&self, subjects: &[Subject]) -> Result<Vec<Charge>, NewEndUser> {
        self.budgets_of(subjects)
    }

    /// Forwards to [`Funds::is_new_end_user`].
    #[deprecated(note = "renamed to `is_new_end_user`")]
    #[must_use]
    pub fn is_unmet(&self, new_user: &NewEndUser) -> bool {
        self.is_new_end_user(new_user)
    }

    /// Forwards to [`Funds::is_ledger_unreachable`].
    #[deprecated(note = "renamed to `is_ledger_unreachable`")]
    #[must_use]
    pub fn is_out_of_reach(&self) -> bool {
        self.is_ledger_unreachable()
    }
}
