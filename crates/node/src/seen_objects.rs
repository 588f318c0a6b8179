//! The file in which a node keeps digests of the objects that it has last read, to recognise edits.

use crate::atomic_file;
use anyhow::{Context, Result};
use quorate_domain::ClusterId;
use quorate_gateway::admin::internal::FileDigests;
use serde::{Deserialize, Serialize};
use std::path::Path;

const FILE: &str = "seen-objects.json";

#[derive(Serialize, Deserialize)]
struct Seen<T> {
    /// The digests depend on this cluster's pepper.
    cluster: ClusterId,
    objects: T,
}

/// Returns `None` if the file is missing, damaged or from another cluster.
pub(crate) fn read(data_dir: &Path, cluster: ClusterId) -> Option<FileDigests> {
    let seen: Seen<_> = serde_json::from_slice(&std::fs::read(data_dir.join(FILE)).ok()?).ok()?;
    (seen.cluster == cluster).then_some(seen.objects)
}

pub(crate) fn write(data_dir: &Path, cluster: ClusterId, objects: &FileDigests) -> Result<()> {
    atomic_file::replace(data_dir, FILE, &serde_json::to_vec(&Seen { cluster, objects })?)
        .with_context(|| format!("cannot write {}", data_dir.join(FILE).display()))
}
