//! Decides when a background request may reserve on a provider's rate limits and concurrency limits.
//!
//! A request gets its turn at a limit in one of two ways:
//!
//! - **Within the share.** Background requests always get a stated part of the permits or of the rate.
//! - **From idle capacity.** They get more while at least half of the limit stays free.
//!
//! The nodes that have background requests divide both equally. A request with a turn then reserves like any
//! other, so a wrong decision here can cost fairness but never exceeds a limit.

use crate::{Cost, LimitLoad};
use quorate_domain::{Amount, BudgetId, MonoTime, SessionId, Unit};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const MILLION: u128 = 1_000_000;
/// A node counts as having background requests for this long after the last sign of one.
const ACTIVE_FOR: Duration = Duration::from_secs(1);
/// For this long after its first request, a node assumes that all others have just got some too.
const NOTICE_DELAY: Duration = Duration::from_millis(100);
/// The unused time of a rate's share that is saved up, so that the share does not depend on how often the queue
/// is served.
const SAVED_MICROS: u64 = 100_000;
/// A request without a cost bound counts as one part in this many of a limit.
const UNBOUNDED_PARTS: u64 = 100;
/// About this many of the latest turns make up the averages of [`TurnTimes`].
const AVERAGED_TURNS: u128 = 32;

/// The needs of a background request at one target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Demand {
    /// The amount that it reserves from each of the target's budgets.
    pub amounts: Vec<(BudgetId, Amount)>,
    /// The background share of these budgets, in millionths.
    pub share_ppm: u32,
}

/// The permission to reserve for a [`Demand`]. It must be passed to [`BackgroundQueue::release`].
#[derive(Debug, Default)]
pub struct Turn {
    parts: Vec<TurnPart>,
    is_reserved: bool,
}

#[derive(Debug)]
struct TurnPart {
    budget: BudgetId,
    amount: Amount,
    /// The time in which the share of a rate earns the amount. It is zero for idle capacity and for permits.
    micros: u64,
    /// The unit, if the amount is only a bound or an estimate of the cost.
    settles_in: Option<Unit>,
}

/// The background requests of one node.
#[derive(Debug, Default)]
pub struct BackgroundQueue {
    limits: BTreeMap<BudgetId, LimitState>,
    /// The alternatives of each waiting request, oldest request first.
    waiting: BTreeMap<u64, Vec<Demand>>,
    /// The limits that a request is waiting for. Later requests may not overtake it there.
    blocked: BTreeSet<BudgetId>,
    /// When each other node last announced background requests at a limit.
    peers: BTreeMap<BudgetId, BTreeMap<SessionId, MonoTime>>,
}

#[derive(Debug, Default)]
struct LimitState {
    turns: u64,
    /// The amounts of these turns.
    held: Amount,
    /// The amounts of the turns that the wallet does not show yet.
    unreserved: Amount,
    /// The instant from which the share of a rate covers another request.
    due_micros: u64,
    /// The time that turns paid beyond their actual cost. The next turns spend it first.
    credit_micros: u64,
    active_since: MonoTime,
    /// `None` while the node has no background requests here.
    last_asked: Option<MonoTime>,
    times: TurnTimes,
}

/// How long the turns that have ended queued and ran, as moving sums in microseconds.
#[derive(Debug, Default)]
struct TurnTimes {
    count: u128,
    queued: u128,
    ran: u128,
}

impl Turn {
    /// Returns whether the turn is for exactly the budgets of this demand.
    #[must_use]
    pub fn is_for(&self, demand: &Demand) -> bool {
        self.parts.iter().map(|part| part.budget).eq(demand.amounts.iter().map(|(budget, _)| *budget))
    }
}

impl BackgroundQueue {
    /// Returns a turn if all of the demand's limits allow one now, and no request waits for them.
    pub fn try_take(
        &mut self,
        demand: &Demand,
        load: impl Fn(BudgetId) -> Option<LimitLoad>,
        now: MonoTime,
    ) -> Option<Turn> {
        self.take(demand, &load, now).ok()
    }

    /// Queues a request for any one of these demands. Requests are served in the order of their numbers.
    pub fn join(&mut self, number: u64, demands: Vec<Demand>) {
        self.waiting.insert(number, demands);
    }

    /// Removes a request from the queue, if it is still there.
    pub fn leave(&mut self, number: u64) {
        self.waiting.remove(&number);
        if self.waiting.is_empty() {
            self.blocked.clear();
        }
    }

    /// Removes and returns the waiting requests whose turn it is.
    pub fn serve(&mut self, load: impl Fn(BudgetId) -> Option<LimitLoad>, now: MonoTime) -> Vec<(u64, Turn)> {
        self.blocked.clear();
        let (mut waiting, mut served) = (std::mem::take(&mut self.waiting), Vec::new());
        waiting.retain(|number, demands| {
            let mut short = Vec::new();
            for demand in demands {
                match self.take(demand, &load, now) {
                    Ok(turn) => {
                        served.push((*number, turn));
                        return false;
                    }
                    Err(budgets) => short.extend(budgets),
                }
            }
            self.blocked.extend(short);
            true
        });
        self.waiting = waiting;
        served
    }

    /// Records that the wallet holds the turn's amounts.
    pub fn mark_reserved(&mut self, turn: &mut Turn) {
        if std::mem::replace(&mut turn.is_reserved, true) {
            return;
        }
        for part in &turn.parts {
            let state = self.limits.entry(part.budget).or_default();
            state.unreserved = state.unreserved.saturating_sub(part.amount);
        }
    }

    /// Counts a turn's actual cost against the share, in place of what it reserved.
    pub fn settle(&mut self, turn: &mut Turn, cost: &Cost) {
        for part in &mut turn.parts {
            let Some(unit) = part.settles_in.take() else { continue };
            let scaled = u128::from(part.micros) * u128::from(cost.to_charge(unit).get());
            let micros = u64::try_from(scaled / u128::from(part.amount.get().max(1))).unwrap_or(u64::MAX);
            let state = self.limits.entry(part.budget).or_default();
            state.credit_micros = state.credit_micros.saturating_add(part.micros.saturating_sub(micros));
            state.due_micros = state.due_micros.saturating_add(micros.saturating_sub(part.micros));
        }
    }

    /// Records how long a turn queued for its reservation, and how long it then held that.
    pub fn note_times(&mut self, turn: &Turn, queued: Duration, ran: Duration) {
        for part in &turn.parts {
            let times = &mut self.limits.entry(part.budget).or_default().times;
            times.count += 1;
            times.queued = times.queued - times.queued / AVERAGED_TURNS + queued.as_micros();
            times.ran = times.ran - times.ran / AVERAGED_TURNS + ran.as_micros();
        }
    }

    /// Ends a turn. One that reserved nothing does not count against the share.
    pub fn release(&mut self, turn: Turn) {
        for part in turn.parts {
            let state = self.limits.entry(part.budget).or_default();
            state.turns = state.turns.saturating_sub(1);
            state.held = state.held.saturating_sub(part.amount);
            if !turn.is_reserved {
                state.unreserved = state.unreserved.saturating_sub(part.amount);
                state.due_micros = state.due_micros.saturating_sub(part.micros);
            }
        }
    }

    /// Returns the limits at which this node has background requests, and forgets the others.
    pub fn active_limits(&mut self, now: MonoTime) -> Vec<BudgetId> {
        self.limits.retain(|_, state| {
            state.last_asked.take_if(|asked| state.turns == 0 && now.since(*asked) >= ACTIVE_FOR);
            state.turns > 0 || state.last_asked.is_some() || state.due_micros > now.micros()
        });
        self.limits
            .iter()
            .filter(|(_, state)| state.last_asked.is_some())
            .map(|(budget, _)| *budget)
            .collect()
    }

    /// Returns whether any request is waiting.
    #[must_use]
    pub fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// Records the [`Self::active_limits`] of another node. They count for a second.
    pub fn note_peer(&mut self, session: SessionId, budgets: &[BudgetId], now: MonoTime) {
        self.peers.retain(|_, peers| {
            peers.retain(|_, heard| now.since(*heard) < ACTIVE_FOR);
            !peers.is_empty()
        });
        for budget in budgets {
            self.peers.entry(*budget).or_default().insert(session, now);
        }
    }

    /// Takes a turn at all of the demand's budgets, or returns those that it finds short.
    fn take(
        &mut self,
        demand: &Demand,
        load: &impl Fn(BudgetId) -> Option<LimitLoad>,
        now: MonoTime,
    ) -> Result<Turn, Vec<BudgetId>> {
        let (mut parts, mut short) = (Vec::new(), Vec::new());
        if demand.amounts.iter().any(|(budget, _)| self.blocked.contains(budget)) {
            return Err(short);
        }
        for &(budget, amount) in &demand.amounts {
            let part = TurnPart { budget, amount, micros: 0, settles_in: None };
            // The ledger rejects a request that exceeds the whole limit, which no wait would help.
            match load(budget).filter(|load| amount <= load.limit) {
                None => parts.push(TurnPart { amount: Amount::ZERO, ..part }),
                // It would stop the wallet's queue or this one for long, so it goes only when it need not wait.
                Some(load) if exceeds_share(amount, demand.share_ppm, &load) => {
                    let used = load.spent.saturating_add(load.here).saturating_add(load.elsewhere);
                    let is_free = used.saturating_add(amount) <= load.limit;
                    parts.push(
                        self.fit(&part, demand.share_ppm, &load, now)
                            .filter(|_| is_free)
                            .ok_or_else(Vec::new)?,
                    );
                }
                Some(load) => match self.fit(&part, demand.share_ppm, &load, now) {
                    Some(part) => parts.push(part),
                    None => short.push(budget),
                },
            }
        }
        if !short.is_empty() {
            return Err(short);
        }
        for part in &parts {
            let state = self.limits.entry(part.budget).or_default();
            state.turns += 1;
            state.held = state.held.saturating_add(part.amount);
            state.unreserved = state.unreserved.saturating_add(part.amount);
            let from = state.due_micros.max(now.micros().saturating_sub(SAVED_MICROS));
            let credit = state.credit_micros.min(part.micros);
            state.credit_micros -= credit;
            state.due_micros = from.saturating_add(part.micros - credit);
        }
        Ok(Turn { parts, is_reserved: false })
    }

    /// Returns the part with its cost, if idle capacity or the share covers it.
    fn fit(&mut self, part: &TurnPart, share_ppm: u32, load: &LimitLoad, now: MonoTime) -> Option<TurnPart> {
        let state = self.limits.entry(part.budget).or_default();
        if state.last_asked.replace(now).is_none() {
            (state.active_since, state.times) = (now, TurnTimes::default());
        }
        let peers = self.peers.get(&part.budget).into_iter().flat_map(BTreeMap::values);
        let known = 1 + peers.filter(|heard| now.since(**heard) < ACTIVE_FOR).count() as u64;
        let nodes = if now.since(state.active_since) < NOTICE_DELAY { known.max(load.nodes) } else { known };
        let amount = if part.amount.is_zero() { load.limit.split(UNBOUNDED_PARTS) } else { part.amount };
        let share = u128::from(load.limit.get()) * u128::from(share_ppm);
        // Reservations can be far above the cost, and take capacity until they are settled.
        let held = u128::from(state.held.saturating_add(amount).get());
        let mut held_max = share / MILLION / u128::from(nodes);
        if load.unit == Unit::Permits {
            held_max = state.times.turns_for(held_max, load.limit.split(2 * nodes));
        }
        let may_hold = load.unit == Unit::Requests || state.turns == 0 || held <= held_max;
        let micros = match load.period {
            Some(period)
                if may_hold && state.due_micros.saturating_sub(state.credit_micros) <= now.micros() =>
            {
                let whole = u128::from(period.millis()) * 1_000 * MILLION * u128::from(known);
                u64::try_from(whole.saturating_mul(amount.get().into()) / share.max(1)).unwrap_or(u64::MAX)
            }
            None if may_hold => 0,
            Some(_) | None if state.has_idle(amount, load, nodes) => 0,
            Some(_) | None => return None,
        };
        let settles_in = matches!(load.unit, Unit::Tokens | Unit::NanoUsd).then_some(load.unit);
        Some(TurnPart { budget: part.budget, amount, micros, settles_in })
    }
}

/// Returns whether a request needs more tokens or dollars than the share of a rate earns in a whole period.
fn exceeds_share(amount: Amount, share_ppm: u32, load: &LimitLoad) -> bool {
    matches!(load.unit, Unit::Tokens | Unit::NanoUsd)
        && u128::from(amount.get()) * MILLION > u128::from(load.limit.get()) * u128::from(share_ppm)
}

impl TurnTimes {
    /// Returns how many turns keep this many permits in use, given that a turn uses none while it queues. The
    /// extra turns fill at most `half` of the limit.
    ///
    /// Each turn that has ended adds at most one, because the first to end are the shortest.
    fn turns_for(&self, permits: u128, half: Amount) -> u128 {
        let extra = (permits * self.queued + self.ran / 2).checked_div(self.ran).unwrap_or(0);
        (permits + extra.min(self.count)).min(half.get().into()).max(permits)
    }
}

impl LimitState {
    /// Returns whether half of the limit stays free if each of the nodes takes as much as this one. A limit that
    /// is wholly unused takes a request of any size.
    fn has_idle(&self, amount: Amount, load: &LimitLoad, nodes: u64) -> bool {
        let here = load.here.saturating_add(self.unreserved);
        let idle = load.limit.split(2).saturating_sub(load.spent);
        let room = idle.split(nodes).min(idle.saturating_sub(load.elsewhere));
        here.saturating_add(amount) <= room || [here, load.spent, load.elsewhere] == [Amount::ZERO; 3]
    }
}
