//! Redacts a node's configuration file. Tables that might hold a secret are replaced by a count.

use crate::support::render_config_as_toml::to_toml;
use quorate_input::{Document, Format};
use std::path::Path;

/// The tables that hold no secret.
const PUBLIC_TABLES: [&str; 8] = ["node", "cluster", "log", "limits", "disk", "records", "tls", "mcp"];

/// Returns the tables that hold no secret, followed by the number of entries in each other table.
pub(super) fn without_secrets(path: &Path, text: &str) -> String {
    let parsed = Document::parse(text, Format::of(path, text)).ok().and_then(|it| to_toml(&it.to_value()));
    let Some(toml::Value::Table(file)) = parsed else { return "# the file cannot be parsed\n".to_owned() };
    let open: toml::Table =
        file.iter().filter(|(name, _)| PUBLIC_TABLES.contains(&name.as_str())).map(clone_entry).collect();
    let mut shown = toml::to_string(&open).unwrap_or_default();
    for (name, value) in file.iter().filter(|(name, _)| !PUBLIC_TABLES.contains(&name.as_str())) {
        let count = value.as_array().map_or(1, Vec::len);
        shown.push_str(&format!("# {name}: {count}\n"));
    }
    shown
}

fn clone_entry((name, value): (&String, &toml::Value)) -> (String, toml::Value) {
    (name.clone(), value.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_counted_and_settings_shown() {
        let text =
            "[node]\ndata_dir = \"d\"\n[[keys]]\nname = \"a\"\nsecret = \"qk_1\"\n[[keys]]\nname = \"b\"\n";
        assert_eq!(without_secrets(Path::new("a"), text), "[node]\ndata_dir = \"d\"\n# keys: 2\n");
        assert_eq!(without_secrets(Path::new("a"), "secret ="), "# the file cannot be parsed\n");
    }
}
