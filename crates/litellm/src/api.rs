//! LiteLLM's management API. Each handler makes calls to the admin API with the caller's key.

mod admin_api_bridge;
mod budgets;
mod customer_store;
mod customers;
mod daily_spend_endpoints;
mod keys;
mod models;
mod named_budgets;
mod spend_log_row;
mod spend_logs;
mod tenants;

use admin_api_bridge::{Backend, Call, Reply};
use axum::Router;
use axum::extract::{Request, State};
use axum::middleware::map_response;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on};
use quorate_gateway_admin::Admin;
use serde_json::json;
use std::sync::Arc;
use tenants::{ORGANISATION, TEAM, USER};

/// Our response headers, and LiteLLM's names for them.
const HEADERS: [(&str, &str); 3] = [
    ("x-quorate-cost-usd", "x-litellm-response-cost"),
    ("x-quorate-model", "x-litellm-model-id"),
    ("x-request-id", "x-litellm-call-id"),
];

/// Returns the routes for the admin port.
pub fn admin_port(admin: &Arc<Admin>) -> Router {
    let more = [
        ("/models", get(models::names)),
        ("/v1/models", get(models::names)),
        ("/v1/model/info", get(models::info)),
    ];
    management("").merge(router("", more)).with_state(Backend::new(admin, None))
}

/// Adds the routes and LiteLLM's headers to those of the client port, where every path starts with `/v1`.
pub fn client_port(admin: &Arc<Admin>, client: Router) -> Router {
    let management = management("/v1").with_state(Backend::new(admin, Some(client.clone())));
    client.layer(map_response(add_headers)).merge(management)
}

fn management(prefix: &str) -> Router<Backend> {
    let customers =
        ["customer", "end_user"].map(|word| router(&format!("{prefix}/{word}"), customer_routes()));
    customers.into_iter().fold(router(prefix, routes()), Router::merge)
}

fn customer_routes() -> Vec<(&'static str, MethodRouter<Backend>)> {
    vec![
        ("/new", post(customers::create)),
        ("/info", get(customers::info)),
        ("/list", get(customers::list)),
        ("/update", post(customers::update)),
        ("/delete", post(customers::delete)),
        ("/block", post(customers::block)),
        ("/unblock", post(customers::unblock)),
        ("/daily/activity", get(|call| daily_spend_endpoints::daily(call, "end_user", "end_user_ids"))),
    ]
}

fn routes() -> Vec<(&'static str, MethodRouter<Backend>)> {
    vec![
        ("/key/generate", post(keys::generate)),
        ("/key/info", get(keys::info)),
        ("/key/list", get(keys::list)),
        ("/key/update", post(keys::update)),
        ("/key/delete", post(keys::delete)),
        ("/key/regenerate", post(keys::regenerate)),
        ("/key/{key}/regenerate", post(keys::regenerate)),
        ("/key/block", post(|call| keys::set_state(call, "disable"))),
        ("/key/unblock", post(|call| keys::set_state(call, "enable"))),
        ("/user/new", post(|call| USER.create(call))),
        ("/user/info", get(|call| USER.info(call))),
        ("/user/list", get(|call| USER.page(call))),
        ("/user/update", post(|call| USER.update(call))),
        ("/user/delete", post(|call| USER.delete(call))),
        ("/user/daily/activity", get(|call| daily_spend_endpoints::daily(call, "user", "user_id"))),
        ("/team/new", post(|call| TEAM.create(call))),
        ("/team/info", get(|call| TEAM.info(call))),
        ("/team/list", get(|call| TEAM.list(call))),
        ("/v2/team/list", get(|call| TEAM.page(call))),
        ("/team/update", post(|call| TEAM.update(call))),
        ("/team/delete", post(|call| TEAM.delete(call))),
        ("/team/block", post(|call| TEAM.set_blocked(call, true))),
        ("/team/unblock", post(|call| TEAM.set_blocked(call, false))),
        ("/team/member_add", post(tenants::add_members)),
        ("/team/member_delete", post(tenants::remove_member)),
        ("/team/daily/activity", get(|call| daily_spend_endpoints::daily(call, "team", "team_ids"))),
        ("/organization/new", post(|call| ORGANISATION.create(call))),
        ("/organization/info", get(|call| ORGANISATION.info(call))),
        ("/organization/list", get(|call| ORGANISATION.list(call))),
        ("/organization/update", route(MethodFilter::PATCH, |call| ORGANISATION.update(call))),
        ("/organization/delete", route(MethodFilter::DELETE, |call| ORGANISATION.delete(call))),
        ("/budget/new", post(named_budgets::create)),
        ("/budget/info", post(named_budgets::info)),
        ("/budget/list", get(named_budgets::list)),
        ("/budget/settings", get(named_budgets::settings)),
        ("/budget/update", post(named_budgets::update)),
        ("/budget/delete", post(named_budgets::delete)),
        ("/spend/logs", get(spend_logs::list)),
        ("/spend/logs/v2", get(spend_logs::page)),
        ("/spend/logs/ui", get(spend_logs::page)),
        ("/spend/logs/ui/{request_id}", get(spend_logs::bodies)),
        ("/model/new", post(models::create)),
        ("/model/info", get(models::info)),
        ("/model/update", post(models::update)),
        ("/model/delete", post(models::delete)),
        ("/model_group/info", get(models::groups)),
        ("/health", get(models::health)),
        ("/health/readiness", get(|call| std::future::ready(call.readiness()))),
        ("/health/liveliness", get(|_| async { Ok(json!("I'm alive!")) })),
        ("/health/liveness", get(|_| async { Ok(json!("I'm alive!")) })),
    ]
}

fn router(
    prefix: &str,
    routes: impl IntoIterator<Item = (&'static str, MethodRouter<Backend>)>,
) -> Router<Backend> {
    routes
        .into_iter()
        .fold(Router::new(), |router, (path, handler)| router.route(&format!("{prefix}{path}"), handler))
}

fn get<F: Future<Output = Reply> + Send + 'static>(handler: fn(Call) -> F) -> MethodRouter<Backend> {
    route(MethodFilter::GET, handler)
}

fn post<F: Future<Output = Reply> + Send + 'static>(handler: fn(Call) -> F) -> MethodRouter<Backend> {
    route(MethodFilter::POST, handler)
}

fn route<F: Future<Output = Reply> + Send + 'static>(
    method: MethodFilter,
    handler: fn(Call) -> F,
) -> MethodRouter<Backend> {
    on(method, move |State(backend), request: Request| async move {
        handler(Call::receive(backend, request).await?)
            .await
            .map(|body| ([("cache-control", "no-store")], axum::Json(body)))
    })
}

async fn add_headers(mut response: Response) -> Response {
    for (ours, theirs) in HEADERS {
        if let Some(value) = response.headers().get(ours).cloned() {
            response.headers_mut().insert(theirs, value);
        }
    }
    response
}
