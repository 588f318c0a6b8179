//! The scanner reads any bytes as `serde_json` does, and a provider sees the model and the output limit that the
//! gateway chose, whichever of two duplicates its parser takes.

#![no_main]

use quorate_dialect::chat::{OutputLimitField, Rewrite};
use quorate_dialect::wire::{JsonBody, compare_with_serde_json};
use quorate_dialect::{ClientApi, Dialect, ReasoningKey, TargetModel, UrlParams};
use quorate_domain::Tokens;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;

const MODEL: &str = "chosen";
const LIMIT: u64 = 7;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    compare_with_serde_json(bytes);
    let body = JsonBody::new(bytes.to_vec().into());
    check(&body, ClientApi::OpenAi, Dialect::OpenAi, &["max_tokens", "max_completion_tokens"]);
    check(&body, ClientApi::Anthropic, Dialect::Anthropic, &["max_tokens"]);
    check(&body, ClientApi::Anthropic, Dialect::OpenAi, &["max_tokens", "max_completion_tokens"]);
    check(&body, ClientApi::Responses, Dialect::Anthropic, &["max_tokens"]);
});

fn check(body: &JsonBody, api: ClientApi, dialect: Dialect, limits: &[&str]) {
    let Ok((mut request, native)) = api.decode_json(body, &UrlParams::default()) else { return };
    let decode = |raw: &&RawValue| serde_json::from_str::<String>(raw.get()).expect("a model is a string");
    assert!(values(body.bytes(), &["model"]).iter().map(decode).eq([request.model()]));

    let target = TargetModel { dialect, name: MODEL, ..TargetModel::default() };
    let output_limit = Some((OutputLimitField::MaxTokens, Tokens::new(LIMIT)));
    request.set_target(&target, native.as_ref());
    let changes = Rewrite { model: Some(MODEL), output_limit, include_usage: true };
    let Ok(sent) = request.prepare(&target, native.as_ref(), &changes, ReasoningKey::default) else { return };
    assert!(values(&sent.body.body, &["model"]).iter().map(decode).eq([MODEL]));
    let stated = values(&sent.body.body, limits);
    let stated: Vec<u64> =
        stated.iter().filter_map(|raw| serde_json::from_str(raw.get()).expect("a number")).collect();
    assert!(!stated.is_empty() && stated.iter().all(|limit| *limit <= LIMIT), "{stated:?}");
}

/// Returns every value of these top-level fields, duplicates included.
fn values<'a>(json: &'a [u8], names: &[&str]) -> Vec<&'a RawValue> {
    struct Fields<'n>(&'n [&'n str]);

    impl<'a> Visitor<'a> for Fields<'_> {
        type Value = Vec<&'a RawValue>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("an object")
        }

        fn visit_map<M: MapAccess<'a>>(self, mut map: M) -> Result<Self::Value, M::Error> {
            let mut found = Vec::new();
            while let Some((name, value)) = map.next_entry::<&RawValue, _>()? {
                let name = serde_json::from_str::<String>(name.get()).unwrap_or_default();
                found.extend(self.0.contains(&name.as_str()).then_some::<&RawValue>(value));
            }
            Ok(found)
        }
    }

    serde_json::Deserializer::from_slice(json)
        .deserialize_map(Fields(names))
        .expect("an accepted body is an object")
}
