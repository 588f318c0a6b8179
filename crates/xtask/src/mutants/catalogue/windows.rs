//! Mutations of advance grants and of the change from one window to the next.

use super::direct_grants::EVICTION;
use crate::mutants::mutation::{Edit, Mutation};

const NEXT_WINDOW: &str = "crates/wallet/src/wallet/next_window_grants.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "next-window-by-an-own-clock",
        why: "a window may be spent from only once log time reaches it, not by the node's own clock",
        edits: &[Edit {
            file: NEXT_WINDOW,
            right: "account.window().id.start() <= self.journalled_log_time()",
            wrong: "account.window().id.start().millis() <= self.journalled_log_time().millis() + 10_000",
        }],
        breaks: &["I15", "I2"],
    },
    Mutation {
        name: "next-window-before-the-journal-knows",
        why: "a crash frees the spending in a window whose start is not journalled",
        edits: &[Edit {
            file: NEXT_WINDOW,
            right: "account.window().id.start() <= self.journalled_log_time()",
            wrong: "account.window().id.start() <= self.log_time()",
        }],
        breaks: &["I2"],
    },
    Mutation {
        name: "charged-before-it-began",
        why: "a crash must charge nothing to a window that had not begun",
        edits: &[Edit {
            file: "crates/ledger/src/node_session/watermarks_sent_after_restart.rs",
            right: "mark.session != self.session || mark.window.start() <= self.upto",
            wrong: "mark.session != self.session || mark.window.start() <= self.upto || !mark.spent_bound.is_zero()",
        }],
        breaks: &["I6"],
    },
    Mutation {
        name: "next-window-begins-empty",
        why: "advance grants must still count when their window begins",
        edits: &[Edit {
            file: "crates/ledger/src/budget.rs",
            right: "let ahead = self.next.take().map(|next| *next);",
            wrong: "let ahead = self.next.take().map(|next| *next).filter(|_| false);",
        }],
        breaks: &["I1", "I3", "G1"],
    },
    Mutation {
        name: "late-answer-revives-a-window",
        why: "a late response must not reopen a window that has ended on this node",
        // Either check alone keeps a finished window closed in the seed that is recorded for this mutation.
        edits: &[
            Edit {
                file: NEXT_WINDOW,
                right: "self.account(budget).is_some_and(|open| open.window().id > granted.id)",
                wrong: "self.account(budget).is_some_and(|open| open.window().id > granted.id) && false",
            },
            Edit {
                file: EVICTION,
                right: "return !self.finished.lock().contains_key(&(budget, window.id));",
                wrong: "return true;",
            },
        ],
        breaks: &["I1", "I3", "I4"],
    },
];
