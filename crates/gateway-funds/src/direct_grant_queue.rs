//! The requests for direct grants that wait for the next message.

use parking_lot::Mutex;
use quorate_ledger::{DirectRequest, DirectResponse};
use tokio::sync::{Notify, oneshot};

/// The most callers in one message, which must fit in a log entry.
const CALLERS_MAX: usize = 128;

/// One caller's requests, and the channel for their responses.
pub(crate) type Caller = (Vec<DirectRequest>, oneshot::Sender<Vec<DirectResponse>>);

#[derive(Default)]
pub(crate) struct DirectGrantQueue {
    callers: Mutex<Vec<Caller>>,
    pub(crate) is_due: Notify,
}

impl DirectGrantQueue {
    pub(crate) fn push(&self, requests: Vec<DirectRequest>) -> oneshot::Receiver<Vec<DirectResponse>> {
        let (sender, receiver) = oneshot::channel();
        self.callers.lock().push((requests, sender));
        self.is_due.notify_one();
        receiver
    }

    /// Removes the callers that are still waiting, and returns them in batches. There is at least one batch.
    pub(crate) fn take(&self) -> Vec<Vec<Caller>> {
        let mut callers = std::mem::take(&mut *self.callers.lock());
        callers.retain(|(_, sender)| !sender.is_closed());
        let n_batches = callers.len().div_ceil(CALLERS_MAX).max(1);
        let mut callers = callers.into_iter();
        (0..n_batches).map(|_| callers.by_ref().take(CALLERS_MAX).collect()).collect()
    }
}
