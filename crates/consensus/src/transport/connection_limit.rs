//! Limits concurrent connection tasks. At the limit, a new connection aborts the oldest.

use std::collections::VecDeque;
use std::future::Future;
use tokio::task::{AbortHandle, JoinSet};

/// A bounded set of connection tasks.
#[derive(Debug)]
pub(super) struct ConnectionLimit<T> {
    max: usize,
    tasks: JoinSet<T>,
    /// The oldest task is first.
    running: VecDeque<AbortHandle>,
}

impl<T: Send + 'static> ConnectionLimit<T> {
    pub(super) fn new(max: usize) -> Self {
        Self { max, tasks: JoinSet::new(), running: VecDeque::new() }
    }

    /// Spawns a task. At the limit, aborts the oldest one first.
    pub(super) fn spawn(&mut self, task: impl Future<Output = T> + Send + 'static) {
        self.running.retain(|running| !running.is_finished());
        if self.running.len() >= self.max
            && let Some(oldest) = self.running.pop_front()
        {
            oldest.abort();
        }
        self.running.push_back(self.tasks.spawn(task));
    }

    /// Waits for the next task that completes, and returns its result.
    pub(super) async fn next(&mut self) -> T {
        loop {
            match self.tasks.join_next().await {
                Some(Ok(done)) => return done,
                // The task was aborted or panicked.
                Some(Err(_)) => {}
                None => std::future::pending().await,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};

    #[tokio::test]
    async fn a_new_task_aborts_the_oldest_only_at_the_limit() {
        let mut limit = ConnectionLimit::new(2);
        limit.spawn(pending());
        limit.spawn(pending());
        for task in 1..=3 {
            limit.spawn(ready(task));
            assert_eq!(limit.next().await, task);
        }
        let remaining = limit.running.iter().filter(|running| !running.is_finished()).count();
        assert_eq!(remaining, 1, "only the oldest task was aborted");
    }
}
