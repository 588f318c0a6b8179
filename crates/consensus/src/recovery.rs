//! What is done with the data of a cluster while no node runs on it: files of the state ([`BackupFile`]), a new cluster from one
//! ([`restore`]), and how a cluster goes on that has lost its quorum for good ([`plan`], [`apply`], [`verify`]);
//! that a directory was [`moved`], and a certificate for one that was off too long ([`renew_certificate`]).
//!
//! `survey`, `words`, `told`, `beyond` and `rebirth` decide and are pure; `copy`, `backup`, `restore` and `deed` read and write files
//! (docs/adr/0026-backup-and-lineage.md).

mod backup_file;
mod choose_copy;
mod confirm_move;
mod entry_text;
mod error;
mod expired_certificate;
mod inspect_backup;
mod plan_and_apply;
mod plan_format;
mod plan_text;
mod read_data_dir;
mod recovery_entries;
mod restore_backup;
mod unlogged_spend;
mod verify_data_dir;

#[doc(hidden)]
pub use crate::deprecated_rust_aliases::{At, Wanted, moved};
pub use backup_file::{BackupFile, Contents};
pub use confirm_move::confirm_moved;
pub use error::RecoveryError;
pub use expired_certificate::renew_certificate;
pub use inspect_backup::inspect;
pub use plan_and_apply::{Applied, apply, plan};
pub use plan_format::{Charged, CopyRead, LeftBehind, LogPosition, Plan, Uncertain, Unknowable};
pub use restore_backup::{RestoreOptions, Restored, restore};
pub use verify_data_dir::{Verified, verify};

#[cfg(test)]
mod tests;
