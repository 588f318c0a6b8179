//! Empties the data directory of a removed node, so that it can join as a new node.

use quorate_domain::{Clock, LogTime, Span};
use quorate_membership::StorageId;
use std::fs::{self, DirEntry, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

const PREFIX: &str = "removed-";
/// The file by which the next start recognises a removed node.
const IDENTITY: &str = "identity";
/// The only part of a removed node's data that the cluster may lack.
const RECORDS: &str = "records";
/// The default retention of recorded bodies, which are part of the records.
const RETENTION: Span = Span::from_millis(7 * 24 * 60 * 60 * 1_000);
const EXPIRY_INTERVAL: Duration = Duration::from_secs(3_600);

/// Moves the content of `dir` into a subdirectory, and returns that. `dir` itself may be a mount point. The
/// files in `keep` stay.
///
/// The identity moves last, so the next start completes an interrupted move.
pub(super) fn set_aside(dir: &Path, storage: StorageId, keep: &[&Path]) -> io::Result<PathBuf> {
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
            shrink_earlier(&path)?;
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

/// Keeps an autoscaled pod from filling its volume: an earlier removal keeps only its records.
fn shrink_earlier(dir: &Path) -> io::Result<()> {
    let removed_at = dir.metadata()?.modified()?;
    for entry in
        entries(dir)?.iter().filter(|entry| ![IDENTITY, RECORDS].iter().any(|it| entry.file_name() == *it))
    {
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    File::open(dir)?.set_modified(removed_at)
}

/// Deletes what was set aside in `dir` once it is older than [`RETENTION`]. Runs until it is dropped.
pub(crate) async fn expire_periodically(dir: PathBuf, clock: Arc<dyn Clock>) {
    loop {
        let (dir, now) = (dir.clone(), clock.wall());
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || expire(&dir, now)).await {
            tracing::warn!(%error, "cannot delete the old data of a removed node");
        }
        tokio::time::sleep(EXPIRY_INTERVAL).await;
    }
}

fn expire(dir: &Path, now: LogTime) -> io::Result<()> {
    for entry in entries(dir)?.iter().filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX))
    {
        let metadata = entry.metadata()?;
        let removed_at = metadata.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        if metadata.is_dir() && now.since(LogTime::default().plus(Span::of(removed_at))) > RETENTION {
            fs::remove_dir_all(entry.path())?;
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
    fn the_latest_removal_keeps_everything_and_earlier_ones_their_records_until_they_expire() {
        let dir = tempfile::tempdir().unwrap();
        let secret = dir.path().join("secret");
        fs::write(&secret, "s").unwrap();
        let remove = |storage| {
            for name in ["raft", RECORDS] {
                fs::create_dir(dir.path().join(name)).unwrap();
            }
            fs::write(dir.path().join(IDENTITY), "i").unwrap();
            set_aside(dir.path(), StorageId::new(storage), &[&secret]).unwrap()
        };
        let count = |dir: &Path| entries(dir).unwrap().len();
        let first = remove(1);
        File::open(&first).unwrap().set_modified(UNIX_EPOCH).unwrap();
        let second = remove(2);
        expire(dir.path(), LogTime::default().plus(RETENTION)).unwrap();
        assert_eq!([dir.path(), &first, &second].map(count), [3, 2, 3]);
        assert!(first.join(RECORDS).is_dir());
        expire(dir.path(), LogTime::from_millis(RETENTION.millis() + 1)).unwrap();
        assert_eq!([dir.path(), &second].map(count), [2, 3]);
        expire(dir.path(), LogTime::from_millis(u64::MAX / 2)).unwrap();
        assert_eq!(count(dir.path()), 1);
        assert!(secret.exists());
    }
}
