//! One Quorate node: its disk, its configuration and its supervised process.

use super::Unsupported;
use super::faulty_loop_device_disk::Disk;
use super::isolate_run_in_namespaces::FOLDER;
use super::ld_preload_fsync_and_clock_faults::FaultInjector;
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

/// The Raft timing of the wide-area profile in docs/configuration.md. All nodes may have to share two cores.
const HEARTBEAT_MS: u64 = 150;
const ELECTION_MS: u64 = 500;
/// A low threshold, so that a node that is down for a few seconds needs a snapshot.
const SNAPSHOT_ENTRIES: u64 = 300;
/// A short delay, because no load balancer has to notice a drain.
const UNREADY_MS: u64 = 300;
/// The longest time for which a partitioned node may admit a revoked key.
pub(crate) const REVOCATION_BOUND_MS: u64 = 4_000;

/// A node and the handles through which nemeses inject faults into it.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) name: String,
    pub(crate) client_url: String,
    pub(crate) admin_url: String,
    pub(crate) disk: Disk,
    pub(crate) injector: FaultInjector,
    pub(crate) process: Supervisor,
    /// Whether the node served, or legitimately rejected, the last request that a client completed.
    pub(crate) serves: AtomicBool,
}

/// Returns the path from which nodes read their join token.
pub(crate) fn join_token_file() -> String {
    format!("{FOLDER}/join-token")
}

impl Node {
    /// Creates the node's disk and configuration, and starts it. The node then waits to be bootstrapped or to
    /// join.
    ///
    /// # Errors
    /// Fails if this machine cannot create the disk or the node's files.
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

    /// Empties the runtime directory, as a reboot does.
    ///
    /// # Errors
    /// Fails if the directory cannot be replaced.
    pub(crate) fn lose_memory(&self) -> Result<()> {
        fs::remove_dir_all(runtime_dir(&self.name))?;
        Ok(fs::create_dir(runtime_dir(&self.name))?)
    }

    /// Selects the binary that the node runs from its next start.
    ///
    /// # Errors
    /// Fails if the symbolic link cannot be replaced.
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
