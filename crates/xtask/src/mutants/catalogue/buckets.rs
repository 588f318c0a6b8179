//! Mutations of rate limits: the amount and start of a refill (I12), and the conditions for a denial (G2).

use crate::mutants::mutation::{Edit, Mutation};

const RATE_LIMIT_REFILL: &str = "crates/ledger/src/budget/rate_limit_refill.rs";
const GRANT_AND_REPORT: &str = "crates/ledger/src/ledger/apply_sync_message.rs";
const DENY_REQUESTS: &str = "crates/wallet/src/wallet/deny_queued_requests.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "time-is-saved-up",
        why: "only spending refills, so a full rate limit must not gain capacity",
        edits: &[Edit {
            file: RATE_LIMIT_REFILL,
            right: ".min(most).max(before)",
            wrong: ".min(most.max(u128::MAX)).max(before)",
        }],
        breaks: &["I12"],
    },
    Mutation {
        name: "time-counts-twice",
        why: "the time before one entry must not refill again at the next",
        edits: &[Edit {
            file: RATE_LIMIT_REFILL,
            right: "as_of: self.as_of.max(at),",
            wrong: "as_of: self.as_of,",
        }],
        breaks: &["I12"],
    },
    Mutation {
        name: "leaks-what-an-entry-tells",
        why: "spending must not refill before the entry that reports it",
        edits: &[Edit {
            file: GRANT_AND_REPORT,
            right: "        self.apply_refill(budget);\n        let recorded =\n            self.with_account(budget, window, |account, terms| account.record_report(session, report, terms));\n",
            wrong: "        let recorded =\n            self.with_account(budget, window, |account, terms| account.record_report(session, report, terms));\n        self.apply_refill(budget);\n",
        }],
        breaks: &["I12"],
    },
    Mutation {
        name: "bucket-kept-for-ever",
        why: "a dead session's grant refills after one period, so it must have lapsed by then",
        edits: &[Edit {
            file: GRANT_AND_REPORT,
            right: "until_end.or_else(|| refill.map(Refill::half))",
            wrong: "until_end.or_else(|| refill.map(Refill::half).filter(|_| false))",
        }],
        breaks: &["I12"],
    },
    Mutation {
        name: "debt-is-forgiven",
        why: "usage above estimates must refill before anything is granted",
        edits: &[Edit {
            file: "crates/ledger/src/window_account.rs",
            right: "limit.saturating_sub(self.out_of_pool()).saturating_sub(self.beyond_grants())",
            wrong: "limit.saturating_sub(self.out_of_pool())",
        }],
        breaks: &["I12", "I1"],
    },
    Mutation {
        name: "doubt-leaks-at-once",
        why: "a session that is declared dead may still spend its grant until that lapses",
        edits: &[
            Edit {
                file: "crates/ledger/src/budget/spec.rs",
                right: "AutoResolve::AsSpent { after: refill.span() }",
                wrong: "AutoResolve::AsSpent { after: if refill.span().millis() > 0 { quorate_domain::Span::from_millis(0) } else { refill.span() } }",
            },
            Edit {
                file: "crates/ledger/src/ledger/resolve_grants_in_doubt.rs",
                right: "let left_ms @ 1.. = doubt.since.plus(refill.span())",
                wrong: "let left_ms @ u64::MAX.. = doubt.since.plus(refill.span())",
            },
        ],
        breaks: &["I12"],
    },
    Mutation {
        name: "debt-leaks-without-being-known",
        why: "overrun then refills twice, although it was spent only once",
        edits: &[Edit {
            file: "crates/ledger/src/budget.rs",
            right: "let spent = account.used().saturating_add(account.beyond_grants());",
            wrong: "let spent = account.used().saturating_add(account.beyond_grants()).saturating_add(account.overrun());",
        }],
        breaks: &["I12"],
    },
    Mutation {
        name: "empty-by-an-old-clock",
        why: "log time stands still while nothing commits, so only an entry after the request shows the refill",
        edits: &[Edit {
            file: DENY_REQUESTS,
            right: "if uses_log_time { request.synced_at } else { Some(request.since) }",
            wrong: "Some(if uses_log_time { request.since } else { request.since })",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "behind-the-hopeless",
        why: "a request that is about to be denied takes nothing from later requests",
        edits: &[Edit {
            file: "crates/wallet/src/request_queue.rs",
            right: "if is_servable(request, ahead) {",
            wrong: "if is_servable(request, ahead) || true {",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "one-bucketful-for-all",
        why: "the spending of earlier requests also refills within a later request's wait timeout",
        edits: &[Edit {
            file: "crates/ledger/src/queued_request_wait_or_deny.rs",
            right: "let is_first = wait.ahead.is_zero();",
            wrong: "let is_first = wait.ahead.is_zero() || true;",
        }],
        breaks: &["G2"],
    },
    Mutation {
        name: "lapsed-for-ever",
        why: "a designated grant that has lapsed may never be renewed",
        edits: &[Edit {
            file: DENY_REQUESTS,
            right: "return if account.has_ended_at(now) { out_of_time(request, now) } else { Verdict::Wait };",
            wrong: "return if account.has_ended_at(now) { Verdict::Wait } else { Verdict::Wait };",
        }],
        breaks: &["L2"],
    },
    Mutation {
        name: "written-off-while-valid",
        why: "a silent session may spend its grant until that lapses",
        edits: &[Edit {
            file: "crates/ledger/src/ledger/lapsed_grants.rs",
            right: "refill.span().max(SILENCE_MIN)",
            wrong: "SILENCE_MIN",
        }],
        breaks: &["I12", "G1", "I3"],
    },
    Mutation {
        name: "written-off-grant-is-renewed",
        why: "other nodes may have spent the refill of a grant that was written off",
        edits: &[Edit {
            file: "crates/ledger/src/window_account/write_offs.rs",
            right: "if !self.excess(terms.limit).is_zero() {",
            wrong: "if !self.excess(terms.limit).is_zero() && false {",
        }],
        breaks: &["I12", "G1"],
    },
    Mutation {
        name: "written-off-while-alive",
        why: "a live node's long request then counts twice",
        edits: &[Edit {
            file: "crates/ledger/src/ledger/lapsed_grants.rs",
            right: "tables.silences.remove(&session);",
            wrong: "",
        }],
        breaks: &["I6", "I12", "I1"],
    },
];
