//! Runs a range of seeds in parallel and combines their results. The caller supplies the simulator.

use crate::harness::count_states_reached::{Coverage, Reachable};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::io::{self, Write};
use std::ops::AddAssign;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// One seed in this many runs twice, to check that runs are deterministic.
const REPLAY_EVERY: u64 = 100;
/// The number of further failing seeds that the summary lists.
const SEEDS_SHOWN: usize = 20;

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The invariant's id in `docs/INVARIANTS.md`, or a word for the kind of failure.
    pub id: String,
    /// A description of the failure.
    pub what: String,
}

/// The result of one seed.
#[derive(Clone, Debug)]
pub struct Outcome<S: Ord> {
    /// The first violation.
    pub violation: Option<Violation>,
    /// The states that the run reached.
    pub coverage: Coverage<S>,
    /// A hash of the run. The same seed gives the same hash.
    pub trace: u64,
    /// The run's totals.
    pub counts: Counts,
}

/// The totals of one or more runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Requests that were sent to a provider.
    pub admitted: u64,
    /// Requests that were denied.
    pub denied: u64,
    /// Log entries.
    pub entries: u64,
    /// Milliseconds of simulated time.
    pub simulated_ms: u64,
}

impl AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        self.admitted += other.admitted;
        self.denied += other.denied;
        self.entries += other.entries;
        self.simulated_ms += other.simulated_ms;
    }
}

/// A range of seeds, and the way to run them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Campaign {
    /// The first seed.
    pub start: u64,
    /// The number of seeds.
    pub seeds: u64,
    /// The number of seeds that run at the same time.
    pub workers: usize,
    /// Whether the campaign ends at the first violation.
    pub stops_at_first: bool,
}

/// The combined results of a campaign.
#[derive(Debug)]
pub struct Findings<S: Ord> {
    /// The number of seeds that ran.
    pub seeds: u64,
    /// The seeds that violated an invariant, in ascending order.
    pub broken: Vec<(u64, Violation)>,
    /// The seeds whose second run had a different trace.
    pub unstable: Vec<u64>,
    /// The states that any run reached.
    pub coverage: Coverage<S>,
    /// The totals of all runs.
    pub counts: Counts,
    /// The wrapping sum of all runs' traces. It does not depend on the order in which the runs end.
    pub trace: u64,
}

impl<S: Ord> Default for Findings<S> {
    fn default() -> Self {
        let (broken, unstable) = (Vec::new(), Vec::new());
        Self {
            seeds: 0,
            broken,
            unstable,
            coverage: Coverage::default(),
            counts: Counts::default(),
            trace: 0,
        }
    }
}

/// The conclusion of a campaign.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict<S> {
    /// All invariants held, and every state was reached.
    Held,
    /// An invariant was violated, or a seed was not deterministic.
    Broken,
    /// No invariant was violated, but these states were never reached.
    Unknown(Vec<S>),
}

impl Campaign {
    /// Calls `run` for each seed, and then `on_progress` with the number of finished seeds.
    ///
    /// # Panics
    /// If a run panics, which is a bug in the simulator.
    pub fn run<S: Reachable + Send>(
        &self,
        run: &(dyn Fn(u64) -> Outcome<S> + Sync),
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Findings<S> {
        let (next, stop) = (AtomicU64::new(0), AtomicBool::new(false));
        let findings = Mutex::new(Findings::default());
        let work = || {
            while !stop.load(Ordering::Relaxed) {
                let number = next.fetch_add(1, Ordering::Relaxed);
                if number >= self.seeds {
                    return;
                }
                let seed = self.start + number;
                let outcome = run(seed);
                let is_stable = !seed.is_multiple_of(REPLAY_EVERY) || run(seed).trace == outcome.trace;
                if self.stops_at_first && outcome.violation.is_some() {
                    stop.store(true, Ordering::Relaxed);
                }
                let mut findings = findings.lock().expect("no holder of the lock panics");
                findings.add(seed, outcome, is_stable);
                on_progress(findings.seeds);
            }
        };
        std::thread::scope(|scope| {
            (0..self.workers).for_each(|_| drop(scope.spawn(work)));
        });
        let mut findings = findings.into_inner().expect("a run that panics is a bug of the simulator");
        findings.broken.sort_by_key(|(seed, _)| *seed);
        findings.unstable.sort_unstable();
        findings
    }
}

impl<S: Reachable> Findings<S> {
    fn add(&mut self, seed: u64, outcome: Outcome<S>, is_stable: bool) {
        self.seeds += 1;
        self.coverage.add(&outcome.coverage);
        self.counts += outcome.counts;
        self.trace = self.trace.wrapping_add(outcome.trace);
        self.broken.extend(outcome.violation.map(|violation| (seed, violation)));
        if !is_stable {
            self.unstable.push(seed);
        }
    }

    /// Returns the conclusion that these results allow.
    #[must_use]
    pub fn verdict(&self) -> Verdict<S> {
        if !self.broken.is_empty() || !self.unstable.is_empty() {
            return Verdict::Broken;
        }
        match self.coverage.missing() {
            missing if missing.is_empty() => Verdict::Held,
            missing => Verdict::Unknown(missing),
        }
    }

    /// Writes the summary to `out` and returns the exit code. Calls `show` with the lowest failing seed, if
    /// any.
    ///
    /// # Errors
    /// If `out` or `show` fails.
    pub fn conclude<E: From<io::Error>>(
        &self,
        out: &mut impl Write,
        allows_missing: bool,
        show: impl FnOnce(u64) -> Result<(), E>,
    ) -> Result<ExitCode, E> {
        write!(out, "{self}")?;
        match self.verdict() {
            Verdict::Broken => {
                self.broken.first().map_or(Ok(()), |(seed, _)| show(*seed))?;
                Ok(ExitCode::FAILURE)
            }
            Verdict::Unknown(missing) if !allows_missing => {
                writeln!(out, "UNKNOWN: never reached: {missing:?}")?;
                Ok(ExitCode::from(3))
            }
            Verdict::Held | Verdict::Unknown(_) => {
                writeln!(out, "all promises held")?;
                Ok(ExitCode::SUCCESS)
            }
        }
    }
}

impl<S: Reachable> fmt::Display for Findings<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.coverage)?;
        for seed in &self.unstable {
            writeln!(f, "UNSTABLE: seed {seed} gave another run the second time")?;
        }
        writeln!(f, "trace of all seeds: {:016x}", self.trace)?;
        let Counts { admitted, denied, entries, simulated_ms } = self.counts;
        let (seeds, seconds, broken) = (self.seeds, simulated_ms / 1_000, self.broken.len());
        writeln!(
            f,
            "{seeds} seeds, {seconds} s of simulated time: {admitted} admitted, {denied} denied, \
             {entries} entries of the log, {broken} promises broken"
        )?;
        let Some(((first, violation), others)) = self.broken.split_first() else { return Ok(()) };
        writeln!(f, "BROKEN {} by seed {first}: {}", violation.id, violation.what)?;
        if others.is_empty() {
            return Ok(());
        }
        let numbers: Vec<_> = others.iter().take(SEEDS_SHOWN).map(|(seed, _)| seed.to_string()).collect();
        let rest = if others.len() > SEEDS_SHOWN { ", …" } else { "" };
        writeln!(f, "promises are broken by the seeds {}{rest}, too", numbers.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::states_a_campaign_must_reach::Reached;

    fn outcome(violation: Option<Violation>, trace: u64) -> Outcome<Reached> {
        Outcome { violation, coverage: Coverage::default(), trace, counts: Counts::default() }
    }

    fn odd_seeds_break(seed: u64) -> Outcome<Reached> {
        let violation = || Violation { id: "G1".to_owned(), what: format!("too much by {seed}") };
        outcome((seed % 2 == 1).then(violation), seed)
    }

    fn campaign(start: u64, seeds: u64) -> Campaign {
        Campaign { start, seeds, workers: 3, stops_at_first: false }
    }

    #[test]
    fn only_the_lowest_failing_seed_is_reported_in_full() {
        let findings = campaign(4, 5).run(&odd_seeds_break, &|_| ());
        let numbers: Vec<_> = findings.broken.iter().map(|(seed, _)| *seed).collect();
        assert_eq!((findings.seeds, numbers, findings.verdict()), (5, vec![5, 7], Verdict::Broken));
        let output = findings.to_string();
        let end = "2 promises broken\nBROKEN G1 by seed 5: too much by 5\npromises are broken by the seeds 7, too\n";
        assert!(output.ends_with(end), "{output}");
    }

    #[test]
    fn the_combined_trace_depends_on_every_run_and_not_on_the_number_of_workers() {
        let trace = |campaign: Campaign| campaign.run(&odd_seeds_break, &|_| ()).trace;
        assert_eq!(trace(campaign(4, 5)), trace(Campaign { workers: 1, ..campaign(4, 5) }));
        assert_ne!(trace(campaign(4, 5)), trace(campaign(4, 4)));
    }

    #[test]
    fn a_campaign_can_stop_at_the_first_violation() {
        let one = Campaign { workers: 1, stops_at_first: true, ..campaign(0, 9) };
        let findings = one.run(&odd_seeds_break, &|_| ());
        assert_eq!((findings.seeds, findings.broken.len()), (2, 1));
    }

    #[test]
    fn a_seed_that_does_not_replay_is_reported() {
        let runs = AtomicU64::new(0);
        let unstable = |_| outcome(None, runs.fetch_add(1, Ordering::Relaxed));
        let findings = campaign(100, 1).run(&unstable, &|_| ());
        assert_eq!((findings.unstable.clone(), findings.verdict()), (vec![100], Verdict::Broken));
    }

    #[test]
    fn missing_coverage_makes_the_verdict_unknown() {
        let findings = campaign(0, 1).run(&odd_seeds_break, &|_| ());
        assert_eq!(findings.verdict(), Verdict::Unknown(Reached::ALL.to_vec()));
    }
}
