//! The resident memory that open streams and requests in flight add to a new node.

use crate::goals::{GROWTH_MAX, Goals};
use crate::http::Connection;
use crate::quorate::{self, Cluster};
use crate::report::ONE_NODE;
use crate::startup::resident_mib;
use crate::workloads::Workload;
use anyhow::{Result, ensure};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

/// Each needs two of the node's file descriptors, which are often limited to 20,000 or fewer.
const STREAMS: u32 = 4_000;
/// Several times what a node needs to decode and forward a byte. The provider does not respond.
const TIME_PER_BYTE: Duration = Duration::from_nanos(80);
/// Each case with its number of requests, and its goal: KiB for a stream, and otherwise times the body.
const CASES: [(Workload, u32, f64); 6] = [
    (Workload::agent("idle stream of a small request", "claude-idle", 0), STREAMS, 32.0),
    (Workload::agent("idle stream of an agent", "claude-idle", 200_000), STREAMS / 4, 32.0),
    (Workload::agent("400 kB in flight, native", "claude-held", 400_000), 80, 2.0),
    (Workload::agent("4 MB in flight, native", "claude-held", 4_000_000), 16, 2.0),
    (Workload::agent("400 kB in flight, translated", "chat-held", 400_000), 80, 4.0),
    (Workload::agent("4 MB in flight, translated", "chat-held", 4_000_000), 16, 4.0),
];

pub(crate) async fn measure(
    binaries: &[(&'static str, &Path)],
    upstream: SocketAddr,
    goals: &mut Goals,
) -> Result<String> {
    let mut own_bytes = [f64::NAN; CASES.len()];
    let mut table =
        "\n### Memory\n\n| case | open | target | KiB each | times the body |\n|---|---|---|---|---|\n"
            .to_owned();
    for ((workload, count, limit), own) in CASES.into_iter().zip(&mut own_bytes) {
        for (name, binary) in binaries {
            let folder = tempfile::tempdir()?;
            let node = quorate::start_alone(name, "", binary, folder.path(), upstream).await?;
            // The first half pays for what a node allocates only once.
            let _first = open(&node, &workload, count).await?;
            let before = resident_mib(node.target.process.id())?;
            let _second = open(&node, &workload, count).await?;
            let bytes = (resident_mib(node.target.process.id())? - before) * 1_048_576.0 / f64::from(count);
            let body = f64::from(u32::try_from(workload.body().len())?);
            let times =
                if workload.model == "claude-idle" { String::new() } else { format!("{:.1}", bytes / body) };
            if *name == ONE_NODE {
                let (unit, size) = if times.is_empty() { ("KiB", 1_024.0) } else { ("times the body", body) };
                goals.add(
                    &format!("memory, {}, {} open, {unit}", workload.name, 2 * count),
                    limit,
                    bytes / size,
                );
                *own = bytes;
            }
            writeln!(
                table,
                "| {} | {} | {name} | {:.0} | {times} |",
                workload.name,
                2 * count,
                bytes / 1_024.0
            )?;
        }
    }
    let [_, _, native, large_native, translated, large_translated] = own_bytes;
    goals.add("memory, 4 MB against 400 kB, native", GROWTH_MAX, large_native / native);
    goals.add("memory, 4 MB against 400 kB, translated", GROWTH_MAX, large_translated / translated);
    Ok(table)
}

/// Sends requests one by one, and returns their connections once the provider has all of them.
async fn open(node: &Cluster, workload: &Workload, count: u32) -> Result<Vec<Connection>> {
    let (request, mut connections) = (workload.request(&node.target.key), Vec::new());
    for _ in 0..count {
        let mut connection = Connection::open(node.target.addresses[0]).await?;
        if workload.model == "claude-idle" {
            connection.start(&request).await?;
            ensure!(connection.status()? == 200, "a stream was refused");
        } else {
            connection.send(&request).await?;
            let wait = TIME_PER_BYTE * u32::try_from(request.len())?;
            ensure!(tokio::time::timeout(wait, connection.finish()).await.is_err(), "a request was refused");
        }
        connections.push(connection);
    }
    Ok(connections)
}
