//! A source that a response cites. The internal format holds it as OpenAI's `url_citation` annotation.
//!
//! Chat SDKs accept no other type, so a source without an address gets a URI such as `document:0#page=1,2`.

use crate::wire::json_scan::borrowed_value::Node;
use serde::Serialize;
use std::borrow::Cow;
use std::mem;
use std::ops::Range;

/// The limit on the citations of one response, far above that of any real one.
pub(super) const CITATION_BYTES_MAX: usize = 4 << 20;

/// A source, and the span of the response's text that it supports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Citation {
    pub(crate) url: String,
    pub(crate) title: String,
    /// The span's start, in Unicode code points. An empty span stands for the response as a whole.
    pub(crate) start_index: usize,
    pub(crate) end_index: usize,
    /// The source's own words, in the field that OpenRouter introduced.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(crate) content: String,
}

impl Citation {
    /// Reads an object that describes a source, in any vendor's field names. The span is empty.
    pub(crate) fn of_source(source: Node<'_>) -> Self {
        let first = |names: &[&str]| {
            names.iter().find_map(|name| source.text_at(name)).map(Cow::into_owned).unwrap_or_default()
        };
        Self {
            url: source_uri(source.text().map_or_else(|| first(&["url", "uri"]), Cow::into_owned)),
            title: first(&["title", "document_title", "filename", "domain"]),
            content: first(&["content", "cited_text", "snippet", "text"]),
            ..Self::default()
        }
    }

    /// Reads an annotation of chat completions or of the Responses API, if it cites something.
    pub(crate) fn of_annotation(annotation: Node<'_>) -> Option<Self> {
        let fields = annotation.get("url_citation").unwrap_or(annotation);
        let citation = Self::of_source(fields).spanning(fields, ["start_index", "end_index"]);
        // A file's id belongs to the gateway's account, so only its name is passed on.
        let is_file = fields.get("filename").is_some();
        let name = citation.title.clone();
        (is_file || !citation.url.is_empty()).then(|| citation.or_document(&name, None))
    }

    /// Takes the span from two fields of `owner`.
    pub(crate) fn spanning(self, owner: Node<'_>, fields: [&str; 2]) -> Self {
        let [start_index, end] =
            fields.map(|name| owner.get(name).and_then(|it| it.raw().parse::<usize>().ok()).unwrap_or(0));
        Self { start_index, end_index: end.max(start_index), ..self }
    }

    /// Makes the span cover the whole block in which the citation is [placed](Self::placed_in).
    pub(crate) fn spanning_block(self) -> Self {
        Self { start_index: 0, end_index: usize::MAX, ..self }
    }

    /// Gives a source without an address the URI of a document. `place` is a unit and a range within it.
    pub(crate) fn or_document(self, id: &str, place: Option<(&str, u64, u64)>) -> Self {
        if !self.url.is_empty() {
            return Self { url: source_uri(self.url), ..self };
        }
        let fragment = place.map(|(unit, start, end)| format!("#{unit}={start},{end}")).unwrap_or_default();
        Self { url: format!("document:{id}{fragment}"), ..self }
    }

    /// Returns the index and the place that [`Self::or_document`] wrote.
    pub(crate) fn document(&self) -> Option<(u64, (&str, u64, u64))> {
        let (index, place) = self.url.strip_prefix("document:")?.split_once('#')?;
        let (unit, range) = place.split_once('=')?;
        let (start, end) = range.split_once(',')?;
        Some((index.parse().ok()?, (unit, start.parse().ok()?, end.parse().ok()?)))
    }

    /// Converts offsets within a block to offsets within the whole text.
    pub(crate) fn placed_in(self, block: &Range<usize>) -> Self {
        self.with_offsets(|offset| block.start + offset.min(block.len()))
    }

    /// Converts offsets within the whole text to offsets within a block.
    pub(crate) fn relative_to(self, block: &Range<usize>) -> Self {
        self.with_offsets(|offset| offset.min(block.end).saturating_sub(block.start))
    }

    pub(crate) fn with_offsets(self, convert: impl Fn(usize) -> usize) -> Self {
        Self { start_index: convert(self.start_index), end_index: convert(self.end_index), ..self }
    }

    /// Returns the span as a range of the bytes of `text`.
    pub(crate) fn bytes_in(&self, text: &str) -> Range<usize> {
        let byte = |offset| text.char_indices().nth(offset).map_or(text.len(), |(at, _)| at);
        byte(self.start_index)..byte(self.end_index)
    }
}

/// Marks a source that is not a web address as a document, so that guardrails screen it as text.
fn source_uri(source: String) -> String {
    let is_web = source.split_once("://").is_some_and(|(scheme, _)| {
        scheme.eq_ignore_ascii_case("https") || scheme.eq_ignore_ascii_case("http")
    });
    if is_web || source.is_empty() || source.starts_with("document:") {
        source
    } else {
        format!("document:{source}")
    }
}

/// An entry of a message's `annotations`.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename = "url_citation")]
pub(crate) struct Annotation {
    /// The position within a stream. OpenAI's SDK joins the entries of a list by it.
    #[serde(skip_serializing_if = "Option::is_none")]
    index: Option<usize>,
    url_citation: Citation,
}

impl Annotation {
    pub(crate) const fn new(url_citation: Citation, index: Option<usize>) -> Self {
        Self { index, url_citation }
    }

    /// Creates the annotations of a chunk. `n_before` counts those of the stream.
    pub(crate) fn numbered(citations: impl Iterator<Item = Citation>, n_before: &mut usize) -> Vec<Self> {
        let annotations: Vec<_> =
            citations.zip(*n_before..).map(|(it, index)| Self::new(it, Some(index))).collect();
        *n_before += annotations.len();
        annotations
    }
}

/// The citations of a response that are not written yet. It takes no more after [`CITATION_BYTES_MAX`].
#[derive(Debug, Default)]
pub(crate) struct CitationList {
    held: Vec<Citation>,
    n_bytes: usize,
}

impl CitationList {
    pub(crate) const EMPTY: Self = Self { held: Vec::new(), n_bytes: 0 };

    pub(crate) const fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    pub(crate) fn as_slice(&self) -> &[Citation] {
        &self.held
    }

    pub(crate) fn extend(&mut self, citations: impl IntoIterator<Item = Citation>) {
        /// What each citation counts beyond its texts. Placing one scans the text, so their number is limited too.
        const OVERHEAD_BYTES: usize = 1 << 10;
        for citation in citations {
            self.n_bytes +=
                OVERHEAD_BYTES + citation.url.len() + citation.title.len() + citation.content.len();
            if self.n_bytes > CITATION_BYTES_MAX {
                return;
            }
            self.held.push(citation);
        }
    }

    pub(crate) fn take(&mut self) -> Vec<Citation> {
        mem::take(&mut self.held)
    }

    /// Removes the citations whose span ends by this offset.
    pub(crate) fn take_up_to(&mut self, end: usize) -> Vec<Citation> {
        self.held.extract_if(.., |citation| citation.end_index <= end).collect()
    }
}

/// Appends to the copy of a response's text in which spans are looked up, up to a size that no model writes.
pub(crate) fn keep_text(kept: &mut String, text: &str) {
    const TEXT_BYTES_MAX: usize = 1 << 20;
    if kept.len() < TEXT_BYTES_MAX {
        kept.push_str(text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_that_is_no_web_address_is_a_document() {
        for (source, uri) in
            [("notes", "document:notes"), ("document:1", "document:1"), ("https://a.test", "https://a.test")]
        {
            let citation = Citation { url: source.to_owned(), ..Citation::default() };
            assert_eq!(citation.or_document("0", None).url, uri);
        }
    }
}
