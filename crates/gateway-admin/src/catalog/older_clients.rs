//! Keeps a `PUT` from resetting the fields that its client cannot know.
//!
//! Every option is later than release 0.3.0, so an omitted one keeps its value. Other omitted fields are reset,
//! as programs for that release expect. Only keys need more, because the CLI of 0.2.0 writes back a fixed list
//! of their fields. Of the other kinds, every released CLI writes back all that it has read.

use crate::audit_entries::pin_to_current;
use crate::auth::caller::Administrator;
use crate::catalog::key_json;
use crate::catalog::kinds::KINDS;
use crate::catalog::price_updates::complete_and_commit;
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use quorate_catalog::internal::{ExtraChanges, OptionKind};
use quorate_catalog::{Catalog, Change, ObjectId, Rejection};
use quorate_domain::{KeyId, Subject};
use serde_json::{Map, Value};

/// The fields of a key to which the CLI of 0.2.0 always gives a value.
const KEY_FIELDS_0_2: [&str; 12] = [
    "owner",
    "allowed_models",
    "without_quorum",
    "on_revocation",
    "tags",
    "request_tags",
    "end_user",
    "passthrough",
    "zero_retention",
    "bounds",
    "record_bodies",
    "guardrails",
];
/// The fields of a key that 0.3.0 added.
const KEY_FIELDS_0_3: [&str; 3] = ["allowed_addresses", "class", "mcp"];
/// How often an unconditional write is tried against the version from which it keeps fields.
const ATTEMPTS_MAX: usize = 32;

/// Returns the JSON pointers of the fields that release 0.3.0 lacks, for a named kind, `key` or `cluster`.
pub(crate) fn later_fields(kind: &str) -> Vec<String> {
    let options = match kind {
        "key" => OptionKind::Key,
        "cluster" => OptionKind::Cluster,
        _ => KINDS.iter().find(|it| it.name == kind).map_or(OptionKind::Absent, |it| it.options),
    };
    options.pointers()
}

/// Returns the stored fields of a key that this body keeps if it omits them.
pub(super) fn kept_of_key(catalog: &Catalog, id: KeyId, body: &JsonBody) -> Value {
    let Some(key) = catalog.keys().get(&id) else { return Value::Null };
    // A shorter body may come from a program for 0.3.0, which clears a field by omitting it.
    let is_of_0_2 =
        KEY_FIELDS_0_2.iter().all(|it| body.has(it)) && !KEY_FIELDS_0_3.iter().any(|it| body.has(it));
    // Release 0.3.0 keeps `mcp` for every client.
    let names = KEY_FIELDS_0_3.into_iter().filter(|name| is_of_0_2 || *name == "mcp");
    let stored = key_json::settings(&key.spec);
    catalog.options_of(&Subject::Key(id)).added_to(names.map(|name| (name, stored[name].clone())).collect())
}

/// Commits the put that `read` makes of a body, with those fields of `kept` that the body omits.
///
/// The put applies only to the version that those fields came from. If it has no precondition of its own, it is
/// made again after a concurrent change.
pub(super) async fn put_keeping(
    admin: &Admin,
    caller: &Administrator,
    body: &JsonBody,
    kept: impl Fn(&Catalog) -> Value,
    read: impl Fn(JsonBody) -> Result<(Change, ExtraChanges), AdminError>,
) -> Result<(), AdminError> {
    let written = read(body.clone())?;
    let (mut attempt, mut turn) = (0, None);
    loop {
        attempt += 1;
        admin.catch_up().await?;
        let (put, pinned) = {
            let (catalog, mut body) = (admin.replica()?.catalog().read(), body.clone());
            add_omitted(body.fields_mut(), &kept(&catalog));
            // An option ends if the new version cannot have it, as a guardrail that becomes a built-in one.
            let put = read(body).unwrap_or_else(|_| written.clone());
            let mut pinned = put.0.clone();
            pin_to_current(&catalog, &mut pinned);
            (put, pinned)
        };
        // Contention never fails a write that has nothing to keep.
        if attempt == ATTEMPTS_MAX && put == written {
            drop(turn);
            return complete_and_commit(admin, caller, vec![put.0], &put.1).await.map(drop);
        }
        let may_retry = pinned != put.0 && attempt < ATTEMPTS_MAX;
        match complete_and_commit(admin, caller, vec![pinned], &put.1).await {
            Err(AdminError::Catalog(rejection)) if may_retry && is_outdated(&rejection) => {}
            result => return result.map(drop),
        }
        // Writes that conflict take turns, so that each one soon succeeds.
        if turn.is_none() {
            turn = tokio::time::timeout(CONSENSUS_TIMEOUT, admin.catalog_writer.lock()).await.ok();
        }
    }
}

/// Returns whether a put may succeed against the object's next version. No put creates a missing key.
const fn is_outdated(rejection: &Rejection) -> bool {
    matches!(
        rejection,
        Rejection::Changed { .. } | Rejection::AlreadyExists { .. } | Rejection::Missing { .. }
    ) && !matches!(rejection, Rejection::Missing { object: ObjectId::Key(_) })
}

/// Adds the kept fields that a table omits. `null` and an empty table stay, and so clear theirs.
fn add_omitted(table: &mut Map<String, Value>, kept: &Value) {
    for (name, value) in kept.as_object().into_iter().flatten() {
        match table.get_mut(name) {
            Some(Value::Object(inner)) if !inner.is_empty() => add_omitted(inner, value),
            Some(_) => {}
            None => drop(table.insert(name.clone(), value.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_an_omitted_option_is_kept() {
        let cases = [
            (json!({}), Some("strict")),
            (json!({ "bounds": { "parallel_requests": 2 } }), Some("strict")),
            (json!({ "bounds": { "mode": "estimate" } }), Some("estimate")),
            (json!({ "bounds": { "mode": null } }), None),
            (json!({ "bounds": {} }), None),
        ];
        for (mut body, mode) in cases {
            add_omitted(body.as_object_mut().unwrap(), &json!({ "bounds": { "mode": "strict" } }));
            assert_eq!(body["bounds"]["mode"].as_str(), mode, "{body}");
        }
    }

    #[test]
    fn a_field_is_later_only_for_the_kinds_whose_released_spec_lacks_it() {
        let kinds_with = |field: &str| -> Vec<&'static str> {
            let kinds = ["key", "cluster", "team", "user", "model", "mcp-server"].into_iter();
            kinds.filter(|kind| later_fields(kind).iter().any(|it| it == field)).collect()
        };
        assert_eq!(kinds_with("/bounds/mode"), ["key", "cluster", "team"]);
        assert_eq!(kinds_with("/without_quorum"), ["cluster", "team"]);
        assert_eq!(kinds_with("/region"), ["mcp-server"]);
    }
}
