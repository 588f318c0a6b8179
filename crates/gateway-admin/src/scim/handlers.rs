//! Reads and writes users and groups. A write that takes access away responds only once that holds on every node.

use super::attributes::{Kind, field, items, project, short_path};
use super::directory::{Resource, write_group, write_user};
use super::filter::Filter;
use super::patch;
use super::response::{BaseUrl, RESULTS_MAX, Scim, ScimError};
use crate::auth::caller::Administrator;
use crate::catalog::revocation_barrier::await_deactivation;
use crate::error::AdminError;
use crate::random;
use crate::request::body::JsonBody;
use crate::request::query;
use crate::state::Admin;
use axum::Extension;
use axum::extract::{FromRequestParts, Path};
use axum::response::IntoResponse;
use http::StatusCode;
use http::header::LOCATION;
use http::request::Parts;
use quorate_catalog::{AccessChange, Change, Rejection, Role};
use quorate_domain::Name;
use serde_json::Value;
use std::sync::Arc;

/// How often a write is tried while others conflict with it.
const ATTEMPTS: usize = 32;

type Body = Result<JsonBody, AdminError>;

/// An authorised request.
pub(super) struct Call {
    admin: Arc<Admin>,
    caller: Arc<Administrator>,
    base: BaseUrl,
    /// The query parameters, or the body of a search.
    options: Value,
}

impl FromRequestParts<Arc<Admin>> for Call {
    type Rejection = ScimError;

    async fn from_request_parts(parts: &mut Parts, admin: &Arc<Admin>) -> Result<Self, ScimError> {
        let (caller, base) =
            parts.extensions.remove().zip(parts.extensions.remove()).ok_or(AdminError::Unauthenticated)?;
        Ok(Self { admin: Arc::clone(admin), caller, base, options: query::read(parts)? })
    }
}

pub(super) async fn list(call: Call, kind: Option<Extension<Kind>>) -> Result<Scim, ScimError> {
    let filter = field(&call.options, "filter").as_str().filter(|text| !text.is_empty());
    let (filter, catalog) =
        (filter.map(Filter::parse).transpose()?.unwrap_or_default(), call.admin.replica()?.catalog());
    let kinds = Kind::ALL.into_iter().filter(|it| kind.is_none_or(|Extension(kind)| kind == *it));
    let mut found: Vec<_> = kinds.flat_map(|kind| Resource::all(&catalog.read(), kind)).collect();
    found.retain(|resource| filter.matches(&|name| resource.attribute(name, &call.base)));
    let (start, count) =
        (call.number("startIndex", 1)?.max(1), call.number("count", RESULTS_MAX)?.min(RESULTS_MAX));
    let page: Vec<_> =
        found.iter().skip(start - 1).take(count).map(|resource| call.render(resource)).collect();
    Ok(Scim::list(&page, start, found.len()))
}

pub(super) async fn search(call: Call, kind: Option<Extension<Kind>>, body: Body) -> Result<Scim, ScimError> {
    list(Call { options: body?.read()?, ..call }, kind).await
}

pub(super) async fn show(
    call: Call,
    Extension(kind): Extension<Kind>,
    Path(id): Path<String>,
) -> Result<Scim, ScimError> {
    Ok(Scim(call.render(&call.find(kind, &id)?)))
}

pub(super) async fn create(
    call: Call,
    Extension(kind): Extension<Kind>,
    body: Body,
) -> Result<impl IntoResponse, ScimError> {
    let body: Value = body?.read()?;
    let created = call.write(kind, None, |_| Ok(body.clone())).await?;
    let location = created.render(&call.base)["meta"]["location"].as_str().unwrap_or_default().to_owned();
    Ok((StatusCode::CREATED, [(LOCATION, location)], Scim(call.render(&created))))
}

pub(super) async fn replace(
    call: Call,
    Extension(kind): Extension<Kind>,
    Path(id): Path<String>,
    body: Body,
) -> Result<Scim, ScimError> {
    let body: Value = body?.read()?;
    Ok(Scim(call.render(&call.write(kind, Some(&id), |_| Ok(body.clone())).await?)))
}

pub(super) async fn modify(
    call: Call,
    Extension(kind): Extension<Kind>,
    Path(id): Path<String>,
    body: Body,
) -> Result<Scim, ScimError> {
    let body: Value = body?.read()?;
    Ok(Scim(call.render(&call.write(kind, Some(&id), |old| patch::apply(kind, old, &body)).await?)))
}

pub(super) async fn remove(
    call: Call,
    Extension(kind): Extension<Kind>,
    Path(id): Path<String>,
) -> Result<StatusCode, ScimError> {
    match call.find(kind, &id)? {
        Resource::User(user, _) => {
            // In two steps, because a provider that retries takes a 404 for success.
            call.commit(vec![AccessChange::SetActive(user.clone(), false, Role::Scim)]).await?;
            call.confirm_deactivation(&user).await?;
            call.commit(vec![AccessChange::DeleteProfile(user)]).await?;
        }
        Resource::Group(id, _) => {
            call.commit(vec![AccessChange::DeleteGroup(id)]).await?;
            call.admin.wait_for_all_nodes().await?;
        }
    }
    Ok(StatusCode::NO_CONTENT)
}

impl Call {
    fn find(&self, kind: Kind, id: &str) -> Result<Resource, ScimError> {
        Resource::find(&self.admin.replica()?.catalog().read(), kind, id)
    }

    /// Creates a resource, or changes the one with this id. `edit` turns the stored JSON into the new.
    async fn write(
        &self,
        kind: Kind,
        id: Option<&str>,
        edit: impl Fn(Value) -> Result<Value, ScimError>,
    ) -> Result<Resource, ScimError> {
        let catalog = self.admin.replica()?.catalog();
        let sso = self.admin.issuer().ok().map(|issuer| issuer.settings());
        for _ in 0..ATTEMPTS {
            let old = id.map(|id| self.find(kind, id)).transpose()?;
            let new = edit(old.as_ref().map(|old| old.render(&self.base)).unwrap_or_default())?;
            let (name, changes) = match (kind, &old) {
                (Kind::User, old) => write_user(&catalog.read(), sso, old.as_ref(), &new)?,
                (Kind::Group, old) => {
                    let fresh = Name::parse(&random::hex::<16>()?).expect("hex digits are a name");
                    let id = old.as_ref().map_or(fresh, |old| old.name().clone());
                    (id.clone(), vec![write_group(&catalog.read(), (&id, old.as_ref()), &new)?])
                }
            };
            match self.commit(changes).await {
                Err(AdminError::Catalog(Rejection::Changed { .. } | Rejection::AlreadyExists { .. })) => {
                    self.admin.catch_up().await?;
                    continue;
                }
                committed => committed?,
            }
            let written = Resource::named(&catalog.read(), kind, name).ok_or_else(ScimError::missing)?;
            match &written {
                Resource::User(user, account) if account.spec.deactivated_by.is_some() => {
                    self.confirm_deactivation(user).await?;
                }
                Resource::User(..) | Resource::Group(..) => _ = self.admin.wait_for_all_nodes().await?,
            }
            return Ok(written);
        }
        Err(ScimError::new(StatusCode::SERVICE_UNAVAILABLE, "too many concurrent changes of this resource"))
    }

    async fn commit(&self, changes: Vec<AccessChange>) -> Result<(), AdminError> {
        self.admin
            .commit_catalog(&self.caller, changes.into_iter().map(Change::from).collect())
            .await
            .map(drop)
    }

    async fn confirm_deactivation(&self, user: &Name) -> Result<(), ScimError> {
        let withdrawn = await_deactivation(&self.admin, user).await?;
        let detail = format!(
            "the unreachable nodes {} may still accept a key of this user; for a removed one, run `quorate node confirm-off`",
            withdrawn["silent_nodes"]
        );
        if withdrawn["by"] == "may_go_on" {
            Err(ScimError::new(StatusCode::SERVICE_UNAVAILABLE, detail))
        } else {
            Ok(())
        }
    }

    /// Renders a resource with the attributes that the client asks for.
    fn render(&self, resource: &Resource) -> Value {
        let mut rendered = resource.render(&self.base);
        for (option, keeps) in [("attributes", true), ("excludedAttributes", false)] {
            let lists = items(field(&self.options, option)).iter().filter_map(Value::as_str);
            let paths: Vec<_> = lists.flat_map(|list| list.split_terminator(',')).map(short_path).collect();
            if !paths.is_empty() {
                project(&mut rendered, &paths, keeps);
            }
        }
        rendered
    }

    /// Reads a paging option. A negative one counts as zero.
    fn number(&self, option: &str, default: usize) -> Result<usize, ScimError> {
        let given = field(&self.options, option);
        match given.as_i64().or_else(|| given.as_str()?.parse().ok()) {
            Some(number) => Ok(number.try_into().unwrap_or(0)),
            None if given.is_null() => Ok(default),
            None => Err(ScimError::of("invalidValue", format!("{option} must be a whole number"))),
        }
    }
}
