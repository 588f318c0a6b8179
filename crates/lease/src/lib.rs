//! The freshness lease: how long a node may go on by what it knows of keys, and when a revocation holds on every node.
//!
//! Knows no message and no clock: it is told when something was sent, what was answered and what time it is. A node asks
//! through [`Renewals`] and looks at its [`Lease`] before each admission; who revokes a key waits for a [`RevocationWait`].
//! Why the two fit together is in docs/adr/0010-freshness-lease.md; `tests/cluster.rs` holds them against each other.

mod departed_nodes;
mod deprecated_rust_aliases;
mod lease;
mod renewals;
mod revocation_bound;
mod revocation_wait;

pub use departed_nodes::Departures;
#[doc(hidden)]
pub use deprecated_rust_aliases::{Asked, Confirmed, Held, Standing, Withdrawal};
pub use lease::{Lease, LeaseSnapshot};
pub use renewals::{RenewalRequest, RenewalResponse, Renewals};
pub use revocation_bound::RevocationBound;
pub use revocation_wait::{RevocationStatus, RevocationWait};
