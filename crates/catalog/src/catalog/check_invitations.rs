//! Looks invitations up, and decides whether one can be accepted.

use crate::{Catalog, Invitation, InvitationEnd, Principal};
use quorate_domain::{KeyId, LogTime};
use std::sync::Arc;

impl Catalog {
    /// Returns all invitations by id, including those that have ended.
    pub fn invitations(&self) -> impl Iterator<Item = &Arc<Invitation>> {
        self.tenancy.iter().flat_map(|tables| tables.invitations.0.values())
    }

    /// Returns the invitation with this id.
    #[must_use]
    pub fn invitation(&self, id: KeyId) -> Option<&Arc<Invitation>> {
        self.tenancy.as_ref()?.invitations.0.get(&id)
    }

    /// Checks that an invitation can be accepted at `now`.
    ///
    /// # Errors
    /// It has ended, or its key would not work.
    pub fn check_invitation(&self, invitation: &Invitation, now: LogTime) -> Result<(), InvitationEnd> {
        if let Some(end) = invitation.end.or((now >= invitation.expires_at).then_some(InvitationEnd::Expired))
        {
            return Err(end);
        }
        let has_inviter = match &invitation.inviter {
            Principal::Key(id, digest) => self.key_with_digest(*id, *digest, now).is_ok(),
            Principal::User(name, _) => self.is_active_user(name),
        };
        let key = invitation.key.clone().into_key(now, self.revision);
        let works =
            has_inviter && self.is_active_user(&invitation.user) && self.check_usable(&key, now).is_ok();
        works.ok_or(InvitationEnd::Stopped)
    }
}
