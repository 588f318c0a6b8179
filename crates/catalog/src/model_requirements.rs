//! Checks a model against the capabilities, region and data retention that a request requires.

use crate::{Ability, KeySpec, ModelSpec};
use quorate_domain::Name;
use std::fmt;

/// The requirements that a request's content, its options and its key place on a model.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Needs<'a> {
    /// The required capabilities.
    pub abilities: [Option<Ability>; Ability::ALL.len()],
    /// The regions that the key and the request require, in that order.
    pub regions: [Option<&'a Name>; 2],
    /// Whether the model must retain no request data.
    pub zero_retention: bool,
}

/// A requirement that a model does not meet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lack<'a> {
    /// The model lacks this capability.
    Ability(Ability),
    /// The model is in another region, or has no `region`.
    Region(&'a Name),
    /// The model does not declare `zero_retention`.
    ZeroRetention,
}

impl<'a> Needs<'a> {
    /// Returns the requirements that apply to every request with this key.
    #[must_use]
    pub fn of_key(key: &'a KeySpec) -> Self {
        Self { regions: [key.region.as_ref(), None], zero_retention: key.zero_retention, ..Self::default() }
    }

    /// Returns whether there are no requirements.
    #[must_use]
    pub fn are_none(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the requirements that a model does not meet.
    ///
    /// A model without `takes` is assumed to have every capability. A region or zero retention must be
    /// declared explicitly.
    pub fn lacking_in(&self, model: &ModelSpec) -> impl Iterator<Item = Lack<'a>> {
        let takes = move |ability: &Ability| model.takes.as_ref().is_none_or(|takes| takes.contains(ability));
        let abilities = self.abilities.into_iter().flatten().filter(move |ability| !takes(ability));
        let regions = self.regions.into_iter().flatten();
        let regions = regions.filter(move |region| model.region.as_ref() != Some(*region));
        let retention = (self.zero_retention && !model.zero_retention).then_some(Lack::ZeroRetention);
        abilities.map(Lack::Ability).chain(regions.map(Lack::Region)).chain(retention)
    }

    /// Returns whether the model meets all requirements.
    #[must_use]
    pub fn are_met_by(&self, model: &ModelSpec) -> bool {
        self.lacking_in(model).next().is_none()
    }
}

/// Formats the requirement with the words of a model's configuration.
impl fmt::Display for Lack<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ability(Ability::Tools) => f.write_str("tools"),
            Self::Ability(Ability::Images) => f.write_str("images"),
            Self::Ability(Ability::Audio) => f.write_str("audio"),
            Self::Ability(Ability::Files) => f.write_str("files"),
            Self::Ability(Ability::JsonSchema) => f.write_str("json_schema"),
            Self::Region(name) => write!(f, "region {name}"),
            Self::ZeroRetention => f.write_str("zero_retention"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn lacking(needs: &Needs<'_>, says: Value) -> Vec<String> {
        let mut model = json!({
            "name": "m", "provider": "p", "upstream_model": "m", "context_tokens": 9,
            "price": {"input": "1", "output": "1"},
        });
        let Value::Object(says) = says else { unreachable!("models are objects") };
        says.into_iter().for_each(|(field, value)| model[field] = value);
        let model = serde_json::from_value(model).unwrap();
        needs.lacking_in(&model).map(|lack| lack.to_string()).collect()
    }

    #[test]
    fn a_model_takes_what_it_lists_and_everything_if_it_has_no_list() {
        let abilities = Ability::ALL.map(Some);
        let needs = Needs { abilities, ..Needs::default() };
        assert_eq!(lacking(&needs, json!({})), [""; 0]);
        assert_eq!(lacking(&needs, json!({"takes": ["tools", "json_schema"]})), ["images", "audio", "files"]);
        assert_eq!(
            lacking(&needs, json!({"takes": []})),
            ["tools", "images", "audio", "files", "json_schema"]
        );
        assert_eq!(lacking(&Needs::default(), json!({"takes": []})), [""; 0]);
    }

    #[test]
    fn no_demand_is_met_by_silence() {
        let (eu, us) = ("eu".parse().unwrap(), "us".parse().unwrap());
        let key = KeySpec { region: Some(eu), zero_retention: true, ..KeySpec::default() };
        let needs = Needs::of_key(&key);
        assert_eq!(lacking(&needs, json!({})), ["region eu", "zero_retention"]);
        assert_eq!(lacking(&needs, json!({"region": "us", "zero_retention": false})).len(), 2);
        assert_eq!(lacking(&needs, json!({"region": "eu", "zero_retention": true})), [""; 0]);
        let both = Needs { regions: [key.region.as_ref(), Some(&us)], ..needs };
        assert_eq!(lacking(&both, json!({"region": "eu", "zero_retention": true})), ["region us"]);
        assert!(Needs::of_key(&KeySpec::default()).are_none() && !needs.are_none());
    }
}
