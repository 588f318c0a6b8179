//! Applies the edits of learned routes, and discards the evidence about targets that have changed.

use super::Transaction;
use crate::catalog::kinds::UndoRecord;
use crate::learning::details::DetailChange;
use crate::learning::{LearningEdit, RetreatCause, RouteLearning, TargetIdentity};
use crate::{ObjectId, Rejection};
use quorate_domain::{Name, Revision};
use std::sync::Arc;

impl Transaction<'_> {
    pub(super) fn edit_learning(
        &mut self,
        name: Name,
        epoch: Revision,
        edit: LearningEdit,
    ) -> Result<(), Rejection> {
        let mut state = self.learning_of(&name)?;
        let edited = Arc::make_mut(&mut state).edit(epoch, edit, (self.at, self.revision));
        edited.map_err(|problem| Rejection::Invalid { object: ObjectId::Route(name.clone()), problem })?;
        self.learning.insert(name, state);
        Ok(())
    }

    pub(super) fn edit_learning_details(&mut self, change: DetailChange) -> Result<(), Rejection> {
        let DetailChange { route, epoch, edit } = change;
        let mut state = self.learning_of(&route)?;
        let mut details = self.catalog.learning_details.get(&route).cloned().unwrap_or_default();
        let edited = Arc::make_mut(&mut details).edit(&mut state, epoch, edit);
        edited.map_err(|problem| Rejection::Invalid { object: ObjectId::Route(route.clone()), problem })?;
        self.learning.insert(route.clone(), state);
        self.learning_details.insert(route, details);
        Ok(())
    }

    fn learning_of(&self, name: &Name) -> Result<Arc<RouteLearning>, Rejection> {
        let current = self.learning.get(name).or_else(|| self.catalog.learning.get(name));
        current.cloned().ok_or_else(|| Rejection::Missing { object: ObjectId::Route(name.clone()) })
    }

    /// Only a new epoch takes a revision. Nodes report every few seconds, and that changes no configuration.
    pub(super) fn commit_learning(&mut self) {
        let catalog = &mut *self.catalog;
        catalog.learning_details.append(&mut self.learning_details);
        for (name, _) in self.learning.iter().filter(|(_, state)| state.epoch == self.revision) {
            catalog.revision = self.revision;
            catalog.learning_details.get_mut(name).into_iter().for_each(|it| Arc::make_mut(it).start_over());
        }
        catalog.learning.extend(std::mem::take(&mut self.learning));
        for record in &self.undo_log {
            let UndoRecord::Route(name, before) = record else { continue };
            let route = catalog.routes.get(name);
            if route.is_none() || before.is_none() {
                catalog.learning.remove(name);
                catalog.learning_details.remove(name);
            }
            if route.is_some_and(|route| route.spec.learns()) {
                catalog.learning.entry(name.clone()).or_default();
            }
        }
        if !self.undo_log.iter().any(|record| matches!(record, UndoRecord::Route(..) | UndoRecord::Model(..)))
        {
            return;
        }
        for (name, state) in &mut catalog.learning {
            // A route that has paused its learning keeps its state, until it resumes with other targets.
            let Some(route) = catalog.routes.get(name).filter(|route| route.spec.learns()) else { continue };
            let models = route.spec.learned_targets().filter_map(|target| catalog.models.get(&target.model));
            let mut targets: Vec<_> =
                models.map(|model| TargetIdentity::of(&model.spec, &route.spec)).collect();
            targets.sort_by(|one, other| one.name.cmp(&other.name));
            if targets != state.targets {
                let state = Arc::make_mut(state);
                state.targets = targets;
                state.start_over(RetreatCause::TargetsChanged, (self.at, self.revision));
                catalog
                    .learning_details
                    .get_mut(name)
                    .into_iter()
                    .for_each(|it| Arc::make_mut(it).start_over());
            }
        }
    }
}
