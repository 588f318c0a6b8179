//! Finds what a batch needs of each budget, reserves that, and describes it for the batch's job.

use super::batch_bound::{BatchBound, KindTotal, TOO_MIXED, total_cost};
use super::provider_budget_lookup;
use super::reserve::Reserver;
use crate::admission::{Admission, through_outage};
use crate::error::{BatchError, RequestError};
use crate::node_context::NodeContext;
use crate::request::Payer;
use futures_util::future::try_join_all;
use quorate_catalog::{Attribution, EndUser};
use quorate_domain::{BudgetId, EndUserId, NanoUsd, Subject, Tokens, Unit};
use quorate_gateway_funds::Unsent;
use quorate_jobs::internal::{JobLines, N_STEPS};
use quorate_jobs::{JobDetails, RequestGroup};
use quorate_ledger::Reserve;
use quorate_rules::internal::{Call, Caller, Content, Destination, Purpose};
use quorate_wallet::{Charge, Cost, Need, Reservation};
use std::collections::BTreeMap;
use std::num::NonZeroU8;
use std::time::Duration;

/// A job's details and holds must fit into one command of the log.
const JOB_BYTES_MAX: usize = 960 << 10;
const HOLD_BYTES_MAX: usize = 96;
/// The most budgets of end users that are queued for at once.
const CONCURRENT_MAX: usize = 128;

type BudgetList = Vec<(BudgetId, Unit)>;

/// The budgets of a batch, as they are now.
#[derive(Default, PartialEq)]
pub(crate) struct BatchBudgets {
    demands: BTreeMap<BudgetId, Demand>,
    /// The index of the job's group for each kind of line and its budgets.
    job_groups: BTreeMap<(usize, BudgetList), usize>,
    /// The same index for each group of the [`BatchBound`].
    by_group: Vec<usize>,
}

/// What a batch needs of one budget at each step.
#[derive(PartialEq)]
struct Demand {
    amounts: [u64; N_STEPS],
    /// The first line of the end user whose budget it is.
    line: Option<usize>,
}

impl BatchBudgets {
    /// Decides the batch's lines again by the current key, and finds their budgets.
    ///
    /// # Errors
    /// A line is no longer allowed, a budget needs a bound that a line lacks, or there are too many budgets.
    pub(crate) async fn find(
        admission: &Admission,
        payer: &Payer,
        bound: &BatchBound,
    ) -> Result<Self, BatchError> {
        let (node, mut found) = (&admission.keys.node, Self::default());
        for group in bound.groups() {
            let (index, end_user, line) = (group[0].kind, &group[0].end_user, group[0].number);
            let kind = &bound.kinds[index];
            let budgets = through_outage(node, payer.headers.expose(), || {
                budgets_of(admission, payer, kind, end_user.as_ref())
            });
            let budgets = budgets.await.map_err(|error| BatchError::at(line, error))?;
            let costs: [Cost; N_STEPS] = std::array::from_fn(|step| total_cost(group, step));
            for &(budget, unit) in &budgets {
                if let Some(error) = kind.unbounded.clone().filter(|_| unit != Unit::Requests) {
                    return Err(BatchError::at(line, error));
                }
                let start =
                    || Demand { amounts: [0; N_STEPS], line: is_end_users(node, budget).then_some(line) };
                for (amount, cost) in
                    found.demands.entry(budget).or_insert_with(start).amounts.iter_mut().zip(costs)
                {
                    *amount = amount.saturating_add(if unit == Unit::Requests {
                        group.len() as u64
                    } else {
                        cost.to_reserve(unit).get()
                    });
                }
            }
            let next = found.job_groups.len();
            found.by_group.push(*found.job_groups.entry((index, budgets)).or_insert(next));
            if found.demands.len() * HOLD_BYTES_MAX > JOB_BYTES_MAX {
                return Err(TOO_MIXED.into());
            }
            tokio::task::consume_budget().await;
        }
        Ok(found)
    }

    /// Returns what is unreserved of each budget, and what the batch needs of it.
    pub(crate) fn rooms(&self, reserver: &Reserver) -> Vec<(u64, [u64; N_STEPS])> {
        let left = |budget| Some(reserver.sizer.balances(&[charge(budget)])?.first()?.unreserved());
        self.demands.iter().filter_map(|(budget, demand)| Some((left(*budget)?, demand.amounts))).collect()
    }

    /// Leaves out the budgets that certainly cover the lowest step once their running jobs are refunded.
    pub(crate) fn doubtful(&self, node: &NodeContext) -> Self {
        let ledger = node.ledger();
        let demands = self.demands.iter().filter_map(|(id, demand)| {
            let budget = ledger.budget(*id)?;
            let amount = demand.amounts[0].saturating_sub(budget.current().held().get());
            let is_doubtful = amount > budget.free_at(ledger.time()).get();
            is_doubtful.then_some((*id, Demand { amounts: [amount; N_STEPS], line: demand.line }))
        });
        Self { demands: demands.collect(), ..Self::default() }
    }

    /// Reserves from all budgets or from none. Queues at most `timeout` at each.
    ///
    /// # Errors
    /// A budget does not cover the batch at this step.
    pub(crate) async fn reserve<'a>(
        &self,
        (node, reserver): (&'a NodeContext, &Reserver),
        payer: &Payer,
        step: usize,
        timeout: Duration,
    ) -> Result<Unsent<'a>, BatchError> {
        let reserve = |(budget, amount, line): (BudgetId, u64, Option<usize>)| async move {
            let need = Need::from(Cost { tokens: Tokens::new(amount), ..Cost::NOTHING });
            let reserved = reserver.queue.reserve(payer, &[charge(budget)], &need, timeout).await;
            let held = reserved.map_err(|refusal| BatchError::at(line, reserver.queue.reject(&refusal)))?;
            Ok::<_, BatchError>(Unsent::new(&node.funds, held))
        };
        let (shared, of_end_users): (Vec<_>, Vec<_>) = self
            .demands
            .iter()
            .map(|(id, it)| (*id, it.amounts[step], it.line))
            .filter(|it| it.1 > 0)
            .partition(|it| it.2.is_none());
        let (stop_waiting, mut parts, mut all) = (node.drain.stop_waiting(), Vec::new(), Reservation::NONE);
        // Shared budgets are taken in order, so that two batches do not wait for each other.
        for together in shared.chunks(1).chain(of_end_users.chunks(CONCURRENT_MAX)) {
            let reserving = try_join_all(together.iter().copied().map(reserve));
            parts.extend(stop_waiting.run_until_cancelled(reserving).await.ok_or(RequestError::NotReady)??);
        }
        parts.into_iter().for_each(|part| all.join(part.take()));
        let is_complete = all.taken().count() == shared.len() + of_end_users.len();
        // The wallet skips a budget that it knows to be deleted, and another may have replaced it.
        let unsent = Unsent::new(&node.funds, all);
        Ok(is_complete.then_some(unsent).ok_or(RequestError::QuotaUnavailable)?)
    }

    /// Adds the batch's groups to its job, and returns the table of its lines.
    ///
    /// # Errors
    /// The job is too large for the log.
    pub(crate) fn describe(
        &self,
        bound: &BatchBound,
        step: usize,
        details: &mut JobDetails,
    ) -> Result<JobLines, RequestError> {
        let in_order: BTreeMap<_, _> = self.job_groups.iter().map(|(key, index)| (index, key)).collect();
        for (kind, budgets) in in_order.into_values() {
            let KindTotal { kind, largest, .. } = &bound.kinds[*kind];
            let models = kind.routes.iter().map(|route| details.add_model(&route.model.spec)).collect();
            details.add_group(RequestGroup {
                route: kind.routes[0].name.clone(),
                models,
                price_revision: kind.routes[0].model.revision,
                has_preview_search: kind.has_preview_search,
                budgets: budgets.clone(),
                count: 0,
                bound: (Tokens::ZERO, NanoUsd::ZERO),
                request_bound: (largest[step].tokens, largest[step].money),
                ids: String::new(),
            });
        }
        details.routes.extend(bound.routes().map(|route| route.name.clone()));
        let mut lines = JobLines::default();
        for (own, index) in bound.groups().zip(&self.by_group) {
            let (group, Cost { tokens, money }) = (&mut details.groups[*index], total_cost(own, step));
            group.count += own.len() as u64;
            group.bound = (group.bound.0.saturating_add(tokens), group.bound.1.saturating_add(money));
            lines.add(*index, own[0].end_user.as_ref(), own.iter().map(|line| line.id));
        }
        for RequestGroup { request_bound, bound, .. } in &mut details.groups {
            *request_bound = (request_bound.0.min(bound.0), request_bound.1.min(bound.1));
        }
        let bytes = details.encode().len() + self.demands.len() * HOLD_BYTES_MAX;
        if bytes > JOB_BYTES_MAX { Err(TOO_MIXED) } else { Ok(lines) }
    }
}

async fn budgets_of(
    admission: &Admission,
    payer: &Payer,
    total: &KindTotal,
    end_user: Option<&EndUserId>,
) -> Result<BudgetList, RequestError> {
    let (node, key) = (&admission.keys.node, admission.keys.authenticate(payer.headers.expose())?);
    let content = &Content::Decoded { models: total.kind.named_models.clone(), has_side_effects: false };
    let (purpose, mut budgets) = (Purpose::BatchLine, Vec::new());
    for route in &total.kind.routes {
        let (model, end_user) = (&route.model.spec, end_user.cloned().map_or(EndUser::Unsaid, EndUser::Is));
        let attribution =
            &Attribution { route: route.name.clone(), end_user, tags: payer.attribution.tags.clone() };
        let caller = Caller { key: &key, attribution, ..payer.caller() };
        node.decide(&Call { purpose, caller, to: Destination::Model(&route.asked, model), content })?;
        // Stored objects belong to the account of the provider's first credential.
        let account = Subject::Credential(model.provider.clone(), NonZeroU8::MIN);
        let subjects =
            [account, Subject::Provider(model.provider.clone()), Subject::Model(model.name.clone())];
        budgets.extend(provider_budget_lookup::of_subjects(node, &subjects));
        budgets.extend(admission.budgets(&key, attribution).await?);
    }
    let distinct: BTreeMap<_, _> =
        admission.paid_by(purpose, budgets).iter().map(|it| (it.budget, it.unit)).collect();
    Ok(distinct.into_iter().collect())
}

fn is_end_users(node: &NodeContext, budget: BudgetId) -> bool {
    node.ledger()
        .budget(budget)
        .is_some_and(|it| matches!(it.spec().subject, Subject::EndUser(..) | Subject::EndUserModel(..)))
}

/// A charge's unit only selects which field of a cost is read.
const fn charge(budget: BudgetId) -> Charge {
    Charge { budget, unit: Unit::Tokens, reserve: Reserve::Bound }
}
