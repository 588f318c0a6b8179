//! A marker file that keeps a node from restarting on a data directory that the cluster rejected.
//!
//! A directory rejected as a clone or as an old copy must stay rejected, although the leader may forget the
//! reason. The marker also protects a directory with committed entries that the other nodes have lost. Once
//! they have truncated their logs, the conflict would be undetectable and the node would adopt their history.

use anyhow::{Context, Result};
use quorate_consensus::{Refusal, RunError, StoreError};
use quorate_membership::IdentityMismatch;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

const FILE: &str = "refused";
const TEMPORARY_FILE: &str = "refused.new";

/// The reason that a node must not start on a directory, as stored in the marker.
#[derive(Serialize, Deserialize)]
enum RejectionReason {
    Refused(Refusal),
    Overruled { committed: u64 },
}

impl RejectionReason {
    fn of(error: &RunError) -> Option<Self> {
        match error {
            RunError::Expelled(
                refusal @ Refusal::Card(
                    IdentityMismatch::Cloned(_)
                    | IdentityMismatch::RolledBack(_)
                    | IdentityMismatch::LostEntries(_),
                ),
            ) => Some(Self::Refused(refusal.clone())),
            RunError::Overruled { committed } => Some(Self::Overruled { committed: *committed }),
            RunError::Expelled(_)
            | RunError::Misnamed(_)
            | RunError::Storage(_)
            | RunError::Raft(_)
            | RunError::Diverged { .. } => None,
        }
    }
}

impl From<RejectionReason> for RunError {
    fn from(reason: RejectionReason) -> Self {
        match reason {
            RejectionReason::Refused(refusal) => Self::Expelled(refusal),
            RejectionReason::Overruled { committed } => Self::Overruled { committed },
        }
    }
}

/// Fails with the recorded error if the directory has a marker.
pub(crate) fn check(dir: &Path) -> Result<()> {
    let file = dir.join(FILE);
    let bytes = match fs::read(&file) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", file.display())),
    };
    match serde_json::from_slice::<RejectionReason>(&bytes) {
        Ok(reason) => Err(RunError::from(reason).into()),
        Err(error) => {
            let cause = format!(
                "the file `{FILE}`, which records why the cluster rejected this directory, is invalid: \
                 {error}"
            );
            Err(StoreError::Corrupt { dir: dir.to_owned(), cause }.into())
        }
    }
}

/// Writes the marker if `error` means that the directory can never be used again as it is.
pub(crate) fn record(dir: &Path, error: &anyhow::Error) {
    let Some(reason) = error.downcast_ref().and_then(RejectionReason::of) else { return };
    if let Err(error) = write_marker(dir, &reason) {
        tracing::warn!(%error, "cannot record that the cluster rejected this data directory");
    }
}

/// Writes the marker atomically, so that a power failure cannot leave part of it.
fn write_marker(dir: &Path, reason: &RejectionReason) -> io::Result<()> {
    let temporary = dir.join(TEMPORARY_FILE);
    let mut file = File::create(&temporary)?;
    file.write_all(&serde_json::to_vec(reason)?)?;
    file.sync_all()?;
    fs::rename(&temporary, dir.join(FILE))
}

/// Removes the marker, on an operator's command.
pub(crate) fn remove_marker(dir: &Path) -> io::Result<()> {
    match fs::remove_file(dir.join(FILE)) {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::NodeId;

    #[test]
    fn a_rejected_copy_stays_rejected_until_its_marker_is_removed() {
        let dir = tempfile::tempdir().unwrap();
        let ended = |refusal| anyhow::Error::from(RunError::Expelled(refusal)).context("raft failed");
        record(dir.path(), &ended(Refusal::Version { supported: 3 }));
        check(dir.path()).unwrap();
        let refusal = ended(Refusal::Card(IdentityMismatch::Cloned(NodeId::new(3))));
        for refusal in [refusal, RunError::Overruled { committed: 48 }.into()] {
            record(dir.path(), &refusal);
            let again = check(dir.path()).unwrap_err();
            assert_eq!(crate::exit_code(&again), crate::exit_code(&refusal));
            remove_marker(dir.path()).unwrap();
        }
        remove_marker(dir.path()).unwrap();
        check(dir.path()).unwrap();
        fs::write(dir.path().join(FILE), "").unwrap();
        assert_eq!(crate::exit_code(&check(dir.path()).unwrap_err()), crate::ExitCode::Damaged);
    }
}
