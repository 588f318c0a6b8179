//! The endpoints that describe what this SCIM server supports.

use super::attributes::{Attribute, Kind, Type};
use super::response::{BaseUrl, RESULTS_MAX, Scim, ScimError};
use crate::state::Admin;
use axum::extract::Path;
use axum::routing::get;
use axum::{Extension, Router};
use serde_json::{Value, json};
use std::sync::Arc;

pub(super) fn router() -> Router<Arc<Admin>> {
    let configuration = async |Extension(base): Extension<BaseUrl>| {
        Scim(located("ServiceProviderConfig", configuration(), &base))
    };
    Router::new()
        .route("/ServiceProviderConfig", get(configuration))
        .merge(collection("ResourceType", resource_type))
        .merge(collection("Schema", schema))
}

fn collection(name: &'static str, describe: fn(Kind) -> Value) -> Router<Arc<Admin>> {
    let all = move |base| Kind::ALL.map(|kind| located(name, describe(kind), &base));
    let list = move |Extension(base)| async move { Scim::list(&all(base), 1, Kind::ALL.len()) };
    let show = move |Extension(base), Path(id): Path<String>| async move {
        all(base).into_iter().find(|it| it["id"] == id).map(Scim).ok_or_else(ScimError::missing)
    };
    Router::new().route(&format!("/{name}s"), get(list)).route(&format!("/{name}s/{{id}}"), get(show))
}

fn located(name: &str, mut document: Value, BaseUrl(base): &BaseUrl) -> Value {
    let location =
        document["id"].as_str().map_or(format!("{base}/{name}"), |id| format!("{base}/{name}s/{id}"));
    document["schemas"] = json!([format!("urn:ietf:params:scim:schemas:core:2.0:{name}")]);
    document["meta"] = json!({ "resourceType": name, "location": location });
    document
}

fn configuration() -> Value {
    json!({
        "patch": { "supported": true },
        "filter": { "supported": true, "maxResults": RESULTS_MAX },
        "bulk": { "supported": false, "maxOperations": 0, "maxPayloadSize": 0 },
        "changePassword": { "supported": false },
        "sort": { "supported": false },
        "etag": { "supported": false },
        "authenticationSchemes": [
            { "type": "oauthbearertoken", "name": "Bearer token", "description": "A key with the role scim" },
        ],
    })
}

fn resource_type(kind: Kind) -> Value {
    let name = format!("{kind:?}");
    json!({ "id": name, "name": name, "endpoint": format!("/{name}s"), "schema": kind.urn() })
}

fn schema(kind: Kind) -> Value {
    // Every resource has `externalId`, so no schema lists it.
    let own = kind.attributes().iter().filter(|(name, _)| *name != "externalId");
    json!({ "id": kind.urn(), "name": format!("{kind:?}"), "attributes": own.map(attribute).collect::<Value>() })
}

fn attribute((name, of_type): &Attribute) -> Value {
    let mut described = json!({
        "name": name,
        "type": "string",
        "multiValued": matches!(of_type, Type::List(_)),
        "required": *of_type == Type::UniqueText,
        "caseExact": false,
        "mutability": "readWrite",
        "returned": "default",
        "uniqueness": "none",
    });
    match of_type {
        Type::Text => {}
        Type::UniqueText => described["uniqueness"] = json!("server"),
        Type::Boolean => described["type"] = json!("boolean"),
        Type::UserReference => {
            (described["type"], described["referenceTypes"]) = (json!("reference"), json!(["User"]));
        }
        Type::Complex(parts) | Type::List(parts) => {
            (described["type"], described["subAttributes"]) =
                (json!("complex"), parts.iter().map(attribute).collect());
        }
    }
    described
}
