//! The accuracy of learned routing, on the published scores of a cheap and a strong model.

mod budget_cluster;
mod drift;
mod held_out;
mod paced_month;
mod split;

use crate::two_targets;
use anyhow::{Context, Result};
use flate2::read::GzDecoder;
use std::fs::File;
use std::path::Path;

/// Prints all tables, and then fails if a goal is missed.
pub(crate) fn measure(data: &Path) -> Result<()> {
    let read = |name: &str| {
        let path = data.join(format!("routing/{name}.jsonl.gz"));
        let lines = File::open(&path).and_then(|file| std::io::read_to_string(GzDecoder::new(file)));
        two_targets::parse(&lines.with_context(|| format!("cannot read {}", path.display()))?)
    };
    let (mmlu, gsm8k) = (read("mmlu")?, read("gsm8k")?);
    held_out::measure(&mmlu, &gsm8k).and(drift::measure(&mmlu)).and(paced_month::measure(&mmlu))
}
