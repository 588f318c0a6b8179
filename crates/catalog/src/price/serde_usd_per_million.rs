//! Serialises a token rate: as text in USD per million tokens if the format is human-readable, and otherwise
//! as an integer.

use quorate_domain::PicoUsdPerToken;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

pub(crate) fn serialize<S: Serializer>(price: &PicoUsdPerToken, out: S) -> Result<S::Ok, S::Error> {
    if out.is_human_readable() { price.usd_per_million().serialize(out) } else { price.serialize(out) }
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<PicoUsdPerToken, D::Error> {
    if !input.is_human_readable() {
        return PicoUsdPerToken::deserialize(input);
    }
    let text = String::deserialize(input)?;
    PicoUsdPerToken::parse_usd_per_million(&text).map_err(D::Error::custom)
}

pub(super) mod optional {
    use super::{Deserialize, Deserializer, PicoUsdPerToken, Serialize, Serializer};

    #[derive(Serialize, Deserialize)]
    struct Price(#[serde(with = "super")] PicoUsdPerToken);

    pub(in super::super) fn serialize<S: Serializer>(
        price: &Option<PicoUsdPerToken>,
        out: S,
    ) -> Result<S::Ok, S::Error> {
        price.map(Price).serialize(out)
    }

    pub(in super::super) fn deserialize<'de, D: Deserializer<'de>>(
        input: D,
    ) -> Result<Option<PicoUsdPerToken>, D::Error> {
        Ok(Option::<Price>::deserialize(input)?.map(|Price(price)| price))
    }
}
