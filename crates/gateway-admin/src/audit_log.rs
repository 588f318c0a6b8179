//! `GET /audit`: the audit log, newest first.

use crate::auth::extractors::Listing;
use crate::error::AdminError;
use crate::json_response;
use crate::request::page::Order;
use crate::responses::List;
use crate::state::Admin;
use crate::subject_labels::audit_label;
use crate::undo::recorded::irreversible;
use axum::Json;
use axum::extract::State;
use quorate_audit::{Change, Entry};
use quorate_catalog::stored::LEVEL_JSON;
use quorate_domain::LogTime;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::sync::Arc;

const LIMIT_DEFAULT: usize = 100;

/// One change in the audit log.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AuditEntry {
    /// Its position in the log, from 1.
    pub number: u64,
    /// When the change was committed, in RFC 3339.
    pub at: String,
    /// The same time in milliseconds since 1970.
    pub at_ms: u64,
    /// The caller, such as `key:17`.
    pub actor: String,
    /// The caller's name for people.
    #[serde(default)]
    pub actor_label: String,
    /// The reason that the caller gave.
    pub reason: Option<String>,
    /// What was done, such as `update`.
    pub action: String,
    /// The object, such as `team search`.
    pub object: String,
    /// The object's name for people.
    #[serde(default)]
    pub object_label: String,
    /// The changed fields before.
    #[serde(default)]
    pub before: Value,
    /// The changed fields afterwards.
    #[serde(default)]
    pub after: Value,
    /// Why the change can never be undone, and what to do instead.
    pub irreversible: Option<String>,
    /// The hash of the entry before.
    pub previous_hash: String,
    /// The hash of this entry. See `docs/audit.md`.
    pub hash: String,
}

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
) -> Result<Json<List<AuditEntry>>, AdminError> {
    let (replica, log) = (admin.replica()?, admin.audit_entries()?);
    let wanted = log.iter().enumerate().rev().filter(|(_, entry)| filter.matches(entry));
    let entries = wanted.map(|(at, entry)| (entry.number, at));
    let labels =
        |it: &Entry| [&it.actor, &it.change.object].map(|text| audit_label(&replica.catalog().read(), text));
    let text = |at: &usize| {
        let it = &log[*at];
        format!(
            "{} {} {} {} {}",
            it.actor,
            it.change.action,
            it.change.object,
            it.reason,
            labels(it).join(" ")
        )
    };
    let selected = page.or_limit(LIMIT_DEFAULT).select(Order::Descending, entries, text)?;
    Ok(Json(selected.map(|at| render(&log[at], &log[at + 1..], labels(&log[at])))))
}

impl Admin {
    /// Returns this node's copy of the audit log, oldest first. Fails before `upgrade finalize`.
    pub(crate) fn audit_entries(&self) -> Result<Vec<Arc<Entry>>, AdminError> {
        let replica = self.replica()?;
        let level = replica.membership().read().level();
        let log = replica.audit_log().filter(|_| level >= LEVEL_JSON);
        Ok(log.ok_or(AdminError::Level { level, needs: LEVEL_JSON })?.read().entries().cloned().collect())
    }
}

impl From<AuditEntry> for Entry {
    fn from(shown: AuditEntry) -> Self {
        let [before, after] =
            [shown.before, shown.after].map(|it| if it.is_null() { String::new() } else { it.to_string() });
        Self {
            number: shown.number,
            at: LogTime::from_millis(shown.at_ms),
            actor: shown.actor,
            reason: shown.reason.unwrap_or_default(),
            change: Change { action: shown.action, object: shown.object, before, after },
            previous_hash: shown.previous_hash,
            hash: shown.hash,
        }
    }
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

fn render(entry: &Entry, later: &[Arc<Entry>], [actor_label, object_label]: [String; 2]) -> AuditEntry {
    // A key's owner can give it any label, so a label alone could blame another key.
    let id = entry.actor.strip_prefix("key:").filter(|_| actor_label != entry.actor);
    let actor_label = id.map_or_else(|| actor_label.clone(), |id| format!("{actor_label} ({id})"));
    let parsed = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
    AuditEntry {
        number: entry.number,
        at: json_response::time(entry.at),
        at_ms: entry.at.millis(),
        actor: entry.actor.clone(),
        actor_label,
        reason: (!entry.reason.is_empty()).then(|| entry.reason.clone()),
        action: entry.change.action.clone(),
        object: entry.change.object.clone(),
        object_label,
        before: parsed(&entry.change.before),
        after: parsed(&entry.change.after),
        irreversible: irreversible(entry, later).map(str::to_owned),
        previous_hash: entry.previous_hash.clone(),
        hash: entry.hash.clone(),
    }
}
