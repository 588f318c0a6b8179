//! The order in which a request tries the targets of its route.

use crate::attempt_failure::{Reason, Remedy};
use crate::circuit_breaker::CoolDown;
use crate::target_order::TargetOrder;
use crate::{AttemptFailure, Breadth, Cause, RetryBudget, SeededRng, TargetChoice, TargetStats};
use quorate_catalog::RouteSpec;
use quorate_domain::Name;
use std::time::Duration;

/// How much a request may try.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Attempts in all, the first included.
    pub attempts_max: u8,
    /// How long all pauses before further attempts may be together.
    pub patience: Duration,
}

impl Default for Policy {
    /// SDKs retry twice on their own: more of ours would multiply theirs.
    fn default() -> Self {
        Self { attempts_max: 4, patience: Duration::from_secs(2) }
    }
}

/// A pause is made longer by up to this part of it, so that those who wait do not all come back at once.
const JITTER: u64 = 4;
/// A shorter pause is not worth asking again.
const PAUSE_MIN: Duration = Duration::from_millis(10);

/// What the caller must do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send to the model at this place of [`RouteSpec::models`], then tell what came of it if it failed.
    Send(usize),
    /// Wait this long, then ask again.
    Wait(Duration),
    /// Answer the client.
    GiveUp(GiveUp),
}

/// Why there is no further attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GiveUp {
    /// The request wants none of the targets.
    NoTarget,
    /// No target may be asked now. The first of them may be after so long.
    CoolingDown(Duration),
    /// No target accepts our credentials.
    CredentialsRefused,
    /// No other attempt could do better than the last one, which failed like this.
    Useless(AttemptFailure),
    /// Every target failed, or the attempts are used up; the last one failed like this, our credentials aside.
    Exhausted(AttemptFailure),
}

/// The attempts of one request: made for it, asked for the next step, told of each failure.
#[derive(Clone, Debug)]
pub struct Plan {
    policy: Policy,
    rng: SeededRng,
    order: TargetOrder,
    /// Where a hedge may go. Who is faster for being weaker would always win.
    hedged: TargetOrder,
    /// What takes the place of `order` when a model refuses for one of these reasons.
    too_long: TargetOrder,
    forbidden: TargetOrder,
    cheaper: TargetOrder,
    n_tried: usize,
    /// The places that had the request, as bits.
    sent_mask: u64,
    n_attempts: u8,
    current: usize,
    last: Option<AttemptFailure>,
    /// What it comes to if nothing more can be done.
    end: GiveUp,
    /// Whether the target that failed last is asked at once by another credential.
    retry_same_target: bool,
    /// The target that may be tried once more when all have failed.
    retry: Option<Retry>,
    /// The target that was passed over because the request's hedge was asking it.
    deferred: Option<usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Retry {
    target: usize,
    delay: Delay,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delay {
    /// It had the request already: a repeat.
    Repeat(Duration),
    /// It was not asked yet.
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
    /// The attempts of a request that chooses like this among the models of its route. One without an outlook it never comes to.
    pub fn new(
        route: &RouteSpec,
        policy: Policy,
        choice: TargetChoice,
        stats: impl Fn(&Name) -> Option<TargetStats>,
    ) -> Self {
        let order = choice.order(&route.targets, &stats);
        let fallbacks = |models: &[Name]| match choice.breadth {
            Breadth::All => {
                let fits = |model: &&Name| stats(model).is_some_and(|stats| !stats.is_too_small);
                TargetOrder::of_fallbacks(route, models.iter().filter(fits))
            }
            Breadth::One => TargetOrder::default(),
        };
        let too_long = fallbacks(&route.fallbacks.context_window);
        // Nobody has to be asked who would refuse. If nobody else is there, the client hears it from the provider.
        let order = if order.is_too_small && !too_long.is_empty() { too_long } else { order };
        let order = if choice.breadth == Breadth::One { order.first() } else { order };
        let is_too_weak =
            |index: u8| route.targets.get(usize::from(index)).is_some_and(|target| choice.excess(target) > 0);
        let hedged = if route.hedge.is_some() {
            order.but_first().without(is_too_weak)
        } else {
            TargetOrder::default()
        };
        Self {
            policy,
            rng: choice.lots,
            order,
            hedged,
            too_long,
            forbidden: fallbacks(&route.fallbacks.content_policy),
            cheaper: fallbacks(&route.fallbacks.budget),
            n_tried: 0,
            sent_mask: 0,
            n_attempts: 0,
            current: 0,
            last: None,
            end: GiveUp::NoTarget,
            retry_same_target: false,
            retry: None,
            deferred: None,
        }
    }

    /// The plan of a hedge: one attempt, at another target than the first; `None` if no other is up to the prompt, or the route has no hedge.
    #[must_use]
    pub fn for_hedge(&self) -> Option<Self> {
        (!self.hedged.is_empty()).then(|| Self { order: self.hedged, ..self.clone() }.once())
    }

    /// The same plan, for one attempt alone.
    #[must_use]
    pub const fn once(mut self) -> Self {
        (self.policy.attempts_max, self.policy.patience) = (1, Duration::ZERO);
        self
    }

    /// What to do now. `budget` are what the node has saved up.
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

    /// Tells how the attempt that [`Plan::next_step`] asked for failed.
    pub fn failed(&mut self, failure: AttemptFailure) {
        self.last = Some(failure);
        if failure.cause == Cause::OtherAccount {
            // The search for the right account uses up no attempt, and does not decide how the plan ends.
            self.n_attempts -= 1;
            return;
        }
        if matches!(failure.cause, Cause::Unsuited | Cause::Unusable) {
            // Nothing was sent, and the next target may be the first that can take it.
            self.n_attempts -= 1;
        }
        self.end = self.end.most_informative(if failure.cause.is_auth_rejection() {
            GiveUp::CredentialsRefused
        } else {
            GiveUp::Exhausted(failure)
        });
        match failure.remedy() {
            Remedy::OtherCredential => self.retry_same_target = true,
            Remedy::AnyTarget { pause } => self.schedule_retry(pause, Delay::Repeat),
            Remedy::Fallback(Reason::ContextWindow) => self.switch_to(self.too_long),
            Remedy::Fallback(Reason::ContentPolicy) => self.switch_to(self.forbidden),
            Remedy::Fallback(Reason::Budget) => self.switch_to_cheaper(),
            Remedy::OtherTarget | Remedy::None => {}
        }
    }

    /// Tells that the last failure came too late for another attempt, on whichever route.
    pub fn too_late(&mut self) {
        self.last = Some(Cause::OutOfTime.into());
    }

    /// Tells that a target had the request stand in line for so long.
    pub const fn waited(&mut self, wait: Duration) {
        self.policy.patience = self.policy.patience.saturating_sub(wait);
    }

    /// Tells that the target that [`Plan::next_step`] asked for is left in peace for now: nothing was sent.
    pub fn held_back(&mut self, cool_down: CoolDown) {
        self.n_attempts -= 1;
        if cool_down.cause.is_auth_rejection() {
            self.end = self.end.most_informative(GiveUp::CredentialsRefused);
            return;
        }
        self.end = self.end.most_informative(GiveUp::CoolingDown(cool_down.left));
        self.schedule_retry(cool_down.left.max(PAUSE_MIN), Delay::CoolDown);
    }

    /// Tells that the target that [`Plan::next_step`] asked for is being asked the same already: nothing was sent.
    pub const fn defer(&mut self) {
        self.n_attempts -= 1;
        self.sent_mask &= !(1 << self.current);
        self.deferred = Some(self.current);
    }

    /// After [`Step::GiveUp`]: makes the target that was put off the next one, and says whether there is such a one.
    pub fn resume_deferred(&mut self) -> bool {
        self.retry = self.deferred.take().map(|target| Retry { target, delay: Delay::Now });
        self.retry.is_some()
    }

    /// Keeps the target for later, if no other can be tried again sooner.
    fn schedule_retry(&mut self, pause: Duration, delay: impl Fn(Duration) -> Delay) {
        if pause > self.policy.patience || self.retry.is_some_and(|other| other.delay.pause() <= pause) {
            return;
        }
        let jitter_max = u64::try_from(pause.as_millis()).unwrap_or(u64::MAX) / JITTER;
        let pause = pause + Duration::from_millis(self.rng.below(jitter_max + 1));
        self.retry = Some(Retry { target: self.current, delay: delay(pause.min(self.policy.patience)) });
    }

    /// Goes on with these models alone: what is left would refuse as well.
    fn switch_to(&mut self, fallbacks: TargetOrder) {
        self.order = fallbacks.without(|index| self.sent_mask >> index & 1 == 1);
        (self.n_tried, self.retry, self.deferred) = (0, None, None);
    }

    /// Tries cheaper models first. If none of them answers, this one is to give what the budget covers.
    fn switch_to_cheaper(&mut self) {
        self.n_attempts -= 1;
        self.sent_mask &= !(1 << self.current);
        let is_left = |(n, index): &(usize, &u8)| *n >= self.n_tried || usize::from(**index) == self.current;
        let left = self.order.indices().iter().enumerate().filter(is_left).map(|(_, index)| *index);
        self.order = self.cheaper.without(|index| self.sent_mask >> index & 1 == 1).then(left);
        self.n_tried = 0;
    }

    /// How long the attempt that was just asked for may stand in line at its target: not at all while another one may have room.
    #[must_use]
    pub fn queue_timeout(&self) -> Duration {
        if self.n_tried < self.order.indices().len() { Duration::ZERO } else { self.policy.patience }
    }

    /// How many attempts were begun.
    #[must_use]
    pub const fn n_attempts(&self) -> u8 {
        self.n_attempts
    }

    fn send(&mut self, target: usize) -> Step {
        self.current = target;
        self.sent_mask |= 1 << target;
        self.n_attempts += 1;
        Step::Send(target)
    }
}

impl GiveUp {
    /// What says more to the client: a failure more than a pause, and that more than what only operators can mend.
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
