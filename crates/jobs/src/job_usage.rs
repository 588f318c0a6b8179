//! Adds up a job's results by group and by budget, and turns the totals into its settlement.

use crate::job_details::{JobDetails, RequestGroup};
use crate::lines::JobLines;
use crate::shares::{JobRecords, Shares, amounts, with_usage};
use quorate_catalog::ModelSpec;
use quorate_dialect::jobs::JobApi;
use quorate_domain::{Amount, BudgetId, LogTime, NanoUsd, Tokens};
use quorate_ledger::{Job, JobId, SettleJob};
use quorate_records::{BudgetCharge, RecordKind, RequestRecord, Text, Usage};
use std::collections::BTreeMap;

/// The usage of a job so far.
#[derive(Debug)]
pub struct JobUsage<'a> {
    details: &'a JobDetails,
    shares: Shares,
    by_group: Vec<Usage>,
    by_budget: BTreeMap<BudgetId, Spent>,
    n_requests: u64,
}

/// A job's usage of one budget, in its unit.
#[derive(Clone, Copy, Debug, Default)]
struct Spent {
    reported: u64,
    assumed: u64,
}

/// The end of a job.
#[derive(Clone, Debug, PartialEq)]
pub struct JobSettlement {
    /// The command for the ledger.
    pub command: SettleJob,
    /// The record, which only the node whose command is accepted may write.
    pub record: RequestRecord,
}

impl<'a> JobUsage<'a> {
    /// Starts with no usage.
    #[must_use]
    pub fn new(details: &'a JobDetails) -> Self {
        Self::with_lines(details, &JobLines::default())
    }

    /// Starts with no usage, and with the table of the job's lines.
    #[doc(hidden)]
    #[must_use]
    pub fn with_lines(details: &'a JobDetails, lines: &JobLines) -> Self {
        let (shares, by_group) = (Shares::new(details, lines), vec![Usage::default(); details.groups.len()]);
        Self { details, shares, by_group, by_budget: BTreeMap::new(), n_requests: 0 }
    }

    /// Assumes the usage of a job whose results are not known: its whole bound, or `money` if an operator has
    /// stated that. The tokens stay at their bound then, unless the job cost nothing.
    #[must_use]
    pub fn assumed(details: &'a JobDetails, money: Option<NanoUsd>) -> Self {
        Self::assumed_with_lines(details, &JobLines::default(), money)
    }

    /// Works like [`Self::assumed`], and divides each group's usage among its end users by their lines.
    #[doc(hidden)]
    #[must_use]
    pub fn assumed_with_lines(details: &'a JobDetails, lines: &JobLines, money: Option<NanoUsd>) -> Self {
        let (mut usage, mut bound) = (Self::with_lines(details, lines), details.bound().get());
        if money == Some(NanoUsd::ZERO) {
            return usage;
        }
        let (mut money, mut left) = (money.map_or(bound, NanoUsd::get), Vec::new());
        for group in &details.groups {
            left.push((group.bound.0.get(), take_part(&mut money, group.bound.1.get(), bound), group.count));
            bound = bound.saturating_sub(group.bound.1.get());
        }
        for index in 0..usage.shares.all.len() {
            let share = &usage.shares.all[index];
            let ((tokens, money, count), n_lines) = (&mut left[share.group], share.n_lines);
            let [tokens, money] = [tokens, money].map(|amount| take_part(amount, n_lines, *count));
            *count = count.saturating_sub(n_lines);
            usage.charge(&[index], index, assumed((Tokens::new(tokens), NanoUsd::new(money))), n_lines);
        }
        usage
    }

    /// Returns the number of requests that are charged.
    #[must_use]
    pub const fn n_requests(&self) -> u64 {
        self.n_requests
    }

    /// Charges one successful request. `price` returns its usage in a group and at a model's prices, or `None` if that is
    /// unknown. It is then charged the largest bound of its group.
    ///
    /// If the id fits several groups, or none, the request counts for the budgets of all of them, at the highest
    /// price (G1).
    pub fn add_request(
        &mut self,
        id: Option<&str>,
        price: impl Fn(&RequestGroup, &ModelSpec) -> Option<Usage>,
    ) {
        let JobDetails { groups, models, .. } = self.details;
        let listed = id.map(|id| self.shares.of_id(id)).filter(|shares| !shares.is_empty());
        let candidates = listed.unwrap_or_else(|| (0..groups.len()).collect());
        let in_group = |share: &usize| {
            let index = self.shares.all[*share].group;
            let group = &groups[index];
            let models = group.models.iter().filter_map(|model| models.get(*model));
            let usages =
                models.map(|model| price(group, model).unwrap_or_else(|| self.assumed_request(index)));
            Some((*share, usages.max_by_key(|usage| usage.cost_nano_usd)?))
        };
        let dearest = candidates.iter().filter_map(in_group).max_by_key(|(_, usage)| usage.cost_nano_usd);
        if let Some((share, usage)) = dearest {
            self.charge(&candidates, share, usage, 1);
        }
    }

    fn assumed_request(&self, index: usize) -> Usage {
        let (RequestGroup { bound, request_bound, .. }, so_far) =
            (&self.details.groups[index], &self.by_group[index]);
        let tokens = bound.0.saturating_sub(Tokens::new(so_far.assumed_tokens)).min(request_bound.0);
        let money = NanoUsd::new(bound.1.get().saturating_sub(so_far.assumed_nano_usd)).min(request_bound.1);
        assumed((tokens, money))
    }

    /// Records requests under one share, and charges them once to each budget of the `paying` shares.
    fn charge(&mut self, paying: &[usize], recorded: usize, usage: Usage, n_requests: u64) {
        let share = &mut self.shares.all[recorded];
        (share.usage, share.n_requests) = (share.usage.plus(usage), share.n_requests + n_requests);
        self.by_group[share.group] = self.by_group[share.group].plus(usage);
        self.n_requests += n_requests;
        let groups = paying.iter().map(|share| &self.details.groups[self.shares.all[*share].group]);
        let budgets: BTreeMap<_, _> = groups.flat_map(|group| group.budgets.iter().copied()).collect();
        for (budget, unit) in budgets {
            let (reported, assumed) = amounts(unit, &usage, n_requests);
            let spent = self.by_budget.entry(budget).or_default();
            spent.reported = spent.reported.saturating_add(reported);
            spent.assumed = spent.assumed.saturating_add(assumed);
        }
    }

    /// Returns the settlement. `error` says why the job did not run to its end, and `files` are the provider's.
    #[must_use]
    pub fn settle(
        self,
        job: (JobId, &Job),
        end: (Option<&'static str>, Vec<String>),
        now: LogTime,
    ) -> JobSettlement {
        self.settlement(job, end, now)
    }

    /// Works like [`Self::settle`], and also returns the records to write in place of the whole one.
    #[doc(hidden)]
    #[must_use]
    pub fn settle_by_end_user(
        self,
        job: (JobId, &Job),
        end: (Option<&'static str>, Vec<String>),
        now: LogTime,
    ) -> (JobSettlement, JobRecords) {
        let settlement = self.settlement(job, end, now);
        let records = self.shares.into_records(self.details, settlement.record.clone());
        (settlement, records)
    }

    fn settlement(
        &self,
        (id, job): (JobId, &Job),
        (error, files): (Option<&'static str>, Vec<String>),
        now: LogTime,
    ) -> JobSettlement {
        let (mut spent, mut charges) = (Vec::new(), Vec::new());
        for hold in &job.holds {
            let Spent { reported, assumed } = self.by_budget.get(&hold.budget).copied().unwrap_or_default();
            spent.push((hold.budget, Amount::new(reported.saturating_add(assumed))));
            let (budget, window_start_ms) = (hold.budget.get(), hold.window.start().millis());
            let parts = [(reported, false), (assumed, true)].into_iter().filter(|(amount, _)| *amount > 0);
            charges.extend(parts.map(|(amount, assumed)| BudgetCharge {
                budget,
                window_start_ms,
                amount,
                assumed,
            }));
        }
        let record = RequestRecord {
            kind: RecordKind::Job,
            ended_at: now,
            status: 200,
            error: error.map(Text::from),
            duration_us: now.since(job.opened_at).millis().saturating_mul(1_000),
            job: Some(Text::copy(&id.to_string())),
            response_id: job.provider_id.as_deref().map(Text::copy),
            provider: Some((&self.details.provider).into()),
            charges,
            ..self.details.record.clone()
        };
        let record = with_usage(record, self.details, &self.shares.all);
        // A batch is remembered for its owner's lists, and for the guardrails of its results.
        let is_kept = self.details.api != JobApi::BackgroundResponse && job.provider_id.is_some();
        let summary = is_kept.then(|| {
            let JobDetails { api, provider, routes, guardrails, .. } = self.details;
            let (provider, routes, guardrails) = (provider.clone(), routes.clone(), guardrails.clone());
            let (vendor, price_factor, models, groups) = Default::default();
            let record = RequestRecord { operation: record.operation.clone(), ..RequestRecord::default() };
            JobDetails {
                api: *api,
                provider,
                vendor,
                price_factor,
                record,
                routes,
                guardrails,
                models,
                groups,
                files,
            }
            .encode()
        });
        JobSettlement { command: SettleJob { job: id, spent, summary }, record }
    }
}

/// Takes `part` in `whole` of an amount. The last part gets all that is left, so rounding loses nothing.
fn take_part(amount: &mut u64, part: u64, whole: u64) -> u64 {
    let exact = (u128::from(*amount) * u128::from(part.min(whole))).checked_div(whole.into());
    let taken = exact.and_then(|it| u64::try_from(it).ok()).unwrap_or(*amount);
    *amount -= taken;
    taken
}

fn assumed((tokens, money): (Tokens, NanoUsd)) -> Usage {
    let (tokens, money) = (tokens.get(), money.get());
    Usage {
        total_tokens: tokens,
        assumed_tokens: tokens,
        cost_nano_usd: money,
        assumed_nano_usd: money,
        ..Usage::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::{SessionId, WindowId};
    use quorate_ledger::Hold;

    /// The details of a job as level 4 stores them. Budget 1 is the team's; 2 and 3 belong to two end users.
    const STORED: &str = r#"{"api":"openai_batch","provider":"p","price_factor":"0.5","record":{"team":"ads"},
        "routes":["cheap","dear"],"models":[
        {"name":"a","provider":"p","upstream_model":"a","context_tokens":9,"price":{"input":"1","output":"1"}},
        {"name":"b","provider":"p","upstream_model":"b","context_tokens":9,"price":{"input":"9","output":"9"}}],
        "groups":[
        {"route":"cheap","models":[0],"price_revision":1,"budgets":[[1,"nano_usd"],[2,"nano_usd"]],"count":2,
         "bound":[30,30],"request_bound":[20,20],"ids":"e8b7be4371beeff9"},
        {"route":"dear","models":[1],"price_revision":1,"budgets":[[1,"nano_usd"],[3,"nano_usd"]],"count":1,
         "bound":[10,90],"request_bound":[10,90],"ids":"06b9df6f"}]}"#;

    fn job() -> Job {
        let hold =
            |budget| Hold { budget: BudgetId::new(budget), window: WindowId::LIFETIME, amount: Amount::ZERO };
        Job {
            owner: String::new(),
            details: STORED.to_owned(),
            holds: [1, 2, 3].map(hold).into(),
            provider_id: Some("batch_1".to_owned()),
            opened_at: LogTime::default(),
            ends_at: LogTime::default(),
        }
    }

    fn spent(usage: JobUsage<'_>) -> Vec<u64> {
        let id = JobId { session: SessionId::new(1), number: 0 };
        let JobSettlement { command, record } =
            usage.settle((id, &job()), (None, vec![]), LogTime::default());
        assert_eq!(
            (record.usage.cost_nano_usd, record.team.as_deref()),
            (command.spent[0].1.get(), Some("ads"))
        );
        command.spent.iter().map(|(_, amount)| amount.get()).collect()
    }

    fn after(requests: &[(&str, bool)]) -> Vec<u64> {
        let details = JobDetails::of(&job()).unwrap();
        let mut usage = JobUsage::new(&details);
        for (id, has_usage) in requests {
            let cost = |model: &ModelSpec| model.price.input.get() / 1_000_000;
            usage.add_request(Some(id), |_, model| {
                has_usage.then(|| Usage { cost_nano_usd: cost(model), ..Usage::default() })
            });
        }
        spent(usage)
    }

    #[test]
    fn each_request_is_charged_to_its_own_budgets_and_an_unknown_one_to_all() {
        assert_eq!(after(&[("a", true), ("b", true), ("c", true)]), [11, 2, 9]);
        assert_eq!(after(&[("who", true)]), [9, 9, 9]);
    }

    #[test]
    fn requests_without_usage_are_charged_their_largest_bound_within_the_hold() {
        assert_eq!(after(&[("a", false)]), [20, 20, 0]);
        assert_eq!(after(&[("a", false), ("b", false)]), [30, 30, 0]);
    }

    #[test]
    fn a_stated_amount_is_shared_by_the_bounds() {
        let details = JobDetails::of(&job()).unwrap();
        let with = |money: Option<u64>| spent(JobUsage::assumed(&details, money.map(NanoUsd::new)));
        assert_eq!([with(None), with(Some(10)), with(Some(0))], [[120, 30, 90], [10, 2, 8], [0, 0, 0]]);
    }

    /// Returns the stored job without its ids, and a table in which Bob has a line in each group.
    fn with_end_users() -> (JobDetails, JobLines) {
        let (mut details, mut lines) = (JobDetails::of(&job()).unwrap(), JobLines::default());
        details.groups.iter_mut().for_each(|group| group.ids.clear());
        for (group, end_user, id) in [(0, "ann", "a"), (0, "bob", "b"), (1, "bob", "c")] {
            let ids = [crate::lines::LineId::of(id)];
            lines.add(group, quorate_domain::EndUserId::parse(end_user).ok().as_ref(), ids);
        }
        (details, lines)
    }

    #[test]
    fn each_end_user_gets_a_record_with_its_own_charges() {
        let (details, lines) = with_end_users();
        let usage = JobUsage::assumed_with_lines(&details, &lines, None);
        let (_, records) =
            usage.settle_by_end_user(("1-0".parse().unwrap(), &job()), (None, vec![]), LogTime::default());
        let shown = records.map(|record| {
            let charges: Vec<_> = record.charges.iter().map(|charge| charge.amount).collect();
            format!("{} {} {charges:?}", &*record.end_user.unwrap(), record.usage.cost_nano_usd)
        });
        assert_eq!(shown.collect::<Vec<_>>(), ["bob 105 [105, 15, 90]", "ann 15 [15, 15]"]);
    }

    #[test]
    fn below_level_5_the_ids_are_stored_as_released() {
        let (mut details, lines) = with_end_users();
        lines.store_in(&mut details);
        assert_eq!(JobDetails::of(&job()), Some(details));
    }

    #[test]
    fn details_come_back_unchanged_with_their_discount() {
        let details = JobDetails::of(&job()).unwrap();
        assert_eq!(details.models[0].price.factor, "0.5".parse().ok());
        assert_eq!(JobDetails::of(&Job { details: details.encode(), ..job() }), Some(details));
    }
}
