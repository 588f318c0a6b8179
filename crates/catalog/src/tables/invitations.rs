//! Invitations: keys that an inviter has authorised, and that are created when a person opens a link.

use crate::{NewKey, Principal};
use quorate_domain::{KeyId, LogTime, Name, Span};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How long an invitation is kept after its expiry, so that its link can say why it does not work.
const RETENTION: Span = Span::from_millis(30 * 24 * 3_600_000);

/// An invitation of a user to their team.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// The invited user.
    pub user: Name,
    /// The user's team.
    pub team: Name,
    /// The key that the user gets. It has the invitation's id, and the digest of the link's token.
    pub key: NewKey,
    /// The caller whose access the link depends on.
    pub inviter: Principal,
    /// The time from which the link does not work.
    pub expires_at: LogTime,
    /// The permanent end, once the invitation is used or withdrawn.
    pub end: Option<InvitationEnd>,
}

/// The reason why an invitation cannot be accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum InvitationEnd {
    /// It was accepted.
    #[error("this invitation has already been used")]
    Used,
    /// It was deleted, or its user or team was moved or deleted.
    #[error("this invitation was withdrawn")]
    Withdrawn,
    /// Its time has passed.
    #[error("this invitation has expired")]
    Expired,
    /// Its inviter, user or team has no access at present.
    #[error("this invitation was withdrawn, because its inviter, user or team no longer has access")]
    Stopped,
}

/// All invitations, by id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InvitationTable(pub(crate) BTreeMap<KeyId, Arc<Invitation>>);

impl InvitationTable {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Replaces the user's earlier invitation, whose link may have gone to the wrong person.
    pub(crate) fn insert(&mut self, invitation: Invitation, at: LogTime) {
        self.0.retain(|_, other| other.user != invitation.user && other.expires_at.plus(RETENTION) > at);
        self.0.insert(invitation.key.id, Arc::new(invitation));
    }

    pub(crate) fn end(&mut self, id: KeyId, end: InvitationEnd) {
        if let Some(invitation) = self.0.get_mut(&id) {
            Arc::make_mut(invitation).end = Some(end);
        }
    }

    /// Withdraws the invitations of the users that have left their place, and the open ones that they sent.
    ///
    /// Used invitations are included, so that a later team of the same name does not list them.
    pub(crate) fn withdraw_for(&mut self, has_left: impl Fn(&Name) -> bool) {
        for invitation in self.0.values_mut() {
            let has_lost_inviter = matches!(&invitation.inviter, Principal::User(name, _) if has_left(name));
            if has_left(&invitation.user) || (has_lost_inviter && invitation.end.is_none()) {
                Arc::make_mut(invitation).end = Some(InvitationEnd::Withdrawn);
            }
        }
    }
}
