//! Counts each team's or user's copies of a template, so that no tenant takes all of its slots.

use crate::Template;
use quorate_domain::{BudgetId, Subject};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A tenant gets a slot while it holds fewer than this many times the free ones. Alone, it reaches three
/// quarters.
const HELD_PER_FREE_SLOT: usize = 3;

/// A template and a tenant.
type Share = (BudgetId, Subject);

/// The shares of all templates. Snapshots store them as a section, from cluster level 4.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndUserShares {
    /// The share that each copy counts towards.
    copies: BTreeMap<BudgetId, Share>,
    held: BTreeMap<Share, usize>,
}

impl EndUserShares {
    /// Returns whether there is nothing to store.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.copies.is_empty()
    }

    pub(crate) fn has_room(&self, id: BudgetId, template: &Template, tenant: &Subject) -> bool {
        let held = self.held.get(&(id, tenant.clone())).copied().unwrap_or(0);
        held < template.free_slots().saturating_mul(HELD_PER_FREE_SLOT)
    }

    pub(crate) fn add(&mut self, copy: BudgetId, share: Share) {
        *self.held.entry(share.clone()).or_default() += 1;
        self.copies.insert(copy, share);
    }

    pub(crate) fn remove(&mut self, copy: BudgetId) {
        let Some(share) = self.copies.remove(&copy) else { return };
        if let Some(held @ 2..) = self.held.remove(&share) {
            self.held.insert(share, held - 1);
        }
    }
}
