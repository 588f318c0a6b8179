//! `GET /alerts` and `POST /alerts/test`.

use super::render::{event, with_state};
use crate::auth::caller::Administrator;
use crate::auth::extractors::Listing;
use crate::error::AdminError;
use crate::json_response::to_json;
use crate::records::restrict_queries_to_tenant;
use crate::request::page::Order;
use crate::request::query::TeamQuery;
use crate::responses::{self, List, TestAlert};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_alerts::{Alert, Command, Finding, Incident, Rules};
use quorate_catalog::{Owner, Principal};
use quorate_domain::Subject;
use quorate_records::Tenant;
use std::sync::Arc;

const LIMIT_DEFAULT: usize = 100;

/// Lists the alerts, newest first.
pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { caller, page, filter: TeamQuery { team } }: Listing<TeamQuery>,
) -> Result<Json<List<responses::Alert>>, AdminError> {
    let alerts: Vec<_> = admin.read_alerts(|alerts| {
        alerts.fired().rev().map(|it| (Arc::clone(it), alerts.conditions().state(it.number))).collect()
    })?;
    let catalog = admin.replica()?.catalog().read();
    let (scope, wanted) = (&caller.rights.scope, Owner { team, ..Owner::default() });
    let tenants_of = |owner| restrict_queries_to_tenant::tenants(&catalog, owner);
    let tenants: Vec<_> = tenants_of(scope.tenants()).chain(tenants_of(&wanted)).collect();
    let is_inside = |subject: Subject| {
        let owner = catalog.complete_owner(&catalog.owner_of(&subject).unwrap_or_default());
        scope.contains(&catalog, &subject) && (wanted.team.is_none() || wanted.team == owner.team)
    };
    let is_visible = |alert: &Alert| match catalog.tenancy() {
        Some(_) => tenants.iter().all(|tenant| belongs_to(alert, tenant)),
        // Alerts name their owners only from level 4.
        None => tenants.is_empty() || alert.finding.subject.parse().is_ok_and(is_inside),
    };
    let visible: Vec<_> =
        alerts.iter().filter(|(it, _)| is_visible(it)).map(|it| (it.0.number, it)).collect();
    drop(catalog);
    let selected = page.or_limit(LIMIT_DEFAULT).select(Order::Descending, visible, |(it, _)| {
        format!("{} {} {}", it.finding.kind, it.finding.subject, it.finding.message)
    })?;
    let catalog = admin.replica()?.catalog().read();
    Ok(Json(selected.map(|(alert, state)| with_state(&catalog, alert, *state))))
}

fn belongs_to(alert: &Alert, tenant: &Tenant) -> bool {
    let [detail, _] = tenant.kind.columns();
    let named = alert.finding.details.get(detail);
    named.map_or(tenant.is_optional, |name| **name == *tenant.name && alert.at >= tenant.created_at)
}

/// Fires an alert and sends it to the cluster's receivers.
pub(crate) async fn test(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
) -> Result<Json<TestAlert>, AdminError> {
    let finding = test_finding(&admin, &caller, "cluster".to_owned())?;
    let key = finding.key.clone();
    admin
        .commit_alerts(&caller, ("send a test alert".to_owned(), None), Command::Fire(vec![finding]))
        .await?;
    let fired =
        admin.read_alerts(|alerts| alerts.fired().rfind(|it| it.finding.key == key).map(|it| event(it)))?;
    let alert = fired
        .ok_or_else(|| AdminError::Failed("this node's clock is far behind the log's time".to_owned()))?;
    let deliveries = admin.alert_sender()?.test(None, &to_json(&alert)).await;
    Ok(Json(TestAlert { alert, deliveries }))
}

pub(super) fn test_finding(
    admin: &Admin,
    caller: &Administrator,
    subject: String,
) -> Result<Finding, AdminError> {
    let sender = match (&caller.principal, &caller.rights.ceiling.label) {
        (Principal::Key(..), Some(label)) => format!("key {label}"),
        (Principal::Key(..), None) => format!("a key with the role {}", caller.rights.role),
        (_, _) => caller.name(),
    };
    let incident = Incident { kind: "test", subject, message: format!("this is a test, sent by {sender}") };
    let key =
        format!("{}{}/{}", Finding::DIRECT_KEY_PREFIX, admin.replica()?.node(), admin.clock.mono().micros());
    Ok(Finding { key, ..Rules::default().incident(incident, admin.clock.wall()) })
}
