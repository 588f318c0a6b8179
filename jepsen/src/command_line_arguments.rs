//! The command-line arguments, and their conversion to the options of a run, a round or a soak.

use crate::hosts::isolate_run_in_namespaces::FOLDER;
use crate::hosts::ld_preload_fsync_and_clock_faults::HostFaults;
use crate::run_options::{Nemesis, Programs, RunOptions, WorkloadKind};
use crate::soak_all_workloads_and_nemeses::SoakOptions;
use crate::suite_runner::SuiteOptions;
use anyhow::{Context, Result, ensure};
use clap::{Args, Parser, Subcommand, ValueEnum};
use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process;
use std::time::Duration;

/// Injects faults into real Quorate clusters and checks the recorded history. Needs Linux and root. All
/// traffic stays inside its own network namespaces.
#[derive(Debug, Parser)]
#[command(name = "quorate-jepsen", version)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
    #[arg(long, hide = true, global = true)]
    pub(crate) inside: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run one workload. Exits with 0 if the run is valid, 1 if a guarantee was violated, and 2 if it is
    /// inconclusive
    Run(RunArgs),
    /// Run each workload once with suitable nemeses, which takes a few minutes. Exits with the code of the
    /// worst run
    Round {
        /// The seed of every run
        #[arg(long, default_value_t = 1)]
        seed: u64,
        #[command(flatten)]
        several: SuiteArgs,
    },
    /// Run every workload with every nemesis until time is up, resuming the last soak. Exits with the code of
    /// the worst run
    Soak(SoakArgs),
    /// Check the history of an earlier run again
    Check {
        /// The run's `--out` folder
        folder: PathBuf,
    },
    /// List the workloads and nemeses
    List,
}

#[derive(Args, Debug)]
pub(crate) struct RunArgs {
    #[arg(long, value_enum, default_value = "quota")]
    workload: WorkloadKind,
    /// The nemeses to run at the same time, such as `partition,kill`
    #[arg(long, value_enum, value_delimiter = ',')]
    nemesis: Vec<Nemesis>,
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=7))]
    nodes: u8,
    /// How long the nemeses inject faults
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// The seed for the fault schedule and the clients' choices
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// The folder for the history, logs, fault schedule and report
    #[arg(long)]
    out: PathBuf,
    /// The binary under test. Defaults to `quorate` next to this binary
    #[arg(long, env = "QUORATE_BIN")]
    quorate: Option<PathBuf>,
    /// The fake provider. Defaults to `quorate-fake-provider` next to the binary under test
    #[arg(long, env = "QUORATE_FAKE_PROVIDER_BIN")]
    provider: Option<PathBuf>,
    /// The binary that the `upgrade` nemesis installs. Without it, the binary under test first emulates the
    /// first release
    #[arg(long)]
    next: Option<PathBuf>,
    /// A deliberate bug that the checkers must find
    #[arg(long, value_enum)]
    plant: Option<PlantedBug>,
}

/// A deliberate bug that needs no separate build.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum PlantedBug {
    /// Disks acknowledge an fsync without performing it
    SyncLies,
}

#[derive(Args, Debug)]
pub(crate) struct SoakArgs {
    /// Start no further run after this many hours
    #[arg(long, default_value = "2", value_parser = hours)]
    hours: Duration,
    /// The file that collects one line per run across all soaks
    #[arg(long, default_value = "jepsen/runs.jsonl")]
    runs: PathBuf,
    #[command(flatten)]
    several: SuiteArgs,
}

/// The arguments that `round` and `soak` share.
#[derive(Args, Debug)]
pub(crate) struct SuiteArgs {
    /// How long the nemeses inject faults in each run
    #[arg(long, default_value_t = 20)]
    seconds: u64,
    /// The number of runs in parallel. Five nodes keep one core busy
    #[arg(long, default_value = "1")]
    side_by_side: NonZeroUsize,
    /// The folder that keeps the runs that were not valid
    #[arg(long, default_value = "target/jepsen")]
    out: PathBuf,
    /// Extra arguments for each run, after `--`
    #[arg(last = true)]
    words: Vec<String>,
}

impl SoakArgs {
    pub(crate) fn into_options(self) -> SoakOptions {
        let Self { hours, runs, several } = self;
        SoakOptions {
            duration: hours,
            runs,
            table: several.out.join("table.md"),
            suite: several.into_options(),
        }
    }
}

impl SuiteArgs {
    pub(crate) fn into_options(self) -> SuiteOptions {
        let Self { seconds, side_by_side, out, words } = self;
        SuiteOptions { seconds, side_by_side, out, extra_args: words }
    }
}

impl RunArgs {
    /// Validates the arguments and resolves the paths of the binaries.
    ///
    /// # Errors
    /// Fails if a binary is missing, a nemesis is named twice, or `--out` is under the run's private
    /// [`FOLDER`].
    pub(crate) fn into_options(self) -> Result<RunOptions> {
        let out = std::path::absolute(&self.out)?;
        ensure!(!out.starts_with(FOLDER), "--out: a run has a private {FOLDER}, which is discarded with it");
        let names: BTreeSet<String> = self.nemesis.iter().map(|nemesis| nemesis.name()).collect();
        ensure!(names.len() == self.nemesis.len(), "--nemesis: name each one once");
        let sibling = std::env::current_exe()?.with_file_name("quorate");
        let quorate = self.quorate.as_ref().unwrap_or(&sibling);
        let provider =
            self.provider.clone().unwrap_or_else(|| quorate.with_file_name("quorate-fake-provider"));
        let quorate = resolve(quorate)?;
        Ok(RunOptions {
            command: self.command(),
            seed: self.seed,
            workload: self.workload,
            nemeses: self.nemesis,
            n_nodes: self.nodes.into(),
            seconds: self.seconds,
            out,
            programs: Programs {
                provider: resolve(&provider)?,
                next: self.next.as_deref().map(resolve).transpose()?.unwrap_or_else(|| quorate.clone()),
                quorate,
            },
            commit: commit(),
            planted: match self.plant {
                Some(PlantedBug::SyncLies) => HostFaults::from([("sync_lies".to_owned(), 1)]),
                None => HostFaults::new(),
            },
        })
    }

    /// Returns a command line that repeats this run.
    fn command(&self) -> String {
        let nemeses: Vec<String> = self.nemesis.iter().map(|nemesis| nemesis.name()).collect();
        let mut command = format!(
            "quorate-jepsen run --workload {} --nodes {} --seconds {} --seed {} --out again",
            self.workload.name(),
            self.nodes,
            self.seconds,
            self.seed
        );
        if !nemeses.is_empty() {
            command.push_str(&format!(" --nemesis {}", nemeses.join(",")));
        }
        if let Some(planted) = self.plant.and_then(|planted| planted.to_possible_value()) {
            command.push_str(&format!(" --plant {}", planted.get_name()));
        }
        for (option, program) in [("quorate", &self.quorate), ("next", &self.next)] {
            command.extend(program.iter().map(|program| format!(" --{option} {}", program.display())));
        }
        command
    }
}

fn hours(text: &str) -> Result<Duration> {
    Ok(Duration::try_from_secs_f64(text.parse::<f64>()? * 3_600.0)?)
}

/// Returns the Git commit of the working directory, or an empty string outside a clone.
fn commit() -> String {
    let output = process::Command::new("git").args(["rev-parse", "--short", "HEAD"]).output();
    output.map(|output| String::from_utf8_lossy(&output.stdout).trim().to_owned()).unwrap_or_default()
}

fn resolve(program: &Path) -> Result<PathBuf> {
    fs::canonicalize(program)
        .with_context(|| format!("{} is missing: run `make binaries`", program.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(line: &str) -> String {
        let parsed = Arguments::try_parse_from(line.split(' ')).map_err(anyhow::Error::from);
        let checked = parsed.and_then(|Arguments { command, .. }| {
            let Command::Run(args) = command else { return Ok(()) };
            args.into_options().map(drop)
        });
        checked.expect_err("it is refused").to_string()
    }

    #[test]
    fn bad_arguments_are_rejected_before_the_run() {
        assert!(error("jepsen round --side-by-side 0").contains("--side-by-side"));
        assert!(error("jepsen soak --hours=-1").contains("--hours"));
        assert!(error("jepsen run --out /run/results").starts_with("--out"));
        assert!(error("jepsen run --out results --nemesis kill,kill").starts_with("--nemesis"));
    }
}
