//! The accuracy of the semantic cache, the built-in guardrails and learned routing (`make quality`).

mod dependency_sources;
mod false_findings;
mod findings;
mod generated_logs;
pub(crate) mod learned_routing;
mod personal_data;
mod semantic_cache;

use anyhow::Result;
use std::path::Path;

/// Prints the tables of docs/guardrails.md and docs/cache.md.
pub(crate) fn measure(data: &Path, vectors: &Path) -> Result<()> {
    println!("{}", personal_data::measure(&data.join("pii/texts.jsonl"))?);
    println!("{}", semantic_cache::measure(&data.join("banking77/train.csv"), vectors)?);
    false_findings::measure()
}
