//! One life of one node: what runs in it, and how it ends.

use crate::simulated_host::faulty_network::{CrashKind, SimNetwork};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::task::JoinSet;

/// One life of one node.
#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) node: usize,
    pub(crate) network: Arc<SimNetwork>,
    is_over: AtomicBool,
    tasks: Mutex<JoinSet<()>>,
}

impl Process {
    pub(crate) fn new(node: usize, network: Arc<SimNetwork>) -> Self {
        Self { node, network, is_over: AtomicBool::new(false), tasks: Mutex::new(JoinSet::new()) }
    }

    pub(crate) fn is_alive(&self) -> bool {
        !self.is_over.load(Ordering::Relaxed)
    }

    /// Runs until the end of this life.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if self.is_alive() {
            self.tasks.lock().spawn(task);
        }
    }

    /// Ends it, now. What openraft has started goes on for a while, but reaches no disk and no network any more.
    pub(crate) fn end(&self, kind: CrashKind) {
        self.is_over.store(true, Ordering::Relaxed);
        self.tasks.lock().abort_all();
        self.network.on_crash(self.node, kind);
    }

    /// The machine stands still until somebody ends this life.
    pub(crate) fn freeze(&self) {
        self.network.freeze(self.node);
    }

    /// Resolves when the machine does not stand still; never once the life is over.
    pub(crate) async fn runnable(&self) {
        self.network.thawed(self.node).await;
        if !self.is_alive() {
            std::future::pending::<()>().await;
        }
    }
}
