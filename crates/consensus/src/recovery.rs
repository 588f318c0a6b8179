//! Backups, and operations on the data directories of stopped nodes (docs/adr/0026-backup-and-lineage.md).
//!
//! - [`BackupFile`] holds a copy of the state, and [`restore`] creates a new cluster from one.
//! - [`plan`], [`apply`] and [`verify`] continue a cluster that has lost its majority for good.
//! - [`confirm_moved`] lets a moved directory run without the other nodes' confirmation.
//! - [`renew_certificate`] replaces a certificate that expired while the node was off.
//!
//! The modules `choose_copy`, `unlogged_spend`, `recovery_entries`, `describe_log_entries` and `plan_text` do
//! no I/O.

mod backup_file;
mod choose_copy;
mod confirm_moved_data_dir;
mod describe_log_entries;
mod error;
mod inspect_backup;
mod plan_and_apply;
mod plan_format;
mod plan_text;
mod read_data_dir;
mod recovery_entries;
mod renew_expired_certificate;
mod restore_backup;
mod unlogged_spend;
mod verify_data_dir;

#[doc(hidden)]
pub use crate::deprecated_rust_aliases::{At, Wanted, moved};
pub use backup_file::{BackupFile, Contents};
pub use confirm_moved_data_dir::confirm_moved;
pub use error::RecoveryError;
pub use inspect_backup::inspect;
pub use plan_and_apply::{Applied, apply, plan};
pub use plan_format::{Charged, CopyRead, LeftBehind, LogPosition, Plan, Uncertain, Unknowable};
pub use renew_expired_certificate::{has_certificate_expired, renew_certificate};
pub use restore_backup::{RestoreOptions, Restored, restore};
pub use verify_data_dir::{Verified, verify};

#[cfg(test)]
mod tests;
