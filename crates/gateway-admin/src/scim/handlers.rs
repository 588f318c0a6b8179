//! Reads and writes users and groups. A write that takes access away responds only once that holds on every node.

use super::attributes::{Kind, field, items, project, short_path};
use super::filter::Filter;
use super::patch;
use super::resource_to_catalog_mapping::{Resource, move_of, write_group, write_user};
use super::response::{BaseUrl, RESULTS_MAX, Scim, ScimError};
use crate::auth::caller::Administrator;
use crate::catalog::find_keys_by_creator::CreatedKeys;
use crate::catalog::revocation_barrier::await_tenants;
use crate::error::AdminError;
use crate::logins::match_users_to_scim_profile::{as_creators, other_users};
use crate::random;
use crate::request::body::JsonBody;
use crate::request::query;
use crate::state::Admin;
use axum::Extension;
use axum::extract::{FromRequestParts, Path};
use axum::response::IntoResponse;
use http::header::LOCATION;
use http::request::Parts;
use http::{HeaderValue, StatusCode};
use quorate_catalog::{AccessChange, Change, Rejection, Role};
use quorate_domain::{Name, Subject};
use quorate_identity::Settings;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How often a write is tried while others conflict with it.
const ATTEMPTS: usize = 32;

/// A warning lists so many keys.
const KEYS_SHOWN_MAX: usize = 20;

type Body = Result<JsonBody, AdminError>;
/// What a deactivation did not reach. SCIM's bodies have no place for that, so it is a header.
type Warning = Option<[(&'static str, HeaderValue); 1]>;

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
    let (_, created) = call.write(kind, None, |_| Ok(body.clone())).await?;
    let location = created.render(&call.base)["meta"]["location"].as_str().unwrap_or_default().to_owned();
    Ok((StatusCode::CREATED, [(LOCATION, location.into_bytes())], Scim(call.render(&created))))
}

pub(super) async fn replace(
    call: Call,
    Extension(kind): Extension<Kind>,
    Path(id): Path<String>,
    body: Body,
) -> Result<(Warning, Scim), ScimError> {
    let body: Value = body?.read()?;
    let (warning, written) = call.write(kind, Some(&id), |_| Ok(body.clone())).await?;
    Ok((warning, Scim(call.render(&written))))
}

pub(super) async fn modify(
    call: Call,
    Extension(kind): Extension<Kind>,
    Path(id): Path<String>,
    body: Body,
) -> Result<(Warning, Scim), ScimError> {
    let body: Value = body?.read()?;
    let (warning, written) = call.write(kind, Some(&id), |old| patch::apply(kind, old, &body)).await?;
    Ok((warning, Scim(call.render(&written))))
}

pub(super) async fn remove(
    call: Call,
    Extension(kind): Extension<Kind>,
    Path(id): Path<String>,
) -> Result<(Warning, StatusCode), ScimError> {
    let warning = match call.find(kind, &id)? {
        Resource::User(user, _) => {
            // In two steps, because a provider that retries takes a 404 for success.
            let users = call.users_of_person(&user)?;
            call.commit(users.into_iter().map(|it| AccessChange::SetActive(it, false, Role::Scim)).collect())
                .await?;
            let warning = call.confirm_deactivation(&user).await?;
            call.commit(vec![AccessChange::DeleteProfile(user)]).await?;
            warning
        }
        Resource::Group(id, _) => {
            call.commit(vec![AccessChange::DeleteGroup(id)]).await?;
            call.admin.wait_for_all_nodes().await?;
            None
        }
    };
    Ok((warning, StatusCode::NO_CONTENT))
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
    ) -> Result<(Warning, Resource), ScimError> {
        let (catalog, sso) = (self.admin.replica()?.catalog(), self.sso());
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
            let regrouped = regrouped_users(&changes);
            match self.commit(changes).await {
                Err(AdminError::Catalog(Rejection::Changed { .. } | Rejection::AlreadyExists { .. })) => {
                    self.admin.catch_up().await?;
                    continue;
                }
                committed => committed?,
            }
            let written = Resource::named(&catalog.read(), kind, name).ok_or_else(ScimError::missing)?;
            for user in regrouped {
                let moved = sso.and_then(|sso| move_of(&catalog.read(), sso, &user));
                if let Some(moved) = moved {
                    self.commit(vec![moved]).await?;
                }
            }
            let warning = match &written {
                Resource::User(user, account) if account.spec.deactivated_by.is_some() => {
                    self.confirm_deactivation(user).await?
                }
                Resource::User(..) | Resource::Group(..) => {
                    self.admin.wait_for_all_nodes().await.map(|_| None)?
                }
            };
            return Ok((warning, written));
        }
        Err(ScimError::new(StatusCode::SERVICE_UNAVAILABLE, "too many concurrent changes of this resource"))
    }

    async fn commit(&self, changes: Vec<AccessChange>) -> Result<(), AdminError> {
        self.admin
            .commit_catalog(&self.caller, changes.into_iter().map(Change::from).collect())
            .await
            .map(drop)
    }

    fn sso(&self) -> Option<&Settings> {
        self.admin.issuer().ok().map(|issuer| issuer.settings())
    }

    fn users_of_person(&self, user: &Name) -> Result<BTreeSet<Name>, AdminError> {
        let mut users = other_users(&self.admin.replica()?.catalog().read(), self.sso(), user);
        users.insert(user.clone());
        Ok(users)
    }

    /// Says and logs what the deactivation of a person's users did not reach.
    fn not_reached(&self, user: &Name, users: &BTreeSet<Name>) -> Result<Warning, AdminError> {
        let catalog = self.admin.replica()?.catalog().read();
        let running =
            CreatedKeys::of(&catalog, &as_creators(&catalog, users), self.admin.clock.wall()).running;
        let ids: Vec<_> = running.iter().take(KEYS_SHOWN_MAX).map(|key| key.id.to_string()).collect();
        let is_unlinked = self.sso().is_some()
            && catalog.tenancy().is_some()
            && users.iter().all(|it| catalog.link(it).is_none());
        let remarks = [
            (!ids.is_empty()).then(|| {
                format!(
                    "{} keys that the user created for others still work: {}",
                    running.len(),
                    ids.join(", ")
                )
            }),
            is_unlinked.then(|| {
                "no login or token was linked to this user, so one under another name is not stopped"
                    .to_owned()
            }),
        ];
        let text = remarks.into_iter().flatten().collect::<Vec<_>>().join("; ");
        if text.is_empty() {
            return Ok(None);
        }
        tracing::warn!(%user, not_reached = text, "a deactivation did not reach everything");
        Ok(text.into_bytes().try_into().ok().map(|text| [("x-quorate-warning", text)]))
    }

    async fn confirm_deactivation(&self, user: &Name) -> Result<Warning, ScimError> {
        let users = self.users_of_person(user)?;
        let withdrawn =
            await_tenants(&self.admin, &Vec::from_iter(users.iter().cloned().map(Subject::User))).await?;
        let detail = format!(
            "the unreachable nodes {} may still accept a key of this user; for a removed one, run `quorate node confirm-off`",
            json!(withdrawn.silent_nodes)
        );
        if withdrawn.may_go_on() {
            Err(ScimError::new(StatusCode::SERVICE_UNAVAILABLE, detail))
        } else {
            Ok(self.not_reached(user, &users)?)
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

/// Returns the users that some changes add to a group or remove from one.
fn regrouped_users(changes: &[AccessChange]) -> Vec<Name> {
    let of_change = |change: &AccessChange| {
        let AccessChange::EditGroup { group, removed, .. } = change else { return Vec::new() };
        group.members.union(removed).cloned().collect()
    };
    changes.iter().flat_map(of_change).collect()
}
