//! The targets of routes as this node sees them: models, provider connections, health and load.

mod attempt_target;
mod circuit_breakers;
mod complete_model_from_catalogue;
pub(crate) mod health_checks;
mod load_tracker;
mod outages;
mod provider_connections;
mod reasoning_affinity;

pub(crate) use attempt_target::{CredentialChoice, SentTo, Target};
pub(crate) use circuit_breakers::TargetHealth;
pub(crate) use complete_model_from_catalogue::Models;
pub(crate) use provider_connections::Providers;
pub(crate) use reasoning_affinity::ReasoningOrigins;

use crate::node_context::NodeContext;
use crate::request::{Admitted, Label};
use load_tracker::Loads;
use quorate_routing::RetryBudget;
use std::sync::Arc;

/// Everything that this node knows about targets.
pub(crate) struct Targets {
    pub(crate) models: Models,
    pub(crate) providers: Providers,
    pub(crate) health: TargetHealth,
    pub(crate) loads: Loads,
    pub(crate) reasoning_origins: Arc<ReasoningOrigins>,
    /// Limits retries at the same target to a share of all requests.
    pub(crate) retry_budget: RetryBudget,
}

impl Targets {
    pub(crate) fn new(node: &Arc<NodeContext>, upstream: quorate_upstream::Upstream) -> Self {
        Self {
            models: Models::new(node),
            providers: Providers::new(node, upstream),
            health: TargetHealth::new(node),
            loads: Loads::default(),
            reasoning_origins: Arc::default(),
            retry_budget: RetryBudget::default(),
        }
    }

    /// Prepares the target at this index of the request's route. Returns `None` if this node cannot use it.
    pub(crate) fn resolve(&self, request: &Admitted, index: usize, label: &Label) -> Option<Target> {
        let name = request.route.spec.models().nth(index)?;
        let (model, config) = self.models.with_provider(name)?;
        // The key's requirements or the model may have changed since the plan was made.
        if !request.needs().are_met_by(&model.spec) {
            return None;
        }
        let model = self.models.complete_at(&model, &config, request.wildcard_name())?;
        let provider = self.providers.prepare(&config).inspect_err(|unusable| {
            tracing::error!(
                request = label.request(),
                key = label.key(),
                route = label.route(),
                %unusable,
                "provider cannot be used from this node"
            );
        });
        Some(Target {
            model,
            provider: provider.ok()?,
            config,
            credential: CredentialChoice::default(),
            label: label.clone(),
            in_flight: self.loads.enter(name, |name| self.models.stored(name).is_some()),
        })
    }
}
