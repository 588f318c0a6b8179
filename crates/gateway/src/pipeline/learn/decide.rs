//! Chooses a request's target by its question, its budgets and its conversation.

use super::route_view::RouteView;
use crate::learner::hint_key;
use crate::pipeline::services::Services;
use crate::request::{Admitted, RoutingReason};
use quorate_catalog::learning::{ListPrice, PromptFeatures, Router};
use quorate_catalog::{Ability, StoredObjectRef};
use quorate_dialect::content::Conversation;
use quorate_domain::{Tokens, Unit};
use quorate_routing::learned::{choose, features, moving_pays, paced_floor, pressure};
use std::time::Duration;

/// Providers keep an unused prompt in their cache for five to ten minutes.
const PROMPT_CACHE_TTL: Duration = Duration::from_secs(600);
const BYTES_PER_TOKEN: usize = 4;

/// The choice for one request.
pub(super) struct Decision {
    /// An index into [`RouteView::models`].
    pub(super) target: usize,
    pub(super) reason: RoutingReason,
    /// Identifies the conversation on all nodes.
    pub(super) conversation: Option<u64>,
    /// The features of the question, if the choice needed them.
    pub(super) prompt: Option<PromptFeatures>,
}

pub(super) fn decide(services: &Services, route: &RouteView, request: &Admitted) -> Decision {
    let to_best = |reason, conversation| Decision { target: route.best, reason, conversation, prompt: None };
    let Some(turns) = text_conversation(request) else { return to_best(RoutingReason::NotText, None) };
    let (conversation, earlier) = identify(route, request, &turns);
    let Some(version) = &route.version else {
        let reason = if route.has_retreated { RoutingReason::Retreat } else { RoutingReason::NoEvidence };
        return to_best(reason, conversation);
    };
    let last_turn = earlier.into_iter().flatten().find_map(|it| services.learner.recent.target_of(it));
    let last_turn = last_turn.filter(|(target, _)| *target < route.models.len());
    if let Some((target, _)) = last_turn.filter(|_| turns.ends_with_tool_result()) {
        return Decision { target, reason: RoutingReason::Conversation, conversation, prompt: None };
    }
    let Some(prompt) = prompt_of(&turns) else { return to_best(RoutingReason::NotText, conversation) };
    let (mut target, mut reason) = predict(services, request, &version.router, &prompt);
    if let Some((current, at)) = last_turn
        && services.node.now().since(at) < PROMPT_CACHE_TTL
        && should_stay(route, request, current, target)
    {
        (target, reason) = (current, RoutingReason::Conversation);
    }
    Decision { target, reason, conversation, prompt: Some(prompt) }
}

/// Returns the turns of a chat request that has only text. No judge has seen anything else.
pub(super) fn text_conversation(request: &Admitted) -> Option<Conversation<'_>> {
    let chat = request.inference.as_chat().filter(|_| request.native_call.is_none())?;
    (!chat.has_images() && !chat.has_audio() && !chat.has_files()).then(|| Conversation::of(chat))
}

pub(super) fn prompt_of(turns: &Conversation<'_>) -> Option<PromptFeatures> {
    turns.question().map(|(text, length)| features(&text, length))
}

/// Identifies the conversation that continues a stored response.
pub(super) fn response_key(route: &RouteView, id: &str) -> u64 {
    hint_key((&route.id, route.key.id, StoredObjectRef::provider_id_in(id).as_deref().unwrap_or(id)))
}

/// Returns a request's conversation, and the names that its previous turn may have had.
///
/// An agent runs several conversations in one session, so its tool loops are identified by their questions.
pub(super) fn identify(
    route: &RouteView,
    request: &Admitted,
    turns: &Conversation<'_>,
) -> (Option<u64>, [Option<u64>; 2]) {
    let has_tools = request.inference.needs(Ability::Tools);
    let owner = (&route.id, route.key.id, request.affinity(), has_tools);
    let is_session = request.options.session.is_some() && !has_tools;
    let named = turns.previous_response().map(|id| response_key(route, &id));
    if let Some(key) = named.or_else(|| is_session.then(|| hint_key(owner))) {
        return (Some(key), [Some(key), None]);
    }
    // Many conversations open with the same greeting, so each of the first questions renames them.
    let (opening, mut keys) = (turns.opening(), [None, None]);
    for question in opening.questions {
        keys = [
            Some(hint_key((keys[0].unwrap_or_else(|| hint_key((owner, opening.system))), question))),
            keys[0],
        ];
    }
    (keys[0], if opening.is_answered { keys } else { [None, None] })
}

fn predict(
    services: &Services,
    request: &Admitted,
    router: &Router,
    prompt: &PromptFeatures,
) -> (usize, RoutingReason) {
    let route = &request.route.spec;
    let floor = route.quality_floor().get();
    let target = choose(router, prompt, floor);
    let paced = route.learning_policy().pacing_quality_min.map(|second_floor| {
        choose(router, prompt, paced_floor(floor, second_floor.get(), budget_pressure(services, request)))
    });
    paced
        .filter(|paced| *paced != target)
        .map_or((target, RoutingReason::Predicted), |it| (it, RoutingReason::Pacing))
}

/// Returns the highest pressure among the request's budgets of dollars. A cheaper model saves no tokens.
fn budget_pressure(services: &Services, request: &Admitted) -> f64 {
    let ledger = services.node.ledger();
    let of_dollars = request.payer.budgets.iter().filter(|charge| charge.unit == Unit::NanoUsd);
    let budgets =
        of_dollars.filter_map(|it| ledger.budget(it.budget)).filter(|it| it.spec().kind.refill().is_none());
    let pressures = budgets.map(|budget| {
        let account = budget.current();
        let spent = account.used().saturating_add(account.beyond_grants());
        pressure(spent, budget.spec().limit, account.window(), ledger.time())
    });
    pressures.fold(0.0, f64::max)
}

/// A conversation always moves to a better target, because the floor depends on that.
fn should_stay(route: &RouteView, request: &Admitted, current: usize, chosen: usize) -> bool {
    let [from, to] = [current, chosen].map(|index| &route.models[index].spec.price);
    let prompt = Tokens::new((request.inference.client_len() / BYTES_PER_TOKEN) as u64);
    chosen != route.best
        && ListPrice::of(to).blended() < ListPrice::of(from).blended()
        && !moving_pays(from, to, prompt)
}
