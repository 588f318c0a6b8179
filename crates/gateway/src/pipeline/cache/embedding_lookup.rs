//! Looks each input of an embeddings request up by itself, and leaves only the missing ones for the provider.

use super::hit::Hit;
use super::lookup_context::Context;
use super::store_response::{EMBEDDING_MODEL, Fill, Found, Vectors};
use crate::error::RequestError;
use crate::pipeline::parse::replace_body;
use crate::pipeline::services::Services;
use crate::request::{Admitted, BodyFormat, CacheStatus, Endpoint, Exchange};
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderValue};
use quorate_cache::{Entry, Key, Lookup};
use quorate_dialect::Operation;
use quorate_dialect::content::{EmbeddingInputs, Embeddings};

/// The vectors of different models must not meet in one response, so such a route caches whole requests.
pub(super) fn are_cached_by_input(services: &Services, endpoint: &Endpoint, request: &Admitted) -> bool {
    let has_one_model = || {
        let catalog = services.node.catalog();
        let models = request.route.spec.models().filter_map(|name| catalog.models().get(name));
        let mut names = models.map(|model| {
            let model = &model.spec;
            (catalog.base_model(&model.name).unwrap_or(&model.upstream_model), &model.parameters)
        });
        names.next().is_some_and(|first| names.all(|name| name == first))
    };
    let has_fallbacks = || request.preferences.as_ref().is_some_and(|it| !it.fallback_routes.is_empty());
    endpoint.operation == Operation::Embeddings
        && endpoint.format == BodyFormat::Standard
        && !has_fallbacks()
        && has_one_model()
}

/// # Errors
/// The request with the remaining inputs is invalid.
pub(super) async fn look_up(
    context: Context<'_>,
    inputs: &EmbeddingInputs,
    exchange: &mut Exchange,
    request: &mut Admitted,
) -> Result<Found, RequestError> {
    let (common, now) = (context.key(request, Some(inputs.span())), || context.services.node.now());
    let key_and_length = |(is_text, input): (bool, std::borrow::Cow<'_, str>)| {
        (common.with(&[&[is_text.into()], input.as_bytes()]), input.len())
    };
    let keys: Vec<_> = inputs.iter().map(key_and_length).collect();
    let (mut entries, whole) = (vec![None; keys.len()], context.key(request, None).with(&[b"vectors"]));
    let mut flight = None;
    if !get_missing(&context, &keys, &mut entries).await {
        flight = if let Lookup::Miss(flight) = context.get_or_claim(whole, exchange).await {
            Some(flight)
        } else {
            None
        };
        // An identical request may have stored them meanwhile.
        get_missing(&context, &keys, &mut entries).await;
    }
    let cached: Vec<_> = entries.iter().map(|entry| entry.as_ref()?.body()).collect();
    let saved_nano_usd = entries.iter().flatten().map(|entry| entry.head().cost_nano_usd).sum();
    let missing: Vec<_> = (0..keys.len()).filter(|at| cached[*at].is_none()).collect();
    if missing.is_empty() {
        let model = entries
            .iter()
            .flatten()
            .flat_map(|it| &it.head().headers)
            .find(|(name, _)| name == EMBEDDING_MODEL);
        let (model, usage) =
            (model.map_or("null", |(_, model)| model).to_owned(), Embeddings::NO_USAGE.to_owned());
        return Ok(Found::Hit(Hit {
            status: CacheStatus::Hit,
            headers: HeaderMap::from_iter([(CONTENT_TYPE, HeaderValue::from_static("application/json"))]),
            body: Embeddings { vectors: cached.into_iter().flatten().collect(), model, usage }.to_bytes(),
            age: entries.iter().flatten().map(|entry| entry.age(now())).max().unwrap_or_default(),
            saved_nano_usd,
        }));
    }
    if missing.len() < keys.len() {
        replace_body(context.endpoint, request, inputs.request_for(&missing))?;
        exchange.notes().saved_nano_usd = Some(saved_nano_usd);
    }
    let missing = missing.into_iter().map(|at| keys[at]).collect();
    let vectors = Vectors { cached, missing, stores: context.controls.stores };
    let flight = flight.unwrap_or_else(|| context.cache.solo_flight(whole));
    Ok(Found::Miss(Some(Box::new(Fill::vectors(context.destination(request), flight, vectors)))))
}

/// Gets the entries that are still missing. Returns whether there are none left.
async fn get_missing(context: &Context<'_>, keys: &[(Key, usize)], entries: &mut [Option<Entry>]) -> bool {
    if context.controls.reads {
        let missing = keys.iter().zip(entries.iter_mut()).filter(|(_, entry)| entry.is_none());
        let (wanted, slots): (Vec<_>, Vec<_>) = missing.map(|((key, _), slot)| (*key, slot)).unzip();
        let found = context.cache.get_many(&wanted, context.controls.freshness).await;
        slots.into_iter().zip(found).for_each(|(slot, entry)| *slot = entry);
    }
    entries.iter().all(Option::is_some)
}
