//! Summarises a backup file.

use super::backup_file::{Backup, Contents};
use super::plan_text;
use crate::store_error::StoreError;
use std::path::Path;

/// Reads a backup file, verifies its checksum and summarises its content.
///
/// # Errors
/// Fails if the file is unreadable, damaged or not a backup that this binary can read.
pub fn inspect(path: &Path) -> Result<Contents, StoreError> {
    let Backup { head, state, size, sha256, .. } = Backup::read(path)?;
    let (catalog, ledger, members) = (state.catalog.read(), state.ledger.read(), state.membership.read());
    Ok(Contents {
        cluster: plan_text::hex(head.cluster.get()),
        lineage: head.lineage,
        term: head.term,
        index: head.index,
        log_time_ms: head.at,
        log_time: plan_text::time(head.at),
        revision: head.revision,
        level: head.level,
        release: head.release,
        keys: catalog.keys().len(),
        budgets: ledger.unpacked_budgets().count() + ledger.packed_budgets().count(),
        nodes: members.iter().count(),
        sessions: ledger.sessions().count(),
        providers: catalog.providers().len(),
        routes: catalog.routes().len(),
        history: state.log_digest().map_or_else(String::new, |at| at.hex()),
        size,
        sha256: sha256.iter().map(|byte| format!("{byte:02x}")).collect(),
    })
}
