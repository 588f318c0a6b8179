//! A learned route, as one request found it.

use crate::learner::{RouteEpoch, hint_key};
use crate::node_context::NodeContext;
use crate::request::Admitted;
use quorate_catalog::internal::{Coverage, LEVEL_OPTIONS, LearningDetails};
use quorate_catalog::learning::{ListPrice, RouterVersion};
use quorate_catalog::{ApiKey, LearningPolicy, Model, Prices, Route};
use quorate_routing::internal::{CostModel, Task, Verdict, judge_task, sampling_factors};
use std::sync::Arc;

/// The route's settings, targets and router, read under one lock.
pub(super) struct RouteView {
    pub(super) id: RouteEpoch,
    pub(super) stored: Arc<Route>,
    pub(super) key: Arc<ApiKey>,
    /// The targets that are chosen among, in the order that the router's indices refer to.
    pub(super) models: Vec<Arc<Model>>,
    pub(super) best: usize,
    pub(super) version: Option<Arc<RouterVersion>>,
    pub(super) has_retreated: bool,
    /// How far the sample rate may rise for a familiar request, and for an unfamiliar one.
    pub(super) sampling_factors: [f64; 2],
    /// Whether the task is read among its instructions. A router from before level 5 knows only bare questions.
    pub(super) reads_tasks: bool,
    details: Arc<LearningDetails>,
    /// It is lowered while samples keep failing, because they may still cost money.
    pub(super) sample_rate: f64,
}

impl RouteView {
    /// Returns `None` if the route was deleted while the request waited.
    pub(super) fn of(node: &NodeContext, request: &Admitted) -> Option<Self> {
        let level = node.replica.membership().read().level();
        let (catalog, name) = (node.catalog(), &request.route.spec.name);
        let state = catalog.learning().get(name)?;
        let (models, version) = (catalog.learned_models(state)?, state.active_version().cloned());
        let dearest = || ListPrice::dearest(models.iter().map(|model| ListPrice::of(&model.spec.price)));
        let details = catalog.learning_details().get(name).cloned().unwrap_or_default();
        Some(Self {
            id: (name.clone(), state.epoch),
            stored: Arc::clone(&request.route),
            key: Arc::clone(&request.payer.key),
            best: version.as_ref().map_or_else(dearest, |version| version.router.best),
            has_retreated: state.retreat.is_some(),
            sample_rate: request.route.spec.learning_policy().sample_rate.get()
                / if state.totals.is_failing() { 10.0 } else { 1.0 },
            sampling_factors: sampling_factors(state),
            reads_tasks: level >= LEVEL_OPTIONS
                && state.active.is_none_or(|it| details.coverage.contains_key(&it)),
            details,
            models,
            version,
        })
    }

    pub(super) fn policy(&self) -> &LearningPolicy {
        self.stored.spec.learning_policy()
    }

    /// Returns the router's predictions, unless there is no router or the task is unfamiliar to it.
    pub(super) fn verdict(&self, task: &Task) -> Option<Verdict<'_>> {
        let version = self.version.as_ref()?;
        let coverage: Option<&Coverage> = self.details.coverage.get(&version.number).map(Arc::as_ref);
        judge_task(&version.router, coverage, task, self.client())
    }

    pub(super) fn with_costs<T>(&self, read: impl FnOnce(&CostModel<'_>) -> T) -> T {
        let prices: Vec<&Prices> = self.models.iter().map(|model| &model.spec.price).collect();
        read(&CostModel { prices: &prices, best: self.best, observed: &self.details.recent })
    }

    pub(super) fn index_of(&self, model: &Model) -> Option<usize> {
        self.models.iter().position(|own| own.spec.name == model.spec.name)
    }

    /// Identifies the request's client. All keys of one user count as one, because a user can create keys.
    pub(super) fn client(&self) -> u64 {
        self.key.spec.owner.user.as_ref().map_or(self.key.id.get(), hint_key)
    }
}
