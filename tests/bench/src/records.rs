//! What request records cost: CPU per request, bytes on the disk, and the time of a report.

mod per_request;
pub(crate) mod reports;

use crate::arguments::Plan;
use anyhow::Result;
use std::net::SocketAddr;
use std::path::Path;

/// Measures, and returns the section of the page.
pub(crate) async fn measure(plan: &Plan, binary: &Path, upstream: SocketAddr) -> Result<String> {
    let per_request = per_request::measure(plan, binary, upstream).await?;
    Ok(format!("\n### Request records\n\n{per_request}\n{}", reports::measure().await?))
}
