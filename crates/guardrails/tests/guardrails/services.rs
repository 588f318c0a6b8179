//! The requests and responses of each external service.

use crate::spec;
use quorate_guardrails::Screen;
use quorate_guardrails::service::{self, Caller, Decision, Direction};
use serde_json::{Value, json};

fn decide(mut guardrail: Value, texts: &[&str], response: &Value) -> Option<Decision> {
    guardrail["provider"] = json!("p");
    let (spec, texts) = (spec(guardrail), texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>());
    let verdict = service::verdict(&spec, &texts, response.to_string().as_bytes()).ok()?;
    Some(verdict.decide(&spec, &texts, &mut Screen::default()))
}

fn replaced(texts: &[&str]) -> Option<Decision> {
    Some(Decision::Replace(texts.iter().map(|text| (*text).to_owned()).collect()))
}

#[test]
fn presidios_offsets_count_code_points_across_all_texts() {
    let entity = |start, end| json!({"entity_type": "PERSON", "start": start, "end": end, "score": 0.9});
    let (guardrail, texts) =
        (json!({"kind": "presidio", "action": "pseudonymize"}), ["😀 Zoë", "Bo, [EMAIL_1]"]);
    let found = json!([entity(2, 9), entity(12, 17)]);
    assert_eq!(
        decide(guardrail.clone(), &texts, &found),
        replaced(&["😀 [PERSON_1]", "[PERSON_2], [EMAIL_1]"])
    );
    assert_eq!(decide(guardrail.clone(), &texts, &json!([])), Some(Decision::Pass));
    for nonsense in [json!([entity(2, 99)]), json!([entity(3, 3)]), json!({"error": "x"})] {
        assert_eq!(decide(guardrail.clone(), &texts, &nonsense), None);
    }
}

#[test]
fn a_webhook_passes_rewrites_or_blocks() {
    let webhook = |action: &str, response: Value| {
        decide(json!({"kind": "webhook", "action": action}), &["a"], &response)
    };
    let rewritten = json!({"action": "GUARDRAIL_INTERVENED", "texts": ["b"]});
    assert_eq!(webhook("mask", json!({"action": "NONE"})), Some(Decision::Pass));
    assert_eq!(webhook("mask", rewritten.clone()), replaced(&["b"]));
    assert_eq!(webhook("block", rewritten.clone()), Some(Decision::Block(None)));
    assert_eq!(webhook("observe", rewritten), Some(Decision::Pass));
    let blocked = json!({"action": "BLOCKED", "blocked_reason": "no"});
    assert_eq!(webhook("mask", blocked), Some(Decision::Block(Some("no".to_owned()))));
    for nonsense in [json!({}), json!({"action": "OK"}), json!({"action": "NONE", "texts": ["a", "b"]})] {
        assert_eq!(webhook("mask", nonsense), None);
    }
}

#[test]
fn moderation_goes_by_the_chosen_categories_and_scores() {
    let result = json!({"flagged": true, "categories": {"hate": false, "violence": true},
        "category_scores": {"hate": 0.3, "violence": 0.9}});
    let moderate = |mut guardrail: Value, texts: &[&str]| {
        (guardrail["kind"], guardrail["action"]) = (json!("openai_moderation"), json!("block"));
        decide(guardrail, texts, &json!({"results": [result]}))
    };
    assert_eq!(moderate(json!({}), &["a"]), Some(Decision::Block(None)));
    assert_eq!(moderate(json!({"entities": ["hate"]}), &["a"]), Some(Decision::Pass));
    assert_eq!(
        moderate(json!({"entities": ["hate"], "score_min": 0.2}), &["a"]),
        Some(Decision::Block(None))
    );
    assert_eq!(moderate(json!({"entities": ["haet"]}), &["a"]), None);
    assert_eq!(moderate(json!({}), &["a", "b"]), None);
}

#[test]
fn bedrocks_anonymized_matches_are_masked_and_anything_else_blocks() {
    let guardrail = json!({"kind": "bedrock", "provider": "p", "bedrock_id": "arn:aws:guardrail/g", "bedrock_version": "1"});
    let call =
        service::request(&spec(guardrail.clone()), Direction::Output, &["a".to_owned()], &Caller::default());
    assert_eq!(call.clone().unwrap().path, "guardrail/arn%3Aaws%3Aguardrail%2Fg/version/1/apply");
    assert_eq!(call.unwrap().body, json!({"source": "OUTPUT", "content": [{"text": {"text": "a"}}]}));
    let mut response = json!({"action": "GUARDRAIL_INTERVENED", "outputs": [{"text": "Sorry"}], "assessments": [
        {"sensitiveInformationPolicy": {"piiEntities": [{"action": "ANONYMIZED", "match": "Bo", "type": "NAME"}]}},
    ]});
    assert_eq!(decide(guardrail.clone(), &["Hi Bo"], &response), replaced(&["Hi [NAME]"]));
    assert_eq!(decide(guardrail.clone(), &["Bo's", "Book"], &response), replaced(&["[NAME]'s", "Book"]));
    assert_eq!(decide(guardrail.clone(), &["MrBo"], &response), replaced(&["Mr[NAME]"]));
    response["assessments"][0]["sensitiveInformationPolicy"]["piiEntities"][0] =
        json!({"action": "ANONYMIZED", "match": "5550132", "type": "PHONE"});
    assert_eq!(
        decide(guardrail.clone(), &["5550132, 5550132x1"], &response),
        replaced(&["[PHONE], [PHONE]x1"])
    );
    response["assessments"][0]["topicPolicy"] =
        json!({"topics": [{"action": "BLOCKED", "name": "law", "type": "DENY"}]});
    assert_eq!(
        decide(guardrail.clone(), &["5550132"], &response),
        Some(Decision::Block(Some("Sorry".to_owned())))
    );
    assert_eq!(decide(guardrail, &["Hi Bo"], &json!({"message": "throttled"})), None);
}
