//! Lets an operator confirm that a directory was moved, when no majority is left to record its start.
//! `replica/copied_data_dir_quarantine.rs` describes the states.

use super::error::RecoveryError;
use super::read_data_dir::{JOURNAL, RAFT, load_identity};
use crate::host::Host;
use crate::spend_watermark_journal::Journal;
use crate::store::{Database, LOG, META, StoredLog};
use quorate_membership::STARTS_PER_MOVE;
use std::path::Path;

/// Records the operator's assurance that `dir` is the latest copy of its node and that no other copy runs.
/// The start count jumps, so that no other copy can count as this node again (M2).
///
/// The node's grants still count as spent, because the directory may have been copied while the node ran.
///
/// # Errors
/// Fails if the directory holds no node, is in use or cannot be written.
pub fn confirm_moved(dir: &Path) -> Result<(), RecoveryError> {
    load_identity(dir)?;
    let disk = Host::machine().disk;
    let _locked = Database::open(&*disk, &dir.join(RAFT), StoredLog::PURPOSE, &[LOG, META])?;
    Journal::note_copied(&dir.join(JOURNAL))?;
    let (mut identity, _place) = load_identity(dir)?;
    identity.starts += STARTS_PER_MOVE;
    Ok(identity.store(&*disk, dir)?)
}
