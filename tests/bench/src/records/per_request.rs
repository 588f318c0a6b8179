//! A node with records on, and one with an exporter whose target is down, each against a node with records off.

use crate::arguments::Plan;
use crate::startup::resident_mib;
use crate::statistics::median;
use crate::target::free_address;
use crate::workloads::SMALL;
use crate::{pair, quorate};
use anyhow::Result;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

pub(super) async fn measure(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<String> {
    let (folder, nobody) = (tempfile::tempdir()?, free_address()?);
    let dead = format!("[[exporters]]\nname = 'dead'\nkind = 'clickhouse'\nurl = 'http://{nobody}'\n");
    let mut table = "| records | requests | CPU s per 1,000 | CPU vs off | p50 ms | p99 ms | resident MiB |\n|---|---|---|---|---|---|---|\n".to_owned();
    for (pair, measured) in [("on", ""), ("on, with a dead exporter", &dead)].into_iter().enumerate() {
        let mut nodes = Vec::new();
        for (name, config) in [("off", "[records]\nenabled = false\n"), measured] {
            let data = folder.path().join(format!("{pair}-{}", nodes.len()));
            nodes.push(quorate::start_alone(name, config, binary, &data, upstream).await?.target);
        }
        let both = pair::measure(plan, [&nodes[0], &nodes[1]], &SMALL.body()).await?;
        for (target, sums) in nodes.iter().zip(&both) {
            let (own, ratio, mib) =
                (sums.cpu(), sums.cpu() / both[0].cpu(), resident_mib(target.process.id())?);
            let [p50, p99] = [&sums.p50_ms, &sums.p99_ms].map(|all| median(all.iter().copied()));
            writeln!(
                table,
                "| {} | {} | {own:.3} | {ratio:.3} | {p50:.2} | {p99:.2} | {mib:.0} |",
                target.name, sums.requests
            )?;
        }
    }
    Ok(table)
}
