//! Records the matches in one part of a request, and replays them when the same part comes again.
//!
//! Equal parts have the same texts in the same order, so a text is identified by its number.

use crate::detector::scan::Match;
use std::sync::Arc;

/// A match of a rule in a text of a part.
#[derive(Clone)]
pub(crate) struct Found {
    pub(crate) text: usize,
    pub(crate) rule: usize,
    pub(crate) found: Match,
}

/// What a screen does with the matches in whole texts.
#[derive(Default)]
pub(crate) enum Tape {
    #[default]
    Off,
    Recording(Vec<Found>),
    Replaying(Arc<[Found]>),
}

impl Tape {
    /// Returns the recorded matches in a text, if the tape is replaying.
    pub(crate) fn replay(&self, text: usize) -> Option<Vec<Found>> {
        let Self::Replaying(all) = self else { return None };
        let rest = &all[all.partition_point(|it| it.text < text)..];
        Some(rest.iter().take_while(|it| it.text == text).cloned().collect())
    }

    pub(crate) fn record(&mut self, found: &Found) {
        if let Self::Recording(all) = self {
            all.push(found.clone());
        }
    }
}
