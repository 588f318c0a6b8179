//! `quorate debug bundle`: collects diagnostics from all nodes into one archive without secrets.

mod redact_config;

use crate::admin_client::{Client, Connection, decode};
use crate::error::CliError;
use crate::output::{pretty, tell};
use clap::{Args, Subcommand};
use flate2::Compression;
use flate2::write::GzEncoder;
use futures_util::future::join_all;
use quorate_gateway_admin::internal::Machines;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The paths that are fetched from every node without a key, each with its file name in the archive.
const PROBES: &[(&str, &str)] = &[
    ("/livez?verbose", "livez.txt"),
    ("/startupz?verbose", "startupz.txt"),
    ("/readyz?verbose", "readyz.txt"),
    ("/readyz/admin?verbose", "readyz-admin.txt"),
    ("/clusterz?verbose", "clusterz.txt"),
    ("/metrics", "metrics.txt"),
];
/// The paths that need an admin key. All of them work without a leader.
const OBJECTS: &[(&str, &str)] =
    &[("/cluster", "cluster.json"), ("/machines", "machines.json"), ("/log", "log-level.json")];
/// The timeout of each request that needs an admin key. On a timeout, the file says that the node did not
/// respond.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The prefixes of API keys and join tokens.
const SECRETS: [&str; 3] = ["qk_", "sk-", "qj1."];

#[derive(Subcommand)]
pub(crate) enum Debug {
    /// Write all nodes' status, probes, metrics and versions to one file.
    ///
    /// The bundle has names and addresses, but no secret, prompt, response or budget. The command works
    /// without a leader.
    Bundle(Bundle),
}

#[derive(Args)]
pub(crate) struct Bundle {
    /// The `.tar.gz` file to write.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
    /// Include this configuration file's tables that hold no secret, and its object counts.
    #[arg(long, short)]
    config: Option<PathBuf>,
    /// Include the last lines of this node log.
    #[arg(long, value_name = "FILE")]
    log: Option<PathBuf>,
    /// How many log lines to include.
    #[arg(long, default_value_t = 10_000)]
    log_lines: usize,
}

/// The contents of the archive's files, by name.
type Files = BTreeMap<String, String>;

impl Debug {
    pub(crate) async fn run(self, connection: Connection) -> Result<(), CliError> {
        let Self::Bundle(bundle) = self;
        bundle.write(&Client::new(connection)?).await
    }
}

impl Bundle {
    async fn write(self, client: &Client) -> Result<(), CliError> {
        let nodes = client.all_node_urls().await;
        tell(&self.contents(&nodes));
        let mut files = Files::new();
        for result in join_all(nodes.iter().map(|server| collect_from_node(client, server))).await {
            files.extend(result);
        }
        if let Some(path) = &self.config {
            files.insert(
                "config.toml".to_owned(),
                redact_config::without_secrets(path, &crate::read_input_file::read(path)?),
            );
        }
        if let Some(path) = &self.log {
            files.insert("log.jsonl".to_owned(), redact(&last_lines(&read(path)?, self.log_lines)));
        }
        files.insert("versions.txt".to_owned(), format!("quorate {}\n", env!("CARGO_PKG_VERSION")));
        let what = || format!("write {}", self.out.display());
        pack(&self.out, &files).map_err(|cause| CliError::Io { what: what(), cause })?;
        tell(&format!("{} has {} files; review it before you share it", self.out.display(), files.len()));
        Ok(())
    }

    /// Returns a description of the bundle, which is printed before the bundle is written.
    fn contents(&self, nodes: &[String]) -> String {
        let paths = PROBES.iter().chain(OBJECTS).map(|(path, _)| path.trim_end_matches("?verbose"));
        let mut lines = vec![format!("{} will contain, from {}:", self.out.display(), nodes.join(", "))];
        lines.push(format!("  {}", paths.collect::<Vec<_>>().join(" ")));
        if let Some(path) = &self.config {
            lines.push(format!("  from {}: the tables without secrets, and object counts", path.display()));
        }
        if let Some(path) = &self.log {
            lines.push(format!("  from {}: the last {} lines", path.display(), self.log_lines));
        }
        lines.push("it has no key, credential, token, prompt or response; names, addresses and other log content are not redacted".to_owned());
        lines.join("\n")
    }
}

impl Client {
    /// Returns the URLs of the given servers, and of the other members that one of them lists.
    async fn all_node_urls(&self) -> Vec<String> {
        let mut all = self.servers().to_vec();
        let Ok(machines) = self.get("/machines").await.and_then(|it| decode::<Machines>(&it)) else {
            return all;
        };
        for machine in &machines.members {
            let is_itself = machine.member.node == machines.view.node;
            let address = machine.admin_address.as_deref().unwrap_or_default();
            let url = self.url_of(address);
            if !is_itself && !address.is_empty() && !all.contains(&url) {
                all.push(url);
            }
        }
        all
    }
}

/// Fetches one node's diagnostics. The file of a failed request holds the error.
async fn collect_from_node(client: &Client, server: &str) -> Files {
    let node = client.only(server);
    let folder: String = server.split("://").last().unwrap_or(server).replace([':', '/', '[', ']'], "-");
    let mut files = Files::new();
    let result = join_all(PROBES.iter().map(|(path, _)| node.text(path))).await;
    for ((_, name), result) in PROBES.iter().zip(result) {
        let result = result.unwrap_or_else(|error| format!("{error}\n"));
        files.insert(format!("{folder}/{name}"), redact(&result));
    }
    for (path, name) in OBJECTS {
        let result = match tokio::time::timeout(REQUEST_TIMEOUT, node.get(path)).await {
            Ok(Ok(response)) => pretty(&response),
            Ok(Err(error)) => format!("{error}\n"),
            Err(_) => "no response\n".to_owned(),
        };
        files.insert(format!("{folder}/{name}"), redact(&result));
    }
    files
}

fn read(path: &Path) -> Result<String, CliError> {
    let bytes = std::fs::read(path);
    let what = || format!("read {}", path.display());
    bytes
        .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        .map_err(|cause| CliError::Io { what: what(), cause })
}

fn last_lines(text: &str, count: usize) -> String {
    let lines: Vec<&str> = text.lines().collect();
    let skipped = lines.len().saturating_sub(count);
    lines.into_iter().skip(skipped).flat_map(|line| [line, "\n"]).collect()
}

/// Masks keys and join tokens. Nodes never output them, but another program may have written them to the log.
fn redact(text: &str) -> String {
    let mut redacted = text.to_owned();
    for secret in SECRETS {
        let mut parts = redacted.split(secret);
        let mut kept = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let is_secret_char = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.');
            // A word such as `disk-full` is not a key.
            let ends_word = secret == "sk-" && kept.ends_with(char::is_alphabetic);
            kept.push_str(secret);
            if ends_word {
                kept.push_str(part);
                continue;
            }
            kept.push_str("***");
            kept.push_str(part.trim_start_matches(is_secret_char));
        }
        redacted = kept;
    }
    redacted
}

fn pack(path: &Path, files: &Files) -> io::Result<()> {
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o600);
        header.set_size(content.len() as u64);
        archive.append_data(&mut header, format!("quorate/{name}"), content.as_bytes())?;
    }
    archive.into_inner()?.finish()?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_and_tokens_are_hidden_wherever_they_stand() {
        let text = r#"{"m":"key qk_17.AbC-9_x was refused","t":"qj1.9.f0.1.s.10.0.0.1"} disk-a sk-a qk_"#;
        assert_eq!(redact(text), r#"{"m":"key qk_*** was refused","t":"qj1.***"} disk-a sk-*** qk_***"#);
    }

    #[test]
    fn the_last_lines_are_kept() {
        assert_eq!(last_lines("a\nb\nc\n", 2), "b\nc\n");
        assert_eq!(last_lines("a", 2), "a\n");
    }
}
