//! Reads the replicated part of the model catalogue. All of these methods are unstable.

use crate::tables::price_table::PriceTable;
use crate::{Catalog, ObjectId, Text};
use quorate_domain::Name;
use std::sync::Arc;

impl Catalog {
    /// Returns the entries that were loaded into the cluster.
    #[doc(hidden)]
    #[must_use]
    pub const fn prices(&self) -> &Arc<PriceTable> {
        &self.prices
    }

    /// Returns a model's `base_model` as its operator wrote it.
    #[doc(hidden)]
    #[must_use]
    pub fn base_model(&self, model: &Name) -> Option<&Text> {
        self.services.get(&ObjectId::Model(model.clone()))?.base_model.as_ref()
    }

    /// Completes a catalogue that was read from a snapshot.
    #[doc(hidden)]
    #[must_use]
    pub fn with_prices(self, prices: Arc<PriceTable>) -> Self {
        Self { prices, ..self }
    }
}
