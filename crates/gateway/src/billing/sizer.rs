//! Sizes an attempt for its budgets: sets its terms, counts its prompt, and limits it to a fair share.
//!
//! A request that fits its budgets many times over is only sized by its bytes.

use super::conversation_claim::ConversationClaim;
use super::conversations::TurnKeys;
use super::cost_bound::Size;
use super::learned_usage_estimates::Estimates;
use super::share::{Balance, Room, WHOLE_ANSWER, largest};
use super::token_counter::{CountTimeout, TokenCounter};
use super::{cached_prompt, provider_budget_lookup, provider_token_count};
use crate::admission::Keys;
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::{Admitted, Inference};
use crate::targets::Target;
use http::HeaderMap;
use parking_lot::Mutex;
use quorate_catalog::{Allowance, BoundMode, ModelSpec, UnknownFields};
use quorate_dialect::chat::{BoundOptions, ChatRequest, Unbounded};
use quorate_domain::{BudgetId, ServiceTier, Subject, Tokens, Unit};
use quorate_jobs::internal::LimitRange;
use quorate_ledger::Reserve;
use quorate_wallet::{Charge, Cost};
use smallvec::SmallVec;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Counting a shorter prompt frees too little to be worth a round trip, unless the request does not fit at
/// all.
pub(super) const LONG_PROMPT: Tokens = Tokens::new(2_048);
/// Vertex AI takes the service tier in this header.
const VERTEX_TIER: &str = "x-vertex-ai-llm-shared-request-type";

/// Sizes attempts.
pub(crate) struct Sizer {
    pub(crate) counter: TokenCounter,
    node: Arc<NodeContext>,
    keys: Keys,
    estimates: Arc<Estimates>,
    /// The budgets for which a lone request is queued. It has reserved nothing yet, but the next is not alone.
    claimed: Mutex<BTreeSet<BudgetId>>,
}

/// A lone request's claim to more than its share of these budgets. It lasts while the request queues.
pub(crate) struct LoneClaim<'a> {
    claimed: &'a Mutex<BTreeSet<BudgetId>>,
    budgets: Vec<BudgetId>,
}

impl Drop for LoneClaim<'_> {
    fn drop(&mut self) {
        self.claimed.lock().retain(|budget| !self.budgets.contains(budget));
    }
}

impl Sizer {
    pub(super) fn new(node: &Arc<NodeContext>, keys: &Keys, estimates: &Arc<Estimates>) -> Self {
        Self {
            counter: TokenCounter::new(),
            node: Arc::clone(node),
            keys: keys.clone(),
            estimates: Arc::clone(estimates),
            claimed: Mutex::default(),
        }
    }

    /// Sets the terms of a chat request for this target: the vendor's rules and the key's policy.
    pub(crate) fn set_terms(&self, request: &mut Admitted, target: &Target) {
        let takes_output_limit = !request.is_compaction() && !request.refused_limits.output;
        let Inference::Chat(chat) = &mut request.inference else { return };
        let (policy, is_limited) = (request.payer.bound_policy(), needs_a_bound(&request.payer.budgets));
        let is_bounded =
            || is_limited || needs_a_bound(&provider_budget_lookup::of_target(&self.node, target));
        let limits_calls = chat.has_hosted_tools() && is_bounded();
        // The default is sent, so that the bound does not depend on it (I16).
        let has_default = LimitRange::vendor_default(chat, target.vendor()).is_some() && is_bounded();
        let mut rules = target.billing_rules;
        rules.ignores_call_limit |= request.refused_limits.calls;
        rules.lacks_output_max = rules.lacks_output_max
            && !has_default
            && chat.output_limit().is_none()
            && !target.provider.dialect().requires_output_limit()
            && is_bounded();
        chat.set_image_rule(|| quorate_prices::internal::image_rule(&target.model.spec));
        chat.set_bound_options(BoundOptions {
            rules,
            adds_output_limit: has_default || (rules.lacks_output_max && takes_output_limit),
            learned_overhead: self.estimates.overheads.of(&target.model, chat.prompt_kind()),
            default_calls: limits_calls.then_some(policy.hosted_tool_calls.get()),
            stated_calls_max: None,
            tool_result_tokens: policy.hosted_tool_result_tokens,
            refuses_unknown_fields: is_limited && policy.unknown_fields == UnknownFields::Refuse,
        });
    }

    /// Sizes a request by its bytes. Returns `None` if it has no bound and none of its budgets needs one.
    ///
    /// # Errors
    /// The request has no bound, a budget needs one, and no allowance applies.
    pub(crate) fn size(&self, request: &Admitted, model: &ModelSpec) -> Result<Option<Size>, RequestError> {
        let error = match bounded_size(request, model) {
            Ok(size) => return Ok(Some(size)),
            Err(error) => error,
        };
        let (inference, budgets, tier) =
            (&request.inference, &request.payer.budgets, tier_in(&request.forwarded_headers));
        let estimated = self.allows_estimates(request).then(|| inference.size_by_estimate(model, tier));
        match request.payer.bound_policy().allowance.filter(|allowance| covers(*allowance, budgets)) {
            // The target's budgets may take an estimate.
            _ if !needs_a_bound(budgets) => Ok(estimated.and_then(Result::ok)),
            // A session has no single end at which an overrun would stop.
            _ if matches!(inference, Inference::Turn(_)) => Err(error),
            Some(allowance) => Ok(Some(inference.size_by_allowance(model, tier, allowance))),
            None => match estimated.unwrap_or(Err(error)) {
                Err(RequestError::Unbounded(reason)) => {
                    Err(RequestError::UnboundedField { reason, field: field_of(request, reason) })
                }
                size => size.map(Some),
            },
        }
    }

    /// Puts allowances in place of the bounds that crowd the request's budgets, if its mode permits that.
    pub(crate) fn estimated(&self, request: &Admitted, target: &Target, size: Size) -> Size {
        let model = &target.model.spec;
        let is_wanted = self.allows_estimates(request)
            && (self.room_if_crowding(request, model, &size).is_some()
                || self.crowds_target(request, target, &size));
        is_wanted.then(|| request.inference.estimated(model, &size)).flatten().unwrap_or(size)
    }

    /// Checks whether hosted tools or documents crowd the target's own budgets, and those take estimates.
    pub(super) fn crowds_target(&self, request: &Admitted, target: &Target, size: &Size) -> bool {
        let (inference, model) = (&request.inference, &target.model.spec);
        let is_crowded =
            |room: Room| !room.fits(inference.bound(model, size, size.output), parallel(request));
        (size.prompt >= model.context_tokens || inference.as_chat().is_some_and(ChatRequest::may_run_again))
            && targets_take_estimates(&self.node)
            && self.room(&provider_budget_lookup::of_target(&self.node, target)).is_some_and(is_crowded)
    }

    /// The key's mode does not apply to shadows and samples, which other budgets pay for.
    fn allows_estimates(&self, request: &Admitted) -> bool {
        !request.payer.is_shadow && self.node.catalog().bound_mode(&request.payer.key) == BoundMode::Estimate
    }

    /// Returns the room in the request's budgets if the request is large enough to crowd out others there.
    pub(crate) fn room_if_crowding(
        &self,
        request: &Admitted,
        model: &ModelSpec,
        size: &Size,
    ) -> Option<Room> {
        let chat = request.inference.as_chat()?;
        if size.output <= WHOLE_ANSWER
            && size.prompt <= LONG_PROMPT
            && !chat.has_hosted_tools()
            && size.estimate.is_none()
        {
            return None;
        }
        let room = self.room(&request.payer.budgets)?;
        (!room.fits(request.inference.bound(model, size, size.output), parallel(request))).then_some(room)
    }

    /// Returns what is unreserved of the budgets that reserve bounds; `None` if there are none.
    fn room(&self, budgets: &[Charge]) -> Option<Room> {
        Some(Room::of(&self.balances(budgets)?, Balance::unreserved))
    }

    /// Returns the balances of the budgets that reserve bounds; `None` if there are none.
    ///
    /// Grants count as left wherever they are, since the ledger recalls them. Reservations on other nodes are
    /// not known here. An error only makes a share too large or too small: the wallet still reserves exactly.
    pub(super) fn balances(&self, budgets: &[Charge]) -> Option<SmallVec<Balance, 4>> {
        let mut bounded = budgets
            .iter()
            .filter(|charge| charge.reserve == Reserve::Bound && counts_usage(charge))
            .peekable();
        bounded.peek()?;
        let wallet = self.node.funds.wallet()?;
        let ledger = self.node.ledger();
        let balance = |charge: &Charge| {
            let budget = ledger.budget(charge.budget)?;
            let (account, spec) = (budget.current(), budget.spec());
            let left = budget.free_at(ledger.time()).saturating_add(account.outstanding()).get();
            Some(Balance {
                budget: charge.budget,
                unit: charge.unit,
                left,
                reserved: wallet.reserved(charge.budget, account.window().id).get(),
                is_rate_limit: spec.kind.refill().is_some(),
                attainable: spec.kind.refill().map_or(left, |_| spec.limit.get()),
            })
        };
        Some(bounded.filter_map(balance).collect())
    }

    /// Replaces the byte-based bound of the prompt with a token count, if one is available in time.
    ///
    /// The tokenizer counts text. Other nodes are asked for the last turn's usage, and then the provider for its
    /// count, only where the request would otherwise be limited or rejected.
    pub(super) async fn counted(
        &self,
        request: &Admitted,
        (target, turns, claim): (&Target, Option<&TurnKeys>, Option<&ConversationClaim>),
        size: Size,
    ) -> Size {
        if size.allowance.is_some() || !needs_a_bound(&request.payer.budgets) {
            return size;
        }
        // A request that is not counted because the node is draining is rejected in the queue.
        let limit = CountTimeout {
            timeout: request.options.budget_wait,
            stop_waiting: &self.node.drain.stop_waiting(),
        };
        let began = self.node.now();
        let tokenized =
            self.counter.count(&request.inference, &target.model, &limit, &self.node.metrics).await;
        let (model, mut size) =
            (&target.model.spec, Size { prompt: tokenized.unwrap_or(size.prompt), ..size });
        if let Some(turns) = turns.filter(|_| self.needs_count(request, target, &size))
            && let Some(bound) =
                turns.prompt_bound(&self.node, request, model, self.allows_estimates(request)).await
        {
            size.prompt = size.prompt.min(bound);
        }
        let shows_its_size = size.prompt <= request.inference.prompt_visible(model);
        if (tokenized.is_some() && shows_its_size) || !self.needs_count(request, target, &size) {
            return size;
        }
        let limit =
            CountTimeout { timeout: limit.timeout.saturating_sub(self.node.now().since(began)), ..limit };
        let by_provider = match cached_prompt::bound(&self.keys, request, target, &limit).await {
            None => {
                provider_token_count::count(&self.node, &self.keys, request, (target, claim), &limit).await
            }
            bound => bound,
        };
        Size { prompt: by_provider.map_or(size.prompt, |counted| counted.min(size.prompt)), ..size }
    }

    fn needs_count(&self, request: &Admitted, target: &Target, size: &Size) -> bool {
        let model = &target.model.spec;
        let Some(room) = self.room(&request.payer.budgets) else { return false };
        let shortest = size.output.min(request.options.output_tokens_min);
        let fits =
            |size: &Size, limit, requests| room.fits(request.inference.bound(model, size, limit), requests);
        let is_crowding = size.prompt > LONG_PROMPT && !fits(size, size.output, parallel(request));
        // A key whose budget is spent must not keep the provider busy with counts.
        let could_fit =
            fits(&self.estimated(request, target, Size { prompt: Tokens::ZERO, ..*size }), shortest, 1);
        could_fit && (is_crowding || !fits(size, shortest, 1))
    }

    /// Lowers the call limits of hosted tools and the output limit to the request's share of its budgets.
    pub(crate) fn fair_share(
        &self,
        request: &mut Admitted,
        model: &ModelSpec,
        size: Size,
    ) -> (Size, Option<LoneClaim<'_>>) {
        // A route with cheaper models falls back to them before it lowers a limit.
        let has_cheaper = request.has_cheaper_models();
        let Some(room) = self.room_if_crowding(request, model, &size).filter(|_| !has_cheaper) else {
            return (size, None);
        };
        let floor = self.whole_answer(request).min(size.output);
        let parallel = parallel(request);
        let fits =
            |inference: &Inference, requests| room.fits(inference.bound(model, &size, floor), requests);
        if request.inference.as_chat().is_some_and(ChatRequest::has_hosted_tools) {
            // Estimated requests take turns, so none gives up calls for another.
            let parallel = if size.estimate.is_some() { 1 } else { parallel };
            // A limit that the client chose is lowered only if it takes more than half of the room.
            lower_calls(&mut request.inference, |terms| &mut terms.default_calls, |it| fits(it, parallel));
            lower_calls(
                &mut request.inference,
                |terms| &mut terms.stated_calls_max,
                |it| fits(it, parallel.min(2)),
            );
        }
        let bound = |limit| request.inference.bound(model, &size, limit);
        match self.claim_alone(request, bound(size.output)) {
            Some(claim) => (size, Some(claim)),
            None => (Size { output: room.output_share(parallel, (floor, size.output), bound), ..size }, None),
        }
    }

    /// Claims the budgets of which this cost takes more than a share, if the request is alone on each of them.
    fn claim_alone(&self, request: &Admitted, cost: Cost) -> Option<LoneClaim<'_>> {
        let mut claimed = self.claimed.lock();
        let balances = self.balances(&request.payer.budgets)?;
        let crowded = balances.iter().filter(|balance| !balance.fits(cost, parallel(request)));
        let claim =
            |it: &Balance| (it.fits_alone(cost) && !claimed.contains(&it.budget)).then_some(it.budget);
        let budgets: Vec<_> = crowded.map(claim).collect::<Option<_>>()?;
        claimed.extend(&budgets);
        Some(LoneClaim { claimed: &self.claimed, budgets })
    }

    /// Returns the lowest output limit that the request accepts while others hold the rest of its budgets.
    pub(crate) fn output_floor(&self, request: &Admitted, model: &ModelSpec, size: &Size) -> Tokens {
        let balances = self.balances(&request.payer.budgets).filter(|_| !request.options.has_own_output_min);
        let floor = balances.map(|balances| {
            let bound = |limit| request.inference.bound(model, size, limit);
            Room::of(&balances, |it| it.attainable)
                .output_floor(self.whole_answer(request).min(size.output), bound)
        });
        floor.unwrap_or_default().max(request.options.output_tokens_min)
    }

    fn whole_answer(&self, request: &Admitted) -> Tokens {
        let of_key = self.estimates.answers.whole_answer(request.payer.key.id, self.node.now());
        of_key.max(request.options.output_tokens_min)
    }
}

/// The budgets of providers, models and credentials are the whole cluster's, so they follow only its mode.
pub(super) fn targets_take_estimates(node: &NodeContext) -> bool {
    node.catalog().options_of(&Subject::Cluster).bounds.mode == Some(BoundMode::Estimate)
}

/// Checks whether an allowance reserves something on every budget of tokens or money.
fn covers(allowance: Allowance, budgets: &[Charge]) -> bool {
    let reserved = Cost { tokens: allowance.tokens, money: allowance.usd };
    budgets.iter().all(|charge| !reserved.to_reserve(charge.unit).is_zero())
}

/// Sizes a request by its bytes, without its key's allowance.
///
/// # Errors
/// The request has no bound.
pub(crate) fn bounded_size(request: &Admitted, model: &ModelSpec) -> Result<Size, RequestError> {
    request.inference.size(model, tier_in(&request.forwarded_headers))
}

/// Names the field in which the client asked for something without a bound.
fn field_of(request: &Admitted, reason: Unbounded) -> String {
    let named = request.inference.as_chat().and_then(|chat| chat.field_of(reason));
    let elsewhere = [
        (Unbounded::UnknownPart, "input"),
        (Unbounded::UnlimitedCalls, "output_format"),
        (Unbounded::UnpricedTier, VERTEX_TIER),
    ];
    named.unwrap_or_else(|| {
        elsewhere.iter().find(|(own, _)| *own == reason).map_or("model", |(_, field)| field).to_owned()
    })
}

/// Sets one call limit to the highest value, at least 1, with which the request fits.
fn lower_calls(
    inference: &mut Inference,
    limit: impl Fn(&mut BoundOptions) -> &mut Option<u32>,
    fits: impl Fn(&Inference) -> bool,
) {
    let Some(mut terms) = inference.as_chat().map(|chat| *chat.bound_options()) else { return };
    let most = limit(&mut terms).unwrap_or(u32::MAX);
    let mut fits_with = |calls: u64| {
        *limit(&mut terms) = u32::try_from(calls).ok();
        inference.set_terms(terms);
        fits(inference)
    };
    let calls = largest(1, most.into(), &mut fits_with);
    fits_with(calls);
}

/// Returns the more expensive service tier that a header asks for, if any does.
fn tier_in(headers: &HeaderMap) -> Option<&str> {
    let mut named =
        headers.get_all(VERTEX_TIER).iter().map(|value| value.to_str().unwrap_or("unreadable").trim());
    named.find(|name| {
        !matches!(ServiceTier::named(name), ServiceTier::Ordinary | ServiceTier::Flex | ServiceTier::Batch)
    })
}

fn parallel(request: &Admitted) -> u64 {
    request.payer.bound_policy().parallel_requests.get().into()
}

pub(crate) fn needs_a_bound(budgets: &[Charge]) -> bool {
    budgets.iter().any(counts_usage)
}

const fn counts_usage(charge: &Charge) -> bool {
    matches!(charge.unit, Unit::Tokens | Unit::NanoUsd)
}
