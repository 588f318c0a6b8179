//! What clients do while hosts break: each workload makes what it needs, and says what one client does next.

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

/// One of them, ready to be played.
pub(crate) trait Workload: Send + Sync + Sized + 'static {
    /// What must be seen in a run of it.
    const CHECKS: &'static [Check];
    /// Fewer requests to models that were answered show nothing.
    const REQUESTS_MIN: u64 = 100;
    /// How many do something at the same time.
    const CLIENTS: u64;

    /// Makes budgets, keys and whatever else clients use, on a cluster that is well.
    fn prepare(env: &Environment) -> impl Future<Output = Result<Self>> + Send;

    /// One operation of a client, or a few that belong together.
    fn step(&self, client: &mut Client) -> impl Future<Output = Result<()>> + Send;

    /// What is asked when all is healed and everybody has stopped.
    fn last_reads(&self, client: &mut Client) -> impl Future<Output = Result<()>> + Send;
}
