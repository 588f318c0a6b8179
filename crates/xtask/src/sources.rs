//! Reads and parses the source files of a crate.

use anyhow::{Context, Result};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use syn::Ident;

/// The text of each source file, by path.
pub(crate) type Files = BTreeMap<String, String>;

/// Adds the Rust files below `folder` to `files`, with paths relative to `root`.
pub(crate) fn read_rust_files(root: &Path, folder: &Path, files: &mut Files) -> Result<()> {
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

/// Returns the path and the syntax of `{stem}.rs` or `{stem}/mod.rs` in `folder`.
pub(crate) fn parse_module<'a>(
    folder: &str,
    stem: &str,
    files: &'a Files,
) -> Result<(&'a String, syn::File)> {
    let (file, text) = files
        .get_key_value(&format!("{folder}/{stem}.rs"))
        .or_else(|| files.get_key_value(&format!("{folder}/{stem}/mod.rs")))
        .with_context(|| format!("{folder}/{stem}.rs is missing"))?;
    let syntax = syn::parse_file(text).with_context(|| format!("cannot parse {file}"))?;
    Ok((file, syntax))
}

/// Returns whether the attribute is `#[cfg(test)]`.
pub(crate) fn is_cfg_test(attribute: &syn::Attribute) -> bool {
    attribute.path().is_ident("cfg") && attribute.parse_args::<Ident>().is_ok_and(|name| name == "test")
}
