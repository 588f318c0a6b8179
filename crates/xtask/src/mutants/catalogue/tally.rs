//! Mutations of the tally. A process crash must be charged everything in flight (G1), and no more (G4).

use crate::mutants::mutation::{Edit, Mutation};

const CRASH_TALLY: &str = "crates/wallet/src/tally.rs";
const OVERSPENT: &[&str] = &["G1", "I3", "I12"];

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "reservation-not-tallied",
        why: "a request that was sent just before a crash is billed, and no budget is charged",
        edits: &[Edit {
            file: "crates/wallet/src/wallet/reserve.rs",
            right: "            reservation.push(part);\n        }\n        reservation.update_tally();",
            wrong: "            reservation.push(part);\n        }",
        }],
        breaks: OVERSPENT,
    },
    Mutation {
        name: "queued-reservation-not-tallied",
        why: "a queued request that was sent just before a crash is billed, and no budget is charged",
        edits: &[Edit {
            file: "crates/wallet/src/wallet/serve_queue.rs",
            right: "served.inspect(|(_, reservation)| reservation.update_tally())",
            wrong: "served",
        }],
        breaks: OVERSPENT,
    },
    Mutation {
        name: "settlement-not-tallied",
        why: "a crash is then charged the bound of a request that has ended",
        edits: &[Edit {
            file: "crates/wallet/src/reservation.rs",
            right: "        self.update_tally();\n        self.parts.clear();",
            wrong: "        self.parts.clear();",
        }],
        breaks: &["G4"],
    },
    Mutation {
        name: "tally-without-requests-in-flight",
        why: "a dead process's requests go on at their providers, and are billed",
        edits: &[Edit { file: CRASH_TALLY, right: ".min(totals.taken)", wrong: ".min(totals.settled)" }],
        breaks: OVERSPENT,
    },
    Mutation {
        name: "rewrite-drops-lines",
        why: "an account without a line counts as never spent from",
        edits: &[Edit {
            file: CRASH_TALLY,
            right: "self.lines.iter().for_each(",
            wrong: "self.lines.iter().skip(1).for_each(",
        }],
        // If the ledger knows of the dropped spending, the node discards the tally, which breaks G4.
        breaks: &["G1", "I3", "I12", "G4"],
    },
    Mutation {
        name: "tally-ignored",
        why: "a process crash then costs as much as a machine crash",
        edits: &[Edit {
            file: CRASH_TALLY,
            right: "mark.spent_bound.min(totals.taken)",
            wrong: "mark.spent_bound.max(totals.taken)",
        }],
        breaks: &["G4"],
    },
    Mutation {
        name: "old-tally-frees-a-direct-grant",
        why: "nothing reveals a tally that is older than a direct grant",
        edits: &[Edit {
            file: CRASH_TALLY,
            right: "mark.spent_bound.max(logged.spent_bound)",
            wrong: "mark.spent_bound.max(logged.settled)",
        }],
        breaks: OVERSPENT,
    },
];
