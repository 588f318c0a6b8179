//! `quorate prices`.

use crate::admin_client::{Client, decode};
use crate::error::CliError;
use crate::output::{Column, Output, tell};
use clap::Subcommand;
use quorate_gateway_admin::internal::PriceUpdate;
use serde_json::json;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The largest price file. As a JSON string it still fits into a request to the admin API.
const FILE_BYTES_MAX: u64 = 16 << 20;

const DIFFERENCES: &[Column] = &[
    ("MODEL", "/model"),
    ("UPSTREAM", "/upstream_model"),
    ("FIELD", "/field"),
    ("OLD", "/old"),
    ("NEW", "/new"),
];

/// The commands for the model catalogue.
#[derive(Subcommand)]
pub(crate) enum PricesVerb {
    /// Update all models to the newest prices and limits.
    ///
    /// The command makes one change and shows the differences. Values that you wrote yourself stay as they
    /// are.
    Update {
        /// A price file in the format of Quorate (JSON or TOML), genai-prices or LiteLLM.
        ///
        /// The default is the catalogue in the node's binary.
        #[arg(long)]
        file: Option<PathBuf>,
        /// Show the differences and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
}

impl PricesVerb {
    pub(crate) async fn run(self, client: &Client, output: &Output) -> Result<(), CliError> {
        let Self::Update { file, dry_run } = self;
        let file = file.as_deref().map(read).transpose()?;
        let done = client.post("/prices/update", &json!({ "file": file, "dry_run": dry_run })).await?;
        output.json_only(&done);
        output.rows(&done["differences"], DIFFERENCES);
        let update: PriceUpdate = decode(&done)?;
        for entry in &update.incomplete {
            tell(&format!("warning: {entry} cannot be served: its entry has no `context_tokens`"));
        }
        for entry in &update.unpriced {
            tell(&format!(
                "warning: the file's entry for {entry} is ignored: a price is missing, null or zero"
            ));
        }
        let models = match update.models {
            0 => None,
            1 => Some("1 model".to_owned()),
            count => Some(format!("{count} models")),
        };
        tell(&match models {
            None => "no price or limit of a model in use differs; nothing was changed".to_owned(),
            Some(models) if dry_run => format!("{models} would change; nothing was changed"),
            Some(models) => format!("{models} changed in revision {}", update.revision.unwrap_or_default()),
        });
        Ok(())
    }
}

/// Reads a text in UTF-8, or in UTF-16 with a byte order mark, as PowerShell saves downloads.
fn read(path: &Path) -> Result<String, CliError> {
    let shown = path.display();
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|cause| CliError::Io { what: format!("read {shown}"), cause })?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(CliError::Usage(format!("{shown} is larger than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16(&rest.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>()).ok()
    };
    let text = match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8(bytes).ok(),
    };
    text.ok_or_else(|| CliError::Usage(format!("{shown} is not UTF-8 text; save it as UTF-8")))
}
