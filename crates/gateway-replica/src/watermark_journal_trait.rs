//! The gateway's interface to the node's durable watermark journal.

use crate::boxed_future::BoxFuture;
use quorate_domain::{Amount, BudgetId, SessionId, WindowId};
use quorate_ledger::internal::OverspendKey;
use quorate_ledger::{TimeMark, Watermark};

/// The node's durable journal of watermarks and overspend.
pub trait Journal: Send + Sync + 'static {
    /// Returns the durable generation, which increases with each write of marks. The ledger uses it to detect
    /// a disk that was rolled back.
    fn generation(&self) -> u64;

    /// Loads the marks of earlier sessions, for the windows that the journal records as begun.
    ///
    /// # Errors
    /// The journal cannot be read.
    fn load(&self) -> Result<Vec<Watermark>, String>;

    /// Returns whether the journal came with a copy of the node's data directory and its sessions are still
    /// unsettled. The original may have spent more since the copy was made.
    ///
    /// # Errors
    /// The journal cannot be read.
    fn is_copied(&self) -> Result<bool, String>;

    /// Writes the marks and which windows have begun, and returns once both are durable.
    ///
    /// An error means that the disk cannot be trusted, and the node must stop.
    fn write(&self, begun: TimeMark, marks: Vec<Watermark>) -> BoxFuture<'_, Result<(), String>>;

    /// Loads an upper bound on the node's overspend for each budget, over all of its sessions.
    ///
    /// # Errors
    /// The journal cannot be read.
    fn load_overspent(&self) -> Result<Vec<(BudgetId, Amount)>, String>;

    /// Writes overspend bounds, with the same durability and errors as [`Journal::write`].
    fn write_overspent(&self, bounds: Vec<(BudgetId, Amount)>) -> BoxFuture<'_, Result<(), String>>;

    /// Works like [`Journal::load_overspent`], and includes the overspend of new end users.
    ///
    /// # Errors
    /// The journal cannot be read.
    fn load_overspent_by_key(&self) -> Result<Vec<(OverspendKey, Amount)>, String> {
        Ok(self.load_overspent()?.into_iter().map(|(id, bound)| (OverspendKey::Budget(id), bound)).collect())
    }

    /// Writes all of these bounds or none. The default keeps those of new end users only once their budgets exist.
    fn write_overspent_by_key(
        &self,
        bounds: Vec<(OverspendKey, Amount)>,
    ) -> BoxFuture<'_, Result<(), String>> {
        let of_budget = |(key, bound)| match key {
            OverspendKey::Budget(id) => Some((id, bound)),
            OverspendKey::Pending(_) => None,
        };
        self.write_overspent(bounds.into_iter().filter_map(of_budget).collect())
    }

    /// Removes the overspend of deleted budgets.
    fn forget_overspent(&self, budgets: Vec<BudgetId>) -> BoxFuture<'_, Result<(), String>>;

    /// Removes a session's marks for windows that are fully reported to the ledger.
    fn forget(
        &self,
        session: SessionId,
        windows: Vec<(BudgetId, WindowId)>,
    ) -> BoxFuture<'_, Result<(), String>>;

    /// Removes the marks of sessions before `session`, which the ledger has settled. Also advances the
    /// generation to at least `ledger_generation`, the last one reported to the ledger.
    fn forget_before(&self, session: SessionId, ledger_generation: u64) -> BoxFuture<'_, Result<(), String>>;
}
