//! Decrypts the values that LiteLLM stores with its salt key.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use poly1305::Poly1305;
use poly1305::universal_hash::KeyInit;
use ring::{aead, hmac};
use salsa20::XSalsa20;
use salsa20::cipher::{KeyIvInit, StreamCipher};
use sha2::{Digest, Sha256};

const GCM_PREFIX: &str = "v2:gcm:";
const BOX_NONCE_BYTES: usize = 24;
const TAG_BYTES: usize = 16;
/// The input of NIST SP 800-108's derivation in LiteLLM's FIPS mode: the counter, the label, a zero and 256 bits.
const FIPS_DERIVATION: &[u8] = b"\0\0\0\x01litellm-at-rest:aes-256-gcm:\0\0\0\x01\0";

/// Returns whether a text has the form of an encrypted value. A long API key may have it too.
pub(super) fn looks_encrypted(text: &str) -> bool {
    text.starts_with(GCM_PREFIX) || decode(text).is_some_and(|it| it.len() >= BOX_NONCE_BYTES + TAG_BYTES)
}

/// Returns `None` unless the text was encrypted with this key.
pub(super) fn decrypt(text: &str, salt_key: &str) -> Option<String> {
    let key = Sha256::digest(salt_key);
    let plain = match text.strip_prefix(GCM_PREFIX) {
        Some(rest) => {
            let fips_key =
                hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, salt_key.as_bytes()), FIPS_DERIVATION);
            [key.as_slice(), fips_key.as_ref()].into_iter().find_map(|key| open_gcm(decode(rest)?, key))
        }
        None => open_secret_box(&decode(text)?, &key),
    };
    String::from_utf8(plain?).ok()
}

fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE.decode(text).or_else(|_| STANDARD.decode(text)).ok()
}

fn open_gcm(mut sealed: Vec<u8>, key: &[u8]) -> Option<Vec<u8>> {
    let (nonce, rest) = sealed.split_first_chunk_mut()?;
    let key = aead::LessSafeKey::new(aead::UnboundKey::new(&aead::AES_256_GCM, key).ok()?);
    Some(
        key.open_in_place(aead::Nonce::assume_unique_for_key(*nonce), aead::Aad::empty(), rest)
            .ok()?
            .to_vec(),
    )
}

/// Opens NaCl's secret box, in which the key of the tag is the start of the key stream.
fn open_secret_box(sealed: &[u8], key: &[u8]) -> Option<Vec<u8>> {
    let (nonce, rest) = sealed.split_at_checked(BOX_NONCE_BYTES)?;
    let (tag, encrypted) = rest.split_at_checked(TAG_BYTES)?;
    let mut stream = [&[0; poly1305::KEY_SIZE], encrypted].concat();
    XSalsa20::new_from_slices(key, nonce).ok()?.apply_keystream(&mut stream);
    let plain = stream.split_off(poly1305::KEY_SIZE);
    (Poly1305::new_from_slice(&stream).ok()?.compute_unpadded(encrypted).as_slice() == tag).then_some(plain)
}
