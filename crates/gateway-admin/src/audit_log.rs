//! `GET /audit`: the audit log, newest first.

use crate::auth::extractors::Listing;
use crate::error::AdminError;
use crate::json_response;
use crate::request::page::Order;
use crate::state::Admin;
use crate::subject_labels::audit_label;
use axum::Json;
use axum::extract::State;
use quorate_audit::Entry;
use quorate_catalog::stored::LEVEL_JSON;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

const LIMIT_DEFAULT: usize = 100;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuditQuery {
    /// An object such as `team search`, or a kind such as `team`.
    object: Option<String>,
    actor: Option<String>,
}

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { page, filter, .. }: Listing<AuditQuery>,
) -> Result<Json<Value>, AdminError> {
    let replica = admin.replica()?;
    let level = replica.membership().read().level();
    let log = replica
        .audit_log()
        .filter(|_| level >= LEVEL_JSON)
        .ok_or(AdminError::Level { level, needs: LEVEL_JSON })?;
    let entries: Vec<_> = log
        .read()
        .entries()
        .rev()
        .filter(|entry| filter.matches(entry))
        .map(|it| (it.number, Arc::clone(it)))
        .collect();
    let labels =
        |it: &Entry| [&it.actor, &it.change.object].map(|text| audit_label(&replica.catalog().read(), text));
    let text = |it: &Arc<Entry>| {
        format!(
            "{} {} {} {} {}",
            it.actor,
            it.change.action,
            it.change.object,
            it.reason,
            labels(it).join(" ")
        )
    };
    Ok(page
        .or_limit(LIMIT_DEFAULT)
        .select(Order::Descending, entries, text)?
        .respond(|entry| to_json(&entry, &labels(&entry))))
}

impl AuditQuery {
    fn matches(&self, entry: &Entry) -> bool {
        // `team:search`, as budgets name their subjects, means `team search`.
        let is_object = |wanted: &str| {
            let mut spellings = [wanted.to_owned(), wanted.replacen(':', " ", 1)].into_iter();
            spellings.any(|it| {
                entry
                    .change
                    .object
                    .strip_prefix(&it)
                    .is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
            })
        };
        self.actor
            .as_deref()
            .is_none_or(|actor| entry.actor == actor || entry.actor.strip_prefix("key:") == Some(actor))
            && self.object.as_deref().map(str::trim).is_none_or(is_object)
    }
}

fn to_json(entry: &Entry, [actor_label, object_label]: &[String; 2]) -> Value {
    // A key's owner can give it any label, so a label alone could blame another key.
    let id = entry.actor.strip_prefix("key:").filter(|_| *actor_label != entry.actor);
    let actor_label = id.map_or_else(|| actor_label.clone(), |id| format!("{actor_label} ({id})"));
    let parsed = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
    json!({
        "number": entry.number,
        "at": json_response::time(entry.at),
        "at_ms": entry.at,
        "actor": entry.actor,
        "actor_label": actor_label,
        "reason": (!entry.reason.is_empty()).then_some(&entry.reason),
        "action": entry.change.action,
        "object": entry.change.object,
        "object_label": object_label,
        "before": parsed(&entry.change.before),
        "after": parsed(&entry.change.after),
        "previous_hash": entry.previous_hash,
        "hash": entry.hash,
    })
}
