//! The stage that runs a request's input guardrails, and prepares those for its response.
//!
//! It comes before the cache and before bodies are recorded, so neither sees what a guardrail replaces.

use super::parse::replace_screened;
use super::request_limits::check_before_screening;
use super::services::Services;
use super::stored_values::{ValueWriter, inherit_values};
use crate::error::RequestError;
use crate::guardrails::{
    Document, EarlierTurns, External, attached, blocked, placeholders_of, refuse_unscreened, salt_of,
};
use crate::node_context::NodeContext;
use crate::request::{Admitted, Endpoint, Exchange, Kind};
use bytes::Bytes;
use quorate_catalog::{Guardrail, GuardrailAction};
use quorate_dialect::content::has_token_input;
use quorate_dialect::internal::wants_raw_output_in;
use quorate_dialect::wire::JsonBody;
use quorate_dialect::{ClientApi, Operation};
use quorate_guardrails::service::Direction;
use quorate_guardrails::{Placeholders, Screen};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// A request whose input has passed its guardrails. `dispatch` takes no other.
pub(crate) struct Screened(Box<Admitted>);

/// What a request's guardrails do with its response.
#[derive(Default)]
pub(crate) struct OutputGuardrails {
    pub(super) built_in: Screen,
    pub(super) external: Option<External>,
    pub(super) pseudonyms: Option<Pseudonyms>,
}

/// The values to restore in a response.
pub(super) struct Pseudonyms {
    pub(super) placeholders: Placeholders,
    /// Keeps them for later turns.
    pub(super) writer: Option<ValueWriter>,
}

/// Screens a request. Also returns the guardrails for its response, if it has any.
///
/// # Errors
/// A guardrail does not exist, blocks the request, cannot screen it, or fails.
pub(crate) async fn screen(
    services: &Services,
    endpoint: &Endpoint,
    exchange: &mut Exchange,
    mut request: Box<Admitted>,
) -> Result<(Screened, Option<Box<OutputGuardrails>>), RequestError> {
    let output = match request.directives {
        None => None,
        Some(_) => Box::pin(apply(services, endpoint, exchange, &mut request)).await?,
    };
    Ok((Screened(request), output))
}

/// Runs a request's output guardrails on a buffered response that goes to another model.
pub(super) async fn screen_response(
    services: &Services,
    exchange: &Exchange,
    request: &Screened,
    body: Bytes,
) -> Result<Bytes, RequestError> {
    let node = &services.node;
    let on_output =
        || request.directives.iter().flat_map(|it| &it.guardrails).filter(|it| it.spec.screens_output());
    let mut screen = Screen::new(services.detectors.rules(node, on_output())?, Placeholders::default());
    let body = Document::Response.rewrite(&body, &mut screen).unwrap_or_default();
    if let Some(finding) = screen.findings.block() {
        return Err(blocked(finding, Direction::Output, None));
    }
    match External::among(
        on_output(),
        Direction::Output,
        (node, exchange),
        (request.caller(), request.model()),
    )? {
        Some(external) => {
            external
                .screen((node, &services.targets.providers), (Document::Response, body), &mut screen)
                .await
        }
        None => Ok(body),
    }
}

async fn apply(
    services: &Services,
    endpoint: &Endpoint,
    exchange: &mut Exchange,
    request: &mut Admitted,
) -> Result<Option<Box<OutputGuardrails>>, RequestError> {
    let (node, all) = (&services.node, guardrails_of(&services.node, request)?);
    if all.is_empty() {
        return Ok(None);
    }
    let returns_text = exchange.kind != Kind::TokenCount
        && matches!(endpoint.operation, Operation::Chat | Operation::Completions | Operation::Rerank);
    let on_input = || all.iter().filter(|guardrail| guardrail.spec.screens_input());
    let on_output = || all.iter().filter(|guardrail| returns_text && guardrail.spec.screens_output());
    refuse_what_cannot_be_screened(endpoint, request, &all, on_output())?;

    let pseudonymizes = on_input().any(|guardrail| guardrail.spec.action == GuardrailAction::Pseudonymize);
    let has_hidden_turns =
        pseudonymizes && (endpoint.api == ClientApi::Responses || request.interaction().is_some());
    let mut placeholders =
        if pseudonymizes { placeholders_of(node, &request.payer.key)? } else { Placeholders::default() };
    if has_hidden_turns {
        inherit_values(services, exchange, request, &mut placeholders).await;
    }
    let mut input = Screen::new(services.detectors.rules(node, on_input())?, placeholders);
    let external =
        External::among(on_input(), Direction::Input, (node, exchange), (request.caller(), request.model()))?;
    let on_response = External::among(
        on_output(),
        Direction::Output,
        (node, exchange),
        (request.caller(), request.model()),
    )?;
    let screened = screen_input(services, (endpoint, &all, external), exchange, request, &mut input).await;
    exchange.notes().input_findings = input.findings;
    screened?;

    let writer = has_hidden_turns.then(|| ValueWriter::of(services, request)).flatten();
    let restores = returns_text && (writer.is_some() || !input.placeholders.is_empty());
    let output = OutputGuardrails {
        built_in: Screen::new(services.detectors.rules(node, on_output())?, Placeholders::default()),
        external: on_response,
        pseudonyms: restores.then_some(Pseudonyms { placeholders: input.placeholders, writer }),
    };
    request.directives.get_or_insert_default().guardrails = all;
    Ok((output.screens() || restores).then(|| Box::new(output)))
}

/// Includes the guardrails of every route that the content may reach.
pub(super) fn guardrails_of(
    node: &NodeContext,
    request: &Admitted,
) -> Result<Vec<Arc<Guardrail>>, RequestError> {
    let (catalog, own) = (node.catalog(), &request.route.spec);
    let fallbacks = request.preferences.iter().flat_map(|preferences| &preferences.fallback_routes);
    let others = fallbacks.chain(own.cache.iter().flat_map(|cache| cache.helper_routes()));
    let others: Vec<_> = others.filter_map(|name| catalog.route_for(name.as_str())).collect();
    let requested = request.directives.as_ref().map_or(&[][..], |directives| &directives.requested);
    attached(&catalog, &request.payer.key, others.iter().map(|route| &route.spec).chain([own]), requested)
}

fn refuse_what_cannot_be_screened<'a>(
    endpoint: &Endpoint,
    request: &Admitted,
    all: &'a [Arc<Guardrail>],
    on_output: impl Iterator<Item = &'a Arc<Guardrail>>,
) -> Result<(), RequestError> {
    if endpoint.operation.takes_form() {
        return refuse_unscreened(all, "uploaded audio or images");
    }
    if matches!(endpoint.operation, Operation::Completions | Operation::Embeddings)
        && has_token_input(&request.body)
    {
        refuse_unscreened(all.iter().filter(|it| it.spec.screens_input()), "token ids: send text")?;
    }
    let mut intervening = on_output.filter(|it| it.spec.action != GuardrailAction::Observe).peekable();
    if let Some(content) =
        intervening.peek().and_then(|_| wants_raw_output_in(&request.indexed(request.standard_body())))
    {
        refuse_unscreened(intervening, content)?;
    }
    Ok(())
}

async fn screen_input(
    services: &Services,
    (endpoint, guardrails, external): (&Endpoint, &[Arc<Guardrail>], Option<External>),
    exchange: &mut Exchange,
    request: &mut Admitted,
    screen: &mut Screen,
) -> Result<(), RequestError> {
    let Services { node, remembered, .. } = services;
    let original = remembered.hash(exchange, request, request.indexed(&request.body));
    let memory = remembered.memory(node, request);
    let salted = memory.map(|memory| (&**memory, salt_of(&original, guardrails)));
    let rewritten = (!screen.is_empty()).then(|| screen.screen_parts(&original, salted));
    if let Some(finding) = screen.findings.block() {
        return Err(blocked(finding, Direction::Input, None));
    }
    let mut body = rewritten.filter(|_| screen.has_replaced()).unwrap_or_else(|| original.clone());
    body = screen.placeholders.replace_known_values_in(body, memory.map(Arc::as_ref));
    if let Some(external) = external {
        let _permits = check_before_screening(services, exchange, request).await?;
        let earlier = memory.map(|memory| EarlierTurns { memory: Arc::clone(memory), request: body.clone() });
        let (via, document) =
            ((&**node, &services.targets.providers), (Document::Request, body.body().bytes().clone()));
        let edited = external.after(earlier).screen(via, document, screen).await?;
        exchange.skip_wait();
        if edited != body.body().bytes() {
            body = body.with_body(JsonBody::new(edited));
            body = screen.placeholders.replace_known_values_in(body, memory.map(Arc::as_ref));
        }
        // `deduplicate` repeats admission for a request with an idempotency key.
        if request.idempotency_key.is_none() {
            let (payer, model) = request.payer_and_model();
            services.admission.readmit(payer, model).await?;
        }
    }
    if body.parts() != original.parts() {
        body = screen.placeholders.discard_edited_reasoning_in(&original, body);
        replace_screened(endpoint, request, &body)?;
    }
    request.directives.get_or_insert_default().hashed = Some(body);
    Ok(())
}

impl OutputGuardrails {
    /// Returns whether any guardrail reads the response.
    pub(super) const fn screens(&self) -> bool {
        !self.built_in.is_empty() || self.external.is_some()
    }
}

impl Screened {
    /// Returns a request that is made only of this one's content, and of its response's.
    pub(super) fn derive(&self, build: impl FnOnce(Admitted) -> Admitted) -> Self {
        Self(Box::new(build(self.0.child())))
    }
}

impl Deref for Screened {
    type Target = Admitted;

    fn deref(&self) -> &Admitted {
        &self.0
    }
}

impl DerefMut for Screened {
    fn deref_mut(&mut self) -> &mut Admitted {
        &mut self.0
    }
}
