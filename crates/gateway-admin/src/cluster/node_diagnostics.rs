//! `GET /machines`: disk, clock and certificate diagnostics for `quorate doctor` and support bundles. Works
//! without a leader.

use crate::auth::extractors::LocalAdmin;
use crate::cluster::status::{lease_left_ms, member, node_view};
use crate::error::AdminError;
use crate::responses::{Machine, Machines, Validity};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_domain::Name;
use quorate_gateway_replica::MemberStatus;
use quorate_ledger::SessionState;
use std::sync::Arc;

/// Reports this node's own state and what its peers last reported.
pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: LocalAdmin,
) -> Result<Json<Machines>, AdminError> {
    let replica = admin.replica()?;
    let providers: Vec<_> = replica.catalog().read().providers().keys().cloned().collect();
    let provider_problems: Vec<_> =
        providers.iter().filter_map(|name| admin.request_path.get()?.provider_problem(name)).collect();
    let (status, latency) = (replica.status(), replica.latency());
    let lease_left_ms = Some(lease_left_ms(&admin, &**replica));
    let view = node_view(&**replica, &status);
    let encryption = crate::catalog::encryption::summary(&replica.catalog().read());
    let members = replica.membership().read();
    let machine = |peer: &MemberStatus| {
        let Some(record) = members.get(peer.node) else {
            return Machine { member: member(peer), ..Machine::default() };
        };
        let validity =
            record.certificate.map(|it| Validity { since: it.since.millis(), until: it.until.millis() });
        Machine {
            member: member(peer),
            name: Some(record.name.to_string()),
            standing: Some(record.standing.as_str().to_owned()),
            release: Some(record.profile.release.clone()),
            admin_address: Some(record.profile.admin_address.clone()),
            zone: Some(record.profile.zone.as_ref().map(Name::to_string)),
            round_trip_ms: Some(latency.round_trips.get(&peer.node).map(|span| span.millis())),
            certificate: Some(validity),
        }
    };
    let authority = members.authority().map(quorate_membership::Authority::signer);
    let ledger = replica.ledger().read();
    let in_doubt = ledger.sessions().filter(|(_, session)| session.state != SessionState::Live).count();
    Ok(Json(Machines {
        view,
        time_ms: admin.clock.wall().millis(),
        sessions_in_doubt: in_doubt as u64,
        authority_until_ms: authority.map(|root| root.until.millis()),
        round_trip_limit_ms: Some(latency.limit.millis()),
        encryption: Some(encryption),
        provider_problems,
        members: status.members.iter().map(machine).collect(),
        lease_left_ms,
    }))
}
