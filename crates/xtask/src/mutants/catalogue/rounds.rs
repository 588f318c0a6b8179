//! Mutations of central mode: the queue, recall rounds, and the proof of a denial (G2).

use crate::mutants::mutation::{Edit, Mutation};

const LEDGER_ACCOUNT: &str = "crates/ledger/src/window_account.rs";
const QUEUE_SNAPSHOT: &str = "crates/ledger/src/window_account/queue_at_recall_start.rs";
const RECALL_ROUNDS: &str = "crates/ledger/src/window_account/recall_rounds.rs";
const WALLET_ACCOUNT: &str = "crates/wallet/src/window_account.rs";
const DENY_REQUESTS: &str = "crates/wallet/src/wallet/deny_queued_requests.rs";
const LEDGER_SYNC: &str = "crates/wallet/src/wallet/ledger_sync.rs";

const KEEP_UNUSED_GRANT: &[Edit] = &[Edit {
    file: WALLET_ACCOUNT,
    right: "filter(|(id, _)| waits(*id)));\n                balances.recall = Some(recall);\n                balances.return_unused();",
    wrong: "filter(|(id, _)| waits(*id)));\n                balances.recall = Some(recall);",
}];

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "no-barrier",
        why: "only a recall round shows how much is unreserved in other nodes' grants",
        edits: &[Edit {
            file: "crates/ledger/src/queued_request_wait_or_deny.rs",
            right: "let Some(evidence) = proof else { return Availability::Open };",
            wrong: "let Some(evidence) = proof else {\n            return Availability::Held { doubtful: Amount::ZERO, lost: Amount::ZERO };\n        };",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "one-round",
        why: "a holder that did not know of the recall when the round began may have spent during it",
        edits: &[Edit {
            file: RECALL_ROUNDS,
            right: "self.unproven = holders.iter().filter(is_unaware).map(held).collect();",
            wrong: "self.unproven = holders.iter().filter(is_unaware).map(held).take(0).collect();",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "recall-without-granted",
        why: "a holder that acknowledges a round without knowing of a grant has not returned that grant",
        edits: &[
            Edit {
                file: RECALL_ROUNDS,
                right: "if is_complete && round == self.round {",
                wrong: "if (is_complete || true) && round == self.round {",
            },
            Edit {
                file: LEDGER_SYNC,
                right: "&View::of(stored, self.session())",
                wrong: "&View { granted: account.granted(), ..View::of(stored, self.session()) }",
            },
        ],
        breaks: &["G2", "L2"],
    },
    Mutation {
        name: "answer-to-any-round",
        why: "the acknowledgement of an earlier round was sent before this round began",
        edits: &[Edit {
            file: RECALL_ROUNDS,
            right: "if is_complete && round == self.round {",
            wrong: "if is_complete && round <= self.round {",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "proof-from-before",
        why: "a round that began before the request arrived proves nothing about the time that it waited",
        edits: &[Edit {
            file: RECALL_ROUNDS,
            right: "self.tally.as_ref().filter(|total| total.round >= from)",
            wrong: "self.tally.as_ref()",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "arrivals-not-counted",
        why: "an amount that is returned during a round was unreserved when the round began",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "central.count_return(session, new.returned.saturating_sub(old.returned));",
            wrong: "central.count_return(session, Amount::ZERO);",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "owed-to-itself",
        why: "a request's own need is not owed to the requests ahead of it",
        edits: &[Edit {
            file: QUEUE_SNAPSHOT,
            right: "position(|call| (call.session, call.id) == (session, id));",
            wrong: "position(|call| (call.session, call.id) == (session, id)).map(|at| at + 1);",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "too-large-takes-all",
        why: "a request that needs more than is available leaves all of it to later requests",
        edits: &[Edit { file: QUEUE_SNAPSHOT, right: "None => left,", wrong: "None => Amount::ZERO," }],
        breaks: &["G2"],
    },
    Mutation {
        name: "answered-too-early",
        why: "an amount that is returned with an acknowledgement was unreserved when the round began",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "self.clear_silent(session);\n        let granted",
            wrong: "self.clear_silent(session);\n        if let (Some(ack), Mode::Central(central)) = (report.heard, &mut self.mode) {\n            central.acknowledge(session, ack.round, ack.granted == merged.granted);\n        }\n        let granted",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "served-with-too-little",
        why: "a request cannot use less than its minimum",
        edits: &[Edit {
            file: "crates/ledger/src/sync_message.rs",
            right: "(self.need <= pool).then",
            wrong: "(!pool.is_zero()).then",
        }],
        breaks: &["I13"],
    },
    Mutation {
        name: "replica-not-asked",
        why: "a stale replica may show a budget as spent after its limit was raised or a grant was returned",
        edits: &[Edit {
            file: DENY_REQUESTS,
            right: "Availability::Spent if is_known => denied",
            wrong: "Availability::Spent => denied",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "replica-asked-before",
        why: "a read barrier from before the request arrived says nothing about the time that it waited",
        edits: &[Edit {
            file: DENY_REQUESTS,
            right: "as_of.is_some_and(|as_of| known_from.is_some_and(|from| from <= as_of))",
            wrong: "as_of.is_some()",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "answer-without-return",
        why: "a holder that acknowledges a round but keeps its unused grant hides that grant from the round",
        edits: KEEP_UNUSED_GRANT,
        breaks: &["G2"],
    },
    Mutation {
        name: "refunds-kept",
        why: "a refund that a recalled account keeps and spends was unreserved, but no round has counted it",
        edits: &[
            Edit {
                file: WALLET_ACCOUNT,
                right: "            balances.returned = balances.returned.saturating_add(refund);\n            balances.watermark = balances.watermark.saturating_sub(refund);",
                wrong: "            if let Some(recall) = &mut balances.recall { recall.room = recall.room.saturating_add(refund); }",
            },
            Edit {
                file: WALLET_ACCOUNT,
                right: "let amount = *recall.designated.get(&id)?;",
                wrong: "let own = recall.designated.get(&id).copied();\n        let amount = own.unwrap_or(most);\n        if recall.room < amount.saturating_add(recall.designated()).saturating_sub(own.unwrap_or_default()) {\n            return None;\n        }",
            },
            Edit {
                file: WALLET_ACCOUNT,
                right: "let below = recall.room.saturating_sub(designated_sum).min(free);",
                wrong: "let free = above;\n        let below = Amount::ZERO;",
            },
        ],
        breaks: &["G2", "L2", "I5"],
    },
    Mutation {
        name: "old-quotes-served",
        why: "an amount granted for a request in grant mode is part of a slice that other requests may have spent",
        edits: &[Edit {
            file: "crates/ledger/src/window_account/grant_and_recall.rs",
            right: "terms: &Terms<'_>) {\n        self.forget_all_served();\n        self.last_round",
            wrong: "terms: &Terms<'_>) {\n        self.last_round",
        }],
        breaks: &["G2", "I5", "L2", "L3"],
    },
    Mutation {
        name: "silent-holder-awaited",
        why: "a round waits for ever for a silent holder, so no request gets its proof",
        edits: &[Edit {
            file: "crates/wallet/src/wallet/ledger_sync/grant_requests.rs",
            right: "if self.is_overdue(state, budget, round) {",
            wrong: "if self.is_overdue(state, budget, round) && false {",
        }],
        breaks: &["L2"],
    },
    Mutation {
        name: "doubt-not-named",
        why: "a denial that depends on the grants of dead sessions must report them",
        edits: &[Edit {
            file: DENY_REQUESTS,
            right: "denied(Cause::InDoubt, shortage.in_doubt)",
            wrong: "denied(Cause::InDoubt, Amount::ZERO)",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "old-asks-heard",
        why: "an old message queues requests that have left, and dequeues those that have arrived since",
        edits: &[Edit {
            file: "crates/ledger/src/ledger/apply_sync_message.rs",
            right: "        if is_new {\n            self.apply_request(",
            wrong: "        if is_new || true {\n            self.apply_request(",
        }],
        breaks: &["L2"],
    },
    Mutation {
        name: "told-of-another-mode",
        why: "a change of mode voids the queue entries that were sent to the ledger",
        edits: &[Edit {
            file: LEDGER_SYNC,
            right: "now) == ViewChange::ModeChanged",
            wrong: "now) == ViewChange::ModeChanged && false",
        }],
        breaks: &["L2"],
    },
    Mutation {
        name: "never-reopened",
        why: "the ledger grants slices again, but the recalled account cannot spend them",
        edits: &[Edit {
            file: WALLET_ACCOUNT,
            right: "None => self.end_recall(&mut balances),",
            wrong: "None => {}",
        }],
        breaks: &["L2"],
    },
    Mutation {
        name: "last-come-first-served",
        why: "later requests overtake earlier ones",
        edits: &[Edit {
            file: "crates/ledger/src/window_account/request_queue.rs",
            right: "(!queued.place.is_last_call, queued.arrival)",
            wrong: "(!queued.place.is_last_call, u64::MAX - queued.arrival)",
        }],
        breaks: &["L3"],
    },
];

/// The cluster simulator has its own check of G2, which reads reservations from the wallets.
pub(super) const OF_THE_CLUSTER: &[Mutation] = &[Mutation {
    name: "unused-grant-hidden",
    why: "a grant that a wallet keeps without a reservation is unreserved",
    edits: KEEP_UNUSED_GRANT,
    breaks: &["G2"],
}];
