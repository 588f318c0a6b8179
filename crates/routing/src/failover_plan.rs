//! The failover plan of one request: which target it tries next, when it waits, and when it gives up.

use crate::circuit_breaker::CoolDown;
use crate::classify_attempt_failure::{Reason, Remedy};
use crate::load_balancing_order::TargetOrder;
use crate::priority_groups::PriorityGroups;
use crate::{AttemptFailure, Breadth, Cause, RetryBudget, SeededRng, TargetChoice, TargetStats};
use quorate_catalog::RouteSpec;
use quorate_domain::{Name, Tokens};
use std::time::Duration;

/// The limits on one request's attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// The most attempts, including the first.
    pub attempts_max: u8,
    /// The total time that the request may spend pausing before retries and queueing at targets.
    pub patience: Duration,
}

impl Default for Policy {
    /// Allows few attempts, because SDKs retry twice on their own and so multiply them.
    fn default() -> Self {
        Self { attempts_max: 4, patience: Duration::from_secs(2) }
    }
}

/// A pause is lengthened at random by up to one part in this many, so that waiting requests do not all retry
/// at once.
const JITTER: u64 = 4;
/// The shortest wait for a cool-down. Checking again sooner is not worthwhile.
const PAUSE_MIN: Duration = Duration::from_millis(10);

/// The most attempts on a route that sets its own `retries`.
const ROUTE_ATTEMPTS_MAX: u8 = 64;

/// The caller's next action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send to the model at this index of [`RouteSpec::models`], and report a failure to [`Plan::failed`].
    Send(usize),
    /// Wait this long, then call [`Plan::next_step`] again.
    Wait(Duration),
    /// Respond to the client with an error.
    GiveUp(GiveUp),
}

/// The reason why there is no further attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GiveUp {
    /// The request excludes every target.
    NoTarget,
    /// All targets are cooling down. The first becomes available after this time.
    CoolingDown(Duration),
    /// No target accepts the gateway's credentials.
    CredentialsRefused,
    /// The last attempt failed in this way, and no other attempt could do better.
    Useless(AttemptFailure),
    /// Every target has failed, or the attempts are used up. Holds the last failure that was not a rejection
    /// of the gateway's credentials.
    Exhausted(AttemptFailure),
}

/// The state of one request's attempts. The caller alternates between [`Self::next_step`] and reporting the
/// result.
#[derive(Clone, Debug)]
pub struct Plan {
    policy: Policy,
    rng: SeededRng,
    order: TargetOrder,
    /// The targets for a hedge. Those too weak for the prompt are left out, since they are faster and would
    /// always win.
    hedged: TargetOrder,
    /// The fallback orders that replace `order` for each [`Reason`].
    too_long: TargetOrder,
    forbidden: TargetOrder,
    cheaper: TargetOrder,
    n_tried: usize,
    /// The indices to which the request has been sent.
    sent: IndexSet,
    groups: Option<Box<PriorityGroups>>,
    n_attempts: u8,
    current: usize,
    last: Option<AttemptFailure>,
    /// The result if no further attempt is possible.
    end: GiveUp,
    /// Whether the target that just failed is retried next, with another credential or after a backoff.
    retry_same_target: bool,
    /// The target to try once more after all others have failed.
    retry: Option<Retry>,
    /// The target that was skipped because the request's hedge was using it.
    deferred: Option<usize>,
}

/// One bit for each index of [`RouteSpec::models`].
#[derive(Clone, Copy, Debug, Default)]
struct IndexSet([u64; 4]);

impl IndexSet {
    const fn set(&mut self, index: usize, is_member: bool) {
        let (word, bit) = (&mut self.0[index / 64], 1 << (index % 64));
        *word = if is_member { *word | bit } else { *word & !bit };
    }

    fn contains(&self, index: u8) -> bool {
        self.0[usize::from(index / 64)] >> (index % 64) & 1 == 1
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Retry {
    target: usize,
    delay: Delay,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delay {
    /// The target has already had the request, so this takes a retry from the [`RetryBudget`].
    Repeat(Duration),
    /// The target was cooling down, and was not sent the request.
    CoolDown(Duration),
    Now,
}

impl Delay {
    const fn pause(self) -> Duration {
        match self {
            Self::Repeat(pause) | Self::CoolDown(pause) => pause,
            Self::Now => Duration::ZERO,
        }
    }
}

impl Plan {
    /// Plans a request's attempts on `route`. A model for which `stats` returns `None` is never tried.
    pub fn new(
        route: &RouteSpec,
        policy: Policy,
        choice: TargetChoice,
        stats: impl Fn(&Name) -> Option<TargetStats>,
    ) -> Self {
        let order = choice.order(&route.targets, &stats);
        let fallbacks = |models: &[Name]| match choice.breadth {
            _ if models.is_empty() => TargetOrder::default(),
            Breadth::All => {
                let fits = |model: &&Name| stats(model).is_some_and(|stats| !stats.is_too_small);
                TargetOrder::of_fallbacks(route, models.iter().filter(fits))
            }
            Breadth::One => TargetOrder::default(),
        };
        let too_long = fallbacks(&route.fallbacks.context_window);
        // Skip the targets that would reject the prompt as too long. Without a fallback, keep them, so that
        // the client gets the provider's own error.
        let order = if order.is_too_small && !too_long.is_empty() { too_long } else { order };
        let order = if choice.breadth == Breadth::One { order.first() } else { order };
        let is_too_weak = |index: u8| {
            route.targets.get(usize::from(index)).is_some_and(|target| choice.is_too_weak(target, &stats))
        };
        let hedged = if route.hedge.is_some() {
            order.skipping(1).without(is_too_weak)
        } else {
            TargetOrder::default()
        };
        Self {
            policy: route.retries.map_or(policy, |_| Policy { attempts_max: ROUTE_ATTEMPTS_MAX, ..policy }),
            rng: choice.lots,
            order,
            hedged,
            too_long,
            forbidden: fallbacks(&route.fallbacks.content_policy),
            cheaper: fallbacks(&route.fallbacks.budget),
            n_tried: 0,
            sent: IndexSet::default(),
            groups: PriorityGroups::of(route),
            n_attempts: 0,
            current: 0,
            last: None,
            end: GiveUp::NoTarget,
            retry_same_target: false,
            retry: None,
            deferred: None,
        }
    }

    /// Returns the plan for a hedge: one attempt at a target other than the first. Returns `None` if the
    /// route has no hedge, or if no other target suits the prompt's difficulty.
    #[must_use]
    pub fn for_hedge(&self) -> Option<Self> {
        (!self.hedged.is_empty()).then(|| Self { order: self.hedged, ..self.clone() }.once())
    }

    /// Limits the plan to one attempt, without waiting.
    #[must_use]
    pub const fn once(mut self) -> Self {
        (self.policy.attempts_max, self.policy.patience) = (1, Duration::ZERO);
        self
    }

    /// Returns the caller's next action. Retrying a target after a pause takes one retry from the node's
    /// `budget`.
    pub fn next_step(&mut self, budget: &RetryBudget) -> Step {
        if let Some(failure) = self.last.filter(|failure| failure.is_final()) {
            return Step::GiveUp(GiveUp::Useless(failure));
        }
        if self.n_attempts >= self.policy.attempts_max {
            return Step::GiveUp(self.end);
        }
        if std::mem::take(&mut self.retry_same_target) {
            return self.send(self.current);
        }
        if let Some((target, pause)) = self.take_repeat() {
            (self.current, self.retry_same_target) = (target, true);
            return Step::Wait(self.with_jitter(pause));
        }
        if let Some(next) = self.order.indices().get(self.n_tried) {
            let target = usize::from(*next);
            self.n_tried += 1;
            return self.send(target);
        }
        match self.retry.take() {
            Some(Retry { target, delay: Delay::Now }) => self.send(target),
            Some(Retry { delay: Delay::Repeat(_), .. }) if !budget.take() => Step::GiveUp(self.end),
            Some(Retry { target, delay: Delay::Repeat(pause) | Delay::CoolDown(pause) }) => {
                self.policy.patience = self.policy.patience.saturating_sub(pause);
                self.retry = Some(Retry { target, delay: Delay::Now });
                Step::Wait(pause)
            }
            None => Step::GiveUp(self.end),
        }
    }

    /// Records the failure of the attempt that [`Plan::next_step`] returned.
    pub fn failed(&mut self, failure: AttemptFailure) {
        if failure.cause == Cause::OtherAccount {
            return self.pass_over();
        }
        self.last = Some(failure);
        let is_fallback = self.has_failed();
        if matches!(failure.cause, Cause::Unsuited | Cause::Unusable) {
            // Nothing was sent, so this does not count as an attempt.
            self.n_attempts -= 1;
        }
        self.end = self.end.most_informative(if failure.cause.is_auth_rejection() {
            GiveUp::CredentialsRefused
        } else {
            GiveUp::Exhausted(failure)
        });
        self.count_in_group(failure);
        match failure.remedy() {
            Remedy::AnyTarget { .. }
                if self.groups.as_deref().is_some_and(PriorityGroups::has_own_retries) => {}
            Remedy::OtherCredential => self.retry_same_target = true,
            Remedy::AnyTarget { pause } => self.schedule_retry(pause, Delay::Repeat),
            Remedy::Fallback(Reason::ContextWindow) => self.switch_to(self.too_long, |_| is_fallback),
            Remedy::Fallback(Reason::ContentPolicy) => self.switch_to(self.forbidden, |_| false),
            Remedy::Fallback(Reason::Budget) => self.switch_to_cheaper(),
            Remedy::OtherTarget | Remedy::None => {}
        }
    }

    /// Records that the provider does not know the target's model. If it has a spare credential, that is tried
    /// first. The request then continues with the indices for which `may_follow` is true.
    #[doc(hidden)]
    pub fn model_unknown(&mut self, has_spare: bool, may_follow: impl Fn(usize) -> bool) {
        self.pass_over();
        self.retry_same_target = has_spare;
        self.order = self.order.skipping(self.n_tried).without(|index| !may_follow(index.into()));
        self.n_tried = 0;
    }

    /// Records that the prompt is too long for the target. `window` returns the context window at an index.
    ///
    /// Returns whether the request has a larger target. That target's result then says more about it.
    #[doc(hidden)]
    pub fn too_long(&mut self, window: impl Fn(usize) -> Option<Tokens>) -> bool {
        let own = window(self.current);
        let is_larger = |index: u8| own.is_some() && window(index.into()) > own;
        let sent = (0..=u8::MAX).filter(|index| self.sent.contains(*index));
        let has_larger = sent.chain(self.order.indices().iter().copied()).any(is_larger);
        if has_larger {
            let (is_fallback, retry) = (self.has_failed(), self.retry);
            self.pass_over();
            self.switch_to(self.too_long, |index| is_fallback || is_larger(index));
            self.retry = retry;
        } else {
            self.failed(Cause::TooLong.into());
        }
        has_larger
    }

    /// Moves on from a target that did no work. That uses up no attempt, and does not decide how the plan ends.
    const fn pass_over(&mut self) {
        self.last = None;
        self.n_attempts -= 1;
    }

    /// Returns whether an earlier target has failed or was held back.
    const fn has_failed(&self) -> bool {
        !matches!(self.end, GiveUp::NoTarget)
    }

    /// Leaves out the rest of a group that has had its attempts, and lets the next one follow a rejection.
    fn count_in_group(&mut self, failure: AttemptFailure) {
        let was_sent = !matches!(failure.cause, Cause::Unsuited | Cause::Unusable | Cause::OverBudget);
        let Some(groups) = self.groups.as_mut().filter(|_| was_sent) else { return };
        groups.failed(self.current, failure);
        if groups.is_exhausted() {
            self.order = self.order.skipping(self.n_tried).without(|index| groups.is_current(index));
            self.n_tried = 0;
        }
        let is_rejection = matches!(failure.cause, Cause::Status(_) | Cause::ErrorInside(_));
        if groups.falls_back_on_any_error && is_rejection && !self.order.is_empty() {
            self.last = None;
        }
    }

    /// Returns the target to try again and the pause before that, unless the next target is in the same group.
    fn take_repeat(&mut self) -> Option<(usize, Duration)> {
        let (groups, next) = (self.groups.as_mut()?, self.order.indices().get(self.n_tried));
        if next.is_some_and(|next| groups.is_current(*next)) { None } else { groups.take_repeat() }
    }

    /// Returns whether the client gets the error of the first priority group, and not that of the last failure.
    /// A fallback's outage must not hide why the first choice rejected the request.
    #[must_use]
    pub fn keeps_earlier_error(&self) -> bool {
        self.groups.as_deref().is_some_and(PriorityGroups::keeps_earlier_error)
    }

    /// Records that the last failure came too late for another attempt on any route.
    pub fn too_late(&mut self) {
        self.last = Some(Cause::OutOfTime.into());
    }

    /// Records that the request queued at a target for `wait`.
    pub const fn waited(&mut self, wait: Duration) {
        self.policy.patience = self.policy.patience.saturating_sub(wait);
    }

    /// Records that the target which [`Plan::next_step`] returned is cooling down. Nothing was sent.
    pub fn held_back(&mut self, cool_down: CoolDown) {
        self.n_attempts -= 1;
        if cool_down.cause.is_auth_rejection() {
            self.end = self.end.most_informative(GiveUp::CredentialsRefused);
            return;
        }
        self.end = self.end.most_informative(GiveUp::CoolingDown(cool_down.left));
        self.schedule_retry(cool_down.left.max(PAUSE_MIN), Delay::CoolDown);
    }

    /// Skips the target that [`Plan::next_step`] returned, because the hedge is using it. Nothing was sent.
    pub const fn defer(&mut self) {
        self.n_attempts -= 1;
        self.sent.set(self.current, false);
        self.deferred = Some(self.current);
    }

    /// Makes the deferred target the next one after a [`Step::GiveUp`]. Returns whether there is such a
    /// target.
    pub fn resume_deferred(&mut self) -> bool {
        self.retry = self.deferred.take().map(|target| Retry { target, delay: Delay::Now });
        self.retry.is_some()
    }

    /// Schedules a retry of the current target, unless the pause exceeds the remaining wait time or another
    /// target can be retried as soon.
    fn schedule_retry(&mut self, pause: Duration, delay: impl Fn(Duration) -> Delay) {
        if pause > self.policy.patience || self.retry.is_some_and(|other| other.delay.pause() <= pause) {
            return;
        }
        let pause = self.with_jitter(pause);
        self.retry = Some(Retry { target: self.current, delay: delay(pause.min(self.policy.patience)) });
    }

    fn with_jitter(&mut self, pause: Duration) -> Duration {
        let jitter_max = u64::try_from(pause.as_millis()).unwrap_or(u64::MAX) / JITTER;
        pause + Duration::from_millis(self.rng.below(jitter_max + 1))
    }

    /// Continues with these fallbacks, and then with the remaining targets that `may_accept` the request. On a
    /// route that falls back on any error, all remaining targets follow.
    fn switch_to(&mut self, fallbacks: TargetOrder, may_accept: impl Fn(u8) -> bool) {
        let keeps_all = self.groups.as_ref().is_some_and(|groups| groups.falls_back_on_any_error);
        let is_out = |index| fallbacks.indices().contains(&index) || !(keeps_all || may_accept(index));
        let rest = self.order.skipping(self.n_tried).without(is_out);
        self.order =
            fallbacks.then(rest.indices().iter().copied()).without(|index| self.sent.contains(index));
        (self.n_tried, self.retry, self.deferred) = (0, None, None);
    }

    /// Tries the cheaper models first. If all of them fail, the current model is tried with the output limit
    /// that the budget covers.
    fn switch_to_cheaper(&mut self) {
        self.n_attempts -= 1;
        self.sent.set(self.current, false);
        let untried = self.order.indices().iter().copied().skip(self.n_tried);
        let left = u8::try_from(self.current).into_iter().chain(untried);
        self.order = self.cheaper.without(|index| self.sent.contains(index)).then(left);
        self.n_tried = 0;
    }

    /// Returns how long the current attempt may queue at its target. This is zero while an untried target
    /// remains, since that one may have capacity.
    #[must_use]
    pub fn queue_timeout(&self) -> Duration {
        if self.n_tried < self.order.indices().len() { Duration::ZERO } else { self.policy.patience }
    }

    /// Returns the number of attempts that count against the limit.
    #[must_use]
    pub const fn n_attempts(&self) -> u8 {
        self.n_attempts
    }

    fn send(&mut self, target: usize) -> Step {
        self.current = target;
        self.sent.set(target, true);
        self.n_attempts += 1;
        Step::Send(target)
    }
}

impl GiveUp {
    /// Returns the reason that is more useful to the client: a failure before a cool-down, and a cool-down
    /// before rejected credentials, which only an operator can fix.
    fn most_informative(self, other: Self) -> Self {
        match (self, other) {
            (Self::CoolingDown(one), Self::CoolingDown(other)) => Self::CoolingDown(one.min(other)),
            _ if self.weight() > other.weight() => self,
            _ => other,
        }
    }

    const fn weight(self) -> u8 {
        match self {
            Self::NoTarget => 0,
            Self::CredentialsRefused => 1,
            Self::CoolingDown(_) => 2,
            Self::Useless(_) | Self::Exhausted(_) => 3,
        }
    }
}

#[cfg(test)]
mod tests;
