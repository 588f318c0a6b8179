//! A copy of one learned route, on which slow work can run without the catalogue's lock.

use crate::error::AdminError;
use quorate_catalog::learning::{LearningEdit, ListPrice, RouteLearning, Router};
use quorate_catalog::{Catalog, Change, Route};
use quorate_domain::Name;
use quorate_routing::learned::{NoFit, Training};
use std::sync::Arc;

/// A route with its evidence, and the current prices of its targets.
#[derive(Clone, PartialEq)]
pub(super) struct RouteSnapshot {
    pub(super) route: Arc<Route>,
    pub(super) state: Arc<RouteLearning>,
    pub(super) prices: Vec<ListPrice>,
}

impl RouteSnapshot {
    /// Fails unless the route exists and learns.
    pub(super) fn of(catalog: &Catalog, name: &Name) -> Result<Self, AdminError> {
        let route =
            catalog.route(name.as_str()).ok_or_else(|| AdminError::Missing(format!("route {name}")))?;
        let state = catalog.learning().get(name).filter(|_| route.spec.learns());
        let Some((state, models)) = state.and_then(|state| Some((state, catalog.learned_models(state)?)))
        else {
            let advice = "set its strategy to learned, or turn on learning.shadow";
            return Err(AdminError::Request(format!("route {name} does not learn: {advice}")));
        };
        let prices = models.iter().map(|model| ListPrice::of(&model.spec.price)).collect();
        Ok(Self { route, state: Arc::clone(state), prices })
    }

    pub(super) fn all(catalog: &Catalog) -> Vec<Self> {
        catalog.learning().keys().filter_map(|name| Self::of(catalog, name).ok()).collect()
    }

    /// Returns why samples keep failing, if they do.
    pub(super) fn lasting_failure(&self) -> Option<&String> {
        let (totals, policy) = (&self.state.totals, self.route.spec.learning_policy());
        let samples = policy.judge_route.is_some() && policy.sample_rate.get() > 0.0;
        totals.last_failure.as_ref().filter(|_| samples && totals.is_failing())
    }

    pub(super) fn training(&self) -> Result<Training<'_>, NoFit> {
        Training::new(&self.state, self.prices.clone(), self.route.spec.learning_policy().judge_error_rate)
    }

    pub(super) fn fit(&self) -> Result<Box<Router>, NoFit> {
        self.training().map(|training| Box::new(training.fit()))
    }

    pub(super) fn change(&self, edit: LearningEdit) -> Change {
        Change::EditLearning { route: self.route.spec.name.clone(), epoch: self.state.epoch, edit }
    }

    /// Runs slow work off the threads that serve requests.
    pub(super) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce(Self) -> T + Send + 'static,
    ) -> Result<T, AdminError> {
        let copy = self.clone();
        tokio::task::spawn_blocking(move || work(copy))
            .await
            .map_err(|error| AdminError::Failed(error.to_string()))
    }
}
