//! One node of a development cluster, which runs as a child process.

use super::cluster_directory::ClusterDirectory;
use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::tell;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use std::fs::OpenOptions;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};

/// A machine under load needs this long to start seven nodes.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(90);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A node that takes longer than this to drain is considered hung.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// A running node.
pub(super) struct NodeProcess {
    pub(super) id: u64,
    pub(super) client_url: String,
    pub(super) admin_url: String,
    pid: u32,
    child: Child,
    log: PathBuf,
}

impl NodeProcess {
    /// Starts the node's process.
    pub(super) fn start(dir: &ClusterDirectory, id: u64) -> Result<Self, CliError> {
        let failed = |cause| CliError::Io { what: format!("start node {id}"), cause };
        let addresses = dir.addresses(id)?;
        let log_file = dir.log_file(id);
        let log = OpenOptions::new().create(true).append(true).open(&log_file).map_err(failed)?;
        let mut command = Command::new(std::env::current_exe().map_err(failed)?);
        command.arg("serve").arg("--config").arg(dir.config_file(id));
        command.stdin(Stdio::null()).stdout(log.try_clone().map_err(failed)?).stderr(log).kill_on_drop(true);
        // The node gets its own process group, so that Ctrl-C reaches only this process, which then stops the
        // nodes.
        let child = command.process_group(0).spawn().map_err(failed)?;
        Ok(Self {
            id,
            client_url: format!("http://{}", addresses.client),
            admin_url: format!("http://{}", addresses.admin),
            pid: child.id().unwrap_or_default(),
            child,
            log: log_file,
        })
    }

    /// Returns a client of the node's admin API.
    pub(super) fn client(&self, token: Option<String>) -> Result<Client, CliError> {
        Client::of(self.admin_url.clone(), token)
    }

    /// Returns the node's entry in the ready file.
    pub(super) fn ready(&self) -> Value {
        json!({ "id": self.id, "client_url": self.client_url, "admin_url": self.admin_url, "pid": self.pid })
    }

    /// Polls until the condition holds. Fails if the node exits or the start times out.
    pub(super) async fn wait_until(&mut self, condition: impl AsyncFn() -> bool) -> Result<(), CliError> {
        let mut waited = Duration::ZERO;
        while !condition().await {
            self.check_alive()?;
            if waited > START_TIMEOUT {
                return Err(self.failed("did not become ready"));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            waited += POLL_INTERVAL;
        }
        Ok(())
    }

    /// Fails if the node has exited.
    pub(super) fn check_alive(&mut self) -> Result<(), CliError> {
        match self.child.try_wait() {
            Ok(None) => Ok(()),
            Ok(Some(status)) => Err(self.failed(&format!("exited ({status})"))),
            Err(cause) => Err(CliError::Io { what: format!("watch node {}", self.id), cause }),
        }
    }

    /// Sends SIGTERM, unless the node has ended already.
    pub(super) fn terminate_process(&self) {
        let pid = self.child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
        if let Some(pid) = pid {
            // The node may have just exited, and then needs no signal.
            let _ = kill_process(pid, Signal::TERM);
        }
    }

    /// Waits for the node to drain and exit, and kills it after a timeout.
    pub(super) async fn wait_for_exit(mut self) {
        if tokio::time::timeout(STOP_TIMEOUT, self.child.wait()).await.is_err() {
            tell(&format!(
                "node {} did not stop in time and is being killed; its log is {}",
                self.id,
                self.log.display()
            ));
            let _ = self.child.kill().await;
        }
    }

    fn failed(&self, how: &str) -> CliError {
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        let last = log.lines().rfind(|line| !line.starts_with(" next: ")).unwrap_or("nothing");
        let message = format!("node {} {how}; its log {} ends with: {last}", self.id, self.log.display());
        CliError::Node { message, next: "check that log", exit: 70 }
    }
}

/// Reports each node that exits, and leaves the others running. Never returns.
pub(super) async fn report_exits(members: &mut [NodeProcess]) {
    let ends = members.iter_mut().map(|member| async {
        if let Ok(status) = member.child.wait().await {
            tell(&format!("node {} exited: {status}", member.id));
        }
    });
    futures_util::future::join_all(ends).await;
    tell("all nodes that this command started have exited");
    std::future::pending::<()>().await;
}
