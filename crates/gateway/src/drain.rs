//! Counts the requests in flight, and stops them in steps when the node drains or shuts down.

mod read_on;

pub(crate) use read_on::ReadOnSlot;

use parking_lot::Mutex;
use read_on::ReadOnSlots;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

/// The time that requests have to settle and to notify their clients after the node cuts them off.
pub const CUT_LIMIT: Duration = Duration::from_secs(2);

/// The drain state of a node. Both tokens are replaced when the node serves again.
#[derive(Debug, Default)]
pub(crate) struct Drain {
    in_flight: TaskTracker,
    pub(crate) read_on: ReadOnSlots,
    is_draining: AtomicBool,
    is_closed: AtomicBool,
    stop_waiting: Mutex<CancellationToken>,
    cut_off: Mutex<CancellationToken>,
}

impl Drain {
    /// Counts a request as in flight until the token is dropped.
    pub(crate) fn track(&self) -> TaskTrackerToken {
        self.in_flight.token()
    }

    /// Spawns a task that a drain waits for.
    pub(crate) fn spawn<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.in_flight.spawn(task)
    }

    /// Returns the number of requests in flight, including those whose body is still being read.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight.len()
    }

    /// Makes the readiness probe fail. Requests are still served.
    pub(crate) fn begin(&self) {
        self.is_draining.store(true, Ordering::Release);
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::Acquire)
    }

    /// Rejects queued requests.
    pub(crate) fn reject_queued(&self) {
        self.stop_waiting.lock().cancel();
    }

    /// Returns the token that is cancelled when requests may no longer queue.
    pub(crate) fn stop_waiting(&self) -> CancellationToken {
        self.stop_waiting.lock().clone()
    }

    /// Rejects new and queued requests.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::SeqCst);
        self.reject_queued();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::SeqCst)
    }

    /// Returns a token that is cancelled when running requests are cut off.
    ///
    /// Each attempt gets a child token, because streams poll it for every chunk and would contend for one
    /// lock.
    pub(crate) fn cut_off(&self) -> CancellationToken {
        self.cut_off.lock().child_token()
    }

    /// Waits for all requests, cuts off those that still run after `grace`, and returns their number.
    pub(crate) async fn finish(&self, grace: Duration) -> usize {
        self.in_flight.close();
        if tokio::time::timeout(grace, self.in_flight.wait()).await.is_ok() {
            return 0;
        }
        let unfinished = self.in_flight();
        self.cut_off.lock().cancel();
        drop(tokio::time::timeout(CUT_LIMIT, self.in_flight.wait()).await);
        unfinished
    }

    /// Cancels the drain, so that the node serves again.
    pub(crate) fn reopen(&self) {
        *self.stop_waiting.lock() = CancellationToken::new();
        *self.cut_off.lock() = CancellationToken::new();
        self.in_flight.reopen();
        self.is_closed.store(false, Ordering::SeqCst);
        self.is_draining.store(false, Ordering::Release);
    }
}

/// Moves a request into a task of its own, so that a client that disconnects does not cancel it.
///
/// The future must own the request's token from [`Drain::track`]. A drain then waits for it and counts it
/// once.
#[expect(clippy::disallowed_methods, reason = "the drain waits for the token that the future owns")]
#[inline(always)]
pub(crate) fn detach(request: impl Future<Output = ()> + Send + 'static) {
    // Tokio copies a task's future several times while spawning it, and these have many kilobytes. Inlining
    // lets the compiler build it in the box.
    tokio::spawn(Box::pin(request));
}
