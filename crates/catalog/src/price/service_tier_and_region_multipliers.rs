//! Multipliers of service tiers and regions. They apply to token rates and unit prices, but not to fees.

use super::{Multiplier, TokenClass};
use quorate_domain::{InferenceRegion, ServiceTier};
use schemars::JsonSchema;
use serde::de::{Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;

/// The multiplier assumed for priority and for unknown tiers. Published ones reach 2.5.
const PRIORITY_ASSUMED: Multiplier = Multiplier::times(3);
/// The multiplier assumed for the fast tiers, which is the highest published one.
const FAST_ASSUMED: Multiplier = Multiplier::times(6);

/// The price of a service tier, relative to the ordinary one.
///
/// Written as `"0.5"`, or as `{ times = "0.5", cached_times = "1" }` if cache reads differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServiceTierPrice {
    /// The multiplier.
    pub times: Multiplier,
    /// The multiplier of tokens read from the cache. Default: `times`.
    pub cached_times: Option<Multiplier>,
}

impl ServiceTierPrice {
    pub(super) const ORDINARY: Self = Self { times: Multiplier::ONE, cached_times: None };

    #[inline]
    pub(super) fn of(self, class: TokenClass) -> Multiplier {
        self.cached_times.filter(|_| class.is_cache_read()).unwrap_or(self.times)
    }

    /// Takes the higher multiplier for each class.
    pub(super) fn max(self, other: Self) -> Self {
        let cached = self.of(TokenClass::CachedInput).max(other.of(TokenClass::CachedInput));
        Self { times: self.times.max(other.times), cached_times: Some(cached) }
    }
}

impl From<Multiplier> for ServiceTierPrice {
    fn from(times: Multiplier) -> Self {
        Self { times, cached_times: None }
    }
}

impl JsonSchema for ServiceTierPrice {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "ServiceTierPrice".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        let text = serde_json::json!({ "type": "string" });
        schemars::json_schema!({ "type": ["string", "object"], "properties": { "times": text, "cached_times": text } })
    }
}

impl Serialize for ServiceTierPrice {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self.cached_times {
            Some(cached) => out.collect_map([("times", self.times), ("cached_times", cached)]),
            None => self.times.serialize(out),
        }
    }
}

impl<'de> Deserialize<'de> for ServiceTierPrice {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        struct TextOrTable;
        impl<'de> Visitor<'de> for TextOrTable {
            type Value = ServiceTierPrice;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a multiplier in quotes, such as \"0.5\", or a table with `times`")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
                text.parse::<Multiplier>().map(Into::into).map_err(E::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
                let (mut times, mut cached_times) = (None, None);
                while let Some(field) = map.next_key::<String>()? {
                    match field.as_str() {
                        "times" => times = Some(map.next_value()?),
                        "cached_times" => cached_times = map.next_value()?,
                        _ => {
                            return Err(Error::custom(format!("`{field}` is not `times` or `cached_times`")));
                        }
                    }
                }
                Ok(ServiceTierPrice {
                    times: times.ok_or_else(|| Error::missing_field("times"))?,
                    cached_times,
                })
            }
        }
        input.deserialize_any(TextOrTable)
    }
}

/// The prices of a model's service tiers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ServiceTierPrices {
    /// The price multiplier for batches. If it is unknown, 1 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub batch: Option<ServiceTierPrice>,
    /// The price multiplier for the flex tier. If it is unknown, 1 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub flex: Option<ServiceTierPrice>,
    /// The price multiplier for the priority tier. If it is unknown, 3 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<ServiceTierPrice>,
    /// The price multiplier for the fast tier. If it is unknown, 6 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fast: Option<ServiceTierPrice>,
    /// The price multiplier for the ultrafast tier. If it is unknown, 6 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ultrafast: Option<ServiceTierPrice>,
}

impl ServiceTierPrices {
    /// Returns the price of a tier if it is known.
    #[must_use]
    pub const fn stated(&self, tier: ServiceTier) -> Option<ServiceTierPrice> {
        match tier {
            ServiceTier::Ordinary => Some(ServiceTierPrice::ORDINARY),
            ServiceTier::Batch => self.batch,
            ServiceTier::Flex => self.flex,
            ServiceTier::Priority => self.priority,
            ServiceTier::Fast => self.fast,
            ServiceTier::Ultrafast => self.ultrafast,
            ServiceTier::Other => None,
        }
    }

    /// Returns a conservative price for a tier whose price is not known.
    pub(super) fn assumed(&self, tier: ServiceTier) -> ServiceTierPrice {
        match tier {
            ServiceTier::Ordinary | ServiceTier::Batch | ServiceTier::Flex => ServiceTierPrice::ORDINARY,
            ServiceTier::Priority => PRIORITY_ASSUMED.into(),
            ServiceTier::Fast | ServiceTier::Ultrafast => FAST_ASSUMED.into(),
            ServiceTier::Other => [self.priority, self.fast, self.ultrafast]
                .into_iter()
                .flatten()
                .fold(PRIORITY_ASSUMED.into(), ServiceTierPrice::max),
        }
    }
}

/// The multipliers of a model's regions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RegionPrices {
    /// The price multiplier for a response that names the United States as its region. If it is unknown, at
    /// least 1.1 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub us: Option<Multiplier>,
    /// The price multiplier for a response that names the European Union as its region. If it is unknown, at
    /// least 1.1 is assumed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub eu: Option<Multiplier>,
    /// The price multiplier for a response that names no region. Use it for the surcharge of a regional
    /// address. The default is 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<Multiplier>,
}

impl RegionPrices {
    /// Returns the multiplier of a region if it is known.
    #[must_use]
    pub fn stated(&self, region: InferenceRegion) -> Option<Multiplier> {
        match region {
            InferenceRegion::Global => Some(self.endpoint.unwrap_or(Multiplier::ONE)),
            InferenceRegion::Us => self.us,
            InferenceRegion::Eu => self.eu,
            InferenceRegion::Other => None,
        }
    }

    /// Returns the highest known multiplier.
    pub(super) fn highest(&self) -> Multiplier {
        [self.us, self.eu].into_iter().flatten().fold(self.endpoint.unwrap_or(Multiplier::ONE), Ord::max)
    }

    /// Returns a conservative multiplier for a region whose price is not known. Vendors publish 1.1.
    pub(super) fn assumed(&self) -> Multiplier {
        Multiplier::ratio(11, 10).into_iter().fold(self.highest(), Ord::max)
    }
}
