//! How a node's costs grow with the size of requests, with keys, and with cores and nodes.

mod cluster_size;
mod many_keys;
mod request_size;

use crate::arguments::Plan;
use crate::goals::Goals;
use anyhow::Result;
use std::net::SocketAddr;
use std::path::Path;

pub(crate) async fn measure(
    plan: &Plan,
    binary: &Path,
    upstream: SocketAddr,
    goals: &mut Goals,
) -> Result<String> {
    request_size::measure(plan, binary, upstream, goals).await?;
    let keys = many_keys::measure(plan, binary, upstream, goals).await?;
    let clusters = cluster_size::measure(plan, binary, upstream).await?;
    Ok(format!("\n### Keys\n\n{keys}\n### Cores and nodes\n\n{clusters}"))
}
