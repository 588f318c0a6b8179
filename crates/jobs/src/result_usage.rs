//! Reads what one result of a job has used.

use crate::job_details::JobDetails;
use bytes::Bytes;
use quorate_catalog::ModelSpec;
use quorate_dialect::chat::{Usage, read_response};
use quorate_dialect::internal::UnknownCounters;
use quorate_dialect::jobs::JobApi;
use quorate_dialect::operations::Workload;
use quorate_dialect::wire::BodyFields;
use quorate_dialect::{EmbedContent, Operation};
use quorate_domain::{ServiceTier, Tokens};
use serde::Deserialize;
use serde::de::IgnoredAny;

/// The usage of one result.
#[derive(Clone, Copy, Debug)]
pub struct ResultUsage {
    /// What the provider reports.
    pub reported: Option<Usage>,
    /// The kind of work, unless it generates text.
    pub workload: Option<Workload>,
}

impl ResultUsage {
    /// Reads a successful response, and notes the counters that it does not know.
    #[must_use]
    pub fn read(details: &JobDetails, response: Bytes, unknown: &mut UnknownCounters) -> Self {
        let operation = &*details.record.operation;
        let workload = if operation.starts_with("images") {
            image_count(&response).map(|count| Workload::Images { count, uploads: 0, text_bytes: 0 })
        } else if operation == Operation::Rerank.path() {
            // Only a bound needs the request's size.
            Some(Workload::Rerank { searches: 0, tokens: 0 })
        } else {
            (operation == Operation::Embeddings.path()).then_some(Workload::Input)
        };
        let reported = match (workload, details.api) {
            (None, _) if !["chat", Operation::Completions.path()].contains(&operation) => None,
            (Some(_), JobApi::GeminiBatch) => gemini_embedding_usage(&response),
            (_, api) => api.read_usage_noting(response, unknown),
        };
        Self { reported, workload }
    }

    /// Returns whether a job's results may have text. One that 0.3.0 has settled names no operation.
    #[must_use]
    pub fn has_text(details: &JobDetails) -> bool {
        ["", "chat", Operation::Completions.path(), Operation::Rerank.path()]
            .contains(&&*details.record.operation)
    }

    /// Returns the usage to price at a model, or `None` if the result does not determine its cost.
    #[must_use]
    pub fn billable(self, api: JobApi, model: &ModelSpec) -> Option<Usage> {
        let usage = match self.workload {
            Some(Workload::Images { .. }) if model.price.per_image.is_some() => {
                self.reported.unwrap_or_default()
            }
            Some(Workload::Rerank { .. }) if model.price.per_search.is_some_and(|it| it.get() > 0) => {
                self.reported.filter(|usage| usage.units.searches > 0)?
            }
            _ if model.price.is_by_units_only() => return None,
            Some(Workload::Rerank { .. }) => self.reported.filter(|usage| usage.total() > Tokens::ZERO)?,
            Some(Workload::Input) => self.reported?,
            Some(_) | None => self.reported.filter(|usage| !usage.lacks_output)?,
        };
        // OpenAI's and Google's batch results name the standard tier.
        Some(if api == JobApi::BackgroundResponse {
            usage
        } else {
            Usage { tier: ServiceTier::Batch, ..usage }
        })
    }
}

fn image_count(response: &[u8]) -> Option<u32> {
    #[derive(Deserialize)]
    struct Images {
        data: Vec<IgnoredAny>,
    }
    let count = serde_json::from_slice::<Images>(response).ok()?.data.len();
    u32::try_from(count).ok().filter(|count| *count > 0)
}

/// Reads `usageMetadata`, or else the `tokenCount` that Google's SDK declares for a batch.
fn gemini_embedding_usage(response: &Bytes) -> Option<Usage> {
    let stated = read_response(&EmbedContent::decode_response(response)).usage.found();
    stated.filter(|usage| usage.total() > Tokens::ZERO).or_else(|| {
        let count = BodyFields::read(response).scalar_at(["tokenCount"].into_iter())?.parse().ok()?;
        Some(Usage { prompt: Tokens::new(count), ..Usage::default() })
    })
}
