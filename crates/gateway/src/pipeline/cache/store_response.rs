//! Stores a provider's response in the cache, after the output guardrails and before placeholders are restored.

use super::hit::Hit;
use super::lookup_context::Destination;
use super::safe_to_replay::ResponseCheck;
use super::semantic::AskedQuestion;
use crate::error::RequestError;
use crate::pipeline::finish::OpenRecord;
use crate::request::Endpoint;
use axum::response::Response;
use bytes::Bytes;
use http::HeaderMap;
use quorate_cache::{Entry, Flight, Head, Key};
use quorate_dialect::content::{Embeddings, has_vectors};
use quorate_domain::Span;
use std::sync::Arc;

/// The headers that describe the response itself, and not the request that got it.
const REPLAYED: [&str; 5] =
    ["cache-control", "content-type", "x-quorate-ignored", "x-quorate-model", "x-quorate-provider"];
/// Holds the `model` of an embeddings response, in the head of each vector.
pub(super) const EMBEDDING_MODEL: &str = "model";
/// The entry that tells waiting requests to look for their vectors again is needed only that long.
const SIGNAL_TTL: Span = Span::from_millis(1_000);

/// The result of a lookup.
pub(super) enum Found {
    Hit(Hit),
    Miss(Option<Box<Fill>>),
}

/// The work that remains for the cache when the response arrives.
pub(in crate::pipeline) struct Fill {
    destination: Destination,
    flight: Flight,
    kind: Kind,
}

enum Kind {
    Whole(Option<Box<AskedQuestion>>, ResponseCheck),
    Vectors(Vectors),
}

/// The inputs of an embeddings request.
pub(super) struct Vectors {
    /// The cached vector of each input, if it has one.
    pub(super) cached: Vec<Option<Bytes>>,
    /// The key and the length of each other input, which the provider is asked for.
    pub(super) missing: Vec<(Key, usize)>,
    pub(super) stores: bool,
}

impl Fill {
    pub(super) fn whole(
        destination: Destination,
        flight: Flight,
        question: Option<Box<AskedQuestion>>,
        endpoint: &Endpoint,
    ) -> Self {
        Self { destination, flight, kind: Kind::Whole(question, ResponseCheck::new(endpoint)) }
    }

    pub(super) const fn vectors(destination: Destination, flight: Flight, vectors: Vectors) -> Self {
        Self { destination, flight, kind: Kind::Vectors(vectors) }
    }

    /// See [`ResponseCheck::watch_untranslated`].
    pub(in crate::pipeline) fn watch_untranslated(&self, response: Response) -> Response {
        match &self.kind {
            Kind::Whole(_, check) => check.watch_untranslated(response),
            Kind::Vectors(_) => response,
        }
    }

    /// Stores a successful response if it is cacheable, and returns the body for the client. Takes the record if
    /// the semantic cache still has to check the response.
    ///
    /// # Errors
    /// The provider's vectors do not fit the inputs that it was sent, so the cached ones cannot be merged in.
    pub(in crate::pipeline) async fn complete(
        self,
        (headers, body): (&HeaderMap, Bytes),
        record: &mut Option<OpenRecord>,
    ) -> Result<Bytes, RequestError> {
        let Self { mut destination, flight, kind } = self;
        let is_cacheable = record.as_ref().is_some_and(OpenRecord::is_cacheable);
        destination.head.cost_nano_usd = record.as_ref().map_or(0, |record| record.cost_nano_usd);
        let question = match kind {
            Kind::Vectors(vectors) => {
                return vectors.complete((destination, flight), body, is_cacheable).await;
            }
            Kind::Whole(question, check) if is_cacheable && check.passes(headers, &body) => question,
            // A refusal is no answer to store, but it shows that a similar question's answer would be wrong.
            Kind::Whole(Some(question), _) if is_cacheable => {
                if let Some(record) = record.take() {
                    question.learn(destination, (flight.key(), Bytes::new()), record).await;
                }
                return Ok(body);
            }
            Kind::Whole(..) => return Ok(body),
        };
        let replayed =
            |name: &&str| Some(((*name).to_owned(), headers.get(*name)?.to_str().ok()?.to_owned()));
        destination.head.headers = REPLAYED.iter().filter_map(replayed).collect();
        let (key, now) = (flight.key(), destination.services.node.now());
        if let Some(entry) = Entry::new(Arc::new(destination.head.clone()), &body, now) {
            flight.complete(entry).await;
            if let Some((question, record)) = question.and_then(|question| Some((question, record.take()?))) {
                question.learn(destination, (key, body.clone()), record).await;
            }
        }
        Ok(body)
    }
}

impl Vectors {
    async fn complete(
        self,
        (Destination { services, cache, head }, flight): (Destination, Flight),
        body: Bytes,
        is_cacheable: bool,
    ) -> Result<Bytes, RequestError> {
        let is_whole = self.cached.len() == self.missing.len();
        let Some(mut response) = Embeddings::read(&body, self.missing.len()) else {
            return if is_whole {
                Ok(body)
            } else {
                Err(RequestError::ProviderBadAnswer("of this model".to_owned()))
            };
        };
        if is_cacheable && self.stores && has_vectors(&body) {
            let (now, total) =
                (services.node.now(), self.missing.iter().map(|(_, length)| *length as u128).sum::<u128>());
            let entry = |((key, length), vector): (&(Key, usize), &Bytes)| {
                // The provider reports only the sum, which is split by the lengths of the inputs.
                let cost_nano_usd = (u128::from(head.cost_nano_usd) * *length as u128 / total.max(1)) as u64;
                let headers = vec![(EMBEDDING_MODEL.to_owned(), response.model.clone())];
                Some((
                    *key,
                    Entry::new(Arc::new(Head { cost_nano_usd, headers, ..head.clone() }), vector, now)?,
                ))
            };
            cache.put_many(self.missing.iter().zip(&response.vectors).filter_map(entry).collect()).await;
            if let Some(signal) =
                Entry::new(Arc::new(Head { ttl: SIGNAL_TTL, ..head }), &[], services.node.now())
            {
                flight.complete(signal).await;
            }
        }
        if is_whole {
            return Ok(body);
        }
        let mut fresh = response.vectors.into_iter();
        response.vectors =
            self.cached.into_iter().filter_map(|cached| cached.or_else(|| fresh.next())).collect();
        Ok(response.to_bytes())
    }
}
