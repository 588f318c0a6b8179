//! `quorate snapshot`: saves the cluster's state to a file, inspects such a file, and restores a new cluster
//! from it.

use crate::admin_client::{Client, Connection};
use crate::error::CliError;
use crate::output::{Output, tell};
use clap::{Args, Subcommand};
use quorate_domain::Name;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

/// The number of bytes between two progress messages.
const PROGRESS_INTERVAL_BYTES: u64 = 64 << 20;

#[derive(Subcommand)]
pub(crate) enum SnapshotVerb {
    /// Save the cluster's whole state to a file.
    ///
    /// Keep the file secret, because it gives access to the cluster.
    Save {
        /// The snapshot file.
        file: PathBuf,
        /// Save the node's local state.
        ///
        /// This works without a leader, and may miss recent changes.
        #[arg(long)]
        stale: bool,
    },
    /// Verify and summarise a snapshot.
    ///
    /// The command needs no running node.
    Inspect {
        /// The snapshot file.
        file: PathBuf,
    },
    /// Create the data directory of a new one-node cluster from a snapshot.
    ///
    /// The command needs no running node.
    Restore(Restore),
}

#[derive(Args)]
pub(crate) struct Restore {
    /// The snapshot file.
    file: PathBuf,
    /// The data directory, which must be missing or empty.
    #[arg(long, value_name = "DIR")]
    data_dir: PathBuf,
    /// The name of the node.
    #[arg(long)]
    name: Name,
    /// The address at which other nodes will reach this one.
    #[arg(long, value_name = "HOST:PORT")]
    peer_address: String,
}

impl SnapshotVerb {
    pub(crate) async fn run(self, connection: Connection, output: &Output) -> Result<(), CliError> {
        match self {
            Self::Save { file, stale } => save(&file, stale, &Client::new(connection)?, output).await,
            Self::Inspect { file } => {
                output.show(&contents(&file)?);
                Ok(())
            }
            Self::Restore(restore) => restore.run(output),
        }
    }
}

/// Downloads a snapshot to a temporary file, verifies it and renames it, so that `file` is never incomplete.
async fn save(file: &Path, stale: bool, client: &Client, output: &Output) -> Result<(), CliError> {
    let partial = partial_path(file);
    let io = |cause| CliError::Io { what: format!("write {}", partial.display()), cause };
    let mut open = std::fs::OpenOptions::new();
    let opened = open.write(true).create(true).truncate(true).mode(0o600).open(&partial).map_err(io)?;
    let saved = download_into(opened, stale, client, &partial).await;
    let saved = saved.and_then(|()| contents(&partial));
    let contents = match saved {
        Ok(contents) => contents,
        Err(error) => {
            // The partial file is useless, and holds secrets.
            let _ = std::fs::remove_file(&partial);
            return Err(error);
        }
    };
    std::fs::rename(&partial, file).and_then(|()| sync_dir_of(file)).map_err(io)?;
    let sentence = format!(
        "{} holds cluster {} up to entry {}/{}, {}",
        file.display(),
        contents["cluster"].as_str().unwrap_or_default(),
        contents["term"],
        contents["index"],
        contents["log_time"].as_str().unwrap_or_default()
    );
    output.sentence(&sentence, &contents);
    tell("the file is a secret: it holds provider credentials and the data that verifies keys");
    Ok(())
}

async fn download_into(
    mut opened: File,
    stale: bool,
    client: &Client,
    partial: &Path,
) -> Result<(), CliError> {
    let path = if stale { "/snapshot?consistency=local" } else { "/snapshot" };
    let mut response = client.download(path).await?;
    let (mut written, mut reported) = (0, 0);
    let io = |cause| CliError::Io { what: format!("write {}", partial.display()), cause };
    while let Some(chunk) = response.next_chunk().await? {
        opened.write_all(&chunk).map_err(io)?;
        written += chunk.len() as u64;
        if written - reported >= PROGRESS_INTERVAL_BYTES {
            reported = written;
            tell(&format!("{} of {} MiB", written >> 20, response.size() >> 20));
        }
    }
    opened.sync_all().map_err(io)
}

fn partial_path(file: &Path) -> PathBuf {
    let mut name = file.as_os_str().to_owned();
    name.push(".part");
    PathBuf::from(name)
}

fn sync_dir_of(file: &Path) -> io::Result<()> {
    let parent = file.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(parent.unwrap_or_else(|| Path::new(".")))?.sync_all()
}

fn contents(file: &Path) -> Result<Value, CliError> {
    Ok(json!(quorate_node::inspect_snapshot(file)?))
}

impl Restore {
    fn run(self, output: &Output) -> Result<(), CliError> {
        let of_node = (self.name, self.peer_address.clone());
        let restored = quorate_node::restore_snapshot(&self.file, &self.data_dir, of_node)?;
        let response = json!({
            "data_dir": self.data_dir,
            "cluster": restored.cluster,
            "node": restored.node,
            "from_cluster": restored.from_cluster,
            "log_time": restored.log_time,
            "sessions_in_doubt": restored.sessions,
        });
        let sentence = format!(
            "{} is node {} of a new cluster, {}, with the state of cluster {} at {}",
            self.data_dir.display(),
            restored.node,
            restored.cluster,
            restored.from_cluster,
            restored.log_time
        );
        output.sentence(&sentence, &response);
        tell(&format!(
            "  the grants of {} sessions of the old nodes count as spent, in doubt: see quorate budget explain",
            restored.sessions
        ));
        tell("  spending after that time is unknown, and keys revoked since then are valid again");
        tell("  never let the old cluster serve beside the new one: both would spend the same budgets");
        tell(&format!(
            "next: quorate serve with node.data_dir = {:?}, then quorate token create for the other nodes",
            self.data_dir.display().to_string()
        ));
        Ok(())
    }
}
