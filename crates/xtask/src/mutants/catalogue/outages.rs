//! Mutations of the wait through an outage: a request waits (L4), and is then checked afresh (G3).

use crate::mutants::mutation::{Edit, Mutation};

const KEYS: &str = "crates/gateway/src/admission/authenticate_key.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "no-wait-for-lease",
        why: "a short outage then fails each request that arrives after the lease has ended",
        edits: &[Edit {
            file: "crates/gateway/src/admission/outage_wait.rs",
            right: "if left.is_zero() {",
            wrong: "if left.is_zero() || error == RequestError::NotFresh {",
        }],
        breaks: &["L4"],
    },
    Mutation {
        name: "no-wait-for-grant",
        why: "a short outage then fails each request that needs the ledger or the journal",
        edits: &[Edit {
            file: "crates/gateway/src/billing/budget_queue.rs",
            right: "reserve_through_outage(budgets, need, timeout, deadline)",
            wrong: "reserve_through_outage(budgets, need, timeout, deadline.min(self.node.now()))",
        }],
        breaks: &["L4"],
    },
    Mutation {
        name: "stale-lease-after-wait",
        why: "a request that has waited for a second is admitted on the lease that has ended",
        edits: &[Edit {
            file: KEYS,
            right: "if lease.is_fresh(self.node.now()) {",
            wrong: "if lease.is_fresh(self.node.now()) || self.node.funds.outage().as_secs() > 0 {",
        }],
        breaks: &["G3"],
    },
    Mutation {
        name: "stale-key-after-wait",
        why: "the new lease admits a key that was revoked while its request waited",
        edits: &[Edit {
            file: KEYS,
            right: "key.revision == known.revision",
            wrong: "key.revision >= known.revision",
        }],
        breaks: &["G3"],
    },
];
