//! Parses, authorizes, screens, routes, edits and bounds a line, with the stages of `serve_inference`.

use super::target::Placement;
use crate::admission::{Keys, Permit};
use crate::billing::{LineBound, LineKind, LineRoute};
use crate::error::{RequestError, attempt_error};
use crate::guardrails::refuse_unscreened;
use crate::pipeline::authenticate::Authenticated;
use crate::pipeline::authorize::authorize;
use crate::pipeline::dispatch::apply_parameters;
use crate::pipeline::finish::ExchangeGuard;
use crate::pipeline::parse::{Parsed, parse};
use crate::pipeline::run_input_guardrails::{guardrails_of, screen};
use crate::pipeline::services::Services;
use crate::request::{Admitted, Endpoint, Exchange, limit_field};
use crate::targets::Target;
use bytes::Bytes;
use http::request::Parts;
use parking_lot::Mutex;
use quorate_catalog::{ApiKey, Dialect, EndUser, GuardrailAction};
use quorate_dialect::chat::{BoundOptions, OutputLimitField};
use quorate_dialect::internal::{END_USER_FIELDS, on_one_line, with_model, with_vendor_fields};
use quorate_dialect::wire::{BodyFields, InvalidRequest};
use quorate_dialect::{ClientApi, Untranslatable};
use quorate_domain::{Name, Revision, Tokens};
use quorate_jobs::internal::{LimitRange, LimitSteps};
use quorate_rules::internal::{Content, Purpose};
use quorate_upstream::AttemptError;
use std::sync::Arc;

/// What the lines of one batch share.
pub(crate) struct LineStages<'a> {
    pub(crate) services: &'a Services,
    pub(crate) exchange: &'a Mutex<ExchangeGuard>,
    pub(crate) key: Arc<ApiKey>,
    pub(crate) head: Parts,
    pub(crate) endpoint: &'a Endpoint,
    pub(crate) placement: Placement,
    pub(crate) steps: LimitSteps,
    /// Whether the whole batch has passed the free checks, so that guardrails may call their services.
    pub(crate) calls_services: bool,
}

/// A line as its provider will receive it, except for an output limit.
pub(crate) struct Line {
    pub(crate) body: Bytes,
    pub(crate) bound: LineBound,
    /// The limits that it can be given, and their field.
    pub(crate) limits: Option<(LimitRange, OutputLimitField)>,
    pub(crate) own_limit: Option<Tokens>,
    pub(crate) template: Option<(Name, Revision)>,
    /// The guardrails that it asks for, and that read its response.
    pub(crate) guardrails: Vec<String>,
    /// Whether it is unscreened, because it needs a service. It must not be sent.
    pub(crate) awaits_service: bool,
    pub(super) is_masked: bool,
    /// Whether it differs from the line in the provider's file.
    pub(crate) is_outdated: bool,
    /// The limit that the gateway has added in that file.
    pub(crate) stored_limit: Option<Tokens>,
}

impl LineStages<'_> {
    /// Prepares a client's line.
    ///
    /// # Errors
    /// It would be refused as a request of its own, or the batch's provider cannot serve it.
    pub(crate) async fn admit(&self, body: Bytes) -> Result<Line, RequestError> {
        let (mut exchange, request) = self.begin(body);
        let request = parse(self.services, self.endpoint, &mut exchange, request).await?;
        let request = self.authorize(&mut exchange, request).await?;
        self.screen_and_route(&mut exchange, request, &self.placement).await
    }

    pub(super) fn begin(&self, body: Bytes) -> (ExchangeGuard, Authenticated) {
        let exchange = self.exchange.lock().for_line(self.endpoint.api, self.key.id);
        (exchange, Authenticated { key: Arc::clone(&self.key), head: self.head.clone(), body })
    }

    pub(super) async fn authorize(
        &self,
        exchange: &mut Exchange,
        request: Parsed,
    ) -> Result<Box<Admitted>, RequestError> {
        if request.inference.preferences().is_some() {
            let expected = "left out, and 'provider' too: a batch has no fallbacks, and x-quorate-provider names its provider";
            return Err(InvalidRequest::WrongType { field: "models", expected }.into());
        }
        let Services { admission, targets, .. } = self.services;
        authorize(admission, &targets.reasoning_origins, exchange, Purpose::BatchLine, request).await
    }

    pub(super) async fn screen_and_route(
        &self,
        exchange: &mut Exchange,
        mut request: Box<Admitted>,
        placement: &Placement,
    ) -> Result<Line, RequestError> {
        let all = guardrails_of(&self.services.node, &request)?;
        // The values would have to be kept for as long as the provider keeps the results.
        refuse_unscreened(
            all.iter().filter(|it| it.spec.action == GuardrailAction::Pseudonymize),
            "a batch",
        )?;
        if !self.calls_services && all.iter().any(|it| it.spec.kind.is_external() && it.spec.screens_input())
        {
            return Ok(Line { awaits_service: true, ..self.route(exchange, &mut request, placement)? });
        }
        let unscreened = request.body.clone();
        let screened = screen(self.services, self.endpoint, exchange, request).await;
        for finding in exchange.content.iter().flat_map(|notes| &notes.input_findings.0) {
            for label in finding.labels.iter().map(|it| Some(it.as_str())).chain([None]) {
                self.exchange.lock().notes().input_findings.note(&finding.guardrail, finding.effect, label);
            }
        }
        let (mut request, _) = screened?;
        let is_masked = request.body != unscreened;
        let mut guardrails = request.directives.as_ref().map(|it| it.requested.clone()).unwrap_or_default();
        guardrails
            .retain(|name| all.iter().any(|it| it.spec.name.as_str() == name && it.spec.screens_output()));
        Ok(Line { is_masked, guardrails, ..self.route(exchange, &mut request, placement)? })
    }

    fn route(
        &self,
        exchange: &Exchange,
        request: &mut Admitted,
        placement: &Placement,
    ) -> Result<Line, RequestError> {
        if request.conversation_id()?.is_some() {
            let expected =
                "left out, because a batch would extend it at an unknown time; send its items in 'input'";
            return Err(InvalidRequest::WrongType { field: "conversation", expected }.into());
        }
        let target = placement.choose(self.services, exchange, request)?;
        let (body, model) = (on_one_line(self.edit(request, &target)?), &target.model.spec);
        Permit::for_model(&self.services.admission.keys, Purpose::BatchLine, request, model)?;
        let end_user =
            if let EndUser::Is(id) = &request.payer.attribution.end_user { Some(id.clone()) } else { None };
        if end_user.is_some() && placement.dialect == Dialect::OpenAi {
            check_end_user(&self.services.admission.keys, request, &body)?;
        }
        let (inference, name) = (&request.inference, request.route.spec.name.clone());
        let kind = LineKind {
            routes: vec![LineRoute {
                asked: request.model().to_owned(),
                name,
                model: Arc::clone(&target.model),
            }],
            named_models: match request.content(&self.services.node, Purpose::BatchLine) {
                Content::Decoded { models, .. } => models,
                Content::Opaque | Content::Screened => Vec::new(),
            },
            has_preview_search: inference.as_chat().is_some_and(|chat| chat.has_preview_search()),
        };
        let field = if request.api == ClientApi::Completions {
            OutputLimitField::MaxTokens
        } else {
            limit_field(model)
        };
        let own_limit = inference
            .as_chat()
            .and_then(|chat| Some(chat.fitted_limit(chat.output_limit()?.0, model.output_tokens_max)));
        let range = inference.as_chat().and_then(|chat| LimitRange::of(chat, model, target.vendor()));
        let limits = range.map(|range| (range, field));
        let bound = LineBound { kind, end_user, costs: inference.step_costs(model, &self.steps, range) };
        let template = exchange.content.as_ref().and_then(|notes| notes.prompt.as_ref());
        let template = template.and_then(|(name, _)| {
            Some((name.clone(), self.services.node.catalog().prompts().get(name)?.revision))
        });
        let (guardrails, awaits_service, is_masked, is_outdated, stored_limit) = Default::default();
        Ok(Line {
            body,
            bound,
            limits,
            own_limit,
            template,
            guardrails,
            awaits_service,
            is_masked,
            is_outdated,
            stored_limit,
        })
    }

    /// Applies the parameters, without those that the target lacks and that the operator allows to be dropped.
    fn edit(&self, request: &mut Admitted, target: &Target) -> Result<Bytes, RequestError> {
        let tier = |request: &Admitted| Some(request.inference.as_chat()?.rate_options().tier?.to_owned());
        let (own_tier, mut dropped) = (tier(request), Vec::new());
        loop {
            apply_parameters::apply(request.api, request, target, &dropped)?;
            let (name, error) = match (tier(request), self.encode(request, target)) {
                // A batch is a tier of its own, and is charged at that rate whichever tier its results name.
                (Some(tier), _) => {
                    (own_tier.is_none().then(|| "service_tier".to_owned()), RequestError::ServiceTier(tier))
                }
                (None, Ok(body)) => return Ok(body),
                (None, Err(source)) => {
                    let error =
                        AttemptError::Untranslatable { provider: target.provider.name().clone(), source };
                    (apply_parameters::droppable(request.api, request, target, &error), attempt_error(&error))
                }
            };
            let name = name.filter(|name| !dropped.contains(name)).ok_or(error)?;
            dropped.push(name);
        }
    }

    /// Fits the request to its model, unless that needs a translation, which nothing would undo in the results.
    fn encode(&self, request: &mut Admitted, target: &Target) -> Result<Bytes, Untranslatable> {
        let unfitted = request.inference.clone();
        request.native.iter_mut().for_each(|native| native.set_has_responses_api(true));
        request.inference.set_target(&target.model_for(request), request.native.as_deref());
        self.set_terms(request, target, true);
        // With this beta, a batch's output may exceed the model's maximum.
        let mut betas = request.forwarded_headers.get_all("anthropic-beta").iter();
        let is_long = betas.any(|it| it.to_str().is_ok_and(|it| it.contains("output-300k")))
            && request.api == ClientApi::Anthropic;
        let prepared = target.prepare(&self.services.node, request, None)?;
        let mut body = prepared.body.body;
        if prepared.translation.is_some() || is_long {
            request.inference = unfitted;
            request.inference.bound_for(target.provider.dialect(), request.native.as_deref());
            self.set_terms(request, target, false);
            body = request.client_body().clone();
        }
        with_vendor_fields(
            request.api,
            with_model(request.api, &body, target.model.spec.upstream_model.as_str()),
            target.vendor(),
        )
    }

    /// The batch adds output limits itself, once it knows all of its lines.
    fn set_terms(&self, request: &mut Admitted, target: &Target, is_fitted: bool) {
        self.services.reserver.sizer.set_terms(request, target);
        let Some(terms) = request.inference.as_chat().map(|chat| *chat.bound_options()) else { return };
        let (rules, default_calls) = (target.billing_rules, terms.default_calls.filter(|_| is_fitted));
        request.inference.set_terms(BoundOptions { rules, default_calls, adds_output_limit: false, ..terms });
    }
}

/// Checks that a line of a file still names its end user, whom the batch's creation must charge.
fn check_end_user(keys: &Keys, request: &Admitted, body: &[u8]) -> Result<(), RequestError> {
    let (fields, own) = (BodyFields::read(body), &request.payer.attribution);
    let named = END_USER_FIELDS
        .iter()
        .find_map(|name| fields.scalar_at([*name].into_iter()).filter(|it| !it.is_empty()));
    let is_kept = keys.attribution(
        &request.payer.key,
        request.payer.headers.expose(),
        named.as_deref(),
        own.route.clone(),
    )? == *own;
    is_kept.ok_or(RequestError::Unsupported(
        "its route's parameters remove its end user from the stored file; name the end user in x-quorate-end-user, for the upload and for the batch",
    ))
}
