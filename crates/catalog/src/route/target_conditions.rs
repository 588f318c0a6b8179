//! Which requests a target is for: by their tags, their headers and the fields of their bodies.

use crate::{FieldPath, PublicHeader, Text};
use quorate_domain::Name;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// What requests must say in some places: in each of them one of a few values. Without any, all requests meet them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "BTreeMap<K, BTreeSet<Text>>", into = "BTreeMap<K, BTreeSet<Text>>")]
pub struct Conditions<K: Ord + Clone>(BTreeMap<K, BTreeSet<Text>>);

/// The most places that one target looks at, and the most values for each: every request may have to be compared with all of them.
const CONDITIONS_MAX: usize = 8;
const VALUES_MAX: usize = 32;

/// Why these are no conditions.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ConditionsError {
    /// More than a request is compared with.
    #[error("{0} conditions; at most {CONDITIONS_MAX} are allowed")]
    TooMany(usize),
    /// No request could meet one without values, and too many would take too long.
    #[error("a condition with {0} values: use 1 to {VALUES_MAX}")]
    Values(usize),
}

/// A request as targets see it.
pub trait Described {
    /// Whether it bears the tag.
    fn bears(&self, tag: &Name) -> bool;

    /// What a header says that stands there once.
    fn header(&self, name: &PublicHeader) -> Option<&str>;

    /// The text, number or truth value of a field of its body.
    fn field(&self, path: &FieldPath) -> Option<Cow<'_, str>>;
}

impl<K: Ord + Clone> Conditions<K> {
    /// Whether a request meets all of them that says so in these places.
    pub fn are_met<V: AsRef<str>>(&self, said: impl Fn(&K) -> Option<V>) -> bool {
        self.0.iter().all(|(place, values)| said(place).is_some_and(|value| values.contains(value.as_ref())))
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

    /// With the tag `eu`, the header `x-plan: gold` and `metadata.team` in its body.
    struct Request;

    impl Described for Request {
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
    fn there_are_no_more_than_a_request_is_compared_with() {
        let headers = |n_places: usize, n_values: usize| {
            let values: Vec<_> = (0..n_values).map(|number| number.to_string()).collect();
            let places = (0..n_places).map(|number| (format!("x-{number}"), json!(values)));
            target(json!({"headers": places.collect::<serde_json::Map<_, _>>()})).map(drop)
        };
        assert_eq!(headers(8, 32), Ok(()));
        assert_eq!(headers(9, 1).unwrap_err(), "9 conditions; at most 8 are allowed");
        assert_eq!(headers(1, 33).unwrap_err(), "a condition with 33 values: use 1 to 32");
        assert_eq!(headers(1, 0).unwrap_err(), "a condition with 0 values: use 1 to 32");
    }
}
