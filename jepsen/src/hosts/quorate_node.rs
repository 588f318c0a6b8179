//! A node of the cluster: a machine with a disk, and the program on it as an operator would run it.

use super::Unsupported;
use super::loop_disk::Disk;
use super::namespaces::FOLDER;
use super::preload_faults::FaultInjector;
use super::process_supervisor::{ProcessSpec, Supervisor};
use super::virtual_switch::address;
use crate::history_recorder::Recorder;
use anyhow::{Context, Result};
use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

/// By how much the clock of the leader may be off, and how soon it is missed: the wide-area profile of docs/configuration.md, for machines that share two
/// processors among all nodes.
const HEARTBEAT_MS: u64 = 150;
const ELECTION_MS: u64 = 500;
/// So few that whoever is away for some seconds is sent a snapshot.
const SNAPSHOT_ENTRIES: u64 = 300;
/// No load balancer has to see that a node is drained.
const UNREADY_MS: u64 = 300;
/// For how long a node that is cut off may admit a revoked key.
pub(crate) const REVOCATION_BOUND_MS: u64 = 4_000;

/// The node.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) name: String,
    /// Where clients ask.
    pub(crate) client_url: String,
    /// Where operators ask.
    pub(crate) admin_url: String,
    pub(crate) disk: Disk,
    pub(crate) injector: FaultInjector,
    pub(crate) process: Supervisor,
    /// Whether it did what it is there for when a client last heard of it.
    pub(crate) serves: AtomicBool,
}

/// Where a node finds the token by which it joins.
pub(crate) fn join_token_file() -> String {
    format!("{FOLDER}/join-token")
}

impl Node {
    /// Makes its machine whole and starts it; it waits until it is founded or may join.
    ///
    /// # Errors
    /// This machine cannot make such disks.
    pub(crate) async fn start(
        name: &str,
        index: usize,
        injector: FaultInjector,
        program: &Path,
        (logs, recorder): (&Path, &Arc<Recorder>),
    ) -> Result<Self> {
        let (disk, address) =
            (Disk::create(name).await.context(Unsupported("disk in memory"))?, address(index));
        let file = format!("{FOLDER}/{name}.toml");
        fs::write(&file, configuration(name, address, &disk))?;
        let installed = format!("{FOLDER}/{name}.quorate");
        symlink(program, &installed)?;
        fs::create_dir(runtime_dir(name))?;
        let runtime = ("RUNTIME_DIRECTORY", runtime_dir(name).into());
        let process = Supervisor::start(ProcessSpec {
            host: name.to_owned(),
            argv: [&installed, "serve", "--config", &file].map(str::to_owned).into(),
            environment: injector.environment().into_iter().chain([runtime]).collect(),
            log: logs.join(format!("{name}.log")),
            recorder: Arc::clone(recorder),
        })?;
        let (client_url, admin_url) = (format!("http://{address}:8080"), format!("http://{address}:8081"));
        let serves = AtomicBool::new(false);
        Ok(Self { name: name.to_owned(), client_url, admin_url, disk, injector, process, serves })
    }

    /// Empties its memory file system, as a reboot does.
    ///
    /// # Errors
    /// The directory cannot be replaced.
    pub(crate) fn lose_memory(&self) -> Result<()> {
        fs::remove_dir_all(runtime_dir(&self.name))?;
        Ok(fs::create_dir(runtime_dir(&self.name))?)
    }

    /// From its next start on it is this program.
    ///
    /// # Errors
    /// No memory is left for a link.
    pub(crate) fn install(&self, program: &Path) -> Result<()> {
        let installed = format!("{FOLDER}/{}.quorate", self.name);
        let fresh = format!("{installed}.new");
        symlink(program, &fresh)?;
        Ok(fs::rename(fresh, installed)?)
    }
}

fn runtime_dir(name: &str) -> String {
    format!("{FOLDER}/{name}.run")
}

fn configuration(name: &str, address: Ipv4Addr, disk: &Disk) -> String {
    let (data, token) = (disk.folder().join("data"), join_token_file());
    format!(
        "[node]
name = \"{name}\"
data_dir = \"{}\"
client_listen = \"{address}:8080\"
admin_listen = \"{address}:8081\"
unready_ms = {UNREADY_MS}

[cluster]
peer_listen = \"{address}:7000\"
join_token_file = \"{token}\"
heartbeat_ms = {HEARTBEAT_MS}
election_ms = {ELECTION_MS}
snapshot_entries = {SNAPSHOT_ENTRIES}

[limits]
revocation_bound_ms = {REVOCATION_BOUND_MS}
",
        data.display()
    )
}
