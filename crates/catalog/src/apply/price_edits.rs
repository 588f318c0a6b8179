//! Applies an edit of the model catalogue.

use super::Transaction;
use crate::tables::price_table::PriceEdit;
use crate::{Model, ModelSpec, ObjectId, Rejection};
use quorate_domain::{Name, Revision};
use std::sync::Arc;

impl Transaction<'_> {
    /// Checks that no other edit came first, and gives the affected models a new revision.
    pub(super) fn prepare_prices(&mut self, edit: &PriceEdit) -> Result<(), Rejection> {
        let actual = self.catalog.prices.version;
        if edit.version != actual {
            // The released `ObjectId` has no variant for it. This one reads "model catalogue".
            let object = ObjectId::Model(Name::parse("catalogue").expect("the name is valid"));
            let [expected, actual] = [edit.version, actual].map(Revision::new);
            return Err(Rejection::Changed { object, expected, actual });
        }
        for (name, values) in &edit.models {
            let Some(revision) = self.catalog.models.get(name).map(|model| model.revision) else { continue };
            self.renew::<ModelSpec>(name)?;
            if let Some(model) = self.catalog.models.get_mut(name).filter(|_| revision == values.revision) {
                let spec = &mut Arc::make_mut(model).spec;
                (spec.price.input, spec.price.output) = (values.input, values.output);
                spec.context_tokens = values.context_tokens.max(spec.output_tokens_max);
            }
        }
        Ok(())
    }

    /// Writes the edit. No rejection may follow.
    pub(super) fn write_prices(&mut self, edit: &PriceEdit) {
        Arc::make_mut(&mut self.catalog.prices).apply(edit, self.revision, self.at);
        self.catalog.revision = self.revision;
        if edit.is_part || (edit.entries.is_empty() && !edit.continues) {
            return;
        }
        // A node caches a model's prices by its address, and the plan misses a model that was written after it.
        for model in self.catalog.models.values_mut() {
            *model = Arc::new(Model::clone(model));
        }
    }
}
