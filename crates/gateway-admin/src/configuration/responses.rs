//! The responses about configuration files.

use crate::responses::{AppliedChange, Withdrawn};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The result of an apply.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Applied {
    /// The revision of the catalogue afterwards.
    pub revision: u64,
    /// The changes that were made, or that a dry run would make.
    pub changes: Vec<AppliedChange>,
    /// What the file's author should know.
    pub warnings: Vec<String>,
    /// Where other writers have departed from the file.
    #[serde(default)]
    pub drift: Vec<Drift>,
    /// How the nodes confirmed stopped keys and new limits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub withdrawn: Option<Withdrawn>,
}

/// A difference between a file and an object that is no edit of the object's fields in that file.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Drift {
    /// How they differ.
    pub kind: DriftKind,
    /// The object, such as `team search`.
    pub object: String,
    /// The fields concerned, such as `timeouts.idle_ms`.
    pub fields: Vec<String>,
}

/// The cause and the treatment of a [`Drift`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DriftKind {
    /// Fields of the file were changed elsewhere, and the file sets them back.
    Overwritten,
    /// The object was deleted elsewhere, and the file creates it again.
    Deleted,
    /// Fields that the file never set have values from elsewhere, which stay.
    Kept,
    /// The file no longer lists the object, which stays.
    Dropped,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct ManagedFields {
    pub(super) files: Vec<ManagingFile>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct ManagingFile {
    pub(super) source: String,
    pub(super) fields: Vec<String>,
}

/// The differences between the nodes' files and the cluster.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct FileDifferences {
    /// The nodes whose files differ.
    pub nodes: Vec<NodeDifferences>,
    /// The nodes that did not respond, or run an older release.
    pub silent_nodes: Vec<u64>,
}

/// The differences between one node's file and the cluster.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeDifferences {
    /// The node's id.
    pub node: u64,
    /// The path of its file.
    pub file: String,
    /// A sentence for each difference.
    pub differences: Vec<String>,
}

impl Drift {
    /// Returns what to tell after the file has been applied, if anything.
    pub(super) fn warning(&self) -> Option<String> {
        let Self { kind, object, fields } = self;
        match kind {
            DriftKind::Overwritten => Some(format!("{object}: the file has overwritten a change from elsewhere: {}", fields.join(", "))),
            DriftKind::Deleted => Some(format!("{object} was deleted elsewhere, and the file has created it again")),
            DriftKind::Dropped => object.strip_prefix("key ").map(|id| {
                format!("{object} is no longer in the file, but its secret still works; to end it, run `quorate key revoke {id}`")
            }),
            DriftKind::Kept => None,
        }
    }
}

impl From<&quorate_audit::Change> for AppliedChange {
    fn from(change: &quorate_audit::Change) -> Self {
        let [before, after] =
            [&change.before, &change.after].map(|text| serde_json::from_str(text).unwrap_or_default());
        Self { action: change.action.clone(), object: change.object.clone(), before, after }
    }
}
