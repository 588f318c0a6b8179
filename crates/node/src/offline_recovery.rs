//! Snapshot and recovery commands that work on files and data directories while no node runs on them.
//!
//! Each error carries advice and an exit code for the command line.

use crate::data_dir_guards::copy_detection::DirLocation;
use crate::data_dir_guards::rejection_marker;
use crate::{ExitCode, SystemClock};
use quorate_consensus::StoreError;
use quorate_consensus::recovery::{
    self, Applied, Contents, Plan, RecoveryError, RestoreOptions, Restored, Verified,
};
use quorate_domain::{Clock, Name};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The failure of an offline command.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct OfflineError {
    /// The description of the problem.
    pub message: String,
    /// The operator's next step.
    pub next: &'static str,
    /// The command's exit code.
    pub exit: u8,
}

/// Verifies a snapshot file's checksum, and returns a summary of its contents.
///
/// # Errors
/// The file cannot be read, or is damaged (exit code 72).
pub fn inspect_snapshot(file: &Path) -> Result<Contents, OfflineError> {
    recovery::inspect(file).map_err(|error| snapshot_file_error(&error))
}

/// Creates the data directory of a new single-node cluster from a snapshot file.
///
/// # Errors
/// The file is damaged, or the directory is not empty.
pub fn restore_snapshot(
    file: &Path,
    data_dir: &Path,
    (name, peer_address): (Name, String),
) -> Result<Restored, OfflineError> {
    let clock: Arc<dyn Clock> = Arc::new(SystemClock::start());
    let restored = recovery::restore(file, data_dir, RestoreOptions { name, peer_address }, &clock);
    restored.map_err(|error| {
        if let RecoveryError::Store(error) = &error { snapshot_file_error(error) } else { error.into() }
    })
}

/// The commands that recover a cluster after a permanent loss of quorum.
#[derive(Debug)]
pub struct Recovery;

impl Recovery {
    /// Plans a recovery from the data directories of stopped nodes, without changing them.
    ///
    /// # Errors
    /// A directory cannot be used, or the directories still form a majority.
    pub fn plan(data_dirs: &[PathBuf]) -> Result<Plan, OfflineError> {
        Ok(recovery::plan(data_dirs, DirLocation::was_copied)?)
    }

    /// Writes a plan to a file, replacing any existing file atomically.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn write_plan(plan: &Plan, file: &Path) -> Result<(), OfflineError> {
        let text = serde_json::to_string_pretty(plan).unwrap_or_default() + "\n";
        let temporary = file.with_extension("tmp");
        let mut options = std::fs::OpenOptions::new();
        let written = options.write(true).create(true).truncate(true).mode(0o600).open(&temporary);
        let written = written.and_then(|mut opened| {
            opened.write_all(text.as_bytes())?;
            opened.sync_all()?;
            std::fs::rename(&temporary, file)
        });
        written.map_err(|error| OfflineError {
            message: format!("{} cannot be written: {error}", file.display()),
            next: "choose another file with --out",
            exit: EX_FAILED,
        })
    }

    /// Reads a plan from a file.
    ///
    /// # Errors
    /// The file cannot be read, or is not a plan.
    pub fn read_plan(file: &Path) -> Result<Plan, OfflineError> {
        let unusable = |cause: String| OfflineError {
            message: format!("{} is not a recovery plan: {cause}", file.display()),
            next: "create one with `quorate recover plan`",
            exit: EX_USAGE,
        };
        let text = quorate_input::text::read(file).map_err(|error| unusable(error.to_string()))?;
        serde_json::from_str(&text).map_err(|error| unusable(error.to_string()))
    }

    /// Applies a plan to the directory for which it was made, and removes the directory's rejection marker.
    ///
    /// # Errors
    /// It is another directory, or it has changed since the plan was made (exit code 8).
    pub fn apply(plan: &Plan, data_dir: &Path) -> Result<Applied, OfflineError> {
        let applied = recovery::apply(plan, data_dir)?;
        clear_rejection(data_dir)?;
        Ok(applied)
    }

    /// Records the operator's assurance that a moved directory is the latest copy, and that no node runs on
    /// another.
    ///
    /// The node then votes without checking with its peers. The grants that it held count as spent.
    ///
    /// # Errors
    /// The directory holds no node, is in use, or cannot be written.
    pub fn confirm_move(data_dir: &Path) -> Result<(), OfflineError> {
        recovery::moved(data_dir)?;
        DirLocation::read(data_dir)
            .and_then(|location| location.record())
            .map_err(|error| write_error(data_dir, &error))?;
        clear_rejection(data_dir)
    }

    /// Issues a new certificate to a stopped node, signed by the authority in its own directory. Returns the
    /// certificate's expiry time.
    ///
    /// # Errors
    /// The directory holds no node, is in use or cannot be written, or the authority has expired.
    pub fn renew_certificate(data_dir: &Path) -> Result<String, OfflineError> {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::start());
        Ok(recovery::renew_certificate(data_dir, &clock)?)
    }

    /// Returns the reason for which the cluster rejected a directory, if it did.
    #[must_use]
    pub fn rejection_reason(data_dir: &Path) -> Option<String> {
        rejection_marker::check(data_dir).err().map(|refusal| refusal.to_string())
    }

    /// Checks that a cluster can continue from a directory, without changing it.
    ///
    /// # Errors
    /// The directory is inconsistent, or the cluster rejected it.
    pub fn verify(data_dir: &Path) -> Result<Verified, OfflineError> {
        let verified = recovery::verify(data_dir)?;
        match Self::rejection_reason(data_dir) {
            None => Ok(verified),
            Some(refusal) => Err(OfflineError {
                message: format!(
                    "the node would not start, because the cluster rejected this data directory: {refusal}"
                ),
                next: "use another directory; if this is the latest one, run `quorate recover plan` on it and \
                     apply the plan",
                exit: EX_DAMAGED,
            }),
        }
    }
}

fn clear_rejection(data_dir: &Path) -> Result<(), OfflineError> {
    rejection_marker::remove_marker(data_dir).map_err(|error| write_error(data_dir, &error.into()))
}

fn write_error(data_dir: &Path, error: &anyhow::Error) -> OfflineError {
    OfflineError {
        message: format!("{} cannot be written: {error:#}", data_dir.display()),
        next: "run this command as the node's user",
        exit: EX_FAILED,
    }
}

const EX_FAILED: u8 = 1;
const EX_USAGE: u8 = 2;
const EX_NOT_FOUND: u8 = 3;
const EX_REFUSED: u8 = 7;
const EX_CONFLICT: u8 = 8;
const EX_SOFTWARE: u8 = ExitCode::Internal.number();
const EX_FULL: u8 = ExitCode::DiskFull.number();
const EX_DAMAGED: u8 = ExitCode::Damaged.number();
const EX_LEVEL: u8 = ExitCode::Level.number();

impl From<RecoveryError> for OfflineError {
    fn from(error: RecoveryError) -> Self {
        let (exit, next) = match &error {
            RecoveryError::Store(error) => store_exit_and_advice(error),
            RecoveryError::NotEmpty { .. } => {
                (EX_REFUSED, "use a directory that is empty or does not exist yet")
            }
            RecoveryError::NoNode { .. } => {
                (EX_NOT_FOUND, "use the data_dir of a node that belonged to the cluster")
            }
            RecoveryError::OtherCluster { .. } => (EX_REFUSED, "leave out the directories of other clusters"),
            RecoveryError::Twice { .. } => {
                (EX_REFUSED, "leave out the copy, and use the directory on which the node last ran")
            }
            RecoveryError::LeftBehind { .. } => {
                (EX_REFUSED, "leave that directory out, and join its node again with an empty one")
            }
            RecoveryError::Majority { .. } => (
                EX_REFUSED,
                "start these nodes, after `quorate recover moved` if they were copied here; then replace or remove those that are lost",
            ),
            RecoveryError::NoMember(_) => (EX_REFUSED, "leave that directory out: its node was removed"),
            RecoveryError::NotAsPlanned { .. } => {
                (EX_CONFLICT, "stop the node, make a new plan with `quorate recover plan`, and read it")
            }
            RecoveryError::Plan(_) => (EX_USAGE, "make a new plan with `quorate recover plan`"),
            RecoveryError::Unsound { .. } => (EX_DAMAGED, "use another directory, or a snapshot file"),
            RecoveryError::AuthorityEnded { .. } => (
                EX_REFUSED,
                "first set all machines' clocks back to before the expiry: \
                     docs/operations/certificates.md",
            ),
            RecoveryError::Random(_) => (EX_SOFTWARE, "repair the operating system's random source"),
            RecoveryError::Certificate(_) => (EX_SOFTWARE, "report this error with the command that you ran"),
        };
        Self { message: error.to_string(), next, exit }
    }
}

const fn store_exit_and_advice(error: &StoreError) -> (u8, &'static str) {
    match error {
        StoreError::Locked { .. } => {
            (EX_REFUSED, "stop the node that uses the directory, or wait for the running restore to finish")
        }
        StoreError::DiskFull { .. } => (EX_FULL, "free space on the disk, then retry"),
        StoreError::Foreign { .. } => (EX_DAMAGED, "use the data_dir of a node"),
        StoreError::Newer { .. } => (EX_LEVEL, "use the version of quorate that wrote it, or a later one"),
        StoreError::Corrupt { .. } => {
            (EX_DAMAGED, "use another directory of the cluster, or a snapshot file")
        }
        StoreError::Io { .. } | StoreError::Stopped { .. } => (EX_FAILED, "fix the reported system error"),
    }
}

/// Converts an error that concerns a snapshot file rather than a data directory.
fn snapshot_file_error(error: &StoreError) -> OfflineError {
    let (exit, next) = match error {
        StoreError::Foreign { .. } | StoreError::Corrupt { .. } => {
            (EX_DAMAGED, "use another snapshot file; this one cannot be trusted")
        }
        StoreError::Locked { .. }
        | StoreError::DiskFull { .. }
        | StoreError::Newer { .. }
        | StoreError::Io { .. }
        | StoreError::Stopped { .. } => store_exit_and_advice(error),
    };
    OfflineError { message: error.to_string(), next, exit }
}
