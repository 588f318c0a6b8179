//! The routes of the admin API.

use crate::cluster::{
    autopilot_settings, certificate_authority, download_snapshot, format_upgrade, init_and_join, join_tokens,
    list_nodes, membership_history, node_actions, node_diagnostics, status, transfer_leader,
};
use crate::error::AdminError;
use crate::state::Admin;
use crate::{alerts, audit_log, budgets, catalog, log_filter, records};
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{delete, get, post, put};
use quorate_catalog::{
    GuardrailSpec, ModelSpec, OrganisationSpec, ProviderSpec, RouteSpec, TeamSpec, UserSpec,
};
use std::sync::Arc;

/// The largest request body, enough for a document of a thousand objects. A larger one gets 413.
const BODY_BYTES_MAX: usize = 4 << 20;

impl Admin {
    /// Returns the routes under `/admin/v1`.
    pub fn router(self: &Arc<Self>) -> Router {
        let api = Router::new()
            .merge(catalog_routes())
            .merge(content_routes())
            .merge(budget_routes())
            .merge(cluster_routes())
            .route("/requests", get(records::requests::list))
            .route("/requests/{id}", get(records::requests::show))
            .route("/feedback", post(records::requests::add_feedback))
            .route("/spend", get(records::spend::report))
            .route("/audit", get(audit_log::list))
            .route("/alerts", get(alerts::list_and_test::list))
            .route("/alerts/test", post(alerts::list_and_test::test))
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
        .route("/vendors", get(catalog::resolve_provider_definition::vendors))
        .route(
            "/prices/update",
            post(catalog::price_updates::update)
                .layer(DefaultBodyLimit::max(catalog::price_updates::BODY_BYTES_MAX)),
        )
        .route("/apply", post(catalog::apply_document::apply))
        .route("/keys", get(catalog::key_crud::list).post(catalog::key_crud::create))
        .route("/keys/{id}", get(catalog::key_crud::show).put(catalog::key_crud::set))
        .route("/keys/{id}/rotate", post(catalog::key_crud::rotate))
        .route("/keys/{id}/revoke", post(catalog::key_crud::revoke))
}

fn content_routes() -> Router<Arc<Admin>> {
    use catalog::prompts;
    Router::new()
        .merge(catalog::crud::routes::<GuardrailSpec>("/guardrails"))
        .route("/prompts", get(prompts::list).post(prompts::create))
        .route("/prompts/{name}", get(prompts::show).put(prompts::write).delete(prompts::remove))
        .route(
            "/prompts/{name}/versions/{version}",
            get(prompts::show_version).delete(prompts::remove_version),
        )
        .route("/prompts/{name}/labels/{label}", put(prompts::set_label).delete(prompts::remove_label))
        .route("/prompts/{name}/labels/{label}/rollback", post(prompts::roll_back))
        .route("/prompts/{name}/diff/{from}/{to}", get(prompts::diff))
        .route("/cache/purge", post(catalog::purge_cache::purge))
}

fn budget_routes() -> Router<Arc<Admin>> {
    Router::new()
        .route("/budgets", get(budgets::crud::list).post(budgets::crud::create))
        .route(
            "/budgets/{id}",
            get(budgets::crud::show).put(budgets::crud::set).delete(budgets::crud::remove),
        )
        .route("/budgets/{id}/explain", get(budgets::explain_balance::explain))
        .route("/budgets/{id}/resolve", post(budgets::resolve_in_doubt::resolve))
        .route("/budgets/{id}/reconcile", get(records::reconcile::reconcile))
        .route("/budgets/{id}/increase", put(budgets::increase::set).delete(budgets::increase::end))
        .route("/soft-budgets", get(alerts::soft_budgets::list).put(alerts::soft_budgets::set))
        .route("/soft-budgets/{id}", delete(alerts::soft_budgets::remove))
        .route("/sessions/{id}/expire", post(budgets::expire_session::expire))
        .route("/usage", get(budgets::crud::usage))
}

fn cluster_routes() -> Router<Arc<Admin>> {
    Router::new()
        .route("/cluster", get(status::show))
        .route("/machines", get(node_diagnostics::show))
        .route("/cluster/init", post(init_and_join::init))
        .route("/cluster/join", post(init_and_join::join))
        .route("/cluster/events", get(membership_history::list))
        .route("/cluster/transfer-leader", post(transfer_leader::transfer))
        .route("/nodes", get(list_nodes::list))
        .route("/nodes/{node}", get(list_nodes::show))
        .route("/nodes/{node}/{verb}", post(node_actions::change))
        .route("/autopilot", get(autopilot_settings::show).put(autopilot_settings::set))
        .route("/tokens", get(join_tokens::list).post(join_tokens::create))
        .route("/tokens/{id}", delete(join_tokens::withdraw))
        .route("/authority", get(certificate_authority::show))
        .route("/authority/rotate", post(certificate_authority::rotate))
        .route("/upgrade", get(format_upgrade::show))
        .route("/upgrade/finalize", post(format_upgrade::finalize))
        .route("/snapshot", get(download_snapshot::download))
}
