//! How many tokens a prompt has, before it is sent. Anthropic, Google and OpenAI say it for nothing; for models of others it is counted here, or estimated by
//! its bytes. Either way nothing is charged.

use super::Proxy;
use super::admit::Admitted;
use super::attempt::Target;
use super::counting::Until;
use super::door;
use super::reply::{signed, with_headers};
use super::request::Ticket;
use crate::error::RequestError;
use axum::Json;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderName, Method};
use quorate_dialect::{Operation, Surface, Vendor};
use quorate_routing::Step;
use quorate_upstream::{Attempt, Reply};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// Text of most languages has three to four bytes for each token.
const BYTES_PER_TOKEN: u64 = 3;
/// How long a count is waited for before the bytes must do.
const PATIENCE: Duration = Duration::from_millis(500);
/// A count and what may stand beside it.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// Tells a client that a count is not the provider's own.
const X_ESTIMATED: HeaderName = HeaderName::from_static("x-quorate-estimated");

/// The request extension of Gemini's `:countTokens`, whose body may wrap the request to count.
#[derive(Clone, Copy)]
pub(super) struct MayBeWrapped;

/// `POST /v1/messages/count_tokens`.
pub(super) async fn of_anthropics(State(proxy): State<Arc<Proxy>>, request: Request) -> Response {
    proxy.count_tokens(Surface::Anthropic, "input_tokens", request).await
}

/// `POST /v1/responses/input_tokens`.
pub(super) async fn of_responses(State(proxy): State<Arc<Proxy>>, request: Request) -> Response {
    proxy.count_tokens(Surface::Responses, "input_tokens", request).await
}

impl Proxy {
    /// Answers with the number under this name.
    pub(super) async fn count_tokens(
        self: &Arc<Self>,
        surface: Surface,
        name: &str,
        request: Request,
    ) -> Response {
        let mut ticket = Ticket::new(self, request.headers(), self.parts.clock.mono());
        let counted = match self.admit((surface, Operation::Chat), request, &mut ticket).await {
            Ok(mut admitted) => self.tell_count(&mut admitted, (surface, name), &mut ticket).await,
            Err(error) => Err(error),
        };
        let response = counted.unwrap_or_else(IntoResponse::into_response);
        door::told(surface, signed(response, &ticket.label.id)).await
    }

    /// What the first target that can be used says.
    async fn tell_count(
        self: &Arc<Self>,
        admitted: &mut Admitted,
        (surface, name): (Surface, &str),
        ticket: &mut Ticket,
    ) -> Result<Response, RequestError> {
        let target = self.first_target(admitted, ticket);
        let mut target =
            target.ok_or_else(|| self.lacking(admitted).unwrap_or(RequestError::NoUsableProvider))?;
        if let Some(foreign) = &mut admitted.foreign {
            foreign.meet(target.provider.has_responses());
        }
        if self.enter(admitted, &mut target, ticket).is_ok()
            && let Some(told) = self.ask_for_count(admitted, &target, ticket).await
        {
            return Ok(told);
        }
        let until = Until { patience: PATIENCE, closing: &self.closing() };
        let metrics = &self.parts.metrics;
        let counted = self.counting.count(&admitted.inference, &target.model, &until, metrics).await;
        let estimated = || admitted.inference.body().len() as u64 / BYTES_PER_TOKEN;
        let mut count = json!({ name: counted.map_or_else(estimated, |tokens| tokens.get()) });
        if surface == Surface::Responses {
            count["object"] = json!("response.input_tokens");
        }
        Ok(([(X_ESTIMATED, "true")], Json(count)).into_response())
    }

    fn first_target(&self, admitted: &Admitted, ticket: &Ticket) -> Option<Target> {
        if admitted.preferences.is_some() {
            // The request may name a stored or encrypted item, which only one account can read.
            let Step::Send(place) = self.plan(admitted, ticket).next_step(self.targets.repeats()) else {
                return None;
            };
            return self.target(admitted, place, ticket);
        }
        let description = admitted.description();
        let targets = admitted.route.spec.targets.iter().enumerate();
        let mut places = targets.filter(|(_, target)| target.is_for(&description));
        places.find_map(|(place, _)| self.target(admitted, place, ticket))
    }

    /// The provider's own count; `None` if it has none, or does not say.
    async fn ask_for_count(
        self: &Arc<Self>,
        admitted: &Admitted,
        target: &Target,
        ticket: &Ticket,
    ) -> Option<Response> {
        let model = target.model.spec.upstream_model.as_str();
        let dialect = target.provider.dialect();
        let vendor = target.rules.spec.vendor.as_ref().and_then(|name| Vendor::named(name.as_str()));
        let wording = admitted.foreign.as_ref()?.count_wording(dialect, model)?.rewrapped(dialect, vendor);
        let attempt = Attempt {
            method: Method::POST,
            operation: Operation::Chat,
            credential: target.by.place,
            headers: self.upstream_headers(admitted, ticket),
            wording,
            deadline: ticket.deadline,
            permit: self.pass(admitted),
            seal: None,
        };
        let response = target.provider.send(attempt).await.ok()?;
        if response.reply() != Reply::Answer {
            return None;
        }
        let (status, headers) = (response.status, response.headers);
        let body = response.body.whole(ANSWER_BYTES_MAX).await.ok()?;
        Some(with_headers(status, headers, body.into()))
    }
}
