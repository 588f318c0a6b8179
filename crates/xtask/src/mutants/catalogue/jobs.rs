//! Mutations of jobs: a job is sent only with a hold (I16), and refunded at most once (I17).

use crate::mutants::mutation::{Edit, Mutation};

const COMMANDS: &str = "crates/ledger/src/ledger/hold_and_refund_jobs.rs";
const ACCOUNT: &str = "crates/ledger/src/window_account/job_holds_and_refunds.rs";

pub(super) const MUTATIONS: &[Mutation] = &[
    Mutation {
        name: "job-reopened",
        why: "a late copy of an opening brings back a settled job, which is then refunded again",
        edits: &[Edit {
            file: COMMANDS,
            right: "|session| is_live(sessions, session)) {",
            wrong: "|session| is_live(sessions, session)) && self.jobs.get(id).is_some() {",
        }],
        breaks: &["I17"],
    },
    Mutation {
        name: "job-of-an-ended-session",
        why: "an ended session's grants are already settled, and cannot pay for a job",
        edits: &[Edit {
            file: COMMANDS,
            right: "if self.sync(&report)? == Outcome::Fenced {",
            wrong: "if self.sync(&report)? == Outcome::Done {",
        }],
        breaks: &["I4", "I16"],
    },
    Mutation {
        name: "job-held-before-it-is-counted",
        why: "a hold that is not yet reported as spent cannot be refunded",
        edits: &[Edit {
            file: COMMANDS,
            right: "self.sync(&report)?",
            wrong: "self.sync(&crate::Sync { reports: vec![], ..report.clone() })?",
        }],
        breaks: &["I16", "I17"],
    },
    Mutation {
        name: "job-refunded-in-full",
        why: "the provider's bill for a job is then never charged",
        edits: &[Edit {
            file: ACCOUNT,
            right: "self.refunded.saturating_add(hold.saturating_sub(spent))",
            wrong: "self.refunded.saturating_add(hold)",
        }],
        breaks: &["I17"],
    },
    Mutation {
        name: "bill-refunds-settled-jobs-again",
        why: "a bill is already net of the refunds that the account subtracts",
        edits: &[Edit {
            file: "crates/ledger/src/ledger/bills.rs",
            right: "here.fold(refunded,",
            wrong: "here.fold(refunded.min(Amount::ZERO),",
        }],
        breaks: &["G1", "I3", "I6"],
    },
    Mutation {
        name: "bill-refunds-open-jobs-again",
        why: "a bill lacks the hold that an open job will refund",
        edits: &[Edit {
            file: "crates/ledger/src/ledger/bills.rs",
            right: "sum.saturating_add(hold.amount)",
            wrong: "sum.saturating_add(hold.amount.min(Amount::ZERO))",
        }],
        breaks: &["G1", "I3", "I6"],
    },
    Mutation {
        name: "bill-unchanged-below-level-5",
        why: "a ledger below level 5 adds nothing for jobs itself",
        edits: &[Edit {
            file: "crates/ledger/src/ledger/bills.rs",
            right: "raised().unwrap_or(bill)",
            wrong: "raised().unwrap_or(bill).min(bill)",
        }],
        breaks: &["G1", "I3", "I6"],
    },
];

/// A mutation of the code that the protocol simulator only imitates.
pub(super) const OF_THE_CLUSTER: &[Mutation] = &[Mutation {
    name: "job-sent-unconfirmed",
    why: "a job that the ledger does not hold can never be settled",
    edits: &[Edit {
        file: "crates/gateway-funds/src/open_job.rs",
        right: "if outcome != Ok(Outcome::Done) {",
        wrong: "if outcome == Ok(Outcome::Fenced) {",
    }],
    breaks: &["I16", "I17"],
}];
