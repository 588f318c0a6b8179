//! Looks up the state and the targets of learned routes.

use crate::learning::details::LearningDetailTable;
use crate::learning::{LearningTable, ListPrice, RouteLearning};
use crate::{Catalog, Model};
use quorate_domain::Name;
use std::sync::Arc;

impl Catalog {
    /// Returns what routes have learned.
    #[must_use]
    pub const fn learning(&self) -> &LearningTable {
        &self.learning
    }

    /// Completes a catalogue that was read from a snapshot.
    #[must_use]
    pub fn with_learning(self, learning: LearningTable) -> Self {
        Self { learning, ..self }
    }

    /// Returns what routes have measured from level 5 on. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub const fn learning_details(&self) -> &LearningDetailTable {
        &self.learning_details
    }

    /// Completes a catalogue that was read from a snapshot. It is unstable.
    #[doc(hidden)]
    #[must_use]
    pub fn with_learning_details(self, learning_details: LearningDetailTable) -> Self {
        Self { learning_details, ..self }
    }

    /// Returns the models that a route chooses among. Only a route that has paused its learning can lack one.
    #[must_use]
    pub fn learned_models(&self, state: &RouteLearning) -> Option<Vec<Arc<Model>>> {
        state.targets.iter().map(|target| self.models.get(&target.name).cloned()).collect()
    }

    /// Returns the best target of a learned route. Without a router, that is the dearest.
    #[must_use]
    pub fn best_target(&self, route: &Name) -> Option<&Name> {
        let state = self.learning.get(route)?;
        let index = match state.active_version() {
            Some(version) => version.router.best,
            None => {
                ListPrice::dearest(self.learned_models(state)?.iter().map(|it| ListPrice::of(&it.spec.price)))
            }
        };
        Some(&state.targets.get(index)?.name)
    }
}
