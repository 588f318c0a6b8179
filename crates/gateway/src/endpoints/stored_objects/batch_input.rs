//! Finds the lines of a spooled batch, and takes each through the pipeline. Nothing is sent or held meanwhile.

use super::prepared_batch::PreparedBatch;
use super::storage_provider::{X_PROVIDER, named_provider};
use crate::admission::Coverage;
use crate::endpoints::direct_call::DirectRequest;
use crate::error::{BatchError, RequestError};
use crate::pipeline::batch_line::{Line, LineStages, Placement};
use crate::request::{Endpoint, RequestOptions};
use bytes::Bytes;
use futures_util::future::join_all;
use quorate_catalog::Dialect;
use quorate_dialect::internal::BatchEntry;
use quorate_dialect::jobs::JobApi;
use quorate_dialect::wire::InvalidRequest;
use quorate_domain::{Name, Tokens};
use quorate_jobs::internal::{FileNotes, InputIndex, LimitSteps, ORDINARY_ANSWER};
use quorate_spool::internal::SpoolReader;
use std::ops::Range;
use std::sync::Arc;

/// The lines of a round wait together for guardrail services and new end users. Other requests run between rounds.
const ROUND_LINES_MAX: usize = 32;
const ROUND_BYTES_MAX: usize = 256 << 10;
/// A third of the most memory that a line takes until its job is open. A claim counts each byte three times.
const CLAIMED_LINE_BYTES: usize = 160;

/// The lines of a batch, as its client or its provider has sent them.
pub(super) struct BatchInput<'a> {
    request: &'a DirectRequest,
    api: JobApi,
    body: SpoolReader,
    pub(super) index: InputIndex,
    /// The provider that stores the lines, and the notes of their upload.
    pub(super) stored: Option<(Name, FileNotes)>,
}

impl<'a> BatchInput<'a> {
    /// Finds the lines within a range of a body.
    ///
    /// # Errors
    /// They cannot be told apart, there are too many, or one is larger than a request may be.
    pub(super) async fn read(
        request: &'a DirectRequest,
        api: JobApi,
        mut body: SpoolReader,
        mut range: Range<usize>,
    ) -> Result<Self, BatchError> {
        let (mut index, bytes_max) =
            (InputIndex::new(api, range.start), request.services.limits.body_bytes_max);
        while let Some(chunk) = body.next_chunk(&mut range).await.map_err(BatchError::of_spool)? {
            index.feed(&chunk).map_err(|error| BatchError::at(index.number(), error))?;
            request.exchange.lock().cover(chunk.len() + index.entries.len() * CLAIMED_LINE_BYTES)?;
        }
        index.finish().map_err(|error| BatchError::at(index.number(), error))?;
        if let Some((number, _)) = index.entries.iter().find(|(_, range)| range.len() > bytes_max) {
            return Err(BatchError::at(*number, RequestError::TooLarge(bytes_max)));
        }
        // A line is read before it has a claim of its own.
        let longest = index.entries.iter().map(|(_, range)| range.len()).max().unwrap_or(0);
        request.exchange.lock().cover(longest / 3 + index.entries.len() * CLAIMED_LINE_BYTES)?;
        Ok(Self { request, api, body, index, stored: None })
    }

    /// Prepares every line. Without an `endpoint`, that of the first line counts.
    ///
    /// # Errors
    /// That of the first line that is refused.
    pub(super) async fn prepare(
        mut self,
        endpoint: Option<Endpoint>,
    ) -> Result<PreparedBatch<'a>, BatchError> {
        let field = if self.api == JobApi::OpenAiBatch { "file" } else { "requests" };
        let empty = InvalidRequest::WrongType { field, expected: "a list of at least one request" };
        let (number, range) = self.index.entries.first().cloned().ok_or(empty)?;
        let endpoint = match endpoint {
            Some(endpoint) => endpoint,
            None => {
                let first = self.body.read(range).await.map_err(BatchError::of_spool)?;
                let first = BatchEntry::parse(self.api, &first, None)
                    .map_err(|error| BatchError::at(number, error))?;
                let (api, operation) = first.endpoint.ok_or(InvalidRequest::Missing { field: "url" })?;
                Endpoint::new(api, operation)
            }
        };
        let mut stages = self.stages(&endpoint)?;
        loop {
            let mut batch = Box::pin(self.pass(&mut stages)).await?;
            batch.stored_limit =
                self.stored.as_ref().map(|(_, notes)| notes.limit().unwrap_or(Tokens::new(u64::MAX)));
            if !batch.awaits_service {
                return Ok(batch);
            }
            batch.check_budgets().await?;
            stages.calls_services = true;
        }
    }

    fn stages<'e>(&self, endpoint: &'e Endpoint) -> Result<LineStages<'e>, RequestError>
    where
        'a: 'e,
    {
        let (request, options) = (
            self.request,
            RequestOptions::read(self.request.headers.expose(), &self.request.services.limits)?,
        );
        let dialect = match self.api {
            JobApi::AnthropicBatch => Dialect::Anthropic,
            JobApi::GeminiBatch => Dialect::Gemini,
            JobApi::OpenAiBatch | JobApi::BackgroundResponse => Dialect::OpenAi,
        };
        let (provider, accepted) = match &self.stored {
            Some((provider, notes)) => (Some(provider.clone()), notes.limit()),
            None => (named_provider(request, dialect)?, None),
        };
        let is_named = request.headers.expose().contains_key(X_PROVIDER)
            || self.stored.as_ref().is_some_and(|(_, notes)| !notes.is_routed());
        let ordinary = accepted.into_iter().fold(ORDINARY_ANSWER.max(options.output_tokens_min), Tokens::min);
        Ok(LineStages {
            services: &request.services,
            exchange: &request.exchange,
            key: Arc::clone(&request.key),
            head: request.head(),
            endpoint,
            placement: Placement { dialect, is_named, provider, model: None },
            steps: LimitSteps::starting_at(if options.has_own_output_min {
                options.output_tokens_min
            } else {
                ordinary
            }),
            calls_services: false,
        })
    }

    async fn pass(&self, stages: &mut LineStages<'_>) -> Result<PreparedBatch<'a>, BatchError> {
        let (request, mut body) = (self.request, self.body.clone());
        let mut batch = PreparedBatch::new(request, self.api, stages);
        let mut entries = self.index.entries.iter().cloned().enumerate();
        while entries.len() > 0 {
            stages.key = request
                .services
                .admission
                .keys
                .admit(&stages.key, request.headers.expose(), Coverage::Unlimited)
                .await?;
            let (mut places, mut round, mut bytes) = (Vec::new(), Vec::new(), 0);
            for (position, (number, range)) in entries.by_ref().take(ROUND_LINES_MAX) {
                bytes += range.len();
                places.push((position, number));
                round.push(self.admit(stages, body.read(range).await.map_err(BatchError::of_spool)?));
                // The first line chooses the provider.
                if position == 0 || bytes > ROUND_BYTES_MAX {
                    break;
                }
            }
            let results = join_all(round).await;
            for (place, result) in places.into_iter().zip(results) {
                let (entry, line) = result.map_err(|error| BatchError::at(place.1, error))?;
                batch.add(place, entry, line).await?;
            }
            stages.placement.provider = Some(batch.model().provider.clone());
            // Gemini has the model in the URL.
            stages.placement.model = (self.api == JobApi::GeminiBatch).then(|| batch.model().name.clone());
            tokio::task::yield_now().await;
        }
        batch.bound.sort();
        Ok(batch)
    }

    async fn admit(&self, stages: &LineStages<'_>, text: Bytes) -> Result<(BatchEntry, Line), RequestError> {
        let Endpoint { api, operation, .. } = *stages.endpoint;
        let entry = BatchEntry::parse(self.api, &text, Some(operation))?;
        if entry.endpoint.is_some_and(|own| own != (api, operation)) {
            return Err(InvalidRequest::WrongType {
                field: "url",
                expected: "the endpoint of the whole batch",
            }
            .into());
        }
        let line = match &self.stored {
            Some((_, notes)) => stages.admit_stored(entry.body.clone(), notes).await?,
            None => stages.admit(entry.body.clone()).await?,
        };
        Ok((entry, line))
    }
}
