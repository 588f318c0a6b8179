//! The workload of LiteLLM's published benchmark: slow responses to long prompts, over many deployments and keys.

use crate::arguments::Plan;
use crate::http::{Connection, request};
use crate::plot::{self, Bar};
use crate::process::{self, MEASURED_CORE};
use crate::report::THREE_NODES;
use crate::statistics::quantile;
use crate::target::{self, Target};
use crate::workloads::{DEPLOYMENTS, Deployment};
use crate::{clock, litellm, nginx, quorate};
use anyhow::{Result, ensure};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

const GAP: Duration = Duration::from_millis(20);
const REQUESTS: u32 = 1_500;
const KEYS: usize = 1_000;
/// A request's thread starts and connects this long before the request is due.
const LEAD: Duration = Duration::from_millis(50);
/// A request that takes longer counts as failed.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) async fn measure(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<String> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut rows = vec![
        run(&target::direct(folder).await?, &[]),
        run(&nginx::proxy(folder, upstream, None).await?, &[]),
        run(&target::bare(folder, upstream).await?, &[]),
    ];
    let cluster = quorate::start((THREE_NODES, 3, MEASURED_CORE), binary, folder, upstream).await?;
    rows.push(run(&cluster.target, &quorate::create_keys(&cluster.leader, KEYS).await?));
    drop(cluster);
    if let Some(program) = &plan.litellm {
        rows.push(run(&litellm::start(litellm::RUST_FRONT, program, folder, upstream).await?, &[]));
    }
    let mut table =
        "| target | added p50 ms | added p99 ms | cores | peak MiB | failed |\n|---|---|---|---|---|---|\n"
            .to_owned();
    for Row { name, added_ms: [p50, p99], cores, peak_mib, n_failed } in &rows {
        writeln!(
            table,
            "| {name} | {p50:.1} | {p99:.1} | {cores:.2} | {peak_mib:.0} | {n_failed} of {REQUESTS} |"
        )?;
    }
    let bars =
        |(at, group)| rows.iter().map(move |row| Bar { group, name: row.name, value: row.added_ms[at] });
    let bars: Vec<_> = [(0, "p50"), (1, "p99")].into_iter().flat_map(bars).collect();
    let plot =
        plot::save(plan.plots.as_deref(), "mixed", "Latency added to the provider's own time, ms", &bars)?;
    Ok(format!("\n### LiteLLM's workload\n\n{plot}{table}"))
}

struct Row {
    name: &'static str,
    /// At p50 and p99, of the requests that succeeded.
    added_ms: [f64; 2],
    cores: f64,
    peak_mib: f64,
    n_failed: usize,
}

/// Sends the requests in an open loop, with these keys or else the target's own.
fn run(target: &Target, keys: &[String]) -> Row {
    let deployments: Vec<_> = (0..DEPLOYMENTS).map(Deployment).map(|it| (it, it.body())).collect();
    let mut keys = keys.iter().cycle();
    // A step without a factor in common with their number visits all deployments, and mixes long and short responses.
    let requests =
        (0..REQUESTS).zip(deployments.iter().cycle().step_by(13)).zip(target.addresses.iter().cycle());
    let (cpu_before, start) = (process::cpu_seconds(target.process.id()), clock::now() + LEAD);
    let mut added: Vec<u32> = std::thread::scope(|scope| {
        let spawn = |((number, (deployment, body)), address): ((u32, &(Deployment, String)), &SocketAddr)| {
            let due = start + GAP * number;
            let bytes = request("POST", deployment.path(), keys.next().unwrap_or(&target.key), body);
            std::thread::sleep((due - LEAD).saturating_duration_since(clock::now()));
            let (address, own_time) = (*address, deployment.duration());
            scope.spawn(move || {
                u32::try_from(send(address, &bytes, due).ok()?.saturating_sub(own_time).as_micros()).ok()
            })
        };
        let senders: Vec<_> = requests.map(spawn).collect();
        senders.into_iter().filter_map(|sender| sender.join().ok()?).collect()
    });
    Row {
        name: target.name,
        added_ms: [500, 990].map(|permille| f64::from(quantile(&mut added, permille)) / 1_000.0),
        cores: (process::cpu_seconds(target.process.id()) - cpu_before) / (GAP * REQUESTS).as_secs_f64(),
        peak_mib: process::memory_mib(target.process.id(), "VmHWM"),
        n_failed: REQUESTS as usize - added.len(),
    }
}

/// Returns the time from `due` to the end of the response.
fn send(address: SocketAddr, request: &[u8], due: Instant) -> Result<Duration> {
    let exchange = async {
        let mut connection = Connection::open(address).await?;
        std::thread::sleep(due.saturating_duration_since(clock::now()));
        ensure!(connection.exchange(request).await? == 200, "the request failed");
        Ok(clock::now() - due)
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async { tokio::time::timeout(TIMEOUT, exchange).await? })
}
