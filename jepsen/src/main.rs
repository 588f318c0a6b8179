//! `quorate-jepsen`: real clusters, broken on purpose, and judged from outside (docs/adr/0030-chaos-on-real-processes.md).
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command-line tool talks on its standard streams"
)]

mod admin_client;
mod arguments;
mod checkers;
mod history;
mod history_recorder;
mod hosts;
mod http_client;
mod nemeses;
mod report;
mod run_clock;
mod run_environment;
mod run_options;
mod single_run;
mod soak;
mod suite_runner;
mod workloads;

use anyhow::Result;
use arguments::{Arguments, Command};
use checkers::{Finding, Verdict};
use clap::{Parser, ValueEnum};
use hosts::namespaces;
use run_options::{Nemesis, Order, WorkloadKind};
use std::process::ExitCode;

#[tokio::main]
async fn main() -> ExitCode {
    let done = match Arguments::parse() {
        Arguments { command: Command::List, .. } => list(),
        Arguments { command: Command::Check { folder }, .. } => {
            single_run::judge(&folder).map(|findings| ExitCode::from(tell(&findings)))
        }
        Arguments { command: Command::Round { seed, several }, .. } => {
            suite_runner::round(&several.manner(), seed).await.map(code).map(ExitCode::from)
        }
        Arguments { command: Command::Soak(wanted), .. } => {
            soak::soak(&wanted.soak()).await.map(code).map(ExitCode::from)
        }
        Arguments { command: Command::Run(wanted), inside: true } => play(wanted.order()).await,
        Arguments { command: Command::Run(_), inside: false } => namespaces::enter().await,
    };
    done.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::from(namespaces::NO_VERDICT)
    })
}

async fn play(order: Result<Order>) -> Result<ExitCode> {
    let order = order?;
    namespaces::settle().await?;
    let findings = single_run::run(&order).await?;
    println!("report: {}", order.out.join("report.html").display());
    Ok(ExitCode::from(namespaces::JUDGED + tell(&findings)))
}

/// 0 if all promises were kept, 1 if one was broken, 2 if the run did not show enough.
fn tell(findings: &[Finding]) -> u8 {
    for finding in findings {
        println!("{} {}: {}", finding.verdict.word(), finding.check.name(), finding.what);
    }
    code(checkers::overall(findings))
}

const fn code(verdict: Verdict) -> u8 {
    match verdict {
        Verdict::Valid => 0,
        Verdict::Invalid => 1,
        Verdict::Unknown => namespaces::NO_VERDICT,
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
