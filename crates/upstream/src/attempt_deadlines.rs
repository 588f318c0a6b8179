//! The deadlines of an attempt, and the error that each produces when it passes.

use crate::{AttemptError, Sent, Timeouts};
use quorate_domain::{MonoTime, Name, Span};
use std::time::Duration;

/// The deadlines of one attempt.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadlines {
    timeouts: Timeouts,
    /// The deadline for the first byte, and for the first content of a stream.
    first_byte: MonoTime,
    /// The deadline for the end of the attempt.
    end: MonoTime,
    /// The deadline of the client's request, across all attempts.
    request: MonoTime,
}

/// The event that an attempt is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Awaited {
    /// The temporary credential. Nothing has been sent.
    Credential,
    /// The first byte of the response.
    FirstByte,
    /// The first content, after the first byte.
    Content,
    /// The next chunk.
    Chunk,
    /// A slow client. The provider is not at fault for this wait.
    Client,
}

/// The kind of a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeadlineKind {
    Request,
    Total,
    FirstByte,
    Idle,
}

impl Deadlines {
    /// Returns the deadlines of an attempt that starts at `now`.
    pub(crate) fn new(timeouts: Timeouts, now: MonoTime, request: MonoTime) -> Self {
        let end = now.plus(Span::of(timeouts.total));
        Self { timeouts, first_byte: now.plus(Span::of(timeouts.first_byte)), end, request }
    }

    /// Restarts the first-byte timeout when the request is sent.
    pub(crate) fn sent(self, now: MonoTime) -> Self {
        Self { first_byte: now.plus(Span::of(self.timeouts.first_byte)), ..self }
    }

    /// Removes the total and request deadlines, for a caller that reads on under its own time limit.
    pub(crate) fn lifted(self) -> Self {
        Self { end: MonoTime::NEVER, request: MonoTime::NEVER, ..self }
    }

    /// Returns the time until the next deadline that applies to `awaited`, and its kind.
    pub(crate) fn left(&self, awaited: Awaited, now: MonoTime) -> (Duration, DeadlineKind) {
        let idle = now.plus(Span::of(self.timeouts.idle));
        let (first_byte, idle) = match awaited {
            Awaited::Credential | Awaited::Client => (MonoTime::NEVER, MonoTime::NEVER),
            Awaited::FirstByte => (self.first_byte, MonoTime::NEVER),
            Awaited::Content => (self.first_byte, idle),
            Awaited::Chunk => (MonoTime::NEVER, idle),
        };
        // On a tie, the earlier entry wins.
        let all = [
            (self.request, DeadlineKind::Request),
            (self.end, DeadlineKind::Total),
            (first_byte, DeadlineKind::FirstByte),
            (idle, DeadlineKind::Idle),
        ];
        let (at, deadline) = all.into_iter().min_by_key(|(at, _)| *at).expect("there are four");
        (at.since(now), deadline)
    }

    /// Returns the error for a deadline that has passed.
    pub(crate) fn error_for(
        &self,
        deadline: DeadlineKind,
        awaited: Awaited,
        provider: &Name,
    ) -> AttemptError {
        let provider = provider.clone();
        let sent = match awaited {
            Awaited::Credential => Sent::Nothing,
            Awaited::FirstByte => Sent::Request,
            Awaited::Content | Awaited::Chunk | Awaited::Client => Sent::Answering,
        };
        match deadline {
            DeadlineKind::Request => AttemptError::OutOfTime { provider, sent },
            DeadlineKind::Total => AttemptError::TotalTimeout { provider, after: self.timeouts.total, sent },
            DeadlineKind::FirstByte => {
                AttemptError::FirstByteTimeout { provider, after: self.timeouts.first_byte, sent }
            }
            DeadlineKind::Idle => AttemptError::IdleTimeout { provider, after: self.timeouts.idle },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn left(request_ms: u64, awaited: Awaited, now_ms: u64) -> (u128, DeadlineKind) {
        let at = |ms: u64| MonoTime::from_micros(ms * 1_000);
        let [connect, first_byte, idle, total] = [1, 300, 120, 600].map(Duration::from_millis);
        let timeouts = Timeouts { connect, first_byte, idle, total };
        let deadlines = Deadlines::new(timeouts, at(0), at(request_ms)).sent(at(10));
        let (left, deadline) = deadlines.left(awaited, at(now_ms));
        (left.as_millis(), deadline)
    }

    #[test]
    fn the_earliest_deadline_ends_an_attempt() {
        assert_eq!(left(9_000, Awaited::Credential, 10), (590, DeadlineKind::Total));
        assert_eq!(left(9_000, Awaited::FirstByte, 10), (300, DeadlineKind::FirstByte));
        assert_eq!(left(9_000, Awaited::Content, 100), (120, DeadlineKind::Idle));
        assert_eq!(left(9_000, Awaited::Content, 290), (20, DeadlineKind::FirstByte), "despite SSE comments");
        assert_eq!(left(9_000, Awaited::Chunk, 290), (120, DeadlineKind::Idle));
        assert_eq!(left(9_000, Awaited::Chunk, 700), (0, DeadlineKind::Total));
    }

    #[test]
    fn the_request_deadline_wins_a_tie_with_the_total_timeout() {
        assert_eq!(left(600, Awaited::Chunk, 599), (1, DeadlineKind::Request));
        assert_eq!(left(200, Awaited::FirstByte, 10), (190, DeadlineKind::Request));
        assert_eq!(left(500, Awaited::Client, 200), (300, DeadlineKind::Request), "no idle timeout applies");
    }
}
