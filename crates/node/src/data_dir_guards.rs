//! Guards for the data directory against copies, a full disk and stalled writes.

pub(crate) mod ballast_file;
pub(crate) mod copy_detection;
pub(crate) mod rejection_marker;
pub(crate) mod write_watchdog;
