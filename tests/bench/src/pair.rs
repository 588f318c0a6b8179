//! Puts two nodes under load at once, on one core. Taking turns, they would differ more by the machine's noise than
//! by their work.

use crate::arguments::Plan;
use crate::http::request;
use crate::target::Target;
use crate::{load, process};
use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use std::time::Duration;

const NODES: u32 = 2;
/// Enough to seal two files of records, so that the store has allocated its buffers.
pub(crate) const WARM_UP_REQUESTS: f64 = 35_000.0;
/// Longer than a record waits for the writer, whose work must count.
pub(crate) const WRITER_DELAY: Duration = Duration::from_millis(250);

/// The totals of one node.
#[derive(Default)]
pub(crate) struct Sums {
    pub(crate) requests: f64,
    /// The requests before the measured rounds.
    pub(crate) warm_up_requests: f64,
    cpu_seconds: f64,
    pub(crate) p50_ms: Vec<f64>,
    pub(crate) p99_ms: Vec<f64>,
}

impl Sums {
    /// Returns the CPU seconds per 1,000 requests. It is no median, because only some rounds seal a file.
    pub(crate) fn cpu(&self) -> f64 {
        self.cpu_seconds * 1_000.0 / self.requests
    }
}

/// Warms both nodes up with a chat request, and then measures the plan's rounds.
pub(crate) async fn measure(plan: &Plan, nodes: [&Target; 2], body: &str) -> Result<[Sums; 2]> {
    measure_requests(
        plan,
        &nodes.map(|node| (node, request("POST", "/v1/chat/completions", &node.key, body))),
    )
    .await
}

/// Does the same with each node's own HTTP request.
pub(crate) async fn measure_requests(plan: &Plan, nodes: &[(&Target, Vec<u8>); 2]) -> Result<[Sums; 2]> {
    measure_after(plan, nodes, WARM_UP_REQUESTS).await
}

/// Does the same after this many requests to warm up.
pub(crate) async fn measure_after(
    plan: &Plan,
    nodes: &[(&Target, Vec<u8>); 2],
    n_warm_up: f64,
) -> Result<[Sums; 2]> {
    let load_both = async |sums: &mut [Sums; 2]| {
        try_join_all(nodes.iter().zip(sums).map(|((target, bytes), sums)| sample(plan, target, bytes, sums)))
            .await
    };
    let mut warm_up = <[Sums; 2]>::default();
    while warm_up.iter().any(|sums| sums.requests < n_warm_up) {
        load_both(&mut warm_up).await?;
    }
    let mut sums = warm_up.map(|it| Sums { warm_up_requests: it.requests, ..Sums::default() });
    for _ in 0..plan.rounds {
        load_both(&mut sums).await?;
    }
    Ok(sums)
}

async fn sample(plan: &Plan, target: &Target, bytes: &[u8], sums: &mut Sums) -> Result<()> {
    let before = process::cpu_seconds(target.process.id());
    let found = load::run(target, bytes, plan.connections, plan.slice * NODES).await?;
    ensure!(found.errors == 0, "{} requests failed on the node {:?}", found.errors, target.name);
    tokio::time::sleep(WRITER_DELAY).await;
    sums.cpu_seconds += process::cpu_seconds(target.process.id()) - before;
    sums.requests += f64::from(u32::try_from(found.answers)?);
    sums.p50_ms.push(found.p50.as_secs_f64() * 1_000.0);
    sums.p99_ms.push(found.p99.as_secs_f64() * 1_000.0);
    Ok(())
}
