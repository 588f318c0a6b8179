//! What is measured: a process that serves requests. Also starts the providers and the bare proxy.

use crate::bare;
use crate::http::Connection;
use crate::process::{MEASURED_CORE, OTHER_CORE, Running, poll};
use anyhow::Result;
use parking_lot::Mutex;
use quorate_fake_provider::{Behaviour, FakeProvider};
use rustls::ClientConfig;
use std::collections::BTreeSet;
use std::fs;
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;

/// Something that answers chat requests.
#[derive(Debug)]
pub(crate) struct Target {
    /// As the report calls it.
    pub(crate) name: &'static str,
    /// Where it answers; several addresses share the load.
    pub(crate) addresses: Vec<SocketAddr>,
    /// The key that it lets in.
    pub(crate) key: String,
    /// Its processes.
    pub(crate) process: Running,
    /// The client's settings, if it serves TLS.
    pub(crate) tls: Option<Arc<ClientConfig>>,
}

impl Target {
    pub(crate) fn new(name: &'static str, addresses: Vec<SocketAddr>, key: &str, process: Running) -> Self {
        Self { name, addresses, key: key.to_owned(), process, tls: None }
    }

    /// Opens a connection. Consecutive numbers go to different addresses.
    pub(crate) async fn connect(&self, number: usize) -> Result<Connection> {
        Connection::open_with(self.addresses[number % self.addresses.len()], self.tls.clone()).await
    }
}

/// Plays the instant provider: prints its address and serves until it is ended.
pub(crate) async fn provide() -> Result<()> {
    let behaviour = Behaviour { instant: true, ..Behaviour::default() };
    let (address, provider) = FakeProvider::bind(SocketAddr::from(([127, 0, 0, 1], 0)), behaviour).await?;
    println!("{address}");
    provider.await;
    Ok(())
}

/// The provider that all others pass on to.
pub(crate) async fn upstream(folder: &Path) -> Result<(SocketAddr, Running)> {
    part(&["provider"], OTHER_CORE, &folder.join("upstream.log")).await
}

/// The provider with fixed responses.
pub(crate) async fn canned(folder: &Path) -> Result<(SocketAddr, Running)> {
    part(&["canned"], OTHER_CORE, &folder.join("canned.log")).await
}

/// A provider of its own on the measured core: what no gateway can beat.
pub(crate) async fn direct(folder: &Path) -> Result<Target> {
    let (address, process) = part(&["canned"], MEASURED_CORE, &folder.join("direct.log")).await?;
    Ok(Target::new("direct", vec![address], bare::KEY, process))
}

/// The least a gateway must do.
pub(crate) async fn bare(folder: &Path, upstream: SocketAddr) -> Result<Target> {
    let upstream = upstream.to_string();
    let (address, process) = part(&["bare", &upstream], MEASURED_CORE, &folder.join("bare.log")).await?;
    Ok(Target::new(bare::NAME, vec![address], bare::KEY, process))
}

/// Starts a relay that delays the traffic to and from `upstream`.
pub(crate) async fn relay(folder: &Path, upstream: SocketAddr) -> Result<(SocketAddr, Running)> {
    let log = folder.join(format!("relay-{}.log", upstream.port()));
    part(&["relay", &upstream.to_string()], OTHER_CORE, &log).await
}

/// An address that was free a moment ago: nginx cannot say which one it was given.
pub(crate) fn free_address() -> Result<SocketAddr> {
    // The kernel may offer a port again before the process that was given it has bound it.
    static GIVEN: Mutex<BTreeSet<u16>> = Mutex::new(BTreeSet::new());
    loop {
        let address = TcpListener::bind("127.0.0.1:0")?.local_addr()?;
        if GIVEN.lock().insert(address.port()) {
            return Ok(address);
        }
    }
}

/// This program in another part; it prints its address first.
async fn part(arguments: &[&str], core: &str, log: &Path) -> Result<(SocketAddr, Running)> {
    let program = std::env::current_exe()?.to_string_lossy().into_owned();
    let command: Vec<String> =
        std::iter::once(program).chain(arguments.iter().map(|&word| word.to_owned())).collect();
    let mut process = Running::start(core, &command, log)?;
    let printed = || {
        process.check(log)?;
        Ok(fs::read_to_string(log)?.lines().next().and_then(|line| line.parse().ok()))
    };
    let address = poll("an address", printed).await?;
    Ok((address, process))
}
