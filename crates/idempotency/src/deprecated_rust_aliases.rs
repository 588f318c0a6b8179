//! Earlier public names, kept so that dependent code still compiles.

use crate::{Digest, Lookup, RecordId, Records};
use quorate_domain::SessionId;

#[doc(hidden)]
pub use crate::IndexMismatch as Broken;
#[doc(hidden)]
pub use crate::Lookup as Found;
#[doc(hidden)]
pub use crate::RecordId as Name;
#[doc(hidden)]
pub use crate::StoredResponse as Answer;

impl Records {
    /// Forwards to [`Records::lookup`].
    #[deprecated(note = "renamed to `lookup`")]
    #[must_use]
    pub fn look(
        &self,
        name: &RecordId,
        fingerprint: &Digest,
        is_live: &dyn Fn(SessionId) -> bool,
    ) -> Lookup<'_> {
        self.lookup(name, fingerprint, is_live)
    }
}
