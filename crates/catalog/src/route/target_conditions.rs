//! Conditions that limit a target to requests with certain tags, headers or body fields.

use crate::{FieldPath, PublicHeader, Text};
use quorate_domain::Name;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The allowed values for each of some headers or body fields. An empty set of conditions matches every
/// request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "BTreeMap<K, BTreeSet<Text>>", into = "BTreeMap<K, BTreeSet<Text>>")]
pub struct Conditions<K: Ord + Clone>(BTreeMap<K, BTreeSet<Text>>);

/// The limits on conditions and on values for each. Every request may have to be compared with all of them.
const CONDITIONS_MAX: usize = 8;
const VALUES_MAX: usize = 32;

/// The error for invalid conditions.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConditionsError {
    /// There are too many conditions.
    #[error("{0} conditions; at most {CONDITIONS_MAX} are allowed")]
    TooMany(usize),
    /// A condition has no values and could never match, or has so many that matching would be slow.
    #[error("a condition with {0} values: use 1 to {VALUES_MAX}")]
    Values(usize),
}

/// The attributes of a request that a target's conditions test.
pub trait RequestAttributes {
    /// Returns whether the request has the tag.
    fn bears(&self, tag: &Name) -> bool;

    /// Returns the value of a header that occurs exactly once.
    fn header(&self, name: &PublicHeader) -> Option<&str>;

    /// Returns a string, number or boolean field of the body as text.
    fn field(&self, path: &FieldPath) -> Option<Cow<'_, str>>;
}

impl<K: Ord + Clone> Conditions<K> {
    /// Returns whether a request meets all conditions. `value_of` returns the request's value for a header or
    /// field.
    pub fn are_met<V: AsRef<str>>(&self, value_of: impl Fn(&K) -> Option<V>) -> bool {
        self.0.iter().all(|(key, values)| value_of(key).is_some_and(|value| values.contains(value.as_ref())))
    }
}

impl<K: Ord + Clone> Default for Conditions<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord + Clone> TryFrom<BTreeMap<K, BTreeSet<Text>>> for Conditions<K> {
    type Error = ConditionsError;

    fn try_from(conditions: BTreeMap<K, BTreeSet<Text>>) -> Result<Self, ConditionsError> {
        if conditions.len() > CONDITIONS_MAX {
            return Err(ConditionsError::TooMany(conditions.len()));
        }
        match conditions.values().map(BTreeSet::len).find(|count| !(1..=VALUES_MAX).contains(count)) {
            Some(count) => Err(ConditionsError::Values(count)),
            None => Ok(Self(conditions)),
        }
    }
}

impl<K: Ord + Clone> From<Conditions<K>> for BTreeMap<K, BTreeSet<Text>> {
    fn from(conditions: Conditions<K>) -> Self {
        conditions.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Target;
    use serde_json::{Value, json};

    /// A request with the tag `eu`, the header `x-plan: gold` and the body field `metadata.team`.
    struct Request;

    impl RequestAttributes for Request {
        fn bears(&self, tag: &Name) -> bool {
            tag.as_str() == "eu"
        }

        fn header(&self, name: &PublicHeader) -> Option<&str> {
            (name.as_str() == "x-plan").then_some("gold")
        }

        fn field(&self, path: &FieldPath) -> Option<Cow<'_, str>> {
            path.names().eq(["metadata", "team"]).then_some("search".into())
        }
    }

    fn target(mut conditions: Value) -> Result<Target, String> {
        conditions["model"] = json!("m");
        serde_json::from_value(conditions).map_err(|error| error.to_string())
    }

    #[test]
    fn a_target_is_for_requests_that_meet_all_of_its_conditions_by_one_value_each() {
        for (conditions, is_for) in [
            (json!({}), true),
            (json!({"tags": ["us", "eu"]}), true),
            (json!({"tags": ["us"]}), false),
            (json!({"headers": {"X-Plan": ["silver", "gold"]}}), true),
            (json!({"headers": {"x-plan": ["Gold"]}}), false),
            (json!({"headers": {"x-other": ["gold"]}}), false),
            (json!({"fields": {"metadata.team": ["search"]}, "headers": {"x-plan": ["gold"]}}), true),
            (json!({"fields": {"metadata.team": ["search"]}, "tags": ["us"]}), false),
            (json!({"fields": {"metadata.team": ["search"], "user": ["ann"]}}), false),
        ] {
            assert_eq!(target(conditions.clone()).unwrap().is_for(&Request), is_for, "{conditions}");
        }
    }

    #[test]
    fn the_numbers_of_conditions_and_values_are_limited() {
        let headers = |n_headers: usize, n_values: usize| {
            let values: Vec<_> = (0..n_values).map(|number| number.to_string()).collect();
            let conditions = (0..n_headers).map(|number| (format!("x-{number}"), json!(values)));
            target(json!({"headers": conditions.collect::<serde_json::Map<_, _>>()})).map(drop)
        };
        assert_eq!(headers(8, 32), Ok(()));
        assert_eq!(headers(9, 1).unwrap_err(), "9 conditions; at most 8 are allowed");
        assert_eq!(headers(1, 33).unwrap_err(), "a condition with 33 values: use 1 to 32");
        assert_eq!(headers(1, 0).unwrap_err(), "a condition with 0 values: use 1 to 32");
    }
}
