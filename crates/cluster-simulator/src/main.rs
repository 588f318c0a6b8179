//! `quorate-cluster-simulator`: runs seeds, or replays or shrinks one plan.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "this is a command-line tool")]

use quorate_cluster_simulator::{IS_REPEATABLE, Plan, Reached, Report, outcome_of, report_of, run};
use quorate_simulator::{
    Campaign, CommandResult, Outcome, Simulator, Violation, print_verdict, run_command_line,
};
use std::process::ExitCode;
use std::sync::Mutex;

/// The first panic. A panic counts as a violation, whether a simulated node or the simulator caused it.
static FIRST_PANIC: Mutex<Option<String>> = Mutex::new(None);

/// The options that only this simulator has.
struct ClusterSimulator {
    as_json: bool,
    with_story: bool,
}

fn main() -> ExitCode {
    run_command_line(ClusterSimulator { as_json: false, with_story: false })
}

impl Simulator for ClusterSimulator {
    type Plan = Plan;
    type State = Reached;

    const PROGRAM: &'static str = "quorate-cluster-simulator";
    const WORKERS_OPTION: &'static str = "--workers";
    const PROGRESS_EVERY: u64 = 200;
    const HELP: &'static str = "\
usage: quorate-cluster-simulator [--seeds N] [--start N] [--workers N] [--stop-at-first] [--any-coverage] [--into FOLDER | --brief]
       quorate-cluster-simulator (--seed N | --plan FILE) [--shrink | --report [--story]]

  --report          print the result of a single run as JSON
  --story           include the run's story in that report
  --workers N       the number of processes that run at once (default: one per core)";

    fn set(&mut self, option: &str, _value: impl FnOnce() -> Result<String, String>) -> CommandResult<bool> {
        match option {
            "--report" => self.as_json = true,
            "--story" => self.with_story = true,
            _ => return Ok(false),
        }
        Ok(true)
    }

    fn plan(seed: u64) -> Plan {
        Plan::of(seed)
    }

    fn seed(plan: &Plan) -> u64 {
        plan.seed
    }

    fn outcome(seed: u64) -> Outcome<Reached> {
        outcome_of(seed)
    }

    fn replay(plan: &Plan, _with_story: bool) -> (Option<Violation>, Vec<String>) {
        let Report { violation, story, .. } = report_of(plan);
        (violation, story)
    }

    fn print_run(&self, plan: &Plan) -> CommandResult {
        if self.as_json {
            println!("{}", serde_json::to_string(&run_recording_panics(plan, self.with_story))?);
            return Ok(ExitCode::SUCCESS);
        }
        let Report { violation, coverage, story, admitted, denied, digest, .. } =
            run_recording_panics(plan, true);
        println!("{:#?}", plan.summary());
        story.iter().for_each(|line| println!("{line}"));
        print!("{coverage}");
        let summary = format!("{admitted} admitted, {denied} denied, digest {digest:016x}");
        Ok(print_verdict(violation.as_ref(), &summary))
    }

    fn before_campaign(&self, _campaign: &Campaign) -> Option<CommandResult> {
        if !IS_REPEATABLE {
            eprintln!(
                "built without --cfg tokio_unstable: runs cannot be repeated (make sim-cluster sets it)"
            );
        }
        None
    }
}

fn run_recording_panics(plan: &Plan, with_story: bool) -> Report {
    std::panic::set_hook(Box::new(|panic| {
        if let Ok(mut first) = FIRST_PANIC.lock() {
            first.get_or_insert_with(|| panic.to_string());
        }
    }));
    let mut report = run(plan, with_story);
    let panicked = FIRST_PANIC.lock().ok().and_then(|mut first| first.take());
    if let Some(what) = panicked {
        report.violation.get_or_insert(Violation { id: "panic".to_owned(), what });
    }
    report
}
