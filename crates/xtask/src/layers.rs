//! Checks the direction of dependencies: between crates, and between the modules inside a crate.

mod crates;
mod modules;

use crate::sources::{Files, read_rust_files};
use crate::workspace::Metadata;
use anyhow::{Result, bail};

/// Runs both checks, prints every finding, and fails if there is one.
pub(crate) fn check() -> Result<()> {
    let metadata = Metadata::load()?;
    let root = &metadata.workspace_root;
    let mut findings = crates::findings(&metadata);
    for package in metadata.members() {
        let folder = format!("{}/src", package.folder()?.strip_prefix(root)?.display());
        let order = modules::ORDERS.iter().find(|(name, _)| package.name == format!("quorate-{name}"));
        let mut files = Files::new();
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
