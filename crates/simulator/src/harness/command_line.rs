//! The command line of both simulators: runs a campaign, replays one plan, or shrinks a failing plan.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "this is the binaries' user interface")]

use crate::harness::count_states_reached::Reachable;
use crate::harness::failing_run_report::{CAMPAIGN_SHRINK_LIMIT, FailingRun, shrink_within};
use crate::harness::plan_shrinking::Shrinkable;
use crate::harness::seed_campaign::{Campaign, Outcome, Violation};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

const SHARED_HELP: &str = "
  --seeds N         the number of seeds to run (default: 1000)
  --start N         the first seed (default: 0)
  --stop-at-first   stop at the first violation
  --any-coverage    pass even if a coverage state was never reached
  --into FOLDER     where to save the first failing plan and its story (default: `broken`, beside this program)
  --brief           save nothing, and only print which seed fails
  --seed N          run one seed and print its story, event by event
  --plan FILE       do the same for a plan in JSON, such as a saved one
  --shrink          spend up to ten minutes on finding a smaller plan with the same violation, and save it

exit codes: 0 passed, 1 an invariant was violated, 2 wrong usage, 3 a coverage state was never reached";

/// The longest time that `--shrink` takes.
const SHRINK_LIMIT: Duration = Duration::from_mins(10);

/// The result of a step of a command. An error ends the program with exit code 2.
pub type CommandResult<T = ExitCode> = Result<T, Box<dyn Error>>;

/// A simulator's part of the command line. The implementing type holds the simulator's own options.
pub trait Simulator {
    /// The input of one run.
    type Plan: Shrinkable + Serialize + DeserializeOwned;
    /// The states that a campaign must reach.
    type State: Reachable + Send;

    /// The name of the binary.
    const PROGRAM: &'static str;
    /// The usage lines, and the help for the simulator's own options.
    const HELP: &'static str;
    /// The option that sets [`Campaign::workers`].
    const WORKERS_OPTION: &'static str;
    /// The number of seeds between two progress lines.
    const PROGRESS_EVERY: u64;

    /// Applies one of the simulator's own options, and returns `false` if `option` is not one of them.
    ///
    /// # Errors
    /// If the option's value, which `value` reads, is missing or invalid.
    fn set(&mut self, option: &str, value: impl FnOnce() -> Result<String, String>) -> CommandResult<bool>;

    /// Generates the plan of `seed`.
    fn plan(seed: u64) -> Self::Plan;

    /// Returns the seed that generated `plan`.
    fn seed(plan: &Self::Plan) -> u64;

    /// Runs one seed of a campaign.
    fn outcome(seed: u64) -> Outcome<Self::State>;

    /// Runs a plan and returns its violation and its story, which may be empty unless `with_story` is set.
    fn replay(plan: &Self::Plan, with_story: bool) -> (Option<Violation>, Vec<String>);

    /// Runs the plan given by `--seed` or `--plan`, and prints the result.
    ///
    /// # Errors
    /// If the result cannot be formatted.
    fn print_run(&self, plan: &Self::Plan) -> CommandResult;

    /// Runs before a campaign. Returns a result if the simulator's options replace the campaign.
    fn before_campaign(&self, campaign: &Campaign) -> Option<CommandResult>;
}

/// Runs the command given by the process's arguments, and returns its exit code.
pub fn run_command_line<S: Simulator>(mut simulator: S) -> ExitCode {
    if std::env::args().any(|argument| argument == "--help" || argument == "-h") {
        println!("{}{SHARED_HELP}", S::HELP);
        return ExitCode::SUCCESS;
    }
    Options::parse(&mut simulator).and_then(|options| options.run(&simulator)).unwrap_or_else(|error| {
        eprintln!("{}: {error}", S::PROGRAM);
        ExitCode::from(2)
    })
}

/// Prints the last line of a single run, which is its violation or else `summary`. Returns the exit code.
pub fn print_verdict(violation: Option<&Violation>, summary: &str) -> ExitCode {
    let Some(Violation { id, what }) = violation else {
        println!("held: {summary}");
        return ExitCode::SUCCESS;
    };
    println!("BROKEN {id}: {what}");
    ExitCode::FAILURE
}

/// The options that both simulators have.
#[derive(Default)]
struct Options {
    campaign: Campaign,
    any_coverage: bool,
    into: PathBuf,
    is_brief: bool,
    seed: Option<u64>,
    plan_file: Option<String>,
    shrinks: bool,
}

impl Options {
    fn parse<S: Simulator>(simulator: &mut S) -> CommandResult<Self> {
        let mut options = Self { into: std::env::current_exe()?.with_file_name("broken"), ..Self::default() };
        options.campaign.seeds = 1_000;
        options.campaign.workers = std::thread::available_parallelism().map_or(1, usize::from);
        let mut arguments = std::env::args().skip(1);
        while let Some(option) = arguments.next() {
            let mut value = || arguments.next().ok_or_else(|| format!("{option} needs a value"));
            match option.as_str() {
                "--seeds" => options.campaign.seeds = value()?.parse()?,
                "--start" => options.campaign.start = value()?.parse()?,
                "--stop-at-first" => options.campaign.stops_at_first = true,
                "--any-coverage" => options.any_coverage = true,
                "--into" => options.into = value()?.into(),
                "--brief" => options.is_brief = true,
                "--seed" => options.seed = Some(value()?.parse()?),
                "--plan" => options.plan_file = Some(value()?),
                "--shrink" => options.shrinks = true,
                other if other == S::WORKERS_OPTION => options.campaign.workers = value()?.parse()?,
                other if simulator.set(other, &mut value)? => {}
                other => return Err(format!("unknown option {other}\n{}{SHARED_HELP}", S::HELP).into()),
            }
        }
        Ok(options)
    }

    fn run<S: Simulator>(&self, simulator: &S) -> CommandResult {
        let plan = match (&self.plan_file, self.seed) {
            (Some(file), _) => serde_json::from_slice(&std::fs::read(file)?)?,
            (None, Some(seed)) => S::plan(seed),
            (None, None) => {
                return simulator.before_campaign(&self.campaign).unwrap_or_else(|| self.run_campaign::<S>());
            }
        };
        if self.shrinks {
            return self.shrink_and_save::<S>(plan, SHRINK_LIMIT).map(|()| ExitCode::FAILURE);
        }
        simulator.print_run(&plan)
    }

    fn run_campaign<S: Simulator>(&self) -> CommandResult {
        let progress = |done: u64| {
            if done.is_multiple_of(S::PROGRESS_EVERY) {
                eprintln!("{}: {done} of {} seeds", S::PROGRAM, self.campaign.seeds);
            }
        };
        let findings = self.campaign.run(&S::outcome, &progress);
        findings.conclude(&mut std::io::stdout(), self.any_coverage, |seed| {
            if self.is_brief {
                Ok(())
            } else {
                self.shrink_and_save::<S>(S::plan(seed), CAMPAIGN_SHRINK_LIMIT)
            }
        })
    }

    /// Shrinks a failing plan for at most `limit`, saves it with its story, and prints an excerpt.
    fn shrink_and_save<S: Simulator>(&self, plan: S::Plan, limit: Duration) -> CommandResult<()> {
        let seed = S::seed(&plan);
        let shrunk = shrink_within(plan, limit, |plan| Some(S::replay(plan, false).0?.id))?;
        let (violation, story) = S::replay(shrunk.plan(), true);
        let violation = violation.ok_or("the shrunk plan did not fail when it was run again")?;
        print!("{}", FailingRun { program: S::PROGRAM, seed, shrunk, violation, story }.save(&self.into)?);
        Ok(())
    }
}
