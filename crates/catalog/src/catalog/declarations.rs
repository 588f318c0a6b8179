//! Reads what configuration files have declared. All of these methods are unstable.

use crate::Catalog;
use crate::tables::file_state::{Declaration, FileState};
use std::collections::BTreeMap;

impl Catalog {
    /// Returns the declarations of each object, oldest first. The object may no longer exist.
    #[doc(hidden)]
    #[must_use]
    pub fn declarations(&self) -> &BTreeMap<String, Vec<Declaration>> {
        &self.files.declarations
    }

    /// Returns the keyed digest of a field's value, or 0 before the cluster is founded.
    #[doc(hidden)]
    #[must_use]
    pub fn field_digest(&self, text: &str) -> u64 {
        let mac = self.foundation.as_ref().map(|it| it.pepper.mac(b"declared field", &[text.as_bytes()]));
        mac.map_or(0, |mac| u64::from_be_bytes(mac.as_chunks().0[0]))
    }

    /// Returns the tables that applying files fills.
    #[doc(hidden)]
    #[must_use]
    pub const fn file_state(&self) -> &FileState {
        &self.files
    }

    /// Completes a catalogue that was read from a snapshot.
    #[doc(hidden)]
    #[must_use]
    pub fn with_file_state(self, files: FileState) -> Self {
        Self { files, ..self }
    }
}
