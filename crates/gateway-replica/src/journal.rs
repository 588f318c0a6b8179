//! The gateway's interface to the node's durable watermark journal.

use crate::future::Eventually;
use quorate_domain::{Amount, BudgetId, SessionId, WindowId};
use quorate_ledger::{Begun, Mark};

/// The node's journal of watermarks.
pub trait Journal: Send + Sync + 'static {
    /// Raised with each write, and durable; tells a disk that was rolled back.
    fn generation(&self) -> u64;

    /// The marks of earlier sessions, of windows that had begun as far as the journal knows.
    ///
    /// # Errors
    /// When the journal cannot be read.
    fn load(&self) -> Result<Vec<Mark>, String>;

    /// Whether it came with a copy of the node's directory, which may have spent more since, and nothing has closed those sessions yet.
    ///
    /// # Errors
    /// When the journal cannot be read.
    fn is_copied(&self) -> Result<bool, String>;

    /// Returns once the marks are durable, and which windows had begun. An error means that the disk cannot be trusted: the node
    /// must stop.
    fn write(&self, begun: Begun, marks: Vec<Mark>) -> Eventually<'_, Result<(), String>>;

    /// How much the node may have overspent of each budget, in all its sessions.
    ///
    /// # Errors
    /// When the journal cannot be read.
    fn load_overspent(&self) -> Result<Vec<(BudgetId, Amount)>, String>;

    /// Returns once these bounds are durable, as [`Journal::write`].
    fn write_overspent(&self, bounds: Vec<(BudgetId, Amount)>) -> Eventually<'_, Result<(), String>>;

    /// Forgets what was overspent of budgets that are gone.
    fn forget_overspent(&self, budgets: Vec<BudgetId>) -> Eventually<'_, Result<(), String>>;

    /// Forgets the marks of these windows of a session: the ledger knows all of them.
    fn forget(
        &self,
        session: SessionId,
        windows: Vec<(BudgetId, WindowId)>,
    ) -> Eventually<'_, Result<(), String>>;

    /// Forgets the marks of sessions before this one, which the ledger has settled; and lets the generation go on where the
    /// ledger is, which had heard of `heard`.
    fn forget_before(&self, session: SessionId, heard: u64) -> Eventually<'_, Result<(), String>>;
}
