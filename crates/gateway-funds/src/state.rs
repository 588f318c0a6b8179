//! The state that request handlers and the funds worker share.

use crate::reachability::{InVain, Reach, STANDSTILL};
use crate::waiters::Desk;
use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use quorate_domain::{Clock, MonoTime};
use quorate_gateway_replica::{Journal, Replica};
use quorate_wallet::{Overdrafts, Refusal, Wallet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, Notify, watch};

pub(crate) struct Shared {
    pub(crate) replica: Arc<dyn Replica>,
    pub(crate) journal: Arc<dyn Journal>,
    pub(crate) clock: Arc<dyn Clock>,
    /// `None` until the first session is open, and after the last one is closed.
    pub(crate) wallet: ArcSwapOption<Wallet>,
    pub(crate) desk: Desk,
    pub(crate) flush: Notify,
    pub(crate) sync: Notify,
    /// What this node has overspent; `None` until the first session is open. They outlive sessions.
    pub(crate) overdrafts: Mutex<Option<Arc<Overdrafts>>>,
    pub(crate) reach: Mutex<Reach>,
    /// Whether anything was overspent since the ledger answered.
    pub(crate) overspends: AtomicBool,
    /// Held while a wallet's marks are on their way to the journal: who reads it knows then that nothing of an earlier session is still to come.
    pub(crate) flushing: AsyncMutex<()>,
    /// Changes whenever the journal was written, or a session ended.
    pub(crate) written: watch::Sender<()>,
}

impl Shared {
    /// The ledger has answered.
    pub(crate) fn was_answered(&self) {
        *self.reach.lock() = Reach { answered: self.clock.mono(), in_vain: None };
        if self.overspends.swap(false, Ordering::AcqRel) {
            tracing::info!("a majority is reached again: nothing is overspent any more");
        }
    }

    /// The ledger was asked at `sent` and has not answered within `limit`. That says nothing if the node had a lease when it asked, if
    /// another question was answered since, or if it took longer than that to notice: the process stood still.
    pub(crate) fn was_not_answered(&self, sent: MonoTime, limit: Duration) {
        let (now, lease) = (self.clock.mono(), self.replica.lease());
        let mut reach = self.reach.lock();
        if lease.is_fresh(sent) || sent <= reach.answered || now.since(sent) > limit + STANDSTILL {
            return;
        }
        let earlier = reach.in_vain.filter(|earlier| earlier.goes_on(now, lease));
        let (since, questions) = earlier.map_or((sent, 0), |earlier| (earlier.since, earlier.questions));
        reach.in_vain = Some(InVain { since, until: now, questions: questions.saturating_add(1) });
    }

    /// Ends a session on this node that is over for the ledger.
    pub(crate) fn fence(&self, wallet: &Wallet) {
        wallet.fence();
        self.ended(wallet);
    }

    /// The node leaves.
    pub(crate) fn drain(&self, wallet: &Wallet) {
        wallet.drain();
        self.ended(wallet);
    }

    /// Nothing more is reserved in the name of a session: whoever waits is told.
    fn ended(&self, wallet: &Wallet) {
        self.desk.refuse_all(wallet, Refusal::Unavailable);
        self.written.send_replace(());
    }

    pub(crate) fn serve(&self, wallet: &Wallet) {
        self.desk.serve(wallet, self.clock.mono());
    }
}
