//! Mutations of direct grants, and of the eviction of idle accounts.

use crate::mutants::mutation::{Edit, Mutation};

const LEDGER: &str = "crates/ledger/src/ledger/grant_directly.rs";
const GRANTS: &str = "crates/ledger/src/window_account/grant_and_recall.rs";
pub(super) const EVICTION: &str = "crates/wallet/src/wallet/evict_accounts.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "direct-grant-beyond-the-pool",
        why: "the node's replica may be behind, so only the ledger knows what is free",
        edits: &[Edit { file: GRANTS, right: "amount <= self.free(limit)", wrong: "amount <= limit" }],
        breaks: &["G1", "I1", "I12"],
    },
    Mutation {
        name: "direct-grant-during-a-recall",
        why: "it would overtake the queue, and a round would miss its amount",
        edits: &[Edit { file: GRANTS, right: "fits && !self.is_central()", wrong: "fits" }],
        breaks: &["G2", "L2", "L3"],
    },
    Mutation {
        name: "direct-grant-replaces-a-watermark",
        why: "the earlier grant may have been spent below the watermark that is replaced",
        edits: &[Edit { file: GRANTS, right: " && self.outstanding_of(session).is_zero()", wrong: "" }],
        breaks: &["G1", "I2", "I3"],
    },
    Mutation {
        name: "direct-grant-refunded-after-a-crash",
        why: "the journal knows nothing of what was spent from a direct grant",
        edits: &[Edit { file: LEDGER, right: "is_own(key.0)", wrong: "is_own(key.0) && false" }],
        breaks: &["G1", "I3"],
    },
    Mutation {
        name: "direct-account-restored-from-zero",
        why: "totals are cumulative, so the earlier grants would be spent or returned again",
        edits: &[Edit { file: EVICTION, right: "account.restore(holding);", wrong: "let _ = holding;" }],
        breaks: &["G1", "I1", "I2", "I3"],
    },
    Mutation {
        name: "direct-account-evicted-early",
        why: "the account would be restored from a replica that lacks its spending",
        edits: &[Edit {
            file: EVICTION,
            right: "!self.is_final_in(ledger, account)",
            wrong: "!account.is_settled()",
        }],
        breaks: &["G1", "I1", "I2", "I3"],
    },
];
