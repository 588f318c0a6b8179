//! Simulates clients. Requests run the gateway's own admission, queue, send guard and
//! settlement. Only HTTP, routing and the sizing of a request are simulated.

use crate::check_invariants_against_true_bills::Wait;
use crate::cluster::world_state_shared_by_tasks::{LiveNode, World};
use crate::random_plan::{ROUTE, RequestPlan};
use crate::states_a_campaign_must_reach::Reached;
use crate::workloads::open_and_settle_jobs::NotOpened;
use crate::workloads::provider::{PROVIDER_TIMEOUT, ProviderResponse, SentRequest};
use crate::workloads::reserve_budget_with_or_without_quorum::end_user_of;
use crate::workloads::reserved_request::{ReservedRequest, cost};
use http::HeaderMap;
use http::header::AUTHORIZATION;
use quorate_catalog::{Attribution, EndUser};
use quorate_domain::{Tags, Tokens};
use quorate_gateway::simulator_exports::{NotReserved, Payer, SendGuard, Settlement, admit};
use quorate_gateway::{Cause, Refusal, RequestError};
use quorate_wallet::{Charge, Need, Reservation};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::oneshot;

/// The result of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RequestResult {
    Served,
    Denied,
    /// The request failed for lack of a lease, a session or the ledger, as the text says.
    Unavailable(String),
    /// The request failed for a reason that no wait removes, such as an invalid key.
    Refused,
    /// The lease ended just before the first byte, so admission must be repeated.
    Withheld,
}

impl From<NotOpened> for RequestResult {
    fn from(reason: NotOpened) -> Self {
        match reason {
            NotOpened::Unavailable => Self::Unavailable("its job was not opened".to_owned()),
            NotOpened::Outdated => Self::Refused,
        }
    }
}

/// A guard that counts a request as in progress until it is dropped.
struct Busy<'a>(&'a LiveNode);

impl Drop for Busy<'_> {
    fn drop(&mut self) {
        self.0.busy.fetch_sub(1, Ordering::Relaxed);
    }
}

impl World {
    /// Sends each request of the plan at its scheduled time.
    pub(crate) async fn send_requests(self: Arc<Self>, texts: Arc<[String]>) {
        let start = self.at();
        for (number, request) in self.plan.requests.clone().into_iter().enumerate() {
            let due = start + Duration::from_millis(request.at_ms);
            tokio::time::sleep(due.saturating_sub(self.at())).await;
            self.start_request(number, texts[request.key].clone(), request);
        }
    }

    /// Hands a request with this key to its node, unless that is down or draining.
    pub(super) fn start_request(self: &Arc<Self>, number: usize, text: String, request: RequestPlan) {
        let Some(alive) = self.alive(request.node) else { return };
        if self.state(request.node).drains {
            return;
        }
        let world = self.clone();
        alive.process.clone().spawn(async move {
            alive.process.runnable().await;
            world.serve(&alive, (number, &request), &text).await;
        });
    }

    /// Serves a request on a node, and checks that no short outage fails it (L4).
    pub(crate) async fn serve(
        self: &Arc<Self>,
        alive: &Arc<LiveNode>,
        (number, request): (usize, &RequestPlan),
        text: &str,
    ) -> RequestResult {
        alive.busy.fetch_add(1, Ordering::Relaxed);
        let _busy = Busy(alive);
        self.reach_if(!alive.bridged.lease().is_fresh(alive.clock.mono()), Reached::NotFresh);
        let (headers, arrived) = (headers(request, text), self.at());
        let mut result = RequestResult::Withheld;
        while result == RequestResult::Withheld {
            result = Box::pin(self.attempt(alive, (number, request), &headers)).await;
        }
        if let RequestResult::Unavailable(reason) = &result
            && !request.is_impatient
            && !is_revoked(alive, text)
            && !self.may_have_ended(alive, text)
        {
            self.check_failure(alive, number, (arrived, Duration::from_millis(request.patience_ms)), reason);
        }
        if result == RequestResult::Refused && !request.is_job {
            self.check_refusal(alive, number, text);
        }
        result
    }

    /// Tells the checker that a request begins to wait for its budgets (G2).
    fn record_wait(&self, alive: &LiveNode, (number, request): (usize, &RequestPlan), payer: &Payer) {
        let need_of = |charge: &Charge| (charge.budget, cost(request.least).to_reserve(charge.unit).get());
        let budgets = payer.budgets.iter().map(need_of).collect();
        let session = alive.funds.wallet().map(|wallet| wallet.session()).unwrap_or_default();
        let timeout = Duration::from_millis(request.patience_ms);
        let wait = Wait {
            session,
            last_call_at: self.at() + timeout.mul_f64(0.999),
            budgets,
            end_user: end_user_of(payer),
            least: BTreeMap::new(),
        };
        self.checker.lock().waits.insert(number, wait);
        self.sample_unreserved();
    }

    /// Admits a request, reserves, calls the provider and settles.
    async fn attempt(
        self: &Arc<Self>,
        alive: &Arc<LiveNode>,
        (number, request): (usize, &RequestPlan),
        headers: &HeaderMap,
    ) -> RequestResult {
        let mut payer = match admit(&alive.admission, headers.clone(), attribution(request), ROUTE).await {
            Ok(payer) => payer,
            Err(error) => return self.rejected(&error),
        };
        self.record_wait(alive, (number, request), &payer);
        let timeout = Duration::from_millis(request.patience_ms);
        let (least, expected) = (cost(request.least), Tokens::new(request.expected));
        let (need, arrived) = (Need { most: cost(request.most), least, expected }, self.at());
        let reserved = self.reserve(alive, &mut payer, &need, timeout).await;
        let (mut reservation, overspend) = match reserved {
            Ok(reserved) => reserved,
            Err(NotReserved::Refused(refusal)) => {
                // Let other requests that were served at this instant record their reservations first.
                tokio::time::sleep(Duration::from_millis(1)).await;
                self.sample_unreserved();
                return self.denied(number, refusal);
            }
            Err(NotReserved::Rejected(error)) => {
                self.checker.lock().waits.remove(&number);
                return self.rejected(&error);
            }
            Err(NotReserved::ClientGone) => unreachable!("simulated clients never disconnect"),
        };
        self.check_end_user(alive, &payer, &reservation);
        let mut held =
            ReservedRequest::new(self, alive, (&payer.budgets, &mut reservation, request.most), overspend);
        payer.permits.take_from(&mut reservation, &alive.funds);
        self.checker.lock().waits.remove(&number);
        let state = if self.at() > arrived { Reached::AdmittedInLine } else { Reached::AdmittedLocally };
        self.reach(state);
        alive.process.runnable().await;
        if let Err(error) = SendGuard::new(&alive.admission.keys, &payer).check() {
            alive.funds.cancel(reservation);
            return if error == RequestError::NotFresh {
                RequestResult::Withheld
            } else {
                self.rejected(&error)
            };
        }
        for key in self.chain_of(payer.key.held_id()) {
            self.checker.lock().key_admitted(key, self.at(), revocation_limit());
        }
        if request.is_job && held.overspend.is_empty() {
            let holds = self.checker.lock().take_refundable(&mut held.holdings.holdings);
            if let Err(reason) = self.run_job(alive, (request, headers), &mut reservation, holds).await {
                alive.funds.cancel(reservation);
                return reason.into();
            }
        }
        // A root may overspend without a quorum. A child may not.
        if held.overspend.is_empty() || payer.key.child().is_some() {
            self.bill_key(payer.key.held_id(), request, held.bound);
        }
        self.send(alive, (number, request), (reservation, held)).await;
        RequestResult::Served
    }

    /// Records why admission rejected a request.
    fn rejected(&self, error: &RequestError) -> RequestResult {
        if *error == RequestError::InvalidKey {
            self.reach(Reached::RevokedKeyRefused);
        } else if matches!(
            error,
            RequestError::NotFresh | RequestError::NotReady | RequestError::QuotaUnavailable
        ) {
            return RequestResult::Unavailable(error.to_string());
        } else {
            self.violate("live", format!("a request was rejected for an unexpected reason: {error}"));
        }
        RequestResult::Refused
    }

    fn denied(&self, number: usize, refusal: Refusal) -> RequestResult {
        let mut checker = self.checker.lock();
        let Refusal::Denied { budget, need, shortage, cause, doubtful } = refusal else {
            checker.waits.remove(&number);
            checker.reach(Reached::Unavailable);
            return RequestResult::Unavailable("it got no grant".to_owned());
        };
        self.story.tell(|| format!("request {number} is denied {need} of budget {budget}: {cause:?}"));
        checker.denied += 1;
        checker.reach(match cause {
            Cause::TooBig => Reached::DeniedTooBig,
            Cause::Spent => Reached::DeniedSpent,
            Cause::InDoubt => Reached::DeniedInDoubt,
            Cause::Held => Reached::DeniedHeld,
        });
        if checker.rates.is_rate_limit(budget) {
            checker.reach(Reached::DeniedOfBucket);
        }
        let written = checker.copies.written_as(budget);
        if written != budget {
            checker.reach(Reached::DeniedEndUser);
        }
        if checker.permits.contains(&written) {
            checker.reach(Reached::DeniedPermit);
        }
        if !doubtful.is_zero() {
            checker.reach(Reached::DeniedDoubtful);
        }
        let unknown = doubtful.max(shortage.in_doubt).get();
        checker.denied(number, budget, (need.get(), unknown));
        checker.waits.remove(&number);
        RequestResult::Denied
    }

    async fn send(
        self: &Arc<Self>,
        alive: &Arc<LiveNode>,
        (number, request): (usize, &RequestPlan),
        (reservation, held): (Reservation, ReservedRequest),
    ) {
        let ReservedRequest { overspend, holdings, permits, bound, stamps } = held;
        let holdings = holdings.take();
        let sent_holdings = holdings.clone();
        let index = alive.process.node;
        {
            let mut checker = self.checker.lock();
            checker.admitted += 1;
            if bound < request.most {
                checker.reach(Reached::CutShort);
            }
        }
        if 2 * (self.network.reachable_peers(index, self.plan.nodes) + 1) <= self.plan.nodes {
            self.reach(Reached::MinoritySpent);
        }
        self.reach_if(self.is_fenced(&sent_holdings), Reached::SpentWhenFenced);
        self.sample_unreserved();
        self.machines[index].storage.trigger.on_provider_request();
        self.story.tell(|| format!("request {number} is sent by node {}: {bound}", index + 1));
        let (responder, response) = oneshot::channel();
        let sent = SentRequest { node: alive.replica.node(), holdings, overspend, bound, stamps };
        self.spawn(self.clone().run_provider(request.clone(), sent, responder));
        let response = tokio::time::timeout(PROVIDER_TIMEOUT, response).await;
        alive.process.runnable().await;
        // A request stops counting as running once its node has the response, times out or crashes (I11).
        drop(permits);
        let (settlement, usage) = match response {
            Ok(Ok(ProviderResponse::Usage(actual))) => (Settlement::Reported(cost(actual)), Some(actual)),
            Ok(Ok(ProviderResponse::Failure)) => (Settlement::Free, None),
            Ok(Err(_)) | Err(_) => (Settlement::IN_FULL, None),
        };
        settlement.apply(&alive.funds, reservation, cost(bound)).await;
        if let Some(actual) = usage {
            // The client would see the end of the response now, so no crash may lose the overrun.
            self.checker.lock().overrun_delivered(&sent_holdings, actual);
        }
    }
}

/// Returns how long after a revocation's commit a node may still admit the key (G3).
fn revocation_limit() -> Duration {
    Duration::from(quorate_lease::RevocationBound::DEFAULT.span()).mul_f64(1.002)
}

/// Returns whether a node knows that a key is revoked. It lets only a few requests with such keys wait.
fn is_revoked(alive: &LiveNode, key: &str) -> bool {
    let catalog = alive.replica.state().catalog.read();
    catalog.identify(key).is_some_and(|(id, _)| catalog.keys().get(&id).is_some_and(|key| key.is_revoked()))
}

/// Returns the headers of a request with this key.
fn headers(request: &RequestPlan, key: &str) -> HeaderMap {
    let bearer = format!("Bearer {key}").parse().expect("a key is legal in a header");
    let mut headers = HeaderMap::from_iter([(AUTHORIZATION, bearer)]);
    if request.is_impatient {
        headers.insert("x-quorate-max-wait-ms", request.patience_ms.into());
    }
    headers
}

/// Returns the attribution of a request: the route, no tags, and any end user.
fn attribution(request: &RequestPlan) -> Attribution {
    let route = ROUTE.parse().expect("letters are a name");
    let named = |number: u64| EndUser::Is(number.to_string().try_into().expect("digits are an id"));
    Attribution { route, tags: Tags::default(), end_user: request.end_user.map_or(EndUser::Unsaid, named) }
}
