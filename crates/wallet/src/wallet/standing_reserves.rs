//! Standing reserves, which let a node serve a budget for a stated time without the ledger.

use crate::Wallet;
use quorate_domain::{BudgetId, Span};

impl Wallet {
    /// Replaces the set of budgets that have a standing reserve.
    pub fn keep_reserves(&self, reserves: impl IntoIterator<Item = (BudgetId, Span)>) {
        *self.reserves.lock() = reserves.into_iter().collect();
    }
}
