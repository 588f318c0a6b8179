//! Finds the guardrails of stored work, and screens the results of a batch with them.

use crate::billing::jobs::KnownJob;
use crate::endpoints::direct_call::DirectRequest;
use crate::error::{ContentError, RequestError};
use crate::guardrails::{Document, External, attached, blocked, requested_in_header};
use crate::pipeline::Services;
use crate::pipeline::respond::retrieval::Origin;
use crate::request::DirectCall;
use bytes::Bytes;
use quorate_catalog::Guardrail;
use quorate_dialect::jobs::JobApi;
use quorate_domain::Name;
use quorate_guardrails::service::Direction;
use quorate_guardrails::{Placeholders, Rule, Screen};
use quorate_jobs::internal::ResultUsage;
use quorate_rules::internal::{DirectTarget, Purpose};
use std::sync::Arc;

/// The output guardrails of one batch. A result that is blocked becomes an error, and the others pass.
pub(super) struct ResultScreen {
    api: JobApi,
    /// The guardrail that an error names if a result is unreadable.
    first: Name,
    rules: Vec<Rule>,
    external: Option<External>,
    services: Arc<Services>,
}

/// Returns the guardrails of the caller and of the work's origin. If its route is unknown or deleted, every
/// route of the key to the provider counts.
pub(super) fn guardrails(
    request: &DirectRequest,
    provider: &Name,
    origin: Option<&Origin>,
) -> Result<Vec<Arc<Guardrail>>, RequestError> {
    let is_known = |name: &String| request.services.node.catalog().route(name).is_some();
    let has_routes = origin.is_some_and(|it| it.routes.iter().all(is_known));
    let mut routes = if has_routes { Vec::new() } else { request.guarded_routes_to(provider) };
    let (catalog, mut requested) =
        (request.services.node.catalog(), requested_in_header(request.headers.expose()));
    if let Some(Origin { routes: names, guardrails, .. }) = origin {
        routes.extend(names.iter().filter_map(|name| catalog.route(name)));
        requested
            .extend(guardrails.iter().filter(|it| catalog.guardrails().contains_key(it.as_str())).cloned());
    }
    attached(&catalog, &request.key, routes.iter().map(|route| &route.spec), &requested)
}

/// Prepares the built-in and the external guardrails that screen output.
pub(super) fn on_output(
    request: &DirectRequest,
    (provider, origin): (&Name, Option<&Origin>),
    all: &[Arc<Guardrail>],
) -> Result<(Vec<Rule>, Option<External>), RequestError> {
    let (node, on_output) = (&request.services.node, all.iter().filter(|it| it.spec.screens_output()));
    let payer = request.payer(
        Purpose::Lookup,
        DirectCall::to(DirectTarget::Storage(provider.clone(), None)),
        None,
    )?;
    let caller = (payer.caller(), origin.and_then(|it| it.routes.first()).map_or("", String::as_str));
    let external =
        External::among(on_output.clone(), Direction::Output, (node, &request.exchange.lock()), caller)?;
    Ok((request.services.detectors.rules(node, on_output)?, external))
}

impl ResultScreen {
    /// Returns the screen for a batch at a provider, or `None` if no guardrail reads its results.
    pub(super) fn new(
        request: &DirectRequest,
        (api, provider): (JobApi, &Name),
        job: Option<KnownJob>,
    ) -> Result<Option<Self>, RequestError> {
        let has_text = job.as_ref().is_none_or(|job| ResultUsage::has_text(&job.details));
        let origin = job.map(|job| Origin::from(job.details));
        let all = guardrails(request, provider, origin.as_ref())?;
        let Some(first) = all.iter().find(|it| has_text && it.spec.screens_output()) else { return Ok(None) };
        let (rules, external) = on_output(request, (provider, origin.as_ref()), &all)?;
        let (first, services) = (first.spec.name.clone(), Arc::clone(&request.services));
        Ok(Some(Self { api, first, rules, external, services }))
    }

    /// Returns a result as the guardrails let it pass.
    ///
    /// # Errors
    /// The result is unreadable, or a guardrail's service fails.
    pub(super) async fn screen(&self, entry: Bytes) -> Result<Bytes, RequestError> {
        let unreadable = || ContentError::Unavailable { guardrail: self.first.clone(), is_output: true };
        let Some(range) = self.api.read_result(&entry).ok_or_else(unreadable)?.response else {
            return Ok(entry);
        };
        let (node, response) = (&*self.services.node, entry.slice(range.clone()));
        let mut screen = Screen::new(self.rules.clone(), Placeholders::default());
        let body = Document::Response.rewrite(&response, &mut screen).map_err(|_| unreadable())?;
        let screened = match (screen.findings.block(), &self.external) {
            (Some(finding), _) => Err(blocked(finding, Direction::Output, None)),
            (None, Some(external)) => {
                external
                    .screen((node, &self.services.targets.providers), (Document::Response, body), &mut screen)
                    .await
            }
            (None, None) => Ok(body),
        };
        screen.findings.0.iter().for_each(|it| node.metrics.content.guardrail_result(Direction::Output, it));
        match screened {
            Ok(body) if body == response => Ok(entry),
            Ok(body) => Ok([&entry[..range.start], &body, &entry[range.end..]].concat().into()),
            Err(error) if screen.findings.block().is_some() => {
                Ok(self.api.failed_result(&entry, error.classify().2.as_str(), &error.to_string()))
            }
            Err(error) => Err(error),
        }
    }
}
