//! Collects examples, ratings, totals and observations, and commits them in batches.
//!
//! No client waits for them. A batch whose commit fails is dropped, because a retry could count it twice.

use crate::node_context::NodeContext;
use parking_lot::Mutex;
use quorate_catalog::internal::{DetailChange, DetailEdit, ExtraChanges, LEVEL_OPTIONS, Observations};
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
/// The most examples of a batch, and the most ratings.
const BATCH_MAX: usize = 500;
/// The most hash buckets in all of them, which bounds the size of a log entry.
const BUCKETS_MAX: usize = 100_000;

/// A route's name, and the epoch of its evidence.
pub(crate) type RouteEpoch = (Name, Revision);

/// The observations that are not yet committed.
#[derive(Default)]
pub(crate) struct Reports {
    pending: Mutex<BTreeMap<RouteEpoch, Batch>>,
    has_pending: Notify,
}

#[derive(Default)]
struct Batch {
    report: SampleReport,
    observed: Observations,
    n_buckets: usize,
}

impl Reports {
    pub(crate) fn add(
        &self,
        route: &RouteEpoch,
        totals: LearningTotals,
        observe: impl FnOnce(&mut Observations),
    ) {
        self.update(route, |batch| {
            batch.report.totals.add(totals);
            observe(&mut batch.observed);
        });
    }

    /// Adds a sample's example, or the reason why it has none.
    pub(crate) fn add_sample(&self, route: &RouteEpoch, result: Result<Example, String>) {
        self.update(route, |Batch { report: SampleReport { examples, totals, .. }, n_buckets, .. }| {
            match result {
                Ok(example) if examples.len() < BATCH_MAX && *n_buckets < BUCKETS_MAX => {
                    *n_buckets += example.prompt.words.len();
                    examples.push(Arc::new(example));
                    totals.samples += 1;
                }
                failed => {
                    totals.failed_samples += 1;
                    totals.last_failure =
                        failed.err().or_else(|| Some("a node took too many samples".to_owned()));
                }
            }
        });
    }

    pub(super) fn add_rating(&self, route: &RouteEpoch, rating: Rating) {
        self.update(route, |Batch { report: SampleReport { ratings, .. }, n_buckets, .. }| {
            let n_own = ratings.iter().filter(|other| other.client == rating.client).count();
            if ratings.len() < BATCH_MAX && n_own < BATCH_MAX / 5 && *n_buckets < BUCKETS_MAX / 2 {
                *n_buckets += rating.prompt.words.len();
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
            let commits = pending.into_iter().map(|(route, batch)| commit(node, route, batch));
            futures_util::future::join_all(commits).await;
        }
    }

    fn update(&self, route: &RouteEpoch, update: impl FnOnce(&mut Batch)) {
        let mut pending = self.pending.lock();
        if pending.is_empty() {
            self.has_pending.notify_one();
        }
        match pending.get_mut(route) {
            Some(batch) => update(batch),
            None => update(pending.entry(route.clone()).or_default()),
        }
    }
}

async fn commit(node: &NodeContext, (route, epoch): RouteEpoch, Batch { report, observed, .. }: Batch) {
    let changes =
        vec![Change::EditLearning { route: route.clone(), epoch, edit: LearningEdit::Report(report) }];
    let command = Command::Apply(Apply { actor: Actor::Node(node.replica.node()), reason: None, changes });
    let extra = if node.replica.membership().read().level() >= LEVEL_OPTIONS {
        DetailChange { route: route.clone(), epoch, edit: DetailEdit::Observe(observed.into()) }.alone()
    } else {
        ExtraChanges::default()
    };
    // Only a route that was deleted meanwhile rejects a report.
    if let Err(error) =
        node.replica.propose_extended_catalog(command, extra, Default::default(), COMMIT_TIMEOUT).await
    {
        tracing::warn!(%error, %route, "the latest samples and totals of a learned route may be lost");
    }
}
