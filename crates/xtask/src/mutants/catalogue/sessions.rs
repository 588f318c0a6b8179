//! Mutations of sessions: fencing, expiry, and the settlement of a crash.

use crate::mutants::mutation::{Edit, Mutation};

const LEDGER_ACCOUNT: &str = "crates/ledger/src/window_account.rs";
const SESSIONS: &str = "crates/ledger/src/ledger/open_and_end_sessions.rs";
const CRASH_SETTLEMENT: &str = "crates/ledger/src/ledger/crash_settlement.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "no-fencing",
        why: "a session in doubt counts as dead, so its later messages must have no effect",
        edits: &[Edit {
            file: "crates/ledger/src/ledger/apply_sync_message.rs",
            right: "if info.state != SessionState::Live {\n            return Ok(Outcome::Fenced);",
            wrong: "if false {\n            return Ok(Outcome::Fenced);",
        }],
        breaks: &["G1", "G2", "I3", "I4", "I5", "I6"],
    },
    Mutation {
        name: "no-fencing-of-earlier-lives",
        why: "an earlier session's messages may still arrive, and no node would hold their grants",
        edits: &[Edit {
            file: CRASH_SETTLEMENT,
            right: "                self.release(session, budget, window);\n            }\n        }\n        self.put_in_doubt(session);",
            wrong: "                self.release(session, budget, window);\n            }\n        }",
        }],
        breaks: &["G1", "I3", "I4", "I5", "I6"],
    },
    Mutation {
        name: "an-old-disk-is-believed",
        why: "an old copy of a journal lacks the spending that came after it",
        edits: &[Edit { file: CRASH_SETTLEMENT, right: "|seen| *seen >= known", wrong: "|seen| *seen > 0" }],
        breaks: &["G1", "G2", "I3", "I6"],
    },
    Mutation {
        name: "expiry-credits",
        why: "a session that is declared dead may still be running and spending its grant",
        edits: &[Edit {
            file: SESSIONS,
            right: "        self.put_in_doubt(session);\n        Ok(Outcome::Done)",
            wrong: "        for (budget, window) in self.sessions[&session].holds.clone() {\n            self.close_holding(session, budget, window, &Proof::default());\n        }\n        self.put_in_doubt(session);\n        Ok(Outcome::Done)",
        }],
        breaks: &["G1", "I3"],
    },
    Mutation {
        name: "stale-opening-accepted",
        why: "an earlier process's journal says nothing about a session that was opened later",
        edits: &[Edit { file: SESSIONS, right: "if open.previous != latest {", wrong: "if false {" }],
        breaks: &["G1", "G4", "I3"],
    },
    Mutation {
        name: "no-clamp",
        why: "the watermark may exceed the unreturned grant, and the returned part is granted to other nodes",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "spent.min(known.kept()).max(known.used)",
            wrong: "spent.max(known.used)",
        }],
        breaks: &["I1", "I6"],
    },
    Mutation {
        name: "debts-end-with-doubt",
        why: "clients saw the responses that caused a dead session's overrun, even if its doubt is resolved",
        edits: &[Edit { file: CRASH_SETTLEMENT, right: "if more > Amount::ZERO {", wrong: "if false {" }],
        breaks: &["G1"],
    },
    Mutation {
        name: "settled-is-all-it-spent",
        why: "a dead node's requests continue at their providers, and are billed",
        edits: &[Edit {
            file: LEDGER_ACCOUNT,
            right: "spent_bound: mark.spent_bound,",
            wrong: "spent_bound: mark.settled,",
        }],
        breaks: &["G1", "I3"],
    },
    Mutation {
        name: "closed-while-holding",
        why: "the session's outstanding grant is forgotten with it",
        edits: &[Edit {
            file: SESSIONS,
            right: "if holds.iter().any(outstanding) {",
            wrong: "if holds.iter().any(outstanding) && false {",
        }],
        breaks: &["G1", "I1", "I3", "I5", "I6"],
    },
];
