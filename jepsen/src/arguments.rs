//! The command line.

use crate::hosts::namespaces::FOLDER;
use crate::hosts::preload_faults::HostFaults;
use crate::run_options::{Nemesis, Programs, RunOptions, WorkloadKind};
use crate::soak::SoakOptions;
use crate::suite_runner::SuiteOptions;
use anyhow::{Context, Result, ensure};
use clap::{Args, Parser, Subcommand, ValueEnum};
use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process;
use std::time::Duration;

/// Breaks real clusters, and judges what came of it. Needs root and Linux; touches no address outside namespaces of its own.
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
    /// One run. Exits with 0 if all promises were kept, with 1 if one was broken, with 2 if the run did not show enough
    Run(RunArgs),
    /// Each workload once, with faults that suit it: a few minutes. Exits as the worst run
    Round {
        /// That of each run
        #[arg(long, default_value_t = 1)]
        seed: u64,
        #[command(flatten)]
        several: SuiteArgs,
    },
    /// Run after run, each workload with each nemesis, until time is over; goes on where the last soak ended. Exits as the worst run
    Soak(SoakArgs),
    /// Judges a run once more, from its history
    Check {
        /// The `--out` of the run
        folder: PathBuf,
    },
    /// What there is to try, and to break it with
    List,
}

#[derive(Args, Debug)]
pub(crate) struct RunArgs {
    #[arg(long, value_enum, default_value = "quota")]
    workload: WorkloadKind,
    /// Several at the same time: `partition,kill`
    #[arg(long, value_enum, value_delimiter = ',')]
    nemesis: Vec<Nemesis>,
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=7))]
    nodes: u8,
    /// For how long nemeses are at work
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Whom nemeses strike, when, and what clients do: the same seed draws the same lots
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// A folder for history, logs, plan and report
    #[arg(long)]
    out: PathBuf,
    /// The program that is tried; beside this one, if nothing is said
    #[arg(long, env = "QUORATE_BIN")]
    quorate: Option<PathBuf>,
    /// The fake provider; beside the program, if nothing is said
    #[arg(long, env = "QUORATE_FAKE_PROVIDER_BIN")]
    provider: Option<PathBuf>,
    /// Another release of the program, for the nemesis `upgrade`; without it, the program plays the release before itself
    #[arg(long)]
    next: Option<PathBuf>,
    /// A mistake that must be found
    #[arg(long, value_enum)]
    plant: Option<PlantedBug>,
}

/// Mistakes that need no other build.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum PlantedBug {
    /// Disks say that they have synced, and have not
    SyncLies,
}

#[derive(Args, Debug)]
pub(crate) struct SoakArgs {
    /// No run is begun later
    #[arg(long, default_value = "2", value_parser = hours)]
    hours: Duration,
    /// A file that keeps a line for each run, from soak to soak
    #[arg(long, default_value = "jepsen/runs.jsonl")]
    runs: PathBuf,
    #[command(flatten)]
    several: SuiteArgs,
}

/// How several runs are played.
#[derive(Args, Debug)]
pub(crate) struct SuiteArgs {
    /// For how long nemeses are at work in each run
    #[arg(long, default_value_t = 20)]
    seconds: u64,
    /// So many runs at the same time; five nodes keep one processor busy
    #[arg(long, default_value = "1")]
    side_by_side: NonZeroUsize,
    /// A folder for those that were not valid
    #[arg(long, default_value = "target/jepsen")]
    out: PathBuf,
    /// More arguments for each run, after `--`
    #[arg(last = true)]
    words: Vec<String>,
}

impl SoakArgs {
    /// The same.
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
    /// The same.
    pub(crate) fn into_options(self) -> SuiteOptions {
        let Self { seconds, side_by_side, out, words } = self;
        SuiteOptions { seconds, side_by_side, out, extra_args: words }
    }
}

impl RunArgs {
    /// The same, once it is known that the programs are there.
    ///
    /// # Errors
    /// One is not, a nemesis is named twice, or the results would not outlast the run.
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

    /// With which it is done again.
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

/// Of the clone in which this is run; nothing elsewhere.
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
