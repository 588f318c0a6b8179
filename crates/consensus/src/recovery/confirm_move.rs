//! A directory that was moved while nobody could be asked.

use super::error::RecoveryError;
use super::read_data_dir::{JOURNAL, RAFT, load_identity};
use crate::host::Host;
use crate::store::{Database, LOG, META, StoredLog};
use crate::watermark_journal::Journal;
use quorate_membership::MOVED;
use std::path::Path;

/// Notes that a directory was moved, that it is the latest there is of its node, and that nothing runs on another: none ever counts as this one again.
/// What its node held counts as spent all the same: it may have been copied while that ran.
///
/// # Errors
/// When it holds no node, is in use, or cannot be written.
pub fn confirm_moved(dir: &Path) -> Result<(), RecoveryError> {
    load_identity(dir)?;
    let disk = Host::machine().disk;
    let _held = Database::open(&*disk, &dir.join(RAFT), StoredLog::PURPOSE, &[LOG, META])?;
    Journal::note_copied(&dir.join(JOURNAL))?;
    let (mut identity, _place) = load_identity(dir)?;
    identity.starts += MOVED;
    Ok(identity.store(&*disk, dir)?)
}
