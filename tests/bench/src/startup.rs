//! Start-up cost of a single node: the time until it is ready, and the memory it then holds.

use crate::clock;
use crate::http::{Connection, request};
use crate::process::{MEASURED_CORE, Running, memory_mib};
use crate::statistics::median;
use crate::target::free_address;
use anyhow::{Context, Result, ensure};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

const STARTS: usize = 15;
const POLL_INTERVAL: Duration = Duration::from_millis(1);
const TIMEOUT: Duration = Duration::from_secs(60);

/// Medians over the starts of one binary.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StartupCost {
    pub(crate) name: &'static str,
    pub(crate) ready_millis: f64,
    pub(crate) resident_mib: f64,
}

/// Starts the named binaries in turn, each time on an empty data directory.
pub(crate) async fn measure(
    binaries: &[(&'static str, &Path)],
    upstream: SocketAddr,
) -> Result<Vec<StartupCost>> {
    let mut starts = Vec::new();
    for _ in 0..STARTS {
        for (name, binary) in binaries {
            starts.push(start(name, binary, upstream).await?);
        }
    }
    let medians = binaries.iter().map(|&(name, _)| {
        let own = || starts.iter().filter(|start| start.name == name);
        StartupCost {
            name,
            ready_millis: median(own().map(|start| start.ready_millis)),
            resident_mib: median(own().map(|start| start.resident_mib)),
        }
    });
    Ok(medians.collect())
}

async fn start(name: &'static str, binary: &Path, upstream: SocketAddr) -> Result<StartupCost> {
    let folder = tempfile::tempdir()?;
    let (file, log) = (folder.path().join("node.toml"), folder.path().join("node.log"));
    let admin = free_address()?;
    fs::write(&file, configuration(folder.path(), admin, upstream))?;
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let command = [text(binary), "serve".to_owned(), "--config".to_owned(), text(&file)];
    let began = clock::now();
    let mut process = Running::start(MEASURED_CORE, &command, &log)?;
    while !is_ready(admin).await {
        process.check(&log)?;
        ensure!(clock::now() - began < TIMEOUT, "{name} was not ready within {TIMEOUT:?}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let ready_millis = (clock::now() - began).as_secs_f64() * 1_000.0;
    Ok(StartupCost { name, ready_millis, resident_mib: resident_mib(process.id())? })
}

/// The vendor and the model are in the model catalogue, so the node looks up the prices that the file omits.
fn configuration(folder: &Path, admin: SocketAddr, upstream: SocketAddr) -> String {
    let folder = folder.display();
    format!(
        r#"
        [node]
        data_dir = "{folder}/data"
        client_listen = "127.0.0.1:0"
        admin_listen = "{admin}"

        [[providers]]
        name = "openai"
        vendor = "openai"
        base_url = "http://{upstream}/v1"
        credential = "unused"

        [[models]]
        name = "small"
        provider = "openai"
        upstream_model = "gpt-4o-mini"
        price = {{ input = "0.15", output = "0.60" }}
        context_tokens = 128000
        output_tokens_max = 16384
        "#
    )
}

async fn is_ready(admin: SocketAddr) -> bool {
    let Ok(mut connection) = Connection::open(admin).await else { return false };
    connection.exchange(&request("GET", "/readyz", "", "")).await.is_ok_and(|status| status == 200)
}

pub(crate) fn resident_mib(process: u32) -> Result<f64> {
    Some(memory_mib(process, "VmRSS")).filter(|mib| *mib > 0.0).context("the process has ended")
}
