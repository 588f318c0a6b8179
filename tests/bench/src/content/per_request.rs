//! The CPU of a small request with a content feature, against the same request without it.

use crate::arguments::Plan;
use crate::statistics::median;
use crate::workloads::SMALL;
use crate::{pair, quorate};
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;

/// Two processes of one build differ by a few percent, so that comparison takes many pairs.
const BASELINE_PAIRS: usize = 16;

/// Returns a document that gives the measured route a cache.
pub(super) fn with_cache() -> Value {
    json!({ "routes": [{ "name": "bench", "targets": ["bench-model"], "cache": { "ttl_ms": 3_600_000 } }] })
}

pub(super) async fn measure(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<String> {
    let guardrails = json!({
        "guardrails": [
            { "name": "pii", "kind": "pii", "action": "mask" },
            { "name": "secrets", "kind": "secrets", "action": "block" },
        ],
        "routes": [{ "name": "bench", "targets": ["bench-model"], "guardrails": ["pii", "secrets"] }],
    });
    let mut cases = vec![
        ("a local hit, against a proxied request", binary, with_cache(), 1),
        ("`pii` and `secrets` on input and output, against none", binary, guardrails, 1),
    ];
    let baseline = plan.baseline.as_deref();
    cases.extend(
        baseline.map(|it| ("no cache or guardrail, against the baseline", it, Value::Null, BASELINE_PAIRS)),
    );
    let mut table = "| small request | CPU ratio | each pair |\n|---|---|---|\n".to_owned();
    for (name, reference, document, n_pairs) in cases {
        let mut ratios = Vec::new();
        for number in 0..n_pairs {
            ratios.push(ratio(plan, [reference, binary], &document, upstream, number % 2 == 1).await?);
        }
        let each: Vec<_> = ratios.iter().map(|ratio| format!("{ratio:.3}")).collect();
        writeln!(table, "| {name} | {:.3} | {} |", median(ratios), each.join(", "))?;
    }
    Ok(table)
}

/// Returns the CPU of a node with the document against a reference without it.
async fn ratio(
    plan: &Plan,
    [reference, binary]: [&Path; 2],
    document: &Value,
    upstream: SocketAddr,
    is_reversed: bool,
) -> Result<f64> {
    let folder = tempfile::tempdir()?;
    let reference =
        quorate::start_alone("reference", "", reference, &folder.path().join("a"), upstream).await?;
    let mut measured =
        quorate::start_alone("measured", "", binary, &folder.path().join("b"), upstream).await?;
    if !document.is_null() {
        measured.leader.call("POST", "/apply", document).await?;
    }
    let mut nodes = [&reference.target, &measured.target];
    nodes.rotate_left(is_reversed.into());
    let mut sums = pair::measure(plan, nodes, &SMALL.body()).await?;
    sums.rotate_left(is_reversed.into());
    if *document == with_cache() {
        let hits = measured.leader.metric("quorate_cache_requests_total{result=\"hit\"}").await?;
        ensure!(hits >= sums[1].requests, "only {hits} of {} requests were hits", sums[1].requests);
    }
    Ok(sums[1].cpu() / sums[0].cpu())
}
