//! Maps the error that ended a node to an exit code and to one sentence of advice for the operator.
//!
//! The advice summarises the last column of the table in `docs/errors/README.md`.

use crate::ExitCode;
use crate::bootstrap_errors::{AdminKeyFileError, InitialStateRejected, SeedsOfOtherCluster, TokenFileError};
use crate::bootstrap_secret_and_encryption::bootstrap_secret::BootstrapFileError;
use quorate_catalog::KeyringError;
use quorate_consensus::{Refusal, RunError, StartError, StoreError};
use quorate_gateway::JournalFailure;
use quorate_identity::SsoError;
use quorate_membership::{IdentityMismatch, Rejection};
use std::io::{self, ErrorKind};

const REJOIN: &str =
    "this data directory cannot be used again: move it aside, and start with an empty one and a join token";
const REPLACE: &str = "move the data directory aside, run `quorate node replace NAME` on another node, and \
     start this one with an empty directory and a join token";
const RESTART: &str = "restart the node; if this happens again, report it with the node's log";
const FIX_DISK: &str = "free space on the disk or repair it, then restart the node";
const SYSTEM_ADVICE: &[(ErrorKind, &str)] = &[
    (
        ErrorKind::AddrInUse,
        "choose another address in the configuration file, or stop the process that uses it",
    ),
    (ErrorKind::AddrNotAvailable, "choose an address of this machine in the configuration file"),
    (ErrorKind::StorageFull, FIX_DISK),
];

/// Returns the exit code for an error of [`serve`](crate::serve), as `docs/errors/README.md` lists it.
#[must_use]
pub fn exit_code(error: &anyhow::Error) -> ExitCode {
    if error.is::<InitialStateRejected>() || error.is::<TokenFileError>() || security_advice(error).is_some()
    {
        return ExitCode::Configuration;
    }
    if error.is::<SeedsOfOtherCluster>() {
        return ExitCode::OtherCluster;
    }
    if let Some(error) = error.downcast_ref::<StartError>() {
        return code_of_start(error);
    }
    if let Some(error) = error.downcast_ref::<StoreError>() {
        return code_of_store(error);
    }
    match error.downcast_ref::<RunError>() {
        Some(RunError::Expelled(refusal)) => code_of_refusal(refusal),
        Some(RunError::Misnamed(rejection)) => code_of_rejection(rejection),
        Some(RunError::Storage(error)) => code_of_store(error),
        Some(RunError::Overruled { .. }) => ExitCode::Damaged,
        Some(RunError::Raft(_) | RunError::Diverged { .. }) | None => ExitCode::Internal,
    }
}

const fn code_of_start(error: &StartError) -> ExitCode {
    match error {
        StartError::OtherCluster { .. } => ExitCode::OtherCluster,
        StartError::Refused { refusal, .. } => code_of_refusal(refusal),
        StartError::NotAdmitted { rejection, .. } => code_of_rejection(rejection),
        StartError::Store(error) => code_of_store(error),
        StartError::ClockOff { .. } => ExitCode::Clock,
        StartError::Settings(_) => ExitCode::Configuration,
        StartError::Listen { .. }
        | StartError::NotJoined { .. }
        | StartError::NoIdentity
        | StartError::Random(_)
        | StartError::Certificate(_)
        | StartError::Tls(_)
        | StartError::Raft(_) => ExitCode::Internal,
    }
}

const fn code_of_store(error: &StoreError) -> ExitCode {
    match error {
        StoreError::DiskFull { .. } => ExitCode::DiskFull,
        StoreError::Corrupt { .. } => ExitCode::Damaged,
        StoreError::Foreign { .. } => ExitCode::Configuration,
        StoreError::Newer { .. } => ExitCode::Level,
        StoreError::Locked { .. } | StoreError::Io { .. } | StoreError::Stopped { .. } => ExitCode::Internal,
    }
}

const fn code_of_refusal(refusal: &Refusal) -> ExitCode {
    match refusal {
        Refusal::Card(mismatch) => match mismatch {
            IdentityMismatch::Cluster { .. } | IdentityMismatch::Lineage { .. } => ExitCode::OtherCluster,
            IdentityMismatch::Removed(_) => ExitCode::Removed,
            IdentityMismatch::OtherStorage { .. } | IdentityMismatch::Cloned(_) => ExitCode::Cloned,
            IdentityMismatch::RolledBack(_) | IdentityMismatch::LostEntries(_) => ExitCode::Damaged,
            IdentityMismatch::Level { .. } => ExitCode::Level,
        },
        Refusal::Version { .. } => ExitCode::Level,
        Refusal::Node { .. } | Refusal::Authority => ExitCode::Configuration,
        Refusal::Certificate { .. } => ExitCode::Internal,
    }
}

const fn code_of_rejection(rejection: &Rejection) -> ExitCode {
    match rejection {
        Rejection::Removed => ExitCode::Removed,
        Rejection::OtherStorage { .. } | Rejection::Cloned => ExitCode::Cloned,
        Rejection::RolledBack { .. } | Rejection::OtherKey(_) => ExitCode::Damaged,
        Rejection::Level { .. } => ExitCode::Level,
        Rejection::NameTaken(_) | Rejection::AddressTaken(_) => ExitCode::NameTaken,
        Rejection::TokenUnknown | Rejection::TokenExpired | Rejection::TokenUsedUp => ExitCode::Configuration,
        Rejection::Unknown(_)
        | Rejection::NotFounded
        | Rejection::TooManyTokens(_)
        | Rejection::LevelMoved { .. }
        | Rejection::LevelSkipped { .. }
        | Rejection::LevelUnknown { .. }
        | Rejection::Conflict { .. }
        | Rejection::OtherLeader(_)
        | Rejection::Voters(..)
        | Rejection::RotationUnderWay => ExitCode::Internal,
    }
}

/// Returns the operator's next step after an error of [`serve`](crate::serve).
#[must_use]
pub fn next_step(error: &anyhow::Error) -> &'static str {
    if let Some(step) = security_advice(error) {
        return step;
    }
    if error.is::<InitialStateRejected>() {
        return "the new cluster cannot store that: correct the file, and start again";
    }
    if error.is::<SeedsOfOtherCluster>() {
        return "give the node its own data directory or an empty one, or correct cluster.seeds";
    }
    if error.is::<TokenFileError>() {
        return "put a join token into the file: `quorate token create` prints one";
    }
    if let Some(error) = error.downcast_ref::<StoreError>() {
        return store_advice(error);
    }
    if let Some(error) = error.downcast_ref::<StartError>() {
        return start_advice(error);
    }
    if let Some(error) = error.downcast_ref::<RunError>() {
        return run_advice(error);
    }
    if let Some(error) = error.downcast_ref::<io::Error>() {
        return system_advice(error.kind());
    }
    if error.downcast_ref::<JournalFailure>().is_some() { FIX_DISK } else { RESTART }
}

fn security_advice(error: &anyhow::Error) -> Option<&'static str> {
    let steps = [
        (
            error.is::<KeyringError>(),
            "add the cluster's key to secrets.keys, then restart the node; its data is intact",
        ),
        (
            error.is::<BootstrapFileError>(),
            "correct the file, or delete it so that the node generates a secret",
        ),
        (error.is::<AdminKeyFileError>(), "put a key into the file: `quorate key mint` prints one"),
        (error.is::<SsoError>(), "correct sso.ca_file, or install the system's certificate authorities"),
    ];
    steps.into_iter().find_map(|(applies, step)| applies.then_some(step))
}

fn system_advice(kind: ErrorKind) -> &'static str {
    let known = SYSTEM_ADVICE.iter().find(|(of, _)| *of == kind);
    known.map_or("fix the reported system error, then restart the node", |(_, step)| step)
}

const fn run_advice(error: &RunError) -> &'static str {
    match error {
        RunError::Storage(error) => store_advice(error),
        RunError::Raft(_) => RESTART,
        RunError::Expelled(refusal) => refusal_advice(refusal),
        RunError::Misnamed(_) => {
            "set cluster.peer_address to the node's previous address, or to an unused one"
        }
        RunError::Overruled { .. } => {
            "keep this data directory: it may have the only copy of the lost entries. `quorate recover \
             plan` reads it; docs/operations/old-backup.md explains how to choose a history"
        }
        RunError::Diverged { .. } => {
            "restart the node, which replays its log; if it stops again, move its data directory aside and \
             keep it (after a volume rollback it may have the only copy of some writes), remove the node \
             from the cluster and join it again with an empty data_dir"
        }
    }
}

pub(crate) const fn start_advice(error: &StartError) -> &'static str {
    match error {
        StartError::Store(error) => store_advice(error),
        StartError::Listen { .. } => "choose another cluster.peer_listen, or stop the process that uses it",
        StartError::Refused { refusal, .. } => refusal_advice(refusal),
        StartError::NotJoined { .. } => {
            "check that the seeds are peer addresses of running nodes that this machine can reach; if all \
             nodes were off until their certificates expired, run `quorate recover certificate` on each"
        }
        StartError::NoIdentity => "run `quorate cluster init`, or start it with a join token",
        StartError::NotAdmitted { rejection, .. } => rejection_advice(rejection),
        StartError::OtherCluster { .. } => {
            "correct node.data_dir or the join token: one of them belongs to another cluster"
        }
        StartError::ClockOff { .. } => {
            "synchronise this machine's clock, for example with NTP, then restart the node"
        }
        StartError::Certificate(_) | StartError::Tls(_) | StartError::Raft(_) => RESTART,
        StartError::Settings(_) => "correct that setting in the configuration file",
        StartError::Random(_) => "repair the operating system's random source",
    }
}

const fn refusal_advice(refusal: &Refusal) -> &'static str {
    match refusal {
        Refusal::Card(mismatch) => mismatch_advice(mismatch),
        Refusal::Authority => "create a new join token: `quorate token create`",
        Refusal::Certificate { .. } => {
            "check the clocks of both machines; if they are right, the node's certificate has expired: \
             start it with a new join token, or run `quorate recover certificate` if no cluster is running \
             to create one"
        }
        Refusal::Version { .. } => "run the same or consecutive releases of quorate on all nodes",
        Refusal::Node { .. } => {
            "correct cluster.peer_address: two nodes share an address, or one has another's"
        }
    }
}

const fn mismatch_advice(mismatch: &IdentityMismatch) -> &'static str {
    match mismatch {
        IdentityMismatch::Cluster { .. } => {
            "correct the join token or node.data_dir: one of them belongs to another cluster"
        }
        IdentityMismatch::Lineage { .. } | IdentityMismatch::Removed(_) => REJOIN,
        IdentityMismatch::OtherStorage { .. } | IdentityMismatch::Cloned(_) => {
            "keep one copy of the data directory, and stop the process that uses the other; to add a node, \
             start it with an empty data_dir and a join token"
        }
        IdentityMismatch::RolledBack(_) | IdentityMismatch::LostEntries(_) => REPLACE,
        IdentityMismatch::Level { .. } => "install a release of quorate that supports the format level",
    }
}

const fn rejection_advice(rejection: &Rejection) -> &'static str {
    match rejection {
        Rejection::TokenUnknown | Rejection::TokenExpired | Rejection::TokenUsedUp => {
            "create a new join token: `quorate token create`"
        }
        Rejection::NameTaken(_) | Rejection::AddressTaken(_) => {
            "if this machine replaces that node, run `quorate node replace NODE` and restart it; otherwise \
             give it a unique name and address"
        }
        Rejection::Removed => REJOIN,
        Rejection::OtherStorage { .. } | Rejection::Cloned => "keep one copy of the data directory",
        Rejection::RolledBack { .. } | Rejection::OtherKey(_) => REPLACE,
        Rejection::Level { .. } => "install a release of quorate that supports the format level",
        Rejection::NotFounded => "found the cluster first: `quorate cluster init`",
        Rejection::Unknown(_)
        | Rejection::TooManyTokens(_)
        | Rejection::LevelMoved { .. }
        | Rejection::LevelSkipped { .. }
        | Rejection::LevelUnknown { .. }
        | Rejection::Conflict { .. }
        | Rejection::OtherLeader(_)
        | Rejection::Voters(..)
        | Rejection::RotationUnderWay => RESTART,
    }
}

const fn store_advice(error: &StoreError) -> &'static str {
    match error {
        StoreError::Locked { .. } => "stop that process, or give this node a data directory of its own",
        StoreError::DiskFull { .. } | StoreError::Io { .. } | StoreError::Stopped { .. } => FIX_DISK,
        StoreError::Foreign { .. } => "correct node.data_dir: the directory contains other data",
        StoreError::Newer { .. } => "run the version of quorate that wrote it, or a later one",
        StoreError::Corrupt { .. } => REPLACE,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::{Context, anyhow};
    use quorate_domain::{ClusterId, NodeId, Span};
    use quorate_membership::{Levels, StorageId};
    use std::time::Duration;

    #[test]
    fn the_cause_is_found_below_an_errors_context() {
        let full = || StoreError::DiskFull { dir: "d".into() };
        let of = |result: anyhow::Result<()>| next_step(&result.expect_err("it is an error"));
        assert_eq!(of(Err(full()).context("open the journal")), FIX_DISK);
        assert_eq!(of(Err(StartError::Store(full()).into())), FIX_DISK);
        assert_eq!(of(Err(RunError::Storage(full())).context("raft failed")), FIX_DISK);
        assert_eq!(
            of(Err(JournalFailure("the disk is full".to_owned())).context("treasurer failed")),
            FIX_DISK
        );
        assert_eq!(of(Err(io::Error::from(ErrorKind::StorageFull)).context("write the key")), FIX_DISK);
        assert_eq!(of(Err(anyhow!("something else"))), RESTART);
    }

    /// Returns the message as the errors page shows it, with its variable parts in capitals.
    fn documented_start(error: &StartError) -> &'static str {
        match error {
            StartError::Store(error) => documented_store(error),
            StartError::Listen { .. } => "cannot listen for peers on ADDRESS: Address already in use",
            StartError::NoIdentity => "this node has neither founded nor joined a cluster yet",
            StartError::Refused { refusal, .. } => documented_refusal(refusal),
            StartError::NotJoined { .. } => "no cluster could be joined in 30s; last asked ADDRESS",
            StartError::NotAdmitted { rejection, .. } => documented_rejection(rejection),
            StartError::OtherCluster { .. } => {
                "the data directory belongs to cluster A, the join token to cluster B"
            }
            StartError::ClockOff { .. } => {
                "the clock of this machine is off by N ms from that of the leader at ADDRESS; the limit is M ms"
            }
            StartError::Certificate(_) => "cannot create a certificate",
            StartError::Tls(_) => "TLS cannot be set up",
            StartError::Settings(_) => "raft settings",
            StartError::Random(_) => "cannot generate random numbers",
            StartError::Raft(_) => "raft did not start",
        }
    }

    fn documented_refusal(refusal: &Refusal) -> &'static str {
        match refusal {
            Refusal::Version { .. } => "node at ADDRESS refuses: it speaks peer protocol N only",
            Refusal::Certificate { .. } => {
                "node at ADDRESS refuses: the certificate is from another cluster, expired or not yet valid"
            }
            Refusal::Authority => {
                "node at ADDRESS refuses: its certificate was signed by a certificate authority of this cluster that is not known here"
            }
            Refusal::Card(mismatch) => documented_mismatch(mismatch),
            Refusal::Node { .. } => "node at ADDRESS refuses: it is node N, not node M",
        }
    }

    fn documented_mismatch(mismatch: &IdentityMismatch) -> &'static str {
        match mismatch {
            IdentityMismatch::Cluster { .. } => "node at ADDRESS refuses: it belongs to cluster A, not to B",
            IdentityMismatch::Lineage { .. } => {
                "node at ADDRESS refuses: the cluster was recovered without this node: it is at lineage N, not at M"
            }
            IdentityMismatch::Removed(_) => "node at ADDRESS refuses: node N was removed from the cluster",
            IdentityMismatch::OtherStorage { .. } => {
                "node at ADDRESS refuses: node N has another data directory: S"
            }
            IdentityMismatch::Cloned(_) => {
                "node at ADDRESS refuses: another process has started with the data directory of node N, or with a copy of it"
            }
            IdentityMismatch::LostEntries(_) => {
                "node at ADDRESS refuses: the data directory of node N lacks entries that it had stored: it was restored from an old copy"
            }
            IdentityMismatch::RolledBack(_) => {
                "node at ADDRESS refuses: the data directory of node N is older than the cluster's record of it: it was restored from an old copy"
            }
            IdentityMismatch::Level { .. } => {
                "node at ADDRESS refuses: the cluster is at format level N, but this node's binary supports levels A to B"
            }
        }
    }

    /// Covers only the rejections that a joining node can receive.
    fn documented_rejection(rejection: &Rejection) -> &'static str {
        match rejection {
            Rejection::TokenUnknown => {
                "the cluster at ADDRESS rejected this node: the join token is not known"
            }
            Rejection::TokenExpired => {
                "the cluster at ADDRESS rejected this node: the join token has expired"
            }
            Rejection::TokenUsedUp => "the cluster at ADDRESS rejected this node: the join token is used up",
            Rejection::NameTaken(_) => "the cluster at ADDRESS rejected this node: node N has this name",
            Rejection::AddressTaken(_) => {
                "the cluster at ADDRESS rejected this node: node N listens at this address with another data directory"
            }
            Rejection::Removed => {
                "the cluster at ADDRESS rejected this node: this data directory belonged to a node that was removed from the cluster"
            }
            Rejection::Level { .. } => {
                "the cluster at ADDRESS rejected this node: the cluster is at format level N, which this binary does not support"
            }
            Rejection::OtherKey(_) => {
                "the cluster at ADDRESS rejected this node: this data directory belongs to node N, but does not contain that node's latest private key"
            }
            Rejection::Unknown(_)
            | Rejection::NotFounded
            | Rejection::OtherStorage { .. }
            | Rejection::Cloned
            | Rejection::RolledBack { .. }
            | Rejection::TooManyTokens(_)
            | Rejection::LevelMoved { .. }
            | Rejection::LevelSkipped { .. }
            | Rejection::LevelUnknown { .. }
            | Rejection::Conflict { .. }
            | Rejection::OtherLeader(_)
            | Rejection::Voters(..)
            | Rejection::RotationUnderWay => unreachable!("no joining node receives {rejection}"),
        }
    }

    fn documented_store(error: &StoreError) -> &'static str {
        match error {
            StoreError::Locked { .. } => "DIR is in use by another process",
            StoreError::DiskFull { .. } => "the disk under DIR is full",
            StoreError::Foreign { .. } => "DIR was not written by quorate",
            StoreError::Newer { .. } => "DIR has format N, newer than M",
            StoreError::Corrupt { .. } => "DIR is damaged",
            StoreError::Io { .. } => "DIR: Input/output error",
            StoreError::Stopped { .. } => "storage stopped after a failed write",
        }
    }

    fn every_start_error() -> Vec<StartError> {
        let text = || "t".to_owned();
        let (dir, cause) = (|| "/d".into(), text);
        let (one, two) = (NodeId::new(1), NodeId::new(2));
        let refused = |refusal| StartError::Refused { seed: "a:1".to_owned(), refusal };
        let (expected, actual) = (ClusterId::new(1), ClusterId::new(2));
        let mut errors: Vec<_> = [
            StoreError::Locked { dir: dir() },
            StoreError::DiskFull { dir: dir() },
            StoreError::Foreign { dir: dir(), found: text() },
            StoreError::Newer { dir: dir(), found: 2, supported: 1 },
            StoreError::Corrupt { dir: dir(), cause: cause() },
            StoreError::Io { dir: dir(), cause: "Input/output error (os error 5)".to_owned() },
            StoreError::Stopped { cause: cause() },
        ]
        .map(StartError::Store)
        .into();
        errors.extend([
            StartError::Listen { address: "a:1".to_owned(), cause: "Address already in use".to_owned() },
            StartError::NoIdentity,
            refused(Refusal::Version { supported: 1 }),
            refused(Refusal::Certificate { cause: cause() }),
            refused(Refusal::Authority),
            refused(Refusal::Node { expected: one, actual: two }),
            StartError::OtherCluster { own: expected, other: actual },
            StartError::ClockOff {
                seed: "a:1".to_owned(),
                off: Span::from_millis(5_000),
                max: Span::from_millis(2_000),
            },
            StartError::Certificate(text()),
            StartError::Tls(text()),
            StartError::NotJoined { within: Duration::from_secs(30), seed: "a:1".to_owned(), cause: cause() },
            StartError::Settings(text()),
            StartError::Random(text()),
            StartError::Raft(text()),
        ]);
        let mismatches = [
            IdentityMismatch::Cluster { expected, actual },
            IdentityMismatch::Lineage { expected: 1, actual: 2 },
            IdentityMismatch::Removed(one),
            IdentityMismatch::OtherStorage { node: one, storage: StorageId::new(5) },
            IdentityMismatch::Cloned(one),
            IdentityMismatch::RolledBack(one),
            IdentityMismatch::LostEntries(one),
            IdentityMismatch::Level { level: 2, known: Levels { min: 1, max: 1 } },
        ];
        errors.extend(mismatches.map(|mismatch| refused(mismatch.into())));
        let rejections = [
            Rejection::TokenUnknown,
            Rejection::TokenExpired,
            Rejection::TokenUsedUp,
            Rejection::NameTaken(one),
            Rejection::AddressTaken(one),
            Rejection::Removed,
            Rejection::Level { level: 2 },
            Rejection::OtherKey(one),
        ];
        errors.extend(
            rejections.map(|rejection| StartError::NotAdmitted { seed: "a:1".to_owned(), rejection }),
        );
        errors
    }

    fn matches_pattern(documented: &str, actual: &str) -> bool {
        let bare = |word: &str| word.trim_end_matches([',', ':', ';']).to_owned();
        let is_placeholder = |word: &str| bare(word).chars().all(|letter| letter.is_ascii_uppercase());
        let mut actual = actual.split(' ');
        documented
            .split(' ')
            .all(|word| actual.next().is_some_and(|other| is_placeholder(word) || bare(word) == bare(other)))
    }

    #[test]
    fn every_start_error_is_on_the_errors_page() {
        let page = include_str!("../../../docs/errors/README.md");
        for error in every_start_error() {
            let documented = documented_start(&error);
            assert!(
                matches_pattern(documented, &error.to_string()),
                "{documented:?} is not how {error} is shown"
            );
            assert!(
                page.contains(&format!("`{documented}`")),
                "docs/errors/README.md does not have `{documented}`"
            );
        }
        assert!(page.contains("`the configuration file cannot be applied`"));
    }

    /// Returns the exit code from the row's second column or from its text, or 70 if the row has none.
    fn code_on_the_page(row: &str) -> u8 {
        let in_text = row.split("Exit ").nth(1).and_then(|rest| rest.get(..2));
        let column = row.split(" | ").nth(1).filter(|column| column.len() == 2);
        column.or(in_text).map_or(70, |code| code.parse().expect("it is a number"))
    }

    #[test]
    fn a_node_that_does_not_start_ends_with_the_exit_code_of_its_row() {
        let page = include_str!("../../../docs/errors/README.md");
        for error in every_start_error() {
            let documented = format!("`{}`", documented_start(&error));
            if let Some(row) = page.lines().find(|line| line.starts_with("| `") && line.contains(&documented))
            {
                let code = exit_code(&anyhow::Error::from(error)).number();
                assert_eq!(code, code_on_the_page(row), "{row}");
            }
        }
    }
}
