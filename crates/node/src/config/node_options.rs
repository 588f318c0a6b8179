//! The settings of one node that the released tables of [`crate::Config`] lack.
//!
//! People see them as keys of those tables. The names come from the schema of [`NodeOptions`], so a new option
//! needs only its field, whose comment is written for users.

use quorate_domain::Span;
use quorate_gateway::Limits;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema};
use serde::Deserialize;
use serde_json::{Map, Value};
use std::sync::LazyLock;

static SCHEMA: LazyLock<Value> = LazyLock::new(|| {
    let settings = SchemaSettings::default().with(|it| it.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<NodeOptions>().to_value()
});

/// A node's options, by their table.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct NodeOptions {
    pub(crate) cluster: ClusterOptions,
    pub(crate) limits: LimitOptions,
}

/// The options under `[limits]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct LimitOptions {
    /// How long requests wait while the node lacks a lease, a leader or its disk. Once an outage is longer, they
    /// are refused at once. A client may ask for less. See `docs/availability.md`.
    pub(crate) outage_wait_ms: u64,
    /// How long the node's grants should last without a quorum, for keys with `without_quorum = "grant_only"`.
    /// 0 keeps no reserve. See `docs/quotas.md#standing-reserves`.
    pub(crate) grant_reserve_ms: u64,
}

impl Default for LimitOptions {
    fn default() -> Self {
        Self { outage_wait_ms: Span::of(Limits::OUTAGE_WAIT).millis(), grant_reserve_ms: 60_000 }
    }
}

/// The options under `[cluster]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct ClusterOptions {
    /// Whether leadership moves to this node while it is a healthy voter. Set it on all nodes of the region
    /// that should lead. See `docs/cluster.md#which-voter-leads`.
    pub(crate) preferred_leader: bool,
}

impl NodeOptions {
    /// Removes the options from a configuration, and returns them unvalidated, under the same paths.
    pub(crate) fn take(config: &mut Value) -> Value {
        let tables = properties(&SCHEMA).filter_map(|(table, schema)| {
            let written = config.get_mut(table)?.as_object_mut()?;
            let taken: Map<String, Value> =
                properties(schema).filter_map(|(name, _)| written.remove_entry(name)).collect();
            Some((table.clone(), Value::Object(taken)))
        });
        Value::Object(tables.collect())
    }
}

/// Returns a function for `#[schemars(transform)]` that adds the options of `table` to its schema.
pub(crate) fn add_node_options(table: &'static str) -> impl FnMut(&mut Schema) {
    move |schema: &mut Schema| {
        let Some(own) = schema.get_mut("properties").and_then(Value::as_object_mut) else { return };
        own.extend(properties(&SCHEMA["properties"][table]).map(|(name, it)| (name.clone(), it.clone())));
    }
}

fn properties(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    schema["properties"].as_object().into_iter().flatten()
}
