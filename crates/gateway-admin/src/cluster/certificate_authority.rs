//! The certificate authority of the cluster: `GET /authority`, `POST /authority/rotate`.

use super::caller::{Administrator, Reader};
use super::input::Body;
use super::{Admin, AdminError, view};
use axum::Json;
use axum::extract::State;
use http::StatusCode;
use quorate_domain::LogTime;
use quorate_domain::Secret;
use quorate_membership::{Authority, BroughtRoot, Membership, Phase, Root};
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;

/// What the root is replaced by: an authority that is brought, as PEM, or without one a made root.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Rotation {
    certificate: Option<String>,
    key: Option<Secret<String>>,
}

impl Rotation {
    fn brought(self) -> Result<Option<BroughtRoot>, AdminError> {
        match (self.certificate, self.key) {
            (None, None) => Ok(None),
            (Some(certificate), Some(key)) => Ok(Some(BroughtRoot { certificate, key })),
            (Some(_), None) | (None, Some(_)) => {
                Err(AdminError::Body("certificate and key come together".to_owned()))
            }
        }
    }
}

/// Shows the roots, how far a rotation is and whom it waits for, and every node's certificate.
pub(super) async fn show(State(admin): State<Arc<Admin>>, _: Reader) -> Result<Json<Value>, AdminError> {
    let members = admin.replica()?.membership().read();
    let authority = members.authority().ok_or(AdminError::NotInitialised)?;
    let nodes = members.iter().map(|(id, node)| {
        let certificate = node.certificate.map(|certificate| {
            json!({
                "root": certificate.root.to_string(),
                "since": view::time(certificate.since),
                "until": view::time(certificate.until),
            })
        });
        json!({
            "node": id,
            "name": node.name,
            "certificate": certificate,
            "is_awaited": authority.awaits(node),
        })
    });
    let nodes: Vec<Value> = nodes.collect();
    Ok(Json(json!({ "roots": roots(authority), "rotation": rotation(authority), "nodes": nodes })))
}

/// Begins to replace the root. Nodes follow by themselves; nothing is interrupted.
pub(super) async fn rotate(
    State(admin): State<Arc<Admin>>,
    by: Administrator,
    body: Body,
) -> Result<StatusCode, AdminError> {
    let brought = body.read::<Rotation>()?.brought()?;
    by.why()?;
    nobody_is_left_behind(&admin.replica()?.membership().read())?;
    admin.replica()?.rotate_root(brought).await?;
    by.note("rotate the certificate authority");
    admin.wait_to_show().await?;
    Ok(StatusCode::ACCEPTED)
}

/// Who was left behind by a recovery believes only this authority that it was. Two that come back and are not told go on as the cluster (G1, G3).
fn nobody_is_left_behind(members: &Membership) -> Result<(), AdminError> {
    let mut may_run = members.left_unheard(LogTime::default());
    may_run
        .find(|node| members.fence().nodes().contains_key(node))
        .map(AdminError::LeftBehind)
        .map_or(Ok(()), Err)
}

fn roots(authority: &Authority) -> Vec<Value> {
    let signer = authority.signer().id();
    let shown = |root: &Root| {
        json!({
            "id": root.id().to_string(),
            "since": view::time(root.since),
            "until": view::time(root.until),
            "signs": root.id() == signer,
        })
    };
    authority.trusted().map(shown).collect()
}

fn rotation(authority: &Authority) -> Option<&'static str> {
    authority.next().map(|next| match next.phase {
        Phase::Trusting => "trusting",
        Phase::Signing => "signing",
    })
}
