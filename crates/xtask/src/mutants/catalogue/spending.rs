//! Mutations of reports and accounts: the amounts spent, returned, overrun and overspent.

use crate::mutants::mutation::{Edit, Mutation};

const LEDGER_ACCOUNT: &str = "crates/ledger/src/window_account.rs";
const WALLET_ACCOUNT: &str = "crates/wallet/src/window_account.rs";
const OVERSPEND: &str = "crates/wallet/src/overspend.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "deltas",
        why: "a report that arrives twice is counted twice",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "used: known.used.max(report.used),",
            wrong: "used: known.used.saturating_add(report.used),",
        }],
        breaks: &["I1", "I3", "I5", "I6", "L2"],
    },
    Mutation {
        name: "latest-report-counts",
        why: "an old copy of a report undoes a newer one",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "returned: known.returned.max(report.returned),",
            wrong: "returned: report.returned,",
        }],
        breaks: &["I1", "I4", "I5", "G1"],
    },
    Mutation {
        name: "overrun-not-reported",
        why: "the amount that a provider billed above the bound is missing from the ledger",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "overrun: known.overrun.max(report.overrun),",
            wrong: "overrun: known.overrun,",
        }],
        breaks: &["G1"],
    },
    Mutation {
        name: "overrun-lost-with-the-node",
        why: "a crash loses the overrun of a request whose response the client has seen",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "let overrun = known.overrun.max(proof.overrun);",
            wrong: "let overrun = known.overrun;",
        }],
        breaks: &["G1"],
    },
    Mutation {
        name: "refunds-counted-twice",
        why: "a refund that a recalled account returns must not stay below its watermark",
        edits: &[Edit {
            file: WALLET_ACCOUNT,
            right: "            balances.watermark = balances.watermark.saturating_sub(refund);\n        } else {",
            wrong: "            if let Some(recall) = &mut balances.recall { recall.room = recall.room.saturating_add(refund); }\n        } else {",
        }],
        breaks: &["G1", "I1", "I2", "I3", "I5"],
    },
    Mutation {
        name: "headroom-kept-when-given-back",
        why: "a returned amount is granted to other nodes, and must not be spent here",
        edits: &[Edit {
            file: WALLET_ACCOUNT,
            right: "let below = Amount::new(self.headroom.swap(0, Ordering::AcqRel));",
            wrong: "let below = Amount::new(self.headroom.load(Ordering::Acquire));",
        }],
        breaks: &["G1", "I1", "I2", "I3", "L2"],
    },
    Mutation {
        name: "two-accounts-of-a-window",
        why: "a second account for an ended window returns an amount that the first has spent",
        edits: &[Edit {
            file: "crates/wallet/src/wallet.rs",
            right: "in_slot.or_else(|| self.retired.lock().get(&(budget, window)).cloned())",
            wrong: "in_slot",
        }],
        breaks: &["I1", "I3", "I5", "I6"],
    },
    Mutation {
        name: "overspend-lost-with-the-node",
        why: "a crash loses the node's unreported overspend",
        edits: &[Edit {
            file: OVERSPEND,
            right: "Overdraft { settled: bound, durable: bound, ..Overdraft::default() }",
            wrong: "Overdraft { settled: Amount::ZERO, durable: bound, ..Overdraft::default() }",
        }],
        breaks: &["G1"],
    },
    Mutation {
        name: "overspent-before-it-is-written",
        why: "a crash loses overspend that was not journalled before the request was sent",
        edits: &[Edit {
            file: OVERSPEND,
            right: "draft.durable_entries >= self.number",
            wrong: "draft.entries >= self.number",
        }],
        breaks: &["G1"],
    },
    Mutation {
        name: "overspend-counted-anew",
        why: "overspend that was already reported is counted again",
        edits: &[Edit {
            file: "crates/ledger/src/ledger/record_spending_without_quorum.rs",
            right: "let more = reported.total.saturating_sub(known);",
            wrong: "let more = reported.total.min(reported.total.saturating_sub(known).saturating_mul(u64::MAX));",
        }],
        breaks: &["I1"],
    },
    Mutation {
        name: "overspend-granted-again",
        why: "an amount that was spent without a grant is no longer available to grant",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "self.overrun.saturating_add(self.overspend)",
            wrong: "self.overrun",
        }],
        breaks: &["I1"],
    },
];
