//! Lenient accessors and predicates for request bodies. A missing value reads as empty.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

/// Returns the items of an array.
pub(crate) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Returns the text of a string.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns a field of Google's APIs by its `camelCase` name. They accept it in `snake_case`, too.
pub(crate) fn field<'a>(object: &'a Value, name: &str) -> &'a Value {
    object.get(name).unwrap_or_else(|| &object[snake_case(name)])
}

/// Converts a `camelCase` name.
pub(super) fn snake_case(name: &str) -> String {
    let convert =
        |letter: char| [letter.is_ascii_uppercase().then_some('_'), Some(letter.to_ascii_lowercase())];
    name.chars().flat_map(convert).flatten().collect()
}

/// Returns whether `word` is one of the space-separated `words`.
pub(crate) fn among(word: &str, words: &str) -> bool {
    words.split_whitespace().any(|listed| listed == word)
}

/// Returns the keys of an object.
pub(super) fn keys(object: &Value) -> impl Iterator<Item = &str> {
    object.as_object().into_iter().flat_map(|fields| fields.keys().map(String::as_str))
}

/// Returns a key of `object` that is not among `known`.
pub(super) fn unknown_key<'a>(object: &'a Value, known: &str) -> Option<&'a str> {
    keys(object).find(|key| !among(key, known))
}

/// Returns the first of `names` that `object` has with a value other than null.
pub(super) fn first_set<'a>(object: &Value, names: &'a str) -> Option<&'a str> {
    names.split_whitespace().find(|name| !object[*name].is_null())
}

/// Returns the number in `value` if it lies outside the range.
pub(super) fn outside(value: &Value, min: f64, max: f64) -> Option<f64> {
    value.as_f64().filter(|number| !(min..=max).contains(number))
}

/// Returns the first item that occurs twice.
pub(super) fn duplicate<'a>(items: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let mut seen = std::collections::HashSet::new();
    items.into_iter().find(|item| !seen.insert(*item))
}

/// Returns whether `name` has 1 to `max_length` ASCII letters, digits or characters of `symbols`.
pub(super) fn is_name(name: &str, symbols: &str, max_length: usize) -> bool {
    (1..=max_length).contains(&name.len())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || symbols.contains(letter))
}

/// Returns whether `data` is padded base64 in the standard alphabet.
pub(super) fn is_base64(data: &str) -> bool {
    !data.is_empty() && STANDARD.decode(data).is_ok()
}

/// Returns the media type and the payload of a base64 data URL.
pub(super) fn data_url(url: &str) -> Option<(&str, &str)> {
    let (media_type, data) = url.strip_prefix("data:")?.split_once(";base64,")?;
    Some((media_type.split(';').next()?, data))
}

/// Returns a JSON schema and all its subschemas.
pub(super) fn schemas(root: &Value) -> Vec<&Value> {
    let (mut found, mut open) = (Vec::new(), vec![root]);
    while let Some(schema) = open.pop() {
        let Some(keywords) = schema.as_object() else { continue };
        found.push(schema);
        for (keyword, value) in keywords {
            if among(keyword, "properties $defs defs definitions") {
                open.extend(value.as_object().into_iter().flat_map(|named| named.values()));
            } else if among(keyword, "items additionalProperties anyOf any_of oneOf allOf prefixItems") {
                open.push(value);
                open.extend(list(value));
            }
        }
    }
    found
}

/// Returns whether a schema has this type, alone or in a list.
pub(super) fn has_type(schema: &Value, name: &str) -> bool {
    schema["type"] == name || list(&schema["type"]).iter().any(|listed| listed == name)
}
