//! Bedrock's `ApplyGuardrail`. The gateway masks the matches that Bedrock would anonymize.

use super::verdict::{Call, Direction, Found, Verdict, label};
use quorate_catalog::GuardrailSpec;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(super) fn request(spec: &GuardrailSpec, direction: Direction, texts: &[String]) -> Option<Call> {
    // An ARN is one segment of the path.
    let segment = |name: &quorate_domain::Name| name.as_str().replace(':', "%3A").replace('/', "%2F");
    let (id, version) = (segment(spec.bedrock_id.as_ref()?), segment(spec.bedrock_version.as_ref()?));
    let content: Vec<_> = texts.iter().map(|text| json!({ "text": { "text": text } })).collect();
    let body = json!({ "source": direction.name().to_ascii_uppercase(), "content": content });
    Some(Call { path: format!("guardrail/{id}/version/{version}/apply"), body })
}

pub(super) fn verdict(texts: &[String], body: &[u8]) -> Option<Verdict> {
    let response: Value = serde_json::from_slice(body).ok()?;
    match response["action"].as_str()? {
        "NONE" => return Some(Verdict(Found::Nothing)),
        "GUARDRAIL_INTERVENED" => {}
        _ => return None,
    }
    // Each assessment has policies, each of which has lists of filters.
    let children = |value: &'_ Value| {
        value.as_object().into_iter().flat_map(|it| it.values().cloned()).collect::<Vec<_>>()
    };
    let lists =
        response["assessments"].as_array()?.iter().flat_map(children).flat_map(|policy| children(&policy));
    let filters: Vec<_> = lists.flat_map(|list| list.as_array().cloned().unwrap_or_default()).collect();
    let name = |filter: &Value| label(filter["name"].as_str().or(filter["type"].as_str()).unwrap_or("WORD"));
    let (mut blocked, mut spans) = (BTreeSet::new(), vec![Vec::new(); texts.len()]);
    for filter in
        filters.iter().filter(|filter| filter["action"].as_str().is_some_and(|action| action != "NONE"))
    {
        let value = filter["match"].as_str().filter(|it| filter["action"] == "ANONYMIZED" && !it.is_empty());
        let Some(value) = value.filter(|value| texts.iter().any(|text| text.contains(value))) else {
            blocked.insert(name(filter));
            continue;
        };
        for (text, spans) in texts.iter().zip(&mut spans) {
            spans.extend(
                text.match_indices(value).map(|(start, _)| (start..start + value.len(), name(filter))),
            );
        }
    }
    if blocked.is_empty() && spans.iter().any(|spans| !spans.is_empty()) {
        return Some(Verdict(Found::Spans(spans)));
    }
    let reason = response["outputs"][0]["text"].as_str().map(str::to_owned);
    Some(Verdict(Found::Flagged { labels: blocked, reason }))
}
