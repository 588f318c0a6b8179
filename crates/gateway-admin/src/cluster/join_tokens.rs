//! Join tokens: `GET` and `POST /tokens`, and `DELETE /tokens/ID`.

use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::auth::extractors::Listing;
use crate::error::AdminError;
use crate::json_response;
use crate::request::body::JsonBody;
use crate::request::page::Order;
use crate::request::path_params::PathName;
use crate::responses::{JoinToken, List};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use http::StatusCode;
use quorate_domain::{Secret, Span};
use quorate_membership::{Command, Rejection, Token, TokenId};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

/// The default lifetime, long enough to copy a token to a few machines.
const TTL_DEFAULT: Span = Span::from_millis(30 * 60 * 1_000);
/// The longest lifetime, which limits the risk from a forgotten token.
const TTL_MAX: Span = Span::from_millis(30 * 24 * 60 * 60 * 1_000);
const USES_MAX: u32 = 1_000;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct JoinTokenRequest {
    /// The token's lifetime.
    #[serde(default)]
    ttl_ms: Option<u64>,
    /// The number of nodes that can join with it.
    #[serde(default)]
    uses: Option<u32>,
}

/// Creates a token. Only this response contains its secret.
pub(crate) async fn create(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<(StatusCode, Json<JoinToken>), AdminError> {
    let JoinTokenRequest { ttl_ms, uses } = body.read()?;
    let (ttl, uses) = (ttl_ms.map_or(TTL_DEFAULT, Span::from_millis), uses.unwrap_or(1));
    if ttl.millis() == 0 || ttl > TTL_MAX {
        return Err(AdminError::Body(format!("ttl_ms: must be from 1 to {}", TTL_MAX.millis())));
    }
    if uses == 0 || uses > USES_MAX {
        return Err(AdminError::Body(format!("uses: must be from 1 to {USES_MAX}")));
    }
    let replica = admin.replica()?;
    let token = replica.create_token(ttl, uses, caller.name()).await?;
    let change =
        action("create", format!("join-token {}", token.id), &json!({ "ttl_ms": ttl, "uses": uses }));
    admin.report_change(&caller, &format!("create join token {}", token.id), change).await;
    admin.wait_until_applied().await?;
    let stored = replica.membership().read().tokens().iter().find(|(id, _)| *id == token.id).map(describe);
    let stored = stored.unwrap_or_else(|| JoinToken { id: token.id.to_string(), ..JoinToken::default() });
    Ok((StatusCode::CREATED, Json(JoinToken { token: Some(Secret::new(token.expose())), ..stored })))
}

/// Lists the tokens without their secrets.
pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    Listing { page, .. }: Listing,
) -> Result<Json<List<JoinToken>>, AdminError> {
    let members = admin.replica()?.membership().read();
    let tokens = members.tokens().iter().map(describe);
    page.of(Order::Ascending, |token: &JoinToken| token.id.clone(), tokens).map(Json)
}

/// Withdraws a token. Nodes that have joined with it stay.
pub(crate) async fn withdraw(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    PathName(id): PathName,
) -> Result<StatusCode, AdminError> {
    let token: TokenId = id.as_str().parse().map_err(|_| AdminError::Membership(Rejection::TokenUnknown))?;
    admin
        .commit_membership(
            &caller,
            (
                format!("withdraw join token {token}"),
                action("delete", format!("join-token {token}"), &Value::Null),
            ),
            Command::WithdrawToken { token },
        )
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

fn describe((id, token): (TokenId, &Token)) -> JoinToken {
    JoinToken {
        id: id.to_string(),
        uses_left: Some(token.uses_left.into()),
        created_at: Some(json_response::time(token.since)),
        expires_at: Some(json_response::time(token.until)),
        created_by: Some(token.actor.clone()),
        token: None,
    }
}
