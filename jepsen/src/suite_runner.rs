//! Many runs, some of them side by side: a round tries each workload once; a soak (soak.rs) goes on until time is over.

use crate::checkers::Verdict;
use crate::history::event_values::Plan;
use crate::run_options::Nemesis::{
    self, Clock, Disk, Kill, Leader, Membership, Partition, Pause, Power, Provider,
};
use crate::run_options::Nemesis::{Restart, Upgrade, Weather};
use crate::run_options::WorkloadKind::{
    self, Grants, Idempotency, Keys, Permits, Quota, Rates, Registers, Revocation, Teams,
};
use anyhow::{Context, Result, ensure};
use futures_util::Stream;
use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File};
use std::io::BufReader;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use tokio::process::Command;
use tokio::time::Instant;

/// Each workload, with faults that suit it; and each nemesis.
const ROUND: [(WorkloadKind, &[Nemesis]); 9] = [
    (Quota, &[Partition, Kill]),
    (Revocation, &[Partition, Pause]),
    (Registers, &[Power, Leader]),
    (Keys, &[Kill, Disk]),
    (Permits, &[Pause, Weather]),
    (Idempotency, &[Partition, Restart]),
    (Grants, &[Partition, Clock]),
    (Teams, &[Membership, Provider]),
    (Rates, &[Upgrade, Kill]),
];

/// How runs are played.
#[derive(Clone, Debug)]
pub(crate) struct SuiteOptions {
    /// For how long nemeses are at work in each.
    pub(crate) seconds: u64,
    /// So many at a time.
    pub(crate) side_by_side: NonZeroUsize,
    /// Where the folders of those stay that were not valid.
    pub(crate) out: PathBuf,
    /// More words for each.
    pub(crate) extra_args: Vec<String>,
}

/// What is tried with what.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Trial {
    pub(crate) workload: String,
    /// As in commands: `partition,kill`.
    pub(crate) nemeses: String,
    pub(crate) seed: u64,
}

/// What came of one.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct TrialResult {
    #[serde(flatten)]
    pub(crate) trial: Trial,
    /// Of the program that was tried.
    pub(crate) commit: String,
    /// From the first machine to the report.
    pub(crate) took_s: u64,
    /// `None`: it did not come to one.
    pub(crate) verdict: Option<Verdict>,
    /// Whether it is unknown for something that was seen.
    #[serde(skip)]
    pub(crate) is_suspicious: bool,
    /// By name: operations, faults, and what else its checks count.
    pub(crate) measured: BTreeMap<String, f64>,
}

/// A run's `summary.json`, as far as tables have it.
#[derive(Default, Deserialize)]
struct Summary {
    verdict: Option<Verdict>,
    plan: Plan,
    findings: Vec<FindingSummary>,
}

#[derive(Deserialize)]
struct FindingSummary {
    verdict: Verdict,
    evidence: Vec<usize>,
    measured: BTreeMap<String, f64>,
}

impl FindingSummary {
    fn is_suspicious(&self) -> bool {
        self.verdict == Verdict::Unknown && !self.evidence.is_empty()
    }
}

impl TrialResult {
    /// Whether another run would not make up for this one. One without a verdict may have shown what its judge could not bear.
    fn is_final(&self) -> bool {
        self.is_suspicious || self.verdict != Some(Verdict::Unknown)
    }
}

impl Trial {
    pub(crate) fn new(workload: WorkloadKind, nemeses: &[Nemesis], seed: u64) -> Self {
        let nemeses: Vec<_> = nemeses.iter().map(|nemesis| nemesis.name()).collect();
        Self { workload: workload.name(), nemeses: nemeses.join(","), seed }
    }
}

/// What no run can do without, and some kernels do not have.
const DEVICES: [&str; 2] = ["/dev/net/tun", "/dev/loop-control"];

/// Tries each workload once. One whose run tried too little, as on a busy machine, is tried once more, with other lots; one that showed what nobody can explain is not.
///
/// # Errors
/// A run cannot be started.
pub(crate) async fn round(suite: &SuiteOptions, seed: u64) -> Result<Verdict> {
    let trials = ROUND.iter().map(|(workload, nemeses)| Trial::new(*workload, nemeses, seed));
    let first_pass: Vec<TrialResult> = run_trials(suite, trials)?.try_collect().await?;
    let (mut results, others): (Vec<_>, Vec<_>) = first_pass.into_iter().partition(TrialResult::is_final);
    let retries = others.into_iter().map(|other| Trial { seed: other.trial.seed + 1, ..other.trial });
    results.extend(run_trials(suite, retries)?.try_collect::<Vec<_>>().await?);
    Ok(overall(results.iter().map(|result| result.verdict)))
}

/// Plays one after the other, each in namespaces of its own, and tells people of each that has ended.
///
/// # Errors
/// This machine cannot run any.
pub(crate) fn run_trials(
    suite: &SuiteOptions,
    trials: impl Iterator<Item = Trial>,
) -> Result<impl Stream<Item = Result<TrialResult>>> {
    for device in DEVICES {
        ensure!(Path::new(device).exists(), "skipped: all runs: this machine has no {device}");
    }
    Ok(stream::iter(trials).map(|trial| run_trial(suite, trial)).buffer_unordered(suite.side_by_side.get()))
}

async fn run_trial(suite: &SuiteOptions, trial: Trial) -> Result<TrialResult> {
    let out =
        suite.out.join(format!("{}-{}-{}", trial.workload, trial.nemeses.replace(',', "-"), trial.seed));
    if out.exists() {
        fs::remove_dir_all(&out)?;
    }
    // It ends with this process, whose main thread runs this.
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "TERM", "--"]).arg(std::env::current_exe()?);
    command.args(["run", "--workload", &trial.workload, "--nemesis", &trial.nemeses]).arg("--out").arg(&out);
    command.args(["--seconds", &suite.seconds.to_string(), "--seed", &trial.seed.to_string()]);
    #[expect(clippy::disallowed_methods, reason = "the duration is only reported")]
    let started = Instant::now();
    let output = command
        .args(&suite.extra_args)
        .kill_on_drop(true)
        .output()
        .await
        .context("a run cannot be started")?;
    let Summary { verdict, plan, findings } = read(&out).unwrap_or_default();
    let is_suspicious = findings.iter().any(FindingSummary::is_suspicious);
    let measured = findings.into_iter().flat_map(|finding| finding.measured).collect();
    let took_s = started.elapsed().as_secs();
    let result = TrialResult { trial, commit: plan.commit, took_s, verdict, is_suspicious, measured };
    println!("{result}");
    if verdict == Some(Verdict::Valid) {
        fs::remove_dir_all(&out)?;
    } else {
        print!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    }
    Ok(result)
}

fn read(folder: &Path) -> Option<Summary> {
    serde_json::from_reader(BufReader::new(File::open(folder.join("summary.json")).ok()?)).ok()
}

/// That of the worst; a run without one shows nothing.
pub(crate) fn overall(verdicts: impl IntoIterator<Item = Option<Verdict>>) -> Verdict {
    let verdicts = verdicts.into_iter().map(|verdict| verdict.unwrap_or(Verdict::Unknown));
    verdicts.max().unwrap_or(Verdict::Unknown)
}

impl fmt::Display for TrialResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Trial { workload, nemeses, seed } = &self.trial;
        let verdict = self.verdict.map_or("no verdict", Verdict::as_str);
        let count = |name: &str| self.measured.get(name).copied().unwrap_or_default();
        let (operations, faults) = (count("operations"), count("faults"));
        write!(
            f,
            "{verdict}: {workload} with {nemeses}, seed {seed}: {operations} operations, {faults} faults, {} s",
            self.took_s
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;

    #[test]
    fn a_round_has_each_workload_and_each_nemesis() {
        for workload in WorkloadKind::value_variants() {
            assert_eq!(ROUND.iter().filter(|(other, _)| other == workload).count(), 1, "{workload:?}");
        }
        for nemesis in Nemesis::value_variants() {
            assert!(ROUND.iter().any(|(_, nemeses)| nemeses.contains(nemesis)), "{nemesis:?}");
        }
    }

    #[test]
    fn only_an_unknown_run_without_evidence_is_retried() {
        let result = |verdict, evidence: Vec<usize>| {
            let finding = FindingSummary { verdict, evidence, measured: BTreeMap::new() };
            TrialResult {
                trial: Trial::new(Quota, &[Kill], 1),
                commit: String::new(),
                took_s: 1,
                verdict: Some(verdict),
                is_suspicious: finding.is_suspicious(),
                measured: finding.measured,
            }
        };
        assert!(result(Verdict::Valid, vec![]).is_final());
        assert!(result(Verdict::Invalid, vec![7]).is_final());
        assert!(result(Verdict::Unknown, vec![7]).is_final());
        assert!(!result(Verdict::Unknown, vec![]).is_final());
        assert!(TrialResult { verdict: None, ..result(Verdict::Unknown, vec![]) }.is_final());
    }

    #[test]
    fn a_run_without_a_verdict_is_not_valid() {
        let of = |verdicts: &[Option<Verdict>]| overall(verdicts.iter().copied());
        let (valid, invalid) = (Some(Verdict::Valid), Some(Verdict::Invalid));
        assert_eq!(of(&[valid, valid]), Verdict::Valid);
        assert_eq!(of(&[valid, None]), Verdict::Unknown);
        assert_eq!(of(&[None, invalid, valid]), Verdict::Invalid);
        assert_eq!(of(&[]), Verdict::Unknown);
    }
}
