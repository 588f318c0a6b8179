//! Turns a webhook's changes to tools, calls and messages into changes of texts, which any API's body can take.

use serde_json::Value;
use std::collections::{HashMap, HashSet};

/// The fields whose strings are texts. The others are names, ids and types.
const TEXT_FIELDS: [&str; 9] =
    ["const", "content", "default", "description", "enum", "example", "examples", "text", "title"];

/// The new texts so far. A method returns `None` for a change that no replacement of texts can make.
pub(super) struct Rewrites<'a> {
    texts: HashSet<&'a str>,
    changes: HashMap<String, String>,
}

/// What the strings of a value are.
#[derive(Clone, Copy, PartialEq)]
enum Place {
    Structure,
    Text,
    /// A tool's own JSON, in which every value is a text.
    Data,
}

impl<'a> Rewrites<'a> {
    pub(super) fn of(texts: &'a [String]) -> Self {
        Self { texts: texts.iter().map(String::as_str).collect(), changes: HashMap::new() }
    }

    /// Notes a text's replacement. A text can have only one.
    pub(super) fn replace(&mut self, old: &str, new: &str) -> Option<()> {
        let is_possible = old == new
            || (self.texts.contains(old)
                && self.changes.entry(old.to_owned()).or_insert_with(|| new.to_owned()) == new);
        is_possible.then_some(())
    }

    /// Compares the value at `pointer` in each item that was sent with that in the returned item.
    pub(super) fn compare_lists(&mut self, sent: &[Value], returned: &[Value], pointer: &str) -> Option<()> {
        (sent.len() == returned.len()).then_some(())?;
        let mut pairs = sent.iter().zip(returned);
        pairs.try_for_each(|(old, new)| {
            self.compare(old.pointer(pointer)?, new.pointer(pointer)?, Place::Structure)
        })
    }

    /// Returns the texts with their replacements.
    pub(super) fn apply(&self, texts: &[String]) -> Vec<String> {
        texts.iter().map(|text| self.changes.get(text).unwrap_or(text).clone()).collect()
    }

    fn compare(&mut self, old: &Value, new: &Value, place: Place) -> Option<()> {
        match (old, new) {
            _ if old == new => Some(()),
            (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
                old.iter().zip(new).try_for_each(|(old, new)| self.compare(old, new, place))
            }
            // A missing field equals `null`, which many serialisers add.
            (Value::Object(sent), Value::Object(returned)) => {
                let mut names = sent.keys().chain(returned.keys().filter(|name| !sent.contains_key(*name)));
                names.try_for_each(|name| self.compare(&old[name], &new[name], place.of_field(name)))
            }
            _ if place == Place::Structure => None,
            (Value::String(old), Value::String(new)) if self.texts.contains(old.as_str()) => {
                self.replace(old, new)
            }
            // Arguments are sent as one string, and screened value by value.
            (Value::String(old), Value::String(new)) => {
                self.compare(&old.parse().ok()?, &new.parse().ok()?, Place::Data)
            }
            (Value::Number(old), Value::String(new)) if place == Place::Data => {
                self.replace(&old.to_string(), new)
            }
            _ => None,
        }
    }
}

impl Place {
    fn of_field(self, name: &str) -> Self {
        if self == Self::Data {
            self
        } else if name == "arguments" || TEXT_FIELDS.contains(&name) {
            Self::Text
        } else {
            Self::Structure
        }
    }
}
