//! A metric family whose series are all created at startup.
//!
//! Recording needs no lookup and no lock, and every series is exported before its first event.

use prometheus_client::metrics::family::Family;
use std::fmt::Debug;
use std::hash::Hash;

/// One metric for each label, in the order in which the labels were given.
#[derive(Debug)]
pub(super) struct IndexedFamily<L, M> {
    family: Family<L, M, fn() -> M>,
    metrics: Vec<M>,
}

impl<L: Clone + Debug + Eq + Hash, M: Clone> IndexedFamily<L, M> {
    pub(super) fn new(labels: impl IntoIterator<Item = L>, make: fn() -> M) -> Self {
        let family = Family::new_with_constructor(make);
        let metrics = labels.into_iter().map(|label| family.get_or_create_owned(&label)).collect();
        Self { family, metrics }
    }

    /// Returns the family, for registration.
    pub(super) fn family(&self) -> Family<L, M, fn() -> M> {
        self.family.clone()
    }

    /// Returns the metric of the label at `index`.
    pub(super) fn at(&self, index: usize) -> &M {
        &self.metrics[index]
    }
}
