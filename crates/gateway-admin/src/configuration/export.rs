//! `GET /export`: the cluster's configuration as a document whose apply changes nothing. It has no secrets.

use super::entries::{self, declarable_keys};
use super::fields::{shortest, without_nulls};
use crate::auth::extractors::ConsistentReader;
use crate::blocking::blocking;
use crate::catalog::kinds::KINDS;
use crate::error::AdminError;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::Catalog;
use quorate_catalog::internal::LEVEL_OPTIONS;
use quorate_domain::Subject;
use quorate_gateway_replica::Replica;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The tables that every release reads. Any other is left out while it is empty.
const FIRST_TABLES: [&str; 8] =
    ["providers", "models", "routes", "guardrails", "prompts", "organisations", "teams", "users"];
/// The tables whose entries also show the fields that have their defaults.
const FULL_TABLES: [&str; 2] = ["prompts", "receivers"];

pub(crate) async fn export(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<Json<Value>, AdminError> {
    let replica = Arc::clone(admin.replica()?);
    blocking(move || Ok(Json(without_nulls(document(&*replica))))).await
}

fn document(replica: &dyn Replica) -> Value {
    let catalog = replica.catalog().read().clone();
    let mut document = keys_and_budgets(replica, &catalog);
    for kind in KINDS {
        let shorten = |entry| match FULL_TABLES.contains(&kind.table) {
            true => entry,
            false => shortest(entry, &Value::Null, &|it| (kind.read)(it).ok()),
        };
        let names = (kind.names)(&catalog);
        if !names.is_empty() || FIRST_TABLES.contains(&kind.table) {
            document[kind.table] =
                names.iter().filter_map(|name| (kind.entry)(&catalog, name.as_str())).map(shorten).collect();
        }
    }
    // The empty table unsets a mode that is set after the export. An older node would reject it.
    if replica.membership().read().level() >= LEVEL_OPTIONS {
        document["bounds"] = json!({});
    }
    catalog.options_of(&Subject::Cluster).added_to(document)
}

fn keys_and_budgets(replica: &dyn Replica, catalog: &Catalog) -> Value {
    let mut keys: BTreeMap<_, _> = declarable_keys(catalog).map(|key| (key.id, (key, Vec::new()))).collect();
    let (lock, mut budgets) = (replica.ledger(), Vec::new());
    let ids: Vec<_> =
        lock.read().unpacked_budgets().filter(|(_, it)| it.origin().is_none()).map(|(id, _)| id).collect();
    for id in ids {
        let ledger = lock.read();
        let Some(report) = ledger.report(id) else { continue };
        let mut entry = entries::budget(&ledger, &report);
        if let Subject::Key(id) = report.spec.subject {
            keys.entry(id).and_modify(|(_, own)| own.push(entry));
        } else if catalog.has_subject(&report.spec.subject) {
            entry["subject"] = json!(report.spec.subject.to_string());
            budgets.push(entry);
        }
    }
    let keys = keys.into_values().map(|(key, own)| {
        let mut entry = entries::key(catalog, key);
        (entry["id"], entry["budgets"]) = (json!(key.id), json!(Some(own).filter(|it| !it.is_empty())));
        entry
    });
    json!({ "keys": keys.collect::<Value>(), "budgets": budgets })
}
