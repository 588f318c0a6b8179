//! The deadlines of an attempt, and the error that each produces when it passes.

use crate::{AttemptError, Sent, Timeouts};
use quorate_domain::{MonoTime, Name, Span};
use std::time::Duration;

/// The deadlines of one attempt.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadlines {
    timeouts: Timeouts,
    /// The deadline for the first byte, and for the first content of a stream.
    beginning: MonoTime,
    /// The deadline for the end of the attempt.
    end: MonoTime,
    /// The deadline of the client's request, across all attempts.
    request: MonoTime,
}

/// The event that an attempt is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Awaited {
    /// The temporary credential. Nothing has been sent.
    Proof,
    /// The first byte of the response.
    Answer,
    /// The first content, after the first byte.
    Content,
    /// The next chunk.
    More,
    /// A slow client. The provider is not at fault for this wait.
    Client,
}

/// The kind of a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Over {
    Request,
    Total,
    Beginning,
    Idle,
}

impl Deadlines {
    /// Returns the deadlines of an attempt that starts at `now`.
    pub(crate) fn new(timeouts: Timeouts, now: MonoTime, request: MonoTime) -> Self {
        let end = now.plus(Span::of(timeouts.total));
        Self { timeouts, beginning: now.plus(Span::of(timeouts.first_byte)), end, request }
    }

    /// Restarts the first-byte timeout when the request is sent.
    pub(crate) fn sent(self, now: MonoTime) -> Self {
        Self { beginning: now.plus(Span::of(self.timeouts.first_byte)), ..self }
    }

    /// Removes the total and request deadlines, for a caller that reads on under its own time limit.
    pub(crate) fn lifted(self) -> Self {
        Self { end: MonoTime::NEVER, request: MonoTime::NEVER, ..self }
    }

    /// Returns the time until the next deadline that applies to `awaited`, and its kind.
    pub(crate) fn left(&self, awaited: Awaited, now: MonoTime) -> (Duration, Over) {
        let idle = now.plus(Span::of(self.timeouts.idle));
        let (beginning, idle) = match awaited {
            Awaited::Proof | Awaited::Client => (MonoTime::NEVER, MonoTime::NEVER),
            Awaited::Answer => (self.beginning, MonoTime::NEVER),
            Awaited::Content => (self.beginning, idle),
            Awaited::More => (MonoTime::NEVER, idle),
        };
        // On a tie, the earlier entry wins.
        let all = [
            (self.request, Over::Request),
            (self.end, Over::Total),
            (beginning, Over::Beginning),
            (idle, Over::Idle),
        ];
        let (at, over) = all.into_iter().min_by_key(|(at, _)| *at).expect("there are four");
        (at.since(now), over)
    }

    /// Returns the error for a deadline that has passed.
    pub(crate) fn missed(&self, over: Over, awaited: Awaited, provider: &Name) -> AttemptError {
        let provider = provider.clone();
        let sent = match awaited {
            Awaited::Proof => Sent::Nothing,
            Awaited::Answer => Sent::Request,
            Awaited::Content | Awaited::More | Awaited::Client => Sent::Answering,
        };
        match over {
            Over::Request => AttemptError::OutOfTime { provider, sent },
            Over::Total => AttemptError::TotalTimeout { provider, after: self.timeouts.total, sent },
            Over::Beginning => {
                AttemptError::FirstByteTimeout { provider, after: self.timeouts.first_byte, sent }
            }
            Over::Idle => AttemptError::IdleTimeout { provider, after: self.timeouts.idle },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn left(request_ms: u64, awaited: Awaited, now_ms: u64) -> (u128, Over) {
        let at = |ms: u64| MonoTime::from_micros(ms * 1_000);
        let [connect, first_byte, idle, total] = [1, 300, 120, 600].map(Duration::from_millis);
        let timeouts = Timeouts { connect, first_byte, idle, total };
        let deadlines = Deadlines::new(timeouts, at(0), at(request_ms)).sent(at(10));
        let (left, over) = deadlines.left(awaited, at(now_ms));
        (left.as_millis(), over)
    }

    #[test]
    fn the_first_time_that_is_over_ends_an_attempt() {
        assert_eq!(left(9_000, Awaited::Proof, 10), (590, Over::Total));
        assert_eq!(left(9_000, Awaited::Answer, 10), (300, Over::Beginning));
        assert_eq!(left(9_000, Awaited::Content, 100), (120, Over::Idle));
        assert_eq!(left(9_000, Awaited::Content, 290), (20, Over::Beginning), "whatever comments come");
        assert_eq!(left(9_000, Awaited::More, 290), (120, Over::Idle));
        assert_eq!(left(9_000, Awaited::More, 700), (0, Over::Total));
    }

    #[test]
    fn the_end_of_the_request_counts_more_than_that_of_the_attempt() {
        assert_eq!(left(600, Awaited::More, 599), (1, Over::Request));
        assert_eq!(left(200, Awaited::Answer, 10), (190, Over::Request));
        assert_eq!(left(500, Awaited::Client, 200), (300, Over::Request), "it is not the provider who idles");
    }
}
