//! Writes a configuration as TOML that is easy to read: one block for each object, with its name first.

use quorate_node::OBJECT_TABLES;
use serde_json::Value;

const FIRST: [&str; 5] = ["name", "label", "subject", "vendor", "provider"];

pub(crate) fn render(config: &Value) -> String {
    let mut tables: Vec<_> = config.as_object().into_iter().flatten().collect();
    // A plain key must come before every header.
    tables.sort_by_key(|(name, it)| {
        (
            it.as_array().map_or(it.is_object(), |items| !items.is_empty()),
            OBJECT_TABLES.iter().position(|table| table == name),
        )
    });
    let blocks = tables.into_iter().map(|(name, value)| match value.as_array() {
        Some(items) if items.is_empty() => format!("{name} = []\n"),
        Some(items) => items.iter().map(|item| block(&format!("[[{name}]]"), item)).collect(),
        None if value.is_object() => block(&format!("[{name}]"), value),
        None => line((name, value)).unwrap_or_default(),
    });
    blocks.collect::<String>().trim().to_owned()
}

fn block(header: &str, object: &Value) -> String {
    let mut fields: Vec<_> = object.as_object().into_iter().flatten().collect();
    fields.sort_by_key(|(name, _)| FIRST.iter().position(|first| first == name).unwrap_or(FIRST.len()));
    let lines: String = fields.into_iter().filter_map(line).collect();
    format!("\n{header}\n{lines}")
}

fn line((name, value): (&String, &Value)) -> Option<String> {
    Some(format!("{name} = {}\n", to_toml(value)?))
}

/// Converts JSON to TOML, without nulls. A number that TOML cannot hold becomes a string, which is parsed to
/// the same value.
pub(crate) fn to_toml(value: &Value) -> Option<toml::Value> {
    Some(match value {
        Value::Null => return None,
        Value::Array(items) => toml::Value::Array(items.iter().filter_map(to_toml).collect()),
        Value::Object(fields) => toml::Value::Table(
            fields.iter().filter_map(|(name, it)| Some((name.clone(), to_toml(it)?))).collect(),
        ),
        Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            toml::Value::try_from(value).unwrap_or_else(|_| value.to_string().into())
        }
    })
}
