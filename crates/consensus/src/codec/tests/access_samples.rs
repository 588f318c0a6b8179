//! The commands of roles, accounts, logins and encryption, and their tables as snapshots store them.

use super::catalogue_samples::read_provider;
use super::compare_with_frozen_bytes::Samples;
use super::guardrail_and_prompt_samples::{NOW, apply, founded, name, read};
use crate::codec::Kind;
use crate::command::Command;
use quorate_catalog::{
    AccessChange, Change, Expected, KeySpec, Login, NewKey, ObjectId, Outcome, Principal, Role,
};
use quorate_domain::{KeyId, Span};
use serde_json::json;

fn writes() -> Vec<Change> {
    let (expected, digest, ann) = (Expected::Any, founded().digest("secret").unwrap(), || name("ann"));
    let key = |id, role| {
        let spec: KeySpec = read(json!({ "owner": { "user": "ann" }, "read_bodies": role == Role::Member }));
        NewKey { id: KeyId::new(id), role, spec, digest }
    };
    let expires_at = NOW.plus(Span::from_millis(1_000));
    let login = |id, principal, redeem_by| {
        AccessChange::LogIn(KeyId::new(id), Login { digest, principal, expires_at, redeem_by })
    };
    let group = read(json!({ "name": "Leads", "external_id": "7", "members": ["ann"] }));
    let provider =
        json!({ "name": "p", "base_url": "https://example.com", "credential": "${encrypted:01:AAAA}" });
    let access = [
        AccessChange::Enrol { login_name: name("ann@example.com"), user: ann(), home: read(json!({})) },
        AccessChange::PutProfile { user: ann(), expected, profile: read(json!({ "userName": "Ann" })) },
        AccessChange::CreateTokenKey(ann(), key(2, Role::Client).into()),
        AccessChange::SetDisabled { id: KeyId::new(2), expected, by: Some(Role::TeamAdmin) },
        AccessChange::SetActive(name("bob"), false, Role::Admin),
        AccessChange::DeleteProfile(name("bob")),
        AccessChange::EditGroup { id: name("g"), expected, group, removed: [name("bob")].into() },
        AccessChange::DeleteGroup(name("h")),
        login(4, Principal::User(ann(), ["leads".to_owned()].into()), None),
        login(5, Principal::Key(KeyId::new(1), digest), Some(expires_at)),
        AccessChange::RequireEncryption(name("01")),
    ];
    let others = [
        Change::CreateKey(key(3, Role::Member)),
        Change::PutProvider { expected, spec: read_provider(provider) },
    ];
    access.map(Change::from).into_iter().chain(others).collect()
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let changes = [writes(), vec![AccessChange::LogOut(KeyId::new(4)).into()]].concat();
    assert!(changes.iter().all(|change| change.level() == 3));
    vec![("access_writes", Command::Catalog(apply(changes)))]
}

pub(super) fn check(samples: &mut Samples) {
    let mut catalog = founded();
    let with_dangling_user =
        Change::PutUser { expected: Expected::Any, spec: read(json!({ "name": "x", "team": "y" })) };
    catalog.apply(NOW, apply([writes(), vec![with_dangling_user]].concat()));
    assert_eq!(catalog, founded(), "a rejected command changes nothing");
    assert!(matches!(catalog.apply(NOW, apply(writes())), Outcome::Applied { .. }));
    samples.check("v1_access", Kind::State, catalog.access());
    let roles = [Role::Operator, Role::Viewer, Role::OrgAdmin, Role::TeamAdmin, Role::Member, Role::Scim];
    samples.check(
        "v1_access_variants",
        Kind::State,
        &(roles, ObjectId::Group(name("g")), ObjectId::Login(KeyId::new(4))),
    );
}
