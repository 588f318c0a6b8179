//! Lets `jsonwebtoken` verify signatures with `ring`, which TLS already uses.

use jsonwebtoken::crypto::{CryptoProvider, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::signature::{Error, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind};
use ring::signature::{
    self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm,
};

static RSA: [(Algorithm, &RsaParameters); 6] = [
    (Algorithm::RS256, &signature::RSA_PKCS1_2048_8192_SHA256),
    (Algorithm::RS384, &signature::RSA_PKCS1_2048_8192_SHA384),
    (Algorithm::RS512, &signature::RSA_PKCS1_2048_8192_SHA512),
    (Algorithm::PS256, &signature::RSA_PSS_2048_8192_SHA256),
    (Algorithm::PS384, &signature::RSA_PSS_2048_8192_SHA384),
    (Algorithm::PS512, &signature::RSA_PSS_2048_8192_SHA512),
];
static CURVES: [(Algorithm, &dyn VerificationAlgorithm); 3] = [
    (Algorithm::ES256, &signature::ECDSA_P256_SHA256_FIXED),
    (Algorithm::ES384, &signature::ECDSA_P384_SHA384_FIXED),
    (Algorithm::EdDSA, &signature::ED25519),
];

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::InvalidAlgorithm.into()),
    verifier_factory: |algorithm, key| Ok(Box::new(PublicKey(*algorithm, key.clone()))),
    key_utils: KeyUtils::new_unimplemented(),
};

/// Installs the provider. Only the first call has an effect.
pub(crate) fn install() {
    let _ = PROVIDER.install_default();
}

/// Returns whether tokens may use an algorithm. None with a shared secret is accepted.
pub(crate) fn is_supported(algorithm: Algorithm) -> bool {
    RSA.iter().map(|it| it.0).chain(CURVES.iter().map(|it| it.0)).any(|known| known == algorithm)
}

struct PublicKey(Algorithm, DecodingKey);

impl JwtVerifier for PublicKey {
    fn algorithm(&self) -> Algorithm {
        self.0
    }
}

impl Verifier<Vec<u8>> for PublicKey {
    fn verify(&self, message: &[u8], signature: &Vec<u8>) -> Result<(), Error> {
        let verified = if let DecodingKeyKind::RsaModulusExponent { n, e } = self.1.kind() {
            // Some providers publish the modulus with a sign byte, which `ring` rejects.
            let key = RsaPublicKeyComponents { n: n.trim_prefix(&[0]), e };
            RSA.iter().find(|it| it.0 == self.0).map(|it| key.verify(it.1, message, signature))
        } else {
            let curve = CURVES.iter().find(|it| it.0 == self.0).zip(self.1.try_get_as_bytes().ok());
            curve.map(|(it, key)| UnparsedPublicKey::new(it.1, key).verify(message, signature))
        };
        verified.and_then(Result::ok).ok_or_else(Error::new)
    }
}
