//! The shapes of one version, and their form in `shapes.txt`.
//!
//! Each item's path is on a line of its own, followed by one indented `member :: shape` line per member.

use anyhow::{Result, ensure};
use std::collections::BTreeMap;
use std::fmt;

/// The member that holds the shape of a struct, an enum, a trait or an alias itself.
pub(super) const TYPE: &str = "type";
/// The start of the shape of a type's other paths. The type's recorded name follows.
pub(super) const ALIAS: &str = "alias of ";
/// The start of the shape of a type or variant whose fields or variants a program can list in full.
pub(super) const EXHAUSTIVE: &str = "exhaustive";
/// The start of the shape of a type or variant that can gain fields or variants.
pub(super) const EXTENSIBLE: &str = "non-exhaustive";
/// The start of the shape of a trait's member without a default.
pub(super) const REQUIRED: &str = "required";
/// The start of the shape of a trait's member with a default.
pub(super) const PROVIDED: &str = "provided";
/// The mark before the private path of a type that has no public one.
pub(super) const UNNAMED: char = '~';

/// The shape of each public item and member.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Record {
    pub(super) shapes: BTreeMap<Key, String>,
}

/// A member of an item, such as `field name`, `variant Put`, `field Put.0`, `fn new` or `impl Clone`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub(super) item: String,
    pub(super) member: String,
}

impl Key {
    pub(super) fn new(item: &str, member: &str) -> Self {
        Self { item: item.to_owned(), member: member.to_owned() }
    }
}

impl Record {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let mut record = Self::default();
        let mut item = "";
        for (line, number) in text.lines().zip(1..) {
            if let Some(line) = line.strip_prefix("  ") {
                let (member, shape) = line.split_once(" :: ").unwrap_or((line, ""));
                record.shapes.insert(Key::new(item, member), shape.to_owned());
            } else {
                item = line;
            }
            ensure!(our_names(item).eq([item]), "line {number} is neither an item nor its member");
        }
        Ok(record)
    }

    /// Returns this record with each type under the name that `current` has for it.
    ///
    /// A type with a public path is found by that path. Any other type is found by its place in a field or a
    /// signature, which may belong to another such type.
    pub(super) fn with_names_of(&self, current: &Self) -> Self {
        let mut names = BTreeMap::new();
        for (key, _) in self.shapes.iter().filter(|(_, shape)| !shape.starts_with(ALIAS)) {
            if let Some(name) = current.shapes.get(key).and_then(|shape| shape.strip_prefix(ALIAS)) {
                names.insert(key.item.as_str(), name);
            }
        }
        let is_gone =
            |name: &str| name.starts_with(UNNAMED) && !current.shapes.contains_key(&Key::new(name, TYPE));
        while let Some((old, new)) =
            self.shapes.iter().filter(|(_, shape)| shape.contains(UNNAMED)).find_map(|(key, shape)| {
                let mut pairs =
                    our_names(shape).zip(our_names(current.shapes.get(&rename_key(key, &names))?));
                pairs.find(|(old, _)| is_gone(old) && !names.contains_key(old))
            })
        {
            names.insert(old, new);
        }
        let renamed = self.shapes.iter().map(|(key, shape)| (rename_key(key, &names), rename(shape, &names)));
        // A former alias can be the recorded name now.
        Self { shapes: renamed.filter(|(key, shape)| shape.strip_prefix(ALIAS) != Some(&key.item)).collect() }
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut previous = None;
        for (Key { item, member }, shape) in &self.shapes {
            if previous.replace(item) != Some(item) {
                writeln!(f, "{item}")?;
            }
            writeln!(f, "  {member}{}{shape}", if shape.is_empty() { "" } else { " :: " })?;
        }
        Ok(())
    }
}

/// Returns the names of the workspace's types and traits in a shape or a member.
pub(super) fn our_names(text: &str) -> impl Iterator<Item = &str> {
    words(text).map(|(word, _)| word).filter(|word| word.trim_start_matches(UNNAMED).starts_with("quorate_"))
}

/// Returns whether a path leads into a crate's `internal` module, for which nothing is promised.
pub(super) fn is_internal(path: &str) -> bool {
    !path.starts_with(UNNAMED) && path.split("::").any(|segment| segment == "internal")
}

fn rename_key(key: &Key, names: &BTreeMap<&str, &str>) -> Key {
    Key { item: rename(&key.item, names), member: rename(&key.member, names) }
}

fn rename(text: &str, names: &BTreeMap<&str, &str>) -> String {
    words(text).flat_map(|(word, rest)| [names.get(word).copied().unwrap_or(word), rest]).collect()
}

/// Splits text into paths, each with the punctuation after it.
fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let is_mark = |c: char| !c.is_alphanumeric() && c != '_' && c != UNNAMED;
    let pieces = text.split_inclusive(move |c| is_mark(c) && c != ':');
    pieces.map(move |piece| piece.split_at(piece.trim_end_matches(is_mark).len()))
}
