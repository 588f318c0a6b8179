//! Tracks which name describes the next value of a JSON text. A detector may need it, as for a phone number.

use std::collections::VecDeque;

/// A longer string is not taken for a name.
const NAME_BYTES_MAX: usize = 64;
/// Only this many of the innermost lists and objects are remembered.
const CONTAINERS_MAX: usize = 16;
/// These fields have the name of their object, as in `"phone": {"number": 1}`.
const GENERIC_FIELDS: [&str; 3] = ["number", "value", "ParameterValue"];
/// The values of these fields add to that name, as in `{"type": "mobile", "number": 1}`.
const TYPE_FIELDS: [&str; 5] = ["key", "kind", "label", "system", "type"];
/// The values of these fields end the name of a value, as in `{"name": "DB_PASSWORD", "type": "text", "value": 1}`.
const NAME_FIELDS: [&str; 5] = ["key", "name", "OptionName", "ParameterKey", "ParameterName"];

/// The names near the current position. An empty name is none.
#[derive(Default)]
pub(super) struct ValueNames {
    /// The last string, unless it is too long.
    last: Option<String>,
    current: String,
    containers: VecDeque<Container>,
}

struct Container {
    name: String,
    /// The value of its last field of [`NAME_FIELDS`], after a space.
    setting: String,
    is_list: bool,
}

impl ValueNames {
    /// Returns the name of the value that starts here. The items of a list have the list's name.
    pub(super) fn current(&self) -> Option<&str> {
        Some(self.current.as_str()).filter(|name| !name.is_empty())
    }

    /// Returns the names for JSON inside the string that starts here.
    pub(super) fn nested(&self) -> Self {
        Self { current: self.current.clone(), ..Self::default() }
    }

    /// Reads the next part of a string.
    pub(super) fn read_text(&mut self, text: &str) {
        let last = self.last.take().filter(|last| last.len() + text.len() <= NAME_BYTES_MAX);
        self.last = last.map(|last| last + text);
    }

    /// Reads a delimiter between strings, or an opening quote.
    pub(super) fn read_delimiter(&mut self, delimiter: &str) {
        let is_among = |fields: &[&str], name: &str| fields.iter().any(|it| it.eq_ignore_ascii_case(name));
        match (delimiter, self.containers.back_mut()) {
            ("\"", _) => self.last = Some(String::new()),
            (":", Some(object)) if self.last.as_ref().is_some_and(|it| is_among(&GENERIC_FIELDS, it)) => {
                self.current.clone_from(&object.name);
                // The name beside a number is its owner's.
                if self.last.as_ref().is_some_and(|it| !it.eq_ignore_ascii_case("number")) {
                    self.current.push_str(&object.setting);
                }
            }
            (":", _) => self.current = self.last.take().unwrap_or_default(),
            (",", Some(list)) if list.is_list => self.current.clone_from(&list.name),
            (",", Some(object)) => {
                if is_among(&TYPE_FIELDS, &self.current) && object.name.len() < NAME_BYTES_MAX {
                    object.name.extend([" ", self.last.as_deref().unwrap_or_default()]);
                }
                if is_among(&NAME_FIELDS, &self.current) {
                    object.setting.clear();
                    object.setting.extend([" ", self.last.as_deref().unwrap_or_default()]);
                }
                self.current.clear();
            }
            ("[" | "{", _) => self.open(delimiter == "["),
            ("]" | "}" | ",", _) => {
                self.containers.pop_back();
                self.current.clear();
            }
            _ => {}
        }
    }

    fn open(&mut self, is_list: bool) {
        if self.containers.len() == CONTAINERS_MAX {
            self.containers.pop_front();
        }
        let name = if is_list { self.current.clone() } else { std::mem::take(&mut self.current) };
        self.containers.push_back(Container { name, setting: String::new(), is_list });
    }
}
