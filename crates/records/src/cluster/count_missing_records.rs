//! Counts the requests whose records were dropped, have expired or were lost with a disk.
//!
//! Totals outlast all of those, so the count is the difference between the totals and the records.

use super::node_service::ClusterRecords;
use super::queries::ClusterResult;
use crate::query::{SpendQuery, SpendReport};
use futures_util::future::{OptionFuture, join};
use std::time::Duration;

impl ClusterRecords {
    /// Returns a report from the records, and the number of requests that it may lack because they have none.
    ///
    /// The number covers whole hours, and only the conditions that totals can check. It is `None` if a node's
    /// part is missing.
    pub async fn report_and_missing_records(
        &self,
        query: &SpendQuery,
        timeout: Duration,
    ) -> (ClusterResult<SpendReport>, Option<u64>) {
        let mut wider = query.only_total();
        wider.filter.0.retain(|(field, _)| field.is_in_totals());
        wider.round_range(self.store.clock.wall()).expect("only a query by hour can fail");
        let count =
            |it: &ClusterResult<SpendReport>| it.missing.is_empty().then_some(it.value.total.requests);
        // The totals come first, so that a request which ends meanwhile does not count as missing.
        let in_totals = count(&self.report(&wider, timeout / 4).await);
        let is_wider = (&wider.filter, wider.range) != (&query.filter, query.range);
        let counting = OptionFuture::from(is_wider.then(|| self.report_from_records(&wider, timeout)));
        let (report, counted) = join(self.report_from_records(query, timeout), counting).await;
        let in_records = count(counted.as_ref().unwrap_or(&report));
        (report, in_totals.zip(in_records).map(|(all, kept)| all.saturating_sub(kept)))
    }
}
