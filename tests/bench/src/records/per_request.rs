//! A node with records on, and one with an exporter whose target is down, each against a node with records off.
//!
//! Both nodes of a pair are under load at once, on one core. Taking turns, they would differ more by the machine's
//! noise than by their records.

use crate::arguments::Plan;
use crate::http::request;
use crate::rounds::BODIES;
use crate::startup::resident_mib;
use crate::statistics::median;
use crate::target::{Target, free_address};
use crate::{load, process, quorate};
use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

const NODES: u32 = 2;
/// Enough to seal two files, so that the store has allocated its buffers.
const WARM_UP_REQUESTS: f64 = 35_000.0;
/// Longer than a record waits for the writer, whose work must count.
const WRITER_DELAY: Duration = Duration::from_millis(250);

#[derive(Default)]
struct Sums {
    requests: f64,
    cpu_seconds: f64,
    p50_ms: Vec<f64>,
    p99_ms: Vec<f64>,
}

pub(super) async fn measure(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<String> {
    let (folder, nobody) = (tempfile::tempdir()?, free_address()?);
    let dead = format!("[[exporters]]\nname = 'dead'\nkind = 'clickhouse'\nurl = 'http://{nobody}'\n");
    let mut table = "| records | requests | CPU s per 1,000 | CPU vs off | p50 ms | p99 ms | resident MiB |\n|---|---|---|---|---|---|---|\n".to_owned();
    for (pair, measured) in [("on", ""), ("on, with a dead exporter", &dead)].into_iter().enumerate() {
        let mut nodes = Vec::new();
        for (name, config) in [("off", "[records]\nenabled = false\n"), measured] {
            let data = folder.path().join(format!("{pair}-{}", nodes.len()));
            nodes.push((quorate::start_alone(name, config, binary, &data, upstream).await?, Sums::default()));
        }
        while nodes[1].1.requests < WARM_UP_REQUESTS {
            load_both(plan, &mut nodes).await?;
        }
        nodes.iter_mut().for_each(|(_, sums)| *sums = Sums::default());
        for _ in 0..plan.rounds {
            load_both(plan, &mut nodes).await?;
        }
        add_rows(&mut table, &nodes)?;
    }
    Ok(table)
}

async fn load_both(plan: &Plan, nodes: &mut [(Target, Sums)]) -> Result<()> {
    try_join_all(nodes.iter_mut().map(|(target, sums)| sample(plan, target, sums))).await.map(drop)
}

fn add_rows(table: &mut String, nodes: &[(Target, Sums)]) -> Result<()> {
    // Sums, not medians: only some rounds seal a file.
    let cpu = |sums: &Sums| sums.cpu_seconds * 1_000.0 / sums.requests;
    for (target, sums) in nodes {
        let (own, ratio, mib) = (cpu(sums), cpu(sums) / cpu(&nodes[0].1), resident_mib(target.process.id())?);
        let [p50, p99] = [&sums.p50_ms, &sums.p99_ms].map(|all| median(all.iter().copied()));
        writeln!(
            table,
            "| {} | {} | {own:.3} | {ratio:.3} | {p50:.2} | {p99:.2} | {mib:.0} |",
            target.name, sums.requests
        )?;
    }
    Ok(())
}

async fn sample(plan: &Plan, target: &Target, sums: &mut Sums) -> Result<()> {
    let bytes = request("POST", "/v1/chat/completions", &target.key, &BODIES[0].text());
    let before = process::cpu_seconds(target.process.id());
    let found = load::run(&target.addresses, &bytes, plan.connections, plan.slice * NODES).await?;
    ensure!(found.errors == 0, "{} requests failed with records {}", found.errors, target.name);
    tokio::time::sleep(WRITER_DELAY).await;
    sums.cpu_seconds += process::cpu_seconds(target.process.id()) - before;
    sums.requests += f64::from(u32::try_from(found.answers)?);
    sums.p50_ms.push(found.p50.as_secs_f64() * 1_000.0);
    sums.p99_ms.push(found.p99.as_secs_f64() * 1_000.0);
    Ok(())
}
