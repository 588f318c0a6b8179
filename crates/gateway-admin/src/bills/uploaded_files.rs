//! Reads the files of a bill that a browser sends. The CLI reads them itself, and sends only their sums.

use crate::error::AdminError;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_bills::internal::unpack;
use quorate_bills::{BillLine, FileOptions, FileReader};
use schemars::JsonSchema;
use serde::Deserialize;
use std::io::ErrorKind;
use tokio::sync::Semaphore;

/// The most text of one check, after decompression.
const BYTES_MAX: u64 = 64 << 20;
/// A node reads one check's files at a time, which bounds the memory that they take from requests.
static TURN: Semaphore = Semaphore::const_new(1);

/// A file of a bill.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BillFile {
    /// Its name, for messages.
    #[serde(default)]
    name: String,
    /// Its bytes in Base64. They may be gzipped.
    content: String,
}

/// Returns the lines of all files.
pub(super) async fn read(files: Vec<BillFile>, options: FileOptions) -> Result<Vec<BillLine>, AdminError> {
    let turn = TURN.acquire().await.map_err(|error| AdminError::Failed(error.to_string()))?;
    let lines = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        add_up(files, options)
    });
    lines.await.map_err(|error| AdminError::Failed(error.to_string()))?
}

fn add_up(files: Vec<BillFile>, options: FileOptions) -> Result<Vec<BillLine>, AdminError> {
    let (mut reader, mut bytes_left) = (FileReader::new(options), BYTES_MAX);
    for BillFile { name, content } in files {
        let invalid = |reason: String| AdminError::Body(format!("files: {name}: {reason}"));
        let text = text(&content, bytes_left).map_err(invalid)?;
        bytes_left = bytes_left.saturating_sub(text.len() as u64);
        reader.add(&text).map_err(|error| invalid(error.to_string()))?;
    }
    Ok(reader.finish())
}

fn text(content: &str, bytes_max: u64) -> Result<String, String> {
    let bytes = STANDARD.decode(content).map_err(|_| "its content is not Base64")?;
    unpack(&mut bytes.as_slice(), bytes_max).and_then(quorate_input::text::decode).map_err(|error| {
        if error.kind() == ErrorKind::FileTooLarge {
            format!("the files have more than {} MiB of text: use `quorate bill check`", BYTES_MAX >> 20)
        } else {
            error.to_string()
        }
    })
}
