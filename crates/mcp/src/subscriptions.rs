//! `subscriptions/listen`, with which a stateless server reports changes.

use crate::json::{Object, encode};
use crate::{ItemKind, Message, View, names};
use bytes::Bytes;
use quorate_catalog::ServerAccess;

const LIST_CHANGES: [&str; 3] = ["toolsListChanged", "promptsListChanged", "resourcesListChanged"];
const RESOURCES: &str = "resourceSubscriptions";

/// Returns the request that takes the place of a session's GET stream.
#[must_use]
pub fn for_session() -> Message {
    let mut params = Object::default();
    params.edit("notifications", |filter| LIST_CHANGES.iter().for_each(|it| filter.set(it, "true")));
    Message::own(Some("quorate"), "subscriptions/listen", &params)
}

/// Returns the part of a client's request that concerns one server, and that the client may make.
#[must_use]
pub fn for_server(request: &Message, view: &View<'_>) -> Message {
    let mut part = request.clone();
    if !view.is_merged && *view.access == ServerAccess::All {
        return part;
    }
    part.edit_params(|params| {
        let mut filter = known_filter(params);
        if let Some(json) = filter.get(RESOURCES) {
            let uris: Vec<String> = serde_json::from_str(json).unwrap_or_default();
            let own = uris.iter().filter_map(|uri| {
                let (server, uri) = if view.is_merged {
                    names::split(ItemKind::Resource, uri)?
                } else {
                    (view.server, &**uri)
                };
                (server == view.server && view.access.allows(uri)).then_some(uri)
            });
            filter.set(RESOURCES, encode(&own.collect::<Vec<_>>()));
        }
        params.set("notifications", filter.to_string());
    });
    part
}

/// Returns the first message of a merged subscription.
#[must_use]
pub fn acknowledgement(request: &Message) -> Bytes {
    let (mut params, id) = (Object::default(), request.id.clone().unwrap_or_default());
    params.edit("_meta", |meta| meta.set("io.modelcontextprotocol/subscriptionId", id));
    params.set("notifications", known_filter(&Object::of(&request.body).object("params")).to_string());
    Message::own(None, "notifications/subscriptions/acknowledged", &params).body
}

fn known_filter<'a>(params: &'a Object<'_>) -> Object<'a> {
    let mut filter = params.object("notifications");
    filter.retain(|name| name == RESOURCES || LIST_CHANGES.contains(&name));
    filter
}
