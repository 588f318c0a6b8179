//! The routes of the admin API.

use crate::cluster::{
    autopilot, bootstrap, certificate_authority, diagnostics, events, join_tokens, node_changes, nodes,
    snapshot, status, transfer_leader, upgrade,
};
use crate::error::AdminError;
use crate::state::Admin;
use crate::{budgets, catalog, log_filter};
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{delete, get, post};
use quorate_catalog::{ModelSpec, OrganisationSpec, ProviderSpec, RouteSpec, TeamSpec, UserSpec};
use std::sync::Arc;

/// The largest request body, enough for a document of a thousand objects. A larger one gets 413.
const BODY_BYTES_MAX: usize = 4 << 20;

impl Admin {
    /// Returns the routes under `/admin/v1`.
    pub fn router(self: &Arc<Self>) -> Router {
        let api = Router::new()
            .merge(catalog_routes())
            .merge(budget_routes())
            .merge(cluster_routes())
            .route("/log", get(log_filter::show).put(log_filter::set));
        Router::new()
            .nest("/admin/v1", api)
            .fallback(async || AdminError::UnknownPath)
            .method_not_allowed_fallback(async || AdminError::WrongMethod)
            .layer(DefaultBodyLimit::max(BODY_BYTES_MAX))
            .with_state(Arc::clone(self))
    }
}

fn catalog_routes() -> Router<Arc<Admin>> {
    Router::new()
        .merge(catalog::crud::routes::<ProviderSpec>("/providers"))
        .merge(catalog::crud::routes::<ModelSpec>("/models"))
        .merge(catalog::crud::routes::<RouteSpec>("/routes"))
        .merge(catalog::crud::routes::<OrganisationSpec>("/organisations"))
        .merge(catalog::crud::routes::<TeamSpec>("/teams"))
        .merge(catalog::crud::routes::<UserSpec>("/users"))
        .route("/vendors", get(catalog::providers::vendors))
        .route(
            "/prices/update",
            post(catalog::prices::update).layer(DefaultBodyLimit::max(catalog::prices::BODY_BYTES_MAX)),
        )
        .route("/apply", post(catalog::apply_document::apply))
        .route("/keys", get(catalog::keys::list).post(catalog::keys::create))
        .route("/keys/{id}", get(catalog::keys::show).put(catalog::keys::set))
        .route("/keys/{id}/rotate", post(catalog::keys::rotate))
        .route("/keys/{id}/revoke", post(catalog::keys::revoke))
}

fn budget_routes() -> Router<Arc<Admin>> {
    Router::new()
        .route("/budgets", get(budgets::crud::list).post(budgets::crud::create))
        .route(
            "/budgets/{id}",
            get(budgets::crud::show).put(budgets::crud::set).delete(budgets::crud::remove),
        )
        .route("/budgets/{id}/explain", get(budgets::explain::explain))
        .route("/budgets/{id}/resolve", post(budgets::resolve::resolve))
        .route("/sessions/{id}/expire", post(budgets::expire_session::expire))
        .route("/usage", get(budgets::crud::usage))
}

fn cluster_routes() -> Router<Arc<Admin>> {
    Router::new()
        .route("/cluster", get(status::show))
        .route("/machines", get(diagnostics::show))
        .route("/cluster/init", post(bootstrap::init))
        .route("/cluster/join", post(bootstrap::join))
        .route("/cluster/events", get(events::list))
        .route("/cluster/transfer-leader", post(transfer_leader::transfer))
        .route("/nodes", get(nodes::list))
        .route("/nodes/{node}", get(nodes::show))
        .route("/nodes/{node}/{verb}", post(node_changes::change))
        .route("/autopilot", get(autopilot::show).put(autopilot::set))
        .route("/tokens", get(join_tokens::list).post(join_tokens::create))
        .route("/tokens/{id}", delete(join_tokens::withdraw))
        .route("/authority", get(certificate_authority::show))
        .route("/authority/rotate", post(certificate_authority::rotate))
        .route("/upgrade", get(upgrade::show))
        .route("/upgrade/finalize", post(upgrade::finalize))
        .route("/snapshot", get(snapshot::download))
}
