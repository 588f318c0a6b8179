//! Polls a future again at once if it wakes itself.
//!
//! hyper passes each chunk through a channel. If one task holds both ends, that would cost a trip through the
//! scheduler for each chunk.

use futures_util::task::AtomicWaker;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

/// A waker that absorbs the wake-ups that arrive during a poll, and passes the others to the task.
#[derive(Debug)]
pub struct Repoller {
    rounds_max: usize,
    wakeups: Arc<Wakeups>,
    /// The waker of `wakeups`.
    waker: Waker,
}

impl Repoller {
    /// Creates one that yields to other tasks after this many polls in a row.
    #[must_use]
    pub fn new(rounds_max: usize) -> Self {
        let wakeups = Arc::<Wakeups>::default();
        Self { rounds_max, waker: Waker::from(Arc::clone(&wakeups)), wakeups }
    }

    /// Calls `poll` until it is ready, or waits for something outside the task.
    pub fn poll<T>(&self, task: &Context<'_>, mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>) -> Poll<T> {
        let (context, state) = (&mut Context::from_waker(&self.waker), &self.wakeups.state);
        for _ in 0..self.rounds_max {
            state.swap(Wakeups::POLLING, Ordering::AcqRel);
            if let ready @ Poll::Ready(_) = poll(context) {
                return ready;
            }
            self.wakeups.task.register(task.waker());
            let (from, to) = (Wakeups::POLLING, Wakeups::WAITING);
            if state.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok() {
                return Poll::Pending;
            }
        }
        task.waker().wake_by_ref();
        Poll::Pending
    }
}

#[derive(Debug, Default)]
struct Wakeups {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Wakeups {
    const WOKEN: u8 = 0;
    const POLLING: u8 = 1;
    const WAITING: u8 = 2;
}

impl Wake for Wakeups {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(Self::WOKEN, Ordering::AcqRel) == Self::WAITING {
            self.task.wake();
        }
    }
}
