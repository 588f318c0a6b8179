//! Has Cargo download the published crate, through whatever registry or mirror the machine is set up for.

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Of the published crate with this crate's version. The patch keeps it out of `Cargo.lock`.
const CHECKSUM: &str = "4f45e86edad8e88efe97dbf384b4e48e1ff0f111eabf154c7b09d7a1e5fb573c";
const NAME: &str = env!("CARGO_PKG_NAME");

/// Returns the folder of the published crate. Nothing else that Cargo resolves here is compiled.
pub(crate) fn fetch(scratch: &Path) -> Result<PathBuf> {
    let (manifest, lock) = (scratch.join("Cargo.toml"), scratch.join("Cargo.lock"));
    let version = env!("CARGO_PKG_VERSION");
    let package = "[workspace]\n[package]\nname = 'sources'\nedition = '2024'\n[lib]\npath = 'none.rs'";
    fs::write(
        &manifest,
        format!(
            "{package}\n[dependencies]\n{NAME} = {{ version = '={version}', default-features = false }}\n"
        ),
    )?;
    // With our own versions, nearly all of its dependencies are downloaded already.
    fs::copy("../../Cargo.lock", &lock)?;
    let metadata = |more: &[&str]| {
        let mut command = Command::new(env!("CARGO"));
        command
            .args(["metadata", "--format-version=1", "--filter-platform=host-tuple"])
            .args(more)
            .arg("--manifest-path")
            .arg(&manifest)
            .output()
    };
    let output =
        Some(metadata(&["--offline"])?).filter(|it| it.status.success()).map_or_else(|| metadata(&[]), Ok)?;
    ensure!(
        output.status.success(),
        "cannot download {NAME} {version}; without a network, unpack it and set ROCKSDB_SOURCE_DIR\n{}",
        String::from_utf8_lossy(&output.stderr)
    );
    ensure!(fs::read_to_string(lock)?.contains(CHECKSUM), "{NAME} {version} has an unexpected checksum");
    let metadata: Value = serde_json::from_slice(&output.stdout)?;
    let found = metadata["packages"].as_array().into_iter().flatten().find(|package| package["name"] == NAME);
    found
        .and_then(|it| Path::new(it["manifest_path"].as_str()?).parent())
        .map(Path::to_owned)
        .context("Cargo did not list the crate")
}
