//! Presidio's analyzer. The texts of a call are joined, and the gateway masks what it finds.

use super::split_texts::Limits;
use super::verdict::{Call, Found, Verdict, label};
use quorate_catalog::{Fraction, GuardrailSpec};
use serde::Deserialize;
use serde_json::json;

/// spaCy rejects a text of more than a million characters.
pub(super) const LIMITS: Limits = Limits { text: 500_000, call: 500_000, overlap: 1_000 };
const SEPARATOR: &str = "\n\n";
/// Presidio gives this score to a phone number without context, and less to guesses.
const DEFAULT_SCORE_MIN: Fraction = Fraction::percent(40);

/// Offsets count code points.
#[derive(Deserialize)]
struct Entity {
    entity_type: String,
    start: usize,
    end: usize,
}

pub(super) fn request(spec: &GuardrailSpec, texts: &[String]) -> Call {
    let mut body = json!({
        "text": texts.join(SEPARATOR),
        "language": spec.language.as_ref().map_or("en", |language| language.as_str()),
        "score_threshold": spec.score_min.unwrap_or(DEFAULT_SCORE_MIN),
    });
    if !spec.entities.is_empty() {
        body["entities"] =
            spec.entities.iter().map(|entity| entity.as_str().trim().to_ascii_uppercase()).collect();
    }
    Call { path: "analyze".to_owned(), body }
}

pub(super) fn verdict(texts: &[String], body: &[u8]) -> Option<Verdict> {
    let entities: Vec<Entity> = serde_json::from_slice(body).ok()?;
    let joined = texts.join(SEPARATOR);
    let offsets: Vec<_> = joined.char_indices().map(|(offset, _)| offset).chain([joined.len()]).collect();
    let next_start =
        |next: &mut usize, text: &String| Some(std::mem::replace(next, *next + text.len() + SEPARATOR.len()));
    let starts: Vec<_> = texts.iter().scan(0, next_start).collect();
    let mut spans = vec![Vec::new(); texts.len()];
    for Entity { entity_type, start, end } in entities {
        let (start, end) = (*offsets.get(start)?, *offsets.get(end).filter(|_| start < end)?);
        // An entity may run on from one text into the next.
        let first = starts.partition_point(|text_start| *text_start <= start).checked_sub(1)?;
        for index in (first..texts.len()).take_while(|index| starts[*index] < end) {
            let range = start.saturating_sub(starts[index])..(end - starts[index]).min(texts[index].len());
            spans[index].extend((!range.is_empty()).then(|| (range, label(&entity_type))));
        }
    }
    Some(Verdict(Found::Spans(spans)))
}
