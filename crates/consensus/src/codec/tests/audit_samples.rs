//! Audited commands, and the audit log as snapshots store it.

use super::compare_with_frozen_bytes::Samples;
use crate::codec::Kind;
use crate::command::Command;
use quorate_audit::{AuditLog, Change, Note};
use quorate_domain::LogTime;

pub(super) fn note() -> Note {
    let (before, after) = (r#"{"limit":"5"}"#.to_owned(), r#"{"limit":"50"}"#.to_owned());
    let change =
        Change { action: "update".to_owned(), object: "budget team:search".to_owned(), before, after };
    Note { actor: "key:17".to_owned(), reason: "launch".to_owned(), changes: vec![change] }
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let go_on = quorate_catalog::Command::GoOn { cluster: None, left_out: 3 };
    vec![
        ("audited_catalog", Command::AuditedCatalog(go_on, note())),
        ("audited_ledger", Command::AuditedLedger(quorate_ledger::Command::Tick, note())),
    ]
}

pub(super) fn check(samples: &mut Samples) {
    let mut log = AuditLog::default();
    log.append(LogTime::from_millis(1_800_000_000_000), note());
    log.append(LogTime::from_millis(1_800_000_000_001), note());
    samples.check("v1_audit_log", Kind::State, &log);
}
