//! One text of a stream that a service screens window by window.
//!
//! A window begins with context that has already passed, and ends with a tail that does not pass yet. So the
//! service has seen each character with its neighbours on both sides before the client gets it.

use super::align_texts::{Cut, cuts};
use super::split_texts::{start_of_last, start_of_word};

/// The least length of the context and of the tail, in characters. No finding of up to this length is divided.
pub(super) const OVERLAP: usize = 200;

#[derive(Default)]
pub(super) struct WindowedText {
    /// The text so far, as the model wrote it.
    pub(super) original: String,
    /// What has passed, with the service's changes.
    pub(super) screened: String,
    pub(super) has_ended: bool,
    /// The length of the original that has passed.
    passed: usize,
    /// The start of the context, and the later cuts to which it can move.
    context: Cut,
    later_cuts: Vec<Cut>,
}

impl WindowedText {
    /// Returns what the service is to see next. It leaves out a last word that may go on.
    pub(super) fn window(&self) -> &str {
        let length = self.original.len();
        let end = if self.has_ended { length } else { start_of_word(&self.original, length) };
        &self.original[self.context.old..end.max(self.passed)]
    }

    /// Returns the end of the original that has not passed.
    pub(super) fn held(&self) -> &str {
        &self.original[self.passed..]
    }

    /// Returns whether a part passed before the text had ended.
    pub(super) const fn was_divided(&self) -> bool {
        self.passed > 0
    }

    /// Takes what the service has made of [`Self::window`], and lets all pass but a tail of `holdback` or more.
    pub(super) fn pass(&mut self, rewritten: &str, holdback: usize) {
        let (window, context_length) = (self.window(), self.passed - self.context.old);
        let new = rewritten.strip_prefix(&self.screened[self.context.new..]).unwrap_or_else(|| {
            // The service now sees the context differently, but the client already has it.
            let cut = cuts(window, rewritten).into_iter().rfind(|cut| cut.old <= context_length);
            &rewritten[cut.unwrap_or_default().new..]
        });
        if self.has_ended {
            return self.screened.push_str(new);
        }
        let old = &window[context_length..];
        let limit = Cut { old: start_of_last(old, OVERLAP), new: start_of_last(new, holdback) };
        let mut cuts = cuts(old, new);
        cuts.retain(|cut| cut.old > 0 && cut.old <= limit.old && cut.new <= limit.new);
        let Some(&last) = cuts.last() else { return };
        let moved = |cut: &Cut| Cut { old: self.passed + cut.old, new: self.screened.len() + cut.new };
        self.later_cuts.extend(cuts.iter().map(moved));
        self.screened.push_str(&new[..last.new]);
        self.passed += last.old;

        let context_start = start_of_last(&self.original[..self.passed], OVERLAP);
        let n_earlier = self.later_cuts.partition_point(|cut| cut.old <= context_start);
        self.context = self.later_cuts.drain(..n_earlier).next_back().unwrap_or(self.context);
    }
}
