//! Tests of the shape check on small made-up crates.

mod changes;
mod names;

use super::{Result, Surface};

/// Reads `files` after replacing text in them. Each edit must apply.
fn edited(files: &[(&str, &str)], edits: &[(&str, &str)]) -> Result<Surface> {
    let mut files: super::Files =
        files.iter().map(|(path, text)| (format!("crates/{path}"), (*text).to_owned())).collect();
    for (old, new) in edits {
        assert!(files.values().any(|text| text.contains(old)), "no file contains {old}");
        files.values_mut().for_each(|text| *text = text.replace(old, new));
    }
    Surface::of(&files)
}
