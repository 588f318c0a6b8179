//! `GET /cluster/events`: the history of membership changes.

use crate::auth::extractors::LocalListing;
use crate::error::AdminError;
use crate::json_response;
use crate::request::page::Order;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_membership::What;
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
            "what": event.what.to_string(),
        })
    });
    page.of_json::<u64>(Order::Descending, "number", items.collect())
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
