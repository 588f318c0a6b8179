//! Carries out a drain that an operator requested, and reports its progress.
//!
//! The node learns of the drain from its replica's node table. The drain can be cancelled at any point, and
//! the process keeps running. The shutdown after SIGTERM is in [`super::shut_down`].

use quorate_domain::{Clock, LogTime};
use quorate_gateway::replica::{NotHandedOver, Replica};
use quorate_gateway::{Funds, Proxy};
use quorate_membership::{Command, NodeState, Progress, Report};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

/// The timeout of a progress report, which is one log entry.
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);
/// The interval at which the number of running requests is reported.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The delay before a report or a check is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// The steps of an operator's drain on this node.
pub(crate) struct OperatorDrain {
    pub(crate) replica: Arc<dyn Replica>,
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) clock: Arc<dyn Clock>,
    /// How long the node is unready before it rejects requests, so that load balancers notice.
    pub(crate) unready: Duration,
    /// How long requests may run after that, unless the operator sets a deadline.
    pub(crate) drain: Duration,
}

/// The state that the node table prescribes for this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrainOrder {
    Serve,
    /// The node must drain. `since` distinguishes one drain from the next.
    Drain {
        since: LogTime,
        within: Option<Duration>,
    },
    /// The node must hold no grants, and wait.
    StayDrained,
}

/// The result of waiting for requests to finish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DrainOutcome {
    /// No request is running and none is admitted. Holds the number of requests that were cut off.
    Idle(usize),
    /// The drain was cancelled. Another drain may have been requested since.
    Cancelled,
}

impl OperatorDrain {
    /// Waits until this node must stop serving, and returns the order.
    pub(crate) async fn wait_for_order(&self) -> DrainOrder {
        self.wait_until(|order| order != DrainOrder::Serve).await
    }

    /// Stops serving, unless the order changes first.
    ///
    /// The node turns unready, waits for load balancers, transfers leadership and stops admitting requests.
    /// It then waits for running requests, and cuts them off at the deadline.
    pub(crate) async fn stop_serving(&self, requested: DrainOrder) -> DrainOutcome {
        tracing::info!("draining this node");
        tokio::select! {
            cut = self.finish(requested) => DrainOutcome::Idle(cut),
            _ = self.wait_until(|order| order != requested) => DrainOutcome::Cancelled,
        }
    }

    async fn finish(&self, requested: DrainOrder) -> usize {
        let started = self.clock.mono();
        self.proxy.begin_drain();
        self.report(Report::Progress(Progress::Unready)).await;
        tokio::time::sleep(self.unready).await;
        if self.is_leader() {
            self.report(Report::Progress(Progress::HandingOver)).await;
            self.give_up_leadership().await;
        }
        self.proxy.close();
        let within = match requested {
            DrainOrder::Drain { within: Some(within), .. } => within,
            DrainOrder::Drain { within: None, .. } | DrainOrder::Serve | DrainOrder::StayDrained => {
                self.unready + self.drain
            }
        };
        let left = within.saturating_sub(self.clock.mono().since(started));
        tokio::select! {
            biased;
            cut = self.proxy.finish(left) => cut,
            never = self.report_running_requests() => match never {},
        }
    }

    async fn report_running_requests(&self) -> Infallible {
        loop {
            let requests = u64::try_from(self.proxy.in_flight()).unwrap_or(u64::MAX);
            self.report(Report::Progress(Progress::Finishing { requests })).await;
            tokio::time::sleep(REPORT_INTERVAL).await;
        }
    }

    /// Reports that the node is returning its grants, and how many requests were cut off.
    pub(crate) async fn report_returning_grants(&self, cut: usize) {
        if cut > 0 {
            tracing::warn!(cut, "requests did not end before the deadline of the drain, and were cut off");
        }
        let cut = u64::try_from(cut).unwrap_or(u64::MAX);
        self.report(Report::Progress(Progress::Returning { cut })).await;
    }

    /// Returns whether the ledger has a live session of this node. Without a quorum, it assumes that there is
    /// one.
    pub(crate) async fn has_live_session(&self) -> bool {
        let is_known = self.replica.read_barrier(REPORT_TIMEOUT).await.is_ok();
        let ledger = self.replica.ledger().read();
        !is_known || ledger.is_live(ledger.latest_session(self.replica.node()))
    }

    /// Waits until the node has a session again.
    pub(crate) async fn wait_for_session(&self, funds: &Funds) {
        while !funds.is_open() {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Waits until the node must serve again.
    ///
    /// Meanwhile it reports the drain as complete whenever the node table says otherwise. A report may be
    /// lost, and a drain may be cancelled and requested again before this node sees either change.
    ///
    /// `handover` runs first, because a drained node may be removed at once. Cancelling the drain interrupts
    /// it.
    pub(crate) async fn stay_drained(&self, handover: Option<impl Future<Output = ()>>) {
        tokio::select! {
            _ = futures_util::future::OptionFuture::from(handover) => {}
            _ = self.wait_until(|order| order == DrainOrder::Serve) => return,
        }
        tracing::info!("this node is drained");
        loop {
            match self.current_order() {
                DrainOrder::Serve => return,
                DrainOrder::Drain { .. } => {
                    if self.give_up_leadership().await {
                        self.report(Report::Drained).await;
                    }
                    let changed = self.wait_until(|order| !matches!(order, DrainOrder::Drain { .. }));
                    drop(tokio::time::timeout(RETRY_DELAY, changed).await);
                }
                DrainOrder::StayDrained => {
                    self.wait_until(|order| order != DrainOrder::StayDrained).await;
                }
            }
        }
    }

    /// Admits requests again.
    pub(crate) fn resume_serving(&self) {
        tracing::info!("the drain was cancelled; serving again");
        self.proxy.reopen();
    }

    async fn wait_until(&self, condition: impl Fn(DrainOrder) -> bool) -> DrainOrder {
        let mut applied = self.replica.applied();
        loop {
            let order = self.current_order();
            if condition(order) {
                return order;
            }
            if applied.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }

    /// Reads this node's order from the node table.
    ///
    /// A record from an earlier start of this node does not apply to this start. A removed node stops
    /// serving, since its peers are about to reject it.
    fn current_order(&self) -> DrainOrder {
        let (table, node) = (self.replica.membership().read(), self.replica.node());
        match table.get(node) {
            None if table.is_gone(node) => DrainOrder::StayDrained,
            None => DrainOrder::Serve,
            Some(own) if own.boot != self.replica.boot() => DrainOrder::Serve,
            Some(own) => match &own.standing {
                NodeState::Serving => DrainOrder::Serve,
                NodeState::Draining(drain) => DrainOrder::Drain {
                    since: drain.since,
                    within: drain.deadline.map(|deadline| deadline.since(drain.since).into()),
                },
                NodeState::Drained { .. } => DrainOrder::StayDrained,
            },
        }
    }

    fn is_leader(&self) -> bool {
        self.replica.status().leader == Some(self.replica.node())
    }

    /// Transfers leadership if this node leads. Returns `true` if it no longer leads, or if no other node can
    /// lead.
    async fn give_up_leadership(&self) -> bool {
        if !self.is_leader() {
            return true;
        }
        match self.replica.transfer_leadership(None).await {
            Ok(_) => true,
            Err(error) => {
                tracing::info!(%error, "leadership transfer failed");
                error == NotHandedOver::NoHeir
            }
        }
    }

    /// Proposes a progress report. A failure is only logged, because only the operator's view depends on it.
    async fn report(&self, report: Report) {
        let (node, boot) = (self.replica.node(), self.replica.boot());
        let proposed =
            self.replica.propose_membership(Command::Report { node, boot, report }, REPORT_TIMEOUT).await;
        if let Err(unavailable) = &proposed {
            tracing::debug!(%unavailable, ?report, "cannot report the drain's progress");
        }
    }
}
