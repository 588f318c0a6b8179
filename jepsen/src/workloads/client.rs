//! One client: it does one thing at a time, and notes it.

use crate::history::{Kind, Process};
use crate::history_recorder::Actor;
use crate::run_environment::{Environment, Phase};
use anyhow::Result;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use std::sync::Arc;
use std::time::Duration;

/// Somebody who asks.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) env: Arc<Environment>,
    pub(crate) rng: ChaCha8Rng,
    /// Which of the workload's clients it is: it stays the same.
    pub(crate) number: u64,
    /// Who it is in the history: somebody new after each operation of which nobody can tell what came of it.
    process: u64,
    n_clients: u64,
    n_operations: u64,
}

impl Client {
    pub(crate) fn new(env: Arc<Environment>, number: u64, n_clients: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(env.seed);
        // Streams from 2^32 on: nemeses and wires have others.
        rng.set_stream((1 << 32) + number);
        Self { env, rng, number, process: number, n_clients, n_operations: 0 }
    }

    /// Others who begin now, to do something at the same time.
    pub(crate) fn others(&self, count: u64) -> Vec<Self> {
        // Nobody has had these numbers: whoever takes another's place is one of the first million turns.
        let first = self.n_clients * 1_000_000;
        (first..first + count)
            .map(|number| Self::new(Arc::clone(&self.env), number, self.n_clients))
            .collect()
    }

    /// A name that no other operation of the run has.
    pub(crate) fn fresh_name(&mut self) -> String {
        self.n_operations += 1;
        format!("{}-{}", self.number, self.n_operations)
    }

    /// The place of some node.
    pub(crate) fn any_node(&mut self) -> usize {
        self.rng.random_range(0..self.env.nodes.len())
    }

    /// Does something at a node, and notes its beginning and what came of it.
    ///
    /// # Errors
    /// The history cannot be written.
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

    /// Does nothing for a while that is drawn, of this length on average.
    pub(crate) async fn pause(&mut self, average: Duration) {
        tokio::time::sleep(average.mul_f64(self.rng.random_range(0.0..2.0))).await;
    }

    /// How far the run is.
    pub(crate) fn phase(&self) -> Phase {
        *self.env.phase.borrow()
    }
}
