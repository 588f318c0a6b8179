//! Encodes citations for a Messages API client.
//!
//! Claude gives each cited span a block of its own. A translated text stays in one block, because guardrails screen
//! each block alone and would miss a secret that a split divides. The span is in `start_index` and `end_index`.

use crate::chat::response::citation::Citation;
use crate::chat::sealed_reasoning_state::{CITATION_MARK, SPAN_CITATION_MARK};
use crate::providers::anthropic::response::DOCUMENT_PLACES;
use serde_json::{Value, json};

/// Encodes a citation of the block with this text.
pub(super) fn encode(citation: &Citation, text: &str) -> Value {
    let of_document = citation.document().and_then(|(index, (unit, start, end))| {
        let [_, kind, start_field, end_field] = *DOCUMENT_PLACES.iter().find(|[known, ..]| *known == unit)?;
        Some(json!({ "type": kind, "document_index": index, "document_title": citation.title, start_field: start, end_field: end }))
    });
    let of_page =
        || json!({ "type": "web_search_result_location", "url": citation.url, "title": citation.title });
    let mut encoded = of_document.unwrap_or_else(of_page);
    let (cited_text, mark) = match citation.content.as_str() {
        "" => (&text[citation.bytes_in(text)], SPAN_CITATION_MARK),
        content => (content, CITATION_MARK),
    };
    (encoded["cited_text"], encoded["encrypted_index"]) = (cited_text.into(), mark.into());
    (encoded["start_index"], encoded["end_index"]) = (citation.start_index.into(), citation.end_index.into());
    encoded
}
