//! What the cache and guardrails cost: CPU per request, scanning speed, and memory.

mod cache_memory;
pub(crate) mod conversation;
mod per_request;
mod scan_speed;

use crate::arguments::Plan;
use anyhow::Result;
use std::net::SocketAddr;
use std::path::Path;

/// Measures, and returns the section of the page.
pub(crate) async fn measure(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<String> {
    let scan_speed = scan_speed::measure()?;
    let per_request = per_request::measure(plan, binary, upstream).await?;
    let memory = cache_memory::measure(binary, upstream).await?;
    Ok(format!("\n### Cache and guardrails\n\n{per_request}\n{scan_speed}\n{memory}"))
}
