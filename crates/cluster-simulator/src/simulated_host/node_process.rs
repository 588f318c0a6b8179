//! A node's simulated process, from its start to its crash.

use crate::simulated_host::faulty_network::{CrashKind, SimNetwork};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::task::JoinSet;

/// A simulated process, which owns a node's tasks.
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

    /// Runs `task` until the process ends.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if self.is_alive() {
            self.tasks.lock().spawn(task);
        }
    }

    /// Ends the process at once. Openraft's own tasks continue for a while, but reach neither disk nor
    /// network.
    pub(crate) fn end(&self, kind: CrashKind) {
        self.is_over.store(true, Ordering::Relaxed);
        self.tasks.lock().abort_all();
        self.network.on_crash(self.node, kind);
    }

    /// Pauses the machine, in preparation for a crash.
    pub(crate) fn freeze(&self) {
        self.network.freeze(self.node);
    }

    /// Waits until the machine is not paused. Never returns if the process has ended.
    pub(crate) async fn runnable(&self) {
        self.network.thawed(self.node).await;
        if !self.is_alive() {
            std::future::pending::<()>().await;
        }
    }
}
