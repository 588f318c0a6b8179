//! The commands of cluster level 4, and a snapshot with its sections.

use super::compare_with_frozen_bytes::Samples;
use super::guardrail_and_prompt_samples::{NOW, apply, founded, name, read};
use super::{
    catalogue_samples, idempotency_samples, ledger_samples, membership_samples, snapshot_state_samples,
};
use crate::codec::{Kind, encode};
use crate::command::Command;
use crate::replicated_state::{SnapshotState, State};
use bytes::Bytes;
use quorate_catalog::{
    AccessChange, Change, Creator, CreatorId, Expected, Invitation, InvitationEnd, Link, NewKey, Person,
    Principal, Role,
};
use quorate_domain::{EndUserId, KeyId, LogTime, Subject};
use quorate_ledger::{Command as Ledger, ProvisionEndUser};
use serde_json::json;
use std::collections::BTreeMap;

fn person() -> Person {
    Person { issuer: "https://login.example.com".to_owned(), subject: "00u7".to_owned() }
}

fn writes() -> Vec<Change> {
    let (expected, digest) = (Expected::Any, founded().digest("secret").unwrap());
    let team = json!({ "name": "ads", "organisation": "acme", "display_name": "Ads & Co", "allowed_models": [],
        "disabled": true, "disabled_by": "org_admin" });
    let key = json!({ "owner": { "team": "ads" }, "allowed_addresses": ["10.0.0.0/8", "::1"],
        "created_by": { "id": { "key": 1 }, "role": "org_admin" } });
    let (email, username) = (Some("ann@example.com".to_owned()), Some(name("ann")));
    let link = Link { person: person(), email, username, is_username_managed: true, issued_at: NOW };
    let creator = |id| AccessChange::SetCreator(KeyId::new(30), Creator { id, role: Role::TeamAdmin }).into();
    vec![
        Change::PutTeam { expected, spec: read(team) },
        Change::PutUser { expected, spec: read(json!({ "name": "bob", "team": "ads", "disabled": true })) },
        Change::PutOrganisation { expected, spec: read(json!({ "name": "beta", "display_name": "Beta" })) },
        Change::CreateKey(NewKey { id: KeyId::new(30), role: Role::TeamAdmin, spec: read(key), digest }),
        creator(CreatorId::Key(KeyId::new(1))),
        creator(CreatorId::User(name("ann"))),
        AccessChange::Link { user: name("ann"), link: Some(link), replaces: false }.into(),
        AccessChange::Move { user: name("bob"), home: read(json!({ "organisation": "beta" })) }.into(),
    ]
}

fn end_user() -> EndUserId {
    EndUserId::parse("u-2").unwrap()
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let meet = ProvisionEndUser { organisation: name("acme"), end_user: end_user() };
    let mut put = ledger_samples::default();
    put.spec.subject = Subject::EndUserModel(name("acme"), end_user(), name("chat"));
    let all = vec![
        ("tenancy_writes", Command::Catalog(apply(writes()))),
        ("meet_end_user_of", Command::Ledger(Ledger::MeetEndUserOf(meet, Subject::Team(name("search"))))),
        ("put_end_user_model", Command::Ledger(Ledger::PutBudget(put))),
    ];
    assert!(all.iter().all(|(_, command)| command.level() == 4));
    assert!(writes().iter().all(|change| change.level() == 4));
    all
}

/// Returns the commands that found a cluster at level 4, with three sessions.
pub(super) fn founding() -> impl Iterator<Item = Command> {
    founding_at(4)
}

pub(super) fn founding_at(level: u32) -> impl Iterator<Item = Command> {
    let quorate_membership::Command::Found(mut founding) = membership_samples::founding() else {
        panic!("no founding")
    };
    founding.profile.levels.max = level;
    let before = [
        Command::Catalog(quorate_catalog::Command::Found(catalogue_samples::founding())),
        Command::Membership(quorate_membership::Command::Found(founding)),
        Command::Catalog(catalogue_samples::populate()),
        Command::Ledger(Ledger::PutBudget(ledger_samples::default())),
    ];
    let sessions = snapshot_state_samples::openings().into_iter().map(Command::Ledger);
    before.into_iter().chain(sessions)
}

fn at_level_4() -> State {
    let own = commands().into_iter().map(|(_, command)| command);
    snapshot_state_samples::after(founding().chain(own).chain(idempotency_samples::script()))
}

/// Checks the commands for invitations, and a snapshot with a pending, a used and a withdrawn one.
fn check_invitations(samples: &mut Samples) {
    let ids = [41, 42, 43].map(KeyId::new);
    let invite = |id| {
        let (spec, digest) = (read(json!({ "owner": { "user": "eve" } })), founded().digest("link").unwrap());
        Change::from(AccessChange::Invite(Box::new(Invitation {
            user: name("eve"),
            team: name("search"),
            key: NewKey { id, role: Role::Member, spec, digest },
            inviter: Principal::User(name("ann"), ["leads".to_owned()].into()),
            expires_at: LogTime::from_millis(4_000_000_000_000),
            end: None,
        })))
    };
    let user = Change::PutUser {
        expected: Expected::Absent,
        spec: read(json!({ "name": "eve", "team": "search" })),
    };
    let commands = [
        ("v4_invite", [user].into_iter().chain(ids.map(invite)).collect()),
        ("v4_accept_invitation", vec![AccessChange::AcceptInvitation(ids[1]).into()]),
        ("v4_withdraw_invitation", vec![AccessChange::WithdrawInvitation(ids[2]).into()]),
    ];
    let commands = commands.map(|(sample, changes)| {
        let command = Command::Catalog(apply(changes));
        assert_eq!(command.level(), 4);
        samples.check(sample, Kind::State, &command);
        command
    });
    let written = snapshot_state_samples::after(founding().chain(commands));
    let sections: BTreeMap<String, Bytes> =
        samples.read("v4_state_invitations", Kind::StateV3, || written.freeze().1.encode());
    let state = snapshot_state_samples::restored(
        1,
        &SnapshotState::decode(&encode(Kind::StateV3, &sections)).unwrap(),
    );
    let catalog = state.catalog.read();
    let ends: Vec<_> = catalog.invitations().map(|it| catalog.check_invitation(it, NOW).err()).collect();
    assert_eq!(ends, [None, Some(InvitationEnd::Used), Some(InvitationEnd::Withdrawn)]);
}

pub(super) fn check(samples: &mut Samples) {
    check_invitations(samples);
    let sections: BTreeMap<String, Bytes> =
        samples.read("v4_state", Kind::StateV3, || at_level_4().freeze().1.encode());
    for section in ["tenancy", "end_user_shares", "idempotency_tenants"] {
        assert!(sections.contains_key(section), "{section} is missing");
    }
    let stored = encode(Kind::StateV3, &sections);
    let frozen = SnapshotState::decode(&stored).unwrap();
    assert_eq!(frozen.encode(), stored);

    let state = snapshot_state_samples::restored(1, &frozen);
    let catalog = state.catalog.read();
    catalog.validate().unwrap();
    assert_eq!(catalog.user_of_person(&person()), Some(&name("ann")));
    let key = catalog.key(KeyId::new(30)).unwrap();
    assert_eq!(key.depends_on().map(Creator::subject), Some(Subject::User(name("ann"))));
    assert_eq!(catalog.stopped_by(&key, NOW), Some(Subject::Team(name("ads"))));
    state.ledger.read().validate().unwrap();
    state.idempotency.read().validate().unwrap();
}
