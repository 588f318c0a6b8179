//! One run, from a plan to a verdict: hosts, clients and nemeses side by side, healing, last reads, bills, checks, report.

use crate::checkers::{self, Check, Expectations, Finding};
use crate::history::event_values::{Ended, Plan, Skipped};
use crate::history::{History, Kind};
use crate::history_recorder::{Recorder, Who};
use crate::hosts::noted_as;
use crate::hosts::quorate_node::REVOCATION_BOUND_MS;
use crate::http_client::eventually;
use crate::nemeses::executor;
use crate::nemeses::fault_schedule::{self, Stroke};
use crate::report;
use crate::run_clock::Clock;
use crate::run_environment::{PROVIDER, Phase, Stage};
use crate::run_options::{Nemesis, Order, WorkloadKind};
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
const CALM: Duration = Duration::from_secs(5);
/// A node that does not serve is waited for until it is certain that it took too long.
const CERTAIN: Duration = Duration::from_secs(2);
/// Nodes have told the ledger of everything by then, and providers have ended what they were at.
const SETTLED: Duration = Duration::from_secs(3);
/// Log texts of a panic and of a diverged replica. The last one is the previous release's wording.
const MISTAKES: [&str; 3] =
    ["panicked at", "state differs from that of most voters", "had other outcomes of the log"];
/// A snapshot was installed.
const CAUGHT_UP: &str = "has taken over the leader's state";
/// What a run writes beside its history and its logs.
const RESULTS: [&str; 4] = ["summary.json", "report.html", "history.edn", "plan.json"];

/// Plays it, and judges what came of it.
///
/// # Errors
/// The history cannot be written. Whatever else goes wrong is a finding.
pub(crate) async fn run(order: &Order) -> Result<Vec<Finding>> {
    clear(order).with_context(|| format!("cannot write to {}", order.out.display()))?;
    let recorder = Arc::new(Recorder::begin(Clock::start(), &order.out.join("history.jsonl"))?);
    let played = match order.workload {
        WorkloadKind::Quota => play::<Quota>(order, &recorder).await,
        WorkloadKind::Rates => play::<Rates>(order, &recorder).await,
        WorkloadKind::Teams => play::<Teams>(order, &recorder).await,
        WorkloadKind::Grants => play::<Grants>(order, &recorder).await,
        WorkloadKind::Revocation => play::<Revocation>(order, &recorder).await,
        WorkloadKind::Permits => play::<Permits>(order, &recorder).await,
        WorkloadKind::Idempotency => play::<Idempotency>(order, &recorder).await,
        WorkloadKind::Registers => play::<Registers>(order, &recorder).await,
        WorkloadKind::Keys => play::<Keys>(order, &recorder).await,
    };
    if let Err(error) = played {
        // What there is of it is judged all the same.
        let skipped = Skipped { nemesis: "the rest of the run".to_owned(), reason: format!("{error:#}") };
        recorder.note(&Who::other("run"), Kind::Info, noted_as(&error), skipped)?;
    }
    note_logs(order, &recorder)?;
    recorder.flush()?;
    judge(&order.out)
}

/// Makes the folder, without what an earlier run has left of the files that this one writes: one that is interrupted must not seem to have that one's verdict.
fn clear(order: &Order) -> io::Result<()> {
    fs::create_dir_all(&order.out)?;
    let results = RESULTS.into_iter().map(|name| order.out.join(name));
    let files = results.chain(logs(order).map(|(_, file)| file));
    files.filter(|file| file.exists()).try_for_each(fs::remove_file)
}

/// Each process of the run, and where its log is.
fn logs(order: &Order) -> impl Iterator<Item = (String, PathBuf)> {
    let processes = order.nodes().into_iter().chain([PROVIDER.to_owned()]);
    processes.map(|process| (process.clone(), order.out.join(process + ".log")))
}

/// Judges the history in a folder, and writes the report beside it.
///
/// # Errors
/// There is none, or it is none.
pub(crate) fn judge(folder: &Path) -> Result<Vec<Finding>> {
    let file = folder.join("history.jsonl");
    let file = File::open(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let history = History::read(BufReader::new(file))?;
    let expectations = history.events().iter().find(|event| event.f == "expect");
    let expectations = expectations.map(|event| serde_json::from_value(event.value.clone())).transpose()?;
    let findings = checkers::judge(&history, &expectations.unwrap_or_default());
    report::write(&history, &findings, folder)?;
    Ok(findings)
}

async fn play<W: Workload>(order: &Order, recorder: &Arc<Recorder>) -> Result<()> {
    announce::<W>(order, recorder)?;
    let stage = Stage::build(order, Arc::clone(recorder)).await?;
    let workload = Arc::new(W::prepare(&stage).await.context("the workload cannot begin")?);
    // A key that was made is admitted by every node once it has heard of it: this waits for that.
    for node in 0..stage.nodes.len() {
        let keys = stage.admin.ask(node, Method::GET, "/keys", None).await;
        keys.ok().context("a node does not answer")?.good()?;
    }
    let stage = Arc::new(stage);

    let mut clients = JoinSet::new();
    for number in 0..W::CLIENTS {
        let client = Client::new(Arc::clone(&stage), number, W::CLIENTS + 1);
        clients.spawn(act(Arc::clone(&workload), client));
    }
    storm(&stage, order).await?;
    stage.phase.send_replace(Phase::Calm);
    stage.nodes.iter().for_each(|node| node.serves.store(false, Ordering::Relaxed));
    all_serve(&stage).await;
    tokio::time::sleep(CALM).await;
    all_serve(&stage).await;
    stage.phase.send_replace(Phase::Over);
    while let Some(ended) = clients.join_next().await {
        ended??;
    }
    tokio::time::sleep(SETTLED).await;
    workload.last_reads(&mut Client::new(Arc::clone(&stage), W::CLIENTS, W::CLIENTS + 1)).await?;
    stage.provider.read_bill(&stage.recorder).await?;
    Ok(())
}

/// Waits until every node is ready, and served whoever asked it last. Who does not come back is a finding, not an error.
async fn all_serve(stage: &Stage) {
    let recovered = Duration::from_millis(Expectations::default().recovery_max_ms);
    let all = eventually(recovered + CERTAIN, "nodes", || async {
        for (place, node) in stage.nodes.iter().enumerate() {
            stage.admin.is_ready(place).await?;
            ensure!(node.serves.load(Ordering::Relaxed), "{} does not serve", node.name);
        }
        Ok(())
    });
    let _ = all.await;
}

/// Notes what programs say of their own mistakes: one that panics in a task ends, if it does, as one does whose disk has failed. And whenever one was sent a snapshot,
/// which nobody sees from outside.
fn note_logs(order: &Order, recorder: &Recorder) -> Result<()> {
    // A run that broke off has not started all of them.
    for (process, file) in logs(order).filter(|(_, file)| file.exists()) {
        let log = fs::read(&file)?;
        let log = String::from_utf8_lossy(&log);
        let note = |f: &str, line: &str| {
            let said = Ended { process: process.clone(), how: line.to_owned() };
            recorder.note(&Who::other("run"), Kind::Info, f, said)
        };
        if let Some(line) = log.lines().find(|line| MISTAKES.iter().any(|words| line.contains(words))) {
            note("mistake", line)?;
        }
        log.lines().filter(|line| line.contains(CAUGHT_UP)).try_for_each(|line| note("snapshot", line))?;
    }
    Ok(())
}

fn announce<W: Workload>(order: &Order, recorder: &Recorder) -> Result<()> {
    let run = Who::other("run");
    let plan = Plan {
        seed: order.seed,
        workload: order.workload.name(),
        nemeses: order.nemeses.iter().map(|nemesis| nemesis.name()).collect(),
        nodes: order.nodes(),
        seconds: order.seconds,
        commit: order.commit.clone(),
        command: order.command.clone(),
        began_at_ms: recorder.clock().began_at_ms(),
    };
    recorder.note(&run, Kind::Info, "plan", plan)?;
    let default = Expectations::default();
    // Whoever leads with a clock that is ahead lets buckets leak and windows end by it (docs/quotas.md).
    let is_off = order.nemeses.contains(&Nemesis::Clock);
    let expectations = Expectations {
        clock_error_ms: if is_off { fault_schedule::CLOCK_OFF_MS_MAX } else { default.clock_error_ms },
        checks: checks(W::CHECKS, order),
        requests_min: W::REQUESTS_MIN,
        revocation_bound_ms: REVOCATION_BOUND_MS,
        attempt_max_ms: ATTEMPT_MAX_MS,
        ..default
    };
    recorder.note(&run, Kind::Info, "expect", expectations)
}

/// What must be shown, by what the workload does and how it is disturbed.
fn checks(of_workload: &[Check], order: &Order) -> Vec<Check> {
    let (mut checks, nemeses) = (of_workload.to_vec(), &order.nemeses);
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
    let can_see = order.workload == WorkloadKind::Grants && *nemeses == [Nemesis::Membership];
    if can_see && strokes(order).iter().any(|stroke| stroke.blow.buries()) {
        checks.push(Check::Fencing);
    }
    checks
}

async fn act<W: Workload>(workload: Arc<W>, mut client: Client) -> Result<()> {
    while client.phase() < Phase::Over {
        workload.step(&mut client).await?;
    }
    Ok(())
}

fn strokes(order: &Order) -> Vec<Stroke> {
    fault_schedule::plan(order.seed, &order.nemeses, order.n_nodes, order.seconds * 1_000)
}

/// Lets nemeses loose, and returns when everything is healed.
async fn storm(stage: &Arc<Stage>, order: &Order) -> Result<()> {
    let strokes = strokes(order);
    fs::write(order.out.join("plan.json"), serde_json::to_vec_pretty(&strokes)?)?;
    #[expect(clippy::disallowed_methods, reason = "tokio's own clock, to sleep by")]
    let begins = Instant::now();
    let mut nemeses = JoinSet::new();
    for nemesis in order.nemeses.clone() {
        let (stage, mut strokes) = (Arc::clone(stage), strokes.clone());
        strokes.retain(|stroke| stroke.nemesis == nemesis);
        nemeses.spawn(async move { executor::carry_out(&stage, nemesis, strokes, begins).await });
    }
    tokio::time::sleep_until(begins + Duration::from_secs(order.seconds)).await;
    while let Some(ended) = nemeses.join_next().await {
        ended??;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::preload_faults::Faults;
    use crate::run_options::Programs;

    #[test]
    fn nothing_of_an_earlier_run_in_the_same_folder_is_taken_for_this_ones() {
        let folder = tempfile::tempdir().expect("a folder");
        let order = Order {
            seed: 1,
            workload: WorkloadKind::Keys,
            nemeses: Vec::new(),
            n_nodes: 1,
            seconds: 1,
            out: folder.path().to_owned(),
            programs: Programs { quorate: PathBuf::new(), provider: PathBuf::new(), next: PathBuf::new() },
            command: String::new(),
            commit: String::new(),
            planted: Faults::new(),
        };
        let file = |name: &str| order.out.join(name);
        for name in ["summary.json", "n1.log", "n5.log"] {
            fs::write(file(name), "panicked at").expect("written");
        }
        clear(&order).expect("cleared");
        assert!(!file("summary.json").exists() && file("n5.log").exists());
        let recorder = Recorder::begin(Clock::start(), &file("history.jsonl")).expect("a history");
        let noted = || {
            note_logs(&order, &recorder).and_then(|()| recorder.flush()).expect("noted");
            fs::read_to_string(file("history.jsonl")).expect("a history").lines().count()
        };
        assert_eq!(noted(), 0);
        fs::write(file("n1.log"), "panicked at").expect("written");
        assert_eq!(noted(), 1);
    }
}
