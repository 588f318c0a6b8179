//! What guardrails, prompts and the cache do with a response in the connection's task.

use super::capture_bodies::Capture;
use super::client_format;
use super::restore_placeholders::restore;
use super::screen_and_store::Output;
use crate::admission::{Coverage, SendGuard};
use crate::pipeline::cache::Fill;
use crate::pipeline::finish::ExchangeGuard;
use crate::pipeline::run_input_guardrails::{OutputGuardrails, Pseudonyms};
use crate::pipeline::services::Services;
use crate::request::{ContentNotes, Payer};
use axum::response::Response;
use http::{HeaderName, HeaderValue};
use quorate_dialect::ClientApi;
use std::sync::Arc;

const X_CACHE: HeaderName = HeaderName::from_static("x-quorate-cache");
const X_GUARDRAILS: HeaderName = HeaderName::from_static("x-quorate-guardrails");
const X_PROMPT_VERSION: HeaderName = HeaderName::from_static("x-quorate-prompt-version");

pub(super) struct ContentWork {
    headers: [(HeaderName, Option<HeaderValue>); 3],
    /// A hit is already in the client's format, and screened.
    is_hit: bool,
    output: Option<Output>,
    pseudonyms: Option<Pseudonyms>,
}

impl ContentWork {
    /// Returns `None` for a request that uses no content feature.
    pub(super) fn of(
        services: &Arc<Services>,
        exchange: &mut ExchangeGuard,
        payer: &Payer,
        guardrails: Option<Box<OutputGuardrails>>,
        fill: Option<Box<Fill>>,
    ) -> Option<Box<Self>> {
        let notes = exchange.content.as_deref()?;
        let (headers, is_hit) = (headers(notes), notes.cache.is_some_and(|status| status.is_hit()));
        let guardrails = guardrails.map(|boxed| *boxed).unwrap_or_default();
        let has_work = !is_hit && (guardrails.screens() || fill.is_some());
        let OutputGuardrails { built_in: screen, external, pseudonyms } = guardrails;
        let output = has_work.then(|| {
            let (services, api) = (Arc::clone(services), exchange.api);
            let guard = SendGuard::with_coverage(
                &services.admission.keys,
                &payer.headers,
                &payer.key,
                Coverage::Grants,
            );
            Output { services, api, guard, screen, external, fill, record: exchange.keep_record_open() }
        });
        Some(Box::new(Self { headers, is_hit, output, pseudonyms }))
    }

    /// Recorded bodies and cached responses hold what the guardrails leave, and never the restored values.
    pub(super) async fn apply(
        self,
        api: ClientApi,
        mut response: Response,
        capture: Option<Box<Capture>>,
    ) -> Response {
        if self.is_hit {
            client_format::add_request_id(api, response.headers_mut());
        } else {
            if let Some(fill) = self.output.as_ref().and_then(|output| output.fill.as_ref()) {
                response = fill.watch_untranslated(response);
            }
            response = client_format::for_client(api, response).await;
        }
        if let Some(output) = self.output {
            response = Box::pin(output.apply(response)).await;
        }
        response
            .headers_mut()
            .extend(self.headers.into_iter().filter_map(|(name, value)| Some((name, value?))));
        if let Some(capture) = capture {
            response = response.map(|body| capture.wrap(body));
        }
        match self.pseudonyms {
            Some(pseudonyms) => Box::pin(restore(api, pseudonyms, response)).await,
            None => response,
        }
    }
}

fn headers(notes: &ContentNotes) -> [(HeaderName, Option<HeaderValue>); 3] {
    let findings = notes.input_findings.0.iter().map(|it| format!("{}={}", it.guardrail, it.effect.name()));
    let findings = Some(findings.collect::<Vec<_>>().join(", ")).filter(|list| !list.is_empty());
    [
        (X_CACHE, notes.cache.map(|status| HeaderValue::from_static(status.name()))),
        (X_GUARDRAILS, findings.and_then(|list| list.try_into().ok())),
        (X_PROMPT_VERSION, notes.prompt.as_ref().map(|(_, version)| (*version).into())),
    ]
}
