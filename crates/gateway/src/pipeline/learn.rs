//! The steps of a request to a learned route: chooses its target before `dispatch`, and learns from it afterwards.

mod decide;
mod history;
mod judge;
mod route_view;
mod sample;
mod sample_calls;

use super::run_input_guardrails::Screened;
use super::services::Services;
use crate::billing::by_class;
use crate::learner::{RatedRequest, hint_key};
use crate::request::{Client, Exchange, Outcome, RoutingNotes, RoutingReason};
use decide::{Decision, decide};
use history::response_key;
use quorate_catalog::internal::Measure;
use quorate_catalog::learning::{Fixed, LearningTotals};
use quorate_catalog::{Model, Strategy};
use quorate_dialect::ClientApi;
use quorate_domain::KeyId;
use quorate_routing::ProviderPreferences;
use quorate_routing::internal::{Served, observe_request};
use route_view::RouteView;
use sample::Sample;
use std::sync::Arc;

/// A request to a route that learns.
pub(super) struct LearnedRequest {
    route: RouteView,
    decision: Decision,
    sample: Option<Box<Sample>>,
    may_retain: bool,
}

impl LearnedRequest {
    /// Chooses the request's first target. Returns `None` unless its route learns, and the client leaves the
    /// choice to the route.
    #[inline]
    pub(super) fn begin(
        services: &Services,
        exchange: &Exchange,
        request: &mut Screened,
        client: &mut Client,
    ) -> Option<Box<Self>> {
        if !request.route.spec.learns()
            || request.provider_preferences().and_then(ProviderPreferences::strategy).is_some()
        {
            return None;
        }
        let route = RouteView::of(&services.node, request)?;
        let decision = decide(services, &route, exchange, request);
        let may_retain = request.caller().store_permit().is_some();
        let sample = Sample::draw(services, (&route, &decision), exchange, request, client);
        if request.route.spec.strategy == Strategy::Learned && !route.policy().shadow {
            request.learned_choice = Some(route.models[decision.step.progress.target].spec.name.clone());
        }
        Some(Box::new(Self { route, decision, sample, may_retain }))
    }

    /// Notes the reason, and tells the other nodes where the conversation is before its next turn can arrive.
    pub(super) fn dispatched(&mut self, services: &Services, exchange: &mut Exchange) {
        let Self { route, decision, .. } = self;
        let target = &mut decision.step.progress.target;
        let choice = route.models[*target].spec.name.clone();
        let reason = match last_model(exchange) {
            _ if route.policy().shadow => RoutingReason::Shadow,
            Some(model) if model.spec.name != choice => {
                // A conversation follows a fallback only to the best target.
                let best = route.index_of(model).filter(|index| *index == route.best);
                *target = best.unwrap_or(*target);
                RoutingReason::Fallback
            }
            Some(_) | None => decision.reason,
        };
        let may_be_paced = decision.step.progress.is_paced && !route.policy().shadow;
        if let (true, Some(notes)) = (may_be_paced, &mut exchange.content) {
            // Another client must not get from the cache what this one's budget has lowered.
            notes.is_substitute = true;
        }
        let version = route.version.as_ref().map(|version| version.number);
        exchange.routing = Some(Box::new(RoutingNotes { reason, choice, version }));
        decision.history.remember(services, &decision.step);
    }

    /// Counts the saving, and starts the comparison if the request was sampled. Leaves the outcome as it is.
    pub(super) async fn relayed(
        self: Box<Self>,
        services: &Arc<Services>,
        exchange: &Exchange,
        outcome: &mut Outcome,
    ) {
        let is_served =
            outcome.response.status().is_success() && exchange.label.route.as_ref() == Some(&self.route.id.0);
        let Some(model) = last_model(exchange).filter(|_| is_served) else { return };
        self.report(services, exchange, model);
        let (Self { route, decision, sample, may_retain }, recent) = (*self, &services.learner.recent);
        if let Some(id) = exchange.response_id.as_deref().filter(|_| exchange.api == ClientApi::Responses) {
            // A request that continues this response lacks the conversation, and so its length.
            let mut progress = decision.step.progress;
            progress.tokens = exchange.usage.map_or(progress.tokens, |usage| usage.total().get());
            recent.set_progress(response_key(&route, id), progress, services.node.now());
        }
        let Some(target) = route.index_of(model) else { return };
        if let Some(prompt) = decision.task.map(|it| it.prompt).filter(|_| may_retain && target != route.best)
        {
            let rated = RatedRequest { route: route.id.clone(), prompt, target, client: route.client() };
            recent.await_rating(hint_key((route.key.id, exchange.label.request())), rated);
        }
        if let Some(sample) = sample {
            Box::pin(sample.start(services, (route, target), exchange, outcome)).await;
        }
    }

    fn report(&self, services: &Services, exchange: &Exchange, model: &Model) {
        let Self { route, decision: Decision { step, reason, task, .. }, .. } = self;
        let (usage, billed) = (exchange.usage.as_ref().map(by_class), exchange.charged.total().money.get());
        let is_shadow = route.policy().shadow;
        let served = Served {
            target: route.index_of(model),
            prices: &model.spec.price,
            usage: usage.as_ref(),
            billed: i64::try_from(billed).unwrap_or(i64::MAX),
            is_shadow,
        };
        let saving =
            if route.version.is_some() { route.with_costs(|costs| step.saving(costs, &served)) } else { 0 };
        let totals = LearningTotals {
            requests: 1,
            cheaper_requests: (step.progress.target != route.best).into(),
            cost_nano_usd: billed,
            saved_nano_usd: if is_shadow { 0 } else { saving },
            shadow_saved_nano_usd: if is_shadow { saving } else { 0 },
            ..LearningTotals::default()
        };
        services.learner.reports.add(&route.id, totals, |observed| {
            observe_request(observed, step, &served, saving);
            if task.is_some() && route.version.is_some() {
                observed.route.add(Measure::Unfamiliar, (*reason == RoutingReason::Unfamiliar).into(), 1);
            }
        });
    }
}

/// Passes a client's feedback to the route that served its request, if that learns.
pub(crate) fn rate(services: &Services, key: KeyId, request_id: &str, score: f64) {
    if (0.0..=1.0).contains(&score) && !services.node.catalog().learning().is_empty() {
        services.learner.recent.rate(
            &services.learner.reports,
            hint_key((key, request_id)),
            Fixed::new(score),
        );
    }
}

fn last_model(exchange: &Exchange) -> Option<&Arc<Model>> {
    exchange.attempts.last()?.model.as_ref()
}
