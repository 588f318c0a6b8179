//! The cryptography behind every TLS connection.

use rustls::crypto::CryptoProvider;

/// Returns the provider that is built on *ring*.
#[must_use]
#[expect(
    deprecated,
    reason = "it lacks post-quantum key exchange, but aws-lc is a second C library to build"
)]
pub fn crypto_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Makes [`crypto_provider`] the default of the process, which reqwest and lettre use. An earlier default stays.
pub fn install_crypto_provider() {
    let _ = crypto_provider().install_default();
}
