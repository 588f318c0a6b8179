//! The failures of one provider or model, and for how long they keep requests from it.
//!
//! *Closed*, everybody is let through. *Open*, nobody is until it has cooled down. Then it is tried: by one request at first, by twice
//! as many with each second in which none of them failed. An answer may take a minute, and a provider that works again is not to
//! wait for it.

use crate::{AttemptFailure, Cause};
use quorate_domain::{MonoTime, Span};
use std::time::Duration;

/// One failure is an accident. So many in a row, and nothing else for so long, are a state: where many ask, some failures are
/// always next to each other.
const FAILURES_MIN: u32 = 3;
const FAILING_FOR: Duration = Duration::from_secs(1);
const COOL_DOWN_MS_MIN: u64 = 1_000;
/// A credential that is refused while there are others is missed by nobody.
const REFUSED_MS_MIN: u64 = 10_000;
/// Nobody is kept away for longer, whatever a provider asks for.
const COOL_DOWN_MS_MAX: u64 = 60_000;
/// Requests that fail together each make a pause a little longer.
const NOTICE_MIN_EXTENSION: Span = Span::from_millis(250);
const TRIAL_STEP: Duration = Duration::from_secs(1);
/// A provider that nobody has asked for so long is as one that never failed. Perhaps it is gone.
const OUTDATED_AFTER: Duration = Duration::from_secs(600);

/// Why a request is kept away, and for how long yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CoolDown {
    /// What it failed with last.
    pub cause: Cause,
    /// How long it lasts.
    pub left: Duration,
}

/// How far a stream has come without a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamPart {
    /// To its first content.
    Beginning,
    /// To its end.
    End,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Breaker {
    circuit: Circuit,
    n_in_a_row: u32,
    failing_since: MonoTime,
    last_cause: Cause,
    /// Whether one of the failures in a row was after content.
    has_cut_stream: bool,
    /// Only ever moves later.
    cool_until: MonoTime,
    /// Until when other nodes leave it in peace, as far as this one has told them, or was told.
    shared_until: MonoTime,
}

#[derive(Clone, Copy, Debug)]
enum Circuit {
    Closed,
    Open { since: MonoTime, times: u32, trial: Trial },
}

#[derive(Clone, Copy, Debug)]
enum Trial {
    NotBegun,
    Begun { at: MonoTime, n_sent: u32 },
}

impl Breaker {
    /// The first failure.
    pub(crate) const fn new(failure: AttemptFailure, now: MonoTime) -> Self {
        Self {
            circuit: Circuit::Closed,
            n_in_a_row: 0,
            failing_since: now,
            last_cause: failure.cause,
            has_cut_stream: false,
            cool_until: now,
            shared_until: now,
        }
    }

    /// Another node was asked for a pause. Whether it works afterwards each finds out by itself.
    pub(crate) fn apply_notice(&mut self, pause: Span, now: MonoTime) {
        self.cool_down(pause.millis(), now);
        self.shared_until = self.shared_until.max(self.cool_until);
    }

    /// For how long others should leave it in peace, too, if they do not know yet.
    pub(crate) fn take_notice(&mut self, now: MonoTime) -> Option<Span> {
        let is_new = self.cool_until > self.shared_until.plus(NOTICE_MIN_EXTENSION) && self.cool_until > now;
        if !is_new || !self.last_cause.applies_to_all_nodes() {
            return None;
        }
        self.shared_until = self.cool_until;
        Some(Span::of(self.cool_until.since(now)))
    }

    /// Whether a request would be let through.
    pub(crate) fn check(&self, now: MonoTime) -> Result<(), CoolDown> {
        let left = if now < self.cool_until { self.cool_until.since(now) } else { self.trial_left(now) };
        if left.is_zero() { Ok(()) } else { Err(CoolDown { cause: self.last_cause, left }) }
    }

    /// Counts one that was let through.
    pub(crate) fn enter(&mut self, now: MonoTime) {
        if let Circuit::Open { trial, .. } = &mut self.circuit {
            *trial = match *trial {
                Trial::NotBegun => Trial::Begun { at: now, n_sent: 1 },
                Trial::Begun { at, n_sent } => Trial::Begun { at, n_sent: n_sent.saturating_add(1) },
            };
        }
    }

    /// How long until another request may try it.
    fn trial_left(&self, now: MonoTime) -> Duration {
        let Circuit::Open { trial: Trial::Begun { at, n_sent }, .. } = self.circuit else {
            return Duration::ZERO;
        };
        let tried_for = now.since(at);
        let n_steps = u32::try_from(tried_for.as_secs()).unwrap_or(u32::MAX);
        let n_allowed = 1_u32.checked_shl(n_steps).unwrap_or(u32::MAX);
        if n_sent < n_allowed {
            Duration::ZERO
        } else {
            (TRIAL_STEP * n_steps.saturating_add(1)).saturating_sub(tried_for)
        }
    }

    /// Learns of a failure of a request that was sent at `sent`. Says whether it has opened for that.
    pub(crate) fn failed(&mut self, failure: AttemptFailure, sent: MonoTime, now: MonoTime) -> bool {
        self.last_cause = failure.cause;
        self.has_cut_stream |= failure.cause == Cause::AfterContent;
        let pause_ms = failure.retry_after.map(|pause| Span::of(pause).millis());
        // Nobody has to wait for it while there is another credential.
        let default_ms =
            if failure.has_spare && failure.cause.is_rate_limit() { COOL_DOWN_MS_MIN } else { 0 };
        let pause_ms = pause_ms.unwrap_or(default_ms);
        self.cool_down(pause_ms, now);
        if self.n_in_a_row == 0 {
            self.failing_since = now;
        }
        self.n_in_a_row = self.n_in_a_row.saturating_add(1);
        let times = match self.circuit {
            // It says nothing new: it was under way when the others failed.
            Circuit::Open { since, .. } if sent < since => return false,
            Circuit::Open { times, .. } => times.saturating_add(1),
            Circuit::Closed if self.is_failing(now) || opens_at_once(failure) => 1,
            Circuit::Closed => return false,
        };
        self.circuit = Circuit::Open { since: now, times, trial: Trial::NotBegun };
        let first = if opens_at_once(failure) { REFUSED_MS_MIN } else { COOL_DOWN_MS_MIN };
        self.cool_down(first << (times - 1).min(16), now);
        true
    }

    fn is_failing(&self, now: MonoTime) -> bool {
        self.n_in_a_row >= FAILURES_MIN && now.since(self.failing_since) >= FAILING_FOR
    }

    fn cool_down(&mut self, millis: u64, now: MonoTime) {
        let until = now.plus(Span::from_millis(millis.min(COOL_DOWN_MS_MAX)));
        self.cool_until = self.cool_until.max(until);
    }

    /// Whether nothing but failures is known of it since it was last left in peace for them.
    pub(crate) const fn is_open(&self) -> bool {
        matches!(self.circuit, Circuit::Open { .. })
    }

    /// Learns of an answer to a request that was sent at `sent`.
    pub(crate) fn succeeded(&mut self, sent: MonoTime) {
        match self.circuit {
            Circuit::Open { since, .. } if sent < since => {}
            Circuit::Open { .. } | Circuit::Closed => {
                self.circuit = Circuit::Closed;
                (self.n_in_a_row, self.has_cut_stream) = (0, false);
            }
        }
    }

    /// Learns that a stream has come so far. It makes up for failures at the same part of an answer: one that begins says nothing
    /// of a provider that cuts streams, and one that ends nothing of whether another can begin.
    pub(crate) fn streamed(&mut self, part: StreamPart, sent: MonoTime) {
        if self.has_cut_stream == (part == StreamPart::End) {
            self.succeeded(sent);
        }
    }

    /// Whether nothing of it matters any more.
    pub(crate) fn is_obsolete(&self, now: MonoTime) -> bool {
        let is_healthy = matches!(self.circuit, Circuit::Closed) && self.n_in_a_row == 0;
        is_healthy && now >= self.cool_until || now.since(self.cool_until) > OUTDATED_AFTER
    }
}

/// Whether one failure is enough to go on without it: it is no accident, and there is another credential.
const fn opens_at_once(failure: AttemptFailure) -> bool {
    failure.has_spare && matches!(failure.cause, Cause::CredentialsRefused | Cause::Unproven)
}

#[cfg(test)]
mod tests;
