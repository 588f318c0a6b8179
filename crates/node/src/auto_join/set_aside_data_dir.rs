//! Empties the data directory of a removed node, so that it can join as a new node.

use quorate_domain::{LogTime, Span};
use quorate_membership::StorageId;
use std::fs::{self, DirEntry, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

const PREFIX: &str = "removed-";
/// The file by which the next start recognises a removed node.
const IDENTITY: &str = "identity";
/// The only part of a removed node's data that the cluster may lack.
const RECORDS: &str = "records";
/// The default retention of records.
const RECORDS_KEPT: Span = Span::from_millis(30 * 24 * 60 * 60 * 1_000);

/// Moves the content of `dir` into a subdirectory, and returns that. `dir` itself may be a mount point. The
/// files in `keep` stay.
///
/// The identity moves last, so the next start completes an interrupted move.
pub(super) fn set_aside(dir: &Path, storage: StorageId, keep: &[&Path], now: LogTime) -> io::Result<PathBuf> {
    let target = dir.join(format!("{PREFIX}{storage}"));
    fs::create_dir_all(&target)?;
    let keep: Vec<_> = keep.iter().filter_map(|file| file.canonicalize().ok()).collect();
    for entry in entries(&dir.canonicalize()?)? {
        let (name, path) = (entry.file_name(), entry.path());
        let stays = name == IDENTITY || name == "lost+found" || Some(&*name) == target.file_name();
        if stays || keep.iter().any(|file| file.starts_with(&path)) {
            continue;
        }
        if name.to_string_lossy().starts_with(PREFIX) && path.join(IDENTITY).exists() {
            shrink_earlier(&path, now)?;
        } else {
            fs::rename(path, target.join(name))?;
        }
    }
    File::open(&target)?.sync_all()?;
    File::open(dir)?.sync_all()?;
    fs::rename(dir.join(IDENTITY), target.join(IDENTITY))?;
    File::open(dir)?.sync_all()?;
    Ok(target)
}

/// Keeps an autoscaled pod from filling its volume: an earlier removal keeps only its records, and those only
/// for [`RECORDS_KEPT`].
fn shrink_earlier(dir: &Path, now: LogTime) -> io::Result<()> {
    let changed = dir.metadata()?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    if now.since(LogTime::default().plus(Span::of(changed))) > RECORDS_KEPT {
        return fs::remove_dir_all(dir);
    }
    for entry in
        entries(dir)?.iter().filter(|entry| ![IDENTITY, RECORDS].iter().any(|it| entry.file_name() == *it))
    {
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

fn entries(dir: &Path) -> io::Result<Vec<DirEntry>> {
    fs::read_dir(dir)?.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_removal_keeps_everything_and_earlier_ones_their_records_for_a_while() {
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("secret");
        fs::write(&secret, "s").unwrap();
        let remove = |storage, now| {
            for name in ["raft", RECORDS] {
                fs::create_dir(dir.path().join(name)).unwrap();
            }
            fs::write(dir.path().join(IDENTITY), "i").unwrap();
            set_aside(dir.path(), StorageId::new(storage), &[&secret], LogTime::from_millis(now)).unwrap()
        };
        let count = |dir: &Path| entries(dir).unwrap().len();
        let (first, second) = (remove(1, 0), remove(2, 0));
        assert_eq!([dir.path(), &first, &second].map(count), [3, 2, 3]);
        assert!(first.join(RECORDS).is_dir());
        let third = remove(3, u64::MAX / 2);
        assert_eq!([dir.path(), &third].map(count), [2, 3]);
        assert!(secret.exists());
    }
}
