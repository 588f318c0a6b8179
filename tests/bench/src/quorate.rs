//! Quorate as it is measured: authentication, five budgets, durable settlement, records and labelled metrics.

use crate::http::{Connection, request};
use crate::process::{MEASURED_CORE, Running, poll};
use crate::target::{Target, free_address};
use crate::workloads::{CHAT_MODELS, MESSAGES_MODELS};
use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;

/// More than any run spends.
const LIMIT: u64 = 1_000_000_000_000;

/// What `quorate dev` writes once it serves.
#[derive(Debug, Deserialize)]
struct Ready {
    admin_token: String,
    nodes: Vec<ReadyNode>,
}

#[derive(Debug, Deserialize)]
struct ReadyNode {
    id: u64,
    client_url: String,
    admin_url: String,
}

/// A cluster and its admin API.
#[derive(Debug)]
pub(crate) struct Cluster {
    pub(crate) target: Target,
    pub(crate) leader: Administrator,
}

/// A connection to a node's admin API.
#[derive(Debug)]
pub(crate) struct Administrator {
    address: SocketAddr,
    connection: Connection,
    token: String,
}

impl Administrator {
    /// Connects.
    async fn open(address: SocketAddr, token: &str) -> Result<Self> {
        Ok(Self { address, connection: Connection::open(address).await?, token: token.to_owned() })
    }

    /// Opens another connection to the same node.
    pub(crate) async fn connect_again(&self) -> Result<Self> {
        Self::open(self.address, &self.token).await
    }

    /// Reads one series of the node's metrics.
    pub(crate) async fn metric(&mut self, series: &str) -> Result<f64> {
        self.connection.exchange(&request("GET", "/metrics", &self.token, "")).await?;
        let text = String::from_utf8_lossy(self.connection.body());
        let value = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok());
        value.with_context(|| format!("there is no metric {series}"))
    }

    /// Sends a request and takes the answer apart.
    pub(crate) async fn call(&mut self, method: &str, path: &str, body: &Value) -> Result<Value> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let bytes = request(method, &format!("/admin/v1{path}"), &self.token, &body);
        let status = self.connection.exchange(&bytes).await?;
        let answer = self.connection.body();
        ensure!(
            (200..300).contains(&status),
            "{method} {path}: {status} {}",
            String::from_utf8_lossy(answer)
        );
        serde_json::from_slice(answer).with_context(|| format!("{method} {path}: no JSON"))
    }
}

/// Starts that many nodes on the measured core, and creates what requests need.
pub(crate) async fn start(
    name: &'static str,
    nodes: usize,
    binary: &Path,
    folder: &Path,
    upstream: SocketAddr,
) -> Result<Cluster> {
    let folder = folder.join(name.replace(' ', "-"));
    fs::create_dir_all(&folder)?;
    let (ready_file, log) = (folder.join("ready.json"), folder.join("dev.log"));
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let mut command = vec![text(binary), "dev".to_owned(), "--nodes".to_owned(), nodes.to_string()];
    command.extend(["--data-dir".to_owned(), text(&folder.join("data"))]);
    command.extend(["--ready-file".to_owned(), text(&ready_file)]);
    let mut process = Running::start(MEASURED_CORE, &command, &log)?;
    let written = || {
        process.check(&log)?;
        Ok(fs::read(&ready_file).ok())
    };
    let ready: Ready = serde_json::from_slice(&poll("the ready file", written).await?)?;
    let mut leader = leader(&ready).await?;
    let key = set_up(&mut leader, upstream).await?;
    let addresses = ready.nodes.iter().map(|node| address(&node.client_url)).collect::<Result<_>>()?;
    Ok(Cluster { target: Target { name, addresses, key, process }, leader })
}

/// Starts one node with more configuration, and creates what requests need.
pub(crate) async fn start_alone(
    name: &'static str,
    config: &str,
    binary: &Path,
    folder: &Path,
    upstream: SocketAddr,
) -> Result<Cluster> {
    let mut cluster = serve(name, config, binary, folder).await?;
    cluster.target.key = set_up(&mut cluster.leader, upstream).await?;
    Ok(cluster)
}

/// Starts one node on the data in the folder, without a client key.
pub(crate) async fn serve(name: &'static str, config: &str, binary: &Path, folder: &Path) -> Result<Cluster> {
    fs::create_dir_all(folder)?;
    let (client, admin) = (free_address()?, free_address()?);
    let (file, data, log) = (folder.join("node.toml"), folder.join("data"), folder.join("node.log"));
    let node = format!(
        "[node]\ndata_dir = '{}'\nclient_listen = '{client}'\nadmin_listen = '{admin}'\n",
        data.display()
    );
    fs::write(&file, node + config)?;
    let command = [binary, "serve".as_ref(), "--config".as_ref(), &file]
        .map(|word| word.to_string_lossy().into_owned());
    let mut process = Running::start(MEASURED_CORE, &command, &log)?;
    let has_session = || {
        process.check(&log)?;
        Ok(fs::read_to_string(&log)?.contains("session opened").then_some(()))
    };
    poll("a ledger session", has_session).await?;
    let token = fs::read_to_string(data.join("admin-token"))?;
    let leader = Administrator::open(admin, token.trim()).await?;
    Ok(Cluster { target: Target { name, addresses: vec![client], key: String::new(), process }, leader })
}

fn address(url: &str) -> Result<SocketAddr> {
    url.trim_start_matches("http://")
        .trim_end_matches('/')
        .parse()
        .with_context(|| format!("no address: {url}"))
}

async fn leader(ready: &Ready) -> Result<Administrator> {
    let first = ready.nodes.first().context("a cluster without nodes")?;
    let mut administrator = Administrator::open(address(&first.admin_url)?, &ready.admin_token).await?;
    let leader = administrator.call("GET", "/cluster", &Value::Null).await?["leader"].as_u64();
    match ready.nodes.iter().find(|node| Some(node.id) == leader && node.id != first.id) {
        Some(node) => Administrator::open(address(&node.admin_url)?, &ready.admin_token).await,
        None => Ok(administrator),
    }
}

/// Creates a route for each model, and a key with five budgets on itself and its tenants. Returns its secret.
async fn set_up(administrator: &mut Administrator, upstream: SocketAddr) -> Result<String> {
    let names = || CHAT_MODELS.iter().chain(&MESSAGES_MODELS);
    // The provider has its own name for each model, so every body is rewritten.
    let model = |name: &&str| {
        json!({
            "name": format!("{name}-model"), "upstream_model": format!("upstream-{name}"),
            "provider": if CHAT_MODELS.contains(name) { "instant" } else { "messages" },
            "price": {"input": "1", "output": "2"}, "context_tokens": 2_000_000, "output_tokens_max": 4_096,
        })
    };
    let route = |name| json!({"name": name, "targets": [{"model": format!("{name}-model")}]});
    let url = format!("http://{upstream}/v1");
    let document = json!({
        "providers": [{"name": "instant", "base_url": url}, {"name": "messages", "base_url": url, "dialect": "anthropic"}],
        "models": names().map(model).collect::<Value>(),
        "routes": names().map(route).collect::<Value>(),
        "organisations": [{"name": "acme"}],
        "teams": [{"name": "search", "organisation": "acme"}],
    });
    administrator.call("POST", "/apply", &document).await?;
    let (tokens, dollars) =
        (json!({"unit": "tokens", "limit": LIMIT}), json!({"unit": "usd", "limit": "100000000"}));
    for (subject, budget) in [("org:acme", &tokens), ("team:search", &tokens), ("team:search", &dollars)] {
        let mut budget = budget.clone();
        budget["subject"] = subject.into();
        administrator.call("POST", "/budgets", &budget).await?;
    }
    let key = json!({"owner": {"team": "search"}, "budgets": [tokens, dollars]});
    let created = administrator.call("POST", "/keys", &key).await?;
    created["secret"].as_str().map(str::to_owned).context("a new key without its secret")
}
