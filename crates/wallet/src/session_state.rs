//! Whether a session may spend, as its node knows it. Shared by all its accounts: what becomes of a request that ends after its session
//! is decided by the account it took from.

use crate::crash_tally::Tally;
use std::sync::atomic::{AtomicU8, Ordering};

/// How far the life of a session has come. It never goes back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// It spends.
    Open = 0,
    /// Its node leaves: nothing more is reserved, what runs is settled and told.
    Draining,
    /// It is over for the ledger: nothing that is said in its name has any effect.
    Fenced,
}

/// The life of one session.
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
