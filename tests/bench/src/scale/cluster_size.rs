//! Small requests on more cores, and on more nodes.

use crate::arguments::Plan;
use crate::process::{self, MEASURED_CORE, OTHER_CORE};
use crate::sample::sample;
use crate::workloads::SMALL;
use crate::{clock, quorate};
use anyhow::{Result, ensure};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

const NODES: [usize; 3] = [3, 5, 9];
const CONNECTIONS: usize = 90;
const DURATION: Duration = Duration::from_secs(5);

pub(super) async fn measure(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<String> {
    let mut table =
        "| nodes | cores | requests/s | CPU µs per request | log entries/s | idle: % of a core per node |\n\
        |---|---|---|---|---|---|\n"
            .to_owned();
    let doubling = std::iter::successors(Some(1), |n| Some(n * 2)).take_while(|n| *n < plan.cores);
    let single = doubling.chain([plan.cores]).map(|cores| (1, cores));
    for (nodes, n_cores) in single.chain(NODES.map(|nodes| (nodes, plan.cores))) {
        // The load's core is the last that the nodes get.
        let others = (2..plan.cores).map(|core| core.to_string());
        let cores = [MEASURED_CORE.to_owned()].into_iter().chain(others).chain([OTHER_CORE.to_owned()]);
        let (cores, folder) = (cores.take(n_cores).collect::<Vec<_>>().join(","), tempfile::tempdir()?);
        let mut cluster = quorate::start(("cluster", nodes, &cores), binary, folder.path(), upstream).await?;
        let (process, cpu_before) =
            (cluster.target.process.id(), process::cpu_seconds(cluster.target.process.id()));
        tokio::time::sleep(DURATION).await;
        let idle = (process::cpu_seconds(process) - cpu_before)
            / DURATION.as_secs_f64()
            / f64::from(u8::try_from(nodes)?);
        sample(&cluster.target, &SMALL, CONNECTIONS, plan.slice).await?;
        let (index, started) = (cluster.leader.metric("quorate_raft_applied_index").await?, clock::now());
        let (found, cpu) = sample(&cluster.target, &SMALL, CONNECTIONS, DURATION).await?;
        ensure!(found.errors == 0, "requests to {nodes} nodes failed");
        let entries = cluster.leader.metric("quorate_raft_applied_index").await? - index;
        let (rate, entries) = (found.per_second, entries / (clock::now() - started).as_secs_f64());
        writeln!(
            table,
            "| {nodes} | {n_cores} | {rate:.0} | {:.0} | {entries:.0} | {:.1} |",
            cpu * 1e3,
            idle * 1e2
        )?;
    }
    Ok(table)
}
