//! Items for our other crates. They are unstable, and can change in any release.

pub use crate::record::{Erasure, Erasures, RunKey};
pub use crate::store::{RunningRequest, Turn};
