//! `quorate-jepsen` injects faults into real clusters and checks them from outside
//! (docs/adr/0030-chaos-on-real-processes.md).
//!
//! [`single_run`] shows the life of a run. It builds [`hosts`] and starts a cluster on them. The clients of
//! one of the [`workloads`] then send operations while [`nemeses`] inject faults. Every operation, fault and
//! bill entry goes into the [`history`], which the [`checkers`] verify and the [`report`] displays.
//! [`suite_runner`] and [`soak_all_workloads_and_nemeses`] repeat this for many combinations.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command-line tool talks on its standard streams"
)]

mod admin_client;
mod checkers;
mod command_line_arguments;
mod history;
mod history_recorder;
mod hosts;
mod http_client;
mod nemeses;
mod prices;
mod report;
mod run_clock;
mod run_options;
mod set_up_test_cluster;
mod single_run;
mod soak_all_workloads_and_nemeses;
mod suite_runner;
mod workloads;

use anyhow::Result;
use checkers::{Finding, Verdict};
use clap::{Parser, ValueEnum};
use command_line_arguments::{Arguments, Command};
use hosts::isolate_run_in_namespaces;
use run_options::{Nemesis, RunOptions, WorkloadKind};
use std::process::ExitCode;

#[tokio::main]
async fn main() -> ExitCode {
    let result = match Arguments::parse() {
        Arguments { command: Command::List, .. } => list(),
        Arguments { command: Command::Check { folder }, .. } => {
            single_run::check_folder(&folder).map(|findings| ExitCode::from(print_findings(&findings)))
        }
        Arguments { command: Command::Round { seed, several }, .. } => {
            suite_runner::round(&several.into_options(), seed).await.map(exit_code).map(ExitCode::from)
        }
        Arguments { command: Command::Soak(args), .. } => {
            soak_all_workloads_and_nemeses::soak(&args.into_options())
                .await
                .map(exit_code)
                .map(ExitCode::from)
        }
        Arguments { command: Command::Run(args), inside: true } => run_inside(args.into_options()).await,
        Arguments { command: Command::Run(_), inside: false } => isolate_run_in_namespaces::enter().await,
    };
    result.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::from(isolate_run_in_namespaces::NO_VERDICT)
    })
}

async fn run_inside(options: Result<RunOptions>) -> Result<ExitCode> {
    let options = options?;
    isolate_run_in_namespaces::set_up().await?;
    let findings = single_run::run(&options).await?;
    println!("report: {}", options.out.join("report.html").display());
    Ok(ExitCode::from(isolate_run_in_namespaces::VERDICT_OFFSET + print_findings(&findings)))
}

/// Prints the findings and returns the exit code: 0 for valid, 1 for invalid and 2 for unknown.
fn print_findings(findings: &[Finding]) -> u8 {
    for finding in findings {
        println!("{} {}: {}", finding.verdict.as_str(), finding.check.name(), finding.what);
    }
    exit_code(checkers::overall(findings))
}

const fn exit_code(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::Valid => 0,
        Verdict::Invalid => 1,
        Verdict::Unknown => isolate_run_in_namespaces::NO_VERDICT,
    }
}

fn list() -> Result<ExitCode> {
    fn table<T: ValueEnum>(title: &str) {
        println!("{title}:");
        for value in T::value_variants().iter().filter_map(ValueEnum::to_possible_value) {
            println!(
                "  {:<12} {}",
                value.get_name(),
                value.get_help().map(ToString::to_string).unwrap_or_default()
            );
        }
    }
    table::<WorkloadKind>("workloads");
    table::<Nemesis>("nemeses");
    Ok(ExitCode::SUCCESS)
}
