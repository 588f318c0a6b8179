//! Items for Quorate's other crates. They are unstable.

pub use crate::trust::{Trust, alpn_protocols};
