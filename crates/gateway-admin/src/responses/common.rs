//! The parts that the responses of several resources share.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The change of one object, without secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AppliedChange {
    /// What is done, such as `update`.
    pub action: String,
    /// The object, such as `team search`.
    pub object: String,
    /// The changed fields before.
    pub before: Value,
    /// The changed fields afterwards.
    pub after: Value,
}

/// A page of a list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "{T}List")]
pub struct List<T> {
    pub items: Vec<T>,
    /// It is absent from a list without parameters, and `null` on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<Option<String>>,
}

impl<T> Default for List<T> {
    fn default() -> Self {
        Self { items: Vec::new(), next_cursor: None }
    }
}

impl<T> List<T> {
    pub(crate) fn map<U>(self, convert: impl FnMut(T) -> U) -> List<U> {
        List { items: self.items.into_iter().map(convert).collect(), next_cursor: self.next_cursor }
    }

    pub(crate) fn filter_map<U>(self, convert: impl FnMut(T) -> Option<U>) -> List<U> {
        List { items: self.items.into_iter().filter_map(convert).collect(), next_cursor: self.next_cursor }
    }
}

responses!(
    pub struct ErrorResponse {
        pub error: ErrorDetails,
    }

    pub struct ErrorDetails {
        pub code: String,
        pub message: String,
        pub next: String,
    }

    /// The revision and the times of a stored object.
    pub struct Versioned {
        pub revision: u64,
        pub created_at: String,
        pub updated_at: String,
    }

    /// How the nodes confirmed a change that withdraws access.
    pub struct Withdrawn {
        /// `acknowledged` if all nodes confirmed, `waited_out` if the leases of the others have expired, or
        /// `may_go_on` if those may still serve a key that works without a quorum.
        pub by: String,
        pub waited_ms: u64,
        pub silent_nodes: Vec<u64>,
    }
);

impl Withdrawn {
    /// Returns whether unreachable nodes may still serve as before.
    #[must_use]
    pub fn may_go_on(&self) -> bool {
        self.by == "may_go_on"
    }
}
