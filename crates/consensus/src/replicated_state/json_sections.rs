//! The sections of a snapshot that hold JSON.

use quorate_catalog::internal::{AgentLogins, ErasureTable, FileState, ObjectOptions, Options, PriceTable};
use quorate_catalog::{McpTables, ObjectId, Receiver, TenancyTables};
use quorate_domain::{Name, Subject};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The tables of level 4 as JSON, so that they can gain fields.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredTenancy(#[serde(with = "quorate_catalog::stored::json")] pub(super) TenancyTables);

/// The alert receivers, also as JSON.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredReceivers(
    #[serde(with = "quorate_catalog::stored::json")] pub(super) BTreeMap<Name, Arc<Receiver>>,
);

/// The MCP servers with their pins and grants, also as JSON.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredMcp(#[serde(with = "quorate_catalog::stored::json")] pub(super) McpTables);

/// The options of keys, tenants and the cluster, also as JSON.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredOptions(
    #[serde(with = "quorate_catalog::stored::json")] pub(super) Vec<(Subject, Options)>,
);

/// The options of other objects, also as JSON.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredServices(
    #[serde(with = "quorate_catalog::stored::json")] pub(super) Vec<(ObjectId, ObjectOptions)>,
);

/// What the cluster remembers of configuration files, also as JSON.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredFiles(#[serde(with = "quorate_catalog::stored::json")] pub(super) FileState);

/// The loaded entries of the model catalogue, also as JSON.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct StoredPrices(#[serde(with = "quorate_catalog::stored::json")] pub(super) Arc<PriceTable>);

/// The erasures, also as JSON.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredErasures(#[serde(with = "quorate_catalog::stored::json")] pub(crate) ErasureTable);

/// The logins of agents, also as JSON.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct StoredAgentLogins(#[serde(with = "quorate_catalog::stored::json")] pub(crate) AgentLogins);

/// A table of what routes have learned, also as JSON.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "T: Serialize + DeserializeOwned + PartialEq")]
pub(crate) struct StoredLearning<T>(Vec<StoredRouteLearning<T>>);

/// The name is outside the JSON, which would refuse the spaces that a route's name may have.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "T: Serialize + DeserializeOwned + PartialEq")]
struct StoredRouteLearning<T>(Name, #[serde(with = "quorate_catalog::stored::json")] Arc<T>);

impl<T> StoredLearning<T> {
    pub(crate) fn of(table: &BTreeMap<Name, Arc<T>>) -> Self {
        Self(table.iter().map(|(name, state)| StoredRouteLearning(name.clone(), Arc::clone(state))).collect())
    }

    pub(super) fn into_table(self) -> BTreeMap<Name, Arc<T>> {
        self.0.into_iter().map(|StoredRouteLearning(name, state)| (name, state)).collect()
    }
}
