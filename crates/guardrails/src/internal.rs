//! The items that only Quorate's other crates use. They are unstable: any release may change them.

pub use crate::memory::{Change, Memory};
