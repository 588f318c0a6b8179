//! Carries out a drain that an operator requested, and reports its progress.
//!
//! The node learns of the drain from its replica's node table. The drain can be cancelled at any point, and
//! the process keeps running. The shutdown after SIGTERM is in [`super::run_node`].

use quorate_domain::{Clock, LogTime, NodeId};
use quorate_gateway::replica::{NotHandedOver, Replica};
use quorate_gateway::{Funds, Proxy};
use quorate_membership::{Command, Progress, Report, Standing};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

/// The timeout of a progress report, which is one log entry.
const REPORT_LIMIT: Duration = Duration::from_secs(2);
/// The interval at which the number of running requests is reported.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// The delay before a report or a check is repeated.
const PAUSE: Duration = Duration::from_millis(500);

/// The steps of an operator's drain on this node.
pub(crate) struct Leaving {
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
pub(crate) enum Duty {
    Serve,
    /// The node must drain. `since` distinguishes one drain from the next.
    Leave {
        since: LogTime,
        within: Option<Duration>,
    },
    /// The node must hold no grants, and wait.
    Rest,
}

/// The result of waiting for requests to finish.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Left {
    /// No request is running and none is admitted. Holds the number of requests that were cut off.
    Idle(usize),
    /// The drain was cancelled. Another drain may have been requested since.
    TakenBack,
}

impl Leaving {
    /// Waits until this node must stop serving, and returns the order.
    pub(crate) async fn asked(&self) -> Duty {
        self.until(|duty| duty != Duty::Serve).await
    }

    /// Stops serving, unless the order changes first.
    ///
    /// The node turns unready, waits for load balancers, transfers leadership and stops admitting requests.
    /// It then waits for running requests, and cuts them off at the deadline.
    pub(crate) async fn become_idle(&self, asked: Duty) -> Left {
        tracing::info!("draining this node");
        tokio::select! {
            cut = self.finish(asked) => Left::Idle(cut),
            _ = self.until(|duty| duty != asked) => Left::TakenBack,
        }
    }

    async fn finish(&self, asked: Duty) -> usize {
        let begun = self.clock.mono();
        self.proxy.begin_drain();
        self.tell(Report::Progress(Progress::Unready)).await;
        tokio::time::sleep(self.unready).await;
        if self.leads() {
            self.tell(Report::Progress(Progress::HandingOver)).await;
            self.has_left_the_lead().await;
        }
        self.proxy.close();
        let within = match asked {
            Duty::Leave { within: Some(within), .. } => within,
            Duty::Leave { within: None, .. } | Duty::Serve | Duty::Rest => self.unready + self.drain,
        };
        let left = within.saturating_sub(self.clock.mono().since(begun));
        tokio::select! {
            biased;
            cut = self.proxy.finish(left) => cut,
            never = self.tell_of_requests() => match never {},
        }
    }

    async fn tell_of_requests(&self) -> Infallible {
        loop {
            let requests = u64::try_from(self.proxy.in_flight()).unwrap_or(u64::MAX);
            self.tell(Report::Progress(Progress::Finishing { requests })).await;
            tokio::time::sleep(REPORT_EVERY).await;
        }
    }

    /// Reports that the node is returning its grants, and how many requests were cut off.
    pub(crate) async fn tell_returning(&self, cut: usize) {
        if cut > 0 {
            tracing::warn!(cut, "requests did not end before the deadline of the drain, and were cut off");
        }
        let cut = u64::try_from(cut).unwrap_or(u64::MAX);
        self.tell(Report::Progress(Progress::Returning { cut })).await;
    }

    /// Returns whether the ledger has a live session of this node. Without a quorum, it assumes that there is
    /// one.
    pub(crate) async fn has_a_session(&self) -> bool {
        let is_known = self.replica.read_barrier(REPORT_LIMIT).await.is_ok();
        let ledger = self.replica.ledger().read();
        !is_known || ledger.is_live(ledger.latest_session(self.replica.node()))
    }

    /// Waits until the node has a session again.
    pub(crate) async fn opened(&self, funds: &Funds) {
        while !funds.is_open() {
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Waits until the node must serve again.
    ///
    /// Meanwhile it reports the drain as complete whenever the node table says otherwise. A report may be
    /// lost, and a drain may be cancelled and requested again before this node sees either change.
    ///
    /// `handover` runs first, because a drained node may be removed at once. Cancelling the drain interrupts
    /// it.
    pub(crate) async fn rest(&self, handover: Option<impl Future<Output = ()>>) {
        tokio::select! {
            _ = futures_util::future::OptionFuture::from(handover) => {}
            _ = self.until(|duty| duty == Duty::Serve) => return,
        }
        tracing::info!("this node is drained");
        loop {
            match self.duty() {
                Duty::Serve => return,
                Duty::Leave { .. } => {
                    if self.has_left_the_lead().await {
                        self.tell(Report::Drained).await;
                    }
                    let heard = self.until(|duty| !matches!(duty, Duty::Leave { .. }));
                    drop(tokio::time::timeout(PAUSE, heard).await);
                }
                Duty::Rest => drop(self.until(|duty| duty != Duty::Rest).await),
            }
        }
    }

    /// Admits requests again.
    pub(crate) fn return_to_work(&self) {
        tracing::info!("the drain was cancelled; serving again");
        self.proxy.reopen();
    }

    async fn until(&self, is_so: impl Fn(Duty) -> bool) -> Duty {
        let mut applied = self.replica.applied();
        loop {
            let duty = self.duty();
            if is_so(duty) {
                return duty;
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
    fn duty(&self) -> Duty {
        let (table, node) = (self.replica.membership().read(), self.replica.node());
        match table.get(node) {
            None if table.is_gone(node) => Duty::Rest,
            None => Duty::Serve,
            Some(own) if own.boot != self.replica.boot() => Duty::Serve,
            Some(own) => match &own.standing {
                Standing::Serving => Duty::Serve,
                Standing::Draining(drain) => Duty::Leave {
                    since: drain.since,
                    within: drain.deadline.map(|deadline| deadline.since(drain.since).into()),
                },
                Standing::Drained { .. } => Duty::Rest,
            },
        }
    }

    fn leads(&self) -> bool {
        let own: NodeId = self.replica.node();
        self.replica.status().leader == Some(own)
    }

    /// Transfers leadership if this node leads. Returns `true` if it no longer leads, or if no other node can
    /// lead.
    async fn has_left_the_lead(&self) -> bool {
        if !self.leads() {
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
    async fn tell(&self, report: Report) {
        let (node, boot) = (self.replica.node(), self.replica.boot());
        let told =
            self.replica.propose_membership(Command::Report { node, boot, report }, REPORT_LIMIT).await;
        if let Err(unavailable) = &told {
            tracing::debug!(%unavailable, ?report, "cannot report the drain's progress");
        }
    }
}
