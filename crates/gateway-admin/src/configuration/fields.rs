//! Lists, sets and removes the fields of an entry, by JSON pointer. Pure.
//!
//! No schema is needed to know defaults: two entries mean the same if they read as equal objects.

use serde_json::{Map, Value, json};

/// Reads an entry as its object, if it is valid.
pub(super) type Reader<'a, T> = &'a dyn Fn(Value) -> Option<T>;

/// The tables that choose one of several forms, and so cannot be combined field by field.
const CHOICES: [&str; 3] = ["/auth", "/auto_resolve", "/when_client_leaves"];

/// The optional tables that only collect settings, and turn nothing on.
const COLLECTIONS: [&str; 2] = ["/parameters", "/request_rules"];

/// Returns each field with its value. A list, a choice and an empty table count as one field each.
pub(super) fn leaves(entry: &Value) -> Vec<(String, &Value)> {
    let (mut found, mut tables) = (Vec::new(), vec![(String::new(), entry)]);
    while let Some((parent, table)) = tables.pop() {
        for (name, value) in table.as_object().into_iter().flatten() {
            let pointer = child(&parent, name);
            let has_fields = value.as_object().is_some_and(|it| !it.is_empty());
            let list =
                if has_fields && !CHOICES.contains(&pointer.as_str()) { &mut tables } else { &mut found };
            list.push((pointer, value));
        }
    }
    found
}

/// Returns a field's name for people, such as `timeouts.idle_ms`.
pub(super) fn dotted(pointer: &str) -> String {
    segments(pointer).collect::<Vec<_>>().join(".")
}

/// Returns whether an entry sets a field, or clears a table around it.
pub(super) fn covers(entry: &Value, pointer: &str) -> bool {
    let is_cleared = |table: &Value| table.as_object().is_none_or(Map::is_empty);
    entry.pointer(pointer).is_some()
        || tables_around(pointer).filter_map(|it| entry.pointer(it)).any(is_cleared)
}

/// Sets a field, and creates the tables around it.
pub(super) fn set(entry: &mut Value, pointer: &str, value: Value) {
    let field = segments(pointer).fold(entry, |table, name| {
        if !table.is_object() {
            *table = json!({});
        }
        &mut table[name]
    });
    *field = value;
}

pub(super) fn remove(entry: &mut Value, pointer: &str) {
    if let Some((parent, name)) = pointer.rsplit_once('/')
        && let Some(Value::Object(fields)) = entry.pointer_mut(parent)
    {
        fields.remove(&unescaped(name));
    }
}

/// Returns the pointers of the tables that contain a field, outermost first.
pub(super) fn tables_around(pointer: &str) -> impl Iterator<Item = &str> {
    pointer.match_indices('/').skip(1).map(|(end, _)| &pointer[..end])
}

/// Returns whether a table of the entry turns a feature on by its presence, as a route's `cache` does.
pub(super) fn is_switch<T: PartialEq>(entry: &Value, table: &str, read: Reader<'_, T>) -> bool {
    if COLLECTIONS.contains(&table) || !entry.pointer(table).is_some_and(Value::is_object) {
        return false;
    }
    let (mut empty, mut absent) = (entry.clone(), entry.clone());
    set(&mut empty, table, json!({}));
    remove(&mut absent, table);
    read(empty) != read(absent)
}

/// Removes each field without which the entry reads the same, except those that `kept` has too.
pub(super) fn shortest<T: PartialEq>(entry: Value, kept: &Value, read: Reader<'_, T>) -> Value {
    let (meant, mut entry, mut open) = (read(entry.clone()), without_nulls(entry), vec![String::new()]);
    while let Some(parent) = open.pop().filter(|_| meant.is_some()) {
        let value = entry.pointer(&parent).cloned().unwrap_or_default();
        open.extend((0..value.as_array().map_or(0, Vec::len)).map(|index| format!("{parent}/{index}")));
        for pointer in value.as_object().into_iter().flat_map(Map::keys).map(|name| child(&parent, name)) {
            let mut shorter = entry.clone();
            remove(&mut shorter, &pointer);
            if kept.pointer(&pointer).is_none() && read(shorter.clone()) == meant {
                entry = shorter;
            } else {
                open.push(pointer);
            }
        }
    }
    entry
}

pub(super) fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(fields) => fields
            .into_iter()
            .filter(|(_, it)| !it.is_null())
            .map(|(name, it)| (name, without_nulls(it)))
            .collect(),
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value,
    }
}

fn child(parent: &str, name: &str) -> String {
    format!("{parent}/{}", name.replace('~', "~0").replace('/', "~1"))
}

fn segments(pointer: &str) -> impl Iterator<Item = String> {
    pointer.split('/').skip(1).map(unescaped)
}

fn unescaped(segment: &str) -> String {
    segment.replace("~1", "/").replace("~0", "~")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_entry_is_rebuilt_from_its_fields_whatever_their_names() {
        let entry =
            json!({ "prices": { "a/b": 1, "~1": 2 }, "auth": { "aws": { "region": "x" } }, "cache": {} });
        let (fields, mut rebuilt) = (leaves(&entry), Value::Null);
        fields.iter().for_each(|(pointer, value)| set(&mut rebuilt, pointer, Value::clone(value)));
        assert_eq!(rebuilt, entry);
        let names: Vec<_> = fields.iter().map(|(pointer, _)| dotted(pointer)).collect();
        assert_eq!(names, ["auth", "cache", "prices.a/b", "prices.~1"]);
    }
}
