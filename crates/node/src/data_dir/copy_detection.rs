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
//! | Rebooted | The record differs, but not in the creation time | Waits for the revocation bound, then starts |
//! | Copied or moved | The creation time differs | Waits likewise, then checks with its peers before it votes |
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
pub(crate) fn journal(dir: &Path) -> PathBuf {
    dir.join(JOURNAL)
}

/// The recorded and the current location of a data directory.
///
/// The file `home` holds its own identity in the file system, which a copy of the file cannot match.
#[derive(Debug)]
pub(crate) struct Home {
    file: PathBuf,
    before: String,
    here: String,
}

impl Home {
    /// Reads the recorded location and determines the current one. Creates the file if it is missing.
    pub(crate) fn look(dir: &Path) -> Result<Self> {
        let file = dir.join(FILE);
        let looked = || -> std::io::Result<_> {
            let place = match fs::metadata(&file) {
                Err(error) if error.kind() == ErrorKind::NotFound => File::create(&file)?.metadata()?,
                known => known?,
            };
            Ok((fs::read(&file)?, place))
        };
        let (before, place) = looked().with_context(|| format!("cannot read {}", file.display()))?;
        // Some sandboxes have no boot id. The file's identity must then suffice.
        let start = fs::read_to_string(BOOT_ID).unwrap_or_default();
        let birth = place.created().ok().and_then(|birth| birth.duration_since(SystemTime::UNIX_EPOCH).ok());
        let birth = birth.map_or_else(|| UNKNOWN.to_owned(), |birth| birth.as_nanos().to_string());
        let here = format!("{} {} {} {birth}\n", start.trim(), place.dev(), place.ino());
        Ok(Self { file, before: String::from_utf8_lossy(&before).into_owned(), here })
    }

    /// Returns [`Home::is_elsewhere`] for a directory, without changing the directory.
    pub(crate) fn was_copied(dir: &Path) -> bool {
        dir.join(FILE).exists() && Self::look(dir).is_ok_and(|home| home.is_elsewhere())
    }

    /// Returns whether the directory was copied or moved, that is, whether the file's creation time differs
    /// from the recorded one.
    ///
    /// A missing or incomplete record counts as no evidence of a copy.
    pub(crate) fn is_elsewhere(&self) -> bool {
        let birth = |told: &str| {
            let birth = told.strip_suffix('\n')?.split(' ').nth(3)?.to_owned();
            (birth != UNKNOWN).then_some(birth)
        };
        let (before, here) = (birth(&self.before), birth(&self.here));
        before.is_some() && here.is_some() && before != here
    }

    /// Waits until a node on another copy of the directory would have lost its lease. Returns at once if the
    /// location is unchanged.
    pub(crate) async fn wait(&self, bound: RevocationBound) {
        if self.before == self.here {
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
    pub(crate) fn settle(&self) -> Result<()> {
        if self.before == self.here {
            return Ok(());
        }
        // Overwrite the file in place, because a new file would have another identity.
        let written = File::create(&self.file).and_then(|mut file| {
            file.write_all(self.here.as_bytes())?;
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
    async fn a_directory_is_waited_for_until_it_has_settled_and_a_copy_of_it_is_known_as_one() {
        let (old, new) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let seen = async |dir: &Path| {
            let (home, begun) = (Home::look(dir).unwrap(), Instant::now());
            home.wait(RevocationBound::DEFAULT).await;
            (home.is_elsewhere(), begun.elapsed() > Duration::from_secs(2))
        };
        let settle = |dir: &Path| Home::look(dir).unwrap().settle().unwrap();
        assert_eq!(seen(old.path()).await, (false, true), "nobody has told where it was");
        settle(old.path());
        assert_eq!(seen(old.path()).await, (false, false), "it is where it was");
        assert!(!Home::was_copied(old.path()) && !Home::was_copied(new.path()));
        fs::copy(old.path().join(FILE), new.path().join(FILE)).unwrap();
        assert_eq!(seen(new.path()).await, (true, true), "it is a copy");
        assert!(Home::was_copied(new.path()));
        assert_eq!(seen(new.path()).await, (true, true), "and stays one until it has settled");
        settle(new.path());
        assert_eq!(seen(new.path()).await, (false, false));
    }

    #[test]
    fn a_machine_that_was_started_anew_has_the_same_files() {
        let dir = tempfile::tempdir().unwrap();
        let home = Home::look(dir.path()).unwrap();
        let birth = home.here.rsplit(' ').next().unwrap().to_owned();
        let told = |before: String| Home { before, ..Home::look(dir.path()).unwrap() }.is_elsewhere();
        assert!(!told(format!("another-start 9 17 {birth}")));
        assert!(told(format!("another-start 9 17 1{birth}")));
        assert!(!told(format!("another-start 9 17 {UNKNOWN}\n")), "the file system did not keep it then");
        assert!(!told("another-start 9 17 1".to_owned()), "it was not written to the end");
    }
}
