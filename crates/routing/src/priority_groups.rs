//! Counts a request's attempts in each priority group, for routes with `retries` or `fall_back_on_any_error`.

use crate::classify_attempt_failure::Remedy;
use crate::{AttemptFailure, Cause};
use quorate_catalog::{RouteSpec, Strategy};
use std::time::Duration;

/// The pause before a target gets a request for the second time. It doubles up to `BACKOFF_MAX`.
const BACKOFF_MIN: Duration = Duration::from_millis(500);
const BACKOFF_MAX: Duration = Duration::from_secs(8);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Group {
    Priority(u8),
    /// A model that no strategy balances with others, by its index.
    Single(usize),
}

/// The progress of one request through its route's groups.
#[derive(Clone, Debug)]
pub(crate) struct PriorityGroups {
    of_targets: Vec<Group>,
    retries: Option<u8>,
    pub(crate) falls_back_on_any_error: bool,
    /// The group of the latest failure.
    current: Option<Group>,
    has_left_first: bool,
    /// The attempts that the current group may still get.
    attempts_left: u8,
    backoff: Duration,
    /// The target of the current group that may be tried again, and the pause that it asked for.
    repeat: Option<(usize, Duration)>,
}

impl PriorityGroups {
    /// Returns `None` for a route whose attempts do not depend on groups.
    pub(crate) fn of(route: &RouteSpec) -> Option<Box<Self>> {
        let groups = route.targets.iter().enumerate().map(|(index, target)| match target.priority {
            None if route.strategy == Strategy::Ordered || target.weight == 0 => Group::Single(index),
            priority => Group::Priority(priority.unwrap_or(0)),
        });
        (route.retries.is_some() || route.fall_back_on_any_error).then(|| {
            Box::new(Self {
                of_targets: groups.collect(),
                retries: route.retries,
                falls_back_on_any_error: route.fall_back_on_any_error,
                current: None,
                has_left_first: false,
                attempts_left: 0,
                backoff: BACKOFF_MIN,
                repeat: None,
            })
        })
    }

    fn group(&self, target: usize) -> Group {
        self.of_targets.get(target).copied().unwrap_or(Group::Single(target))
    }

    pub(crate) fn is_current(&self, target: u8) -> bool {
        self.current == Some(self.group(target.into()))
    }

    /// Returns whether the route decides the retries, in place of the node's policy.
    pub(crate) const fn has_own_retries(&self) -> bool {
        self.retries.is_some()
    }

    /// Returns whether the current group gets no further attempt.
    pub(crate) const fn is_exhausted(&self) -> bool {
        self.attempts_left == 0
    }

    /// Returns whether the client gets an earlier group's error instead of the latest.
    pub(crate) const fn keeps_earlier_error(&self) -> bool {
        self.falls_back_on_any_error && self.has_left_first
    }

    /// Counts the failure of a request that was sent to `target`.
    pub(crate) fn failed(&mut self, target: usize, failure: AttemptFailure) {
        if self.current != Some(self.group(target)) {
            self.has_left_first = self.current.replace(self.group(target)).is_some();
            self.attempts_left = self.retries.unwrap_or(u8::MAX).saturating_add(1);
            (self.backoff, self.repeat) = (BACKOFF_MIN, None);
        }
        self.attempts_left = match failure.remedy() {
            Remedy::OtherCredential => return,
            Remedy::AnyTarget { .. } | Remedy::OtherTarget => self.attempts_left.saturating_sub(1),
            Remedy::Fallback(_) | Remedy::None => 0,
        };
        let pause = failure.retry_after.unwrap_or_default();
        let is_lasting = failure.cause.is_auth_rejection()
            || failure.cause == Cause::Ruled(quorate_catalog::RetryRule::Elsewhere);
        if self.has_own_retries() && !is_lasting && pause <= BACKOFF_MAX {
            self.repeat = Some((target, pause));
        }
    }

    /// Returns the target to try again and the pause before that, once the group has no untried target.
    pub(crate) fn take_repeat(&mut self) -> Option<(usize, Duration)> {
        let (target, asked) = self.repeat.take().filter(|_| !self.is_exhausted())?;
        let pause = self.backoff.max(asked);
        self.backoff = (self.backoff * 2).min(BACKOFF_MAX);
        Some((target, pause))
    }
}
