//! `GET /cluster/events`: the history of membership changes.

use crate::auth::extractors::LocalListing;
use crate::error::AdminError;
use crate::json_response;
use crate::request::page::Order;
use crate::responses::{self, List};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_membership::{Event, EventKind, Events};
use std::sync::Arc;

/// Lists the retained events, newest first.
pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    LocalListing(page): LocalListing,
) -> Result<Json<List<responses::Event>>, AdminError> {
    let members = admin.replica()?.membership().read();
    let items = members.events().iter().rev().map(|event| responses::Event {
        number: event.number,
        at: json_response::time(event.at),
        by: event.by.actor.clone(),
        reason: event.by.reason.clone(),
        kind: kind(&event.what).to_owned(),
        what: describe(event, members.events()),
    });
    page.of(Order::Descending, |event: &responses::Event| event.number, items).map(Json)
}

/// A node that gave its name to its successor is listed under a number. Its events keep the name it was known by.
fn describe(event: &Event, events: &Events) -> String {
    let earlier = events.iter().rev().filter(|it| it.number <= event.number);
    earlier.fold(event.what.to_string(), |text, earlier| {
        let EventKind::ToBeReplaced(old) = &earlier.what else { return text };
        text.replace(&format!("node-{0} (node {0})", old.id), &old.to_string())
    })
}

const fn kind(event: &EventKind) -> &'static str {
    match event {
        EventKind::Founded(_) => "founded",
        EventKind::Admitted(_) => "admitted",
        EventKind::AdmittedFor(..) => "admitted_for",
        EventKind::Restarted(_) => "restarted",
        EventKind::Draining(_) => "draining",
        EventKind::Undrained(_) => "undrained",
        EventKind::Drained(_) => "drained",
        EventKind::Removed(_) => "removed",
        EventKind::ToBeReplaced(_) => "to_be_replaced",
        EventKind::Seated { .. } => "seated",
        EventKind::KeptOut(_) => "kept_out",
        EventKind::LetIn(_) => "let_in",
        EventKind::Autopilot(_) => "autopilot",
        EventKind::Recovered(..) => "recovered",
        EventKind::Raised { .. } => "raised",
        EventKind::HandedOver(..) => "handed_over",
        EventKind::Stays(_) => "stays",
        EventKind::Moved(_) => "moved",
        EventKind::ConfirmedOff(_) => "confirmed_off",
    }
}
