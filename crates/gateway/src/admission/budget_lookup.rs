//! Admits a call: has the rules decide it, and finds the budgets that it is charged to.

use super::authenticate_key::{Coverage, Keys};
use super::outage_wait::{OutageWait, outage_deadline, through_outage};
use super::provision_end_user::{EndUsers, tenant_of};
use crate::error::RequestError;
use crate::node_context::NodeContext;
use crate::request::Payer;
use crate::request_caps_and_timeouts::Limits;
use http::HeaderMap;
use quorate_catalog::{ApiKey, Attribution, Catalog, EndUser, WithoutQuorum};
use quorate_domain::{MonoTime, Name, NanoUsd, Subject, Unit};
use quorate_rules::internal::{Purpose, check_attribution};
use quorate_wallet::{Charge, Need, Refusal, Reservation};
use std::sync::Arc;

/// How often an end user's budgets are created for one request. They vanish again if an operator changes the
/// template.
const PROVISIONINGS_MAX: usize = 8;

/// Admits requests: checks their keys and finds their budgets.
pub struct Admission {
    /// Authenticates the keys.
    pub keys: Keys,
    end_users: EndUsers,
    node: Arc<NodeContext>,
}

/// A request's budgets after admission was repeated, compared with those before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BudgetSet {
    /// A reservation that was made before still covers them.
    Unchanged,
    /// The request must reserve again: they have changed, or it has waited for the end of an outage.
    Changed,
}

impl Admission {
    /// Creates the admission service of a node.
    #[must_use]
    pub fn new(node: &Arc<NodeContext>) -> Self {
        Self { keys: Keys { node: Arc::clone(node) }, end_users: EndUsers::default(), node: Arc::clone(node) }
    }

    /// Returns the budgets that a request is charged to. Waits only if a new end user's budgets must be
    /// created.
    ///
    /// # Errors
    /// The key does not allow the attribution, the lease has ended, or the end user's budgets cannot be
    /// created.
    pub async fn budgets(
        &self,
        key: &ApiKey,
        attribution: &Attribution,
    ) -> Result<Vec<Charge>, RequestError> {
        self.check_attribution(key, attribution)?;
        for _ in 0..PROVISIONINGS_MAX {
            let subjects = self.node.catalog().subjects_of(key, attribution);
            match self.node.funds.budgets_of(&subjects) {
                Ok(budgets) => {
                    self.keys.check_lease(
                        self.node.replica.lease().snapshot(),
                        key,
                        Coverage::of(&budgets),
                    )?;
                    return Ok(budgets);
                }
                Err(end_user) => self.end_users.provision(&self.node, &end_user, key).await?,
            }
        }
        Err(RequestError::QuotaUnavailable)
    }

    /// Like [`Self::budgets`], but leaves the budgets of a new end user to a direct grant if possible.
    ///
    /// # Errors
    /// The same as [`Self::budgets`].
    pub async fn payer_budgets(
        &self,
        key: &ApiKey,
        attribution: &Attribution,
    ) -> Result<Vec<Charge>, RequestError> {
        let has_end_user = matches!(attribution.end_user, EndUser::Is(_));
        if has_end_user && self.keys.is_open(key) {
            return Box::pin(self.budgets_or_templates(key, attribution)).await;
        }
        if !has_end_user || !self.takes_direct_grants(key) || !self.node.funds.has_direct_grants() {
            return self.budgets(key, attribution).await;
        }
        self.check_attribution(key, attribution)?;
        let subjects = self.node.catalog().subjects_of(key, attribution);
        let budgets = self.node.funds.budgets_or_templates_of(&subjects);
        if !EndUsers::has_room(&self.node, &budgets, key) {
            // This most likely rejects the request, before it has caused any other work.
            return self.budgets(key, attribution).await;
        }
        self.keys.check_lease(self.node.replica.lease().snapshot(), key, Coverage::of(&budgets))?;
        Ok(budgets)
    }

    /// Like [`Self::budgets`]. Once the quorum is lost, templates stand for the budgets of an `open` key's new
    /// end user.
    async fn budgets_or_templates(
        &self,
        key: &ApiKey,
        attribution: &Attribution,
    ) -> Result<Vec<Charge>, RequestError> {
        tokio::select! {
            biased;
            () = self.node.funds.quorum_lost(), if self.keys.is_open(key) => {}
            budgets = self.budgets(key, attribution) => return budgets,
        }
        self.check_attribution(key, attribution)?;
        let subjects = self.node.catalog().subjects_of(key, attribution);
        let budgets = self.node.funds.budgets_or_templates_of(&subjects);
        // The template may have room by now, so this is no proven denial (G2).
        EndUsers::has_room(&self.node, &budgets, key).then_some(budgets).ok_or(RequestError::QuotaUnavailable)
    }

    /// Reserves what grants cover, and journals the rest as overspent.
    pub(crate) async fn overspend(
        &self,
        (key, attribution): (&ApiKey, &Attribution),
        budgets: &[Charge],
        need: &Need,
    ) -> Result<Reservation, Refusal> {
        let tenant = tenant_of(&self.node, key);
        let end_user = match &attribution.end_user {
            EndUser::Is(id) => Some((id, tenant.as_ref())),
            EndUser::Unsaid | EndUser::Unusable => None,
        };
        let journalled =
            tokio::time::timeout(Limits::OUTAGE_WAIT, self.node.funds.overspend_for(budgets, need, end_user));
        let result = self.node.drain.stop_waiting().run_until_cancelled(journalled).await;
        result.and_then(Result::ok).ok_or(Refusal::Unavailable)?
    }

    /// A key that serves without a quorum needs grants that last for more than one request.
    fn takes_direct_grants(&self, key: &ApiKey) -> bool {
        self.keys.without_quorum(key) == WithoutQuorum::Closed
    }

    /// Gets direct grants for the payer's cold budgets, and creates those of a new end user in the same commit.
    /// If the budgets have changed, admission must be repeated.
    ///
    /// # Errors
    /// The end user's budgets cannot be created.
    pub(crate) async fn grant_directly(
        &self,
        payer: &Payer,
        need: &Need,
        deadline: MonoTime,
    ) -> Result<BudgetSet, RequestError> {
        let has_templates = self.has_templates(payer);
        if self.takes_direct_grants(&payer.key) {
            let mut wait = OutageWait::default();
            while let Err(error) = EndUsers::grant_directly(&self.node, payer, need, deadline).await {
                wait.before_retry(&self.node, payer.headers.expose(), error).await?;
                // The proposal may have been committed after its timeout.
                let subjects = self.node.catalog().subjects_of(&payer.key, &payer.attribution);
                if self.node.funds.budgets_of(&subjects).is_ok() {
                    break;
                }
            }
        }
        Ok(if has_templates { BudgetSet::Changed } else { BudgetSet::Unchanged })
    }

    /// Returns whether a template stands for any budget that the payer must reserve. Nothing is spent from those.
    fn has_templates(&self, payer: &Payer) -> bool {
        let ledger = self.node.ledger();
        payer.budgets_to_reserve().iter().any(|charge| ledger.template(charge.budget).is_some())
    }

    /// Decides a new call by the payer's key, and finds its budgets. Waits for the end of a short outage.
    ///
    /// `model` is the name that the client asks for. A direct call needs none.
    pub(crate) async fn admit(&self, payer: &mut Payer, model: &str) -> Result<(), RequestError> {
        match self.decide(payer, &payer.key, model).await {
            Err(error)
                if error.may_be_outage()
                    && outage_deadline(&self.node, payer.headers.expose()) > self.node.now() =>
            {
                Box::pin(self.readmit(payer, model)).await?;
            }
            budgets => payer.budgets = budgets?,
        }
        Ok(())
    }

    /// Repeats admission after a wait, and updates the payer to the current key and budgets. Waits for the
    /// end of a short outage.
    ///
    /// # Errors
    /// A new request for `model` would be rejected now.
    pub async fn readmit(&self, payer: &mut Payer, model: &str) -> Result<BudgetSet, RequestError> {
        let mut wait = OutageWait::default();
        let (key, budgets) = loop {
            match self.key_and_budgets(payer, model).await {
                Ok(current) => break current,
                // No client waits for a sample or a shadow.
                Err(error) if payer.is_shadow => return Err(error),
                Err(error) => Box::pin(wait.before_retry(&self.node, payer.headers.expose(), error)).await?,
            }
        };
        // A rate limit's grant may have lapsed during the wait (I12).
        let is_unchanged = budgets == payer.budgets && !wait.has_begun();
        (payer.key, payer.budgets) = (key, budgets);
        payer.outage_waits += u32::from(wait.has_begun());
        Ok(if is_unchanged { BudgetSet::Unchanged } else { BudgetSet::Changed })
    }

    /// Like [`Self::budgets_or_templates`], by the key that the headers carry now. Waits for the end of a short
    /// outage.
    pub(crate) async fn current_budgets(
        &self,
        headers: &HeaderMap,
        attribution: &Attribution,
    ) -> Result<Vec<Charge>, RequestError> {
        let find =
            || async { self.budgets_or_templates(&*self.keys.authenticate(headers)?, attribution).await };
        through_outage(&self.node, headers, find).await
    }

    async fn key_and_budgets(
        &self,
        payer: &Payer,
        model: &str,
    ) -> Result<(Arc<ApiKey>, Vec<Charge>), RequestError> {
        let key = self.keys.authenticate(payer.headers.expose())?;
        if payer.direct.is_none() {
            // The route may have been deleted.
            self.keys.route(&key, model)?;
        }
        self.decide(payer, &key, model).await.map(|budgets| (key, budgets))
    }

    /// Decides the payer's call by this version of its key, and returns the budgets that it must reserve.
    async fn decide(&self, payer: &Payer, key: &ApiKey, model: &str) -> Result<Vec<Charge>, RequestError> {
        let mut call = payer.call(model);
        call.caller.key = key;
        self.node.decide(&call)?;
        if payer.purpose == Purpose::Request && payer.direct.is_none() {
            // It pays all of them.
            return self.payer_budgets(key, &payer.attribution).await;
        }
        Box::pin(self.budgets_for_purpose(payer, key)).await
    }

    async fn budgets_for_purpose(&self, payer: &Payer, key: &ApiKey) -> Result<Vec<Charge>, RequestError> {
        let mut budgets = match (payer.purpose, &payer.direct) {
            // A job can hold only budgets that exist.
            (Purpose::BatchLine, _) => self.budgets(key, &payer.attribution).await?,
            (_, Some(_)) => self.budgets_or_templates(key, &payer.attribution).await?,
            (_, None) => self.payer_budgets(key, &payer.attribution).await?,
        };
        if let Some(route) = &payer.learning_route {
            budgets.splice(..0, self.learning_budgets(route).ok_or(RequestError::QuotaUnavailable)?);
        }
        if let Some(call) = &payer.direct {
            budgets.extend(self.node.funds.budgets_or_templates_of(&call.subjects));
            budgets.retain(|charge| match charge.unit {
                Unit::Tokens => call.uses_tokens,
                Unit::NanoUsd => call.bound.money > NanoUsd::ZERO,
                Unit::Requests | Unit::Permits => true,
            });
            // A call holds none of the caller's money while it queues for its receiver.
            budgets.sort_by_key(|charge| (charge.unit != Unit::Permits, charge.unit == Unit::NanoUsd));
        }
        Ok(self.paid_by(payer.purpose, budgets))
    }

    /// Returns those of the budgets that calls of this purpose reserve.
    pub(crate) fn paid_by(&self, purpose: Purpose, mut budgets: Vec<Charge>) -> Vec<Charge> {
        let ledger = self.node.ledger();
        // One that was just deleted stays, so that the queue notices the change.
        budgets.retain(|charge| ledger.budget(charge.budget).is_none_or(|it| purpose.pays(it.spec())));
        budgets
    }

    /// Returns the budgets of a learned route's samples, if it has any.
    pub(crate) fn learning_budgets(&self, route: &Name) -> Option<Vec<Charge>> {
        self.node.funds.budgets_of(&[Subject::Learning(route.clone())]).ok().filter(|own| !own.is_empty())
    }

    /// Checks the request's tags and end user against its key.
    ///
    /// # Errors
    /// A tag is not allowed, a required end user is missing, or an end user id that matters is invalid.
    pub(crate) fn check_attribution(
        &self,
        key: &ApiKey,
        attribution: &Attribution,
    ) -> Result<(), RequestError> {
        check_attribution(key, attribution)?;
        let is_needed = attribution.end_user == EndUser::Unusable && self.limits_end_users(key);
        if is_needed { Err(RequestError::InvalidEndUser) } else { Ok(()) }
    }

    fn limits_end_users(&self, key: &ApiKey) -> bool {
        let organisation = self.node.catalog().end_user_organisation(key).cloned();
        // Only the shared template counts: one customer's budget must not make other tenants' ids invalid.
        let shared =
            self.node.catalog().organisations().get(Catalog::SHARED_END_USERS).map(|it| it.spec.name.clone());
        organisation.is_some_and(|organisation| self.node.ledger().limits_end_users(&organisation))
            || shared
                .is_some_and(|name| !self.node.ledger().budgets_of(&Subject::EndUserDefault(name)).is_empty())
    }
}
