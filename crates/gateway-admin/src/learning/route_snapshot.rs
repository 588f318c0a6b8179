//! A copy of one learned route, on which slow work can run without the catalogue's lock.

use crate::error::AdminError;
use quorate_catalog::internal::{Coverage, DetailChange, DetailEdit, ExtraChanges, LearningDetails};
use quorate_catalog::learning::{LearningEdit, ListPrice, RouteLearning, Router};
use quorate_catalog::{Catalog, Change, Model, Route};
use quorate_domain::Name;
use quorate_routing::internal::CostModel;
use quorate_routing::learned::{NoFit, Training};
use std::sync::Arc;

/// A route with its evidence, and the current prices of its targets.
#[derive(Clone, PartialEq)]
pub(super) struct RouteSnapshot {
    pub(super) route: Arc<Route>,
    pub(super) state: Arc<RouteLearning>,
    pub(super) details: Arc<LearningDetails>,
    pub(super) prices: Vec<ListPrice>,
    models: Vec<Arc<Model>>,
}

/// Who asks for a new router, and with what.
#[derive(Clone, Copy)]
pub(super) enum Occasion {
    /// The leader, because the evidence or the prices have changed.
    Upkeep,
    /// An operator, with the id of an uploaded file if there is one.
    Training(Option<u64>),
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
        let details = catalog.learning_details().get(name).cloned().unwrap_or_default();
        Ok(Self { route, state: Arc::clone(state), details, prices, models })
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

    /// Returns the coverage of the router in use, if it has one.
    pub(super) fn coverage(&self) -> Option<&Coverage> {
        self.details.coverage.get(&self.state.active?).map(Arc::as_ref)
    }

    pub(super) fn with_costs<T>(&self, read: impl FnOnce(&CostModel<'_>) -> T) -> T {
        let prices: Vec<_> = self.models.iter().map(|model| &model.spec.price).collect();
        let dearest = || ListPrice::dearest(self.prices.iter().copied());
        let best = self.state.active_version().map_or_else(dearest, |version| version.router.best);
        read(&CostModel { prices: &prices, best, observed: &self.details.recent })
    }

    /// Fits a router, and returns the changes that publish it. Only a cluster that `has_details` stores a coverage.
    pub(super) fn fit(&self, occasion: Occasion, has_details: bool) -> Result<(Change, ExtraChanges), NoFit> {
        let training = self.training()?;
        let (after, upload) = match occasion {
            Occasion::Upkeep => (Some(self.state.latest_number()), None),
            Occasion::Training(upload) => (None, upload),
        };
        let publish = |router: Router| self.change(LearningEdit::Publish { after, router: Box::new(router) });
        if !has_details {
            return Ok((publish(training.fit()), ExtraChanges::default()));
        }
        let earlier = self.coverage().filter(|_| upload.is_none());
        let (router, coverage) = self.with_costs(|costs| training.fit_with_coverage(costs, earlier));
        let has_same_prices =
            self.state.active_version().is_some_and(|it| it.router.inputs.prices == self.prices);
        let restarts_comparison = after.is_none() || !has_same_prices;
        let edit = DetailEdit::Cover { coverage: Arc::new(coverage), upload, restarts_comparison };
        Ok((publish(router), self.detail_change(edit)))
    }

    pub(super) fn detail_change(&self, edit: DetailEdit) -> ExtraChanges {
        DetailChange { route: self.route.spec.name.clone(), epoch: self.state.epoch, edit }.alone()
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
