//! Encrypts stored credentials with keys that each node is given, and that are never replicated.
//!
//! A credential becomes `${encrypted:KEY_ID:DATA}`, where DATA is a nonce and an AES-256-GCM ciphertext in
//! base64. The nonce is an HMAC of the value, so writing the same value again changes nothing. This reveals
//! only which values are equal.

use crate::catalog::kind_rules::Rules;
use crate::{Catalog, Change, Credential, ProviderSpec, Reference};
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use quorate_domain::{Name, Secret};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;

/// A key that encrypts credentials.
#[derive(Clone, Debug)]
pub struct EncryptionKey {
    id: Name,
    cipher: LessSafeKey,
    nonces: hmac::Key,
}

/// A node's keys. The first is the one that a rotation changes to.
#[derive(Clone, Debug, Default)]
pub struct Keyring(pub Vec<EncryptionKey>);

/// An error of a [`Keyring`]. It never holds a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyringError {
    /// The text is not a key.
    #[error(
        "an encryption key is 32 random bytes in base64 or hex: `quorate secrets generate-key` prints one"
    )]
    Malformed,
    /// The keyring lacks the key of this id.
    #[error("credentials are encrypted with key {0}, which is not among this node's secrets.keys")]
    Missing(Name),
    /// The ciphertext was changed.
    #[error("an encrypted credential is damaged")]
    Damaged,
}

impl EncryptionKey {
    /// Reads a key as `openssl rand` prints it.
    ///
    /// # Errors
    /// The text is not 32 bytes in base64 or hex.
    pub fn parse(text: &str) -> Result<Self, KeyringError> {
        let text = text.trim_start_matches('\u{feff}').trim();
        let hex = || {
            (0..text.len()).step_by(2).map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok()).collect()
        };
        let forms = [
            hex(),
            BASE64_STANDARD.decode(text).ok(),
            BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok(),
        ];
        let bytes =
            forms.into_iter().flatten().find(|bytes| bytes.len() == 32).ok_or(KeyringError::Malformed)?;
        Ok(Self::derive(&bytes))
    }

    fn derive(bytes: &[u8]) -> Self {
        let derive =
            |purpose: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, bytes), purpose.as_bytes());
        let id: String =
            derive("quorate key id").as_ref()[..8].iter().map(|byte| format!("{byte:02x}")).collect();
        let cipher = UnboundKey::new(&AES_256_GCM, derive("quorate credentials").as_ref());
        Self {
            id: Name::parse(&id).expect("hex digits are a name"),
            cipher: LessSafeKey::new(cipher.expect("SHA-256 gives 32 bytes")),
            nonces: hmac::Key::new(hmac::HMAC_SHA256, derive("quorate nonces").as_ref()),
        }
    }

    /// Returns the key's public id.
    #[must_use]
    pub const fn id(&self) -> &Name {
        &self.id
    }

    /// Encrypts a value into URL-safe text, which opens only with the same `context`.
    #[must_use]
    pub fn seal(&self, context: &str, value: &[u8]) -> String {
        let digest = hmac::sign(
            &self.nonces,
            &[&(context.len() as u64).to_be_bytes(), context.as_bytes(), value].concat(),
        );
        BASE64_URL_SAFE_NO_PAD.encode(self.seal_bytes(&digest, context, value))
    }

    /// Reverses [`Self::seal`]. Returns `None` for another key, another context or a changed text.
    #[must_use]
    pub fn open(&self, context: &str, text: &str) -> Option<Vec<u8>> {
        self.open_bytes(context, BASE64_URL_SAFE_NO_PAD.decode(text).ok()?)
    }

    /// Encrypts a credential.
    #[must_use]
    pub fn encrypt(&self, value: &Secret<String>) -> Credential {
        let value = value.expose().as_bytes();
        let data = BASE64_STANDARD.encode(self.seal_bytes(&hmac::sign(&self.nonces, value), "", value));
        Credential::Reference(Reference::Encrypted { key: self.id.clone(), data })
    }

    fn decrypt(&self, data: &str) -> Option<Secret<String>> {
        String::from_utf8(self.open_bytes("", BASE64_STANDARD.decode(data).ok()?)?).ok().map(Secret::new)
    }

    fn seal_bytes(&self, digest: &hmac::Tag, context: &str, value: &[u8]) -> Vec<u8> {
        let (nonce, mut data) =
            (*digest.as_ref().first_chunk().expect("SHA-256 is longer than a nonce"), value.to_vec());
        let sealed = self.cipher.seal_in_place_append_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::from(context),
            &mut data,
        );
        sealed.expect("a value is far below the cipher's limit");
        [&nonce, &data[..]].concat()
    }

    fn open_bytes(&self, context: &str, mut data: Vec<u8>) -> Option<Vec<u8>> {
        let (nonce, sealed) = data.split_first_chunk_mut::<NONCE_LEN>()?;
        let value =
            self.cipher.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(context), sealed);
        Some(value.ok()?.to_vec())
    }
}

impl Catalog {
    /// Returns the key with which every node seals the state that it hands to clients, or `None` before the cluster
    /// is founded.
    #[must_use]
    pub fn sealing_key(&self) -> Option<EncryptionKey> {
        self.foundation.as_ref().map(|it| EncryptionKey::derive(&it.pepper.mac(b"sealed state", &[])))
    }
}

impl Keyring {
    /// Returns the ids of the keys, in their order.
    #[must_use]
    pub fn ids(&self) -> Vec<Name> {
        self.0.iter().map(|key| key.id.clone()).collect()
    }

    /// Returns the key of an id.
    ///
    /// # Errors
    /// The keyring lacks it.
    pub fn key(&self, id: &Name) -> Result<&EncryptionKey, KeyringError> {
        self.0.iter().find(|key| key.id == *id).ok_or_else(|| KeyringError::Missing(id.clone()))
    }

    /// Decrypts the parts of a [`Reference::Encrypted`].
    ///
    /// # Errors
    /// The key is missing, or the data is damaged.
    pub fn decrypt(&self, key: &Name, data: &str) -> Result<Secret<String>, KeyringError> {
        self.key(key)?.decrypt(data).ok_or(KeyringError::Damaged)
    }

    /// Encrypts the credentials in the changes, if the catalogue requires it. Call it before the changes
    /// reach the log.
    ///
    /// # Errors
    /// As for [`Keyring::encrypt`].
    pub fn encrypt_changes(&self, catalog: &Catalog, changes: &mut [Change]) -> Result<(), KeyringError> {
        let Some(key) = &catalog.access.encryption_key else { return Ok(()) };
        changes.iter_mut().try_for_each(|change| self.encrypt_change(change, key))
    }

    /// Encrypts the credentials of the object that a change writes.
    ///
    /// # Errors
    /// As for [`Keyring::encrypt`].
    pub fn encrypt_change(&self, change: &mut Change, with: &Name) -> Result<(), KeyringError> {
        self.encrypt_all(change.credentials_mut().into_iter(), with)
    }

    /// Encrypts a provider's stored values with one key, including those that another key has encrypted.
    /// Masks are left unchanged.
    ///
    /// # Errors
    /// A key is missing, or a value is damaged.
    pub fn encrypt(&self, provider: &mut ProviderSpec, with: &Name) -> Result<(), KeyringError> {
        self.encrypt_all(provider.credentials_mut(), with)
    }

    fn encrypt_all<'a>(
        &self,
        credentials: impl Iterator<Item = &'a mut Credential>,
        with: &Name,
    ) -> Result<(), KeyringError> {
        for credential in credentials.filter(|it| !it.is_mask()) {
            *credential = match &*credential {
                Credential::Stored(value) => self.key(with)?.encrypt(value),
                Credential::Reference(Reference::Encrypted { key, data }) => {
                    self.key(with)?.encrypt(&self.decrypt(key, data)?)
                }
                Credential::Reference(Reference::Environment(_) | Reference::File(_)) => continue,
            };
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(digit: &str) -> EncryptionKey {
        EncryptionKey::parse(&digit.repeat(64)).unwrap()
    }

    #[test]
    fn a_key_is_the_same_in_every_usual_form() {
        let base64 = BASE64_STANDARD.encode([0xff; 32]);
        for text in ["F".repeat(64), format!("\u{feff}{base64}\r\n"), base64.replace('/', "_")] {
            assert_eq!(EncryptionKey::parse(&text).unwrap().id, key("f").id);
        }
        for text in ["", "correct horse battery staple", &"f".repeat(62), &"é".repeat(32)] {
            assert_eq!(EncryptionKey::parse(text).unwrap_err(), KeyringError::Malformed);
        }
    }

    #[test]
    fn the_longest_credential_survives_storage_and_needs_its_key() {
        let value = Secret::new("x".repeat(4_096));
        let stored = Credential::parse(&String::from(key("1").encrypt(&value))).unwrap();
        let Credential::Reference(Reference::Encrypted { key: id, data }) = stored else {
            panic!("not encrypted")
        };
        let keyring = Keyring(vec![key("2"), key("1")]);
        assert_eq!(keyring.decrypt(&id, &data), Ok(value));
        assert_eq!(keyring.decrypt(&id, &data[4..]), Err(KeyringError::Damaged));
        assert_eq!(Keyring(vec![key("2")]).decrypt(&id, &data), Err(KeyringError::Missing(id)));
    }

    /// The sample was computed with Python's `cryptography`. Never change it.
    #[test]
    fn the_stored_form_is_frozen() {
        assert_eq!(
            String::from(key("1").encrypt(&Secret::new("sk-1".to_owned()))),
            "${encrypted:f5358d972878ce17:u8AkL2h7A83SNc5kmHsPDBQPbIwmPg4b0PmU5l5j/v4=}"
        );
    }
}
