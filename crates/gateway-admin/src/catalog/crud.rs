//! The list, create, show, update and delete handlers shared by providers, models, routes, organisations,
//! teams, users, guardrails, MCP servers and receivers.

use crate::auth::caller::Administrator;
use crate::auth::extractors::{ConditionalWriter, ConsistentReader, Listing};
use crate::budgets::balances::balances_of;
use crate::catalog::list_filters::{OrganisationQuery, TeamQuery, UserQuery};
use crate::catalog::older_clients::put_keeping;
use crate::catalog::price_updates::complete_and_commit;
use crate::catalog::resource::{Resource, read_body};
use crate::catalog::revocation_barrier::await_tenants;
use crate::error::AdminError;
use crate::json_response;
use crate::request::body::JsonBody;
use crate::request::page::{Order, Page, values_text};
use crate::request::path_params::PathNames;
use crate::responses::{List, Organisation, Stored, Team, TenantMetadata, User};
use crate::state::Admin;
use crate::user_names::{deleted_user, stored_user};
use axum::Json;
use axum::extract::State;
use axum::response::IntoResponse;
use http::{HeaderValue, StatusCode};
use quorate_catalog::internal::{ExtraChanges, OptionKind, Spec};
use quorate_catalog::{
    Catalog, Expected, McpServerSpec, Object, ProviderSpec, RouteSpec, TeamSpec, UserSpec,
};
use quorate_domain::{LogTime, Name, Subject};
use serde_json::json;
use std::sync::Arc;

pub(crate) async fn list<R: Resource>(
    State(admin): State<Arc<Admin>>,
    Listing { caller, page, .. }: Listing,
) -> Result<Json<List<Stored<R>>>, AdminError> {
    page_of::<R>(&admin, &caller, &page, |_, _| true).map(Json)
}

pub(crate) async fn list_organisations(
    State(admin): State<Arc<Admin>>,
    Listing { caller, page, filter }: Listing<OrganisationQuery>,
) -> Result<Json<List<Organisation>>, AdminError> {
    tenants(&admin, select(&admin, &caller, &page, |_, _| true)?, filter.balances)
}

pub(crate) async fn list_teams(
    State(admin): State<Arc<Admin>>,
    Listing { caller, page, filter }: Listing<TeamQuery>,
) -> Result<Json<List<Team>>, AdminError> {
    let teams = select(&admin, &caller, &page, |_, team: &TeamSpec| {
        filter.organisation.is_none() || filter.organisation == team.organisation
    })?;
    tenants(&admin, teams, filter.balances)
}

pub(crate) async fn list_users(
    State(admin): State<Arc<Admin>>,
    Listing { caller, page, filter }: Listing<UserQuery>,
) -> Result<Json<List<User>>, AdminError> {
    let users =
        select(&admin, &caller, &page, |catalog, user: &UserSpec| filter.matches(catalog, &user.name))?;
    tenants(&admin, users, filter.balances)
}

fn tenants<R: Resource>(
    admin: &Admin,
    selected: List<Arc<Object<R>>>,
    has_balances: bool,
) -> Result<Json<List<Stored<R, TenantMetadata>>>, AdminError> {
    let (replica, now) = (admin.replica()?, admin.clock.wall());
    Ok(Json(selected.map(|object| {
        let subject = R::SUBJECT.filter(|_| has_balances).map(|of| of(object.spec.name().clone()));
        let metadata = TenantMetadata {
            versioned: json_response::versioned(object.revision, object.created_at, object.updated_at),
            balances: subject.map(|subject| balances_of(&**replica, &subject)),
        };
        Stored::new(object.spec.to_json(&replica.catalog().read(), now), metadata)
    })))
}

/// Returns a page of the wanted objects that the caller may see.
pub(crate) fn page_of<R: Resource>(
    admin: &Admin,
    caller: &Administrator,
    page: &Page,
    is_wanted: impl Fn(&Catalog, &R) -> bool,
) -> Result<List<Stored<R>>, AdminError> {
    let (lock, now) = (admin.replica()?.catalog(), admin.clock.wall());
    Ok(select(admin, caller, page, is_wanted)?.map(|object| render(&object, &lock.read(), now)))
}

fn select<R: Resource>(
    admin: &Admin,
    caller: &Administrator,
    page: &Page,
    is_wanted: impl Fn(&Catalog, &R) -> bool,
) -> Result<List<Arc<Object<R>>>, AdminError> {
    let (lock, now) = (admin.replica()?.catalog(), admin.clock.wall());
    let catalog = lock.read();
    let is_visible = |spec: &R| is_wanted(&catalog, spec) && spec.is_in(&caller.rights.scope, &catalog);
    let visible = R::table(&catalog).iter().filter(|(_, object)| is_visible(&object.spec));
    let visible: Vec<_> = visible.map(|(name, object)| (name.clone(), Arc::clone(object))).collect();
    drop(catalog);
    // A search looks at the rendered object, which has no secrets.
    page.select(Order::Ascending, visible, |object| values_text(&object.spec.to_json(&lock.read(), now)))
}

pub(crate) async fn show<R: Resource>(
    State(admin): State<Arc<Admin>>,
    ConsistentReader(caller): ConsistentReader,
    PathNames(name): PathNames<String>,
) -> Result<impl IntoResponse, AdminError> {
    let catalog = admin.replica()?.catalog().read();
    let name =
        if is_user::<R>() { stored_user(catalog.users(), &name).map_err(AdminError::Request)? } else { name };
    let name = parse_name::<R>(&name)?;
    let object = find::<R>(&catalog, &name)?;
    caller.rights.check_inside(object.spec.is_in(&caller.rights.scope, &catalog))?;
    Ok(json_response::with_etag(
        StatusCode::OK,
        object.revision,
        render(object, &catalog, admin.clock.wall()),
    ))
}

pub(crate) async fn create<R: Resource>(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<impl IntoResponse, AdminError> {
    let body = if is_user::<R>() { admin.respell(body, "name").await? } else { body };
    let (spec, extra) = read_body::<R>(body)?;
    let name = spec.name().clone();
    complete_and_commit(&admin, &caller, vec![R::put(Expected::Absent, spec)], &extra).await?;
    Ok((warning::<R>(&admin, &name), respond::<R>(&admin, StatusCode::CREATED, &name)?))
}

pub(crate) async fn set<R: Resource>(
    State(admin): State<Arc<Admin>>,
    ConditionalWriter { caller, precondition }: ConditionalWriter,
    PathNames(name): PathNames<String>,
    body: JsonBody,
) -> Result<impl IntoResponse, AdminError> {
    let body = if is_user::<R>() { admin.respell(body, "name").await? } else { body };
    let name = if is_user::<R>() { admin.find_user(&name).await? } else { name };
    let name = parse_name::<R>(&name)?;
    let body = body.with_name(&name)?;
    let read =
        |body: JsonBody| read_body::<R>(body).map(|(spec, extra)| (R::put(precondition.into(), spec), extra));
    if R::OPTIONS == OptionKind::Absent {
        let (change, extra) = read(body)?;
        complete_and_commit(&admin, &caller, vec![change], &extra).await?;
    } else {
        let options = |catalog: &Catalog| R::add_options(&name, catalog, &ExtraChanges::default(), json!({}));
        put_keeping(&admin, &caller, &body, options, read).await?;
    }
    let unconfirmed = match R::SUBJECT {
        Some(subject) => await_limits(&admin, subject(name.clone())).await?,
        None => None,
    };
    Ok((unconfirmed.or_else(|| warning::<R>(&admin, &name)), respond::<R>(&admin, StatusCode::OK, &name)?))
}

pub(crate) async fn remove<R: Resource>(
    State(admin): State<Arc<Admin>>,
    ConditionalWriter { caller, precondition }: ConditionalWriter,
    PathNames(name): PathNames<String>,
) -> Result<impl IntoResponse, AdminError> {
    let name = if is_user::<R>() {
        let found = admin.find_user(&name).await?;
        deleted_user(&admin.replica()?.catalog().read(), &name).map_or(found, String::from)
    } else {
        name
    };
    let name = parse_name::<R>(&name)?;
    admin.commit_catalog(&caller, vec![R::delete(precondition.into(), name)]).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Waits until all nodes have a tenant's limits, if it has any. Returns a warning if some may still serve its keys.
async fn await_limits(
    admin: &Admin,
    tenant: Subject,
) -> Result<Option<[(&'static str, HeaderValue); 1]>, AdminError> {
    let has_limits = {
        let catalog = admin.replica()?.catalog().read();
        let tenants = catalog.tenants_of(&catalog.owner_of(&tenant).unwrap_or_default());
        tenants.disabled().is_some()
            || tenants.model_lists().next().is_some()
            || !catalog.mcp_servers().is_empty()
    };
    if !has_limits {
        return Ok(None);
    }
    let withdrawn = await_tenants(admin, &[tenant]).await?;
    let text =
        format!("the unreachable nodes {} may still serve its keys as before", json!(withdrawn.silent_nodes));
    Ok(text.try_into().ok().filter(|_| withdrawn.may_go_on()).map(|text| [("x-quorate-warning", text)]))
}

/// A header, so that the body can still be written back as it is.
fn warning<R: Resource>(admin: &Admin, name: &Name) -> Option<[(&'static str, HeaderValue); 1]> {
    let problem = match (R::KIND, admin.request_path.get()?) {
        (ProviderSpec::KIND, path) => path.provider_problem(name)?,
        (McpServerSpec::KIND, path) => path.mcp_server_problem(name)?,
        _ => return None,
    };
    Some([("x-quorate-warning", problem.into_bytes().try_into().ok()?)])
}

fn respond<R: Resource>(
    admin: &Admin,
    status: StatusCode,
    name: &Name,
) -> Result<impl IntoResponse + use<R>, AdminError> {
    let catalog = admin.replica()?.catalog().read();
    let object = find::<R>(&catalog, name)?;
    Ok(json_response::with_etag(status, object.revision, render(object, &catalog, admin.clock.wall())))
}

fn is_user<R: Resource>() -> bool {
    R::KIND == UserSpec::KIND
}

fn parse_name<R: Resource>(text: &str) -> Result<Name, AdminError> {
    let parse = if R::KIND == RouteSpec::KIND { Name::parse_route } else { Name::parse };
    parse(text).map_err(|error| AdminError::Request(error.to_string()))
}

fn find<'a, R: Resource>(catalog: &'a Catalog, name: &Name) -> Result<&'a Arc<Object<R>>, AdminError> {
    R::table(catalog).get(name).ok_or_else(|| AdminError::Missing(format!("{} {name}", R::KIND)))
}

fn render<R: Resource>(object: &Object<R>, catalog: &Catalog, now: LogTime) -> Stored<R> {
    let versioned = json_response::versioned(object.revision, object.created_at, object.updated_at);
    Stored::new(object.spec.to_json(catalog, now), versioned)
}
