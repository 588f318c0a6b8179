//! Counts a node's instructions per request with callgrind, and compares them with the committed counts.
//!
//! Unlike times, the counts barely depend on the machine's load. They do depend on the compiler and the dependencies.

use crate::end_users;
use crate::http::Connection;
use crate::quorate::{self, Launch};
use crate::routing;
use crate::workloads::{NATIVE, SMALL, TRANSLATED, Workload};
use anyhow::{Context, Result, bail, ensure};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

/// It comes after [`SMALL`], because it changes that route.
const LEARNED: Workload = Workload { name: "small, learned", ..SMALL };
/// Each request is from a new end user. It comes last, because it leaves work for the background.
const COLD: Workload = Workload { name: "small, cold", ..SMALL };
/// Each workload with its number of requests.
const CASES: [(Workload, u32); 5] =
    [(SMALL, 2_048), (NATIVE, 128), (TRANSLATED, 128), (LEARNED, 2_048), (COLD, 1_024)];
const GROWTH_PERCENT_MAX: u64 = 5;

type Counts = BTreeMap<String, u64>;

/// Prints the counts, and fails if one is out of range. If `committed` does not exist, writes it and fails.
pub(crate) async fn check(binary: &Path, committed: &Path, upstream: SocketAddr) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let profiles = binary.with_file_name("callgrind.out");
    let output = format!("--callgrind-out-file={}", profiles.display());
    let wrapper = ["valgrind", "--quiet", "--tool=callgrind", "--fair-sched=yes", &output];
    // A node that is fifty times slower must not lose its lease.
    let config = "[limits]\nrevocation_bound_ms = 20000\nbudget_wait_ms = 60000\n";
    let mut node =
        Launch { wrapper: &wrapper, ..Launch::new(binary, folder.path()) }.serve("counted", config).await?;
    let key = quorate::set_up(&mut node.leader, upstream).await?;
    let (mut connection, mut counts) = (Connection::open(node.target.addresses[0]).await?, Counts::new());
    for (dump, (workload, n_requests)) in (1..).zip(CASES) {
        if workload.name == LEARNED.name {
            // The count of a build without learned routes is still useful for the other workloads.
            let learned =
                routing::learn(&mut node.leader.connect_again().await?, workload.model, false).await;
            learned.with_context(|| format!("cannot train a route, after counting {counts:?}"))?;
        }
        let is_cold = workload.name == COLD.name;
        if is_cold {
            let mut admin = node.leader.connect_again().await?;
            let route = json!({"name": COLD.model, "strategy": "ordered", "targets": ["bench-model"]});
            admin.call("POST", "/apply", &json!({"routes": [route]})).await?;
            end_users::create_template(&mut admin, "week").await?;
        }
        let mut request = workload.request(&key);
        // The first round warms up.
        for (first, control) in [(0, "--zero"), (n_requests, "--dump")] {
            for user in first..first + n_requests {
                if is_cold {
                    request = end_users::numbered(&key, user);
                }
                ensure!(connection.exchange(&request).await? == 200, "a request failed");
            }
            let done = Command::new("callgrind_control")
                .arg(control)
                .arg(node.target.process.id().to_string())
                .output()?;
            ensure!(done.status.success(), "callgrind_control {control} failed");
        }
        let profile = fs::read_to_string(format!("{}.{dump}", profiles.display()))?;
        let total = profile.lines().find_map(|line| line.strip_prefix("totals: ")).context("no totals")?;
        counts.insert(workload.name.to_owned(), total.trim().parse::<u64>()? / u64::from(n_requests));
    }
    if !committed.exists() {
        fs::write(committed, serde_json::to_string_pretty(&counts)? + "\n")?;
        bail!("there were no counts to compare with: commit the new {}", committed.display());
    }
    let allowed: Counts = serde_json::from_slice(&fs::read(committed)?)?;
    for (name, count) in &counts {
        println!("instructions: {name}: {count}, committed {}", allowed.get(name).unwrap_or(&0));
    }
    let changed = out_of_range(&counts, &allowed);
    ensure!(
        changed.is_empty(),
        "over {GROWTH_PERCENT_MAX} % more instructions, or under half: {changed:?}; see {}.*",
        profiles.display()
    );
    Ok(())
}

/// A count under half of the committed one measures something else, or leaves the guard too much slack.
fn out_of_range<'a>(counts: &'a Counts, committed: &Counts) -> Vec<&'a str> {
    let range = |name| committed.get(name).map(|count| count / 2..=count + count * GROWTH_PERCENT_MAX / 100);
    counts
        .iter()
        .filter(|(name, count)| range(*name).is_none_or(|it| !it.contains(*count)))
        .map(|(name, _)| name.as_str())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_than_five_percent_under_half_or_an_unknown_workload_fails() {
        let counts =
            |all: &[(&str, u64)]| all.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect();
        let found = counts(&[("at limit", 1_050), ("over", 1_051), ("new", 1), ("under", 499)]);
        let committed = counts(&[("at limit", 1_000), ("over", 1_000), ("under", 1_000)]);
        assert_eq!(out_of_range(&found, &committed), ["new", "over", "under"]);
    }
}
