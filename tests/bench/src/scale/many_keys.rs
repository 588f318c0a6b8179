//! One node with up to a million keys, each with a budget: memory, start-up, admission, a snapshot and a joining node.

use crate::arguments::Plan;
use crate::clock::{self, seconds_since};
use crate::goals::{GROWTH_MAX, Goals, cell};
use crate::load::{self, timed};
use crate::process::{self, poll};
use crate::quorate::{self, Administrator, Cluster, Launch};
use crate::startup::resident_mib;
use crate::statistics::quantile;
use crate::target::free_address;
use crate::workloads::SMALL;
use anyhow::{Context, Result, ensure};
use serde_json::json;
use std::cell::Cell;
use std::fmt::Write as _;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

const KEY_COUNTS: [u32; 3] = [10_000, 100_000, 1_000_000];
const KEYS_USED: usize = 1_000;
/// More than the measurement of admission adds to the log.
const SNAPSHOT_ENTRIES: u32 = 5_000;
/// The allocator keeps freed memory for four seconds. Then it returns that of one 1 GiB arena every two seconds, and
/// a million keys can take three arenas.
const SETTLING: Duration = Duration::from_secs(11);

/// Each figure's name, and whether it is a total that may grow with the keys.
const FIGURES: [(&str, bool); 16] = [
    ("keys created per second", false),
    ("start-up, s", true),
    ("resident MiB beyond an empty node", true),
    ("bytes per key", false),
    ("a key's first request, p50 ms", false),
    ("a later request, p50 ms", false),
    ("a later request, p99 ms", false),
    ("a scrape of the metrics, ms", false),
    ("snapshot, s", true),
    ("snapshot, MB", true),
    ("around a snapshot: slowest write, ms", false),
    ("around a snapshot: slowest request, ms", false),
    ("around a snapshot: peak MiB", false),
    ("around a snapshot: peak against the memory before", false),
    ("peak MiB", true),
    ("a joining node is ready after, s", true),
];
const BYTES_PER_KEY: usize = 3;
const SLOWEST_REQUEST: usize = 11;
const SNAPSHOT_MEMORY: usize = 13;
const JOIN: usize = 15;

pub(super) async fn measure(
    plan: &Plan,
    binary: &Path,
    upstream: SocketAddr,
    goals: &mut Goals,
) -> Result<String> {
    let mut columns = Vec::new();
    for n_keys in KEY_COUNTS.into_iter().filter(|count| *count <= plan.keys_max) {
        eprintln!("bench: {n_keys} keys");
        columns.push((n_keys, figures(plan, binary, upstream, n_keys).await?));
    }
    if let [.., (few, before), (many, after)] = &columns[..] {
        goals.add(&format!("kB per key with a budget, at {many} keys"), 1.5, after[BYTES_PER_KEY] / 1_000.0);
        for (row, (name, _)) in FIGURES.iter().enumerate().filter(|(_, (_, grows))| *grows) {
            goals.add(&format!("{name}: {many} keys against {few}"), GROWTH_MAX, after[row] / before[row]);
        }
    }
    let mut heads: String = columns.iter().map(|(n_keys, _)| format!(" {n_keys} keys |")).collect();
    if let Some(&(n_keys, own)) = columns.last() {
        let what = format!("around a snapshot of {n_keys} keys");
        goals.add(&format!("{what}: peak against the memory before"), 1.5, own[SNAPSHOT_MEMORY]);
        if let Some(baseline) = &plan.baseline {
            eprintln!("bench: {n_keys} keys, baseline");
            let earlier = figures(plan, baseline, upstream, n_keys).await.context("the baseline failed")?;
            let ratio = own[SLOWEST_REQUEST] / earlier[SLOWEST_REQUEST];
            goals.add(&format!("{what}: slowest request against the baseline's"), 2.0, ratio);
            goals.add(
                &format!("a join with {n_keys} keys, against the baseline's"),
                0.5,
                own[JOIN] / earlier[JOIN],
            );
            write!(heads, " baseline, {n_keys} keys |")?;
            columns.push((n_keys, earlier));
        }
    }
    let mut table = format!("| |{heads}\n|---|{}\n", "---|".repeat(columns.len()));
    for (row, (name, _)) in FIGURES.iter().enumerate() {
        writeln!(table, "| {name} |{}", columns.iter().map(|(_, all)| cell(all[row])).collect::<String>())?;
    }
    Ok(table)
}

async fn figures(
    plan: &Plan,
    binary: &Path,
    upstream: SocketAddr,
    n_keys: u32,
) -> Result<[f64; FIGURES.len()]> {
    let (folder, cores) = (tempfile::tempdir()?, plan.all_cores());
    let (peer, launch) = (free_address()?, Launch { cores: &cores, ..Launch::new(binary, folder.path()) });
    let config = |entries: u32| {
        format!("[cluster]\npeer_listen = '{peer}'\nfound = true\nsnapshot_entries = {entries}\n")
    };
    let mut node = launch.serve("keys", &config(u32::MAX)).await?;
    let empty_mib = resident_mib(node.target.process.id())?;
    quorate::set_up(&mut node.leader, upstream).await?;
    let started = clock::now();
    let mut keys = quorate::create_keys(&node.leader, n_keys as usize).await?;
    let creation_rate = f64::from(n_keys) / seconds_since(started);
    keys = keys.into_iter().step_by(n_keys as usize / KEYS_USED).collect();
    drop(node);
    // This start replays the whole log and takes a snapshot, from which the next one begins.
    let snapshots = folder.path().join("data/snapshots");
    let node = launch.serve("keys", &config(100)).await?;
    poll("a snapshot", || Ok(has_file(&snapshots, "snapshot")?.then_some(()))).await?;
    drop(node);

    let started = clock::now();
    let mut node = launch.serve("keys", &config(SNAPSHOT_ENTRIES)).await?;
    let start_up = seconds_since(started);
    let ([first, _], [p50, p99]) = (admit(&node, &keys).await?, admit(&node, &keys).await?);
    // A slow build takes so long for those that it closes the idle admin connection.
    node.leader = node.leader.connect_again().await?;
    let started = clock::now();
    ensure!(node.leader.metric("quorate_budgets").await? > f64::from(n_keys), "budgets are missing");
    let scrape = seconds_since(started) * 1e3;
    tokio::time::sleep(SETTLING).await;
    let id = node.target.process.id();
    let (mib, earlier_peak) = (resident_mib(id)? - empty_mib, process::memory_mib(id, "VmHWM"));
    process::reset_peak_memory(id)?;
    let [snapshot, write, request] = cause_snapshot(&mut node, &keys[0], &snapshots).await?;
    let megabytes = node.leader.metric("quorate_snapshot_bytes").await? / 1e6;
    let peak = process::memory_mib(id, "VmHWM");
    // The writes during a long snapshot start another, and the joining node would have to install both.
    tokio::time::sleep(SETTLING).await;
    poll("the last snapshot's end", || Ok((!has_file(&snapshots, "tmp")?).then_some(()))).await?;
    let join = join(&mut node.leader, launch).await?;
    let per_key = mib * 1_048_576.0 / f64::from(n_keys);
    Ok([
        creation_rate,
        start_up,
        mib,
        per_key,
        first,
        p50,
        p99,
        scrape,
        snapshot,
        megabytes,
        write,
        request,
        peak,
        peak / (empty_mib + mib),
        peak.max(earlier_peak),
        join,
    ])
}

/// Sends one request with each key, and returns the milliseconds at p50 and p99.
async fn admit(node: &Cluster, keys: &[String]) -> Result<[f64; 2]> {
    let (mut connection, mut micros) = (node.target.connect(0).await?, Vec::new());
    for key in keys {
        micros.push((timed(&mut connection, &SMALL.request(key)).await? * 1e6) as u32);
    }
    Ok([500, 990].map(|permille| f64::from(quantile(&mut micros, permille)) / 1e3))
}

/// Writes to the log and sends requests until a snapshot has been taken. Returns its seconds, and the milliseconds of
/// the slowest write and the slowest request.
async fn cause_snapshot(node: &mut Cluster, key: &str, snapshots: &Path) -> Result<[f64; 3]> {
    let is_done = Cell::new(false);
    let snapshot = async {
        poll("a snapshot's start", || Ok(has_file(snapshots, "tmp")?.then_some(()))).await?;
        let started = clock::now();
        poll("a snapshot's end", || Ok((!has_file(snapshots, "tmp")?).then_some(()))).await?;
        is_done.set(true);
        Ok(seconds_since(started))
    };
    let writes = async {
        let mut slowest = 0.0_f64;
        for number in (0_u64..).take_while(|_| !is_done.get()) {
            let (team, started) =
                (json!({ "organisation": "acme", "description": format!("change {number}") }), clock::now());
            node.leader.call("PUT", "/teams/search", &team).await?;
            slowest = slowest.max(seconds_since(started));
        }
        anyhow::Ok(slowest * 1e3)
    };
    let both = async { tokio::try_join!(snapshot, writes) };
    let ((seconds, write), request) =
        load::slowest_ms_around(&node.target, &SMALL.request(key), both).await?;
    Ok([seconds, write, request])
}

/// Returns the seconds from the start of a new node until it admits requests.
async fn join(leader: &mut Administrator, launch: Launch<'_>) -> Result<f64> {
    let folder = tempfile::tempdir()?;
    let config =
        format!("[cluster]\npeer_listen = '{}'\n{}", free_address()?, leader.invite(folder.path()).await?);
    let started = clock::now();
    let _node = Launch { folder: folder.path(), ..launch }.start("joining", &config).await?;
    Ok(seconds_since(started))
}

fn has_file(folder: &Path, extension: &str) -> Result<bool> {
    Ok(fs::read_dir(folder)?
        .flatten()
        .any(|entry| entry.path().extension().is_some_and(|it| it == extension)))
}
