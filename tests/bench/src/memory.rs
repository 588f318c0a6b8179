//! The resident memory that open streams and requests in flight add to a new node.

use crate::goals::{GROWTH_MAX, Goals};
use crate::http::Connection;
use crate::quorate;
use crate::report::ONE_NODE;
use crate::startup::resident_mib;
use crate::target::Target;
use crate::workloads::Workload;
use anyhow::{Result, ensure};
use futures_util::FutureExt;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

/// Each needs two of the node's file descriptors, which are often limited to 20,000 or fewer.
const STREAMS: u32 = 4_000;
/// Several times what a node needs to decode and forward a byte. The provider does not respond.
const TIME_PER_BYTE: Duration = Duration::from_nanos(80);
pub(crate) const IDLE: Workload = Workload::agent("idle stream of a small request", "claude-idle", 0);
/// Each case with its number of requests, and its goal: KiB for a stream, and otherwise times the body.
const CASES: [(Workload, u32, f64); 6] = [
    (IDLE, STREAMS, 56.0),
    (Workload::agent("idle stream of an agent", "claude-idle", 200_000), STREAMS / 4, 56.0),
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
            let is_stream = workload.model == IDLE.model;
            let bytes =
                bytes_each(&node.target, &workload.request(&node.target.key), count, is_stream).await?;
            let body = f64::from(u32::try_from(workload.body().len())?);
            let times = if is_stream { String::new() } else { format!("{:.1}", bytes / body) };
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

/// Opens `count` requests twice, and returns the memory that each of the second half adds.
pub(crate) async fn bytes_each(node: &Target, request: &[u8], count: u32, is_stream: bool) -> Result<f64> {
    // The first half pays for what a node allocates only once.
    let mut first = open(node, request, count, is_stream).await?;
    let before = resident_mib(node.process.id())?;
    let mut second = open(node, request, count, is_stream).await?;
    let added = resident_mib(node.process.id())? - before;
    let is_open = |it: &mut Connection| tokio::task::unconstrained(it.finish()).now_or_never().is_none();
    ensure!(first.iter_mut().chain(&mut second).all(is_open), "a request ended before it was measured");
    Ok(added * 1_048_576.0 / f64::from(count))
}

/// Sends requests one by one, and returns their connections once the provider has all of them.
async fn open(node: &Target, request: &[u8], count: u32, is_stream: bool) -> Result<Vec<Connection>> {
    let mut connections = Vec::new();
    for _ in 0..count {
        let mut connection = node.connect(0).await?;
        if is_stream {
            connection.start(request).await?;
            ensure!(connection.status()? == 200, "a stream was refused");
        } else {
            connection.send(request).await?;
            let wait = TIME_PER_BYTE * u32::try_from(request.len())?;
            ensure!(tokio::time::timeout(wait, connection.finish()).await.is_err(), "a request was refused");
        }
        connections.push(connection);
    }
    Ok(connections)
}
