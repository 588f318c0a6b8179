//! Keeps the prompt overheads that the node has learned in a file, so that a restart does not repeat their overruns.

use crate::atomic_file;
use anyhow::Result;
use quorate_gateway::Proxy;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

const FILE: &str = "prompt-overheads.json";
/// The most that is read. It holds about a hundred thousand overheads.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// Gives the proxy the saved overheads. A damaged file is ignored, because the node can learn them again.
pub(crate) fn restore(proxy: &Proxy, data_dir: &Path) {
    let path = data_dir.join(FILE);
    let read = || {
        let mut saved = Vec::new();
        File::open(&path)?.take(FILE_BYTES_MAX).read_to_end(&mut saved)?;
        proxy.restore_overheads(&saved).map_err(io::Error::other)
    };
    if let Err(error) = read()
        && error.kind() != ErrorKind::NotFound
    {
        tracing::warn!(%error, file = %path.display(), "ignoring the saved prompt overheads: they will be learned again");
    }
}

/// Saves the overheads whenever one rises, until `stop`.
pub(crate) async fn run(proxy: Arc<Proxy>, data_dir: PathBuf, stop: CancellationToken) -> Result<()> {
    loop {
        let overheads = tokio::select! {
            biased;
            overheads = proxy.next_overheads_to_save() => overheads,
            () = stop.cancelled() => return Ok(()),
        };
        let data_dir = data_dir.clone();
        if let Err(error) =
            tokio::task::spawn_blocking(move || atomic_file::replace(&data_dir, FILE, &overheads)).await?
        {
            tracing::warn!(%error, "cannot save the learned prompt overheads");
        }
    }
}
