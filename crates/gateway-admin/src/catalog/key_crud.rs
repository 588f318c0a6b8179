//! Virtual keys: create, list, show, update, rotate and revoke. A secret appears in exactly one response.

use crate::auth::extractors::{Administrator, ConditionalWriter, ConsistentReader};
use crate::budgets::crud::{remove_key_budgets, store_key_budgets};
use crate::catalog::key_request_bodies::{KeyInput, NewKeyInput, RotateRequest};
use crate::catalog::revocation_barrier::await_revocation;
use crate::error::AdminError;
use crate::json_response;
use crate::request::body::JsonBody;
use crate::request::path_params::PathId;
use crate::state::Admin;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use quorate_catalog::{
    AllowedModels, ApiKey, ApiKeyText, Change, Digest, KeyState, NewKey, ObjectId, Rejection,
};
use quorate_domain::{KeyId, LogTime, Subject};
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) async fn list(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<impl IntoResponse, AdminError> {
    let keys: Vec<Arc<ApiKey>> = admin.replica()?.catalog().read().keys().values().cloned().collect();
    let now = admin.clock.wall();
    Ok(json_response::list(&keys.iter().map(|key| to_json(key, now)).collect::<Vec<_>>()))
}

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
    PathId(id): PathId,
) -> Result<Response, AdminError> {
    respond(&admin, StatusCode::OK, KeyId::new(id), OneTimeFields::default())
}

pub(crate) async fn create(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<Response, AdminError> {
    let (role, input, budgets) = body.read::<NewKeyInput>()?.split();
    let spec = input.into_spec(admin.clock.wall())?;
    loop {
        let (id, text, digest) = generate_key(&admin)?;
        let subject = Subject::Key(id);
        let budgets =
            budgets.iter().map(|budget| budget.spec_for(subject.clone())).collect::<Result<Vec<_>, _>>()?;
        store_key_budgets(&admin, &caller, budgets).await?;
        let new = NewKey { id, role, spec: spec.clone(), digest };
        match admin.commit_catalog(&caller, vec![Change::CreateKey(new)]).await {
            Ok(_) => {
                return respond(
                    &admin,
                    StatusCode::CREATED,
                    id,
                    OneTimeFields { secret: Some(&text), withdrawn: None },
                );
            }
            // The id is taken, which happens once in 100 million with a million keys. Try another.
            Err(AdminError::Catalog(Rejection::AlreadyExists { object: ObjectId::Key(taken) }))
                if taken == id => {}
            Err(error) => {
                remove_key_budgets(&admin, &caller, &subject).await;
                return Err(error);
            }
        }
    }
}

pub(crate) async fn set(
    State(admin): State<Arc<Admin>>,
    ConditionalWriter { caller, precondition }: ConditionalWriter,
    PathId(id): PathId,
    body: JsonBody,
) -> Result<Response, AdminError> {
    let id = KeyId::new(id);
    let spec = body.read::<KeyInput>()?.into_spec(admin.clock.wall())?;
    admin
        .commit_catalog(&caller, vec![Change::UpdateKey { id, expected: precondition.into(), spec }])
        .await?;
    respond(&admin, StatusCode::OK, id, OneTimeFields::default())
}

pub(crate) async fn rotate(
    State(admin): State<Arc<Admin>>,
    ConditionalWriter { caller, precondition }: ConditionalWriter,
    PathId(id): PathId,
    body: JsonBody,
) -> Result<Response, AdminError> {
    let id = KeyId::new(id);
    let RotateRequest { overlap_ms: overlap } = body.read()?;
    let text = ApiKeyText::mint(id, &random()?);
    let digest = digest(&admin, &text)?;
    admin
        .commit_catalog(
            &caller,
            vec![Change::RotateKey { id, expected: precondition.into(), digest, overlap }],
        )
        .await?;
    let withdrawn = match overlap.millis() {
        0 => Some(await_revocation(&admin, id).await?),
        _ => None,
    };
    respond(&admin, StatusCode::OK, id, OneTimeFields { secret: Some(&text), withdrawn })
}

pub(crate) async fn revoke(
    State(admin): State<Arc<Admin>>,
    ConditionalWriter { caller, precondition }: ConditionalWriter,
    PathId(id): PathId,
) -> Result<Response, AdminError> {
    let id = KeyId::new(id);
    admin.commit_catalog(&caller, vec![Change::RevokeKey { id, expected: precondition.into() }]).await?;
    let withdrawn = Some(await_revocation(&admin, id).await?);
    respond(&admin, StatusCode::OK, id, OneTimeFields { secret: None, withdrawn })
}

/// Generates an id that is unused on this replica, a secret and the secret's digest.
fn generate_key(admin: &Admin) -> Result<(KeyId, ApiKeyText, Digest), AdminError> {
    loop {
        let id = ApiKeyText::draw_id(u64::from_le_bytes(random()?));
        if admin.replica()?.catalog().read().key(id).is_none() {
            let text = ApiKeyText::mint(id, &random()?);
            let digest = digest(admin, &text)?;
            return Ok((id, text, digest));
        }
    }
}

fn digest(admin: &Admin, text: &ApiKeyText) -> Result<Digest, AdminError> {
    admin.replica()?.catalog().read().digest(text.expose()).ok_or(AdminError::NotInitialised)
}

fn random<const N: usize>() -> Result<[u8; N], AdminError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map_err(|_| AdminError::NoRandomness)?;
    Ok(bytes)
}

/// The fields that appear only in the response to a creation, rotation or revocation.
#[derive(Default)]
struct OneTimeFields<'a> {
    secret: Option<&'a ApiKeyText>,
    /// The result of waiting until no node accepts the old secret.
    withdrawn: Option<Value>,
}

fn respond(
    admin: &Admin,
    status: StatusCode,
    id: KeyId,
    extra: OneTimeFields<'_>,
) -> Result<Response, AdminError> {
    let key = admin
        .replica()?
        .catalog()
        .read()
        .key(id)
        .ok_or_else(|| AdminError::Missing(ObjectId::Key(id).to_string()))?;
    let mut body = to_json(&key, admin.clock.wall());
    if let Value::Object(fields) = &mut body {
        fields.extend(extra.secret.map(|text| ("secret".to_owned(), json!(text.expose()))));
        fields.extend(extra.withdrawn.map(|barrier| ("withdrawn".to_owned(), barrier)));
    }
    Ok(json_response::with_etag(status, key.revision, body))
}

/// Renders a key without its secret or digest.
fn to_json(key: &ApiKey, now: LogTime) -> Value {
    let (state, until, revoked_at) = match key.state {
        KeyState::Revoked { at } => ("revoked", None, Some(at)),
        KeyState::Active | KeyState::Rotating { .. } if key.has_expired_at(now) => ("expired", None, None),
        KeyState::Rotating { until, .. } if now < until => ("rotating", Some(until), None),
        KeyState::Active | KeyState::Rotating { .. } => ("active", None, None),
    };
    let allowed = match &key.spec.allowed_models {
        AllowedModels::All => json!("all"),
        AllowedModels::Only(routes) => json!(routes),
    };
    let object = json!({
        "id": key.id,
        "label": key.spec.label,
        "role": key.role,
        "owner": key.spec.owner,
        "allowed_models": allowed,
        "state": state,
        "expires_at": key.spec.expires_at.map(json_response::time),
        "without_quorum": key.spec.without_quorum,
        "on_revocation": key.spec.on_revocation,
        "tags": key.spec.tags,
        "request_tags": key.spec.request_tags,
        "end_user": key.spec.end_user,
        "passthrough": key.spec.passthrough,
        "region": key.spec.region,
        "zero_retention": key.spec.zero_retention,
        "bounds": key.spec.bounds,
        "record_bodies": key.spec.record_bodies,
        "guardrails": key.spec.guardrails,
        "old_secret_valid_until": until.map(json_response::time),
        "revoked_at": revoked_at.map(json_response::time),
    });
    json_response::with_metadata(object, key.revision, key.created_at, key.updated_at)
}
