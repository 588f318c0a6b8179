//! Checks the direction of dependencies: between crates, and between the modules inside a crate.

mod crates;
mod modules;

use crate::workspace::Metadata;
use anyhow::{Context, Result, bail};
use std::fs;
use std::path::Path;

/// Runs both checks, prints every finding, and fails if there is one.
pub(crate) fn check() -> Result<()> {
    let metadata = Metadata::load()?;
    let root = &metadata.workspace_root;
    let mut findings = crates::findings(&metadata);
    for package in metadata.members() {
        let folder = format!("{}/src", package.folder()?.strip_prefix(root)?.display());
        let order = modules::ORDERS.iter().find(|(name, _)| package.name == format!("quorate-{name}"));
        let mut files = modules::Files::new();
        read_rust_files(root, &root.join(&folder), &mut files)?;
        findings.extend(modules::findings(&folder, &files, order.map(|(_, order)| *order))?);
    }
    if findings.is_empty() {
        println!("layers: checked the dependencies and modules of {} crates", metadata.members().count());
        return Ok(());
    }
    for finding in &findings {
        eprintln!("layers: {finding}");
    }
    bail!("{} findings; the rules and tables are in crates/xtask/src/layers/", findings.len())
}

/// Adds the Rust files below `folder` to `files`, with paths relative to `root`.
fn read_rust_files(root: &Path, folder: &Path, files: &mut modules::Files) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))? {
        let path = entry?.path();
        if path.is_dir() {
            read_rust_files(root, &path, files)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text =
                fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
            files.insert(path.strip_prefix(root)?.to_string_lossy().into_owned(), text);
        }
    }
    Ok(())
}
