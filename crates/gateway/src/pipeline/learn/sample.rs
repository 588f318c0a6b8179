//! Sends a sampled request to the route's other targets, and has all responses judged.

use super::decide::{Decision, read_task};
use super::judge;
use super::route_view::RouteView;
use super::sample_calls::{Reply, SampleCalls, check_complete};
use crate::billing::by_class;
use crate::drain::detach;
use crate::error::ErrorCode;
use crate::learner::hint_key;
use crate::memory_budget::MemoryClaim;
use crate::pipeline::cache::is_repeatable;
use crate::pipeline::dispatch::copy_for_model;
use crate::pipeline::respond::client_format;
use crate::pipeline::run_input_guardrails::{Screened, screen, screen_response};
use crate::pipeline::services::Services;
use crate::request::{Admitted, Client, Endpoint, Exchange, Outcome, RoutingReason, StreamCopy};
use axum::body::{Body, to_bytes};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures_util::future::join_all;
use http::header::CONTENT_TYPE;
use quorate_catalog::internal::Measure;
use quorate_catalog::learning::{Example, Fixed, LearningTotals};
use quorate_catalog::{Ability, BillableUsage, Model, ModelRequirements, Route};
use quorate_dialect::content::Conversation;
use quorate_dialect::{ClientApi, Operation};
use quorate_domain::Subject;
use quorate_routing::SeededRng;
use quorate_routing::internal::{Task, observe_sample};
use quorate_routing::learned::margin;
use quorate_rules::internal::Purpose;
use serde_json::{Value, json};
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;

/// The percentage of a learning budget that further samples may use. The rest keeps the route's own rate going.
const BOOST_PERCENT: u64 = 70;

/// A sampled request, as it was before its first attempt.
pub(super) struct Sample {
    request: Screened,
    task: Task,
    tool_loop: Option<u64>,
    judge: Arc<Route>,
    stream: StreamCopy,
    _claims: (OwnedSemaphorePermit, MemoryClaim),
}

impl Sample {
    /// Samples a request at the route's rate, if every target and the judge may see it.
    pub(super) fn draw(
        services: &Services,
        (route, decision): (&RouteView, &Decision),
        exchange: &Exchange,
        request: &Screened,
        client: &mut Client,
    ) -> Option<Box<Self>> {
        let (node, judge) = (&services.node, route.policy().judge_route.as_ref()?);
        if decision.reason == RoutingReason::NotText || !is_drawn(services, (route, decision), exchange) {
            return None;
        }
        let judge = node.catalog().route(judge.as_str())?;
        services.admission.learning_budgets(&route.id.0)?;
        let is_eligible = request.caller().store_permit().is_some()
            && request.may_copy(node, Purpose::Sample)
            && is_repeatable(node, exchange.api, request, |_| false)
            && may_reach_all(services, route, &judge, request);
        services.learner.reports.add(&route.id, LearningTotals::default(), |observed| {
            observed.route.add(Measure::Unsampled, (!is_eligible).into(), 1);
        });
        let chat = request.inference.as_chat().filter(|_| is_eligible)?;
        if services.targets.forwards_credential(&route.stored.spec) {
            services
                .learner
                .reports
                .add_sample(&route.id, Err("a target needs the caller's credential".to_owned()));
            return None;
        }
        let task = decision
            .task
            .clone()
            .or_else(|| read_task(services, route, &Conversation::of(chat), (None, false)))?;
        let question =
            (decision.history.conversation, task.prompt.bytes, task.prompt.word_length.get().to_bits());
        let tool_loop = request.inference.needs(Ability::Tools).then(|| hint_key(question));
        let slot = Arc::clone(&services.learner.sample_slots).try_acquire_owned().ok()?;
        let mut memory = node.memory.claim(route.key.id);
        memory.cover(request.body.len()).ok()?;
        let (request, stream) = (request.derive(|copy| copy), client.copy_stream());
        Some(Box::new(Self { request, task, tool_loop, judge, stream, _claims: (slot, memory) }))
    }

    /// Takes the response of the target that has served the client, and goes on in a task of its own.
    pub(super) async fn start(
        self: Box<Self>,
        services: &Arc<Services>,
        (route, served): (RouteView, usize),
        exchange: &Exchange,
        outcome: &mut Outcome,
    ) {
        let body = if exchange.is_stream {
            self.stream.take()
        } else {
            // A buffered response is already in memory.
            let body =
                to_bytes(std::mem::take(outcome.response.body_mut()), usize::MAX).await.unwrap_or_default();
            *outcome.response.body_mut() = body.clone().into();
            Some(body)
        };
        let is_usable = check_complete(exchange, outcome).is_ok() && !services.node.drain.is_draining();
        let Some(body) = body.filter(|_| is_usable) else { return };
        let reply = Reply { body, usage: exchange.usage.as_ref().map(by_class) };
        let (services, in_flight) = (Arc::clone(services), services.node.drain.track());
        let mut parent = exchange.child(&services.node);
        // No run pays for a sample, so none waits for its cost.
        parent.run = None;
        let calls = SampleCalls { parent, route: route.id.clone(), services };
        detach(async move {
            let result = self.compare(&calls, &route, (served, reply)).await;
            if let Err(cause) = &result {
                let label = &calls.parent.label;
                tracing::info!(request = label.request(), route = label.route(), cause, "a sample failed");
            }
            calls
                .services
                .learner
                .reports
                .add_sample(&route.id, result.map(|scores| self.example(&route, scores)));
            drop(in_flight);
        });
    }

    /// Returns each target's score.
    async fn compare(
        &self,
        calls: &SampleCalls,
        route: &RouteView,
        served: (usize, Reply),
    ) -> Result<Vec<Fixed>, String> {
        let replies =
            route.models.iter().enumerate().map(|(index, model)| {
                self.reply(calls, model, (index == served.0).then(|| served.1.clone()))
            });
        let (mut replies, usages): (Vec<_>, Vec<_>) =
            join_all(replies).await.into_iter().collect::<Result<_, _>>()?;
        let priced = route.models.iter().zip(usages).map(|(model, usage)| Some((&model.spec.price, usage?)));
        if let Some(priced) = priced.collect::<Option<Vec<_>>>() {
            let reports = &calls.services.learner.reports;
            reports.add(&route.id, LearningTotals::default(), |observed| observe_sample(observed, &priced));
        }
        // Judges favour a position, so each target gets each position equally often.
        let shift = SeededRng::of_request(calls.parent.number).below(replies.len() as u64) as usize;
        replies.rotate_left(shift);
        let response = self.ask_judge(calls, &replies).await;
        let response =
            response.map_err(|code| calls.failure(&format!("the judge {}", self.judge.spec.name), code))?;
        let mut scores =
            judge::scores(&response, replies.len()).ok_or("the judge's reply has no list of scores")?;
        scores.rotate_right(shift);
        Ok(scores)
    }

    /// Returns a target's reply, as the request's output guardrails leave it, and its usage.
    async fn reply(
        &self,
        calls: &SampleCalls,
        model: &Model,
        known: Option<Reply>,
    ) -> Result<(String, Option<BillableUsage>), String> {
        let (name, Exchange { api, is_stream, .. }) = (&model.spec.name, &calls.parent);
        let failed = |code| calls.failure(&format!("the target {name}"), code);
        let Reply { body, usage } = match known {
            Some(reply) => reply,
            None => calls
                .send(copy_for_model(&self.request, name).ok_or_else(|| failed("invalid_request"))?)
                .await
                .map_err(failed)?,
        };
        let internal: Response = (
            [(CONTENT_TYPE, if *is_stream { "text/event-stream" } else { "application/json" })],
            Body::from(body),
        )
            .into_response();
        let body = to_bytes(client_format::for_client(*api, internal).await.into_body(), usize::MAX).await;
        let text = judge::reply_text(*api, &body.unwrap_or_default(), *is_stream);
        let document =
            json!({ "choices": [{ "message": { "role": "assistant", "content": text } }] }).to_string();
        let screened = screen_response(&calls.services, &calls.parent, &self.request, document.into()).await;
        let screened = match screened.map_err(|error| error.classify().2) {
            // The client would have got nothing, which must count against the target.
            Err(ErrorCode::GuardrailBlocked) => return Ok((String::new(), usage)),
            screened => screened.map_err(|code| failed(code.as_str()))?,
        };
        let screened: Value = serde_json::from_slice(&screened).unwrap_or_default();
        Ok((screened["choices"][0]["message"]["content"].as_str().unwrap_or_default().to_owned(), usage))
    }

    /// The judge's request passes the input guardrails of the sampled request, and those of the judge's route.
    async fn ask_judge(&self, calls: &SampleCalls, replies: &[String]) -> Result<Bytes, &'static str> {
        let body = judge::request(&self.request.body, replies);
        let request = self.request.child().asking(Arc::clone(&self.judge), Operation::Chat, body);
        let mut request = Box::new(request.ok_or("invalid_request")?);
        calls.charge_to_learning(&mut request);
        if let Some(directives) = &mut request.directives {
            directives.requested = directives.guardrails.iter().map(|it| it.spec.name.to_string()).collect();
        }
        let endpoint = Endpoint::new(ClientApi::OpenAi, Operation::Chat);
        let screened = screen(&calls.services, &endpoint, &mut calls.parent.clone(), request).await;
        Ok(calls.send(screened.map_err(|error| error.classify().2.as_str())?.0).await?.body)
    }

    /// The margin is that of the router's own choice, whatever pacing or a fallback have made of it. It has
    /// made none for an unfamiliar task.
    fn example(self, route: &RouteView, scores: Vec<Fixed>) -> Example {
        let floor = route.stored.spec.quality_floor();
        let chosen = route.verdict(&self.task).map(|verdict| verdict.choice(floor.get()));
        let (prompt, client) = (self.task.prompt, Some(route.client()));
        let example = Example { prompt, scores, client, tool_loop: self.tool_loop, margin: None };
        let margin =
            chosen.map(|chosen| margin(&example, chosen, route.best, floor, route.policy().judge_error_rate));
        Example { margin, ..example }
    }
}

/// Draws at the route's rate, or at a higher one while the route has much to learn and its budgets allow that.
fn is_drawn(services: &Services, (route, decision): (&RouteView, &Decision), exchange: &Exchange) -> bool {
    // The seed differs from those of load balancing and of shadow traffic.
    let rng = SeededRng::of_request(exchange.number ^ services.node.replica.boot().get());
    let is_within = |rate| { rng }.sample(rate);
    let has_room = || {
        let ledger = services.node.ledger();
        let own = ledger.budgets_of(&Subject::Learning(route.id.0.clone()));
        own.iter()
            .filter_map(|id| ledger.budget(*id))
            .all(|budget| budget.current().used().get() <= budget.spec().limit.get() / 100 * BOOST_PERCENT)
    };
    let factor = route.sampling_factors[usize::from(decision.reason == RoutingReason::Unfamiliar)];
    is_within(route.sample_rate) || is_within(route.sample_rate * factor) && has_room()
}

/// Returns whether the request's conditions, region and preferences allow every target, and one of the judge's.
fn may_reach_all(services: &Services, route: &RouteView, judge: &Route, request: &Admitted) -> bool {
    let (attributes, needs) = (request.attributes(), request.needs());
    let of_judge = ModelRequirements { abilities: Default::default(), ..request.needs() };
    let allows = |needs: &ModelRequirements<'_>, model: &Model| {
        needs.are_met_by(&model.spec)
            && request.provider_preferences().is_none_or(|it| it.rank(&model.spec).is_some())
    };
    let mut judges =
        judge.spec.targets.iter().filter_map(|target| services.targets.models.stored(&target.model));
    route.stored.spec.learned_targets().all(|target| target.is_for(&attributes))
        && route.models.iter().all(|model| allows(&needs, model))
        && judges.any(|model| allows(&of_judge, &model))
}
