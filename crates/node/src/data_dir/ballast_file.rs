//! A ballast file that reserves disk space, and is deleted if the disk is full at a start.
//!
//! The node can then start, and an operator can see why it stopped (`docs/adr/0027-machine-faults.md`).

use quorate_consensus::StoreError;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use std::fs::File;
use std::io;
use std::path::Path;

const NAME: &str = "reserve";
/// The ballast takes at most the file system's size divided by this.
const PART_MAX: u64 = 32;

/// The action to take on the ballast file at a start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Keep,
    Make,
    GiveUp,
    /// The disk has too little free space to start.
    Refuse,
}

/// Creates the ballast file if there is enough free space, or deletes it if the disk is full.
///
/// # Errors
/// The disk has too little free space to start.
pub(crate) fn keep(data_dir: &Path, wanted: u64) -> Result<(), StoreError> {
    if wanted == 0 {
        return Ok(());
    }
    let path = data_dir.join(NAME);
    let failed = |error: &io::Error| StoreError::Io { dir: data_dir.to_owned(), cause: error.to_string() };
    let found = statvfs(data_dir).map_err(|error| failed(&error.into()))?;
    let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
    let wanted = wanted.min(bytes(found.f_blocks) / PART_MAX);
    let held = path.metadata().map_or(0, |file| file.len());
    match step(bytes(found.f_bavail), held, wanted) {
        Step::Keep => Ok(()),
        Step::Make => {
            if let Err(error) = make(&path, wanted) {
                tracing::warn!(%error, wanted, "cannot reserve disk space (disk.reserve_bytes)");
            }
            Ok(())
        }
        Step::GiveUp => {
            std::fs::remove_file(&path).map_err(|error| failed(&error))?;
            tracing::error!(
                held,
                "the disk is full: released the reserved space (disk.reserve_bytes); free some space"
            );
            Ok(())
        }
        Step::Refuse => Err(StoreError::DiskFull { dir: data_dir.to_owned() }),
    }
}

/// Chooses the action from the free bytes and the ballast's current and desired size. A start needs half of
/// the desired size.
const fn step(left: u64, held: u64, wanted: u64) -> Step {
    let needed = wanted / 2;
    if left < needed {
        return if held > 0 && left + held >= needed { Step::GiveUp } else { Step::Refuse };
    }
    // Creating the ballast must not make the disk look full at the next start.
    if held < wanted && left + held >= wanted + wanted { Step::Make } else { Step::Keep }
}

fn make(path: &Path, wanted: u64) -> io::Result<()> {
    let file = File::create(path)?;
    fallocate(&file, FallocateFlags::empty(), 0, wanted)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reserve_is_made_while_there_is_room_and_given_up_when_there_is_none() {
        let step_at = |left, held| step(left, held, 64);
        assert_eq!(step_at(1_000, 0), Step::Make);
        assert_eq!(step_at(1_000, 64), Step::Keep);
        assert_eq!(step_at(100, 0), Step::Keep, "too little to put any of it aside");
        assert_eq!(step_at(31, 64), Step::GiveUp);
        assert_eq!(step_at(31, 0), Step::Refuse);
        assert_eq!(step_at(0, 20), Step::Refuse, "a remainder that helps nobody");
    }

    #[test]
    fn what_is_kept_in_reserve_takes_room() {
        let dir = tempfile::tempdir().unwrap();
        keep(dir.path(), 1 << 20).unwrap();
        assert_eq!(dir.path().join(NAME).metadata().unwrap().len(), 1 << 20);
        keep(dir.path(), 1 << 20).unwrap();
    }
}
