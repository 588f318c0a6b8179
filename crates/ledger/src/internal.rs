//! Items for Quorate's other crates. They are unstable, and may change in any release.

pub use crate::session_tables::SessionTables;
