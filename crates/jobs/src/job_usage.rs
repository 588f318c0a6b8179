//! Adds up a job's results by group and by budget, and turns the totals into its settlement.

use crate::job_details::{JobDetails, RequestGroup, hash};
use quorate_catalog::ModelSpec;
use quorate_dialect::jobs::JobApi;
use quorate_domain::{Amount, BudgetId, LogTime, NanoUsd, Tokens, Unit};
use quorate_ledger::{Job, JobId, SettleJob};
use quorate_records::{Attempt, BudgetCharge, RecordKind, RequestRecord, Text, Usage};
use std::collections::{BTreeMap, HashMap};

/// The usage of a job so far.
#[derive(Debug)]
pub struct JobUsage<'a> {
    details: &'a JobDetails,
    groups_by_id: HashMap<u32, Vec<usize>>,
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
        let mut groups_by_id = HashMap::<_, Vec<_>>::new();
        for (index, group) in details.groups.iter().enumerate() {
            group.hashes().for_each(|hash| groups_by_id.entry(hash).or_default().push(index));
        }
        let by_group = vec![Usage::default(); details.groups.len()];
        Self { details, groups_by_id, by_group, by_budget: BTreeMap::new(), n_requests: 0 }
    }

    /// Assumes the usage of a job whose results are not known: its whole bound, or `money` if an operator has
    /// stated that. The tokens stay at their bound then, unless the job cost nothing.
    #[must_use]
    pub fn assumed(details: &'a JobDetails, money: Option<NanoUsd>) -> Self {
        let (mut usage, bound) = (Self::new(details), u128::from(details.bound().get()));
        if money == Some(NanoUsd::ZERO) {
            return usage;
        }
        let (mut bounds, mut shared) = (0, 0);
        for (index, group) in details.groups.iter().enumerate() {
            // Each group gets its share of the amount. Rounding the running sum loses nothing.
            bounds += u128::from(group.bound.1.get());
            let all = money.map_or(bound, |money| money.get().into());
            let sum = (all * bounds).checked_div(bound).unwrap_or(all);
            let share = u64::try_from(sum - std::mem::replace(&mut shared, sum)).unwrap_or(u64::MAX);
            usage.charge(&[index], index, assumed((group.bound.0, NanoUsd::new(share))), group.count);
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
        let listed = id.and_then(|id| self.groups_by_id.get(&hash(id))).cloned();
        let candidates = listed.unwrap_or_else(|| (0..groups.len()).collect());
        let in_group = |index: &usize| {
            let group = &groups[*index];
            let models = group.models.iter().filter_map(|model| models.get(*model));
            let usages =
                models.map(|model| price(group, model).unwrap_or_else(|| self.assumed_request(*index)));
            Some((*index, usages.max_by_key(|usage| usage.cost_nano_usd)?))
        };
        let dearest = candidates.iter().filter_map(in_group).max_by_key(|(_, usage)| usage.cost_nano_usd);
        if let Some((group, usage)) = dearest {
            self.charge(&candidates, group, usage, 1);
        }
    }

    fn assumed_request(&self, index: usize) -> Usage {
        let (RequestGroup { bound, request_bound, .. }, so_far) =
            (&self.details.groups[index], &self.by_group[index]);
        let tokens = bound.0.saturating_sub(Tokens::new(so_far.assumed_tokens)).min(request_bound.0);
        let money = NanoUsd::new(bound.1.get().saturating_sub(so_far.assumed_nano_usd)).min(request_bound.1);
        assumed((tokens, money))
    }

    /// Records requests under one group, and charges them once to each budget of the `paying` groups.
    fn charge(&mut self, paying: &[usize], recorded: usize, usage: Usage, n_requests: u64) {
        self.by_group[recorded] = self.by_group[recorded].plus(usage);
        self.n_requests += n_requests;
        let budgets: BTreeMap<_, _> =
            paying.iter().flat_map(|group| self.details.groups[*group].budgets.iter().copied()).collect();
        for (budget, unit) in budgets {
            let (all, assumed) = match unit {
                Unit::Tokens => (usage.total_tokens, usage.assumed_tokens),
                Unit::NanoUsd => (usage.cost_nano_usd, usage.assumed_nano_usd),
                Unit::Requests => (n_requests, 0),
                Unit::Permits => (0, 0),
            };
            let spent = self.by_budget.entry(budget).or_default();
            spent.reported = spent.reported.saturating_add(all.saturating_sub(assumed));
            spent.assumed = spent.assumed.saturating_add(assumed);
        }
    }

    /// Returns the settlement. `error` says why the job did not run to its end, and `files` are the provider's.
    #[must_use]
    pub fn settle(
        self,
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
        let attempts = self.attempts();
        let record = RequestRecord {
            kind: RecordKind::Job,
            ended_at: now,
            status: 200,
            error: error.map(Text::from),
            duration_us: now.since(job.opened_at).millis().saturating_mul(1_000),
            job: Some(Text::copy(&id.to_string())),
            response_id: job.provider_id.as_deref().map(Text::copy),
            route: attempts.last().and_then(|last| last.route.clone()),
            provider: Some((&self.details.provider).into()),
            model: attempts.last().and_then(|last| last.model.clone()),
            usage: attempts.iter().fold(Usage::default(), |sum, attempt| sum.plus(attempt.usage)),
            attempts,
            charges,
            ..self.details.record.clone()
        };
        // A batch is remembered for its owner's lists, and for the guardrails of its results.
        let is_kept = self.details.api != JobApi::BackgroundResponse && job.provider_id.is_some();
        let summary = is_kept.then(|| {
            let JobDetails { api, provider, routes, guardrails, .. } = self.details;
            let (provider, routes, guardrails) = (provider.clone(), routes.clone(), guardrails.clone());
            let (vendor, price_factor, record, models, groups) = Default::default();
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

    /// Returns one attempt for each route and model.
    fn attempts(&self) -> Vec<Attempt> {
        let mut attempts = BTreeMap::new();
        for (group, usage) in self.details.groups.iter().zip(&self.by_group) {
            let Some(model) = group.models.first().and_then(|it| self.details.models.get(*it)) else {
                continue;
            };
            let attempt = attempts.entry((&group.route, group.models[0])).or_insert_with(|| Attempt {
                provider: (&self.details.provider).into(),
                vendor: self.details.vendor.as_ref().map(Text::from),
                route: Some((&group.route).into()),
                model: Some((&model.name).into()),
                upstream_model: Some(Text::copy(model.upstream_model.as_str())),
                price_revision: Some(group.price_revision.get()),
                ..Attempt::default()
            });
            attempt.usage = attempt.usage.plus(*usage);
        }
        attempts.into_values().collect()
    }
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

    #[test]
    fn details_come_back_unchanged_with_their_discount() {
        let details = JobDetails::of(&job()).unwrap();
        assert_eq!(details.models[0].price.factor, "0.5".parse().ok());
        assert_eq!(JobDetails::of(&Job { details: details.encode(), ..job() }), Some(details));
    }
}
