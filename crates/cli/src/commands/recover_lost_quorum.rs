//! `quorate recover`: recovers from a permanent loss of quorum or of the admin keys, using data directories.

use crate::error::CliError;
use crate::output::{Output, tell};
use clap::Subcommand;
use quorate_node::{Applied, Plan, Recovery, Verified};
use serde_json::json;
use std::io::{self, BufRead as _, IsTerminal as _};
use std::path::{Path, PathBuf};

#[derive(Subcommand)]
pub(crate) enum RecoverVerb {
    /// Plan a recovery, and show which data it keeps and which is lost.
    ///
    /// The command changes no data directory.
    Plan {
        /// The data directory of a stopped node.
        ///
        /// This option can be repeated. Pass every directory that is readable.
        #[arg(long, required = true, value_name = "DIR")]
        data_dir: Vec<PathBuf>,
        /// The file to write the plan to.
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
        /// Do not ask for confirmation of the losses.
        #[arg(long)]
        yes: bool,
    },
    /// Apply a plan to the data directory that it chose.
    Apply {
        /// The plan file.
        plan: PathBuf,
        /// The data directory that the plan names.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
    },
    /// Declare a moved data directory the latest and only copy, so that its node votes at once.
    ///
    /// A moved node normally waits until a majority has confirmed its start. Use this if the other nodes
    /// cannot return, or if all were moved. No node may run on another copy. An older copy would lose the
    /// changes acknowledged since it was made.
    Moved {
        /// The data directory.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
        /// Do not ask whether it is the latest copy.
        #[arg(long)]
        yes: bool,
    },
    /// Renew a stopped node's expired certificate.
    ///
    /// Use this when no cluster is running to create a join token, for example after all nodes were off for
    /// months.
    Certificate {
        /// The data directory.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
    },
    /// Create an admin key through a running node's data directory, and print it.
    ///
    /// Use this when all admin keys are lost. Run it as the node's user or as root. The audit log shows the key.
    AdminKey {
        /// The data directory.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
    },
    /// Check a recovered or restored data directory, and show the next steps.
    ///
    /// The command changes nothing.
    Verify {
        /// The data directory.
        #[arg(long, value_name = "DIR")]
        data_dir: PathBuf,
    },
}

impl RecoverVerb {
    pub(crate) async fn run(self, reason: Option<&str>, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Plan { data_dir, out, yes } => {
                let plan = Recovery::plan(&data_dir)?;
                output.sentence(plan.to_text().trim_end(), &json!(plan));
                if !yes {
                    confirm_by_typing("the cluster's id", &plan.cluster, "to write the plan")?;
                }
                Recovery::write_plan(&plan, &out)?;
                tell(&format!(
                    "next: quorate recover apply {} --data-dir {}",
                    out.display(),
                    plan.keeper.directory
                ));
                Ok(())
            }
            Self::Apply { plan, data_dir } => apply(&Recovery::read_plan(&plan)?, &data_dir, output),
            Self::Moved { data_dir, yes } => {
                if let Some(refusal) = Recovery::rejection_reason(&data_dir) {
                    tell(&format!("the cluster refused this directory: {refusal}"));
                }
                if !yes {
                    confirm_by_typing(
                        "the word",
                        "latest",
                        "to confirm that no newer copy exists and no other copy is in use",
                    )?;
                }
                Recovery::confirm_move(&data_dir)?;
                let response = json!({ "data_dir": data_dir, "moved": true });
                output
                    .sentence(&format!("{} is confirmed as the latest copy", data_dir.display()), &response);
                tell("next: start its node again");
                Ok(())
            }
            Self::Certificate { data_dir } => {
                let until = Recovery::renew_certificate(&data_dir)?;
                let response = json!({ "data_dir": data_dir, "until": until });
                output.sentence(
                    &format!("{} has a certificate that is valid until {until}", data_dir.display()),
                    &response,
                );
                tell("next: start its node again");
                Ok(())
            }
            Self::AdminKey { data_dir } => {
                let key = quorate_node::recover_admin_key(&data_dir, reason).await.map_err(|error| {
                    CliError::Node {
                        message: format!("{error:#}"),
                        next: "run this as the user of a node that is running and has a quorum",
                        exit: quorate_node::ExitCode::Configuration.number(),
                    }
                })?;
                output.sentence(key.expose(), &json!({ "admin_token": key.expose() }));
                tell("next: store this key, and revoke the lost ones (quorate key list)");
                Ok(())
            }
            Self::Verify { data_dir } => {
                verified(&Recovery::verify(&data_dir)?, &data_dir, output);
                Ok(())
            }
        }
    }
}

/// Makes the user type `expected`, to show that they have read the preceding output.
fn confirm_by_typing(what: &str, expected: &str, why: &str) -> Result<(), CliError> {
    if !io::stdin().is_terminal() {
        return Err(CliError::Usage(
            "cannot ask for confirmation without a terminal: review the consequences, then pass --yes"
                .to_owned(),
        ));
    }
    tell(&format!("Type {what} {why}: {expected}"));
    let mut typed = String::new();
    let read = io::stdin().lock().read_line(&mut typed);
    read.map_err(|cause| CliError::Io { what: "read the answer".to_owned(), cause })?;
    if typed.trim() == expected {
        return Ok(());
    }
    Err(CliError::Usage(format!("{:?} is not {what}: nothing was done", typed.trim())))
}

fn apply(plan: &Plan, data_dir: &Path, output: &Output) -> Result<(), CliError> {
    let applied = Recovery::apply(plan, data_dir)?;
    let (was, is_new) = match applied {
        Applied::Now => ("is recovered", true),
        Applied::Before => ("was already recovered by this plan; nothing was changed", false),
    };
    let response =
        json!({ "plan": plan.plan, "data_dir": data_dir, "applied": is_new, "lineage": plan.next_lineage() });
    output.sentence(
        &format!("{} {was}: cluster {}, lineage {}", data_dir.display(), plan.cluster, plan.next_lineage()),
        &response,
    );
    tell(&format!("next: quorate recover verify --data-dir {}", data_dir.display()));
    Ok(())
}

fn verified(verified: &Verified, data_dir: &Path, output: &Output) {
    let list =
        |ids: &[quorate_domain::NodeId]| ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let mut lines = vec![format!(
        "{} can be started: node {} of cluster {}, lineage {}, last entry {}",
        data_dir.display(),
        verified.node,
        verified.cluster,
        verified.lineage,
        verified.last
    )];
    lines.push(format!("  members: {}", list(&verified.members)));
    if !verified.fenced.is_empty() {
        lines.push(format!("  permanently fenced: {}", list(&verified.fenced)));
    }
    output.sentence(&lines.join("\n"), &json!(verified));
    tell(&format!(
        "next: quorate serve with node.data_dir = {:?} and the address {}",
        data_dir.display().to_string(),
        verified.address
    ));
    tell("  then quorate token create, and start the other nodes with empty data directories and that token");
    for budget in &verified.in_doubt {
        tell(&format!(
            "  part of budget {budget} is in doubt: quorate budget explain {budget}, then quorate budget resolve"
        ));
    }
}
