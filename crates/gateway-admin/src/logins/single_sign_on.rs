//! Logs users in through the identity provider: browsers by the code flow, the command line by the device flow.

use super::sessions;
use crate::auth::cookies::{CODE_FLOW, LOGIN};
use crate::error::AdminError;
use crate::request::body::JsonBody;
use crate::request::query;
use crate::responses::{DeviceLogin, DeviceState};
use crate::state::Admin;
use crate::{json_response, random};
use axum::Json;
use axum::extract::State;
use axum::response::{AppendHeaders, IntoResponse, Redirect, Response};
use http::request::Parts;
use quorate_catalog::{ApiKeyText, Principal, Role};
use quorate_domain::{LogTime, Secret, Span};
use quorate_identity::{CodeFlow, DevicePoll, Identity, SsoError};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

/// The time that a user has at the provider's pages.
const FLOW_DURATION: Span = Span::from_millis(15 * 60_000);
/// Relative, so that it holds under a path prefix.
const CONSOLE: &str = "../../console/";

#[derive(Default, Deserialize)]
#[serde(default)]
struct Callback {
    state: String,
    code: String,
    error: Option<String>,
    error_description: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct DeviceRequest {
    device_code: String,
}

/// Sends the browser to the provider.
pub(crate) async fn begin(State(admin): State<Arc<Admin>>, parts: Parts) -> Response {
    let redirect = async {
        let secret = random::hex::<32>()?;
        let url = admin.issuer()?.authorization_url(CodeFlow(&secret)).await?;
        Ok(([CODE_FLOW.set(&admin, &parts, &secret, FLOW_DURATION)], Redirect::to(&url)))
    };
    or_login_page(redirect.await)
}

/// Receives the browser back from the provider.
pub(crate) async fn callback(State(admin): State<Arc<Admin>>, parts: Parts) -> Response {
    let redirect = async {
        let Callback { state, code, error, error_description } = query::read(&parts)?;
        if let Some(error) = error {
            return Err(SsoError::Refused(format!(
                "the identity provider answered {error:.64}: {error_description:.300}"
            ))
            .into());
        }
        let lost = || SsoError::Refused("the login took too long, or began in another browser".to_owned());
        let flow = CodeFlow(CODE_FLOW.read(&admin, &parts).ok_or_else(lost)?);
        let (token, end) = log_in(&admin, admin.issuer()?.redeem(flow, &state, &code).await?).await?;
        let login = LOGIN.set(&admin, &parts, token.expose(), end.since(admin.clock.wall()));
        Ok((
            AppendHeaders([login, CODE_FLOW.set(&admin, &parts, "", Span::default())]),
            Redirect::to(CONSOLE),
        ))
    };
    or_login_page(admin.rate_limited(&parts, redirect).await)
}

pub(crate) async fn begin_device(
    State(admin): State<Arc<Admin>>,
    parts: Parts,
) -> Result<Json<DeviceLogin>, AdminError> {
    let issuer = admin.issuer()?;
    // It always counts, because anyone can make it succeed.
    admin.count_login_attempt(&parts)?;
    // The cause is left out, because it may quote the code.
    let malformed = |_| SsoError::Unavailable("its response to a device login is malformed".to_owned());
    Ok(Json(serde_json::from_value(issuer.begin_device_login().await?).map_err(malformed)?))
}

pub(crate) async fn poll_device(
    State(admin): State<Arc<Admin>>,
    parts: Parts,
    body: JsonBody,
) -> Result<Json<DeviceState>, AdminError> {
    let (DeviceRequest { device_code }, issuer) = (body.read()?, admin.issuer()?);
    let poll = async { Ok(issuer.poll_device_login(&device_code).await?) };
    Ok(Json(match admin.rate_limited(&parts, poll).await? {
        DevicePoll::Pending => DeviceState { state: "pending".to_owned(), ..DeviceState::default() },
        DevicePoll::SlowDown => DeviceState { state: "slow_down".to_owned(), ..DeviceState::default() },
        DevicePoll::Approved(identity) => {
            let (token, end) = log_in(&admin, identity).await?;
            DeviceState {
                state: "approved".to_owned(),
                token: Some(Secret::new(token.expose().to_owned())),
                expires_at: Some(json_response::time(end)),
            }
        }
    }))
}

async fn log_in(admin: &Admin, identity: Identity) -> Result<(ApiKeyText, LogTime), AdminError> {
    let settings = admin.issuer()?.settings();
    admin.catch_up().await?;
    let (changes, user) = {
        let catalog = admin.replica()?.catalog().read();
        let (user, mappings) = identity.resolve(&catalog, settings)?;
        if mappings.iter().all(|mapping| mapping.role == Role::Client) {
            return Err(
                SsoError::Refused(format!("{user} has only the role client, which cannot log in")).into()
            );
        }
        let mut disabled =
            mappings.iter().map(|it| catalog.disabled_tenant(it.role, &it.key_spec(&user).owner));
        if let Some(Some(tenant)) = disabled.next().filter(|_| disabled.all(|it| it.is_some())) {
            return Err(SsoError::Refused(format!("{tenant} is disabled")).into());
        }
        let updates =
            identity.updates(&catalog, &user, identity.new_home(&catalog, settings, &user, &mappings));
        ([vec![identity.enrolment(&catalog, &user, &mappings)], updates].concat(), user)
    };
    let end = admin.clock.wall().plus(settings.login_duration);
    Ok((sessions::start(admin, Principal::User(user, identity.groups), (end, None), changes).await?, end))
}

/// Shows an error on the console's login page, because a person is looking at it.
fn or_login_page(result: Result<impl IntoResponse, AdminError>) -> Response {
    let redirect = |error: AdminError| {
        let message: String = form_urlencoded::byte_serialize(error.to_string().as_bytes()).collect();
        Redirect::to(&format!("{CONSOLE}#/login?error={message}"))
    };
    result.map_err(redirect).into_response()
}
