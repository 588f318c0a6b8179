//! The endpoints for objects that providers store: responses, files and batches.

mod batch_cost_bound;
mod batch_reservation;
mod batches;
mod choose_storage_provider;
mod files;
mod list_owned;
mod owner_tag;
mod responses;

use crate::pipeline::Services;
use axum::Router;
use axum::routing::{get, post};
use std::sync::Arc;

/// Returns their routes, relative to `/v1`.
pub(super) fn routes() -> Router<Arc<Services>> {
    Router::new()
        .route("/responses/{id}", get(responses::show).delete(responses::delete))
        .route("/responses/{id}/input_items", get(responses::input_items))
        .route("/responses/{id}/cancel", post(responses::cancel))
        .route("/files", get(files::list).post(files::upload))
        .route("/files/{id}", get(files::show).delete(files::delete))
        .route("/files/{id}/content", get(files::content))
        .route("/batches", get(batches::list).post(batches::create))
        .route("/batches/{id}", get(batches::show))
        .route("/batches/{id}/cancel", post(batches::cancel))
}
