//! Mutations of the watermark journal, which must cover all spending (I2).

use crate::mutants::mutation::{Edit, Mutation};

const WATERMARK: &str = "crates/wallet/src/window_account/journaled_spend_watermark.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "no-journal-bound",
        why: "a crash then frees an amount that was spent above the journalled watermark",
        edits: &[Edit {
            file: WATERMARK,
            right: "let watermark = written.spent_bound.min(balances.kept());",
            wrong: "let watermark = balances.kept();",
        }],
        breaks: &["I2"],
    },
    Mutation {
        name: "journal-written-later",
        why: "the watermark takes effect before it is on disk",
        edits: &[Edit {
            file: "crates/wallet/src/wallet/journal_batch.rs",
            right: "account.mark(bound)",
            wrong: "let marked = account.mark(bound)?;\n            marked.account.journalled(&marked, now);\n            Some(marked)",
        }],
        breaks: &["I2"],
    },
    Mutation {
        name: "overrun-told-first",
        why: "the client sees the end of a response whose overrun a crash can still lose",
        edits: &[Edit {
            file: "crates/wallet/src/window_account/charges_above_reservation.rs",
            right: "balances.durable_overrun.max(balances.reported.overrun) >= upto",
            wrong: "balances.durable_overrun.max(balances.reported.overrun) >= upto || true",
        }],
        breaks: &["G1"],
    },
    Mutation {
        name: "grant-above-the-mark",
        why: "a watermark above the unreturned grant lets the account spend an amount that it has returned",
        edits: &[Edit {
            file: WATERMARK,
            right: "let watermark = written.spent_bound.min(balances.kept());",
            wrong: "let watermark = written.spent_bound;",
        }],
        breaks: &["G1", "I2", "I3", "I1"],
    },
];
