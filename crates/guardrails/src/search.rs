//! Finds a request's own values in its texts. The search is prepared anew for each request.

use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use memchr::memmem::Finder;
use std::cmp::Reverse;
use std::ops::Range;

/// So many patterns are searched one by one in less time than it takes to build an automaton.
const SINGLE_MAX: usize = 8;

/// Finds the leftmost and then longest matches of some patterns.
pub(crate) enum Search<'a> {
    Single(Vec<Finder<'a>>),
    Automaton(AhoCorasick),
}

impl<'a> Search<'a> {
    pub(crate) fn new(patterns: impl Iterator<Item = &'a str>) -> Self {
        let patterns: Vec<_> = patterns.collect();
        if patterns.len() <= SINGLE_MAX {
            Self::Single(patterns.into_iter().map(Finder::new).collect())
        } else {
            Self::automaton(&patterns)
        }
    }

    fn automaton(patterns: &[&str]) -> Self {
        let mut builder = AhoCorasick::builder();
        builder.match_kind(MatchKind::LeftmostLongest).kind(Some(AhoCorasickKind::ContiguousNFA));
        Self::Automaton(builder.build(patterns).expect("the patterns are within the automaton's limits"))
    }

    /// Returns the pattern's index and the range of each match. Matches do not overlap.
    pub(crate) fn matches_in(&self, text: &str) -> impl Iterator<Item = (usize, Range<usize>)> {
        let (finders, automaton) = match self {
            Self::Single(finders) => (&finders[..], None),
            Self::Automaton(automaton) => (&[][..], Some(automaton)),
        };
        let find = move |index: usize, from: usize| {
            let start = from + finders.get(index)?.find(text.as_bytes().get(from..)?)?;
            Some(start..start + finders[index].needle().len())
        };
        // Keeping each pattern's next match keeps the work linear.
        let mut next: [_; SINGLE_MAX] = std::array::from_fn(|index| find(index, 0));
        let single = std::iter::from_fn(move || {
            let found = next.iter().enumerate().filter_map(|(index, range)| Some((index, range.clone()?)));
            let (pattern, first) = found.min_by_key(|(_, range)| (range.start, Reverse(range.end)))?;
            let from = first.end.max(first.start + 1);
            for (index, range) in next.iter_mut().enumerate() {
                if range.as_ref().is_some_and(|range| range.start < from) {
                    *range = find(index, from);
                }
            }
            Some((pattern, first))
        });
        let many = automaton.into_iter().flat_map(move |automaton| automaton.find_iter(text));
        single.chain(many.map(|found| (found.pattern().as_usize(), found.range())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn single_patterns_match_as_the_automaton_does(
            patterns in proptest::collection::vec("[ab]{1,4}", 1..=SINGLE_MAX),
            text in "[abc]{0,40}",
        ) {
            let patterns: Vec<_> = patterns.iter().map(String::as_str).collect();
            let [single, automaton] = [Search::new(patterns.iter().copied()), Search::automaton(&patterns)];
            proptest::prop_assert!(single.matches_in(&text).eq(automaton.matches_in(&text)));
        }
    }
}
