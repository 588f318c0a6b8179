//! The receipt: each budget's charge for one request, over all of its reservations.

use parking_lot::Mutex;
use quorate_domain::{Amount, BudgetId, WindowId};
use std::sync::Arc;

/// A charge to one window of a budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReceiptLine {
    /// The budget.
    pub budget: BudgetId,
    /// The window in which the request reserved.
    pub window: WindowId,
    /// The charge in the budget's unit, overrun included.
    pub amount: Amount,
    /// Whether the provider reported no usage.
    pub is_assumed: bool,
}

/// Collects the charges of the reservations that it is attached to. Clones share the lines. Overspend is left
/// out, because its window is not known yet.
#[derive(Clone, Debug, Default)]
pub struct Receipt(Arc<Mutex<Vec<ReceiptLine>>>);

impl Receipt {
    /// Adds a charge. A realtime session settles many times, so equal lines are summed.
    pub(crate) fn add(&self, new: ReceiptLine) {
        let mut lines = self.0.lock();
        match lines.iter_mut().find(|line| ReceiptLine { amount: new.amount, ..**line } == new) {
            Some(line) => line.amount = line.amount.saturating_add(new.amount),
            None => lines.push(new),
        }
    }

    /// Removes the lines, and returns them.
    #[must_use]
    pub fn take(&self) -> Vec<ReceiptLine> {
        std::mem::take(&mut self.0.lock())
    }
}
