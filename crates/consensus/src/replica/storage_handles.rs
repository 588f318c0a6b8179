//! The replica's handles on its data directory, and the storage failures that stop it.

use crate::host::Disk;
use crate::store::LogStore;
use crate::store_error::StoreError;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// The data directory of a running replica.
pub(super) struct Storage {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) log: LogStore,
    /// The error that stopped the state machine, if any.
    pub(super) apply_error: Arc<OnceLock<StoreError>>,
    /// This node's committed index. Set only if a leader's log conflicts with the committed entries.
    pub(super) overruled: Arc<watch::Sender<Option<u64>>>,
}

impl Storage {
    /// Waits until a leader's log conflicts with committed entries, and returns this node's committed index.
    pub(super) async fn overruled(&self) -> u64 {
        let mut overruled = self.overruled.subscribe();
        let committed = overruled.wait_for(Option::is_some).await.ok().and_then(|committed| *committed);
        match committed {
            Some(committed) => committed,
            None => std::future::pending().await,
        }
    }
}
