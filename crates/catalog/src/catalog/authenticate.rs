//! Authenticates the secret of an API key. This is the first step of every request.

use crate::{ApiKey, Catalog, Digest, Login};
use quorate_domain::{KeyId, LogTime};
use std::sync::Arc;

/// The reason why a secret was rejected. It is for metrics and the audit log. The client gets the same error
/// in every case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, thiserror::Error)]
pub enum AuthenticationFailure {
    /// The text does not have the format of a key, or its checksum is wrong.
    #[error("malformed key")]
    Malformed,
    /// No key has that id.
    #[error("unknown key")]
    Unknown,
    /// The key exists, but the secret does not match.
    #[error("wrong secret")]
    WrongSecret,
    /// The secret matches a revoked key.
    #[error("revoked key")]
    Revoked,
    /// The secret matches an expired key.
    #[error("expired key")]
    Expired,
    /// The secret matches a disabled key.
    #[error("disabled key")]
    Disabled,
}

impl AuthenticationFailure {
    /// Returns whether a more recent replica might accept the secret that this one rejected.
    #[must_use]
    pub const fn may_have_changed(self) -> bool {
        match self {
            Self::Unknown | Self::WrongSecret | Self::Expired | Self::Disabled => true,
            Self::Malformed | Self::Revoked => false,
        }
    }
}

impl Catalog {
    /// Returns the usable key that has this secret. The hashing costs the same whether or not the key exists.
    ///
    /// # Errors
    /// No usable key has this secret. The reason must not reach the client.
    pub fn authenticate(&self, text: &str, now: LogTime) -> Result<Arc<ApiKey>, AuthenticationFailure> {
        self.foundation.as_ref().ok_or(AuthenticationFailure::Unknown)?;
        // Hash before the lookup, so that the timing does not reveal which ids exist.
        let (id, digest) = self.identify(text).ok_or(AuthenticationFailure::Malformed)?;
        self.key_with_digest(id, digest, now)
    }

    /// Returns a usable key whose secret has this digest.
    ///
    /// # Errors
    /// As for [`Catalog::authenticate`].
    pub fn key_with_digest(
        &self,
        id: KeyId,
        digest: Digest,
        now: LogTime,
    ) -> Result<Arc<ApiKey>, AuthenticationFailure> {
        let key = self.keys.get(&id).ok_or(AuthenticationFailure::Unknown)?;
        if !key.matches_digest(digest, now) {
            return Err(AuthenticationFailure::WrongSecret);
        }
        self.check_usable(key, now).map(|()| Arc::clone(key))
    }

    /// Checks the state of a key, of its owners, and of the creators that it depends on.
    ///
    /// # Errors
    /// The key is revoked, expired or disabled. A key that an owner or a creator stops counts as disabled.
    pub fn check_usable(&self, key: &ApiKey, now: LogTime) -> Result<(), AuthenticationFailure> {
        key.check_usable(now)?;
        self.stopped_by(key, now).map_or(Ok(()), |_| Err(AuthenticationFailure::Disabled))
    }

    /// Returns the login whose token has this id and digest, unless it has ended. The caller must still check
    /// its principal.
    #[must_use]
    pub fn login(&self, id: KeyId, digest: Digest, now: LogTime) -> Option<&Arc<Login>> {
        self.access
            .logins
            .get(&id)
            .filter(|login| login.digest == digest && now < login.redeem_by.unwrap_or(login.expires_at))
    }
}

impl ApiKey {
    /// Checks the key's own state. [`Catalog::check_usable`] also checks its owners.
    ///
    /// # Errors
    /// It is revoked, expired or disabled.
    pub fn check_usable(&self, now: LogTime) -> Result<(), AuthenticationFailure> {
        if self.is_revoked() {
            return Err(AuthenticationFailure::Revoked);
        }
        if self.has_expired_at(now) {
            return Err(AuthenticationFailure::Expired);
        }
        if self.spec.disabled_by.is_some() { Err(AuthenticationFailure::Disabled) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests;
