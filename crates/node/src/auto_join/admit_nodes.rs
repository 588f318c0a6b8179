//! The member's side: it tells starting nodes about its cluster, and gives them join tokens.

use super::messages::{ADMIT_TIMEOUT, Admission, Request, Status};
use crate::Settings;
use crate::bootstrap_secret_and_encryption::bootstrap_secret;
use crate::change_membership::{self, CONSENSUS_TIMEOUT, SafetyChecks};
use anyhow::{Context, Result};
use quorate_consensus::Identity;
use quorate_consensus::discovery::Responder;
use quorate_consensus::host::BoxedFuture;
use quorate_domain::{ClusterId, Secret, Span};
use quorate_gateway::replica::Replica;
use quorate_membership::{Applicant, JoinStep, Requester, StorageId, join_step};
use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

/// The actor of tokens and replacements in the cluster's events.
const ACTOR: &str = "auto-join";
/// The node uses its token at once, and gives up on it after half of this time.
const TOKEN_TTL: Span = Span::from_millis(60_000);
const NO_QUORUM: &str = "the cluster has no quorum: start its other nodes. If most of them have lost their \
    data, run `quorate recover plan` (docs/backup.md)";

/// A member's responder to discovery calls.
struct Admitter {
    /// The replica owns its responder, and must not keep itself alive through it.
    replica: Weak<dyn Replica>,
    cluster: ClusterId,
    storage: StorageId,
    secret_file: PathBuf,
}

/// Makes the replica respond to discovery calls, if the node joins automatically.
pub(crate) fn start(
    settings: &Settings,
    peers: &quorate_consensus::Replica,
    replica: &Arc<dyn Replica>,
) -> Result<()> {
    let Some(secret_file) = settings.cluster.auto_join_secret_file.clone() else { return Ok(()) };
    let storage = Identity::load(&settings.data_dir)?.context("the data directory has no identity")?.storage;
    let (replica, cluster) = (Arc::downgrade(replica), peers.cluster());
    peers.serve_discovery(Admitter { replica, cluster, storage, secret_file });
    Ok(())
}

impl Admitter {
    fn status(&self, replica: &dyn Replica, caller: StorageId) -> Status {
        let table = replica.membership().read();
        let (lineage, has_removed_caller) = (table.lineage(), table.is_retired(caller));
        Status::Member { cluster: self.cluster, lineage, storage: self.storage, has_removed_caller }
    }
}

/// Applies the changes that make room for the applicant, and creates a token that admits one node.
async fn admit(replica: &dyn Replica, applicant: &Applicant) -> Admission {
    // Until the founder has stored the first admin key, it must not depend on any other node.
    let has_admin_key = || replica.catalog().read().foundation().is_some();
    loop {
        let view = change_membership::leader_view(replica).await.map_err(|_| NO_QUORUM)?;
        if !has_admin_key() {
            return Err("the cluster is still being founded".to_owned());
        }
        let step = join_step(&replica.membership().read(), &view, applicant);
        match step {
            JoinStep::Admit => break,
            JoinStep::Apply(request) => {
                let reason = format!("{} has an empty data directory", applicant.peer_address);
                let by = Requester { actor: ACTOR.to_owned(), reason: Some(reason) };
                if !change_membership::apply(replica, &request, by, SafetyChecks::Obey).await? {
                    return Err("another node is already replacing the one with this name".to_owned());
                }
            }
            JoinStep::InUse(node) => {
                return Err(format!(
                    "node {node} has this name or address, and responded a moment ago; if it keeps running, \
                     correct node.name or run `quorate node replace {node}`"
                ));
            }
            JoinStep::Paused(node) => {
                return Err(format!("the autopilot is paused: run `quorate node replace {node}`"));
            }
        }
    }
    let token = tokio::time::timeout(CONSENSUS_TIMEOUT, replica.create_token(TOKEN_TTL, 1, ACTOR.to_owned()));
    let token = token.await.map_err(|_| NO_QUORUM)?.map_err(|error| error.to_string())?;
    Ok(Secret::new(token.expose()))
}

impl Responder for Admitter {
    fn secret(&self) -> io::Result<Secret<String>> {
        bootstrap_secret::read_or_create(&self.secret_file).map_err(io::Error::other)
    }

    fn respond(&self, request: Vec<u8>) -> BoxedFuture<'_, Option<Vec<u8>>> {
        Box::pin(async move {
            let replica = self.replica.upgrade()?;
            match serde_json::from_slice(&request).ok()? {
                Request::Status(caller) => serde_json::to_vec(&self.status(&*replica, caller)).ok(),
                Request::Join(applicant) => {
                    let admission = tokio::time::timeout(ADMIT_TIMEOUT, admit(&*replica, &applicant)).await;
                    serde_json::to_vec(&admission.unwrap_or_else(|_| Err(NO_QUORUM.to_owned()))).ok()
                }
            }
        })
    }
}
