//! Detects whether the data directory was copied or moved since a node last ran on it.
//!
//! If the directory is in the same place and the machine has not rebooted, its lock proves that no other
//! process runs on it. After a copy, a restore or a reboot, it may be a copy of a directory whose node is
//! merely paused. That node may admit requests until its lease ends, and may vote for as long as it lives.
//!
//! The file `home` records the machine's boot id, and its own device, inode and creation time. At a start, a
//! member's directory is in one of these states:
//!
//! | State | Detected by | The node |
//! |---|---|---|
//! | Unchanged | The whole record matches | Starts at once |
//! | Rebooted | The record differs, except for the creation time | Waits for the revocation bound |
//! | Copied or moved | The creation time differs | Also checks with its peers before it votes |
//! | Rejected | A [rejection marker](super::rejection_marker) exists | Exits with the recorded error |
//!
//! A copy stays a copy until the node takes part in the cluster, or an operator runs `quorate recover moved`.

use anyhow::{Context, Result};
use quorate_lease::RevocationBound;
use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

const FILE: &str = "home";
/// The id of the machine's current boot (`proc_sys_kernel(5)`).
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// The placeholder for the creation time on a file system that does not record it.
const UNKNOWN: &str = "-";

/// The journal records how much of its grants the node has spent.
const JOURNAL: &str = "journal";

/// Returns the path of the node's journal.
pub(crate) fn journal_path(dir: &Path) -> PathBuf {
    dir.join(JOURNAL)
}

/// The recorded and the current location of a data directory.
///
/// The file `home` holds its own identity in the file system, which a copy of the file cannot match.
#[derive(Debug)]
pub(crate) struct DirLocation {
    file: PathBuf,
    recorded: String,
    current: String,
}

impl DirLocation {
    /// Reads the recorded location and determines the current one. Creates the file if it is missing.
    pub(crate) fn read(dir: &Path) -> Result<Self> {
        let file = dir.join(FILE);
        let read_file = || -> std::io::Result<_> {
            let metadata = match fs::metadata(&file) {
                Err(error) if error.kind() == ErrorKind::NotFound => File::create(&file)?.metadata()?,
                result => result?,
            };
            Ok((fs::read(&file)?, metadata))
        };
        let (recorded, metadata) = read_file().with_context(|| format!("cannot read {}", file.display()))?;
        // Some sandboxes have no boot id. The file's identity must then suffice.
        let boot_id = fs::read_to_string(BOOT_ID).unwrap_or_default();
        let created =
            metadata.created().ok().and_then(|created| created.duration_since(SystemTime::UNIX_EPOCH).ok());
        let created = created.map_or_else(|| UNKNOWN.to_owned(), |created| created.as_nanos().to_string());
        let current = format!("{} {} {} {created}\n", boot_id.trim(), metadata.dev(), metadata.ino());
        Ok(Self { file, recorded: String::from_utf8_lossy(&recorded).into_owned(), current })
    }

    /// Returns [`DirLocation::is_copy`] for a directory, without changing the directory.
    pub(crate) fn was_copied(dir: &Path) -> bool {
        dir.join(FILE).exists() && Self::read(dir).is_ok_and(|location| location.is_copy())
    }

    /// Returns whether the directory was copied or moved, that is, whether the file's creation time differs
    /// from the recorded one.
    ///
    /// A missing or incomplete record counts as no evidence of a copy.
    pub(crate) fn is_copy(&self) -> bool {
        let created = |record_text: &str| {
            let created = record_text.strip_suffix('\n')?.split(' ').nth(3)?.to_owned();
            (created != UNKNOWN).then_some(created)
        };
        let (recorded, current) = (created(&self.recorded), created(&self.current));
        recorded.is_some() && current.is_some() && recorded != current
    }

    /// Waits until a node on another copy of the directory would have lost its lease. Returns at once if the
    /// location is unchanged.
    pub(crate) async fn wait_out_lease(&self, bound: RevocationBound) {
        if self.recorded == self.current {
            return;
        }
        // One per cent is added for clock drift.
        let wait = Duration::from(bound.span()) * 101 / 100;
        tracing::info!(
            ?wait,
            "the data directory was moved or the machine rebooted; waiting in case this is a copy whose \
             original is paused"
        );
        tokio::time::sleep(wait).await;
    }

    /// Records the current location as the directory's own.
    pub(crate) fn record(&self) -> Result<()> {
        if self.recorded == self.current {
            return Ok(());
        }
        // Overwrite the file in place, because a new file would have another identity.
        let written = File::create(&self.file).and_then(|mut file| {
            file.write_all(self.current.as_bytes())?;
            file.sync_all()
        });
        written.with_context(|| format!("cannot write {}", self.file.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::Instant;

    #[tokio::test(start_paused = true)]
    #[expect(clippy::disallowed_methods, reason = "the clock of the test's runtime")]
    async fn a_node_waits_until_the_location_is_recorded_and_a_copy_is_detected() {
        let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let observe = async |dir: &Path| {
            let (location, started) = (DirLocation::read(dir).unwrap(), Instant::now());
            location.wait_out_lease(RevocationBound::DEFAULT).await;
            (location.is_copy(), started.elapsed() > Duration::from_secs(2))
        };
        let record = |dir: &Path| DirLocation::read(dir).unwrap().record().unwrap();
        assert_eq!(observe(old.path()).await, (false, true), "no location is recorded yet");
        record(old.path());
        assert_eq!(observe(old.path()).await, (false, false), "the location is unchanged");
        assert!(!DirLocation::was_copied(old.path()) && !DirLocation::was_copied(new.path()));
        fs::copy(old.path().join(FILE), new.path().join(FILE)).unwrap();
        assert_eq!(observe(new.path()).await, (true, true), "it is a copy");
        assert!(DirLocation::was_copied(new.path()));
        assert_eq!(observe(new.path()).await, (true, true), "and stays one until its location is recorded");
        record(new.path());
        assert_eq!(observe(new.path()).await, (false, false));
    }

    #[test]
    fn a_reboot_is_not_mistaken_for_a_copy() {
        let dir = tempfile::tempdir().unwrap();
        let location = DirLocation::read(dir.path()).unwrap();
        let created = location.current.rsplit(' ').next().unwrap().to_owned();
        let is_copy =
            |recorded: String| DirLocation { recorded, ..DirLocation::read(dir.path()).unwrap() }.is_copy();
        assert!(!is_copy(format!("another-start 9 17 {created}")));
        assert!(is_copy(format!("another-start 9 17 1{created}")));
        assert!(
            !is_copy(format!("another-start 9 17 {UNKNOWN}\n")),
            "the file system recorded no creation time"
        );
        assert!(!is_copy("another-start 9 17 1".to_owned()), "the record is incomplete");
    }
}
