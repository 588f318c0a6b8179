//! Stops a node's services in order.

use super::node_services::{Node, RETURN_GRANTS_TIMEOUT, Services};
use super::open_listeners::ADMIN_GRACE;
use crate::background::start_request_records::RunningRecords;
use crate::tasks::TaskExit;
use anyhow::{Result, anyhow};
use futures_util::future::OptionFuture;
use quorate_gateway::{CUT_LIMIT, Proxy};
use std::time::Duration;

/// How long a stopping node is unready before it stops accepting connections, unless it was drained before.
/// Load balancers usually probe once a second.
const UNREADY_BEFORE_CLOSING: Duration = Duration::from_millis(1_500);
/// The timeout for transferring leadership and closing files.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The reason that a node stops.
pub(super) enum StopReason {
    /// The process received SIGTERM or SIGINT.
    Signal,
    /// An essential task has ended.
    Failed(TaskExit),
    /// The Raft task has ended, so nothing more can be committed.
    RaftFailed(TaskExit),
}

impl StopReason {
    /// Returns how long to wait for grants to be returned. Without Raft they cannot be, and the journal
    /// settles them at the next start.
    const fn return_grants_timeout(&self) -> Duration {
        match self {
            Self::Signal | Self::Failed(_) => RETURN_GRANTS_TIMEOUT.saturating_mul(2),
            Self::RaftFailed(_) => Duration::ZERO,
        }
    }
}

impl Node {
    /// Shuts the node down, in an order that matters.
    ///
    /// The node turns unready, rejects queued requests, stops accepting connections and lets requests finish.
    /// It then settles and returns its grants, transfers leadership and closes its files. After a failure, it
    /// skips the steps that have become pointless.
    pub(super) async fn drain(self, proxy: &Proxy, services: Services, reason: StopReason) -> Result<()> {
        let Services { client, background, funds_worker, raft } = services;
        tracing::info!("draining");
        // A node that an operator drained has been unready for long enough.
        if let (StopReason::Signal, false) = (&reason, proxy.is_draining()) {
            proxy.begin_drain();
            // Kubernetes needs the whole time to take a pod out of its Service.
            let is_pod = self.settings.cluster.pod.is_some();
            let limit = if is_pod { Duration::MAX } else { UNREADY_BEFORE_CLOSING };
            tokio::time::sleep(self.settings.unready.min(limit)).await;
        }
        proxy.begin_drain();
        proxy.reject_queued();
        // Connections end with their requests. A request whose client has left has no connection, and gets
        // the same deadline.
        let (connections, cut) =
            tokio::join!(client.drain(self.settings.drain + CUT_LIMIT), proxy.finish(self.settings.drain));
        log_failures(connections);
        if cut > 0 {
            tracing::warn!(cut, "requests did not end in time, and were cut off");
        }
        let records = OptionFuture::from(self.records.map(RunningRecords::stop));
        log_failures(tokio::join!(funds_worker.drain(reason.return_grants_timeout()), records).0);
        log_failures(background.drain(ADMIN_GRACE).await);
        log_failures(raft.drain(CLOSE_TIMEOUT).await);
        log_failures(self.admin_tasks.drain(ADMIN_GRACE * 2).await);
        match reason {
            StopReason::Signal => {
                tracing::info!("stopped");
                Ok(())
            }
            StopReason::Failed(ended) | StopReason::RaftFailed(ended) => Err(failure(ended)),
        }
    }
}

pub(super) fn log_failures((failed, aborted): (Vec<TaskExit>, usize)) {
    for ended in failed {
        let error = ended.error.map(|error| format!("{error:#}"));
        tracing::error!(task = ended.name, error, "a task failed");
    }
    if aborted > 0 {
        tracing::warn!(aborted, "tasks did not end in time");
    }
}

pub(super) fn failure(ended: TaskExit) -> anyhow::Error {
    let name = ended.name;
    match ended.error {
        Some(error) => error.context(format!("{name} failed, and the node cannot continue without it")),
        None => anyhow!("{name} ended, and the node cannot continue without it"),
    }
}
