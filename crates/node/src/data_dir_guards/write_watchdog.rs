//! Detects stalled writes to the node's databases (`docs/adr/0027-machine-faults.md`).
//!
//! A write that takes seconds makes the node leave requests and leadership to healthy peers, and one that hangs
//! aborts the process. The watchdog has its own thread, because a thread that waits for the disk can do nothing
//! else.

use quorate_consensus::{Replica, WriteTimer};
use quorate_domain::{Clock, MonoTime};
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// A write that takes this long is reported as stalled, so that the node stops leading.
const STALL_AFTER: Duration = Duration::from_secs(2);
/// After this long the disk counts as lost, and the process aborts. Nothing else can interrupt a thread that
/// is blocked in the kernel.
const ABORT_AFTER: Duration = Duration::from_secs(20);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// A slow write is reported for this many checks after its end, so that a series of them looks like one stall.
const RECENT_CHECKS: usize = 8;
/// The time allowed for the final log line, which may be going to the lost disk.
const FINAL_LOG_DELAY: Duration = Duration::from_millis(500);

/// A database whose writes are watched.
pub(crate) struct WatchedDatabase {
    /// The database's name in the log.
    pub(crate) what: &'static str,
    /// The start time of its current write.
    pub(crate) underway: WriteTimer,
}

/// The handle of the watchdog's thread, which ends when this is dropped.
pub(crate) struct Watchdog(
    #[expect(dead_code, reason = "the thread ends when it is dropped")] mpsc::Sender<()>,
);

/// The watchdog's action after a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Nothing,
    /// The write has stalled, and has not been reported yet.
    ReportStall,
    Abort,
}

/// The watchdog's state for one database.
struct Monitor {
    watched: WatchedDatabase,
    write: CurrentWrite,
}

/// The write that was in progress at the last check.
#[derive(Default)]
struct CurrentWrite {
    begun: Option<MonoTime>,
    /// How long the write has been observed. Time for which the process was paused does not count, because
    /// the write could not finish then.
    observed: Duration,
    is_reported: bool,
    last_check: MonoTime,
}

impl Watchdog {
    /// Starts the watchdog's thread. It tells `replica` how long writes take.
    pub(crate) fn start(
        clock: Arc<dyn Clock>,
        watched: Vec<WatchedDatabase>,
        replica: Replica,
    ) -> io::Result<Self> {
        let (handle, stop) = mpsc::channel();
        let mut monitors: Vec<_> =
            watched.into_iter().map(|watched| Monitor { watched, write: CurrentWrite::default() }).collect();
        std::thread::Builder::new().name("watchdog".to_owned()).spawn(move || {
            let mut recent = [Duration::ZERO; RECENT_CHECKS];
            while stop.recv_timeout(CHECK_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                monitors.iter_mut().for_each(|monitor| monitor.check(clock.mono(), &replica));
                recent.rotate_right(1);
                recent[0] = monitors.iter().map(|monitor| monitor.write.observed).max().unwrap_or_default();
                replica.note_write_delay(recent.into_iter().max().unwrap_or_default());
            }
        })?;
        Ok(Self(handle))
    }
}

impl Monitor {
    fn check(&mut self, now: MonoTime, replica: &Replica) {
        let what = self.watched.what;
        let action = self.write.next_action(self.watched.underway.started_at(), now);
        let seconds = self.write.observed.as_secs_f64();
        match action {
            Action::Nothing => {}
            Action::ReportStall => {
                replica.note_stall();
                log_in_background(move || tracing::warn!(what, seconds, "a write to the disk is slow"));
            }
            Action::Abort => {
                log_in_background(move || {
                    tracing::error!(what, seconds, "the disk does not respond; aborting the process");
                });
                std::thread::sleep(FINAL_LOG_DELAY);
                // `exit` would run exit handlers, which may block on the disk too.
                std::process::abort();
            }
        }
    }
}

impl CurrentWrite {
    fn next_action(&mut self, begun: Option<MonoTime>, now: MonoTime) -> Action {
        if begun.is_none() || begun != self.begun {
            *self = Self { begun, last_check: now, ..Self::default() };
            return Action::Nothing;
        }
        self.observed += now.since(self.last_check).min(CHECK_INTERVAL * 2);
        self.last_check = now;
        if self.observed >= ABORT_AFTER {
            return Action::Abort;
        }
        let must_report = self.observed >= STALL_AFTER && !self.is_reported;
        self.is_reported |= must_report;
        if must_report { Action::ReportStall } else { Action::Nothing }
    }
}

/// Logs from a new thread. The log may go to the stalled disk, and the watchdog must not block on it.
fn log_in_background(log: impl FnOnce() + Send + 'static) {
    drop(std::thread::Builder::new().name("last words".to_owned()).spawn(log));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> MonoTime {
        MonoTime::from_micros(millis * 1_000)
    }

    /// Returns the times and actions of the checks that call for one. Each check is a pair of the current
    /// write's start time and the check's time.
    fn actions(checks: impl IntoIterator<Item = (u64, u64)>) -> Vec<(u64, Action)> {
        let mut write = CurrentWrite::default();
        let action =
            checks.into_iter().map(|(begun, now)| (now, write.next_action(Some(at(begun)), at(now))));
        action.filter(|(_, action)| *action != Action::Nothing).collect()
    }

    #[test]
    fn a_stalled_write_is_reported_once_and_a_hung_one_aborts() {
        let checks = (1_000..=21_250).step_by(250).map(|now| (1_000, now));
        assert_eq!(
            actions(checks),
            [(3_000, Action::ReportStall), (21_000, Action::Abort), (21_250, Action::Abort)]
        );
    }

    #[test]
    fn many_short_writes_are_not_a_stall() {
        assert_eq!(actions((0..60_000).step_by(250).map(|now| (now, now))), []);
    }

    #[test]
    fn a_process_that_was_paused_for_a_minute_does_not_abort_when_it_resumes() {
        assert_eq!(actions([(1_000, 1_000), (1_000, 1_250), (1_000, 61_250), (1_000, 61_500)]), []);
    }
}
