//! A marker file that keeps a node from restarting on a data directory that the cluster rejected.
//!
//! A directory rejected as a clone or as an old copy must stay rejected, although the leader may forget the
//! reason. The marker also protects a directory with committed entries that the other nodes have lost. Once
//! they have truncated their logs, the conflict would be undetectable and the node would adopt their history.

use anyhow::{Context, Result};
use quorate_consensus::{Refusal, RunError, StoreError};
use quorate_membership::Mismatch;
use serde::{Deserialize, Serialize};
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};
use std::path::Path;

const FILE: &str = "refused";
const DRAFT: &str = "refused.new";

/// The reason that a node must not start on a directory, as stored in the marker.
#[derive(Serialize, Deserialize)]
enum Why {
    Refused(Refusal),
    Overruled { committed: u64 },
}

impl Why {
    fn of(error: &RunError) -> Option<Self> {
        match error {
            RunError::Expelled(
                refusal @ Refusal::Card(
                    Mismatch::Cloned(_) | Mismatch::RolledBack(_) | Mismatch::LostEntries(_),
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

impl From<Why> for RunError {
    fn from(why: Why) -> Self {
        match why {
            Why::Refused(refusal) => Self::Expelled(refusal),
            Why::Overruled { committed } => Self::Overruled { committed },
        }
    }
}

/// Fails with the recorded error if the directory has a marker.
pub(crate) fn check(dir: &Path) -> Result<()> {
    let file = dir.join(FILE);
    let kept = match fs::read(&file) {
        Ok(kept) => kept,
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error).with_context(|| format!("cannot read {}", file.display())),
    };
    match serde_json::from_slice::<Why>(&kept) {
        Ok(why) => Err(RunError::from(why).into()),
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
pub(crate) fn note(dir: &Path, error: &anyhow::Error) {
    let Some(why) = error.downcast_ref().and_then(Why::of) else { return };
    if let Err(error) = keep(dir, &why) {
        tracing::warn!(%error, "cannot record that the cluster rejected this data directory");
    }
}

/// Writes the marker atomically, so that a power failure cannot leave part of it.
fn keep(dir: &Path, why: &Why) -> io::Result<()> {
    let draft = dir.join(DRAFT);
    let mut file = File::create(&draft)?;
    file.write_all(&serde_json::to_vec(why)?)?;
    file.sync_all()?;
    fs::rename(&draft, dir.join(FILE))
}

/// Removes the marker, on an operator's command.
pub(crate) fn forgive(dir: &Path) -> io::Result<()> {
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
    fn what_was_refused_as_a_copy_is_refused_until_it_is_forgiven() {
        let dir = tempfile::tempdir().unwrap();
        let ended = |refusal| anyhow::Error::from(RunError::Expelled(refusal)).context("raft failed");
        note(dir.path(), &ended(Refusal::Version { supported: 3 }));
        check(dir.path()).unwrap();
        let refusal = ended(Refusal::Card(Mismatch::Cloned(NodeId::new(3))));
        for refusal in [refusal, RunError::Overruled { committed: 48 }.into()] {
            note(dir.path(), &refusal);
            let again = check(dir.path()).unwrap_err();
            assert_eq!(crate::exit_code(&again), crate::exit_code(&refusal));
            forgive(dir.path()).unwrap();
        }
        forgive(dir.path()).unwrap();
        check(dir.path()).unwrap();
        fs::write(dir.path().join(FILE), "").unwrap();
        assert_eq!(crate::exit_code(&check(dir.path()).unwrap_err()), crate::ExitCode::Damaged);
    }
}
