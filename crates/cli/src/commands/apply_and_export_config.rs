//! `quorate apply` and `quorate export`.

use crate::admin_client::Client;
use crate::error::CliError;
use crate::output::{Output, cell, tell};
use crate::read_input_file;
use crate::support::render_config_as_toml;
use crate::support::revocation_output::check_revocation;
use clap::Args;
use quorate_node::ConfigFile;
use quorate_node::internal::is_applied;
use serde_json::Value;
use std::path::PathBuf;

#[derive(Args)]
pub(crate) struct ApplyDocument {
    /// A configuration file in TOML, YAML or JSON.
    ///
    /// It may be UTF-8, or UTF-16 with a byte order mark, and have any line endings.
    file: PathBuf,
    /// Show the changes without making them.
    #[arg(long)]
    dry_run: bool,
    /// Delete the objects that the file does not list.
    ///
    /// This applies only to the tables that the file has, and never to keys.
    #[arg(long)]
    prune: bool,
    /// Also revoke the client keys that the file's `keys` table does not list.
    ///
    /// A revocation is permanent.
    #[arg(long, requires = "prune")]
    revoke_keys: bool,
}

impl ApplyDocument {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let invalid = |error: quorate_node::ConfigError| CliError::Document(error.to_string());
        let file =
            ConfigFile::new(&self.file, Ok(read_input_file::read_document(&self.file)?)).map_err(invalid)?;
        let flags = [
            ("dry_run=true", self.dry_run),
            ("prune=true", self.prune),
            ("revoke_keys=true", self.revoke_keys),
        ];
        let flags: Vec<_> = flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)).collect();
        let done = send(client, &flags.join("&"), &file.objects().map_err(invalid)?).await?;
        let changes = done["changes"].as_array().map_or(&[][..], Vec::as_slice);
        let diff: String = changes.iter().map(describe).collect();
        output.sentence(&format!("{diff}revision  {}", done["revision"]), &done);
        for table in file.tables().keys().filter(|name| !is_applied(name)) {
            tell(&format!("note: [{table}] is not applied: each node reads its settings when it starts"));
        }
        tell(&match (self.dry_run, changes.len()) {
            (true, count) => format!("dry run: nothing was written; changes: {count}"),
            (false, count) => format!("applied all objects in the file; changes: {count}"),
        });
        check_revocation(&done, "keys were revoked or disabled".to_owned())
    }
}

/// Posts a document, and prints its warnings.
pub(crate) async fn send(client: &Client, query: &str, document: &Value) -> Result<Value, CliError> {
    let done = client.post(&format!("/apply?{query}"), document).await.inspect_err(|error| {
        if matches!(error, CliError::TimedOut { .. } | CliError::Refused { status: 500.., .. }) {
            tell("a part may have been written, with no key lacking its limits: run the same command again to complete it");
        }
    })?;
    for warning in done["warnings"].as_array().into_iter().flatten() {
        tell(&format!("warning: {}", cell(warning)));
    }
    Ok(done)
}

fn describe(change: &Value) -> String {
    let (object, before, after) = (cell(&change["object"]), &change["before"], &change["after"]);
    match cell(&change["action"]).as_str() {
        "create" => {
            let detail = ["limit", "label"].iter().find_map(|name| after.get(name));
            format!("+ {object}{}\n", detail.map(|it| format!(": {}", cell(it))).unwrap_or_default())
        }
        "update" => format!("~ {object}\n{}", changed_fields("", before, after)),
        "delete" => format!("- {object}\n"),
        "revoke" => format!("- {object} ({}): revoked permanently\n", cell(&before["label"])),
        other => format!("~ {object}: {other}\n"),
    }
}

fn changed_fields(path: &str, before: &Value, after: &Value) -> String {
    let (Some(old), Some(new)) = (before.as_object(), after.as_object()) else {
        return format!("    {}: {} -> {}\n", path.trim_start_matches('.'), cell(before), cell(after));
    };
    // The top level has only changed fields, among them masked credentials that look equal.
    let names = old.keys().chain(new.keys().filter(|name| !old.contains_key(*name)));
    let names =
        names.filter(|name| *name != "completion" && (path.is_empty() || before[name] != after[name]));
    names.map(|name| changed_fields(&format!("{path}.{name}"), &before[name], &after[name])).collect()
}

pub(crate) async fn export(client: &Client, output: &Output) -> Result<(), CliError> {
    let config = client.get("/export").await?;
    output.sentence(&render_config_as_toml::render(&config), &config);
    tell(
        "secrets are left out: *** keeps a stored credential, and keys go by their ids. For a backup, use `quorate snapshot save`",
    );
    Ok(())
}
