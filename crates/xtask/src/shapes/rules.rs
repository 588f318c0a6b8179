//! Decides which differences from a release break a program, and which new types could never grow.

use super::record::{EXHAUSTIVE, EXTENSIBLE, Key, PROVIDED, REQUIRED, Record, TYPE, is_internal, our_names};
use std::collections::BTreeSet;

const RELEASED_ITEMS: &str = "docs/STYLE.md#released-items";
const NEW_ITEMS: &str = "docs/STYLE.md#new-items";

/// The one trait that a program cannot call, and that can break it by being added.
const DROP: &str = "impl Drop";

/// Lines of the `exports.txt` of `1dc1ea0a` that never compiled: only the function `merge` was public.
const NEVER_EXPORTED: &[&str] = &["quorate_prices::merge::Merged", "quorate_prices::merge::merge"];

/// Returns the breaks since each release, and the new types that are exhaustive.
pub(super) fn findings(releases: &[Record], current: &Record) -> BTreeSet<String> {
    let releases: Vec<_> = releases.iter().map(|release| release.with_names_of(current)).collect();
    let mut found: BTreeSet<_> = releases.iter().flat_map(|release| breaks(release, current)).collect();
    for (key @ Key { item, member }, shape) in &current.shapes {
        let is_new = || releases.iter().all(|release| !release.shapes.contains_key(key));
        if member == TYPE && shape.starts_with(EXHAUSTIVE) && is_new() {
            found.insert(format!("{item}: a new public type must be #[non_exhaustive] ({NEW_ITEMS})"));
        }
    }
    found
}

/// Returns the changes that can stop a program from compiling. Both records must use the same names.
pub(super) fn breaks(released: &Record, current: &Record) -> BTreeSet<String> {
    let changed = released.shapes.iter().filter_map(|(key, old)| match current.shapes.get(key) {
        _ if key.member.starts_with(DROP) || our_names(old).any(is_internal) => None,
        Some(new) if is_compatible(old, new) => None,
        Some(new) if old.starts_with(EXHAUSTIVE) && new.starts_with(EXTENSIBLE) => {
            Some((key, "changed: it has a private field or #[non_exhaustive]".to_owned()))
        }
        Some(new) => Some((key, format!("changed from `{old}` to `{new}`"))),
        // The removal of a type or variant is reported once, without its members.
        None if parent(key).is_some_and(|parent| !current.shapes.contains_key(&parent)) => None,
        None => Some((key, "was removed".to_owned())),
    });
    let new = current.shapes.iter().filter(|(key, _)| !released.shapes.contains_key(key));
    let added = new.filter_map(|(key, shape)| {
        let is_exhaustive = released.shapes.get(&parent(key)?)?.starts_with(EXHAUSTIVE);
        if key.member.starts_with("field ") || key.member.starts_with("variant ") {
            is_exhaustive.then(|| (key, "was added".to_owned()))
        } else if key.member.starts_with(DROP) {
            let is_field = |it: &Key| it.item == key.item && it.member.starts_with("field ");
            released.shapes.keys().any(is_field).then(|| (key, "stops moves out of its fields".to_owned()))
        } else {
            shape.starts_with(REQUIRED).then(|| (key, "was added without a default".to_owned()))
        }
    });
    changed
        .chain(added)
        .map(|(Key { item, member }, change)| format!("{item}: {member} {change} ({RELEASED_ITEMS})"))
        .collect()
}

/// Returns a finding for each line of an `exports.txt` that is not among the current names.
pub(super) fn lost_names(exports: &str, names: &BTreeSet<String>) -> Vec<String> {
    let lost = exports.lines().filter(|name| !names.contains(*name) && !NEVER_EXPORTED.contains(name));
    lost.map(|name| format!("{name} is no longer exported ({RELEASED_ITEMS})")).collect()
}

/// Returns whether a shape is the same, has become `const`, or has gained a default.
fn is_compatible(old: &str, new: &str) -> bool {
    old == new
        || new.strip_prefix("const ") == Some(old)
        || old.strip_prefix(REQUIRED).is_some_and(|shape| new.strip_prefix(PROVIDED) == Some(shape))
}

/// Returns the variant or type that a member belongs to, or `None` for an item's own shape.
fn parent(key: &Key) -> Option<Key> {
    let (kind, name) = key.member.split_once(' ')?;
    Some(match name.split_once('.') {
        Some((variant, _)) if kind == "field" => Key::new(&key.item, &format!("variant {variant}")),
        _ => Key::new(&key.item, TYPE),
    })
}
