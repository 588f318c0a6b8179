//! The fields of a record. Their serialised names equal those of their Parquet columns.

use super::failure::Failure;
use super::tenant_creation_times::TenantTimes;
use super::usage::Usage;
use crate::text::Text;
use quorate_domain::LogTime;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// What a record describes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RecordKind {
    /// A client's request.
    #[default]
    Request,
    /// The losing leg of a hedged request. The client's budgets pay for it.
    Hedge,
    /// A copy sent to a shadow model. It has no owner, because no client pays for it.
    Shadow,
    /// A score for an earlier request.
    Feedback,
    /// An embedding or a check of the semantic cache. The client's budgets pay for it.
    Cache,
    /// The usage of a batch or a background response, written when it is settled.
    Job,
}

/// One finished request.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RequestRecord {
    /// The node that wrote the record. The store sets it.
    pub node: u64,
    /// Rises with each record of that node. The store sets it.
    pub sequence: u64,
    /// When the request ended.
    pub ended_at: LogTime,
    /// What the record describes.
    pub kind: RecordKind,
    /// The `x-request-id`. A client may choose it, so it need not be unique.
    pub request_id: Text,
    /// The endpoint's work, such as `chat` or `embeddings`.
    pub operation: Text,
    /// The client's API, such as `openai` or `anthropic`.
    pub api: Text,
    /// Whether the client asked for a stream.
    pub stream: bool,
    /// The HTTP status, or 499 if the client disconnected first.
    pub status: u64,
    /// The error's code. A stream can have one despite its status 200.
    pub error: Option<Text>,
    /// The time from the request's arrival to its end.
    pub duration_us: u64,
    /// The time until the first content of a stream.
    pub first_token_us: Option<u64>,
    /// The id of the API key.
    pub key: Option<u64>,
    /// The key's user.
    pub user: Option<Text>,
    /// The key's team.
    pub team: Option<Text>,
    /// The key's organisation.
    pub organisation: Option<Text>,
    /// When those three were created.
    #[serde(flatten)]
    pub tenants: TenantTimes,
    /// The end user that the client named.
    pub end_user: Option<Text>,
    /// The session that the client named.
    pub session: Option<Text>,
    /// The route of the last attempt.
    pub route: Option<Text>,
    /// The provider of the last attempt.
    pub provider: Option<Text>,
    /// The model of the last attempt.
    pub model: Option<Text>,
    /// The sum over all attempts.
    #[serde(flatten)]
    pub usage: Usage,
    /// The W3C trace id, in hexadecimal.
    pub trace_id: Option<Text>,
    /// The id of the request's span, if the trace is sampled.
    pub span_id: Option<Text>,
    /// The id of the client's span.
    pub parent_span_id: Option<Text>,
    /// Identifies the [`Bodies`], if they were captured.
    pub bodies_id: Option<u64>,
    /// The score of a feedback record.
    pub score: Option<f64>,
    /// The tags of the key and of the request, sorted.
    pub tags: Vec<Text>,
    /// The client's custom properties, sorted by name.
    #[serde(with = "as_map")]
    pub properties: Vec<Property>,
    /// The calls to providers, in order.
    pub attempts: Vec<Attempt>,
    /// What each budget was charged.
    pub charges: Vec<BudgetCharge>,
    /// `hit`, `semantic-hit`, `miss` or `bypass`, if the route has a cache.
    pub cache: Option<Text>,
    /// The result of comparing a semantic hit with the real response, such as `shadow-wrong`.
    pub cache_check: Option<Text>,
    /// What the cached response cost when it was produced.
    pub saved_nano_usd: Option<u64>,
    /// What the semantic cache spent on embedding and judging. Those calls are charged in their own records.
    pub cache_cost_nano_usd: Option<u64>,
    /// Why a learned route chose its target, such as `predicted` or `conversation`.
    pub routing_reason: Option<Text>,
    /// The target that it chose. After a fallback and in shadow mode, `model` may be another.
    pub routing_choice: Option<Text>,
    /// The version of its router.
    pub routing_version: Option<u64>,
    /// The prompt template.
    pub prompt: Option<Text>,
    /// Its version.
    pub prompt_version: Option<u64>,
    /// The guardrails that found something or failed.
    pub guardrails: Vec<GuardrailResult>,
    /// The provider's id for the last attempt's response, or for the job.
    pub response_id: Option<Text>,
    /// The position of the last attempt's credential among its provider's, from 1.
    pub credential: Option<u64>,
    /// The job that the request opened, or that the record settles.
    pub job: Option<Text>,
    /// The mark-up of the team or the organisation, in millionths of the cost.
    pub markup_ppm: Option<u64>,
    /// In a sampled trace, the model that the response names.
    pub response_model: Option<Text>,
    /// In a sampled trace, the finish reason of each choice, separated by commas.
    pub finish_reasons: Option<Text>,
    /// Why the request failed, if it has an `error`.
    #[serde(flatten)]
    pub failure: Failure,
    /// The provider's error code of each attempt, or an empty text. The list ends with the last code. It is not a
    /// part of [`Attempt`], because an existing ClickHouse table gains only whole columns.
    pub attempt_provider_codes: Vec<Text>,
}

/// What a guardrail did with a request or its response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GuardrailResult {
    /// The guardrail.
    pub name: Text,
    /// `input` or `output`.
    pub stage: Text,
    /// `observed`, `blocked`, `masked`, `pseudonymized` or `failed`.
    pub result: Text,
    /// The labels of what it found, separated by commas.
    pub found: Text,
}

/// A request's charge to one window of a budget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BudgetCharge {
    /// The budget's id.
    pub budget: u64,
    /// The start of the window, in milliseconds since 1970. Zero for a budget without windows.
    pub window_start_ms: u64,
    /// The charge, in the budget's unit. Money is in nano-dollars.
    pub amount: u64,
    /// Whether the provider reported no usage.
    pub assumed: bool,
}

/// One call to a provider.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attempt {
    /// The provider's name in the configuration.
    pub provider: Text,
    /// The provider's vendor, if the operator named one.
    pub vendor: Option<Text>,
    /// The route. Calls for stored objects and passthrough have neither route nor model.
    pub route: Option<Text>,
    /// The model's name in the configuration.
    pub model: Option<Text>,
    /// The provider's name for the model.
    pub upstream_model: Option<Text>,
    /// The revision of the model whose prices applied.
    pub price_revision: Option<u64>,
    /// The provider's HTTP status, if it responded.
    pub status: Option<u64>,
    /// Why the attempt failed.
    pub error: Option<Text>,
    /// The time from the request's arrival to the attempt's start.
    pub start_us: u64,
    /// The time from the attempt's start to its end.
    pub duration_us: u64,
    /// The id of the attempt's span, if the trace is sampled.
    pub span_id: Option<Text>,
    /// What the attempt was charged.
    #[serde(flatten)]
    pub usage: Usage,
}

/// A custom property.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Property {
    /// Its name.
    pub name: Text,
    /// Its value.
    pub value: Text,
}

/// A request's body and its response's, as the client sent and received them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bodies {
    /// `None` if the body is not text.
    pub request: Option<String>,
    /// `None` if the body is not text.
    pub response: Option<String>,
    /// Whether either was cut at [`Bodies::BYTES_MAX`].
    pub truncated: bool,
}

impl RecordKind {
    /// Every kind.
    pub const ALL: [Self; 6] =
        [Self::Request, Self::Hedge, Self::Shadow, Self::Feedback, Self::Cache, Self::Job];

    /// Returns its name in records and filters.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Request => "request",
            Self::Hedge => "hedge",
            Self::Shadow => "shadow",
            Self::Feedback => "feedback",
            Self::Cache => "cache",
            Self::Job => "job",
        }
    }
}

impl RequestRecord {
    /// Returns the id that is unique in the cluster.
    #[must_use]
    pub fn id(&self) -> String {
        format!("{}-{}", self.node, self.sequence)
    }

    /// Returns the time of the request's arrival, in microseconds since 1970.
    #[must_use]
    pub const fn started_us(&self) -> u64 {
        self.ended_at.millis().saturating_mul(1_000).saturating_sub(self.duration_us)
    }

    /// Returns the ids of the budgets that were charged, in order.
    pub(crate) fn budgets(&self) -> impl Iterator<Item = u64> {
        self.charges.iter().map(|charge| charge.budget).collect::<BTreeSet<_>>().into_iter()
    }

    /// Returns the mark-up on an attempt's cost, rounded down.
    pub(crate) fn markup_on(&self, usage: &Usage) -> u64 {
        self.markup_ppm.map_or(0, |ppm| {
            u64::try_from(u128::from(usage.cost_nano_usd) * u128::from(ppm) / 1_000_000).unwrap_or(u64::MAX)
        })
    }

    /// Returns the cost with its mark-up.
    #[must_use]
    pub fn charge_nano_usd(&self) -> u64 {
        let markups = self.attempts.iter().map(|attempt| self.markup_on(&attempt.usage));
        markups.fold(self.usage.cost_nano_usd, u64::saturating_add)
    }

    /// Returns whether the cache served the whole response.
    #[must_use]
    pub fn is_cache_hit(&self) -> bool {
        self.cache.as_ref().is_some_and(|status| status.ends_with("hit"))
    }

    /// Returns the value of a custom property.
    #[must_use]
    pub fn property(&self, name: &str) -> Option<&Text> {
        self.properties.iter().find(|property| *property.name == *name).map(|property| &property.value)
    }
}

impl Bodies {
    /// The most that is kept of each body.
    pub const BYTES_MAX: usize = 1 << 20;

    /// Keeps the beginning of both bodies, if they are text.
    #[must_use]
    pub fn new(request: &[u8], response: &[u8]) -> Self {
        let text = |body: &[u8]| {
            let kept = &body[..body.len().min(Self::BYTES_MAX)];
            let beginning = |_| kept.utf8_chunks().next().map_or("", |chunk| chunk.valid());
            let valid = str::from_utf8(kept).unwrap_or_else(beginning);
            // The cut may have split the last character.
            let is_split = kept.len() < body.len() && kept.len() - valid.len() < 4;
            (valid.len() == kept.len() || is_split).then(|| valid.to_owned())
        };
        let truncated = request.len().max(response.len()) > Self::BYTES_MAX;
        Self { request: text(request), response: text(response), truncated }
    }
}

mod as_map {
    use super::{Property, Text};
    use serde::{Deserialize, Deserializer, Serializer};
    use std::collections::BTreeMap;

    pub(super) fn serialize<S: Serializer>(properties: &[Property], out: S) -> Result<S::Ok, S::Error> {
        out.collect_map(properties.iter().map(|property| (&property.name, &property.value)))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Property>, D::Error> {
        let map = BTreeMap::<Text, Text>::deserialize(input)?;
        Ok(map.into_iter().map(|(name, value)| Property { name, value }).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_body_is_cut_between_characters_and_a_binary_one_is_not_kept() {
        let long = format!("a{}", "é".repeat(Bodies::BYTES_MAX));
        let bodies = Bodies::new(long.as_bytes(), b"ID3\xff\xfb");
        assert_eq!(bodies.request.as_deref(), Some(&long[..Bodies::BYTES_MAX - 1]));
        assert_eq!((bodies.response, bodies.truncated), (None, true));
        assert!(!Bodies::new(b"{}", b"").truncated);
    }
}
