//! The settings that the released specs lack (docs/CONTRIBUTING.md#add-a-catalogue-field).
//!
//! People see them as fields of their object. The catalogue keeps them in a table beside the specs.

use quorate_domain::Subject;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Options by their key, team, organisation or cluster.
pub type OptionTable = BTreeMap<Subject, Options>;

/// The options of a key, a team, an organisation or the cluster. By default, all are unset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The settings that bound the cost of a request whose body does not show it.
    #[serde(skip_serializing_if = "is_default")]
    pub bounds: BoundOptions,
}

/// The options under `bounds`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct BoundOptions {
    /// What searches, code, image tools and documents reserve. With `estimate`, a budget can be exceeded. The
    /// nearest value of key, team, organisation and cluster applies, or else `strict`. Only an admin can
    /// loosen it. See `docs/bounds.md`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<BoundMode>,
}

/// The treatment of work whose cost has no useful bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum BoundMode {
    /// The request reserves its upper bound, and is rejected if it has none.
    #[default]
    Strict,
    /// The request reserves an estimate, and can take a budget past its limit.
    Estimate,
}

impl Options {
    /// Returns whether no option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
