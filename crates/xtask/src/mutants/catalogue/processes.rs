//! Wrong versions that only real processes are tried with (`cargo xtask planted`).

use crate::mutants::mutation::{Edit, Mutation};

pub(super) const MUTATIONS: &[Mutation] = &[Mutation {
    name: "revocation-not-awaited",
    why: "a node that has not heard of a revocation admits the key when whoever revoked it has been told that it is done",
    edits: &[Edit {
        file: "crates/consensus/src/replica/lease/revocation_barrier.rs",
        right: "let others = possible_lease_holders(local, leases);",
        wrong: "let others: BTreeSet<NodeId> = possible_lease_holders(local, leases).into_iter().take(0).collect();",
    }],
    breaks: &["G3"],
}];
