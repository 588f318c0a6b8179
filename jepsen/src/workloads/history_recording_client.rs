//! A workload client, which performs one operation at a time and records it in the history.

use crate::history::{Kind, Process};
use crate::history_recorder::Actor;
use crate::set_up_test_cluster::{Environment, Phase};
use anyhow::Result;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;

/// More operations than a run has. Each client has a range of this many numbers for its additional clients.
const OPERATIONS_MAX: u64 = 100_000_000;

/// One client, with its own stream of random numbers.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) env: Arc<Environment>,
    pub(crate) rng: ChaCha8Rng,
    /// The client's fixed number within the workload.
    pub(crate) number: u64,
    /// The client's process number in the history. It changes after each operation with an unknown outcome.
    process: u64,
    n_clients: u64,
    n_operations: u64,
}

impl Client {
    pub(crate) fn new(env: Arc<Environment>, number: u64, n_clients: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(env.seed);
        // Clients use the streams from 2^32 up, because the nemeses and the switch use lower ones.
        rng.set_stream((1 << 32) + number);
        Self { env, rng, number, process: number, n_clients, n_operations: 0 }
    }

    /// Creates `count` additional clients for concurrent operations. Each call returns new ones.
    pub(crate) fn others(&mut self, count: u64) -> Vec<Self> {
        let first = (self.number + 1) * OPERATIONS_MAX + self.n_operations;
        self.n_operations += count;
        // Their process numbers advance in steps that skip every client's range.
        let n_clients = (self.n_clients + 1) * OPERATIONS_MAX;
        (first..first + count).map(|number| Self::new(Arc::clone(&self.env), number, n_clients)).collect()
    }

    /// Returns an id that is unique within the run.
    pub(crate) fn fresh_name(&mut self) -> String {
        self.n_operations += 1;
        format!("{}-{}", self.number, self.n_operations)
    }

    /// Returns the index of a random node.
    pub(crate) fn any_node(&mut self) -> usize {
        self.rng.random_range(0..self.env.nodes.len())
    }

    /// Runs `action` as operation `f` on a node, and records its invocation and completion.
    ///
    /// # Errors
    /// Fails if the history cannot be written.
    pub(crate) async fn perform<A: Serialize>(
        &mut self,
        f: &str,
        node: usize,
        input: impl Serialize,
        action: impl Future<Output = (Kind, A)>,
    ) -> Result<Kind> {
        let actor =
            Actor { process: Process::Client(self.process), node: Some(self.env.nodes[node].name.clone()) };
        self.env.recorder.record(&actor, Kind::Invoke, f, input)?;
        let (kind, answer) = action.await;
        self.env.recorder.record(&actor, kind, f, answer)?;
        if kind == Kind::Info {
            self.process += self.n_clients;
        }
        Ok(kind)
    }

    /// Sleeps for a random time with this average.
    pub(crate) async fn pause(&mut self, average: Duration) {
        tokio::time::sleep(average.mul_f64(self.rng.random_range(0.0..2.0))).await;
    }

    /// Returns the run's current phase.
    pub(crate) fn phase(&self) -> Phase {
        *self.env.phase.borrow()
    }
}
