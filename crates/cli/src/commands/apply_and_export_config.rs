//! `quorate apply` and `quorate export`.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Output, cell, tell};
use crate::read_input_file;
use crate::support::change_diff::describe;
use crate::support::render_config_as_toml;
use crate::support::revocation_output::check_revocation;
use clap::Args;
use quorate_gateway_admin::internal::{Applied, Drift, DriftKind, source_of};
use quorate_node::ConfigFile;
use quorate_node::internal::is_applied;
use serde_json::Value;
use std::path::PathBuf;

#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct ApplyDocument {
    /// A configuration file in TOML, YAML or JSON.
    ///
    /// It may be UTF-8, or UTF-16 with a byte order mark, and have any line endings.
    file: PathBuf,
    /// Show the changes and the drift, and write nothing.
    #[arg(long)]
    dry_run: bool,
    /// Make a dry run, and exit with 15 if the file would change anything.
    #[arg(long)]
    check: bool,
    /// Also reset the fields that the file has never set.
    #[arg(long)]
    replace: bool,
    /// The name under which the cluster remembers the fields that the file sets.
    ///
    /// The default is the file's name, without its directory.
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    source: Option<String>,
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
        let is_dry_run = self.dry_run || self.check;
        let flags = [
            ("dry_run=true", is_dry_run),
            ("prune=true", self.prune),
            ("revoke_keys=true", self.revoke_keys),
            ("replace=true", self.replace),
        ];
        let flags: Vec<_> = flags.into_iter().filter_map(|(flag, is_set)| is_set.then_some(flag)).collect();
        let client = client.with_source(&self.source.unwrap_or_else(|| source_of(&self.file)));
        let done = send(&client, &flags.join("&"), &file.objects().map_err(invalid)?).await.map_err(
            |mut error| {
                if let CliError::Refused { message, .. } = &mut error {
                    *message = file.locate(message);
                }
                error
            },
        )?;
        let Applied { revision, changes, drift, .. } = decode(&done)?;
        // After a real apply, warnings name the other kinds.
        let drift =
            drift.iter().filter(|it| is_dry_run || matches!(it.kind, DriftKind::Kept | DriftKind::Dropped));
        let (diff, drift): (String, String) =
            (changes.iter().map(describe).collect(), drift.map(describe_drift).collect());
        output.sentence(&format!("{diff}{drift}revision  {revision}"), &done);
        for table in file.tables().keys().filter(|name| !is_applied(name)) {
            tell(&format!("note: [{table}] is not applied: each node reads its settings when it starts"));
        }
        tell(&match (is_dry_run, changes.len()) {
            (true, count) => format!("dry run: nothing was written; changes: {count}"),
            (false, count) => format!("applied all objects in the file; changes: {count}"),
        });
        if self.check && !changes.is_empty() {
            return Err(CliError::Drift);
        }
        check_revocation(&done, "keys were revoked, disabled or rotated".to_owned())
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

fn describe_drift(Drift { kind, object, fields }: &Drift) -> String {
    let fields = fields.join(", ");
    match kind {
        DriftKind::Overwritten => format!("overwritten  {object}: {fields} (changed elsewhere)\n"),
        DriftKind::Deleted => format!("deleted      {object} (elsewhere; the file creates it again)\n"),
        DriftKind::Kept => format!("kept         {object}: {fields} (not set by the file)\n"),
        DriftKind::Dropped => format!("dropped      {object} (no longer in the file; it stays)\n"),
    }
}

pub(crate) async fn export(client: &Client, output: &Output) -> Result<(), CliError> {
    let config = client.get("/export").await?;
    output.sentence(&render_config_as_toml::render(&config), &config);
    tell(
        "secrets are left out: *** keeps a stored credential, and keys go by their ids. For a backup, use `quorate snapshot save`",
    );
    Ok(())
}
