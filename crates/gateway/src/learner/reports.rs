//! Collects examples, ratings and totals, and commits them in batches.
//!
//! No client waits for them. A batch whose commit fails is dropped, because a retry could count it twice.

use crate::node_context::NodeContext;
use parking_lot::Mutex;
use quorate_catalog::learning::{Example, LearningEdit, LearningTotals, Rating, SampleReport};
use quorate_catalog::{Actor, Apply, Change, Command};
use quorate_domain::{Name, Revision};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;

const INTERVAL: Duration = Duration::from_secs(1);
/// Outlasts an election.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);
/// The most examples of a batch, and the most ratings. It bounds the size of a log entry.
const BATCH_MAX: usize = 500;

/// A route's name, and the epoch of its evidence.
pub(crate) type RouteEpoch = (Name, Revision);

/// The observations that are not yet committed.
#[derive(Default)]
pub(crate) struct Reports {
    pending: Mutex<BTreeMap<RouteEpoch, SampleReport>>,
    has_pending: Notify,
}

impl Reports {
    pub(crate) fn add_totals(&self, route: &RouteEpoch, totals: LearningTotals) {
        self.update(route, |report| report.totals.add(totals));
    }

    /// Adds a sample's example, or the reason why it has none.
    pub(crate) fn add_sample(&self, route: &RouteEpoch, result: Result<Example, String>) {
        self.update(route, |SampleReport { examples, totals, .. }| match result {
            Ok(example) if examples.len() < BATCH_MAX => {
                examples.push(Arc::new(example));
                totals.samples += 1;
            }
            failed => {
                totals.failed_samples += 1;
                totals.last_failure =
                    failed.err().or_else(|| Some("a node took too many samples".to_owned()));
            }
        });
    }

    pub(super) fn add_rating(&self, route: &RouteEpoch, rating: Rating) {
        self.update(route, |SampleReport { ratings, .. }| {
            let n_own = ratings.iter().filter(|other| other.client == rating.client).count();
            if ratings.len() < BATCH_MAX && n_own < BATCH_MAX / 5 {
                ratings.push(Arc::new(rating));
            }
        });
    }

    /// Commits the batches until the future is dropped.
    pub(crate) async fn run(&self, node: &NodeContext) {
        loop {
            self.has_pending.notified().await;
            tokio::time::sleep(INTERVAL).await;
            let pending = std::mem::take(&mut *self.pending.lock());
            let commits = pending.into_iter().map(|(route, report)| commit(node, route, report));
            futures_util::future::join_all(commits).await;
        }
    }

    fn update(&self, route: &RouteEpoch, update: impl FnOnce(&mut SampleReport)) {
        let mut pending = self.pending.lock();
        if pending.is_empty() {
            self.has_pending.notify_one();
        }
        update(pending.entry(route.clone()).or_default());
    }
}

async fn commit(node: &NodeContext, (route, epoch): RouteEpoch, report: SampleReport) {
    let changes =
        vec![Change::EditLearning { route: route.clone(), epoch, edit: LearningEdit::Report(report) }];
    let command = Command::Apply(Apply { actor: Actor::Node(node.replica.node()), reason: None, changes });
    // Only a route that was deleted meanwhile rejects a report.
    if let Err(error) = node.replica.propose_catalog(command, COMMIT_TIMEOUT).await {
        tracing::warn!(%error, %route, "the latest samples and totals of a learned route may be lost");
    }
}
