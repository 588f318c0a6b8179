//! Detects stalled writes to the node's databases (`docs/adr/0027-machine-faults.md`).
//!
//! A write that takes seconds makes the node give up leadership, and one that hangs aborts the process. The
//! watchdog has its own thread, because a thread that waits for the disk can do nothing else.

use quorate_consensus::Underway;
use quorate_domain::{Clock, MonoTime};
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// A write that takes this long is reported as stalled, so that the node stops leading.
const STALL: Duration = Duration::from_secs(2);
/// After this long the disk counts as lost, and the process aborts. Nothing else can interrupt a thread that
/// is blocked in the kernel.
const GONE: Duration = Duration::from_secs(20);
const EVERY: Duration = Duration::from_millis(250);
/// The time allowed for the final log line, which may be going to the lost disk.
const LAST_WORDS: Duration = Duration::from_millis(500);

/// A database whose writes are watched.
pub(crate) struct Watched {
    /// The database's name in the log.
    pub(crate) what: &'static str,
    /// The start time of its current write.
    pub(crate) underway: Underway,
}

/// The handle of the watchdog's thread, which ends when this is dropped.
pub(crate) struct Watchdog(
    #[expect(dead_code, reason = "the thread ends when it is dropped")] mpsc::Sender<()>,
);

/// The watchdog's action after a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Due {
    Nothing,
    /// The write has stalled, and has not been reported yet.
    Tell,
    End,
}

/// The watchdog's state for one database.
struct Look {
    watched: Watched,
    write: Write,
}

/// The write that was in progress at the last check.
#[derive(Default)]
struct Write {
    begun: Option<MonoTime>,
    /// How long the write has been observed. Time for which the process was paused does not count, because
    /// the write could not finish then.
    taken: Duration,
    is_told: bool,
    looked: MonoTime,
}

impl Watchdog {
    /// Starts the watchdog's thread. It calls `stalled` once for each write that takes too long.
    pub(crate) fn start(
        clock: Arc<dyn Clock>,
        watched: Vec<Watched>,
        stalled: impl Fn() + Send + 'static,
    ) -> io::Result<Self> {
        let (owner, owned) = mpsc::channel();
        let mut looks: Vec<_> =
            watched.into_iter().map(|watched| Look { watched, write: Write::default() }).collect();
        std::thread::Builder::new().name("watchdog".to_owned()).spawn(move || {
            while owned.recv_timeout(EVERY) == Err(RecvTimeoutError::Timeout) {
                looks.iter_mut().for_each(|look| look.at(clock.mono(), &stalled));
            }
        })?;
        Ok(Self(owner))
    }
}

impl Look {
    fn at(&mut self, now: MonoTime, stalled: &impl Fn()) {
        let what = self.watched.what;
        let due = self.write.due(self.watched.underway.begun(), now);
        let seconds = self.write.taken.as_secs_f64();
        match due {
            Due::Nothing => {}
            Due::Tell => {
                stalled();
                aside(move || tracing::warn!(what, seconds, "a write to the disk is slow"));
            }
            Due::End => {
                aside(move || {
                    tracing::error!(what, seconds, "the disk does not respond; aborting the process");
                });
                std::thread::sleep(LAST_WORDS);
                // `exit` would run exit handlers, which may block on the disk too.
                std::process::abort();
            }
        }
    }
}

impl Write {
    fn due(&mut self, begun: Option<MonoTime>, now: MonoTime) -> Due {
        if begun.is_none() || begun != self.begun {
            *self = Self { begun, looked: now, ..Self::default() };
            return Due::Nothing;
        }
        self.taken += now.since(self.looked).min(EVERY * 2);
        self.looked = now;
        if self.taken >= GONE {
            return Due::End;
        }
        let tells = self.taken >= STALL && !self.is_told;
        self.is_told |= tells;
        if tells { Due::Tell } else { Due::Nothing }
    }
}

/// Logs from a new thread. The log may go to the stalled disk, and the watchdog must not block on it.
fn aside(words: impl FnOnce() + Send + 'static) {
    let spoken = std::thread::Builder::new().name("last words".to_owned()).spawn(words);
    drop(spoken);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> MonoTime {
        MonoTime::from_micros(millis * 1_000)
    }

    /// Returns the times and actions of the checks that call for one. Each check is a pair of the current
    /// write's start time and the check's time.
    fn dues(looks: impl IntoIterator<Item = (u64, u64)>) -> Vec<(u64, Due)> {
        let mut write = Write::default();
        let due = looks.into_iter().map(|(begun, now)| (now, write.due(Some(at(begun)), at(now))));
        due.filter(|(_, due)| *due != Due::Nothing).collect()
    }

    #[test]
    fn a_write_that_takes_seconds_is_told_of_once_and_one_that_never_ends_is_the_end() {
        let looks = (1_000..=21_250).step_by(250).map(|now| (1_000, now));
        assert_eq!(dues(looks), [(3_000, Due::Tell), (21_000, Due::End), (21_250, Due::End)]);
    }

    #[test]
    fn writes_that_are_many_and_short_are_not_one_that_is_long() {
        assert_eq!(dues((0..60_000).step_by(250).map(|now| (now, now))), []);
    }

    #[test]
    fn a_process_that_was_stopped_for_a_minute_is_not_ended_when_it_goes_on() {
        assert_eq!(dues([(1_000, 1_000), (1_000, 1_250), (1_000, 61_250), (1_000, 61_500)]), []);
    }
}
