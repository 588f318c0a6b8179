//! A request's provider preferences: the `provider` field of its body, in `OpenRouter`'s format.

use quorate_catalog::{ModelSpec, Strategy};
use quorate_domain::{Name, PicoUsdPerToken};
use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// A request's preferences among providers. They can only filter and order the targets of its route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ProviderPreferences {
    /// The providers to try first, in this order.
    #[serde(deserialize_with = "or_default")]
    order: Vec<Name>,
    /// The only providers that are allowed.
    only: Option<Vec<Name>>,
    /// The providers that are excluded.
    #[serde(deserialize_with = "or_default")]
    ignore: Vec<Name>,
    /// The order of the other targets. It replaces the route's strategy.
    sort: Option<Sort>,
    /// The highest prices that are allowed.
    #[serde(deserialize_with = "or_default")]
    max_price: MaxPrice,
    /// Whether providers outside `order` may be used, or without `order`, any target but the first.
    allow_fallbacks: Option<bool>,
    /// Whether zero data retention is required.
    zdr: Option<bool>,
    /// Whether the provider may collect the request's data.
    data_collection: Option<DataCollection>,
    /// The region that the model must be in.
    region: Option<Name>,
    /// Whether the request refers to an object that a provider stores.
    #[serde(skip)]
    names_kept: bool,
    /// The provider to try first, unless it is excluded.
    #[serde(skip)]
    preferred: Option<Name>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum DataCollection {
    Allow,
    Deny,
}

/// The criterion by which a request sorts its route's targets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Sort {
    /// The cheapest first.
    Price,
    /// The fastest first.
    Latency,
}

impl Sort {
    /// Splits the suffix off `chat:floor` or `chat:nitro`, and returns the name with the order that the
    /// suffix selects. Any other ending belongs to the name, as in `llama3:70b`.
    #[must_use]
    pub fn of_suffix(model: &str) -> Option<(&str, Self)> {
        match model.rsplit_once(':')? {
            (name, "floor") => Some((name, Self::Price)),
            (name, "nitro") => Some((name, Self::Latency)),
            _ => None,
        }
    }
}

/// The price limits, in US dollars per million tokens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct MaxPrice {
    #[serde(deserialize_with = "price")]
    prompt: Option<PicoUsdPerToken>,
    #[serde(deserialize_with = "price")]
    completion: Option<PicoUsdPerToken>,
}

/// The number of targets that a request may try.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breadth {
    /// All targets, one after another.
    All,
    /// Only the first target.
    One,
}

impl ProviderPreferences {
    /// Returns the strategy that replaces the route's, if the request has a sort order.
    #[must_use]
    pub const fn strategy(&self) -> Option<Strategy> {
        match self.sort {
            Some(Sort::Price) => Some(Strategy::Cheapest),
            Some(Sort::Latency) => Some(Strategy::LeastLatency),
            None => None,
        }
    }

    /// Sets the sort order, unless the request already has one.
    pub fn sort_by(&mut self, sort: Sort) {
        self.sort.get_or_insert(sort);
    }

    /// Returns the region that the model must be in, if there is one.
    #[must_use]
    pub const fn region(&self) -> Option<&Name> {
        self.region.as_ref()
    }

    /// Returns whether the request requires zero data retention.
    ///
    /// Denying data collection requires it too. A provider that retains nothing collects nothing, and the
    /// gateway does not know how the others use the data.
    #[must_use]
    pub fn zero_retention(&self) -> bool {
        self.zdr == Some(true) || self.data_collection == Some(DataCollection::Deny)
    }

    /// Restricts the request to the provider that stores an object which it refers to. If `only` excludes
    /// that provider, none remains.
    pub fn pin_to(&mut self, provider: Name) {
        let is_wanted = self.only.as_ref().is_none_or(|only| only.contains(&provider));
        self.only = Some(is_wanted.then_some(provider).into_iter().collect());
        self.names_kept = true;
    }

    /// Ranks this provider before all others, without excluding any.
    pub fn prefer(&mut self, provider: Name) {
        self.preferred = Some(provider);
    }

    /// Returns whether [`Self::pin_to`] has restricted the request to one provider.
    #[must_use]
    pub const fn is_pinned(&self) -> bool {
        self.names_kept
    }

    /// Returns how many targets may be tried.
    #[must_use]
    pub fn breadth(&self) -> Breadth {
        if self.is_closed() && self.order.is_empty() { Breadth::One } else { Breadth::All }
    }

    /// Returns a model's rank, where lower is better, or `None` if the request excludes it.
    #[must_use]
    pub fn rank(&self, model: &ModelSpec) -> Option<usize> {
        let is_in = |list: &[Name]| list.contains(&model.provider);
        let exceeds = |price: PicoUsdPerToken, most: Option<_>| most.is_some_and(|most| price > most);
        let MaxPrice { prompt, completion } = self.max_price;
        let is_out = is_in(&self.ignore)
            || self.only.as_deref().is_some_and(|only| !is_in(only))
            || exceeds(model.price.input, prompt)
            || exceeds(model.price.output, completion);
        let listed = self.order.iter().position(|provider| *provider == model.provider);
        let may_be_unlisted = self.order.is_empty() || !self.is_closed();
        let rank = listed.or_else(|| may_be_unlisted.then_some(self.order.len()));
        rank.filter(|_| !is_out).map(|rank| match &self.preferred {
            None => rank,
            Some(preferred) if *preferred == model.provider => 0,
            Some(_) => rank + 1,
        })
    }

    fn is_closed(&self) -> bool {
        self.allow_fallbacks == Some(false)
    }
}

/// Deserialises `null` as the default value.
fn or_default<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(input: D) -> Result<T, D::Error> {
    Option::deserialize(input).map(Option::unwrap_or_default)
}

/// Deserialises a price from a number or a string.
fn price<'de, D: Deserializer<'de>>(input: D) -> Result<Option<PicoUsdPerToken>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum Written {
        Number(f64),
        Text(String),
    }
    let text = match Option::deserialize(input)? {
        None => return Ok(None),
        Some(Written::Number(number)) => number.to_string(),
        Some(Written::Text(text)) => text,
    };
    PicoUsdPerToken::parse_usd_per_million(&text).map(Some).map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn preferences(input: Value) -> ProviderPreferences {
        serde_json::from_value(input).unwrap()
    }

    /// Returns the ranks of the providers a, b and c, whose models cost one, two and three dollars.
    fn ranks(input: Value) -> [Option<usize>; 3] {
        let preferences = preferences(input);
        [("a", "1"), ("b", "2"), ("c", "3")].map(|(provider, price)| {
            let model = json!({
                "name": "m", "provider": provider, "upstream_model": "m", "context_tokens": 9,
                "price": {"input": price, "output": price},
            });
            preferences.rank(&serde_json::from_value(model).unwrap())
        })
    }

    #[test]
    fn listed_providers_come_first_and_others_only_with_fallbacks() {
        assert_eq!(ranks(json!({})), [Some(0); 3]);
        assert_eq!(ranks(json!({"order": ["c", "a"]})), [Some(1), Some(2), Some(0)]);
        assert_eq!(ranks(json!({"order": ["c", "a"], "allow_fallbacks": false})), [Some(1), None, Some(0)]);
    }

    #[test]
    fn an_excluded_provider_has_no_rank_even_if_it_is_listed() {
        assert_eq!(ranks(json!({"ignore": ["a"], "order": ["a"]})), [None, Some(1), Some(1)]);
        assert_eq!(ranks(json!({"only": ["b"]})), [None, Some(0), None]);
        assert_eq!(ranks(json!({"only": []})), [None; 3]);
        assert_eq!(ranks(json!({"max_price": {"prompt": 2}})), [Some(0), Some(0), None]);
        assert_eq!(ranks(json!({"max_price": {"completion": "1.5", "prompt": null}})), [Some(0), None, None]);
    }

    #[test]
    fn pinning_leaves_only_that_provider_if_it_is_allowed() {
        let only = |input| {
            let mut preferences = preferences(input);
            preferences.pin_to("b".parse().unwrap());
            preferences.only
        };
        assert_eq!(only(json!({})), Some(vec!["b".parse().unwrap()]));
        assert_eq!(only(json!({"only": ["a", "b"]})), Some(vec!["b".parse().unwrap()]));
        assert_eq!(only(json!({"only": ["a"]})), Some(vec![]));
    }

    #[test]
    fn without_fallbacks_and_without_a_list_the_first_is_the_only_one() {
        assert_eq!(preferences(json!({"allow_fallbacks": false})).breadth(), Breadth::One);
        assert_eq!(
            preferences(json!({"allow_fallbacks": false, "order": ["a", "b"]})).breadth(),
            Breadth::All
        );
        assert_eq!(preferences(json!({"order": null, "ignore": null, "sort": null})).breadth(), Breadth::All);
    }

    #[test]
    fn denying_data_collection_requires_zero_retention() {
        let is_wanted = |input| preferences(input).zero_retention();
        assert!(is_wanted(json!({"zdr": true})) && is_wanted(json!({"data_collection": "deny"})));
        assert!(is_wanted(json!({"zdr": true, "data_collection": "allow"})));
        assert!(!is_wanted(json!({"zdr": false, "data_collection": "allow", "region": "eu"})));
    }

    #[test]
    fn an_unsupported_preference_is_rejected() {
        for input in [json!({"quantizations": ["fp8"]}), json!({"sort": "throughput"}), json!({"only": "a"})]
        {
            assert!(serde_json::from_value::<ProviderPreferences>(input.clone()).is_err(), "{input}");
        }
    }
}
