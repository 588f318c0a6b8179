//! The commands and the snapshot section of MCP servers.

use super::compare_with_frozen_bytes::Samples;
use super::guardrail_and_prompt_samples::{NOW, apply, founded, name, read};
use super::ledger_samples;
use crate::codec::Kind;
use crate::command::Command;
use quorate_catalog::{Change, Expected, ObjectId, Outcome};
use serde_json::json;

fn changes() -> Vec<Change> {
    let oauth = json!({
        "grant": "authorization_code", "client_id": "c", "client_secret": "s", "scopes": ["read"], "audience": "a",
        "token_url": "https://i.example/t", "authorization_url": "https://i.example/a",
    });
    let servers = [
        json!({
            "name": "git", "url": "https://m.example/", "description": "d", "headers": { "x-a": "b" }, "oauth": oauth,
            "forward_headers": ["x-b"], "price": "0.01", "prices": { "t": "1" }, "pin_tools": true, "tls": { "ca_file": "/c" },
        }),
        json!({ "name": "old", "url": "http://o.example", "credential": "${env:T}" }),
    ];
    let (expected, key) = (Expected::Any, *founded().keys().keys().next().unwrap());
    let edits = [
        json!({ "observe_tools": { "t": { "digest": "1", "json": "{}" } } }),
        json!({ "observe_tools": { "t": { "digest": "2", "json": "{}" }, "u": { "digest": "3", "json": "{}" } } }),
        json!({ "approve_tools": { "t": "2" } }),
        json!({ "set_data_key": { "previous": null, "data_key": "${encrypted:k:d}" } }),
        json!({ "put_grant": { "key": key, "previous": null, "tokens": "earlier" } }),
        json!({ "delete_grant": [key, null] }),
        json!({ "put_grant": { "key": key, "previous": null, "tokens": "sealed" } }),
        json!({ "claim_refresh": [key, founded().revision().get() + 9] }),
    ];
    let mut changes = servers.map(|spec| Change::PutMcpServer { expected, spec: read(spec) }).to_vec();
    changes.extend(edits.map(|edit| Change::EditMcpServer { name: name("git"), edit: read(edit) }));
    changes.push(Change::PutTeam { expected, spec: read(json!({ "name": "a", "mcp": ["git/t"] })) });
    changes.push(Change::UpdateKey { id: key, expected, spec: read(json!({ "mcp": ["git"] })) });
    changes.push(Change::DeleteMcpServer { expected, name: name("old") });
    changes
}

pub(super) fn commands() -> Vec<(&'static str, Command)> {
    let mut put = ledger_samples::default();
    put.spec.subject = "mcp:git/t".parse().unwrap();
    let budget = Command::Ledger(quorate_ledger::Command::PutBudget(put));
    assert!(budget.level() == 4 && changes().iter().all(|change| change.level() == 4));
    vec![("mcp_servers", Command::Catalog(apply(changes()))), ("put_mcp_budget", budget)]
}

pub(super) fn check(samples: &mut Samples) {
    let mut catalog = founded();
    for change in changes() {
        let outcome = catalog.apply(NOW, apply(vec![change]));
        assert!(matches!(outcome, Outcome::Applied { .. }), "{outcome:?}");
    }
    samples.check("v4_mcp", Kind::State, &serde_json::to_string(catalog.mcp()).unwrap());
    samples.check("v4_mcp_server_id", Kind::State, &ObjectId::McpServer(name("git")));
}
