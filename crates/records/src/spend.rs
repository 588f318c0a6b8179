//! Spend totals: what records add up to, by owner, route and model, and by budget.

use crate::record::{BudgetCharge, RecordKind, RequestRecord, TenantTimes, Usage};
use crate::text::Text;
use quorate_domain::LogTime;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};

pub(crate) const MINUTE_MS: u64 = 60_000;
pub(crate) const HALF_HOUR_MS: u64 = 30 * MINUTE_MS;
pub(crate) const HOUR_MS: u64 = 3_600_000;
pub(crate) const DAY_MS: u64 = 24 * HOUR_MS;

/// The sums of a group of requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Amounts {
    /// Requests of clients, each counted under its last attempt.
    pub requests: u64,
    /// The requests that ended with an error.
    pub errors: u64,
    /// The requests that the cache served.
    pub cache_hits: u64,
    /// What cached responses would have cost.
    pub saved_nano_usd: u64,
    /// What the semantic cache spent on these requests. It is also in `usage`, under the routes it called.
    pub cache_cost_nano_usd: u64,
    /// What the mark-ups of teams and organisations add to the cost.
    pub markup_nano_usd: u64,
    /// What their attempts were charged.
    #[serde(flatten)]
    pub usage: Usage,
}

/// The fields by which totals are kept. Clients cannot make up values of any of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SpendKey {
    pub(crate) key: Option<u64>,
    pub(crate) user: Option<Text>,
    pub(crate) team: Option<Text>,
    pub(crate) organisation: Option<Text>,
    pub(crate) tenants: TenantTimes,
    pub(crate) tags: Vec<Text>,
    pub(crate) operation: Text,
    pub(crate) route: Option<Text>,
    pub(crate) provider: Option<Text>,
    pub(crate) model: Option<Text>,
    /// The minute of its period at which the row counts. An hour's file has 0 or 30, for zones such as
    /// India's. A day's file has none, and neither has a file of an earlier release.
    pub(crate) minute: Option<u64>,
}

/// One row of a spend file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SpendRow {
    /// The start of the hour or day.
    pub(crate) start: LogTime,
    pub(crate) key: SpendKey,
    pub(crate) amounts: Amounts,
}

/// What the records say was charged to one window of a budget, in its unit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargeRow {
    /// The budget's id.
    pub budget: u64,
    /// The start of the window, in milliseconds since 1970. Zero for a budget without windows.
    pub window_start_ms: u64,
    /// The charges for usage that providers reported.
    pub reported: u64,
    /// The charges for attempts without usage.
    pub assumed: u64,
}

/// The stretch of time that a spend file covers, in UTC.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Period {
    /// Counted from 1970.
    Hour(u64),
    /// Counted from 1970.
    Day(u64),
    /// A day, whose file has the charges by budget instead of the spend.
    Charges(u64),
}

/// Sums by key, and by budget and window.
#[derive(Clone, Debug, Default)]
pub(crate) struct Totals {
    pub(crate) spend: HashMap<SpendKey, Amounts>,
    pub(crate) charges: BTreeMap<(u64, u64), ChargeRow>,
}

impl SpendKey {
    /// Returns the time at which a row counts, given the start of its period.
    pub(crate) fn counts_at(&self, start: LogTime) -> LogTime {
        let offset = self.minute.unwrap_or(0).saturating_mul(MINUTE_MS);
        LogTime::from_millis(start.millis().saturating_add(offset))
    }
}

impl Totals {
    pub(crate) fn add_record(&mut self, record: &RequestRecord) {
        shares(record).for_each(|(key, amounts)| self.add_spend(key, &amounts));
        self.add_charges_of(record);
    }

    pub(crate) fn add_charges_of(&mut self, record: &RequestRecord) {
        for &BudgetCharge { budget, window_start_ms, amount, assumed } in &record.charges {
            let (reported, assumed) = if assumed { (0, amount) } else { (amount, 0) };
            self.add_charges(ChargeRow { budget, window_start_ms, reported, assumed });
        }
    }

    pub(crate) fn add_spend(&mut self, key: SpendKey, amounts: &Amounts) {
        self.spend.entry(key).or_default().add(amounts);
    }

    pub(crate) fn add_charges(&mut self, row: ChargeRow) {
        let sum = self.charges.entry((row.budget, row.window_start_ms)).or_default();
        let (reported, assumed) =
            (sum.reported.saturating_add(row.reported), sum.assumed.saturating_add(row.assumed));
        *sum = ChargeRow { reported, assumed, ..row };
    }
}

impl Amounts {
    /// Adds other sums to these.
    pub const fn add(&mut self, more: &Self) {
        self.requests = self.requests.saturating_add(more.requests);
        self.errors = self.errors.saturating_add(more.errors);
        self.cache_hits = self.cache_hits.saturating_add(more.cache_hits);
        self.saved_nano_usd = self.saved_nano_usd.saturating_add(more.saved_nano_usd);
        self.cache_cost_nano_usd = self.cache_cost_nano_usd.saturating_add(more.cache_cost_nano_usd);
        self.markup_nano_usd = self.markup_nano_usd.saturating_add(more.markup_nano_usd);
        self.usage = self.usage.plus(more.usage);
    }

    /// Returns the cost with its mark-ups.
    #[must_use]
    pub const fn charge_nano_usd(&self) -> u64 {
        self.usage.cost_nano_usd.saturating_add(self.markup_nano_usd)
    }
}

impl Period {
    /// Returns the periods that contain a time.
    pub(crate) const fn containing(at: LogTime) -> [Self; 3] {
        let day = at.millis() / DAY_MS;
        [Self::Hour(at.millis() / HOUR_MS), Self::Day(day), Self::Charges(day)]
    }

    pub(crate) const fn start(self) -> LogTime {
        LogTime::from_millis(match self {
            Self::Hour(hour) => hour.saturating_mul(HOUR_MS),
            Self::Day(day) | Self::Charges(day) => day.saturating_mul(DAY_MS),
        })
    }

    pub(crate) const fn end(self) -> LogTime {
        let length = if matches!(self, Self::Hour(_)) { HOUR_MS } else { DAY_MS };
        LogTime::from_millis(self.start().millis().saturating_add(length))
    }

    /// Returns the day that contains the period.
    pub(crate) const fn day(self) -> Self {
        Self::Day(self.start().millis() / DAY_MS)
    }
}

/// Splits a record among the models that it was charged for. The last attempt counts as the request.
pub(crate) fn shares(record: &RequestRecord) -> impl Iterator<Item = (SpendKey, Amounts)> {
    let n_shares = if record.kind == RecordKind::Feedback { 0 } else { record.attempts.len().max(1) };
    (0..n_shares).filter_map(move |index| {
        let attempt = record.attempts.get(index);
        let usage = attempt.map(|attempt| attempt.usage).unwrap_or_default();
        let is_counted = index + 1 == n_shares && record.kind == RecordKind::Request;
        let errors = u64::from(is_counted && record.error.is_some());
        let cache_hits = u64::from(is_counted && record.is_cache_hit());
        let saved_nano_usd = record.saved_nano_usd.filter(|_| is_counted).unwrap_or(0);
        let cache_cost_nano_usd = record.cache_cost_nano_usd.filter(|_| is_counted).unwrap_or(0);
        let key = || SpendKey {
            key: record.key,
            user: record.user.clone(),
            team: record.team.clone(),
            organisation: record.organisation.clone(),
            tenants: record.tenants,
            tags: record.tags.clone(),
            operation: record.operation.clone(),
            route: attempt.map_or(&record.route, |attempt| &attempt.route).clone(),
            provider: attempt.map(|attempt| attempt.provider.clone()),
            model: attempt.and_then(|attempt| attempt.model.clone()),
            minute: None,
        };
        (is_counted || usage.is_charged()).then(|| {
            let (requests, markup_nano_usd) = (is_counted.into(), record.markup_on(&usage));
            let amounts = Amounts {
                requests,
                errors,
                cache_hits,
                saved_nano_usd,
                cache_cost_nano_usd,
                markup_nano_usd,
                usage,
            };
            (key(), amounts)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_data::{attempt, record};

    fn summary(record: &RequestRecord) -> Vec<(Option<String>, u64, u64)> {
        let model = |key: SpendKey| key.model.map(|model| model.to_string());
        shares(record).map(|(key, it)| (model(key), it.requests, it.usage.cost_nano_usd)).collect()
    }

    #[test]
    fn each_model_gets_its_own_charge_and_the_last_one_the_request() {
        let attempts = vec![attempt("free", 0), attempt("timed-out", 7), attempt("served", 5)];
        let failed_over = RequestRecord { attempts, ..record(1) };
        assert_eq!(summary(&failed_over), [(Some("timed-out".into()), 0, 7), (Some("served".into()), 1, 5)]);
    }

    #[test]
    fn only_a_clients_request_is_counted() {
        assert_eq!(summary(&RequestRecord { attempts: Vec::new(), ..record(1) }), [(None, 1, 0)]);
        let of_kind = |kind| summary(&RequestRecord { kind, attempts: vec![attempt("m", 3)], ..record(1) });
        assert_eq!(of_kind(RecordKind::Hedge), [(Some("m".into()), 0, 3)]);
        assert_eq!(of_kind(RecordKind::Feedback), []);
    }
}
