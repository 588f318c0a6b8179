//! From the text of an API key to the key: the first step of every request.

use crate::{ApiKey, Catalog, Digest, Login};
use quorate_domain::{KeyId, LogTime};
use std::sync::Arc;

/// Why a text opens nothing. For metrics and the audit; the caller is told the same in every case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, thiserror::Error)]
pub enum AuthenticationFailure {
    /// No key has that shape, or its checksum is wrong.
    #[error("malformed key")]
    Malformed,
    /// No key has that id.
    #[error("unknown key")]
    Unknown,
    /// The key exists, but the secret is not its secret.
    #[error("wrong secret")]
    WrongSecret,
    /// The right text of a key that was revoked.
    #[error("revoked key")]
    Revoked,
    /// The right text of a key whose time is over.
    #[error("expired key")]
    Expired,
    /// The right text of a key that is disabled.
    #[error("disabled key")]
    Disabled,
}

impl AuthenticationFailure {
    /// Whether a text that opens nothing here may open something for a replica that knows more.
    #[must_use]
    pub const fn may_have_changed(self) -> bool {
        match self {
            Self::Unknown | Self::WrongSecret | Self::Expired | Self::Disabled => true,
            Self::Malformed | Self::Revoked => false,
        }
    }
}

impl Catalog {
    /// The key that a text opens now. Costs the same hashing whatever the result.
    ///
    /// # Errors
    /// When the text opens no key; which of the reasons it was must not reach the caller.
    pub fn authenticate(&self, text: &str, now: LogTime) -> Result<Arc<ApiKey>, AuthenticationFailure> {
        self.foundation.as_ref().ok_or(AuthenticationFailure::Unknown)?;
        // The digest comes before the look-up, so that the time taken does not tell which ids exist.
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
        if !key.is_opened_by(digest, now) {
            return Err(AuthenticationFailure::WrongSecret);
        }
        self.check_usable(key, now).map(|()| Arc::clone(key))
    }

    /// Checks the state of a key, of its owners, and of the creators that it depends on.
    ///
    /// # Errors
    /// The key is revoked, expired or disabled. One that an owner or a creator stops counts as disabled.
    pub fn check_usable(&self, key: &ApiKey, now: LogTime) -> Result<(), AuthenticationFailure> {
        key.check_usable(now)?;
        self.stopped_by(key, now).map_or(Ok(()), |_| Err(AuthenticationFailure::Disabled))
    }

    /// Returns the login whose token has this id and digest, unless it has ended. Its principal still needs checking.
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
