//! `GET /accounts` and `PUT /accounts/NAME`: lists the users of single sign-on, and deactivates any user.

use crate::auth::caller::Administrator;
use crate::auth::extractors::Listing;
use crate::catalog::revocation_barrier::await_deactivation;
use crate::error::AdminError;
use crate::json_response;
use crate::request::body::JsonBody;
use crate::request::page::Order;
use crate::request::path_params::PathNames;
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use quorate_catalog::{AccessChange, Account, Catalog, Object};
use quorate_domain::{Name, Subject};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AccountUpdate {
    active: bool,
}

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { caller, page, .. }: Listing,
) -> Result<Json<Value>, AdminError> {
    let catalog = admin.replica()?.catalog().read();
    let accounts = catalog.access().accounts.iter().map(|account| (account.0.clone(), account));
    let visible =
        accounts.filter(|(user, _)| caller.rights.scope.contains(&catalog, &Subject::User(user.clone())));
    Ok(page
        .select(Order::Ascending, visible, |(user, _)| user.to_string())?
        .respond(|(user, it)| to_json(user, it)))
}

pub(crate) async fn set(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathNames(name): PathNames<String>,
    body: JsonBody,
) -> Result<Json<Value>, AdminError> {
    let (AccountUpdate { active }, catalog) = (body.read()?, admin.replica()?.catalog());
    admin.catch_up().await?;
    let user = user_named(&catalog.read(), &name)?;
    let (account, missing) = (
        || catalog.read().access().accounts.get(&user).cloned(),
        || AdminError::Missing(format!("user {user}")),
    );
    if account().is_none() && !catalog.read().users().contains_key(&user) {
        return Err(missing());
    }
    admin
        .commit_catalog(
            &caller,
            vec![AccessChange::SetActive(user.clone(), active, caller.rights.role).into()],
        )
        .await?;
    let withdrawn = await_deactivation(&admin, &user).await?;
    let mut shown = to_json(&user, &*account().ok_or_else(missing)?);
    if !active {
        shown["withdrawn"] = withdrawn;
    }
    Ok(Json(shown))
}

/// Takes a user's name, or their name at the identity provider.
fn user_named(catalog: &Catalog, text: &str) -> Result<Name, AdminError> {
    let exists = |name: &Name| catalog.users().contains_key(name) || catalog.access().account(name).is_some();
    if let Some(name) = Name::parse(text).ok().filter(exists) {
        return Ok(name);
    }
    let name = quorate_identity::login_name(text).map_err(|error| AdminError::Request(error.to_string()))?;
    Ok(catalog.user_for_login(&name).clone())
}

fn to_json(user: &Name, Object { spec, revision, created_at, updated_at }: &Object<Account>) -> Value {
    let keys: Vec<_> = spec.token_keys.iter().map(|(_, id)| id).collect();
    let account = json!({ "user": user, "active": spec.deactivated_by.is_none(), "scim": spec.profile.is_some(), "token_keys": keys });
    json_response::with_metadata(account, *revision, *created_at, *updated_at)
}
