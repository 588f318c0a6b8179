//! Creates the budgets of an end user on first use, through the Raft log, before anything is reserved.
//!
//! No request passes without them. If the organisation has reached its limit of end users, the request is
//! rejected.

use crate::error::RequestError;
use crate::node_context::NodeContext;
use parking_lot::Mutex;
use quorate_domain::{MonoTime, Name};
use quorate_gateway_funds::NewEndUser;
use quorate_ledger::{Command, MeetEndUser, Outcome, Rejection};
use std::collections::HashMap;
use std::time::Duration;

/// Longer than an election.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The shortest time between two proposals for an organisation that has reached its limit.
const BACKOFF: Duration = Duration::from_millis(100);

/// Provisions end users.
#[derive(Debug, Default)]
pub(super) struct EndUsers {
    /// When each organisation was last found at its limit. Only the few with budget templates appear.
    full_at: Mutex<HashMap<Name, MonoTime>>,
}

impl EndUsers {
    /// Returns once the local ledger has the end user's budgets.
    ///
    /// # Errors
    /// The organisation has too many end users, or the leader cannot be reached.
    pub(super) async fn provision(&self, node: &NodeContext, user: &NewEndUser) -> Result<(), RequestError> {
        if self.is_backing_off(&user.organisation, node.now()) {
            return Err(RequestError::TooManyEndUsers);
        }
        tokio::time::timeout(TIMEOUT, self.propose(node, user))
            .await
            .unwrap_or(Err(RequestError::QuotaUnavailable))
    }

    async fn propose(&self, node: &NodeContext, user: &NewEndUser) -> Result<(), RequestError> {
        let NewEndUser { organisation, end_user } = user.clone();
        let mut applied = node.replica.applied();
        let command = Command::MeetEndUser(MeetEndUser { organisation, end_user });
        match node.replica.propose_ledger(command, TIMEOUT).await {
            Ok(Outcome::Done) => {}
            Ok(Outcome::Rejected(Rejection::TooManyEndUsers { .. })) => {
                self.mark_full(&user.organisation, node.now());
                return Err(RequestError::TooManyEndUsers);
            }
            Ok(_) | Err(_) => return Err(RequestError::QuotaUnavailable),
        }
        // The leader has applied it. Wait for the local replica to follow.
        while node.funds.is_new_end_user(user) {
            applied.changed().await.map_err(|_| RequestError::QuotaUnavailable)?;
        }
        Ok(())
    }

    fn mark_full(&self, organisation: &Name, now: MonoTime) {
        self.full_at.lock().insert(organisation.clone(), now);
    }

    fn is_backing_off(&self, organisation: &Name, now: MonoTime) -> bool {
        self.full_at.lock().get(organisation).is_some_and(|at| now.since(*at) < BACKOFF)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::Span;

    #[test]
    fn a_full_organisation_causes_at_most_ten_proposals_a_second() {
        let (end_users, acme) = (EndUsers::default(), "acme".parse().unwrap());
        let now = MonoTime::from_micros(5_000_000);
        assert!(!end_users.is_backing_off(&acme, now));
        end_users.mark_full(&acme, now);
        assert!(end_users.is_backing_off(&acme, now.plus(Span::from_millis(99))));
        assert!(!end_users.is_backing_off(&acme, now.plus(Span::from_millis(100))));
        assert!(!end_users.is_backing_off(&"umbrella".parse().unwrap(), now));
    }
}
