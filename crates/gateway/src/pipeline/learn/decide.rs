//! Chooses a request's target by its task, its budgets and its conversation.

use super::history::History;
use super::route_view::RouteView;
use crate::learner::hint_key;
use crate::pipeline::services::Services;
use crate::request::{Admitted, Exchange, RoutingReason};
use quorate_catalog::Ability;
use quorate_dialect::content::Conversation;
use quorate_domain::Unit;
use quorate_routing::SeededRng;
use quorate_routing::internal::{Group, Step, StepCause, TargetSet, Task, Turn};
use quorate_routing::learned::{paced_floor, pressure};

/// The choice for one request.
pub(super) struct Decision {
    /// Its target is an index into [`RouteView::models`].
    pub(super) step: Step,
    pub(super) reason: RoutingReason,
    pub(super) history: History,
    /// The task, if the choice needed it.
    pub(super) task: Option<Task>,
}

/// The cheaper targets that are good enough by the route's floor, and by the one that pacing has lowered.
#[derive(Clone, Copy, Default)]
struct GoodEnough {
    unpaced: TargetSet,
    paced: TargetSet,
}

pub(super) fn decide(
    services: &Services,
    route: &RouteView,
    exchange: &Exchange,
    request: &Admitted,
) -> Decision {
    let chat = request.inference.as_chat().filter(|_| request.native_call.is_none());
    let turns = chat.map(Conversation::of);
    let mut history = turns.map(|turns| History::of(services, route, request, &turns)).unwrap_or_default();
    // No judge has seen anything but text.
    let text =
        turns.filter(|_| chat.is_some_and(|it| !it.has_images() && !it.has_audio() && !it.has_files()));
    history.is_tool_step &= text.is_some();
    let task = text.filter(|_| !history.is_tool_step).and_then(|turns| {
        let counted = request.caller().store_permit().map(|_| exchange.number);
        read_task(services, route, &turns, (counted, !history.is_continued))
    });
    let good_enough = match (&task, history.earlier) {
        (None, Some(earlier)) if history.is_tool_step => {
            Ok(GoodEnough { unpaced: earlier.good_enough, paced: earlier.good_enough })
        }
        (None, _) => Err(RoutingReason::NotText),
        (Some(_), _) if route.version.is_none() => Ok(GoodEnough::default()),
        // The provider stores the task that a short reply refers to.
        (Some(task), earlier)
            if task.is_follow_up && text.is_some_and(|it| it.previous_response().is_some()) =>
        {
            let of_task = earlier.map(|it| it.good_enough).unwrap_or_default();
            let own = predict(services, route, request, task).map(|own| own.paced.and(of_task));
            let both = own.or_else(|| task.is_remark().then_some(of_task));
            both.map(|both| GoodEnough { unpaced: both, paced: both }).ok_or(RoutingReason::Unfamiliar)
        }
        (Some(task), _) => predict(services, route, request, task).ok_or(RoutingReason::Unfamiliar),
    };
    let turn = Turn {
        tokens: history.tokens,
        has_tools: request.inference.needs(Ability::Tools),
        is_tool_step: history.is_tool_step,
        good_enough: good_enough.unwrap_or_default().paced,
    };
    let mut step = route.with_costs(|costs| {
        // The seed differs from those of load balancing, shadow traffic and samples.
        let rng = SeededRng::of_request(!exchange.number ^ services.node.replica.boot().get());
        let is_compared = route.reads_tasks && !route.policy().shadow;
        let draw = || {
            if is_compared {
                services.learner.control.group(costs, hint_key(&route.id), rng)
            } else {
                Group::Trial
            }
        };
        Step::take(costs, history.earlier, turn, draw)
    });
    step.progress.marks = history.marks;
    let is_lowered = !good_enough.unwrap_or_default().unpaced.has(step.progress.target);
    let was_paced = history.is_tool_step && history.earlier.is_some_and(|it| it.is_paced);
    step.progress.is_paced = step.progress.target != route.best && (is_lowered || was_paced);
    Decision { reason: good_enough.err().unwrap_or_else(|| reason(route, &step)), step, history, task }
}

/// Returns the task. Its sentences are counted under the request's number, if that is given.
pub(super) fn read_task(
    services: &Services,
    route: &RouteView,
    turns: &Conversation<'_>,
    counting: (Option<u64>, bool),
) -> Option<Task> {
    if !route.reads_tasks {
        return turns.question().map(|(text, length)| Task::of_question(&text, length));
    }
    let templates = (&services.learner.templates, hint_key(&route.id.0));
    Task::read(templates, counting, turns.system_texts(), turns.user_texts())
}

fn reason(route: &RouteView, step: &Step) -> RoutingReason {
    match step.cause {
        _ if route.version.is_none() && route.has_retreated => RoutingReason::Retreat,
        _ if route.version.is_none() => RoutingReason::NoEvidence,
        StepCause::Control => RoutingReason::Control,
        StepCause::Cost if !step.has_stayed() => RoutingReason::NoSaving,
        StepCause::Cost => RoutingReason::Conversation,
        StepCause::Quality if step.turn.is_tool_step => RoutingReason::Conversation,
        StepCause::Quality if step.progress.is_paced => RoutingReason::Pacing,
        StepCause::Quality => RoutingReason::Predicted,
    }
}

fn predict(services: &Services, route: &RouteView, request: &Admitted, task: &Task) -> Option<GoodEnough> {
    let (verdict, floor) = (route.verdict(task)?, route.stored.spec.quality_floor().get());
    let unpaced = verdict.good_enough(floor);
    let paced = route.policy().pacing_quality_min.map(|second_floor| {
        verdict.good_enough(paced_floor(floor, second_floor.get(), budget_pressure(services, request)))
    });
    Some(GoodEnough { unpaced, paced: paced.unwrap_or(unpaced) })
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
