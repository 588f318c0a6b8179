//! LiteLLM's proxy with one worker, without a database. Requests use its master key, so it keeps no budget.

use crate::http::Connection;
use crate::process::{MEASURED_CORE, Running, poll};
use crate::target::{Target, free_address};
use crate::workloads::{NATIVE, models};
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;

pub(crate) const PYTHON: &str = "LiteLLM, Python";
/// Its Rust process serves native Messages requests, and passes the rest to Python.
pub(crate) const RUST_FRONT: &str = "LiteLLM, Rust front";
const KEY: &str = "sk-bench-0123456789abcdef0123456789";

/// Starts the proxy that `name` stands for.
pub(crate) async fn start(
    name: &'static str,
    program: &Path,
    folder: &Path,
    upstream: SocketAddr,
) -> Result<Target> {
    let routes = fs::read_to_string("/proc/net/route")?;
    ensure!(
        routes.lines().count() <= 1,
        "LiteLLM runs only in a network namespace without routes: see `make bench`"
    );
    let address = free_address()?;
    let (config, log) = (folder.join("litellm.yaml"), folder.join(format!("litellm-{}.log", address.port())));
    let model = |(name, is_messages): (String, bool)| {
        // LiteLLM reorders the body, so the provider takes the model from the path.
        let (model, path) =
            if is_messages { ("anthropic/claude-sonnet-4-5", "") } else { ("hosted_vllm/up", "/v1") };
        let base = format!("http://{upstream}/{name}{path}");
        json!({ "model_name": name, "litellm_params": { "model": model, "api_key": "none", "api_base": base } })
    };
    let settings = json!({ "model_list": models().map(model).collect::<Value>(), "general_settings": { "master_key": KEY } });
    fs::write(&config, settings.to_string())?;
    let command = [
        "env",
        "-i",
        &format!("PATH={}:/usr/bin:/bin", program.parent().context("no folder")?.display()),
        &format!("HOME={}", folder.display()),
        &format!("LITELLM_RUST_FIRST={}", name == RUST_FRONT),
        "LITELLM_MODE=PRODUCTION",
        "LITELLM_LOG=ERROR",
        "LITELLM_LOCAL_MODEL_COST_MAP=True",
        "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS=True",
        &program.to_string_lossy(),
        &format!("--config={}", config.display()),
        &format!("--host={}", address.ip()),
        &format!("--port={}", address.port()),
    ]
    .map(str::to_owned);
    let mut process = Running::start(MEASURED_CORE, &command, &log)?;
    poll(name, || process.check(&log).map(|()| TcpStream::connect(address).ok())).await?;
    let mut connection = Connection::open(address).await?;
    ensure!(connection.exchange(&NATIVE.request(KEY)).await? == 200, "{}", fs::read_to_string(&log)?);
    let is_rust = connection.head().contains("x-litellm-gateway: rust");
    ensure!(is_rust == (name == RUST_FRONT), "{name} was served by the other process: {}", connection.head());
    Ok(Target::new(name, vec![address], KEY, process))
}

/// Checks whether a target is LiteLLM, whose requests take so long that it gets fewer of them.
pub(crate) fn is_litellm(target: &Target) -> bool {
    [PYTHON, RUST_FRONT].contains(&target.name)
}
