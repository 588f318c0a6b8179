//! One run, from a plan to a verdict: hosts, clients and nemeses side by side, healing, last reads, bills, checks, report.

use crate::checkers::{self, Check, Expectations, Finding};
use crate::history::event_values::{Plan, ProcessEvent, Skipped};
use crate::history::{History, Kind};
use crate::history_recorder::{Actor, Recorder};
use crate::hosts::failure_event;
use crate::hosts::quorate_node::REVOCATION_BOUND_MS;
use crate::http_client::eventually;
use crate::nemeses::executor;
use crate::nemeses::fault_schedule::{self, ScheduledFault};
use crate::report;
use crate::run_clock::Clock;
use crate::run_environment::{Environment, PROVIDER, Phase};
use crate::run_options::{Nemesis, RunOptions, WorkloadKind};
use crate::workloads::chat_request::ATTEMPT_MAX_MS;
use crate::workloads::{
    Client, Grants, Idempotency, Keys, Permits, Quota, Rates, Registers, Revocation, Teams, Workload,
};
use anyhow::{Context, Result, ensure};
use hyper::Method;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// For how long clients go on when every node serves again: it must go on to do so.
const QUIET_PERIOD: Duration = Duration::from_secs(5);
/// A node that does not serve is waited for until it is certain that it took too long.
const RECOVERY_MARGIN: Duration = Duration::from_secs(2);
/// Nodes have told the ledger of everything by then, and providers have ended what they were at.
const SETTLE_TIME: Duration = Duration::from_secs(3);
/// Log texts of a panic and of a diverged replica. The last one is the previous release's wording.
const FATAL_LOG_TEXTS: [&str; 3] =
    ["panicked at", "state differs from that of most voters", "had other outcomes of the log"];
/// A snapshot was installed.
const SNAPSHOT_LOG_TEXT: &str = "has taken over the leader's state";
/// What a run writes beside its history and its logs.
const RESULTS: [&str; 4] = ["summary.json", "report.html", "history.edn", "plan.json"];

/// Plays it, and judges what came of it.
///
/// # Errors
/// The history cannot be written. Whatever else goes wrong is a finding.
pub(crate) async fn run(options: &RunOptions) -> Result<Vec<Finding>> {
    clear(options).with_context(|| format!("cannot write to {}", options.out.display()))?;
    let recorder = Arc::new(Recorder::begin(Clock::start(), &options.out.join("history.jsonl"))?);
    let executed = match options.workload {
        WorkloadKind::Quota => execute::<Quota>(options, &recorder).await,
        WorkloadKind::Rates => execute::<Rates>(options, &recorder).await,
        WorkloadKind::Teams => execute::<Teams>(options, &recorder).await,
        WorkloadKind::Grants => execute::<Grants>(options, &recorder).await,
        WorkloadKind::Revocation => execute::<Revocation>(options, &recorder).await,
        WorkloadKind::Permits => execute::<Permits>(options, &recorder).await,
        WorkloadKind::Idempotency => execute::<Idempotency>(options, &recorder).await,
        WorkloadKind::Registers => execute::<Registers>(options, &recorder).await,
        WorkloadKind::Keys => execute::<Keys>(options, &recorder).await,
    };
    if let Err(error) = executed {
        // What there is of it is judged all the same.
        let skipped = Skipped { nemesis: "the rest of the run".to_owned(), reason: format!("{error:#}") };
        recorder.record(&Actor::other("run"), Kind::Info, failure_event(&error), skipped)?;
    }
    scan_logs(options, &recorder)?;
    recorder.flush()?;
    check_folder(&options.out)
}

/// Makes the folder, without what an earlier run has left of the files that this one writes: one that is interrupted must not seem to have that one's verdict.
fn clear(options: &RunOptions) -> io::Result<()> {
    fs::create_dir_all(&options.out)?;
    let results = RESULTS.into_iter().map(|name| options.out.join(name));
    let files = results.chain(logs(options).map(|(_, file)| file));
    files.filter(|file| file.exists()).try_for_each(fs::remove_file)
}

/// Each process of the run, and where its log is.
fn logs(options: &RunOptions) -> impl Iterator<Item = (String, PathBuf)> {
    let processes = options.nodes().into_iter().chain([PROVIDER.to_owned()]);
    processes.map(|process| (process.clone(), options.out.join(process + ".log")))
}

/// Judges the history in a folder, and writes the report beside it.
///
/// # Errors
/// There is none, or it is none.
pub(crate) fn check_folder(folder: &Path) -> Result<Vec<Finding>> {
    let file = folder.join("history.jsonl");
    let file = File::open(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let history = History::read(BufReader::new(file))?;
    let expectations = history.events().iter().find(|event| event.f == "expect");
    let expectations = expectations.map(|event| serde_json::from_value(event.value.clone())).transpose()?;
    let findings = checkers::check_all(&history, &expectations.unwrap_or_default());
    report::write(&history, &findings, folder)?;
    Ok(findings)
}

async fn execute<W: Workload>(options: &RunOptions, recorder: &Arc<Recorder>) -> Result<()> {
    record_plan::<W>(options, recorder)?;
    let env = Environment::build(options, Arc::clone(recorder)).await?;
    let workload = Arc::new(W::prepare(&env).await.context("the workload cannot begin")?);
    // A key that was made is admitted by every node once it has heard of it: this waits for that.
    for node in 0..env.nodes.len() {
        let keys = env.admin.send(node, Method::GET, "/keys", None).await;
        keys.ok().context("a node does not answer")?.ok_json()?;
    }
    let env = Arc::new(env);

    let mut clients = JoinSet::new();
    for number in 0..W::CLIENTS {
        let client = Client::new(Arc::clone(&env), number, W::CLIENTS + 1);
        clients.spawn(run_client(Arc::clone(&workload), client));
    }
    run_nemeses(&env, options).await?;
    env.phase.send_replace(Phase::Healed);
    env.nodes.iter().for_each(|node| node.serves.store(false, Ordering::Relaxed));
    await_recovery(&env).await;
    tokio::time::sleep(QUIET_PERIOD).await;
    await_recovery(&env).await;
    env.phase.send_replace(Phase::Over);
    while let Some(ended) = clients.join_next().await {
        ended??;
    }
    tokio::time::sleep(SETTLE_TIME).await;
    workload.last_reads(&mut Client::new(Arc::clone(&env), W::CLIENTS, W::CLIENTS + 1)).await?;
    env.provider.read_bill(&env.recorder).await?;
    Ok(())
}

/// Waits until every node is ready, and served whoever asked it last. Who does not come back is a finding, not an error.
async fn await_recovery(env: &Environment) {
    let recovered = Duration::from_millis(Expectations::default().recovery_max_ms);
    let all = eventually(recovered + RECOVERY_MARGIN, "nodes", || async {
        for (index, node) in env.nodes.iter().enumerate() {
            env.admin.is_ready(index).await?;
            ensure!(node.serves.load(Ordering::Relaxed), "{} does not serve", node.name);
        }
        Ok(())
    });
    let _ = all.await;
}

/// Notes what programs say of their own mistakes: one that panics in a task ends, if it does, as one does whose disk has failed. And whenever one was sent a snapshot,
/// which nobody sees from outside.
fn scan_logs(options: &RunOptions, recorder: &Recorder) -> Result<()> {
    // A run that broke off has not started all of them.
    for (process, file) in logs(options).filter(|(_, file)| file.exists()) {
        let log = fs::read(&file)?;
        let log = String::from_utf8_lossy(&log);
        let record = |f: &str, line: &str| {
            let event = ProcessEvent { process: process.clone(), how: line.to_owned() };
            recorder.record(&Actor::other("run"), Kind::Info, f, event)
        };
        if let Some(line) = log.lines().find(|line| FATAL_LOG_TEXTS.iter().any(|text| line.contains(text))) {
            record("mistake", line)?;
        }
        log.lines()
            .filter(|line| line.contains(SNAPSHOT_LOG_TEXT))
            .try_for_each(|line| record("snapshot", line))?;
    }
    Ok(())
}

fn record_plan<W: Workload>(options: &RunOptions, recorder: &Recorder) -> Result<()> {
    let run = Actor::other("run");
    let plan = Plan {
        seed: options.seed,
        workload: options.workload.name(),
        nemeses: options.nemeses.iter().map(|nemesis| nemesis.name()).collect(),
        nodes: options.nodes(),
        seconds: options.seconds,
        commit: options.commit.clone(),
        command: options.command.clone(),
        began_at_ms: recorder.clock().began_at_ms(),
    };
    recorder.record(&run, Kind::Info, "plan", plan)?;
    let default = Expectations::default();
    // Whoever leads with a clock that is ahead lets buckets leak and windows end by it (docs/quotas.md).
    let has_skew = options.nemeses.contains(&Nemesis::Clock);
    let expectations = Expectations {
        clock_error_ms: if has_skew { fault_schedule::CLOCK_OFF_MS_MAX } else { default.clock_error_ms },
        checks: required_checks(W::CHECKS, options),
        requests_min: W::REQUESTS_MIN,
        revocation_bound_ms: REVOCATION_BOUND_MS,
        attempt_max_ms: ATTEMPT_MAX_MS,
        ..default
    };
    recorder.record(&run, Kind::Info, "expect", expectations)
}

/// What must be shown, by what the workload does and how it is disturbed.
fn required_checks(of_workload: &[Check], options: &RunOptions) -> Vec<Check> {
    let (mut checks, nemeses) = (of_workload.to_vec(), &options.nemeses);
    if nemeses.is_empty() {
        checks.retain(|check| *check != Check::Recovery);
    }
    checks.push(Check::Survival);
    if checks.contains(&Check::Conservation) {
        checks.push(Check::Records);
    }
    if checks.contains(&Check::Conservation) && nemeses.contains(&Nemesis::Kill) {
        checks.push(Check::CrashLoss);
    }
    // These clients read books all the time, and so see whether the dead stay dead. Beside other faults sessions may end before anybody can declare them dead.
    let is_observable = options.workload == WorkloadKind::Grants && *nemeses == [Nemesis::Membership];
    if is_observable && schedule(options).iter().any(|entry| entry.blow.expires_sessions()) {
        checks.push(Check::Fencing);
    }
    checks
}

async fn run_client<W: Workload>(workload: Arc<W>, mut client: Client) -> Result<()> {
    while client.phase() < Phase::Over {
        workload.step(&mut client).await?;
    }
    Ok(())
}

fn schedule(options: &RunOptions) -> Vec<ScheduledFault> {
    fault_schedule::plan(options.seed, &options.nemeses, options.n_nodes, options.seconds * 1_000)
}

/// Lets nemeses loose, and returns when everything is healed.
async fn run_nemeses(env: &Arc<Environment>, options: &RunOptions) -> Result<()> {
    let schedule = schedule(options);
    fs::write(options.out.join("plan.json"), serde_json::to_vec_pretty(&schedule)?)?;
    #[expect(clippy::disallowed_methods, reason = "tokio's own clock, to sleep by")]
    let begins = Instant::now();
    let mut nemeses = JoinSet::new();
    for nemesis in options.nemeses.clone() {
        let (env, mut schedule) = (Arc::clone(env), schedule.clone());
        schedule.retain(|entry| entry.nemesis == nemesis);
        nemeses.spawn(async move { executor::run_nemesis(&env, nemesis, schedule, begins).await });
    }
    tokio::time::sleep_until(begins + Duration::from_secs(options.seconds)).await;
    while let Some(ended) = nemeses.join_next().await {
        ended??;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::preload_faults::HostFaults;
    use crate::run_options::Programs;

    #[test]
    fn files_of_an_earlier_run_do_not_affect_this_one() {
        let folder = tempfile::tempdir().expect("a folder");
        let options = RunOptions {
            seed: 1,
            workload: WorkloadKind::Keys,
            nemeses: Vec::new(),
            n_nodes: 1,
            seconds: 1,
            out: folder.path().to_owned(),
            programs: Programs { quorate: PathBuf::new(), provider: PathBuf::new(), next: PathBuf::new() },
            command: String::new(),
            commit: String::new(),
            planted: HostFaults::new(),
        };
        let file = |name: &str| options.out.join(name);
        for name in ["summary.json", "n1.log", "n5.log"] {
            fs::write(file(name), "panicked at").expect("written");
        }
        clear(&options).expect("cleared");
        assert!(!file("summary.json").exists() && file("n5.log").exists());
        let recorder = Recorder::begin(Clock::start(), &file("history.jsonl")).expect("a history");
        let recorded = || {
            scan_logs(&options, &recorder).and_then(|()| recorder.flush()).expect("noted");
            fs::read_to_string(file("history.jsonl")).expect("a history").lines().count()
        };
        assert_eq!(recorded(), 0);
        fs::write(file("n1.log"), "panicked at").expect("written");
        assert_eq!(recorded(), 1);
    }
}
