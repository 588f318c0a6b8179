//! `GET /machines`: disk, clock and certificate diagnostics for `quorate doctor` and support bundles. Works
//! without a leader.

use crate::auth::extractors::LocalAdmin;
use crate::error::AdminError;
use crate::json_response;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_ledger::SessionState;
use serde_json::{Value, json};
use std::sync::Arc;

/// Reports this node's own state and what its peers last reported.
pub(crate) async fn show(State(admin): State<Arc<Admin>>, _: LocalAdmin) -> Result<Json<Value>, AdminError> {
    let replica = admin.replica()?;
    let providers: Vec<_> = replica.catalog().read().providers().keys().cloned().collect();
    let provider_problems: Vec<_> =
        providers.iter().filter_map(|name| admin.request_path.get()?.provider_problem(name)).collect();
    let (status, latency) = (replica.status(), replica.latency());
    let removed_sessions = super::removed_sessions::to_json(&**replica);
    let encryption = crate::catalog::encryption::summary(&replica.catalog().read());
    let members = replica.membership().read();
    let member_objects = status.members.iter().map(|member| {
        let mut object = json_response::to_json(member);
        if let (Value::Object(fields), Some(record)) = (&mut object, members.get(member.node)) {
            let profile = &record.profile;
            let certificate = record.certificate.map(|certificate| {
                json!({ "since": certificate.since.millis(), "until": certificate.until.millis() })
            });
            fields.insert("name".to_owned(), json!(record.name));
            fields.insert("zone".to_owned(), json!(profile.zone));
            fields.insert("round_trip_ms".to_owned(), json!(latency.round_trips.get(&member.node)));
            fields.insert("standing".to_owned(), json!(record.standing.as_str()));
            fields.insert("release".to_owned(), json!(profile.release));
            fields.insert("admin_address".to_owned(), json!(profile.admin_address));
            fields.insert("certificate".to_owned(), json!(certificate));
        }
        object
    });
    let member_objects: Vec<Value> = member_objects.collect();
    let authority = members.authority().map(quorate_membership::Authority::signer);
    let ledger = replica.ledger().read();
    let in_doubt = ledger.sessions().filter(|(_, session)| session.state != SessionState::Live).count();
    Ok(Json(json!({
        "node": status.node,
        "cluster": status.cluster,
        "leader": status.leader,
        "applied": status.applied,
        "snapshot": status.snapshot,
        "differs_from": status.differs_from,
        "broken_invariant": status.broken_invariant,
        "unfit": status.unfit,
        "disk": status.disk,
        "clock_skew_ms": status.clock_skew_ms,
        "round_trip_limit_ms": latency.limit,
        "time_ms": admin.clock.wall().millis(),
        "sessions_in_doubt": in_doubt,
        "removed_sessions": removed_sessions,
        "authority_until_ms": authority.map(|root| root.until.millis()),
        "encryption": encryption,
        "provider_problems": provider_problems,
        "members": member_objects,
    })))
}
