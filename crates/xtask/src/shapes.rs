//! Checks that the public Rust items of each release keep their names and shapes.
//!
//! A shape is what another program can depend on: fields, variants, signatures and implemented traits.
//! A release's record is written once, and never edited:
//!
//! ```sh
//! sources=$(mktemp -d) && git archive cff7d396 crates | tar -x -C "$sources"
//! cargo xtask shapes --record "$sources" > tests/released/cff7d396/shapes.txt
//! ```
//!
//! The check reads syntax and compiles nothing. `docs/STYLE.md` lists what it therefore cannot see.
#![expect(clippy::wildcard_enum_match_arm, reason = "few of the variants of `syn` matter to a shape")]

mod index;
mod items;
mod macros;
mod record;
mod rules;
mod surface;
#[cfg(test)]
mod tests;
mod types;

use crate::sources::{Files, read_rust_files};
use crate::workspace::Metadata;
use anyhow::{Context, Result, bail, ensure};
use record::Record;
use std::fs;
use std::path::Path;
use surface::Surface;

/// Runs the check, or prints what `--record` or `--since` asks for.
pub(crate) fn run(arguments: &[String]) -> Result<()> {
    let root = Metadata::load()?.workspace_root;
    match arguments {
        [] => check(&root)?,
        [flag, folder] if flag == "--record" => print!("{}", read_surface(folder.as_ref())?.record),
        [flag, folder] if flag == "--since" => {
            let (released, current) = (read_surface(folder.as_ref())?.record, read_surface(&root)?.record);
            for finding in rules::breaks(&released.with_names_of(&current), &current) {
                println!("{finding}");
            }
        }
        _ => bail!("usage: cargo xtask shapes [--record FOLDER | --since FOLDER]"),
    }
    Ok(())
}

fn check(root: &Path) -> Result<()> {
    let current = read_surface(root)?;
    let records = read_releases(root, "shapes.txt", Record::parse)?;
    let mut findings = rules::findings(&records, &current.record);
    // Releases before 0.3.0 recorded only names.
    findings.extend(
        read_releases(root, "exports.txt", |text| Ok(rules::lost_names(text, &current.names)))?.concat(),
    );
    for finding in &findings {
        eprintln!("shapes: {finding}");
    }
    ensure!(findings.is_empty(), "{} findings", findings.len());
    println!("shapes: checked {} public items and members", current.record.shapes.len());
    Ok(())
}

fn read_surface(root: &Path) -> Result<Surface> {
    let mut files = Files::new();
    read_rust_files(root, &root.join("crates"), &mut files)?;
    Surface::of(&files)
}

/// Parses the file `name` of each release that has one. Fails if one is empty, or if there is none.
fn read_releases<T>(root: &Path, name: &str, parse: impl Fn(&str) -> Result<T>) -> Result<Vec<T>> {
    let mut parsed = Vec::new();
    for release in fs::read_dir(root.join("tests/released")).context("cannot list tests/released")? {
        let path = release?.path().join(name);
        if path.exists() {
            let context = || format!("cannot read {}", path.display());
            let text = fs::read_to_string(&path).with_context(context)?;
            ensure!(!text.is_empty(), "{} is empty", path.display());
            parsed.push(parse(&text).with_context(context)?);
        }
    }
    ensure!(!parsed.is_empty(), "no release in tests/released has the file {name}");
    Ok(parsed)
}
