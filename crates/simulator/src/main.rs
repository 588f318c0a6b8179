//! `quorate-simulator`: runs seeds, replays or shrinks one plan, or measures the protocol's cost.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "this is a command-line tool")]

use quorate_simulator::{
    Campaign, CommandResult, CostMeasurement, Outcome, Plan, Reached, Report, Simulator,
};
use quorate_simulator::{Violation, print_verdict, run, run_command_line};
use std::process::ExitCode;
use std::str::FromStr;

/// The options that only this simulator has.
struct ProtocolSimulator {
    table: bool,
    nodes: Vec<usize>,
    headrooms: Vec<u64>,
    figure: Option<String>,
}

fn main() -> ExitCode {
    let (nodes, headrooms) = (vec![3, 10, 30, 100], vec![300, 3_000, 30_000, 100_000]);
    run_command_line(ProtocolSimulator { table: false, nodes, headrooms, figure: None })
}

impl Simulator for ProtocolSimulator {
    type Plan = Plan;
    type State = Reached;

    const PROGRAM: &'static str = "quorate-simulator";
    const WORKERS_OPTION: &'static str = "--threads";
    const PROGRESS_EVERY: u64 = 5_000;
    const HELP: &'static str = "\
usage: quorate-simulator [--seeds N] [--start N] [--threads N] [--stop-at-first] [--any-coverage] [--into FOLDER | --brief]
       quorate-simulator (--seed N | --plan FILE) [--shrink]
       quorate-simulator --table [--nodes N,N…] [--headrooms N,N…] [--figure FILE]

  --table           print the table of the protocol's cost, for docs/quotas.md
  --nodes N,N…      the table's node counts (default: 3,10,30,100)
  --headrooms N,N…  the table's limits, in requests (default: 300,3000,30000,100000)
  --figure FILE     also plot the table as an SVG file
  --threads N       the number of threads (default: one per core)";

    fn set(&mut self, option: &str, value: impl FnOnce() -> Result<String, String>) -> CommandResult<bool> {
        match option {
            "--table" => self.table = true,
            "--nodes" => self.nodes = numbers(&value()?)?,
            "--headrooms" => self.headrooms = numbers(&value()?)?,
            "--figure" => self.figure = Some(value()?),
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
        Plan::of(seed).outcome()
    }

    fn replay(plan: &Plan, with_story: bool) -> (Option<Violation>, Vec<String>) {
        let Report { violation, story, .. } = run(plan, with_story);
        (violation, story)
    }

    fn print_run(&self, plan: &Plan) -> CommandResult {
        let Report { violation, story, admitted, denied, trace, .. } = run(plan, true);
        story.iter().for_each(|line| println!("{line}"));
        let summary = format!("{admitted} admitted, {denied} denied, trace {trace:016x}");
        Ok(print_verdict(violation.as_ref(), &summary))
    }

    fn before_campaign(&self, campaign: &Campaign) -> Option<CommandResult> {
        self.table.then(|| {
            let on_progress = |row: &str| eprintln!("{row}");
            let measured = CostMeasurement::of(&self.nodes, &self.headrooms, campaign.workers, &on_progress);
            print!("{}", measured.table());
            self.figure.iter().try_for_each(|file| std::fs::write(file, measured.figure()))?;
            Ok(ExitCode::SUCCESS)
        })
    }
}

fn numbers<T: FromStr>(list: &str) -> Result<Vec<T>, T::Err> {
    list.split(',').map(str::parse).collect()
}
