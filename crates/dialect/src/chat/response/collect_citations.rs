//! Collects the citations of a chat response or stream, for a client of another API.
//!
//! OpenAI and OpenRouter put them in `annotations`. Perplexity and xAI list their sources beside the choices, and
//! Perplexity's text refers to them by markers such as `[1]`.

use super::citation::{Citation, CitationList, keep_text};
use crate::wire::json_scan::borrowed_value::Node;
use serde_json::value::RawValue;
use std::mem;

/// The most listed sources that are read.
const SOURCES_MAX: usize = 1_000;

/// The text that the client has so far, and the citations that it has not.
#[derive(Debug, Default)]
pub(crate) struct CitationCollector {
    text: String,
    pending: CitationList,
    /// The latest `citations` and `search_results`. Each of Perplexity's chunks repeats them.
    listed: [String; 2],
    /// Whether annotations have replaced the lists.
    ignores_lists: bool,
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
    pub(crate) fn take(&mut self, start: usize, end: usize, rest: Rest) -> Vec<Citation> {
        if self.is_empty() {
            return Vec::new();
        }
        self.cite_listed();
        let n_chars = |at: usize| self.text.get(..at).unwrap_or(&self.text).chars().count();
        let block = n_chars(start)..n_chars(end);
        let taken = self.pending.take_up_to(if rest == Rest::Included { usize::MAX } else { block.end });
        taken.into_iter().map(|citation| citation.relative_to(&block)).collect()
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
