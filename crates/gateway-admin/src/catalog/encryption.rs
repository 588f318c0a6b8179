//! `GET /secrets` and `POST /secrets/encrypt`: turns encryption at rest on, and rotates its key.

use crate::auth::caller::Administrator;
use crate::auth::extractors::LocalAdmin;
use crate::error::{AccessError, AdminError};
use crate::node_traits::encryption::NodeKeys;
use crate::request::body::JsonBody;
use crate::responses::{Encryption, EncryptionSummary, NodeEncryption};
use crate::state::Admin;
use axum::Json;
use axum::extract::State;
use futures_util::future::join_all;
use quorate_catalog::stored::LEVEL_JSON;
use quorate_catalog::{AccessChange, Catalog, Change, McpEdit};
use quorate_domain::{Name, NodeId};
use quorate_gateway_replica::Replica;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct EncryptRequest {
    /// Proceeds although some nodes do not say which keys they have.
    ignore_unreachable: bool,
}

pub(crate) async fn show(
    State(admin): State<Arc<Admin>>,
    _: LocalAdmin,
) -> Result<Json<Encryption>, AdminError> {
    status(&admin).await
}

/// Encrypts all stored credentials with this node's first key, in one command.
pub(crate) async fn encrypt(
    State(admin): State<Arc<Admin>>,
    caller: Administrator,
    body: JsonBody,
) -> Result<Json<Encryption>, AdminError> {
    let (EncryptRequest { ignore_unreachable }, replica) = (body.read()?, admin.replica()?);
    let refuse = |problem: String| Err(AccessError::EncryptionKey(problem).into());
    let Some(key) = admin.security.keyring.ids().into_iter().next() else {
        return refuse("this node's configuration has no secrets.keys".to_owned());
    };
    admin.catch_up().await?;
    admin.require_level(LEVEL_JSON)?;
    for (node, answer) in ask_all(&admin, &**replica).await {
        match answer {
            Ok(NodeKeys { keys, .. }) if !keys.contains(&key) => {
                return refuse(format!("node {node} lacks key {key}, and would stop"));
            }
            Err(cause) if !ignore_unreachable => {
                return refuse(format!("node {node} may lack key {key}: {cause}"));
            }
            Ok(_) | Err(_) => {}
        }
    }
    let mut changes = vec![AccessChange::RequireEncryption(key.clone()).into()];
    let stored = rewrites(&replica.catalog().read());
    for unchanged in stored {
        let mut change = unchanged.clone();
        admin.security.keyring.encrypt_change(&mut change, &key)?;
        changes.extend((change != unchanged).then_some(change));
    }
    admin.commit_catalog(&caller, changes).await?;
    status(&admin).await
}

/// Returns the changes that write each object with credentials as it is.
fn rewrites(catalog: &Catalog) -> Vec<Change> {
    let data_keys = catalog.mcp().grants.iter().map(|(name, it)| Change::EditMcpServer {
        name: name.clone(),
        edit: McpEdit::SetDataKey { previous: Some(it.data_key.clone()), data_key: it.data_key.clone() },
    });
    catalog.credential_rewrites().into_iter().chain(data_keys).collect()
}

/// Returns the id of the key in use, and the number of credentials that the catalogue holds.
pub(crate) fn summary(catalog: &Catalog) -> EncryptionSummary {
    EncryptionSummary {
        key: catalog.access().encryption_key.as_ref().map(Name::to_string),
        stored_credentials: catalog.stored_credential_count() as u64,
    }
}

async fn status(admin: &Admin) -> Result<Json<Encryption>, AdminError> {
    let replica = admin.replica()?;
    let nodes = ask_all(admin, &**replica).await.into_iter().map(|(node, answer)| NodeEncryption {
        node: node.get(),
        keys: answer.as_ref().ok().map(|it| it.keys.iter().map(Name::to_string).collect()),
        scrubbed_for: answer.as_ref().ok().and_then(|it| it.scrubbed_for.as_ref()).map(Name::to_string),
        error: answer.err(),
    });
    let summary = summary(&replica.catalog().read());
    Ok(Json(Encryption { summary, nodes: nodes.collect() }))
}

async fn ask_all(admin: &Admin, replica: &dyn Replica) -> Vec<(NodeId, Result<NodeKeys, String>)> {
    let nodes: Vec<_> = replica.membership().read().iter().map(|(node, _)| node).collect();
    let ask = |node| async move {
        let Some(peers) = admin.peer_keys.get() else {
            return (node, Err("this node is starting".to_owned()));
        };
        (node, peers.keys_of(node).await)
    };
    join_all(nodes.into_iter().map(ask)).await
}
