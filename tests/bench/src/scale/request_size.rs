//! The CPU of ten times the body, and of ten times the events.

use crate::arguments::Plan;
use crate::goals::{GROWTH_MAX, Goals};
use crate::quorate;
use crate::sample::sample;
use crate::statistics::median;
use crate::workloads::Workload;
use anyhow::{Result, ensure};
use std::net::SocketAddr;
use std::path::Path;

const CONNECTIONS: usize = 4;
/// What grows, with the model and the body's size before and after.
const PAIRS: [(&str, [(&str, usize); 2]); 3] = [
    ("4 MB against 400 kB, native", [("claude", 400_000), ("claude", 4_000_000)]),
    ("4 MB against 400 kB, translated", [("chat", 400_000), ("chat", 4_000_000)]),
    ("2,000 events against 200", [("claude", 0), ("claude-long", 0)]),
];

pub(super) async fn measure(
    plan: &Plan,
    binary: &Path,
    upstream: SocketAddr,
    goals: &mut Goals,
) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = quorate::start_alone("sizes", "", binary, folder.path(), upstream).await?;
    for (name, pair) in PAIRS {
        let mut cpu = Vec::new();
        for (model, bytes) in pair.repeat(plan.rounds) {
            let workload = Workload::agent(name, model, bytes);
            let (found, used) = sample(&node.target, &workload, CONNECTIONS, plan.slice).await?;
            ensure!(found.errors == 0, "{name}: requests failed");
            cpu.push(used);
        }
        goals.add(&format!("CPU, {name}"), GROWTH_MAX, median(cpu.chunks(2).map(|it| it[1] / it[0])));
    }
    Ok(())
}
