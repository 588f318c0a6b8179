//! `quorate authority`: shows and rotates the certificate authority for TLS between nodes.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use clap::{Args, Subcommand};
use quorate_gateway_admin::internal::{Authority, List, Node};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};

#[derive(Subcommand)]
pub(crate) enum AuthorityVerb {
    /// Show the roots, each node's certificate and a rotation's progress.
    Show,
    /// Replace the root and all certificates, without downtime.
    ///
    /// The new root is a generated one or your own (`docs/operations/certificates.md`). Give a reason with
    /// -m.
    Rotate(Rotate),
}

#[derive(Args)]
pub(crate) struct Rotate {
    /// The certificate of your own authority, in PEM.
    ///
    /// Without it, the cluster generates a root.
    #[arg(long, value_name = "FILE", requires = "key")]
    certificate: Option<PathBuf>,
    /// The authority's private key, as PKCS#8 in PEM.
    ///
    /// It may be an Ed25519, ECDSA or RSA key. Every node stores it.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
}

impl Rotate {
    fn body(&self) -> Result<Value, CliError> {
        let text = |file: &Path| {
            let failed = |cause| CliError::Io { what: format!("read {}", file.display()), cause };
            quorate_input::text::read(file).map_err(failed)
        };
        let read = |file: &Option<PathBuf>| file.as_deref().map(text).transpose();
        Ok(match (read(&self.certificate)?, read(&self.key)?) {
            (Some(certificate), Some(key)) => json!({ "certificate": certificate, "key": key }),
            (None, _) | (_, None) => json!({}),
        })
    }
}

const ROOTS: &[Column] = &[("ROOT", "/id"), ("SIGNS", "/signs"), ("SINCE", "/since"), ("UNTIL", "/until")];
const NODES: &[Column] = &[
    ("NODE", "/node"),
    ("NAME", "/name"),
    ("CERTIFICATE SINCE", "/certificate/since"),
    ("UNTIL", "/certificate/until"),
    ("AWAITED", "/is_awaited"),
];

impl AuthorityVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Show => {
                let shown = client.get("/authority").await?;
                let sentence = match decode::<Authority>(&shown)?.rotation {
                    Some(phase) => format!("the root is being replaced: {phase}"),
                    None => "no rotation is under way".to_owned(),
                };
                output.sentence(&sentence, &shown);
                output.rows(&shown["roots"], ROOTS);
                output.rows(&shown["nodes"], NODES);
            }
            Self::Rotate(rotate) => {
                client.post("/authority/rotate", &rotate.body()?).await?;
                tell("the root is being replaced; nodes renew their certificates automatically");
                tell(
                    "existing join tokens stop working once that is done: create new ones with `quorate token create`",
                );
                warn_of_silent_nodes(client).await;
                tell("next: quorate authority show");
            }
        }
        Ok(())
    }
}

/// Warns of unreachable nodes, because the old root stays trusted until every member has switched.
async fn warn_of_silent_nodes(client: &Client) {
    // The rotation proceeds even if the nodes cannot be listed.
    let Ok(nodes) = client.get("/nodes").await.and_then(|it| decode::<List<Node>>(&it)) else { return };
    for Node { name, .. } in nodes.items.iter().filter(|node| node.is_reachable == Some(false)) {
        tell(&format!(
            "warning: {name} is unreachable and blocks the rotation: start it, or `quorate node replace {name}` if it is gone for good"
        ));
    }
}
