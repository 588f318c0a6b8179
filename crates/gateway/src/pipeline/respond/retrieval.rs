//! Remembers the route of a stored response, and screens the response like a new one when it is retrieved.

use super::restore_placeholders::restore;
use super::screen_and_store::Output;
use crate::admission::{Coverage, SendGuard};
use crate::error::RequestError;
use crate::guardrails::{External, placeholders_of};
use crate::pipeline::finish::ExchangeGuard;
use crate::pipeline::owner_store::{OwnerStore, look_up};
use crate::pipeline::run_input_guardrails::Pseudonyms;
use crate::pipeline::services::Services;
use crate::pipeline::stored_values;
use crate::request::{Admitted, is_event_stream, streamed_body};
use axum::body::to_bytes;
use axum::response::Response;
use futures_util::StreamExt as _;
use futures_util::stream::unfold;
use http::HeaderMap;
use quorate_catalog::{ApiKey, StoredObjectRef};
use quorate_dialect::ClientApi;
use quorate_dialect::content::HiddenTurns;
use quorate_domain::{Name, Secret};
use quorate_guardrails::{Placeholders, Rule, Screen};
use quorate_jobs::JobDetails;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const KIND: &str = "origin";

/// The routes of stored work, and the guardrails that its client asked for.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Origin {
    pub(crate) routes: Vec<String>,
    pub(crate) guardrails: Vec<String>,
    /// Whether it is a background response whose items are kept once the client retrieves them.
    #[serde(default)]
    keeps_items: bool,
}

/// An origin that waits for the id of its response.
pub(super) struct OriginWriter(OwnerStore, Vec<u8>);

/// The work of the guardrails on a retrieved response.
pub(crate) struct Retrieval {
    output: Output,
    pseudonyms: Option<Pseudonyms>,
}

impl Origin {
    /// Returns the origin of the response with this provider's id, if it is known and any guardrail exists.
    pub(crate) async fn of_response(services: &Services, key: &ApiKey, id: &str) -> Option<Self> {
        let has_guardrails = !services.node.catalog().guardrails().is_empty();
        if has_guardrails { stored(services, key, (KIND, id)).await } else { None }
    }

    /// Returns the route of the background response with this provider's id, if its items may be kept.
    pub(crate) async fn route_of_items(services: &Services, key: &ApiKey, id: &str) -> Option<Name> {
        let origin: Self = stored(services, key, (KIND, id)).await?;
        Name::parse_route(origin.routes.first().filter(|_| origin.keeps_items)?).ok()
    }
}

impl From<JobDetails> for Origin {
    fn from(job: JobDetails) -> Self {
        let routes = job.routes.iter().map(ToString::to_string).collect();
        Self { routes, guardrails: job.guardrails, keeps_items: false }
    }
}

impl OriginWriter {
    /// Returns a writer for a Responses request that runs in the background, or is stored while guardrails exist.
    pub(super) fn of(services: &Services, request: &Admitted) -> Option<Box<Self>> {
        let is_stored = request.native.as_ref()?.wants_storage();
        if !request.is_background() && (!is_stored || services.node.catalog().guardrails().is_empty()) {
            return None;
        }
        let fallbacks = request.preferences.iter().flat_map(|it| &it.fallback_routes);
        let fallbacks = fallbacks.filter_map(|name| services.node.catalog().route_for(name.as_str()));
        let mut routes = vec![request.route.spec.name.to_string()];
        routes.extend(fallbacks.map(|route| route.spec.name.to_string()));
        let guardrails = request.directives.iter().flat_map(|it| it.requested.clone()).collect();
        let keeps_items = is_stored && request.is_background();
        let origin = serde_json::to_vec(&Origin { routes, guardrails, keeps_items }).ok()?;
        Some(Box::new(Self(OwnerStore::of(services, request, KIND)?, origin)))
    }

    /// Stores the origin before the client gets the response's id.
    pub(super) async fn store(self, response: Response) -> Response {
        let (head, body) = response.into_parts();
        if !is_event_stream(&head.headers) {
            let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
            self.put(HiddenTurns::in_response(&body)).await;
            return Response::from_parts(head, body.into());
        }
        let chunks = unfold((body.into_data_stream(), Some(self)), async |(mut chunks, mut writer)| {
            let chunk = chunks.next().await?;
            if let (Some(waiting), Ok(events)) = (&writer, &chunk)
                && waiting.put(HiddenTurns::in_events(events)).await
            {
                writer = None;
            }
            Some((chunk, (chunks, writer)))
        });
        Response::from_parts(head, streamed_body(chunks))
    }

    /// Returns whether the response's id is among these references.
    async fn put(&self, references: Vec<HiddenTurns>) -> bool {
        for reference in references {
            if let HiddenTurns::Response(id) = reference {
                let entry = StoredObjectRef::provider_id_in(&id).and_then(|id| self.0.entry(&id, &self.1));
                self.0.put(entry.as_slice()).await;
                return true;
            }
        }
        false
    }
}

impl Retrieval {
    pub(crate) fn new(
        services: &Arc<Services>,
        exchange: &mut ExchangeGuard,
        (key, headers): (&Arc<ApiKey>, &Arc<Secret<HeaderMap>>),
        (rules, external): (Vec<Rule>, Option<External>),
    ) -> Self {
        let guard = SendGuard::with_coverage(&services.admission.keys, headers, key, Coverage::Unlimited);
        let (services, screen) = (Arc::clone(services), Screen::new(rules, Placeholders::default()));
        let (api, record) = (ClientApi::Responses, exchange.keep_record_open());
        Self {
            output: Output { services, api, guard, screen, external, fill: None, record },
            pseudonyms: None,
        }
    }

    /// Also restores the pseudonymized values of the response with this provider's id, if they are still stored.
    pub(crate) async fn restore_values(&mut self, key: &ApiKey, id: &str) -> Result<(), RequestError> {
        if let Some(pairs) = stored(&self.output.services, key, (stored_values::KIND, id)).await {
            let mut placeholders = placeholders_of(&self.output.services.node, key)?;
            placeholders.inherit(pairs);
            self.pseudonyms = Some(Pseudonyms { placeholders, writer: None });
        }
        Ok(())
    }

    /// Screens a response in another API than the Responses API.
    pub(crate) const fn in_api(mut self, api: ClientApi) -> Self {
        self.output.api = api;
        self
    }

    /// Takes the response of a request that has passed `finish`.
    pub(crate) async fn apply(self, response: Response) -> Response {
        let api = self.output.api;
        let response = self.output.apply(response).await;
        match self.pseudonyms {
            Some(pseudonyms) => restore(api, pseudonyms, response).await,
            None => response,
        }
    }
}

async fn stored<T: DeserializeOwned>(
    services: &Services,
    key: &ApiKey,
    (kind, id): (&str, &str),
) -> Option<T> {
    let owners: Vec<_> = services.node.catalog().owner_tags(key).collect();
    let entry = look_up(services.node.cache.get()?, kind, &owners, &[id.to_owned()]).await.pop()??;
    serde_json::from_slice(&entry.body()?).ok()
}
