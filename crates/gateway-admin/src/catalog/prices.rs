//! The endpoints and the schedule of the model catalogue (docs/prices.md).

pub(crate) mod edits;
pub(crate) mod schedule;
pub(crate) mod status;
