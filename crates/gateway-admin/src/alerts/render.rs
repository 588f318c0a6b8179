//! Renders alerts as the admin API and webhooks show them.

use crate::json_response;
use crate::subject_labels::with_key_label;
use quorate_alerts::{Alert, AlertState};
use quorate_catalog::Catalog;
use quorate_domain::{Name, Subject};
use serde_json::{Value, json};

/// Renders an alert that cannot end, without looking up its subject.
#[must_use]
pub fn alert_json(alert: &Alert) -> Value {
    let Alert { number, at, finding } = alert;
    json!({
        "id": alert.id(),
        "number": number,
        "at": json_response::time(*at),
        "kind": finding.kind,
        "subject": finding.subject,
        "subject_label": finding.subject,
        "message": finding.message,
        "details": finding.details,
        "state": "event",
        "resolved_at": null,
    })
}

/// Renders an alert with its state and its subject's label.
#[must_use]
pub fn alert_json_in(catalog: &Catalog, alert: &Alert, state: AlertState) -> Value {
    let mut shown = alert_json(alert);
    match state {
        AlertState::Event => {}
        AlertState::Firing => shown["state"] = json!("firing"),
        AlertState::Resolved(at) => {
            (shown["state"], shown["resolved_at"]) = (json!("resolved"), json!(json_response::time(at)));
        }
    }
    // A key's earlier owners must not learn the label that its new owners gave it.
    let has_same_owners = |subject: &Subject| {
        let now = catalog.complete_owner(&catalog.owner_of(subject).unwrap_or_default());
        [("organisation", now.organisation), ("team", now.team), ("user", now.user)].iter().all(
            |(kind, name)| {
                alert
                    .finding
                    .details
                    .get(*kind)
                    .is_none_or(|then| Some(&**then) == name.as_ref().map(Name::as_str))
            },
        )
    };
    if let Some(subject) = alert.finding.subject.parse().ok().filter(has_same_owners) {
        shown["subject_label"] = json!(subject_label(catalog, &subject));
    }
    shown
}

/// Returns a subject for people. It names a key by its label, and never names an end user.
pub(super) fn subject_label(catalog: &Catalog, subject: &Subject) -> String {
    let text = subject.for_logs();
    with_key_label(catalog, &text).unwrap_or(text)
}
