//! Triggers a crash at a specific point in a node's work, instead of at a random time.
//!
//! Acting on an unsynced write is harmful only if the node crashes just then. A random time hits only one
//! sync in thousands.

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

/// A point at which a node crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CrashPoint {
    /// The node sends a message to a peer while its log is being synced.
    AnsweredUnsynced,
    /// The node sends a request to a provider while its journal is being synced.
    SpentUnsynced,
    /// The node's log has been synced, but the node has not acted on that yet.
    LogUntold,
    /// The node's journal has been synced, but the node has not acted on that yet.
    JournalUntold,
}

/// One of a node's two databases.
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

/// A trigger that fires once, when its node reaches the armed crash point.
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

    /// Waits until the trigger fires.
    pub(crate) async fn fired(&self) {
        self.fired.notified().await;
    }

    /// Records whether a write to `database` is waiting for the disk.
    pub(crate) fn set_write_pending(&self, database: Database, is_pending: bool) {
        let mut state = self.state.lock();
        match database {
            Database::Log => state.is_log_pending = is_pending,
            Database::Journal => state.is_journal_pending = is_pending,
        }
    }

    /// Records that the node sends a message to a peer.
    pub(crate) fn on_peer_message(&self) {
        self.fire_if(|state| state.is_log_pending && state.armed == Some(CrashPoint::AnsweredUnsynced));
    }

    /// Records that the node sends a request to a provider.
    pub(crate) fn on_provider_request(&self) {
        self.fire_if(|state| state.is_journal_pending && state.armed == Some(CrashPoint::SpentUnsynced));
    }

    /// Records a completed sync. Returns whether the node must crash before acting on it.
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
