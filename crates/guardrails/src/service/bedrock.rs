//! Bedrock's `ApplyGuardrail`. The gateway masks the matches that Bedrock would anonymize.

use super::split_texts::Limits;
use super::verdict::{Call, Direction, Found, Verdict, label};
use crate::detector::scan::{Input, is_spaced_letter};
use quorate_catalog::GuardrailSpec;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::ops::Range;

/// The lowest quota of any region is 25 units of 1,000 characters in a call.
pub(super) const LIMITS: Limits = Limits { text: 25_000, call: 25_000, overlap: 1_000 };
/// A value with more digits is not a part of a longer word by chance.
const CHANCE_DIGITS_MAX: usize = 4;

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
    // Bedrock may report a value once for each time that it occurs.
    let matches: BTreeSet<_> = filters
        .iter()
        .filter(|filter| filter["action"].as_str().is_some_and(|action| action != "NONE"))
        .map(|filter| (filter["match"].as_str().filter(|_| filter["action"] == "ANONYMIZED"), name(filter)))
        .collect();
    for (value, label) in matches {
        let found = value.filter(|it| !it.is_empty()).map(|it| occurrences(texts, it)).unwrap_or_default();
        blocked.extend(found.is_empty().then(|| label.clone()));
        found.into_iter().for_each(|(index, range)| spans[index].push((range, label.clone())));
    }
    if blocked.is_empty() && spans.iter().any(|spans| !spans.is_empty()) {
        return Some(Verdict(Found::Spans(spans)));
    }
    let reason = response["outputs"][0]["text"].as_str().map(str::to_owned);
    Some(Verdict(Found::Flagged { labels: blocked, reason }))
}

/// Finds a value, for which Bedrock gives no position: as a whole word, or else anywhere.
fn occurrences(texts: &[String], value: &str) -> Vec<(usize, Range<usize>)> {
    let all = texts.iter().enumerate().flat_map(|(index, text)| {
        text.match_indices(value).map(move |(start, _)| (index, start..start + value.len()))
    });
    if value.bytes().filter(u8::is_ascii_digit).count() > CHANCE_DIGITS_MAX {
        return all.collect();
    }
    let (words, parts): (Vec<_>, Vec<_>) = all.partition(|(index, range)| {
        let text = &texts[*index];
        let before = Input { text, is_end: true, value_start: 0 }.char_before(range.start);
        let is_cut = (value.starts_with(is_spaced_letter) && is_spaced_letter(before))
            || (value.ends_with(is_spaced_letter) && text[range.end..].starts_with(is_spaced_letter));
        !is_cut
    });
    if words.is_empty() { parts } else { words }
}
