//! `quorate init`, and the same generated configuration for `quorate serve` without a file.

use crate::error::CliError;
use crate::output::tell;
use clap::Args;
use quorate_input::Limit;
use quorate_node::environment;
use std::fs::{DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::Path;

/// The file that `init` writes and `serve` looks for.
pub(crate) const FILE: &str = "quorate.toml";
const DATA_DIR: &str = "quorate-data";
/// The file in the data directory that holds the first virtual key.
pub(crate) const KEY_FILE: &str = "first-key";
/// The vendors that make their own models, whose names therefore need no prefix.
const MAKERS: [&str; 6] = ["openai", "anthropic", "gemini", "mistral", "xai", "deepseek"];
/// Further variables in which other tools expect a vendor's key.
const MORE_VARIABLES: [(&str, &str); 2] = [("gemini", "GOOGLE_API_KEY"), ("cohere", "CO_API_KEY")];

#[derive(Args, Default, PartialEq)]
pub(crate) struct InitOptions {
    /// Listen on this IP address in place of loopback, and let other nodes join.
    ///
    /// With `serve`, this works only without a configuration file.
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
    /// A limit for the first key, such as '$10/month'.
    ///
    /// This option can be repeated. With `serve`, this works only without a configuration file.
    #[arg(long, value_parser = |text: &str| Limit::parse(text).map(|_| text.to_owned()))]
    budget: Vec<String>,
}

impl InitOptions {
    pub(crate) fn init(&self) -> Result<(), CliError> {
        if Path::new(FILE).exists() {
            return Err(CliError::Usage(format!("{FILE} exists: edit it, or move it away first")));
        }
        create(Path::new(FILE), &self.config(false)?)
            .map_err(|cause| CliError::Io { what: format!("write {FILE}"), cause })?;
        tell(&format!("wrote {FILE}\nnext: quorate serve"));
        Ok(())
    }

    /// Returns the configuration, and creates the key that it refers to. A node that joins gets neither
    /// objects nor a key.
    pub(crate) fn config(&self, joins: bool) -> Result<String, CliError> {
        if self.address.map_or(joins, |ip| ip.is_unspecified()) {
            return Err(CliError::Usage(
                "--address takes the IP address at which other nodes reach this one".to_owned(),
            ));
        }
        let [client, admin, peer] = [8080, 8081, 7000]
            .map(|port| SocketAddr::new(self.address.unwrap_or(Ipv4Addr::LOCALHOST.into()), port));
        let mut text = format!(
            "# Quorate's configuration. docs/configuration.md describes every key.\n\n[node]\ndata_dir = \"{DATA_DIR}\"\n\
             client_listen = \"{client}\"  # applications\nadmin_listen = \"{admin}\"   # the console and the CLI; keep it private\n\n\
             [log]\nlevel = \"warn\"\n"
        );
        if self.address.is_some() {
            text += &format!(
                "\n[cluster]\npeer_listen = \"{peer}\"\nfound = {}\nbootstrap_secret_file = \"{DATA_DIR}/bootstrap-secret\"\n",
                !joins
            );
        }
        if joins {
            return Ok(text);
        }
        create_key().map_err(|cause| CliError::Io { what: format!("write {DATA_DIR}/{KEY_FILE}"), cause })?;
        let mut budgets = Vec::new();
        for (text, limit) in self.budget.iter().filter_map(|text| Some((text, Limit::parse(text).ok()?))) {
            if limit.unit.is_none() {
                return Err(CliError::Usage(format!(
                    "--budget {text} has no unit: write '$50/month' in single quotes, or '5M tokens/day'"
                )));
            }
            budgets
                .push((crate::support::convert_and_describe_budget_limit::new_budget(&limit, None)?, limit));
        }
        if !budgets.is_empty() {
            check_unchanged(
                "budget",
                &budgets.iter().map(|(budget, _)| budget.to_string()).collect::<String>(),
            )?;
        }
        budgets.iter().for_each(|(budget, limit)| {
            crate::support::convert_and_describe_budget_limit::echo(budget, limit);
        });
        let budgets = toml::Value::from(self.budget.clone());
        Ok(format!(
            "{text}\n# On a single node, edits of these objects take effect at a restart. In a cluster: quorate apply {FILE}\n{}\n\
             [[keys]]\nlabel = \"first\"\nsecret = \"${{file:{DATA_DIR}/{KEY_FILE}}}\"\nbudgets = {budgets}  # such as [\"$50/month\", \"60 rpm\"]\n",
            providers()?
        ))
    }
}

fn providers() -> Result<String, CliError> {
    let mut found = Vec::new();
    for (vendor, variable) in quorate_litellm::config::key_variables().chain(MORE_VARIABLES) {
        if value_of(variable).is_some() && found.iter().all(|(known, _)| *known != vendor) {
            found.push((vendor, variable));
        }
    }
    if found.is_empty() {
        tell("warning: found no vendor's key, such as OPENAI_API_KEY, ANTHROPIC_API_KEY or GEMINI_API_KEY");
        return Ok(provider("openai", "OPENAI_API_KEY")
            .lines()
            .map(|line| format!("# {line}").trim().to_owned() + "\n")
            .collect());
    }
    found.iter().for_each(|(vendor, variable)| tell(&format!("found {variable}: serving {vendor}")));
    let texts = found.into_iter().map(|(vendor, variable)| (vendor, provider(vendor, variable)));
    texts
        .map(|(vendor, text)| {
            let settings =
                text.lines().filter(|line| line.starts_with("credential") || line.starts_with("base_url"));
            check_unchanged(vendor, &settings.collect::<Vec<_>>().join("\n")).map(|()| text)
        })
        .collect()
}

/// Fails if `settings` differ from those of the first start, and otherwise saves them.
///
/// A restart in a cluster, or after an upgrade, changes no stored object. It would therefore ignore a new limit,
/// and send a new server's key to the old server.
fn check_unchanged(name: &str, settings: &str) -> Result<(), CliError> {
    let path = Path::new(DATA_DIR).join(format!("first-{name}"));
    let has_started = Path::new(DATA_DIR).join("admin-token").exists();
    if has_started && std::fs::read_to_string(&path).is_ok_and(|first| first != settings) {
        return Err(CliError::Usage(format!(
            "{DATA_DIR} has other {name} settings, which are in {}. Use another directory; or start as before, change them with \
             `quorate {} set`, and delete that file",
            path.display(),
            if name == "budget" { name } else { "provider" }
        )));
    }
    std::fs::write(&path, settings)
        .map_err(|cause| CliError::Io { what: format!("write {}", path.display()), cause })
}

fn provider(vendor: &str, variable: &str) -> String {
    let mut text = format!(
        "\n[[providers]]\nname = \"{vendor}\"\nvendor = \"{vendor}\"\ncredential = \"${{env:{variable}}}\"\n"
    );
    // The key belongs to that server, so it must not go to the vendor.
    if let Some(url) =
        ["BASE_URL", "API_BASE"].iter().find_map(|it| value_of(&variable.replace("API_KEY", it)))
    {
        let url = url.trim_end_matches('/');
        let url =
            if vendor == "anthropic" && !url.ends_with("/v1") { format!("{url}/v1") } else { url.to_owned() };
        text += &format!("base_url = {}\n", toml::Value::from(url));
    }
    text += &format!(
        "\n[[routes]]  # {vendor}/MODEL, at the catalogue's price\nname = \"{vendor}/\"\nprefix = true\ntargets = [\"{vendor}/*\"]\n"
    );
    if MAKERS.contains(&vendor) {
        text += &format!(
            "\n[[routes]]  # the same models without the prefix\nname = \"*\"\ntargets = [\"{vendor}/*\"]\n"
        );
    }
    text
}

/// Reads a vendor's variable. A Quorate key is ignored, because a shell that points an SDK at this gateway
/// has one in that variable.
fn value_of(variable: &str) -> Option<String> {
    environment(variable).ok().filter(|value| !value.trim().is_empty() && !value.starts_with("qk_"))
}

fn create_key() -> io::Result<()> {
    let path = Path::new(DATA_DIR).join(KEY_FILE);
    DirBuilder::new().recursive(true).mode(0o700).create(DATA_DIR)?;
    if path.exists() {
        Ok(())
    } else {
        create(&path, quorate_node::mint_key().map_err(io::Error::other)?.expose())
    }
}

fn create(path: &Path, text: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all())
}
