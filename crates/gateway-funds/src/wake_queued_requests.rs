//! Wakes queued requests when the wallet serves or rejects them.

use parking_lot::Mutex;
use quorate_domain::{MonoTime, PlaceId, SessionId};
use quorate_wallet::{Charge, Need, Refusal, Reservation, Wallet};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::{Notify, oneshot};

/// The channels that wake queued requests. The queue itself is in the [`Wallet`].
pub(crate) struct Waiters {
    /// Keyed by session too, because each wallet numbers its own queue. The map is ordered so that waiters
    /// are woken in a deterministic order.
    senders: Mutex<BTreeMap<WaiterKey, Sender>>,
    capacity: usize,
}

struct Sender {
    channel: oneshot::Sender<WaitResult>,
    outage_deadline: MonoTime,
}

type WaiterKey = (SessionId, PlaceId);
type WaitResult = Result<ReservationGuard, Refusal>;

/// A reservation in transit to its request. It is cancelled on drop, so a request that has gone away is
/// charged nothing.
struct ReservationGuard(Option<Reservation>);

impl Drop for ReservationGuard {
    fn drop(&mut self) {
        if let Some(reservation) = self.0.take() {
            reservation.cancel();
        }
    }
}

/// A request's place in the queue. Dropping it removes the request from the queue.
pub(crate) struct Waiter<'a> {
    waiters: &'a Waiters,
    wake_journal_writer: &'a Notify,
    wallet: Arc<Wallet>,
    id: PlaceId,
    receiver: oneshot::Receiver<WaitResult>,
}

impl Waiters {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { senders: Mutex::default(), capacity }
    }

    /// Queues a request. Returns `None` if the queue is full or the session has ended.
    pub(crate) fn queue<'a>(
        &'a self,
        wallet: &Arc<Wallet>,
        request: &QueuedRequest<'_>,
        wake_journal_writer: &'a Notify,
    ) -> Option<Waiter<'a>> {
        let mut senders = self.senders.lock();
        // A request that queued after `reject_all` would never be woken.
        if senders.len() >= self.capacity || !wallet.is_open() {
            return None;
        }
        let (channel, receiver) = oneshot::channel();
        // Queue under the lock, so that the request cannot be woken before its sender is registered.
        let id = wallet.queue(request.budgets.into(), *request.need, request.now, request.deadline);
        senders.insert((wallet.session(), id), Sender { channel, outage_deadline: request.outage_deadline });
        Some(Waiter { waiters: self, wake_journal_writer, wallet: Arc::clone(wallet), id, receiver })
    }

    /// Wakes each request that the wallet can now serve.
    pub(crate) fn serve(&self, wallet: &Wallet, now: MonoTime) {
        for (id, reservation) in wallet.serve(now) {
            self.wake((wallet.session(), id), Ok(ReservationGuard(Some(reservation))));
        }
    }

    /// Returns whether a request keeps its place although the ledger has not decided in time.
    pub(crate) fn waits_for_ledger(&self, wallet: &Wallet, id: PlaceId, now: MonoTime) -> bool {
        self.senders.lock().get(&(wallet.session(), id)).is_some_and(|sender| now < sender.outage_deadline)
    }

    /// Removes a request from the queue and wakes it with `refusal`.
    pub(crate) fn reject(&self, wallet: &Wallet, id: PlaceId, refusal: Refusal) {
        wallet.leave(id);
        self.wake((wallet.session(), id), Err(refusal));
    }

    /// Rejects all queued requests of the wallet's session, which has ended.
    pub(crate) fn reject_all(&self, wallet: &Wallet, refusal: Refusal) {
        let keys: Vec<WaiterKey> = self.senders.lock().keys().copied().collect();
        for (session, id) in keys {
            if session == wallet.session() {
                self.reject(wallet, id, refusal);
            }
        }
    }

    fn wake(&self, key: WaiterKey, result: WaitResult) {
        if let Some(sender) = self.senders.lock().remove(&key) {
            // If the request has gone away, dropping the guard cancels its reservation.
            drop(sender.channel.send(result));
        }
    }
}

/// The parameters of a request that is about to queue.
pub(crate) struct QueuedRequest<'a> {
    pub(crate) budgets: &'a [Charge],
    pub(crate) need: &'a Need,
    /// When the request arrived.
    pub(crate) now: MonoTime,
    /// When its wait times out.
    pub(crate) deadline: MonoTime,
    /// Until when it waits for an unavailable ledger.
    pub(crate) outage_deadline: MonoTime,
}

impl Waiter<'_> {
    /// Waits until the request is served or rejected.
    pub(crate) async fn wait(mut self) -> Result<Reservation, Refusal> {
        match (&mut self.receiver).await {
            Ok(result) => result.and_then(ReservationGuard::into_reservation),
            Err(_closed) => Err(Refusal::Unavailable),
        }
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.wallet.leave(self.id);
        self.waiters.senders.lock().remove(&(self.wallet.session(), self.id));
        // Cancel a reservation that was never received, before the journal writer looks at what is free.
        self.receiver.close();
        drop(self.receiver.try_recv());
        if self.wallet.has_queued() {
            // It may now be another request's turn, or this one may have taken the headroom raised for another.
            self.wake_journal_writer.notify_one();
        }
    }
}

impl ReservationGuard {
    fn into_reservation(mut self) -> Result<Reservation, Refusal> {
        self.0.take().ok_or(Refusal::Unavailable)
    }
}
