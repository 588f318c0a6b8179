//! The responses about stored objects, vendors, prices, prompts and learned routes.

use super::budgets::BudgetSpend;
use super::common::{List, Versioned};
use crate::node_traits::alert_sender::FileReceiver;
use quorate_catalog::{
    Dialect, GuardrailSpec, McpServerSpec, ModelSpec, OrganisationSpec, PromptMessage, ReceiverSpec,
    RouteSpec, TeamSpec, UserSpec, Weights,
};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Serialize;
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::marker::PhantomData;

/// A stored object: its rendered settings, which `S` describes, and the fields that a client cannot write.
///
/// Its schema is named after that of `S`, without `Spec` or `Input`.
#[derive(Serialize)]
pub(crate) struct Stored<S, M = Versioned> {
    #[serde(flatten)]
    settings: Value,
    #[serde(flatten)]
    pub(crate) metadata: M,
    #[serde(skip)]
    schema: PhantomData<S>,
}

pub(crate) type Model = Stored<ModelSpec, ModelMetadata>;
pub(crate) type Route = Stored<RouteSpec>;
pub(crate) type Guardrail = Stored<GuardrailSpec>;
pub(crate) type McpServer = Stored<McpServerSpec>;
pub(crate) type Organisation = Stored<OrganisationSpec, TenantMetadata>;
pub(crate) type Team = Stored<TeamSpec, TenantMetadata>;
pub(crate) type User = Stored<UserSpec, TenantMetadata>;
pub(crate) type Receiver = Stored<ReceiverSpec>;

#[derive(Serialize, JsonSchema)]
pub(crate) struct ReceiverList {
    #[serde(flatten)]
    pub(crate) page: List<Receiver>,
    pub(crate) file_receivers: Vec<FileReceiver>,
}

impl<S, M> Stored<S, M> {
    /// Joins two objects that have no field in common.
    pub(crate) const fn new(settings: Value, metadata: M) -> Self {
        Self { settings, metadata, schema: PhantomData }
    }
}

impl<S: JsonSchema, M: JsonSchema> JsonSchema for Stored<S, M> {
    fn schema_name() -> Cow<'static, str> {
        S::schema_name().trim_end_matches("Spec").trim_end_matches("Input").to_owned().into()
    }

    fn json_schema(schemas: &mut SchemaGenerator) -> Schema {
        let parts = [S::json_schema(schemas), M::json_schema(schemas)];
        let properties = parts.iter().filter_map(|part| part.get("properties")?.as_object());
        let properties: Map<_, _> = properties.flat_map(Map::clone).collect();
        let required = parts.iter().filter_map(|part| part.get("required")?.as_array());
        let required: Value = required.flatten().cloned().collect();
        json_schema!({ "type": "object", "properties": properties, "required": required })
    }
}

responses!(
    /// The fields beside a model's settings. [`quorate_prices::show`] renders the optional ones.
    pub struct ModelMetadata {
        #[serde(flatten)]
        pub versioned: Versioned,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "Map<String, Value>")]
        pub catalogue: Option<Map<String, Value>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "Map<String, Value>")]
        pub completed: Option<Map<String, Value>>,
    }

    /// The fields beside the settings of an organisation, a team or a user.
    pub struct TenantMetadata {
        #[serde(flatten)]
        pub versioned: Versioned,
        /// Only a list with `balances=true` has it.
        #[serde(skip_serializing_if = "Option::is_none")]
        #[schemars(with = "Vec<BudgetSpend>")]
        pub balances: Option<Vec<BudgetSpend>>,
    }

    pub struct Vendor {
        pub name: String,
        pub dialect: Dialect,
        pub base_url: String,
        pub needs_base_url: bool,
        pub self_hosted: bool,
        pub remark: Option<String>,
        pub page: String,
    }

    pub struct VendorModel {
        pub id: String,
        pub input: String,
        pub output: String,
        pub context_tokens: Option<u64>,
        pub chat: bool,
        pub deprecated: bool,
    }

    pub struct Prompt {
        pub name: String,
        pub description: Option<String>,
        pub latest: Option<u32>,
        pub versions: Vec<u32>,
        /// The weight of each version, by label.
        pub labels: BTreeMap<String, Weights>,
        #[serde(flatten)]
        pub versioned: Versioned,
    }

    pub struct PromptVersion {
        pub name: String,
        pub version: u32,
        pub model: Option<String>,
        pub variables: Vec<String>,
        pub defaults: BTreeMap<String, String>,
        pub messages: Vec<PromptMessage>,
    }

    pub struct PromptDiff {
        pub name: String,
        pub from: u32,
        pub to: u32,
        pub diff: String,
    }

    pub struct Purged {
        pub purged: String,
        pub revision: u64,
        pub silent_nodes: Vec<u64>,
    }

    pub struct PlaygroundResult {
        pub status: u16,
        pub headers: BTreeMap<String, String>,
        pub body: Value,
    }
);

// With `!default`, a schema does not require the fields that may be null.
responses!(
    /// The evidence of a learned route.
    #[schemars(!default)]
    pub struct LearningReport {
        pub route: String,
        /// `learning`, `active` or `retreated`.
        pub state: String,
        /// Says what the route does now, and why.
        pub summary: String,
        pub warnings: Vec<String>,
        pub shadow: bool,
        pub best_target: String,
        pub quality_min: f64,
        pub pacing_quality_min: Option<f64>,
        /// The confidence of `quality_low`, for traffic like the examples.
        pub confidence: f64,
        /// The share of recent requests that samples check. It is 0 while nothing is sampled.
        pub checked_share: f64,
        /// What was measured of each target.
        pub targets: Vec<TargetUsage>,
        /// The version in use.
        pub version: Option<u32>,
        /// Whether a rollback keeps that version in use until the route is trained again.
        pub pinned: bool,
        pub examples: usize,
        pub ratings: usize,
        /// The point of the curve that `quality_min` selects.
        pub expected: Option<CurvePoint>,
        pub curve: Vec<CurvePoint>,
        /// The last ten, the latest first.
        pub versions: Vec<RouterSummary>,
        /// The totals since the route began to learn.
        pub totals: LearningSpend,
    }

    /// The recent usage of a learned route's target.
    #[schemars(!default)]
    pub struct TargetUsage {
        pub model: String,
        /// The length of its responses, with reasoning, as a multiple of the best target's.
        pub output_ratio: f64,
        /// The share of a repeated prompt that it reads from its cache, once it has had one.
        pub cache_hit_rate: Option<f64>,
    }

    /// One setting of a router. Cost and quality are relative to sending every request to the best target.
    #[schemars(!default)]
    pub struct CurvePoint {
        pub best_share: f64,
        pub cost: f64,
        pub quality: f64,
        pub quality_low: f64,
        pub quality_high: f64,
    }

    #[schemars(!default)]
    pub struct RouterSummary {
        pub version: u32,
        pub created_at: String,
        pub examples: usize,
        /// The ratings that counted.
        pub ratings: usize,
        pub expected: Option<CurvePoint>,
        /// Whether it was fitted for the current targets, so that the route can roll back to it.
        pub usable: bool,
    }

    #[schemars(!default)]
    pub struct LearningSpend {
        pub requests: u64,
        /// The requests for which a target other than the best was chosen.
        pub cheaper_requests: u64,
        pub cost_usd: String,
        /// What the same conversations would have cost in addition at the best target. A loss is negative.
        pub saved_usd: String,
        /// The bounds of `saved_usd` with 99 % confidence, once there are 20 control conversations.
        pub saved_low_usd: Option<String>,
        pub saved_high_usd: Option<String>,
        /// The conversations that the router has moved to a cheaper target.
        pub routed_conversations: u64,
        /// Those that it would have moved, and that stayed at the best target for comparison.
        pub control_conversations: u64,
        /// The requests that went to the best target because they were unlike the examples.
        pub unfamiliar_requests: u64,
        /// Those that went there because no other target would have cost less.
        pub no_saving_requests: u64,
        /// The requests that went to a cheaper target only because of pacing.
        pub paced_requests: u64,
        /// Their estimated part of `saved_usd`.
        pub paced_saved_usd: String,
        /// What the router would have saved in shadow mode.
        pub shadow_saved_usd: String,
        pub learning_cost_usd: String,
        /// `saved_usd` less `learning_cost_usd`.
        pub net_saved_usd: String,
        pub samples: u64,
        pub failed_samples: u64,
        pub last_failure: Option<String>,
    }
);

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_stored_object_has_its_settings_and_options_beside_its_metadata() {
        let team = Team::new(
            json!({ "name": "search" }),
            TenantMetadata { versioned: Versioned::default(), balances: None },
        );
        let expected = json!({ "name": "search", "revision": 0, "created_at": "", "updated_at": "" });
        assert_eq!(json!(team), expected);

        let schema = schemars::schema_for!(Team).to_value();
        assert_eq!(schema["title"], "Team");
        assert!(schema["properties"].get("without_quorum").is_some());
        assert!(schema.get("additionalProperties").is_none());
        let mut required: Vec<String> = serde_json::from_value(schema["required"].clone()).unwrap();
        required.sort();
        assert_eq!(required, ["created_at", "name", "revision", "updated_at"]);
    }
}
