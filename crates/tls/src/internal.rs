//! Items for Quorate's other crates. They are unstable.

pub use crate::crypto::{crypto_provider, install_crypto_provider};
pub use crate::trust::{Trust, alpn_protocols};
