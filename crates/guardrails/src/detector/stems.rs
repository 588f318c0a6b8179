//! Searches for short texts that occur often.

use aho_corasick::{AhoCorasick, MatchKind, packed};

/// A searcher for the leftmost of some texts.
pub(super) enum Stems {
    /// The vector search alone, which costs less for each match than through the automaton.
    Vector(packed::Searcher),
    /// For a processor without vector instructions.
    Automaton(AhoCorasick),
}

impl Stems {
    pub(super) fn new(texts: &[String]) -> Self {
        let automaton = || AhoCorasick::builder().match_kind(MatchKind::LeftmostFirst).build(texts);
        packed::Searcher::new(texts)
            .map_or_else(|| Self::Automaton(automaton().expect("the stems are few and short")), Self::Vector)
    }

    /// Returns where the first of them starts.
    #[inline]
    pub(super) fn find(&self, text: &[u8]) -> Option<usize> {
        let found = match self {
            Self::Vector(searcher) => searcher.find(text),
            Self::Automaton(searcher) => searcher.find(text),
        };
        found.map(|it| it.start())
    }
}
