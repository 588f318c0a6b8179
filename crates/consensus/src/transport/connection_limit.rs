//! So many connections side by side. Whoever comes when all places are taken gets that of the one that has been there longest.

use std::collections::VecDeque;
use std::future::Future;
use tokio::task::{AbortHandle, JoinSet};

/// Tasks, each at its place.
#[derive(Debug)]
pub(super) struct Places<T> {
    max: usize,
    tasks: JoinSet<T>,
    /// Who came first is first.
    taken: VecDeque<AbortHandle>,
}

impl<T: Send + 'static> Places<T> {
    pub(super) fn new(max: usize) -> Self {
        Self { max, tasks: JoinSet::new(), taken: VecDeque::new() }
    }

    /// Gives a place to a task, and runs it.
    pub(super) fn take(&mut self, task: impl Future<Output = T> + Send + 'static) {
        self.taken.retain(|taken| !taken.is_finished());
        if self.taken.len() >= self.max
            && let Some(oldest) = self.taken.pop_front()
        {
            oldest.abort();
        }
        self.taken.push_back(self.tasks.spawn(task));
    }

    /// What came of the next task that ends by itself. Waits while there is none.
    pub(super) async fn next(&mut self) -> T {
        loop {
            match self.tasks.join_next().await {
                Some(Ok(done)) => return done,
                // It had to leave.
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
    async fn who_has_been_there_longest_makes_room_and_who_is_done_needs_none() {
        let mut places = Places::new(2);
        places.take(pending());
        places.take(pending());
        for newcomer in 1..=3 {
            places.take(ready(newcomer));
            assert_eq!(places.next().await, newcomer);
        }
        let stay = places.taken.iter().filter(|taken| !taken.is_finished()).count();
        assert_eq!(stay, 1, "one of the two had to leave, and the other need not");
    }
}
