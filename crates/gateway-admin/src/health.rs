//! The health probes and their checks.

pub(crate) mod checks;
pub(crate) mod probes;
