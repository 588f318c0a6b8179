//! Gets direct grants for the end users' budgets that this node has not used lately.

use crate::Funds;
use quorate_domain::{EndUserId, Subject};
use quorate_ledger::{DirectRequest, DirectResponse};
use quorate_wallet::{Charge, Need, Wallet};

impl Funds {
    /// Returns whether the cluster's level allows direct grants.
    #[must_use]
    pub fn has_direct_grants(&self) -> bool {
        self.shared.wallet.load().as_ref().is_some_and(|wallet| wallet.has_direct_grants())
    }

    /// Returns the direct grants that a request should ask for. Each template among the budgets has one, which
    /// creates its copy for the end user, within the share of the tenant.
    #[must_use]
    pub fn direct_requests(
        &self,
        budgets: &[Charge],
        need: &Need,
        (end_user, tenant): (&EndUserId, Option<&Subject>),
    ) -> Vec<DirectRequest> {
        let (wallet, ledger) = (self.shared.wallet.load(), self.shared.replica.ledger().read());
        let request = |charge: &Charge| {
            let request = Wallet::direct_request(*charge, need);
            let subject = &ledger.budget(charge.budget)?.spec().subject;
            if matches!(subject, Subject::EndUserDefault(_)) {
                return Some(DirectRequest {
                    new_end_user: Some((end_user.clone(), tenant.cloned())),
                    ..request
                });
            }
            let wallet = wallet.as_ref().filter(|it| it.has_direct_grants())?;
            let is_worthwhile = subject.is_single_end_user()
                && wallet.is_cold(charge.budget)
                && ledger.can_grant_directly(wallet.session(), charge.budget, request.amount);
            is_worthwhile.then_some(request)
        };
        budgets.iter().filter_map(request).collect()
    }

    /// Returns the responses once the wallet and the replica have the grants, or `None` if the ledger is
    /// unavailable. The caller sets a timeout, and then reserves as usual.
    pub async fn grant_directly(&self, requests: Vec<DirectRequest>) -> Option<Vec<DirectResponse>> {
        self.shared.direct_grants.push(requests).await.ok()
    }
}
