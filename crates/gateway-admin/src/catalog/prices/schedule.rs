//! The task with which the leader loads the cluster's price source, and its alerts.

use super::edits::{Terms, load_source};
use crate::auth::caller::Administrator;
use crate::error::AdminError;
use crate::node_traits::price_download::PriceDownload;
use crate::responses::PriceUpdate;
use crate::state::Admin;
use futures_util::future::BoxFuture;
use quorate_alerts::{Finding, Incident};
use quorate_catalog::internal::PriceSource;
use quorate_domain::{MonoTime, Span, Subject};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How often the task looks whether a load is due.
const TICK: Duration = Duration::from_secs(1);
/// The longest wait after a load that has failed.
const RETRY_DELAY_MAX: Duration = Duration::from_secs(10 * 60);
/// The most models that an alert names.
const NAMED_MAX: usize = 5;

impl Admin {
    /// Loads the price source whenever that is due and this node leads. A new leader loads it at once. It is
    /// unstable.
    #[doc(hidden)]
    #[inline(never)]
    pub fn load_prices_on_schedule(
        self: Arc<Self>,
        downloads: Arc<dyn PriceDownload>,
    ) -> BoxFuture<'static, ()> {
        self.price_download.get_or_init(|| downloads);
        Box::pin(async move {
            let mut last = None::<(PriceSource, MonoTime)>;
            loop {
                tokio::time::sleep(TICK).await;
                let Some(source) = self.source_of_leader() else {
                    (last, *self.price_source_failure.lock()) = (None, None);
                    continue;
                };
                let has_failed = self.price_source_failure.lock().is_some();
                let interval = Duration::from(source.interval());
                let wait = if has_failed { interval.min(RETRY_DELAY_MAX) } else { interval };
                if last
                    .as_ref()
                    .is_some_and(|(loaded, at)| *loaded == source && self.clock.mono().since(*at) < wait)
                {
                    continue;
                }
                let failure = self.load_and_alert(&source).await.err().map(|error| cause(&error));
                if let Some(error) = &failure {
                    tracing::warn!(error, "cannot load the price source: retrying");
                }
                (last, *self.price_source_failure.lock()) = (Some((source, self.clock.mono())), failure);
            }
        })
    }

    /// Returns the incident of a price source whose last load has failed.
    pub(crate) fn price_source_incident(&self) -> Option<Incident> {
        let failure = self.price_source_failure.lock().clone()?;
        let message = format!("prices cannot be loaded, and stay as they are: {failure}");
        Some(Incident { kind: "price_source_failed", subject: "cluster".to_owned(), message })
    }

    fn source_of_leader(&self) -> Option<PriceSource> {
        let replica = self.replica().ok()?;
        let source = replica.catalog().read().options_of(&Subject::Cluster).price_source?;
        (replica.status().leader == Some(replica.node())).then_some(source)
    }

    async fn load_and_alert(&self, source: &PriceSource) -> Result<(), AdminError> {
        let replica = self.replica()?;
        let caller = Administrator::of_node(&**replica, "the schedule of the price source")?;
        let PriceUpdate { waiting, version, .. } =
            load_source(self, &caller, source, Terms::default()).await?;
        let names: BTreeSet<_> = waiting.iter().map(|row| row.model.as_str()).collect();
        if names.is_empty() {
            return Ok(());
        }
        let more = names.len().saturating_sub(NAMED_MAX);
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        let names = Vec::from_iter(names.into_iter().take(NAMED_MAX)).join(", ");
        let now = replica.ledger().read().time();
        let finding = Finding {
            key: format!("price_fall/{version}"),
            quiet_until: now.plus(Span::from_millis(60_000)),
            kind: "price_fall".to_owned(),
            subject: "cluster".to_owned(),
            message: format!(
                "new prices for the models {names}{more} wait for approval: see `quorate prices show`"
            ),
            details: [].into(),
        };
        self.fire(std::iter::once(finding), now).await
    }
}

/// Describes a failure without the words that blame a request.
fn cause(error: &AdminError) -> String {
    if let AdminError::Body(text) | AdminError::Request(text) = error {
        text.clone()
    } else {
        error.to_string()
    }
}
