//! Records spending without a grant, which some keys allow on a node without a quorum
//! (docs/adr/0021-overspend.md).

use super::Ledger;
use crate::Overspent;
use quorate_domain::NodeId;

impl Ledger {
    /// Returns a node's reported overspend by budget, over all of its sessions.
    pub fn overspent_by(&self, node: NodeId) -> impl Iterator<Item = Overspent> {
        let reported = self.nodes.get(&node).into_iter().flat_map(|record| &record.overspent);
        reported.map(|(budget, total)| Overspent { budget: *budget, total: *total })
    }

    /// Adds a node's new overspend to the open window, because the window in which it was spent may be gone
    /// (G1). Overspend on a deleted budget is ignored.
    pub(super) fn overspend(&mut self, node: NodeId, reported: Overspent) {
        let (Some(record), true) = (self.nodes.get_mut(&node), self.budgets.get(&reported.budget).is_some())
        else {
            return;
        };
        let known = record.overspent.get(&reported.budget).copied().unwrap_or_default();
        let more = reported.total.saturating_sub(known);
        if more.is_zero() {
            return;
        }
        record.overspent.insert(reported.budget, reported.total);
        self.roll_window(reported.budget);
        self.apply_refill(reported.budget);
        let Some(window) = self.budget(reported.budget).map(|budget| budget.current().window().id) else {
            return;
        };
        self.with_account(reported.budget, window, |account, terms| account.add_overspend(more, terms));
    }
}
