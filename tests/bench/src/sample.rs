//! One closed-loop measurement of one target, with its CPU cost.

use crate::load::{self, Found};
use crate::process;
use crate::target::Target;
use crate::workloads::Workload;
use anyhow::Result;
use std::time::Duration;

/// One target with one body in one round.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sample {
    pub(crate) round: usize,
    pub(crate) workload: &'static str,
    pub(crate) target: &'static str,
    pub(crate) found: Found,
    /// CPU seconds of the target's processes per 1,000 answers.
    pub(crate) cpu: f64,
}

/// Runs a closed loop. Also returns the CPU seconds per 1,000 responses.
pub(crate) async fn sample(
    target: &Target,
    workload: &Workload,
    connections: usize,
    slice: Duration,
) -> Result<(Found, f64)> {
    let bytes = workload.request(&target.key);
    let before = process::cpu_seconds(target.process.id());
    let found = load::run(target, &bytes, connections, slice).await?;
    let used = process::cpu_seconds(target.process.id()) - before;
    #[expect(clippy::cast_precision_loss, reason = "nobody counts to 2^53 answers")]
    let thousands = found.answers.max(1) as f64 / 1_000.0;
    Ok((found, used / thousands))
}
