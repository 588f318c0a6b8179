//! Reads the citations in a candidate's `groundingMetadata` and `citationMetadata`.
//!
//! Google counts a span in bytes. In a stream, spans and the indexes of sources run across all events.

use crate::chat::response::citation::{Citation, CitationList, keep_text};
use crate::wire::json_scan::borrowed_value::Node;
use quorate_raw_json::RawValue;

/// The text and the sources of a response so far.
#[derive(Debug, Default)]
pub(super) struct Grounding {
    text: String,
    sources: CitationList,
    cited: CitationList,
    /// How many of `cited` the client has.
    n_taken: usize,
}

impl Grounding {
    pub(super) fn add_text(&mut self, text: &str) {
        keep_text(&mut self.text, text);
    }

    /// Reads either kind of metadata, after the text that came with it.
    pub(super) fn add_metadata(&mut self, metadata: &RawValue) {
        let list = |name: &'static str| Node::of_text(metadata.get()).all(name).flat_map(Node::items);
        let source = |(index, chunk): (usize, Node<'_>)| {
            let fields = chunk.fields().map(|(_, value)| value).find(|value| value.is_object());
            Citation::of_source(fields.unwrap_or_default()).or_document(&index.to_string(), None)
        };
        let sources: Vec<_> = list("groundingChunks").enumerate().map(source).collect();
        // An event either repeats the earlier sources or continues them.
        let new = sources.strip_prefix(self.sources.as_slice()).unwrap_or(&sources);
        self.sources.extend(new.iter().cloned());
        for support in list("groundingSupports") {
            for index in support.all("groundingChunkIndices").flat_map(Node::items) {
                let source = index.raw().parse().ok().and_then(|at: usize| self.sources.as_slice().get(at));
                if let Some(source) = source.cloned() {
                    self.cite(source, support.get("segment").unwrap_or_default());
                }
            }
        }
        for recited in list("citationSources").chain(list("citations")).filter(|it| it.get("uri").is_some()) {
            self.cite(Citation::of_source(recited), recited);
        }
    }

    fn cite(&mut self, source: Citation, segment: Node<'_>) {
        let mut citation = source.spanning(segment, ["startIndex", "endIndex"]);
        // Offsets count from the start of a part, so the segment's own text is the better guide.
        if let Some(words) = segment.text_at("text").filter(|words| !words.is_empty()) {
            let from = self.text.floor_char_boundary(citation.start_index);
            let found =
                self.text[from..].find(&*words).map(|at| from + at).or_else(|| self.text.rfind(&*words));
            if let Some(start) = found {
                (citation.start_index, citation.end_index) = (start, start + words.len());
            }
        }
        let citation =
            citation.with_offsets(|at| self.text[..self.text.floor_char_boundary(at)].chars().count());
        if !self.cited.as_slice().contains(&citation) {
            self.cited.extend([citation]);
        }
    }

    /// Returns the citations that are new. A source that supports no span is cited without one.
    pub(super) fn take(&mut self) -> impl Iterator<Item = Citation> {
        for source in self.sources.as_slice() {
            if self.cited.as_slice().iter().all(|cited| cited.url != source.url) {
                self.cited.extend([source.clone()]);
            }
        }
        let start = std::mem::replace(&mut self.n_taken, self.cited.as_slice().len());
        self.cited.as_slice()[start..].iter().cloned()
    }
}
