//! `POST /provider-test`: tests a provider's definition without storing it.

use super::resolve_provider_definition::ResolvedProvider;
use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::error::AdminError;
use crate::node_traits::provider_test::ProviderTest;
use crate::request::body::JsonBody;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::internal::{ObjectOptions, OptionKind};
use serde_json::json;
use std::sync::Arc;

pub(crate) async fn test(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    mut body: JsonBody,
) -> Result<Json<ProviderTest>, AdminError> {
    // A provider that was read can be tested as it is.
    for name in ["revision", "created_at", "updated_at"] {
        body.take(name);
    }
    let options: ObjectOptions = body.take_options(|it| OptionKind::PROVIDER.take(it))?;
    let ResolvedProvider(spec) = body.read()?;
    admin.catch_up().await?;
    let stored = admin.replica()?.catalog().read().provider(spec.name.as_str());
    let spec = spec.unmasked(stored.as_ref().map(|it| &it.spec)).map_err(AdminError::Catalog)?;
    // A stored credential may go to a new address, which must leave a trace.
    let (object, url) = (format!("provider {}", spec.name), spec.base_url.as_str());
    let change = action("test", object.clone(), &options.added_to(json!({ "base_url": url })));
    admin.report_change(&caller, &format!("test {object} at {url}"), change).await;
    let test = admin
        .request_path
        .get()
        .and_then(|path| path.test_provider_with_proxy(&spec, options.proxy.as_ref()));
    Ok(Json(test.ok_or(AdminError::NotInitialised)?.await))
}
