//! Encodes citations as a candidate's `groundingMetadata`.

use crate::chat::response::citation::Citation;
use serde_json::{Value, json};

/// Encodes the citations of a text, which is the part with this index. Returns `None` if there are none.
pub(super) fn encode(cited: &[Citation], text: &str, part_index: usize) -> Option<Value> {
    cited.first()?;
    let (mut chunks, mut supports) = (Vec::new(), Vec::<(_, Vec<usize>)>::new());
    for citation in cited {
        let mut chunk = json!({ "web": { "uri": citation.url, "title": citation.title } });
        if !citation.content.is_empty() {
            chunk["web"]["text"] = citation.content.as_str().into();
        }
        let index = chunks.iter().position(|known| *known == chunk).unwrap_or(chunks.len());
        chunks.extend((index == chunks.len()).then_some(chunk));
        let span = citation.bytes_in(text);
        match supports.iter_mut().find(|(known, _)| *known == span) {
            Some((_, indexes)) => indexes.push(index),
            None if span.is_empty() => {}
            None => supports.push((span, vec![index])),
        }
    }
    let supports = supports.into_iter().map(|(span, indexes)| {
        let (start, end, text) = (span.start, span.end, &text[span]);
        let segment = json!({ "partIndex": part_index, "startIndex": start, "endIndex": end, "text": text });
        json!({ "segment": segment, "groundingChunkIndices": indexes })
    });
    Some(json!({ "groundingChunks": chunks, "groundingSupports": supports.collect::<Value>() }))
}
