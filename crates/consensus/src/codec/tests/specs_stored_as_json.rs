//! The JSON form in which specs are stored once they use a field that V1 lacks.

use super::catalogue_samples;
use super::compare_with_frozen_bytes::Samples;
use crate::codec::{CodecError, Kind, decode, encode};
use quorate_catalog::{
    Change, KeySpec, ModelSpec, OutputLimitParameter, ProviderSpec, RouteSpec, Strategy, stored,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(bound = "T: Serialize + DeserializeOwned + PartialEq")]
struct Json<T>(#[serde(with = "stored::json")] T);

fn specs() -> (ProviderSpec, ModelSpec, RouteSpec, KeySpec) {
    let Change::PutRoute { spec: route, .. } = catalogue_samples::put_route(Strategy::Weighted) else {
        panic!("put_route gives a route")
    };
    (
        catalogue_samples::provider(),
        catalogue_samples::model(OutputLimitParameter::MaxTokens),
        route,
        catalogue_samples::key_spec(),
    )
}

/// Fails if a later field lacks `skip_serializing_if`: the digest of older entries would change.
pub(super) fn check(samples: &mut Samples) {
    let (provider, model, route, key) = specs();
    let all = (Json(provider), Json(model), Json(route), Json(key));
    samples.check("v3_specs_as_json", Kind::State, &all);
    let rules = r#"{"api":"responses","sampling":["top_p"],"thinking":["budget"],"thinks":"always","efforts":["xhigh"],
        "reasoning_history":"rejected","schema_objects":"closed","call_id":{"punctuation":"_","length_max":9}}"#;
    let model = ModelSpec { request_rules: serde_json::from_str(rules).unwrap(), ..specs().1 };
    let route = RouteSpec { auto_cache_marks: true, ..specs().2 };
    samples.check("v3_request_rules", Kind::State, &(Json(model), Json(route)));
    samples.check("v4_parameters_and_priorities", Kind::State, &with_parameters_and_priorities());
    let media_hosts = serde_json::from_str(r#"["*.example.com","files.example:9000"]"#).unwrap();
    let provider = ProviderSpec { media_hosts, ..specs().0 };
    assert_eq!(provider.level(), 4);
    samples.check("v4_media_hosts", Kind::State, &provider);
    let provider = ProviderSpec { background_share: serde_json::from_str("0.3").unwrap(), ..specs().0 };
    let key = KeySpec { class: quorate_catalog::KeyClass::Background, ..specs().3 };
    assert_eq!([provider.level(), key.level()], [4; 2]);
    samples.check("v4_background_class", Kind::State, &(provider, key));
}

fn with_parameters_and_priorities() -> (ModelSpec, RouteSpec, Vec<quorate_domain::Subject>) {
    let route = r#"{"name":"Team Assistant [EU]","targets":[{"model":"small","priority":2}],"retries":3,
        "fall_back_on_any_error":true,"parameters":{"default":{"temperature":0.2},"forced":{"stop":["a"]},
        "drop":["seed"],"drop_unsupported":["*"]}}"#;
    let route: RouteSpec = serde_json::from_str(route).unwrap();
    let model = ModelSpec {
        parameters: route.parameters.clone(),
        cooldown: serde_json::from_str(r#"{"failures_max":3,"pause_ms":5000}"#).unwrap(),
        unlisted: serde_json::from_str(r#"{"input":"1.5","output":"2","context_tokens":9000}"#).unwrap(),
        ..specs().1
    };
    assert_eq!([model.level(), route.level()], [4; 2]);
    (model, route, ["cluster", "key:7/model:Team Assistant [EU]"].map(|it| it.parse().unwrap()).into())
}

#[test]
fn a_spec_is_read_whole_from_its_json_form_with_secrets_and_prices() {
    let (provider, model, route, key) = specs();
    let stored = (("", Json(provider)), ("", Json(model)), ("", Json(route)), (Some(""), Json(key)));
    assert_eq!(decode(Kind::State, &encode(Kind::State, &stored)), Ok(specs()));
}

#[test]
fn specs_without_later_fields_need_level_one() {
    let (provider, model, route, key) = specs();
    assert_eq!([provider.level(), model.level(), route.level(), key.level()], [1; 4]);
}

#[test]
fn a_field_of_a_later_release_is_an_error_and_is_not_ignored() {
    let stored = encode(Kind::State, &(Some(""), r#"{"label":"a","guardrail":"strict"}"#));
    let Err(CodecError::Unreadable { cause, .. }) = decode::<KeySpec>(Kind::State, &stored) else {
        panic!("the field was ignored")
    };
    assert!(cause.contains("unknown field `guardrail`"), "{cause}");
}
