//! The cluster's certificate authority: `GET /authority` and `POST /authority/rotate`.

use crate::audit_entries::action;
use crate::auth::caller::Administrator;
use crate::auth::extractors::ConsistentReader;
use crate::error::AdminError;
use crate::json_response;
use crate::request::body::JsonBody;
use crate::responses::{self, Certificate, NodeCertificate};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use http::StatusCode;
use quorate_domain::{LogTime, Secret};
use quorate_membership::{Authority, ImportedRoot, Membership, Phase, Root};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use std::sync::Arc;

/// The body of a rotation: the operator's own CA as PEM, or no fields to generate a new root.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct AuthorityRequest {
    certificate: Option<String>,
    #[schemars(with = "Option<String>")]
    key: Option<Secret<String>>,
}

impl AuthorityRequest {
    fn supplied_root(self) -> Result<Option<ImportedRoot>, AdminError> {
        match (self.certificate, self.key) {
            (None, None) => Ok(None),
            (Some(certificate), Some(key)) => Ok(Some(ImportedRoot { certificate, key })),
            (Some(_), None) | (None, Some(_)) => {
                Err(AdminError::Body("give both certificate and key, or neither".to_owned()))
            }
        }
    }
}

/// Shows the roots, the rotation's phase, the nodes that it waits for, and each node's certificate.
pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: ConsistentReader,
) -> Result<Json<responses::Authority>, AdminError> {
    let members = admin.replica()?.membership().read();
    let authority = members.authority().ok_or(AdminError::NotInitialised)?;
    let nodes = members.iter().map(|(id, node)| NodeCertificate {
        node: id.get(),
        name: node.name.to_string(),
        certificate: node.certificate.map(|certificate| Certificate {
            root: certificate.root.to_string(),
            since: json_response::time(certificate.since),
            until: json_response::time(certificate.until),
        }),
        is_awaited: authority.awaits(node),
    });
    let rotation = rotation_phase(authority).map(str::to_owned);
    Ok(Json(responses::Authority { roots: roots(authority), rotation, nodes: nodes.collect() }))
}

/// Starts a rotation of the root. The nodes complete it automatically, without downtime.
pub(crate) async fn rotate(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<StatusCode, AdminError> {
    let supplied_root = body.read::<AuthorityRequest>()?.supplied_root()?;
    caller.required_reason()?;
    ensure_none_left_behind(&admin.replica()?.membership().read())?;
    admin.replica()?.rotate_root(supplied_root).await?;
    let change = action("rotate", "authority", &Value::Null);
    admin.report_change(&caller, "rotate the certificate authority", change).await;
    admin.wait_until_applied().await?;
    Ok(StatusCode::ACCEPTED)
}

/// Rejects a rotation while a node that a forced recovery left behind may still run.
///
/// Such a node trusts only the current CA, so no other can fence it. Two unfenced nodes that return would
/// continue as the old cluster (G1, G3).
fn ensure_none_left_behind(members: &Membership) -> Result<(), AdminError> {
    let mut may_run = members.removed_undrained(LogTime::default());
    may_run
        .find(|node| members.fence().nodes().contains_key(node))
        .map(AdminError::LeftBehind)
        .map_or(Ok(()), Err)
}

fn roots(authority: &Authority) -> Vec<responses::Root> {
    let signer = authority.signer().id();
    let describe = |root: &Root| responses::Root {
        id: root.id().to_string(),
        since: json_response::time(root.since),
        until: Some(json_response::time(root.until)),
        signs: root.id() == signer,
    };
    authority.trusted().map(describe).collect()
}

fn rotation_phase(authority: &Authority) -> Option<&'static str> {
    authority.next().map(|next| match next.phase {
        Phase::Trusting => "trusting",
        Phase::Signing => "signing",
    })
}
