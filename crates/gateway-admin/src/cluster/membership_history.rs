//! `GET /cluster/events`: the history of membership changes.

use crate::auth::extractors::LocalListing;
use crate::error::AdminError;
use crate::json_response;
use crate::request::page::Order;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_membership::{Event, Events, What};
use serde_json::{Value, json};
use std::sync::Arc;

/// Lists the retained events, newest first.
pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    LocalListing(page): LocalListing,
) -> Result<Json<Value>, AdminError> {
    let members = admin.replica()?.membership().read();
    let items = members.events().iter().rev().map(|event| {
        json!({
            "number": event.number,
            "at": json_response::time(event.at),
            "by": event.by.actor,
            "reason": event.by.reason,
            "kind": kind(&event.what),
            "what": describe(event, members.events()),
        })
    });
    page.of_json::<u64>(Order::Descending, "number", items.collect())
}

/// A node that gave its name to its successor is listed under a number. Its events keep the name it was known by.
fn describe(event: &Event, events: &Events) -> String {
    let earlier = events.iter().rev().filter(|it| it.number <= event.number);
    earlier.fold(event.what.to_string(), |text, earlier| {
        let What::ToBeReplaced(old) = &earlier.what else { return text };
        text.replace(&format!("node-{0} (node {0})", old.id), &old.to_string())
    })
}

const fn kind(event: &What) -> &'static str {
    match event {
        What::Founded(_) => "founded",
        What::Admitted(_) => "admitted",
        What::AdmittedFor(..) => "admitted_for",
        What::Restarted(_) => "restarted",
        What::Draining(_) => "draining",
        What::Undrained(_) => "undrained",
        What::Drained(_) => "drained",
        What::Removed(_) => "removed",
        What::ToBeReplaced(_) => "to_be_replaced",
        What::Seated { .. } => "seated",
        What::KeptOut(_) => "kept_out",
        What::LetIn(_) => "let_in",
        What::Autopilot(_) => "autopilot",
        What::Recovered(..) => "recovered",
        What::Raised { .. } => "raised",
        What::HandedOver(..) => "handed_over",
        What::Stays(_) => "stays",
        What::Moved(_) => "moved",
        What::ConfirmedOff(_) => "confirmed_off",
    }
}
