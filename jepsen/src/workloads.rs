//! The workloads, which define the operations that clients perform while nemeses inject faults.

mod budget_operations;
pub(crate) mod chat_request;
pub(crate) mod client;
mod grants;
mod idempotency;
mod keys;
mod permits;
mod quota;
mod rates;
mod registers;
mod revocation;
mod teams;

pub(crate) use client::Client;
pub(crate) use grants::Grants;
pub(crate) use idempotency::Idempotency;
pub(crate) use keys::Keys;
pub(crate) use permits::Permits;
pub(crate) use quota::Quota;
pub(crate) use rates::Rates;
pub(crate) use registers::Registers;
pub(crate) use revocation::Revocation;
pub(crate) use teams::Teams;

use crate::checkers::Check;
use crate::run_environment::Environment;
use anyhow::Result;

/// A prepared workload, which all of its clients share.
pub(crate) trait Workload: Send + Sync + Sized + 'static {
    /// The checks that must reach a verdict in a run of this workload.
    const CHECKS: &'static [Check];
    /// The fewest answered chat requests that make a run conclusive.
    const REQUESTS_MIN: u64 = 100;
    /// The number of concurrent clients.
    const CLIENTS: u64;

    /// Creates the budgets, keys and other objects that the clients use. Runs before any fault.
    fn prepare(env: &Environment) -> impl Future<Output = Result<Self>> + Send;

    /// Performs a client's next operation, or a few related ones.
    fn step(&self, client: &mut Client) -> impl Future<Output = Result<()>> + Send;

    /// Performs the final operations, after all faults are healed and the clients have stopped.
    fn last_reads(&self, client: &mut Client) -> impl Future<Output = Result<()>> + Send;
}
