//! Gathers what this node knows about a route's targets, so that `routing` can put them in order.

use crate::billing::Expected;
use crate::pipeline::services::Services;
use crate::request::{Admitted, Exchange};
use crate::targets::Targets;
use quorate_catalog::Strategy;
use quorate_catalog::learning::ListPrice;
use quorate_dialect::content::Conversation;
use quorate_domain::{Name, Tokens};
use quorate_routing::{
    Affinity, Breadth, Plan, Policy, ProviderPreferences, SeededRng, TargetChoice, TargetStats, TargetStatus,
};
use std::cell::OnceCell;
use std::time::Duration;

/// The response length that is assumed for a model before any response was seen.
const DEFAULT_OUTPUT: Tokens = Tokens::new(500);
/// The approximate bytes per token of English text.
const BYTES_PER_TOKEN: usize = 4;

/// Returns the order in which a request tries the targets of its route.
pub(crate) fn plan(services: &Services, request: &Admitted, exchange: &Exchange) -> Plan {
    let (targets, route, preferences) =
        (&services.targets, &request.route.spec, request.provider_preferences());
    let strategy = preferences.and_then(ProviderPreferences::strategy).unwrap_or(route.strategy);
    let choice = TargetChoice {
        strategy,
        lots: SeededRng::of_request(exchange.number),
        affinity: request.affinity().or_else(|| affinity_of_prompt(request, strategy)),
        breadth: preferences.map_or(Breadth::All, ProviderPreferences::breadth),
        difficulty: difficulty(request),
    };
    let mut policy = Policy { attempts_max: services.limits.attempts_max, ..Policy::default() };
    if request.preferences.as_ref().is_some_and(|all| !all.fallback_routes.is_empty()) {
        // A fallback route may respond sooner than a target that must be waited for.
        policy.patience = Duration::ZERO;
    }
    let output = if strategy == Strategy::Cheapest { likely_output(services, request) } else { Tokens::ZERO };
    targets.retry_budget.earn();
    let (attributes, needs, least_prompt) = (request.attributes(), request.needs(), OnceCell::new());
    Plan::new(route, policy, choice, |name| {
        let is_excluded =
            route.targets.iter().any(|target| target.model == *name && !target.is_for(&attributes));
        let model = targets.models.stored(name);
        if is_excluded
            || model.as_ref().is_some_and(|model| !needs.is_empty() && !needs.are_met_by(&model.spec))
        {
            return None;
        }
        let rank = preferences.map_or(Some(0), |preferences| preferences.rank(&model.as_ref()?.spec))?;
        let is_too_small = match model {
            None => false,
            Some(mut model) => {
                if model.spec.is_wildcard() {
                    // A wildcard model is left out if it has no price under the requested name.
                    model = targets.models.complete(&model, request.wildcard_name())?;
                }
                request.inference.is_too_long_for(&model.spec, &least_prompt, request.client_body())
            }
        };
        let measure = measure(services, request, name, strategy, output);
        Some(TargetStats { is_too_small, standing: standing(targets, name), rank, measure })
    })
}

/// Identifies a conversation by the start of its prompt. With the system prompt alone, all requests of an
/// application would go to one target.
fn affinity_of_prompt(request: &Admitted, strategy: Strategy) -> Option<Affinity> {
    let chat = request.inference.as_chat().filter(|_| strategy == Strategy::Consistent)?;
    let opening = Conversation::of(chat).opening();
    Some(Affinity::of(&[opening.system, opening.questions.first()?.0].concat()))
}

fn standing(targets: &Targets, name: &Name) -> TargetStatus {
    let model = targets.health.has_failures().then(|| targets.models.stored(name)).flatten();
    model.map_or(TargetStatus::Healthy, |model| {
        let provider = targets.providers.last_prepared(&model.spec.provider);
        targets.health.standing(&model, provider.as_ref().map_or(&[], |provider| provider.credentials()))
    })
}

/// Returns the figure by which the strategy sorts a model, if it has one. `output` is the likely response
/// length.
fn measure(
    services: &Services,
    request: &Admitted,
    name: &Name,
    strategy: Strategy,
    output: Tokens,
) -> Option<u64> {
    let (targets, inference) = (&services.targets, &request.inference);
    match strategy {
        Strategy::Ordered | Strategy::Weighted | Strategy::Consistent => None,
        Strategy::LeastLatency => {
            u64::try_from(targets.loads.average_latency(name, inference.is_stream())?.as_micros()).ok()
        }
        Strategy::LeastBusy => Some(targets.loads.in_flight(name)),
        Strategy::Learned if request.learned_choice.as_ref() == Some(name) => Some(TargetStats::CHOSEN),
        Strategy::Learned => {
            let catalog = services.node.catalog();
            if catalog.best_target(&request.route.spec.name) == Some(name) {
                return Some(TargetStats::BEST);
            }
            // Among the others, the dearer is taken to be the better.
            Some(u64::MAX - ListPrice::of(&catalog.models().get(name)?.spec.price).blended() / 2)
        }
        Strategy::Cheapest => {
            let prompt = Tokens::new((inference.client_len() / BYTES_PER_TOKEN) as u64);
            let model = targets.models.complete(&targets.models.stored(name)?, request.wildcard_name())?;
            Some(inference.likely_cost(&model.spec, prompt, output).get())
        }
    }
}

/// Returns the longest response that this node expects of any target.
///
/// All targets are priced with this one length. With a length of its own, a model without history would look
/// expensive, and so never get any.
fn likely_output(services: &Services, request: &Admitted) -> Tokens {
    let models = &services.targets.models;
    let stored = request.route.spec.targets.iter().filter_map(|target| models.stored(&target.model));
    let expected = stored.filter_map(|model| models.complete(&model, request.wildcard_name())).map(|model| {
        let limit = request.inference.output_extent(&model.spec, None).limit;
        let choice = services.estimates.expected(&model, Tokens::ZERO).choice;
        limit.min(if choice == Expected::BOUND.choice { DEFAULT_OUTPUT } else { choice })
    });
    expected.max().unwrap_or(DEFAULT_OUTPUT)
}

/// Rates the prompt's difficulty, but only if a target depends on it.
fn difficulty(request: &Admitted) -> u8 {
    let is_needed = request.route.spec.targets.iter().any(|target| target.difficulty_max.is_some());
    if is_needed { quorate_routing::difficulty(&request.inference.last_user_message()) } else { 0 }
}
