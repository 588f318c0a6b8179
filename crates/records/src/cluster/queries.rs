//! Asks every member at once, and merges what arrives before the deadline.

use super::node_service::ClusterRecords;
use super::protocol::Request;
use crate::query::{KeyCosts, NO_KEY, RecordPage, RecordQuery, ReportRow, SpendQuery, SpendReport};
use crate::record::{Bodies, RequestRecord};
use crate::spend::{ChargeRow, Totals};
use crate::store::Partial;
use futures_util::future::join_all;
use quorate_domain::LogTime;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The share of a query's timeout that a node may spend reading. The rest is for its reply.
const READ_PERCENT: u64 = 80;

/// The result of a query, and the nodes whose part it may lack.
#[derive(Debug)]
pub struct ClusterResult<T> {
    /// What was found.
    pub value: T,
    /// Empty if the result is complete.
    pub missing: Vec<MissingNode>,
}

/// A node whose records are missing from a result, wholly or in part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingNode {
    /// Its id.
    pub node: u64,
    /// Why, for the operator.
    pub reason: String,
}

/// The replies of the members.
struct Replies<T> {
    values: Vec<T>,
    missing: Vec<MissingNode>,
    /// The members that sent nothing.
    silent: Vec<u64>,
}

impl ClusterRecords {
    /// Returns the newest matching records.
    pub async fn search(&self, query: &RecordQuery, timeout: Duration) -> ClusterResult<Vec<RequestRecord>> {
        let ClusterResult { value, missing } = self.scan(query, None, timeout).await;
        ClusterResult { value: value.records, missing }
    }

    /// Searches until the page is full, or for about `scan_ms`.
    pub async fn scan(
        &self,
        query: &RecordQuery,
        scan_ms: Option<u64>,
        timeout: Duration,
    ) -> ClusterResult<RecordPage> {
        let (removed, within_ms) = (self.handed_over(), read_ms(timeout));
        let request = Request::Search { query: query.clone(), removed, scan_ms, within_ms };
        let Replies { values, missing, .. } = self.call_all(|_| request.clone(), timeout).await;
        let mut page = query.join(values);
        if self.store.hide_erased(&mut page.records) {
            page.records.retain(|record| query.matches(record));
        }
        ClusterResult { value: page, missing }
    }

    /// Returns a spend report. From totals, the ends of the range are rounded up to [`SpendQuery::STEP_MS`].
    pub async fn report(&self, query: &SpendQuery, timeout: Duration) -> ClusterResult<SpendReport> {
        if query.uses_totals() {
            self.report_from_totals(query, timeout).await
        } else {
            self.report_from_records(query, timeout).await
        }
    }

    /// Returns a report with its full total and at least its first `count` rows. Ranking keys takes two rounds:
    /// the cost of every key, and then, within half the timeout again, all amounts of the most expensive.
    pub async fn first_rows(
        &self,
        query: &SpendQuery,
        count: usize,
        timeout: Duration,
    ) -> ClusterResult<SpendReport> {
        if !query.ranks_keys() {
            return self.report(query, timeout).await;
        }
        let costs =
            self.read_totals(|nodes| Request::KeyCosts { query: query.clone(), nodes }, timeout).await;
        let keys = self.store.blocking(move |_| KeyCosts::top(costs.value, count)).await;
        let of = |nodes| Request::ReportOfKeys { query: query.clone(), nodes, keys: keys.clone() };
        let ClusterResult { value, mut missing } = self.read_totals(of, timeout / 2).await;
        missing.extend(costs.missing);
        missing.sort_by_key(|it| it.node);
        missing.dedup_by_key(|it| it.node);
        ClusterResult { value: self.merge(value).await, missing }
    }

    /// Returns a report with its full total, and at least the groups of some rows of another range.
    pub async fn same_groups(
        &self,
        query: &SpendQuery,
        rows: &[ReportRow],
        timeout: Duration,
    ) -> ClusterResult<SpendReport> {
        if !query.ranks_keys() {
            return self.report(query, timeout).await;
        }
        let key = |row: &ReportRow| row.values.first()?.as_deref()?.parse().ok();
        let keys: BTreeSet<u64> = rows.iter().map(|row| key(row).unwrap_or(NO_KEY)).collect();
        let of = |nodes| Request::ReportOfKeys { query: query.clone(), nodes, keys: keys.clone() };
        let ClusterResult { value, missing } = self.read_totals(of, timeout).await;
        ClusterResult { value: self.merge(value).await, missing }
    }

    async fn report_from_totals(&self, query: &SpendQuery, timeout: Duration) -> ClusterResult<SpendReport> {
        let of = |nodes| Request::ReportFromTotals { query: query.clone(), nodes };
        let ClusterResult { value, missing } = self.read_totals(of, timeout).await;
        ClusterResult { value: self.merge(value).await, missing }
    }

    /// Returns what the records say was charged to each window of a budget, from the one that starts at `from`.
    pub async fn charges(
        &self,
        budget: u64,
        from: LogTime,
        timeout: Duration,
    ) -> ClusterResult<Vec<ChargeRow>> {
        let of = |nodes| Request::Charges { budget, from, nodes, within_ms: read_ms(timeout) };
        let ClusterResult { value, missing } = self.read_totals::<Vec<ChargeRow>>(of, timeout).await;
        let mut sums = Totals::default();
        value.into_iter().flatten().for_each(|row| sums.add_charges(row));
        ClusterResult { value: sums.charges.into_values().collect(), missing }
    }

    /// Each member answers from its own totals. This node's copies stand in for silent and removed nodes.
    async fn read_totals<T: DeserializeOwned + Send + 'static>(
        &self,
        of: impl Fn(BTreeSet<u64>) -> Request,
        timeout: Duration,
    ) -> ClusterResult<Vec<T>> {
        let (members, mut copied) = (self.peers.members(), self.peers.removed());
        copied.retain(|node| members.iter().all(|member| member.node != *node));
        let nodes = members.iter().map(|member| member.node);
        let Replies { mut values, mut missing, silent } =
            self.call_each(nodes, |node| of([node].into()), timeout).await;
        for node in missing.iter_mut().filter(|it| silent.contains(&it.node) && it.node != self.store.node) {
            node.reason.push_str("; the report includes the last copy of its totals");
            copied.insert(node.node);
        }
        if !copied.is_empty() {
            let copies = self.call_each([self.store.node].into_iter(), |_| of(copied.clone()), timeout).await;
            values.extend(copies.values);
            missing.extend(copies.missing);
        }
        ClusterResult { value: values, missing }
    }

    pub(super) async fn report_from_records(
        &self,
        query: &SpendQuery,
        timeout: Duration,
    ) -> ClusterResult<SpendReport> {
        let (removed, within_ms) = (self.handed_over(), read_ms(timeout));
        let request = Request::ReportFromRecords { query: query.clone(), removed, within_ms };
        let replies = self.call_all::<BTreeMap<u64, SpendReport>>(|_| request.clone(), timeout).await;
        // A drained node answers beside its heir, and one that was drained twice may have two. The fullest report
        // counts.
        let mut reports: Vec<_> = replies.values.into_iter().flatten().collect();
        reports.sort_by_key(|(_, it)| (it.total.requests, it.total.usage.cost_nano_usd, it.running));
        let by_source: BTreeMap<_, _> = reports.into_iter().collect();
        ClusterResult { value: self.merge(by_source.into_values().collect()).await, missing: replies.missing }
    }

    async fn merge(&self, reports: Vec<SpendReport>) -> SpendReport {
        let merge = |mut all: SpendReport, more| {
            all.merge(more);
            all
        };
        self.store.blocking(move |_| reports.into_iter().reduce(merge).unwrap_or_default()).await
    }

    /// Returns the bodies of a record, if they were captured and are still kept.
    pub async fn bodies(&self, record: &RequestRecord, timeout: Duration) -> ClusterResult<Option<Bodies>> {
        self.bodies_by_id(record, record.bodies_id, timeout).await
    }

    /// Returns the provider's message about a failed request, if it is still kept.
    pub async fn provider_message(
        &self,
        record: &RequestRecord,
        timeout: Duration,
    ) -> ClusterResult<Option<String>> {
        let ClusterResult { value, missing } =
            self.bodies_by_id(record, record.failure.provider_message_id, timeout).await;
        ClusterResult { value: value.and_then(|bodies| bodies.response), missing }
    }

    async fn bodies_by_id(
        &self,
        record: &RequestRecord,
        id: Option<u64>,
        timeout: Duration,
    ) -> ClusterResult<Option<Bodies>> {
        let Some(id) = id else { return ClusterResult { value: None, missing: Vec::new() } };
        let request = Request::Bodies { node: record.node, ended_at: record.ended_at, id };
        let has_heir = self.handed_over().contains(&record.node);
        let members = self.peers.members().into_iter().map(|member| member.node);
        let holders = members.filter(|node| has_heir || *node == record.node);
        let replies = self.call_each::<Option<Bodies>>(holders, |_| request.clone(), timeout).await;
        ClusterResult { value: replies.values.into_iter().flatten().next(), missing: replies.missing }
    }

    /// Returns the nodes whose heirs answer for them: the removed ones, and the drained ones, which may be stopped.
    fn handed_over(&self) -> BTreeSet<u64> {
        let drained = self.peers.members().into_iter().filter(|it| !it.is_serving).map(|it| it.node);
        drained.chain(self.peers.removed()).collect()
    }

    async fn call_all<T: DeserializeOwned + Send + 'static>(
        &self,
        request: impl Fn(u64) -> Request,
        timeout: Duration,
    ) -> Replies<T> {
        let members = self.peers.members();
        let mut replies = self.call_each(members.iter().map(|member| member.node), request, timeout).await;
        let is_drained = |node| members.iter().any(|member| member.node == node && !member.is_serving);
        for node in
            replies.missing.iter_mut().filter(|it| replies.silent.contains(&it.node) && is_drained(it.node))
        {
            node.reason.push_str("; the result includes the records that its drain has copied");
        }
        replies
    }

    async fn call_each<T: DeserializeOwned + Send + 'static>(
        &self,
        nodes: impl Iterator<Item = u64>,
        request: impl Fn(u64) -> Request,
        timeout: Duration,
    ) -> Replies<T> {
        let mut calls = Vec::new();
        for node in nodes {
            let request = request(node).guarded(self.store.clock.wall());
            calls.push(async move { (node, self.call::<Partial<T>>(node, (&request, &[]), timeout).await) });
        }
        let mut replies = Replies { values: Vec::new(), missing: Vec::new(), silent: Vec::new() };
        for (node, reply) in join_all(calls).await {
            let problem = match reply {
                Ok(Partial { value, problem }) => {
                    replies.values.push(value);
                    problem
                }
                Err(reason) => {
                    replies.silent.push(node);
                    Some(reason)
                }
            };
            replies.missing.extend(problem.map(|reason| MissingNode { node, reason }));
        }
        replies
    }
}

fn read_ms(timeout: Duration) -> u64 {
    u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX) / 100 * READ_PERCENT
}
