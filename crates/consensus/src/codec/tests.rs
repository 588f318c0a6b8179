//! Tests that the stored formats never change: frozen samples must decode, and the encoder must still write
//! the same bytes.

mod access_samples;
mod agent_login_samples;
mod alert_samples;
mod audit_samples;
mod bulk_import_samples;
mod catalogue_samples;
mod child_key_samples;
mod compare_with_frozen_bytes;
mod direct_grant_samples;
mod erasure_samples;
mod guardrail_and_prompt_samples;
mod idempotency_samples;
mod job_samples;
mod learning_samples;
mod ledger_samples;
mod mcp_samples;
mod member_default_samples;
mod membership_samples;
mod option_samples;
mod receiver_samples;
mod second_decoder_with_variant_coverage;
mod self_service_samples;
mod snapshot_state_samples;
mod specs_stored_as_json;
mod tenancy_samples;

use super::stored_records::MembershipV1;
use super::*;
use crate::command::{Batch, Command, OpId, Proposal};
use crate::raft_types;
use compare_with_frozen_bytes::Samples;
pub(crate) use compare_with_frozen_bytes::frozen;
use openraft::EntryPayload;
use quorate_domain::{BootId, LogTime};
use std::collections::{BTreeMap, BTreeSet};

fn log_id() -> raft_types::LogId {
    raft_types::LogId::new(raft_types::LeaderId { term: 7, node_id: 3 }, 1_234)
}

fn membership() -> raft_types::Membership {
    let peers: BTreeMap<u64, raft_types::Peer> =
        [1, 2, 3, 4].map(|id| (id, raft_types::Peer { address: format!("10.0.0.{id}:7001") })).into();
    raft_types::Membership::new(vec![BTreeSet::from([1, 2]), BTreeSet::from([1, 2, 3])], peers).unwrap()
}

fn batch() -> Batch {
    let withdraw = quorate_membership::Command::WithdrawToken { token: quorate_membership::TokenId::new(4) };
    let proposals = vec![
        Proposal {
            origin: Some(OpId { boot: BootId::new(0xB007), sequence: 42 }),
            command: Command::Membership(membership_samples::admission()),
        },
        Proposal { origin: None, command: Command::Membership(withdraw) },
    ];
    Batch { at: LogTime::from_millis(1_800_000_000_000), proposals: proposals.into() }
}

fn entry(payload: EntryPayload<Batch, raft_types::Membership>) -> raft_types::Entry {
    raft_types::Entry { log_id: log_id(), payload }
}

fn raft_records(samples: &mut Samples) {
    samples.check("v1_vote", Kind::Vote, &VoteV1 { term: 7, node: 3, committed: true });
    samples.check("v1_log_id", Kind::LogId, &LogIdV1::from(&log_id()));
    samples.check("v1_entry_blank", Kind::Entry, &EntryV1::from(&entry(EntryPayload::Blank)));
    samples.check("v1_entry_batch", Kind::Entry, &EntryV1::from(&entry(EntryPayload::Normal(batch()))));
    let membership_entry = EntryV1::from(&entry(EntryPayload::Membership(membership())));
    samples.check("v1_entry_membership", Kind::Entry, &membership_entry);
    let meta = raft_types::SnapshotMeta {
        last_log_id: Some(log_id()),
        last_membership: raft_types::StoredMembership::new(Some(log_id()), membership()),
    };
    samples.check("v1_snapshot_meta", Kind::SnapshotMeta, &SnapshotMetaV1::from(&meta));
}

fn journal(samples: &mut Samples) {
    samples.check("v1_mark", Kind::Mark, &MarkV1 { spent_bound: 5_000, settled: 4_000 });
    samples.check("v2_mark", Kind::MarkV2, &MarkV2 { spent_bound: 5_000, settled: 4_000, overrun: 300 });
    samples.check("v1_overspent", Kind::Overspent, &700_u64);
    let (template, tenant) = (quorate_domain::BudgetId::new(3), Some("team:t".parse().unwrap()));
    let copy = quorate_ledger::internal::PendingCopy {
        template,
        end_user: quorate_domain::EndUserId::parse("ann").unwrap(),
        tenant,
    };
    samples.check("v5_pending_overspend", Kind::PendingOverspend, &(copy, 700_u64));
    samples.check("v1_generation", Kind::Generation, &7_u64);
    samples.check("v1_begun", Kind::Begun, &BegunV1 { session: 9, upto: 1_800_000_000_000 });
}

/// Checks each command as the log stores it, alone in an entry.
fn commands(samples: &mut Samples) {
    let all = [
        ledger_samples::commands(),
        catalogue_samples::commands(),
        membership_samples::commands(),
        idempotency_samples::commands(),
        audit_samples::commands(),
        alert_samples::commands(),
        receiver_samples::commands(),
        mcp_samples::commands(),
        learning_samples::commands(),
        guardrail_and_prompt_samples::commands(),
        access_samples::commands(),
        bulk_import_samples::commands(),
        tenancy_samples::commands(),
        job_samples::commands(),
        direct_grant_samples::commands(),
        option_samples::commands(),
        member_default_samples::commands(),
        child_key_samples::commands(),
        erasure_samples::commands(),
        self_service_samples::commands(),
    ]
    .concat();
    for (name, command) in all {
        if command.level() <= 4 {
            let released: crate::Command = decode(Kind::Entry, &encode(Kind::Entry, &command)).unwrap();
            assert_eq!(Command::from(released), command, "{name} has the bytes of the released command");
        }
        let origin = Some(OpId { boot: BootId::new(0xB007), sequence: 42 });
        let proposals = vec![Proposal { origin, command }].into();
        let batch = Batch { at: LogTime::from_millis(1_800_000_000_000), proposals };
        let stored = EntryV1::from(&entry(EntryPayload::Normal(batch)));
        samples.check(&format!("v1_command_{name}"), Kind::Entry, &stored);
    }
}

/// Checks the outcomes, which the state stores in order to answer retries.
fn outcomes(samples: &mut Samples) {
    let all = [
        ledger_samples::outcomes(),
        catalogue_samples::outcomes(),
        membership_samples::outcomes(),
        idempotency_samples::outcomes(),
        job_samples::outcomes(),
        direct_grant_samples::outcomes(),
    ]
    .concat();
    for (name, outcomes) in all {
        samples.check(&format!("v1_outcome_{name}"), Kind::State, &outcomes);
    }
}

#[test]
fn frozen_samples_round_trip_and_cover_every_variant() {
    let mut samples = Samples::default();
    raft_records(&mut samples);
    journal(&mut samples);
    commands(&mut samples);
    outcomes(&mut samples);
    samples.check("v1_membership", Kind::State, &membership_samples::memberships());
    snapshot_state_samples::check(&mut samples);
    specs_stored_as_json::check(&mut samples);
    audit_samples::check(&mut samples);
    alert_samples::check(&mut samples);
    receiver_samples::check(&mut samples);
    mcp_samples::check(&mut samples);
    learning_samples::check(&mut samples);
    guardrail_and_prompt_samples::check(&mut samples);
    access_samples::check(&mut samples);
    tenancy_samples::check(&mut samples);
    job_samples::check(&mut samples);
    direct_grant_samples::check(&mut samples);
    option_samples::check(&mut samples);
    member_default_samples::check(&mut samples);
    child_key_samples::check(&mut samples);
    erasure_samples::check(&mut samples);
    agent_login_samples::check(&mut samples);
    self_service_samples::check(&mut samples);
    samples.check_that_none_is_missing();
}

#[test]
fn raft_types_round_trip_through_the_stored_types() {
    for payload in
        [EntryPayload::Blank, EntryPayload::Normal(batch()), EntryPayload::Membership(membership())]
    {
        let original = entry(payload);
        assert_eq!(raft_types::Entry::try_from(EntryV1::from(&original)).unwrap(), original);
    }
    let vote = raft_types::Vote::new_committed(7, 3);
    assert_eq!(raft_types::Vote::from(VoteV1::from(&vote)), vote);
    let empty = raft_types::Membership::default();
    assert_eq!(raft_types::Membership::try_from(MembershipV1::from(&empty)).unwrap(), empty);
}

#[test]
fn foreign_newer_damaged_truncated_and_misplaced_bytes_have_distinct_errors() {
    let good = encode(Kind::Vote, &VoteV1 { term: 1, node: 2, committed: false });
    let with = |at: usize, byte: u8| {
        let mut bytes = good.clone();
        bytes[at] = byte;
        decode::<VoteV1>(Kind::Vote, &bytes).unwrap_err()
    };
    assert_eq!(with(0, 0x7F), CodecError::Foreign(0x7F));
    assert_eq!(with(1, 2), CodecError::Newer { found: 2, supported: 1 });
    assert_eq!(with(2, 3), CodecError::WrongKind { found: 3, expected: 2 });
    assert_eq!(with(HEADER_LEN, 0xFF), CodecError::Damaged);
    assert_eq!(with(7, 0xFF), CodecError::TooLarge(0xFF00_0011));
    let cut = decode::<VoteV1>(Kind::Vote, &good[..good.len() - 1]).unwrap_err();
    assert_eq!(cut, CodecError::Length { claimed: 17, present: 16 });
    assert!(matches!(decode::<VoteV1>(Kind::Vote, &good[..3]), Err(CodecError::Length { .. })));
}

#[test]
fn a_false_length_does_not_allocate() {
    let lie = encode(Kind::Entry, &(u64::MAX - 1, 0_u8));
    assert!(matches!(decode::<String>(Kind::Entry, &lie), Err(CodecError::Unreadable { .. })));
}

#[test]
fn each_kind_decodes_up_to_its_own_limit() {
    let decodes = |kind: Kind, n_bytes: usize| {
        let mut payload = Vec::new();
        append(&mut payload, &"x".repeat(n_bytes - size_of(&"")));
        decode_payload::<String>(kind, &payload).is_ok()
    };
    let limit = Kind::Entry.bytes_max();
    assert!(decodes(Kind::Entry, limit));
    assert!(!decodes(Kind::Entry, limit + 1));
    assert!(decodes(Kind::StateV3, limit + 1));
}

#[test]
fn size_of_equals_the_encoded_size() {
    assert_eq!(size_of(&batch()) + HEADER_LEN, encode(Kind::Entry, &batch()).len());
}
