//! Task groups that own a node's background tasks, so that shutdown can wait for them. No other file may
//! spawn tasks.

use futures_util::future::BoxFuture;
use std::time::Duration;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;

/// The effect that a task's end has on the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnEnd {
    /// The node stops, because it cannot run without the task.
    StopNode,
    /// The node keeps running, unless the task failed.
    Ignore,
}

/// A group of tasks that are stopped together.
#[derive(Debug, Default)]
pub struct Tasks {
    running: JoinSet<TaskExit>,
    stop: CancellationToken,
    /// The runtime of its tasks, if that is not the caller's.
    runtime: Option<Handle>,
}

/// Worker threads for client traffic alone. However long their queues get, the operating system still runs
/// the threads that send heartbeats, renew the lease and serve the admin API.
#[derive(Debug)]
pub(crate) struct ClientThreads(Option<Runtime>);

impl ClientThreads {
    pub(crate) fn start() -> std::io::Result<Self> {
        Ok(Self(Some(Builder::new_multi_thread().thread_name("client").enable_all().build()?)))
    }

    /// Returns a group whose tasks, and all that they spawn, run on these threads.
    pub(crate) fn tasks(&self) -> Tasks {
        Tasks { runtime: self.0.as_ref().map(|runtime| runtime.handle().clone()), ..Tasks::default() }
    }
}

impl Drop for ClientThreads {
    fn drop(&mut self) {
        // An ordinary drop blocks, which an asynchronous caller must not do.
        self.0.take().into_iter().for_each(Runtime::shutdown_background);
    }
}

/// The result of a finished task.
#[derive(Debug)]
pub struct TaskExit {
    /// The task's name.
    pub name: &'static str,
    /// The effect of its end.
    pub on_end: OnEnd,
    /// Its error, if it failed.
    pub error: Option<anyhow::Error>,
}

impl Tasks {
    /// Creates a group whose tasks end when `stop` is cancelled.
    #[must_use]
    pub fn new(stop: CancellationToken) -> Self {
        Self { running: JoinSet::new(), stop, runtime: None }
    }

    /// Returns the token that tells the group's tasks to end.
    #[must_use]
    pub fn stop(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Starts a task.
    pub fn spawn<F>(&mut self, name: &'static str, on_end: OnEnd, task: F)
    where
        F: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        self.spawn_boxed(name, on_end, Box::pin(task));
    }

    /// Takes one type of future, so that Tokio's task code is compiled once and not for each task.
    fn spawn_boxed(
        &mut self,
        name: &'static str,
        on_end: OnEnd,
        task: BoxFuture<'static, anyhow::Result<()>>,
    ) {
        let runtime = self.runtime.clone().unwrap_or_else(Handle::current);
        self.running.spawn_on(async move { TaskExit { name, on_end, error: task.await.err() } }, &runtime);
    }

    /// Starts a task that needs no clean-up, and is dropped when the group stops.
    pub fn spawn_until_stop(&mut self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop();
        self.spawn(name, OnEnd::Ignore, async move {
            stop.run_until_cancelled(work).await;
            Ok(())
        });
    }

    /// Waits until a task fails, or until one with [`OnEnd::StopNode`] ends.
    pub async fn first_fatal(&mut self) -> TaskExit {
        loop {
            match self.running.join_next().await {
                Some(Ok(ended)) if ended.on_end == OnEnd::StopNode || ended.error.is_some() => return ended,
                Some(Ok(_)) => {}
                Some(Err(panicked)) => return TaskExit::of_panic(panicked),
                None => std::future::pending().await,
            }
        }
    }

    /// Tells all tasks to end, and waits up to `grace`. Returns the tasks that failed, and the number that
    /// were aborted.
    pub async fn drain(mut self, grace: Duration) -> (Vec<TaskExit>, usize) {
        self.stop.cancel();
        let mut failed = Vec::new();
        let finished = async {
            while let Some(joined) = self.running.join_next().await {
                let ended = joined.unwrap_or_else(TaskExit::of_panic);
                if ended.error.is_some() {
                    failed.push(ended);
                }
            }
        };
        // Dropping the set aborts the tasks that are still running at the deadline.
        drop(tokio::time::timeout(grace, finished).await);
        (failed, self.running.len())
    }
}

impl TaskExit {
    fn of_panic(panicked: JoinError) -> Self {
        Self { name: "a task", on_end: OnEnd::StopNode, error: Some(panicked.into()) }
    }
}
