//! Collects the citations of a chat response or stream, for a client of another API.
//!
//! OpenAI and OpenRouter put them in `annotations`. Perplexity and xAI list their sources beside the choices, and
//! Perplexity's text refers to them by markers such as `[1]`.

use super::citation::{CITATION_BYTES_MAX, Citation, CitationList, keep_text};
use crate::wire::json_scan::borrowed_value::Node;
use quorate_raw_json::RawValue;
use std::mem;

/// The most listed sources that are read.
const SOURCES_MAX: usize = 1_000;
/// The limit on the spans of one response, whose text some APIs repeat. A character has up to four bytes.
const SPAN_CHARS_MAX: usize = CITATION_BYTES_MAX / 4;

/// The text that the client has so far, and the citations that it has not.
#[derive(Debug, Default)]
pub(crate) struct CitationCollector {
    text: String,
    pending: CitationList,
    /// The latest `citations` and `search_results`. Each of Perplexity's chunks repeats them.
    listed: [String; 2],
    /// Whether annotations have replaced the lists.
    ignores_lists: bool,
    /// The total length of the spans that were taken.
    n_span_chars: usize,
    /// The offset that was last converted, in bytes and in characters.
    cursor: (usize, usize),
}

impl CitationCollector {
    /// Returns the citations of a buffered response.
    pub(crate) fn all_of(
        text: &str,
        annotations: Option<&RawValue>,
        lists: [Option<&RawValue>; 2],
    ) -> Vec<Citation> {
        let mut collector = Self::default();
        collector.add_annotations(annotations);
        collector.set_lists(lists);
        if collector.is_empty() {
            return Vec::new();
        }
        collector.add_text(text);
        collector.take(0, text.len(), Rest::Included)
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pending.is_empty() && self.listed.iter().all(String::is_empty)
    }

    pub(crate) fn add_text(&mut self, text: &str) {
        keep_text(&mut self.text, text);
    }

    pub(crate) fn add_annotations(&mut self, annotations: Option<&RawValue>) {
        if let Some(annotations) = annotations {
            self.pending.extend(Node::of_text(annotations.get()).items().filter_map(Citation::of_annotation));
            self.ignores_lists |= !self.pending.is_empty();
        }
    }

    /// Records a response's or a chunk's `citations` and `search_results`.
    pub(crate) fn set_lists(&mut self, lists: [Option<&RawValue>; 2]) {
        for (kept, list) in self.listed.iter_mut().zip(lists) {
            if let Some(list) = list.filter(|list| list.get() != "[]") {
                list.get().clone_into(kept);
            }
        }
    }

    /// Removes the citations of the block between two byte offsets of the text. Their spans are relative to it.
    /// Beyond [`SPAN_CHARS_MAX`], a citation keeps its source and gets an empty span.
    pub(crate) fn take(&mut self, start: usize, end: usize, rest: Rest) -> Vec<Citation> {
        if self.is_empty() {
            return Vec::new();
        }
        self.cite_listed();
        let block = self.chars_before(start)..self.chars_before(end);
        let taken = self.pending.take_up_to(if rest == Rest::Included { usize::MAX } else { block.end });
        let place = |citation: Citation| {
            let citation = citation.relative_to(&block);
            self.n_span_chars += citation.end_index.saturating_sub(citation.start_index);
            if self.n_span_chars > SPAN_CHARS_MAX { citation.with_offsets(|_| 0) } else { citation }
        };
        taken.into_iter().map(place).collect()
    }

    /// Checks whether a citation that is not taken yet ends by this byte offset.
    pub(crate) fn has_any_up_to(&mut self, end: usize) -> bool {
        if self.is_empty() {
            return false;
        }
        self.cite_listed();
        let end = self.chars_before(end);
        self.pending.as_slice().iter().any(|citation| citation.end_index <= end)
    }

    /// Converts a byte offset to characters. It counts from the previous offset, so consecutive blocks take one pass.
    fn chars_before(&mut self, at: usize) -> usize {
        let at = if self.text.is_char_boundary(at) { at } else { self.text.len() };
        let (from, n_chars) = self.cursor;
        let n_between = self.text[from.min(at)..from.max(at)].chars().count();
        self.cursor = (at, if at < from { n_chars - n_between } else { n_chars + n_between });
        self.cursor.1
    }

    /// Cites each listed source at its markers, or else without a span.
    fn cite_listed(&mut self) {
        let read = |list: String| -> Vec<_> {
            Node::of_text(&list).items().take(SOURCES_MAX).map(Citation::of_source).collect()
        };
        let [addresses, results] = mem::take(&mut self.listed).map(read);
        let sources = if addresses.is_empty() { &results } else { &addresses };
        if self.ignores_lists || sources.is_empty() {
            return;
        }
        self.ignores_lists = true;
        for (index, source) in sources.iter().enumerate().filter(|(_, source)| !source.url.is_empty()) {
            let source = results.iter().find(|result| result.url == source.url).unwrap_or(source);
            let marker = format!("[{}]", index + 1);
            let starts = self.text.match_indices(&marker).map(|(at, _)| self.text[..at].chars().count());
            let marked = starts.map(|start_index| Citation {
                start_index,
                end_index: start_index + marker.len(),
                ..source.clone()
            });
            self.pending.extend(marked.chain((!self.text.contains(&marker)).then(|| source.clone())));
        }
    }
}

/// What happens to the citations that end after a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rest {
    /// They wait for more text.
    Kept,
    /// No text follows, so they belong to the block.
    Included,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ending_at(end_index: usize) -> Citation {
        Citation { end_index, ..Citation::default() }
    }

    #[test]
    fn spans_are_limited_across_a_response() {
        let (mut collector, len) = (CitationCollector::default(), SPAN_CHARS_MAX / 2);
        collector.add_text(&"a".repeat(len));
        for expected in [len, len, 0] {
            collector.pending.extend([ending_at(len)]);
            assert_eq!(collector.take(0, len, Rest::Kept), [ending_at(expected)]);
        }
    }

    #[test]
    fn only_a_late_citation_concerns_earlier_blocks() {
        let mut collector = CitationCollector::default();
        collector.add_text("ééé");
        collector.pending.extend([ending_at(99)]);
        assert!(!collector.has_any_up_to(6));
        collector.pending.extend([ending_at(2)]);
        assert!(!collector.has_any_up_to(2));
        assert!(collector.has_any_up_to(4));
        assert_eq!(collector.take(0, 4, Rest::Kept), [ending_at(2)]);
        assert!(!collector.has_any_up_to(6));
    }
}
