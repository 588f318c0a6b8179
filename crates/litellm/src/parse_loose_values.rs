//! Reads LiteLLM's loosely typed values.

use quorate_domain::{LogTime, Name, NanoUsd};
use quorate_input::{number, time};
use serde_json::Value;

/// Returns whether a value says no more than leaving it out.
pub(crate) fn is_unset(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(flag) => !flag,
        Value::Number(_) => false,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.values().all(is_unset),
    }
}

pub(crate) fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| if value.is_null() { String::new() } else { value.to_string() }, str::to_owned)
}

pub(crate) fn is_true(value: &Value) -> bool {
    ["true", "t", "yes", "on", "1"].contains(&text(value).to_ascii_lowercase().as_str())
}

/// Returns a list's items. A single value is a list of one.
pub(crate) fn items(value: &Value) -> &[Value] {
    value
        .as_array()
        .map_or_else(|| if is_unset(value) { &[] } else { std::slice::from_ref(value) }, Vec::as_slice)
}

pub(crate) fn texts(value: &Value) -> Vec<String> {
    items(value).iter().map(text).collect()
}

/// Returns a number times `10^shift`, rounded to the nearest whole number: LiteLLM's amounts are floats.
pub(crate) fn scaled(value: &Value, shift: i32) -> Result<u64, String> {
    let digits = number::decimal(&text(value), shift)?;
    let (whole, fraction) = digits.split_once('.').unwrap_or((&digits, ""));
    Ok(whole.parse().unwrap_or(u64::MAX).saturating_add(u64::from(fraction >= "5")))
}

/// Caps the huge amounts that stand for "unlimited" at four billion dollars, which a budget can hold.
pub(crate) fn dollars(value: &Value) -> Result<String, String> {
    scaled(value, 9).map(|nanos| NanoUsd::new(nanos.min(4 * 10_u64.pow(18))).to_string())
}

/// Returns a time, and its text with a zone. LiteLLM's database has UTC without one.
pub(crate) fn instant(value: &Value) -> Result<Option<(LogTime, String)>, String> {
    let read = |text: String| time::absolute(&text, time::End::From).map(|at| (at, text));
    (!is_unset(value)).then(|| read(text(value) + "Z").or_else(|_| read(text(value)))).transpose()
}

/// Turns any text into a name that `is_taken` does not know.
pub(crate) fn free_name(wanted: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let allowed = |it: char| if it.is_ascii_alphanumeric() || "._:/@+".contains(it) { it } else { '-' };
    let base: String = wanted
        .chars()
        .skip_while(|it| !it.is_ascii_alphanumeric())
        .map(allowed)
        .take(Name::LENGTH_MAX - 8)
        .collect();
    let base = if base.is_empty() { "unnamed" } else { &base };
    let mut names = std::iter::once(base.to_owned()).chain((2..).map(|number| format!("{base}-{number}")));
    names.find(|name| !is_taken(name)).unwrap_or_default()
}

/// Shortens a text to what a label or a description can hold.
pub(crate) fn label(value: &Value) -> Option<String> {
    let text = text(value).replace(char::is_control, " ");
    Some(text[..text.floor_char_boundary(256)].to_owned()).filter(|it| !it.is_empty())
}

/// Sets a field, unless there is no value.
pub(crate) fn set(object: &mut Value, field: &str, value: Option<impl Into<Value>>) {
    if let Some(value) = value {
        object[field] = value.into();
    }
}

/// Appends to a list, which is created if it is missing.
pub(crate) fn push(list: &mut Value, item: Value) {
    match list.as_array_mut() {
        Some(items) => items.push(item),
        None => *list = Value::Array(vec![item]),
    }
}
