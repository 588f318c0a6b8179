//! The state of a session that all of its accounts share.
//!
//! A request can outlive its session. Its account then still knows that the session has ended.

use crate::tally::Tally;
use std::sync::atomic::{AtomicU8, Ordering};

/// The stage of a session. It only advances.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// The session may reserve.
    Open = 0,
    /// The node is leaving. Nothing more is reserved, but running requests are settled and reported.
    Draining,
    /// The ledger has ended the session, and ignores its messages (I4).
    Fenced,
}

/// One session's stage and tally.
#[derive(Debug, Default)]
pub(crate) struct SessionState {
    stage: AtomicU8,
    pub(crate) tally: Tally,
}

impl SessionState {
    pub(crate) fn drain(&self) {
        self.stage.fetch_max(Stage::Draining as u8, Ordering::AcqRel);
    }

    pub(crate) fn fence(&self) {
        self.stage.fetch_max(Stage::Fenced as u8, Ordering::AcqRel);
    }

    pub(crate) fn is_open(&self) -> bool {
        self.stage.load(Ordering::Acquire) == Stage::Open as u8
    }

    pub(crate) fn is_fenced(&self) -> bool {
        self.stage.load(Ordering::Acquire) == Stage::Fenced as u8
    }
}
