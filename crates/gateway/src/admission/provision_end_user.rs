//! Creates the budgets of an end user on first use, through the Raft log, before anything is reserved.
//!
//! Only overspend passes without them. If the organisation has reached its limit of end users, or the key's
//! team its share of them, the request is rejected.

use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::Payer;
use parking_lot::Mutex;
use quorate_catalog::{ApiKey, EndUser};
use quorate_domain::{MonoTime, Name, Subject};
use quorate_gateway_funds::NewEndUser;
use quorate_ledger::{Command, DirectResponse, Outcome, ProvisionEndUser, Rejection};
use quorate_wallet::{Charge, Need};
use std::collections::HashMap;
use std::time::Duration;

/// Longer than an election.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The shortest time between two proposals for an organisation that has reached its limit.
const BACKOFF: Duration = Duration::from_millis(100);

/// An organisation, and the team or user whose share of its end users a key has.
type Share = (Name, Option<Subject>);

/// Provisions end users.
#[derive(Debug, Default)]
pub(super) struct EndUsers {
    /// When each share was last found at its limit.
    full_at: Mutex<HashMap<Share, MonoTime>>,
}

impl EndUsers {
    /// Returns whether the local ledger shows a slot for the key's new end user in each template among these.
    pub(super) fn has_room(node: &NodeContext, budgets: &[Charge], key: &ApiKey) -> bool {
        let ledger = node.ledger();
        let templates: Vec<_> =
            budgets.iter().map(|it| it.budget).filter(|it| ledger.template(*it).is_some()).collect();
        drop(ledger);
        templates.is_empty() || {
            let tenant = tenant_of(node, key);
            node.ledger().has_room(&templates, tenant.as_ref())
        }
    }

    /// Returns once the local ledger has the end user's budgets.
    ///
    /// # Errors
    /// The organisation has too many end users, or the leader cannot be reached.
    pub(super) async fn provision(
        &self,
        node: &NodeContext,
        user: &NewEndUser,
        key: &ApiKey,
    ) -> Result<(), RequestError> {
        let share = (user.organisation.clone(), tenant_of(node, key));
        if self.is_backing_off(&share, node.now()) {
            return Err(RequestError::TooManyEndUsers);
        }
        tokio::time::timeout(TIMEOUT, self.propose(node, user, share))
            .await
            .unwrap_or(Err(RequestError::QuotaUnavailable))
    }

    /// Returns once the wallet has the direct grants that the payer can get by `deadline`. A new end user waits
    /// until the local ledger has its budgets.
    ///
    /// # Errors
    /// The same as [`Self::provision`], for a new end user. Any other queues for an ordinary grant.
    pub(super) async fn grant_directly(
        node: &NodeContext,
        payer: &Payer,
        need: &Need,
        deadline: MonoTime,
    ) -> Result<(), RequestError> {
        let EndUser::Is(end_user) = &payer.attribution.end_user else { return Ok(()) };
        let tenant = tenant_of(node, &payer.key);
        let requests =
            node.funds.direct_requests(&payer.budgets_to_reserve(), need, (end_user, tenant.as_ref()));
        if requests.iter().all(|request| request.new_end_user.is_none()) {
            let wait = deadline.since(node.now());
            if !requests.is_empty() && !wait.is_zero() {
                drop(tokio::time::timeout(wait, node.funds.grant_directly(requests)).await);
            }
            return Ok(());
        }
        let responses = tokio::time::timeout(TIMEOUT, node.funds.grant_directly(requests)).await;
        let responses = responses.ok().flatten().ok_or(RequestError::QuotaUnavailable)?;
        if responses.contains(&DirectResponse::TooManyEndUsers) {
            Err(RequestError::TooManyEndUsers)
        } else {
            Ok(())
        }
    }

    async fn propose(&self, node: &NodeContext, user: &NewEndUser, share: Share) -> Result<(), RequestError> {
        let NewEndUser { organisation, end_user } = user.clone();
        let mut applied = node.replica.applied();
        let meet = ProvisionEndUser { organisation, end_user };
        let command = match share.1.clone() {
            Some(tenant) => Command::MeetEndUserOf(meet, tenant),
            None => Command::MeetEndUser(meet),
        };
        match node.replica.propose_ledger(command, TIMEOUT).await {
            Ok(Outcome::Done) => {}
            Ok(Outcome::Rejected(Rejection::TooManyEndUsers { .. })) => {
                self.mark_full(share, node.now());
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

    fn mark_full(&self, share: Share, now: MonoTime) {
        let mut full_at = self.full_at.lock();
        full_at.retain(|_, at| now.since(*at) < BACKOFF);
        full_at.insert(share, now);
    }

    fn is_backing_off(&self, share: &Share, now: MonoTime) -> bool {
        self.full_at.lock().get(share).is_some_and(|at| now.since(*at) < BACKOFF)
    }
}

/// Returns a key's team, or else its user. The organisation's own keys have no share, and nor does any below level 4.
pub(super) fn tenant_of(node: &NodeContext, key: &ApiKey) -> Option<Subject> {
    let catalog = node.catalog();
    let owner = catalog.tenancy().map(|_| catalog.complete_owner(&key.spec.owner))?;
    owner.team.map(Subject::Team).or(owner.user.map(Subject::User))
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_domain::Span;

    #[test]
    fn a_full_organisation_causes_at_most_ten_proposals_a_second() {
        let (end_users, acme) = (EndUsers::default(), ("acme".parse().unwrap(), None));
        let now = MonoTime::from_micros(5_000_000);
        assert!(!end_users.is_backing_off(&acme, now));
        end_users.mark_full(acme.clone(), now);
        assert!(end_users.is_backing_off(&acme, now.plus(Span::from_millis(99))));
        assert!(!end_users.is_backing_off(&acme, now.plus(Span::from_millis(100))));
        assert!(!end_users.is_backing_off(&("umbrella".parse().unwrap(), None), now));
    }
}
