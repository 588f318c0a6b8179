//! Whether a data directory is where it was when a node last ran on it.
//!
//! Nobody runs on a directory that is: its lock would be taken. One that was copied or restored, or is on a machine that was started anew, may be the
//! copy of another, whose node stands still and does not know. That node may let requests in until its lease has ended, and vote for as long as it lives.

use anyhow::{Context, Result};
use quorate_lease::RevocationBound;
use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

const FILE: &str = "home";
/// Of this start of the machine (`proc_sys_kernel(5)`).
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
/// When a file was made, on a file system that does not keep it.
const UNKNOWN: &str = "-";

/// In it stands what the node has spent of what it held.
const JOURNAL: &str = "journal";

/// Where the node keeps its journal.
pub(crate) fn journal(dir: &Path) -> PathBuf {
    dir.join(JOURNAL)
}

/// Where a data directory is: known by a file in it that says which file it is itself, as no copy of it can.
#[derive(Debug)]
pub(crate) struct Home {
    file: PathBuf,
    before: String,
    here: String,
}

impl Home {
    /// Looks where the directory is, and where it was.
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
        // Without it, as in some sandboxes, the place has to do.
        let start = fs::read_to_string(BOOT_ID).unwrap_or_default();
        let birth = place.created().ok().and_then(|birth| birth.duration_since(SystemTime::UNIX_EPOCH).ok());
        let birth = birth.map_or_else(|| UNKNOWN.to_owned(), |birth| birth.as_nanos().to_string());
        let here = format!("{} {} {} {birth}\n", start.trim(), place.dev(), place.ino());
        Ok(Self { file, before: String::from_utf8_lossy(&before).into_owned(), here })
    }

    /// The same of a directory in which nothing is to be changed.
    pub(crate) fn was_copied(dir: &Path) -> bool {
        dir.join(FILE).exists() && Self::look(dir).is_ok_and(|home| home.is_elsewhere())
    }

    /// Whether the directory was copied or moved: its files were made at another time than those before. What was never told, or not to the end, tells nothing.
    pub(crate) fn is_elsewhere(&self) -> bool {
        let birth = |told: &str| {
            let birth = told.strip_suffix('\n')?.split(' ').nth(3)?.to_owned();
            (birth != UNKNOWN).then_some(birth)
        };
        let (before, here) = (birth(&self.before), birth(&self.here));
        before.is_some() && here.is_some() && before != here
    }

    /// Waits until no node can be serving from a copy of the directory, unless it is where it was.
    pub(crate) async fn wait(&self, bound: RevocationBound) {
        if self.before == self.here {
            return;
        }
        // With some to spare, for clocks that run wrong.
        let wait = Duration::from(bound.span()) * 101 / 100;
        tracing::info!(
            ?wait,
            "the data directory was moved or the machine rebooted; waiting in case this is a copy whose \
             original is paused"
        );
        tokio::time::sleep(wait).await;
    }

    /// From now on the directory is here.
    pub(crate) fn settle(&self) -> Result<()> {
        if self.before == self.here {
            return Ok(());
        }
        // In its place: another file would be another home.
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
