//! Starts and ends logins, and tells callers who they are.

use crate::allowed_models::allowed_models_json;
use crate::audit_entries::audit_note;
use crate::auth::caller::Administrator;
use crate::auth::cookies::{LOGIN, csrf_token};
use crate::auth::extractors::LocalAdmin;
use crate::error::{AccessError, AdminError};
use crate::request::body::JsonBody;
use crate::request::headers;
use crate::responses::{Caller, LoginMethods, LoginToken};
use crate::state::{Admin, CONSENSUS_TIMEOUT};
use crate::{json_response, random};
use axum::Json;
use axum::extract::State;
use axum::response::IntoResponse;
use http::StatusCode;
use http::request::Parts;
use quorate_access::Permission;
use quorate_catalog::stored::LEVEL_JSON;
use quorate_catalog::{AccessChange, Actor, ApiKeyText, Apply, Change, Command, Login, Outcome, Principal};
use quorate_domain::{LogTime, Secret, Span};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// How long a login with a key lasts.
pub(super) const DURATION: Span = Span::from_millis(8 * 3_600_000);
/// How long a link can be used.
const LINK_DURATION: Span = Span::from_millis(30 * 60_000);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LoginRequest {
    /// A key, or the token of a link.
    #[schemars(with = "String")]
    token: Secret<String>,
}

impl LoginRequest {
    /// Reads the token of a request that logs a browser in.
    pub(super) fn token(parts: &Parts, body: JsonBody) -> Result<Secret<String>, AdminError> {
        // A form on another site cannot send this type, and so cannot log the browser in as another user.
        if !headers::text(parts, "content-type").is_some_and(|it| it.starts_with("application/json")) {
            return Err(AccessError::Csrf.into());
        }
        let Self { token } = body.read()?;
        Ok(Secret::new(token.expose().trim().to_owned()))
    }
}

/// Says which ways to log in there are.
pub(crate) async fn methods(State(admin): State<Arc<Admin>>) -> Json<LoginMethods> {
    let has_client = admin.issuer().is_ok_and(|issuer| issuer.settings().client_id.is_some());
    let url = admin.public_url().filter(|_| has_client).map(|url| format!("{url}/admin/v1/sso"));
    Json(LoginMethods { sso_url: url, initialised: admin.replica().is_ok() })
}

/// Exchanges a key or a link's token for a cookie. A link works once.
pub(crate) async fn log_in(
    State(admin): State<Arc<Admin>>,
    parts: Parts,
    body: JsonBody,
) -> Result<impl IntoResponse, AdminError> {
    let token = LoginRequest::token(&parts, body)?;
    let caller = admin.rate_limited(&parts, admin.caller_of(token.expose(), &parts, None)).await?;
    let (end, used_link) =
        (end_of_login(&admin, &caller), caller.login.map(|(id, _)| AccessChange::LogOut(id).into()));
    let token = start(&admin, caller.principal, (end, None), Vec::from_iter(used_link)).await?;
    Ok((StatusCode::NO_CONTENT, [LOGIN.set(&admin, &parts, token.expose(), end.since(admin.clock.wall()))]))
}

/// Returns a token with which a browser logs in as the caller.
pub(crate) async fn create_link(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
) -> Result<Json<LoginToken>, AdminError> {
    let end = end_of_login(&admin, &caller);
    let redeem_by = end.min(admin.clock.wall().plus(LINK_DURATION));
    let token = start(&admin, caller.principal, (end, Some(redeem_by)), Vec::new()).await?;
    Ok(Json(LoginToken {
        token: Secret::new(token.expose().to_owned()),
        expires_at: json_response::time(redeem_by),
    }))
}

/// Ends the login on all nodes. The browser forgets it even if that fails.
pub(crate) async fn log_out(
    State(admin): State<Arc<Admin>>,
    LocalAdmin(caller): LocalAdmin,
    parts: Parts,
) -> impl IntoResponse {
    let ended = match caller.login {
        Some((id, _)) => commit(&admin, &caller.principal, vec![AccessChange::LogOut(id).into()]).await,
        None => Ok(()),
    };
    ([LOGIN.set(&admin, &parts, "", Span::default())], ended.map(|()| StatusCode::NO_CONTENT))
}

pub(crate) async fn show_caller(
    State(admin): State<Arc<Admin>>,
    LocalAdmin(caller): LocalAdmin,
    parts: Parts,
) -> Result<Json<Caller>, AdminError> {
    let (replica, rights) = (admin.replica()?, &caller.rights);
    let permissions = Permission::ALL.into_iter().filter(|it| rights.has(*it));
    let allowed_models = rights.allowed_models(&replica.catalog().read());
    let mcp = rights.mcp_entries(&replica.catalog().read());
    let expires_at = caller.login.as_ref().map(|(_, login)| login.expires_at).or(rights.ceiling.expires_at);
    Ok(Json(Caller {
        actor: caller.principal.to_string(),
        label: rights.ceiling.label.as_ref().map(ToString::to_string),
        role: rights.role.to_string(),
        scope: rights.scope.to_string(),
        owner: rights.scope.tenants().into(),
        permissions: permissions.map(|it| it.name().to_owned()).collect(),
        roles: caller.roles.clone(),
        allowed_models: allowed_models_json(&allowed_models),
        mcp,
        client_url: admin.client_url.get().map(|url| url.for_request(&parts)),
        expires_at: expires_at.map(json_response::time),
        csrf_token: LOGIN.read(&admin, &parts).map(csrf_token).map(Secret::new),
        node: replica.node().get(),
        has_quorum: replica.lease().has_working_log(admin.clock.mono()),
    }))
}

/// A login that begins with another one ends with it.
fn end_of_login(admin: &Admin, caller: &Administrator) -> LogTime {
    caller.login.as_ref().map_or(admin.clock.wall().plus(DURATION), |(_, login)| login.expires_at)
}

/// Starts a login, atomically with other changes, and returns its token.
pub(super) async fn start(
    admin: &Admin,
    principal: Principal,
    (expires_at, redeem_by): (LogTime, Option<LogTime>),
    before: Vec<Change>,
) -> Result<ApiKeyText, AdminError> {
    let (token, digest) = random::secret(&admin.replica()?.catalog().read())?;
    let login = AccessChange::LogIn(
        token.id(),
        Login { digest, principal: principal.clone(), expires_at, redeem_by },
    );
    commit(admin, &principal, before.into_iter().chain([login.into()]).collect()).await.map(|()| token)
}

/// Commits changes on the node's own authority, and waits for all nodes, because the next request may reach any.
async fn commit(admin: &Admin, principal: &Principal, changes: Vec<Change>) -> Result<(), AdminError> {
    let replica = admin.replica()?;
    admin.require_level(LEVEL_JSON)?;
    let note = audit_note(&replica.catalog().read(), principal.to_string(), &changes);
    let command = Command::Apply(Apply { actor: Actor::Node(replica.node()), reason: None, changes });
    if let Outcome::Rejected(rejection) =
        replica.propose_audited_catalog(command, note, CONSENSUS_TIMEOUT).await?
    {
        return Err(AdminError::Catalog(rejection));
    }
    admin.wait_until_applied().await?;
    admin.wait_for_all_nodes().await.map(drop)
}
