//! Creates an admin key for an operator who can write to a node's data directory.
//!
//! The operator's command leaves a new key and a reason in a file there. The running node stores the key in the cluster,
//! with an audit entry, and deletes the file. That gives no new power: the directory holds the cluster's
//! certificate authority.

use crate::mint_key;
use anyhow::{Context, Result, bail};
use quorate_consensus::Identity;
use quorate_domain::Secret;
use quorate_gateway::admin::Admin;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

const FILE: &str = "admin-key-request";
const COMMAND: &str = "quorate recover admin-key";
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(20);

/// Has the node that runs on `data_dir` create an admin key, and returns the key. `reason` is for the audit
/// log.
///
/// # Errors
/// The directory is not a member's or is not writable, or its node does not run or has no quorum.
pub async fn recover_admin_key(data_dir: &Path, reason: Option<&str>) -> Result<Secret<String>> {
    if Identity::load(data_dir)?.is_none_or(|identity| identity.place.is_none()) {
        bail!("{} is not the data directory of a cluster's member", data_dir.display());
    }
    let (key, file) = (mint_key()?, data_dir.join(FILE));
    let reason = reason.map_or(COMMAND.to_owned(), |reason| format!("{COMMAND}: {reason}"));
    let request = Secret::new(format!("{}\n{reason}", key.expose()));
    write_request(data_dir, &request).with_context(|| format!("cannot write {}", file.display()))?;
    let stored = async {
        while file.exists() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    if tokio::time::timeout(TIMEOUT, stored).await.is_err() && fs::remove_file(&file).is_ok() {
        bail!("no node has stored the key within {} s", TIMEOUT.as_secs());
    }
    Ok(key)
}

/// Writes the file atomically, for the directory's owner. The command may run as root.
fn write_request(data_dir: &Path, request: &Secret<String>) -> std::io::Result<()> {
    let draft = data_dir.join(format!("{FILE}.{}", &crate::random_secret()?.expose()[..16]));
    let mut opened = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&draft)?;
    let written = opened.write_all(request.expose().as_bytes()).and_then(|()| {
        if opened.metadata()?.uid() == 0 {
            fchown(&opened, Some(data_dir.metadata()?.uid()), None)?;
        }
        // A link fails if another command is waiting, whereas a rename would replace its key.
        fs::hard_link(&draft, data_dir.join(FILE))
    });
    fs::remove_file(draft).and(written)
}

/// Stores the keys that operators request, until it is dropped.
pub(crate) async fn serve_requests(data_dir: PathBuf, admin: Arc<Admin>) {
    let file = data_dir.join(FILE);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Ok(request) = fs::read_to_string(&file).map(Secret::new) else { continue };
        let (key, reason) = request.expose().split_once('\n').unwrap_or((request.expose(), COMMAND));
        let stored = admin
            .create_recovery_key(&Secret::new(key.to_owned()), reason)
            .await
            .map_err(anyhow::Error::from);
        match stored.and_then(|()| Ok(fs::remove_file(&file)?)) {
            Ok(()) => tracing::warn!("created an admin key, as requested through the data directory"),
            Err(error) => tracing::error!(%error, "cannot create the requested admin key"),
        }
    }
}
