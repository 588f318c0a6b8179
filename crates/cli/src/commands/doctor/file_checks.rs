//! The check of each node's file against the objects of its cluster.

use super::findings::{Findings, Severity};
use crate::admin_client::{Client, decode};
use crate::error::CliError;
use quorate_gateway_admin::internal::{FileDifferences, NodeDifferences};

const CHECK: &str = "objects";

pub(super) async fn examine(client: &Client, findings: &mut Findings) {
    let response = client.get("/file-differences?consistency=local").await;
    let FileDifferences { nodes, silent_nodes } = match response.and_then(|it| decode(&it)) {
        Ok(differences) => differences,
        Err(CliError::Refused { status: 404, .. }) => {
            return findings.ok(CHECK, "skipped: the node's release does not compare files");
        }
        Err(error) => {
            let message = format!("not checked: {error}");
            return findings.add(CHECK, (Severity::Warn, message), "run the command again");
        }
    };
    for NodeDifferences { node, file, differences } in &nodes {
        for difference in differences {
            let next = "correct the file and reload, or see what `quorate apply --dry-run` would change";
            findings.add(CHECK, (Severity::Warn, format!("{file} on node {node}: {difference}")), next);
        }
    }
    if !silent_nodes.is_empty() {
        findings.ok(CHECK, format!("skipped for nodes {silent_nodes:?}, which did not compare a file"));
    } else if nodes.is_empty() {
        findings.ok(CHECK, "each node's file agrees with the cluster");
    }
}
