//! Crashes at a moment instead of a time: what a node says before its disk holds it meets a crash only there, and a lot drawn by
//! time hits one sync in thousands.

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

/// When a node dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CrashPoint {
    /// It says something to a peer while its log is being synced.
    AnsweredUnsynced,
    /// It sends a request to a provider while its journal is being synced.
    SpentUnsynced,
    /// Its log is synced, and nobody was told yet.
    LogUntold,
    /// The same of its journal.
    JournalUntold,
}

/// A database of a node, by who writes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Database {
    Log,
    Journal,
}

impl Database {
    pub(crate) fn of_writer(writer: &str) -> Self {
        if writer == "journal" { Self::Journal } else { Self::Log }
    }
}

/// Waits for the moment.
#[derive(Debug, Default)]
pub(crate) struct CrashTrigger {
    state: Mutex<State>,
    fired: Notify,
}

#[derive(Debug, Default)]
struct State {
    armed: Option<CrashPoint>,
    is_log_pending: bool,
    is_journal_pending: bool,
}

impl CrashTrigger {
    pub(crate) fn arm(&self, point: CrashPoint) {
        self.state.lock().armed = Some(point);
    }

    pub(crate) fn disarm(&self) {
        self.state.lock().armed = None;
    }

    /// Resolves when the moment has come.
    pub(crate) async fn fired(&self) {
        self.fired.notified().await;
    }

    /// Whether something waits for the disk.
    pub(crate) fn set_write_pending(&self, database: Database, is_pending: bool) {
        let mut state = self.state.lock();
        match database {
            Database::Log => state.is_log_pending = is_pending,
            Database::Journal => state.is_journal_pending = is_pending,
        }
    }

    /// The node says something to a peer.
    pub(crate) fn on_peer_message(&self) {
        self.fire_if(|state| state.is_log_pending && state.armed == Some(CrashPoint::AnsweredUnsynced));
    }

    /// It sends a request to a provider.
    pub(crate) fn on_provider_request(&self) {
        self.fire_if(|state| state.is_journal_pending && state.armed == Some(CrashPoint::SpentUnsynced));
    }

    /// Something is synced. Says whether the node must not live to tell it.
    pub(crate) fn on_sync(&self, database: Database) -> bool {
        let point = match database {
            Database::Log => CrashPoint::LogUntold,
            Database::Journal => CrashPoint::JournalUntold,
        };
        self.fire_if(|state| state.armed == Some(point))
    }

    fn fire_if(&self, is_now: impl FnOnce(&State) -> bool) -> bool {
        let mut state = self.state.lock();
        let is_now = is_now(&state);
        if is_now {
            state.armed = None;
            self.fired.notify_one();
        }
        is_now
    }
}
