//! Runs each plan in a process of its own.
//!
//! Thread-local generators and counters are not reset between runs. A run that hangs or crashes must also not
//! affect the others.

use crate::random_plan::Plan;
use crate::run_plan_from_bootstrap_to_checks::Report;
use crate::states_a_campaign_must_reach::Reached;
use quorate_simulator::{Counts, Outcome, Violation};
use std::process::{Command, Stdio};

/// Runs the current executable for one seed.
#[must_use]
pub fn outcome_of(seed: u64) -> Outcome<Reached> {
    let report =
        run_child(&["--report", "--seed", &seed.to_string()]).unwrap_or_else(|what| crash_report(seed, what));
    let Report { violation, coverage, digest, admitted, denied, entries, simulated_ms, .. } = report;
    Outcome { violation, coverage, trace: digest, counts: Counts { admitted, denied, entries, simulated_ms } }
}

/// Runs the current executable for a plan, and returns the report with its story.
#[must_use]
pub fn report_of(plan: &Plan) -> Report {
    let file = std::env::temp_dir().join(format!("quorate-plan-{}.json", std::process::id()));
    let written = serde_json::to_vec(plan).map(|bytes| std::fs::write(&file, bytes));
    let report = match written {
        Ok(Ok(())) => run_child(&["--report", "--story", "--plan", &file.display().to_string()]),
        Ok(Err(error)) => Err(error.to_string()),
        Err(error) => Err(error.to_string()),
    };
    let _ = std::fs::remove_file(file);
    report.unwrap_or_else(|what| crash_report(plan.seed, what))
}

/// Returns a report that treats a failed child process as a violation.
fn crash_report(seed: u64, what: String) -> Report {
    let violation = Some(Violation { id: "process".to_owned(), what });
    Report { seed, violation, ..Report::default() }
}

fn run_child(arguments: &[&str]) -> Result<Report, String> {
    let program = std::env::current_exe().map_err(|error| error.to_string())?;
    let output = Command::new(program)
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .map_err(|error| error.to_string())?;
    serde_json::from_slice(&output.stdout).map_err(|_| {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let last = stderr.lines().filter(|line| !line.is_empty()).take(4).collect::<Vec<_>>().join(" | ");
        format!("the run ended by {}: {last}", output.status)
    })
}
