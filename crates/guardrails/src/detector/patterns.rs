//! Finds the matches of regular expressions. No search backtracks.

use super::scan::{Cursor, Input, Match, Scan};
use regex_automata::Anchored;
use regex_automata::meta::Regex;
use regex_syntax::hir::{Capture, Hir, HirKind, Literal, Look, Repetition};

/// The size of the compiled patterns of one guardrail.
const COMPILED_BYTES_MAX: usize = 8 << 20;
/// Trying every candidate by itself could take quadratic time.
const FALSE_CANDIDATES_MAX: usize = 256;
/// Up to this many searches that skip ahead to a literal are faster than one that reads every byte.
const SEPARATE_SEARCHES_MAX: usize = 6;

pub(super) struct Patterns {
    complete: Regex,
    /// Faster searches that together find every start of a match. They lack Unicode word boundaries, which make a
    /// search about ten times slower once it meets a character that is not ASCII.
    candidates: Vec<Regex>,
    /// Matches from the first position at which an attempt to match reaches the end of the text.
    partial: Regex,
}

/// The state of the search for candidates in one text.
#[derive(Default)]
struct Candidates {
    /// What each search found last, or the text's length.
    starts: [Option<usize>; SEPARATE_SEARCHES_MAX],
    n_false: usize,
}

impl Patterns {
    /// Returns one scanner for the patterns of bounded length, and one for each of the others. Together, a pattern
    /// such as `.*x` would read the rest of the line again after each match of another.
    pub(super) fn scanners(patterns: &[String]) -> Result<Vec<Box<dyn Scan>>, String> {
        let at = |index: usize| move |problem| format!("patterns[{index}]: {problem}");
        let parsed = patterns.iter().enumerate().map(|(index, pattern)| parse(pattern).map_err(at(index)));
        let trees: Vec<_> = parsed.collect::<Result<_, _>>()?;
        let too_large = || {
            let culprit = trees.iter().position(|tree| Self::compile(std::slice::from_ref(tree)).is_none());
            let problem = format!(
                "too large when compiled (over {COMPILED_BYTES_MAX} bytes): lower the repetition counts, or write \
                 [A-Za-z0-9_] for \\w"
            );
            culprit
                .map_or_else(|| format!("patterns: together {problem}"), |index| at(index)(problem.clone()))
        };
        // The limit is for all of them together.
        Self::compile(&trees).ok_or_else(too_large)?;
        let (bounded, unbounded): (Vec<_>, Vec<_>) =
            trees.iter().cloned().partition(|tree| tree.properties().maximum_len().is_some());
        let groups = unbounded.chunks(1).chain((!bounded.is_empty()).then_some(&bounded[..]));
        groups.map(|group| Ok(Box::new(Self::compile(group).ok_or_else(too_large)?) as _)).collect()
    }

    fn compile(trees: &[Hir]) -> Option<Self> {
        let build = |tree: Hir| {
            let config = Regex::config().nfa_size_limit(Some(COMPILED_BYTES_MAX));
            Regex::builder().configure(config).build_from_hir(&tree).ok()
        };
        let complete = Hir::alternation(trees.to_vec());
        let partial = build(Hir::concat(vec![cut_anywhere(&complete), Hir::look(Look::End)]))?;
        let has_boundaries = complete.properties().look_set().contains_word_unicode();
        let accelerated = |tree| build(without_word_boundaries(tree)).filter(Regex::is_accelerated);
        let separate = (2..=SEPARATE_SEARCHES_MAX)
            .contains(&trees.len())
            .then(|| trees.iter().map(accelerated).collect());
        let joint = || has_boundaries.then(|| build(without_word_boundaries(&complete))).flatten();
        let candidates = separate.flatten().unwrap_or_else(|| joint().into_iter().collect());
        Some(Self { complete: build(complete)?, candidates, partial })
    }

    fn find(&self, text: &str, mut from: usize, seen: &mut Candidates) -> Option<regex_automata::Match> {
        let input = |from| regex_automata::Input::new(text).range(from..);
        while !self.candidates.is_empty() && seen.n_false < FALSE_CANDIDATES_MAX {
            let starts = self.candidates.iter().zip(&mut seen.starts).map(|(regex, start)| {
                start.take_if(|start| *start < from);
                *start.get_or_insert_with(|| regex.find(input(from)).map_or(text.len(), |it| it.start()))
            });
            let start = starts.min().filter(|start| *start < text.len())?;
            if let Some(found) = self.complete.find(input(start).anchored(Anchored::Yes)) {
                return Some(found);
            }
            seen.n_false += 1;
            from = start + text[start..].chars().next()?.len_utf8();
        }
        self.complete.find(input(from))
    }
}

fn parse(pattern: &str) -> Result<Hir, String> {
    let tree = regex_syntax::ParserBuilder::new().nest_limit(32).build().parse(pattern).map_err(|error| {
        let (span, reason) = if let regex_syntax::Error::Parse(error) = &error {
            (error.span(), error.kind().to_string())
        } else if let regex_syntax::Error::Translate(error) = &error {
            (error.span(), error.kind().to_string())
        } else {
            return error.to_string();
        };
        format!("character {}: {reason}", pattern[..span.start.offset].chars().count() + 1)
    })?;
    if tree.properties().minimum_len() == Some(0) {
        return Err("it matches the empty text".to_owned());
    }
    Ok(tree)
}

fn without_word_boundaries(tree: &Hir) -> Hir {
    match tree.kind() {
        HirKind::Look(_) if tree.properties().look_set().contains_word_unicode() => Hir::empty(),
        HirKind::Empty | HirKind::Class(_) | HirKind::Look(_) | HirKind::Literal(_) => tree.clone(),
        HirKind::Repetition(repetition) => Hir::repetition(Repetition {
            sub: Box::new(without_word_boundaries(&repetition.sub)),
            ..*repetition
        }),
        HirKind::Capture(Capture { sub, .. }) => without_word_boundaries(sub),
        HirKind::Concat(parts) => Hir::concat(parts.iter().map(without_word_boundaries).collect()),
        HirKind::Alternation(choices) => {
            Hir::alternation(choices.iter().map(without_word_boundaries).collect())
        }
    }
}

/// Returns a pattern in which the end of the text satisfies every character and every assertion.
fn cut_anywhere(tree: &Hir) -> Hir {
    let or_end = |atom: Hir| Hir::alternation(vec![atom, Hir::look(Look::End)]);
    match tree.kind() {
        HirKind::Empty => Hir::empty(),
        HirKind::Class(_) | HirKind::Look(_) => or_end(tree.clone()),
        HirKind::Literal(Literal(bytes)) => {
            let text = String::from_utf8_lossy(bytes);
            Hir::concat(text.chars().map(|it| or_end(Hir::literal(it.to_string().into_bytes()))).collect())
        }
        HirKind::Repetition(repetition) => {
            Hir::repetition(Repetition { sub: Box::new(cut_anywhere(&repetition.sub)), ..*repetition })
        }
        HirKind::Capture(Capture { sub, .. }) => cut_anywhere(sub),
        HirKind::Concat(parts) => Hir::concat(parts.iter().map(cut_anywhere).collect()),
        HirKind::Alternation(choices) => Hir::alternation(choices.iter().map(cut_anywhere).collect()),
    }
}

impl Scan for Patterns {
    fn scan(&self, input: Input<'_>, cursor: &mut Cursor, report: &mut dyn FnMut(Match)) {
        let (Input { text, is_end, .. }, from) = (input, cursor.at);
        let undecided_from = |from| {
            let partial = (!is_end)
                .then(|| self.partial.find(regex_automata::Input::new(text).range(from..)))
                .flatten();
            partial.map_or(text.len(), |partial| partial.start())
        };
        let (mut at, mut undecided, mut seen) = (from, undecided_from(from), Candidates::default());
        while let Some(found) = self.find(text, at, &mut seen).filter(|found| found.start() < undecided) {
            report(Match { range: found.range(), label: None });
            at = found.end();
            if at > undecided {
                undecided = undecided_from(at);
            }
        }
        cursor.at = undecided;
    }

    /// `^` means the start of the value.
    fn reads_field_names(&self) -> bool {
        false
    }
}
