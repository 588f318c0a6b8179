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
const DISK_SIZE_DIVISOR: u64 = 32;

/// The action to take on the ballast file at a start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Keep,
    Create,
    Release,
    /// The disk has too little free space to start.
    Fail,
}

/// Creates the ballast file if there is enough free space, or deletes it if the disk is full.
///
/// # Errors
/// The disk has too little free space to start.
pub(crate) fn maintain(data_dir: &Path, wanted: u64) -> Result<(), StoreError> {
    if wanted == 0 {
        return Ok(());
    }
    let path = data_dir.join(NAME);
    let failed = |error: &io::Error| StoreError::Io { dir: data_dir.to_owned(), cause: error.to_string() };
    let file_system = statvfs(data_dir).map_err(|error| failed(&error.into()))?;
    let bytes = |blocks: u64| blocks.saturating_mul(file_system.f_frsize);
    let wanted = wanted.min(bytes(file_system.f_blocks) / DISK_SIZE_DIVISOR);
    let held = path.metadata().map_or(0, |file| file.len());
    match choose_action(bytes(file_system.f_bavail), held, wanted) {
        Action::Keep => Ok(()),
        Action::Create => {
            if let Err(error) = create(&path, wanted) {
                tracing::warn!(%error, wanted, "cannot reserve disk space (disk.reserve_bytes)");
            }
            Ok(())
        }
        Action::Release => {
            std::fs::remove_file(&path).map_err(|error| failed(&error))?;
            tracing::error!(
                held,
                "the disk is full: released the reserved space (disk.reserve_bytes); free some space"
            );
            Ok(())
        }
        Action::Fail => Err(StoreError::DiskFull { dir: data_dir.to_owned() }),
    }
}

/// Chooses the action from the free bytes and the ballast's current and desired size. A start needs half of
/// the desired size.
const fn choose_action(free: u64, held: u64, wanted: u64) -> Action {
    let needed = wanted / 2;
    if free < needed {
        return if held > 0 && free + held >= needed { Action::Release } else { Action::Fail };
    }
    // Creating the ballast must not make the disk look full at the next start.
    if held < wanted && free + held >= wanted + wanted { Action::Create } else { Action::Keep }
}

fn create(path: &Path, wanted: u64) -> io::Result<()> {
    let file = File::create(path)?;
    fallocate(&file, FallocateFlags::empty(), 0, wanted)?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ballast_is_created_while_space_is_free_and_released_when_the_disk_is_full() {
        let action_at = |free, held| choose_action(free, held, 64);
        assert_eq!(action_at(1_000, 0), Action::Create);
        assert_eq!(action_at(1_000, 64), Action::Keep);
        assert_eq!(action_at(100, 0), Action::Keep, "too little free space to reserve any");
        assert_eq!(action_at(31, 64), Action::Release);
        assert_eq!(action_at(31, 0), Action::Fail);
        assert_eq!(action_at(0, 20), Action::Fail, "releasing it would not free enough");
    }

    #[test]
    fn the_ballast_file_has_the_configured_size() {
        let dir = tempfile::tempdir().unwrap();
        maintain(dir.path(), 1 << 20).unwrap();
        assert_eq!(dir.path().join(NAME).metadata().unwrap().len(), 1 << 20);
        maintain(dir.path(), 1 << 20).unwrap();
    }
}
