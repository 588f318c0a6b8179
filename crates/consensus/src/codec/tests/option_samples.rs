//! The commands and the snapshot sections of options and files, which need cluster level 5.

use super::compare_with_frozen_bytes::Samples;
use super::guardrail_and_prompt_samples::{apply, founded, read};
use super::{snapshot_state_samples, tenancy_samples};
use crate::codec::{Kind, encode};
use crate::command::Command;
use crate::replicated_state::SnapshotState;
use bytes::Bytes;
use quorate_audit::Note;
use quorate_catalog::internal::{ExtraChanges, OptionTable};
use quorate_catalog::{ApiKeyText, Change, Expected, KeySpec, NewKey, Role};
use quorate_domain::KeyId;
use serde_json::json;
use std::collections::BTreeMap;

fn options() -> OptionTable {
    let modes = [("cluster", "estimate"), ("org:o", "strict"), ("team:t", "estimate"), ("key:50", "strict")];
    modes
        .map(|(subject, mode)| (subject.parse().unwrap(), read(json!({ "bounds": { "mode": mode } }))))
        .into()
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let (expected, digest) = (Expected::Absent, founded().digest("key").unwrap());
    let changes = vec![
        Change::PutOrganisation { expected, spec: read(json!({ "name": "o" })) },
        Change::PutTeam { expected, spec: read(json!({ "name": "t" })) },
        Change::CreateKey(NewKey {
            id: KeyId::new(50),
            role: Role::Client,
            spec: KeySpec::default(),
            digest,
        }),
    ];
    let command = Command::ExtendedCatalog(apply(changes), options().into(), Note::default());
    assert_eq!(command.level(), 5);
    vec![("options", command)]
}

pub(super) fn check(samples: &mut Samples) {
    let modes =
        [("cluster", "open"), ("org:o", "closed"), ("team:t", "grant_only"), ("key:50", "always_closed")]
            .map(|(subject, mode)| (subject.parse().unwrap(), read(json!({ "without_quorum": mode }))));
    let command = Command::ExtendedCatalog(apply(vec![]), OptionTable::from(modes).into(), Note::default());
    samples.check("v5_quorum_modes", Kind::Entry, &command);

    let script = tenancy_samples::founding_at(5).chain(commands().into_iter().map(|(_, command)| command));
    let sections: BTreeMap<String, Bytes> =
        samples.read("v5_state", Kind::StateV4, || snapshot_state_samples::after(script).freeze().1.encode());
    let stored = encode(Kind::StateV4, &sections);
    let frozen = SnapshotState::decode(&stored).unwrap();
    assert_eq!(frozen.encode(), stored);
    assert_eq!(*frozen.catalog.options(), options());
    check_services(samples);
    check_files(samples);
    check_prices(samples);
}

fn check_prices(samples: &mut Samples) {
    let expected = Expected::Absent;
    let provider = json!({ "name": "p", "dialect": "openai", "base_url": "https://p.example" });
    let model = json!({ "name": "m", "provider": "p", "upstream_model": "local", "context_tokens": 9,
        "price": { "input": "1", "output": "2" } });
    let smtp = json!({ "host": "mail.example", "username": "u", "password": "${env:SECRET}", "from": "a@b.example" });
    let receiver = json!({ "name": "r", "kind": "email", "to": ["c@b.example"], "smtp": smtp });
    let changes = vec![
        Change::PutProvider { expected, spec: read(provider) },
        Change::PutModel { expected, spec: read(model) },
        Change::PutReceiver { expected, spec: read(receiver) },
    ];
    let entry = r#"{"vendor":"openai","name":"x","price":{"input":"3","output":"4"}}"#;
    let extra: ExtraChanges = read(json!({
        "options": [["cluster", { "price_source": { "urls": ["https://prices.example/a"], "interval_ms": 60_000 } }]],
        "services": [
            [{ "provider": "p" }, { "proxy": "${env:PROXY}" }],
            [{ "model": "m" }, { "base_model": "x" }],
            [{ "receiver": "r" }, { "smtp_oauth": { "entra": { "tenant": "t", "client_id": "c" } } }],
        ],
        "prices": {
            "version": 0, "action": "update", "source": "a file", "is_refresh": true,
            "entries": { "openai/x": entry, "openai/y": null },
            "pending": { "openai/x": entry },
            "models": { "m": { "revision": 1, "input": 3, "output": 4, "context_tokens": 9 } },
        },
    }));
    let command = Command::ExtendedCatalog(apply(changes), extra.clone(), Note::default());
    assert_eq!(command.level(), 5);
    samples.check("v5_price_edit", Kind::Entry, &command);

    let script = tenancy_samples::founding_at(5).chain([command]);
    let sections: BTreeMap<String, Bytes> = samples
        .read("v5_price_state", Kind::StateV4, || snapshot_state_samples::after(script).freeze().1.encode());
    let stored = encode(Kind::StateV4, &sections);
    let frozen = SnapshotState::decode(&stored).unwrap();
    assert_eq!(frozen.encode(), stored);
    assert_eq!(*frozen.catalog.object_options(), extra.services);
    let prices = frozen.catalog.prices();
    assert_eq!([&*prices.entries["openai/x"], &*prices.pending["openai/x"]], [entry; 2]);
    assert_eq!((prices.version, prices.loads.len()), (1, 1));
}

fn check_services(samples: &mut Samples) {
    let expected = Expected::Absent;
    let provider = json!({ "name": "p", "dialect": "openai", "base_url": "https://p.example" });
    let guardrail = json!({ "name": "g", "kind": "webhook", "action": "block", "provider": "p" });
    let changes = vec![
        Change::PutProvider { expected, spec: read(provider) },
        Change::PutGuardrail { expected, spec: read(guardrail) },
        Change::PutMcpServer { expected, spec: read(json!({ "name": "m", "url": "https://m.example" })) },
    ];
    let extra: ExtraChanges = read(json!({ "services": [
        [{ "guardrail": "g" }, { "zero_retention": false }],
        [{ "mcp_server": "m" }, { "region": "eu", "zero_retention": true }],
    ] }));
    let command = Command::ExtendedCatalog(apply(changes), extra.clone(), Note::default());
    assert_eq!(command.level(), 5);
    samples.check("v5_service_options", Kind::Entry, &command);
    for (service, option) in
        [(json!({ "mcp_server": "m" }), "send_caller"), (json!({ "guardrail": "g" }), "only_new_messages")]
    {
        let extra: ExtraChanges = read(json!({ "services": [[service, { option: true }]] }));
        let command = Command::ExtendedCatalog(apply(Vec::new()), extra, Note::default());
        samples.check(&format!("v5_{option}"), Kind::Entry, &command);
    }

    let script = tenancy_samples::founding_at(5).chain([command]);
    let sections: BTreeMap<String, Bytes> = samples.read("v5_service_state", Kind::StateV4, || {
        snapshot_state_samples::after(script).freeze().1.encode()
    });
    let stored = encode(Kind::StateV4, &sections);
    let frozen = SnapshotState::decode(&stored).unwrap();
    assert_eq!(frozen.encode(), stored);
    assert_eq!(*frozen.catalog.object_options(), extra.services);
}

fn check_files(samples: &mut Samples) {
    // A changed digest would make every stored field look edited.
    let fields = json!({ "/name": u64::MAX, "/bounds/mode": founded().field_digest("strict") });
    let extra: ExtraChanges = read(json!({
        "declarations": {
            "team t": { "source": "teams.yaml", "fields": fields, "stored": { "/name": 7 }, "is_listed": true },
        },
        "secret_ids": { "50": 51 },
    }));
    assert_eq!(extra.level(), 5);
    let command = Command::ExtendedCatalog(apply(vec![]), extra.clone(), Note::default());
    samples.check("v5_file_changes", Kind::Entry, &command);

    let objects = commands().into_iter().map(|(_, command)| command);
    let script = tenancy_samples::founding_at(5).chain(objects).chain([command]);
    let sections: BTreeMap<String, Bytes> = samples
        .read("v5_file_state", Kind::StateV4, || snapshot_state_samples::after(script).freeze().1.encode());
    let stored = encode(Kind::StateV4, &sections);
    let frozen = SnapshotState::decode(&stored).unwrap();
    assert_eq!(frozen.encode(), stored);
    assert_eq!(frozen.catalog.declarations()["team t"].first(), extra.declarations.get("team t"));
    let secret = ApiKeyText::mint(KeyId::new(51), &[1; 32]);
    assert_eq!(frozen.catalog.identify(secret.expose()).unwrap().0, KeyId::new(50));
}
