//! Runs built-in guardrails over texts that may arrive in chunks, and applies their actions.
//!
//! The output does not depend on how a text is cut. Text is held back only from the first position at which a
//! detector still needs more input.

use crate::detector::Detector;
use crate::detector::masks::{is_in_mask, open_mask};
use crate::detector::scan::{Cursor, Input, LOOK_BEHIND, Match};
use crate::findings::{Effect, Findings};
use crate::memory::Memory;
use crate::placeholders::Placeholders;
use crate::tape::{Found, Tape};
use quorate_catalog::GuardrailAction;
use quorate_dialect::content::Filter;
use quorate_dialect::internal::HashedRequest;
use quorate_domain::Name;
use std::cmp::Reverse;
use std::ops::Range;
use std::sync::Arc;

/// A longer undecided tail is scanned again only once it has grown by an eighth, which keeps the work linear.
const RESCAN_BYTES_MAX: usize = 1_024;

/// A built-in guardrail, ready to run.
#[derive(Clone)]
pub struct Rule {
    /// The guardrail's name.
    pub name: Name,
    /// What happens to its matches.
    pub action: GuardrailAction,
    /// What it matches.
    pub detector: Arc<Detector>,
}

/// The filter for the texts of one request or of one response.
#[derive(Default)]
pub struct Screen {
    rules: Vec<Rule>,
    n_matches: usize,
    tape: Tape,
    /// The number of the current text, within its part.
    n_texts: usize,
    /// What was found so far. After a block, the filter's output must not be sent.
    pub findings: Findings,
    /// The values that were pseudonymized.
    pub placeholders: Placeholders,
}

/// How far a text has been scanned and sent.
#[derive(Default)]
pub struct Progress {
    /// The end of the text so far. The positions below are within it.
    tail: String,
    sent: usize,
    /// The length of the field name at its start, which only tells detectors what follows.
    context: usize,
    /// Where each scanner resumes.
    cursors: Vec<Cursor>,
    /// The matches that are not replaced yet, each with its rule.
    matches: Vec<(Match, usize)>,
    rescan_from_length: usize,
}

/// A part of a text to replace.
pub(crate) struct Replacement<'a> {
    pub(crate) range: Range<usize>,
    pub(crate) label: &'a str,
    pub(crate) action: GuardrailAction,
}

impl Screen {
    /// Creates a screen that applies these rules together.
    #[must_use]
    pub fn new(rules: Vec<Rule>, placeholders: Placeholders) -> Self {
        Self { rules, placeholders, ..Self::default() }
    }

    /// Returns whether it has no rules.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// Returns the name of its first guardrail.
    #[must_use]
    pub fn first_name(&self) -> Option<&Name> {
        self.rules.first().map(|rule| &rule.name)
    }

    /// Returns whether any rule does more than observe.
    #[must_use]
    pub fn can_intervene(&self) -> bool {
        self.rules.iter().any(|rule| rule.action != GuardrailAction::Observe)
    }

    /// Returns whether it has replaced any text.
    #[must_use]
    pub fn has_replaced(&self) -> bool {
        self.findings.0.iter().any(|finding| matches!(finding.effect, Effect::Masked | Effect::Pseudonymized))
    }

    /// Returns the range and label of each match that a rule would act on in a whole text, which may be the
    /// value of a JSON field. Matches may overlap.
    pub fn find(&mut self, field: Option<&str>, text: &str) -> Vec<(Range<usize>, &str)> {
        let mut progress = field.map_or_else(Progress::default, |name| self.begin_value(name));
        self.scan(&[&progress.tail, text].concat(), true, &mut progress);
        let located = |(Match { range, label }, rule): (Match, usize)| {
            let label = label.unwrap_or(&self.rules[rule].detector.label);
            (range.start - progress.context..range.end - progress.context, label)
        };
        let mut matches: Vec<_> = progress.matches.into_iter().map(located).collect();
        matches.sort_by_key(|(range, label)| (range.start, Reverse(range.end), *label));
        matches.dedup();
        matches
    }

    /// Filters a request as [`quorate_dialect::content::rewrite_request`] does, and scans only the parts that are not in
    /// the memory. The salt beside it must identify the version of each rule. It is unstable.
    #[doc(hidden)]
    pub fn screen_parts(
        &mut self,
        request: &HashedRequest,
        memory: Option<(&Memory, u128)>,
    ) -> HashedRequest {
        let is_clean = |hash| memory.is_some_and(|(memory, salt)| memory.contains(hash ^ salt));
        request.rewrite(is_clean, |hash, part| {
            let Some((memory, key)) = memory.map(|(memory, salt)| (memory, hash ^ salt)) else {
                return part.rewrite(self);
            };
            self.tape = memory.findings(key).map_or(Tape::Recording(Vec::new()), Tape::Replaying);
            (self.n_texts, self.n_matches) = (0, 0);
            let is_edited = part.rewrite(self);
            match std::mem::take(&mut self.tape) {
                Tape::Recording(_) if !is_edited && self.n_matches == 0 => memory.add(key),
                Tape::Recording(found) => memory.add_findings(key, found.into()),
                Tape::Replaying(_) | Tape::Off => {}
            }
            is_edited
        })
    }

    /// Finds the matches in the text so far. Returns the position up to which no further one can start.
    fn scan(&mut self, text: &str, is_end: bool, progress: &mut Progress) -> usize {
        // A text that comes in chunks is not on the tape.
        let is_whole = is_end && progress.cursors.is_empty();
        self.n_texts += 1;
        let (all, decided) = match self.tape.replay(self.n_texts).filter(|_| is_whole) {
            Some(all) => (all, text.len()),
            None => self.advance_scanners(text, is_end, progress),
        };
        for found in all {
            if is_whole {
                self.tape.record(&found);
            }
            let Rule { name, action, detector } = &self.rules[found.rule];
            self.n_matches += 1;
            self.findings.note(name, Effect::of(*action), found.found.label.or(Some(&detector.label)));
            if *action != GuardrailAction::Observe {
                progress.matches.push((found.found, found.rule));
            }
        }
        decided.max(progress.sent)
    }

    fn advance_scanners(&self, text: &str, is_end: bool, progress: &mut Progress) -> (Vec<Found>, usize) {
        let (mut all, mut decided, mut slot) = (Vec::new(), text.len(), 0);
        // Scanners see a mask only when it is complete, so that a match within it can be told.
        let text = if is_end { text } else { &text[..open_mask(text.as_bytes()).unwrap_or(text.len())] };
        for (index, rule) in self.rules.iter().enumerate() {
            for scanner in &rule.detector.scanners {
                let skipped = if scanner.reads_field_names() { 0 } else { progress.context };
                let mut report = |Match { range, label }| {
                    let range = range.start + skipped..range.end + skipped;
                    if range.start >= progress.context && !is_in_mask(text, &range) {
                        all.push(Found { text: self.n_texts, rule: index, found: Match { range, label } });
                    }
                };
                if !is_end && slot == progress.cursors.len() {
                    progress.cursors.push(Cursor::default());
                }
                let mut unsaved = Cursor::default();
                let cursor = progress.cursors.get_mut(slot).unwrap_or(&mut unsaved);
                let input = Input { text: &text[skipped..], is_end, value_start: progress.context - skipped };
                cursor.at = cursor.at.saturating_sub(skipped);
                scanner.scan(input, cursor, &mut report);
                cursor.at += skipped;
                if rule.action != GuardrailAction::Observe {
                    decided = decided.min(cursor.at);
                }
                slot += 1;
            }
        }
        (all, decided)
    }

    /// Sends the text up to `decided`, or up to the match that reaches beyond it.
    fn send(&mut self, text: &str, mut decided: usize, progress: &mut Progress, out: &mut String) {
        let matches = &mut progress.matches;
        // The order must not depend on which match was found first.
        matches
            .sort_by_key(|(found, rule)| (found.range.start, Reverse(found.range.end), *rule, found.label));
        // A later match may still overlap one that ends after `decided`, and so all that this one overlaps.
        for (found, _) in matches.iter().rev() {
            if found.range.end > decided {
                decided = decided.min(found.range.start);
            }
        }
        let ready = matches.partition_point(|(found, _)| found.range.start < decided);
        let replacements = matches.drain(..ready).map(|(found, rule)| {
            let Rule { action, detector, .. } = &self.rules[rule];
            Replacement { range: found.range, label: found.label.unwrap_or(&detector.label), action: *action }
        });
        replace(text, progress.sent..decided, replacements, &mut self.placeholders, out);
        progress.sent = decided;
    }
}

/// Copies a range of a text with replacements, which must be sorted by their start.
///
/// Those that overlap become one under the first label, and are pseudonymized only if all of them are.
pub(crate) fn replace<'a>(
    text: &str,
    Range { start: mut at, end }: Range<usize>,
    replacements: impl Iterator<Item = Replacement<'a>>,
    placeholders: &mut Placeholders,
    out: &mut String,
) {
    let mut replacements = replacements.peekable();
    while let Some(Replacement { mut range, label, action }) = replacements.next() {
        let mut is_restored = action == GuardrailAction::Pseudonymize;
        while let Some(next) = replacements.next_if(|next| next.range.start < range.end) {
            range.end = range.end.max(next.range.end);
            is_restored &= next.action == GuardrailAction::Pseudonymize;
        }
        out.push_str(&text[at..range.start]);
        at = range.end;
        if is_restored {
            out.push_str(placeholders.of(label, &text[range]));
        } else {
            out.extend(["[", label, "]"]);
        }
    }
    out.push_str(&text[at..end]);
}

impl Progress {
    /// Keeps only the part of the text that is still needed.
    fn keep_tail(&mut self, mut text: String) {
        let needed = self.cursors.iter().map(|cursor| cursor.at).fold(self.sent, usize::min);
        let undecided = text.len() - needed;
        let cut = text.floor_char_boundary(needed.saturating_sub(LOOK_BEHIND));
        text.drain(..cut);
        (self.sent, self.context) = (self.sent - cut, self.context.saturating_sub(cut));
        self.cursors.iter_mut().for_each(|cursor| cursor.at -= cut);
        for (Match { range, .. }, _) in &mut self.matches {
            *range = range.start - cut..range.end - cut;
        }
        self.rescan_from_length = if undecided > RESCAN_BYTES_MAX { text.len() + undecided / 8 } else { 0 };
        self.tail = text;
    }
}

impl Filter for Screen {
    type State = Progress;

    fn begin_value(&mut self, name: &str) -> Progress {
        let tail = ["\"", name, "\": \""].concat();
        Progress { sent: tail.len(), context: tail.len(), tail, ..Progress::default() }
    }

    fn push(&mut self, progress: &mut Progress, chunk: &str, is_end: bool, out: &mut String) {
        let is_whole = is_end && progress.tail.is_empty();
        let mut tail = std::mem::take(&mut progress.tail);
        if !is_whole {
            tail.push_str(chunk);
        }
        if !is_end && tail.len() < progress.rescan_from_length {
            progress.tail = tail;
            return;
        }
        let text = if is_whole { chunk } else { &tail };
        let decided = self.scan(text, is_end, progress);
        self.send(text, decided, progress, out);
        if !is_end {
            progress.keep_tail(tail);
        }
    }
}
