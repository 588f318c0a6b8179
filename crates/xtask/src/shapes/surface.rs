//! Finds what other programs can reach: the public paths, and the types that their shapes mention.

use super::index::{Definition, Index, Target, crate_of, name_of};
use super::items::describe;
use super::record::{ALIAS, EXHAUSTIVE, EXTENSIBLE, Key, Record, TYPE, UNNAMED, is_internal, our_names};
use super::types::{Scope, external};
use crate::sources::Files;
use anyhow::Result;
use std::collections::{BTreeMap, BTreeSet};
use syn::Item;

/// The public interface of the library crates.
pub(super) struct Surface {
    pub(super) record: Record,
    /// Each public path, and each public method as `crate Type::method`: the lines of an `exports.txt`.
    pub(super) names: BTreeSet<String>,
}

impl Surface {
    pub(super) fn of(files: &Files) -> Result<Self> {
        let index = Index::of(files)?;
        let paths = index.public_paths();
        let names = recorded_names(&index, &paths);
        let shapes_of =
            |name, id: usize| describe(name, &index.definitions[id].item, Scope::new(&index, &names, id));
        let mut shapes = BTreeMap::new();
        for (id, definition) in index.definitions.iter().enumerate() {
            if is_type(&definition.item) || matches!(definition.item, Item::Impl(_)) {
                shapes.extend(shapes_of(&names[id], id));
            }
        }
        for (path, target) in &paths {
            let (member, shape) = match target {
                Target::Module(_) => ("mod", String::new()),
                Target::External(source) => ("use", external(source)),
                Target::Item(id) if is_type(&index.definitions[*id].item) => {
                    (TYPE, format!("{ALIAS}{}", names[*id]))
                }
                // A function has its signature at each of its paths, so that a forwarder can replace one.
                Target::Item(id) => {
                    shapes.extend(shapes_of(path, *id));
                    continue;
                }
            };
            shapes.entry(Key::new(path, member)).or_insert(shape);
        }
        let mut stable: BTreeSet<_> = paths.iter().map(|(path, _)| path.clone()).collect();
        stable.retain(|path| !is_internal(path));
        let names = &stable | &method_names(&shapes, &stable);
        let mut record = reachable(shapes, stable);
        mark_unnamed_as_extensible(&mut record);
        Ok(Self { record, names })
    }
}

fn is_type(item: &Item) -> bool {
    matches!(item, Item::Struct(_) | Item::Enum(_) | Item::Trait(_))
}

/// Chooses one name for each definition: the public path that is most like its own.
fn recorded_names(index: &Index, paths: &[(String, Target)]) -> Vec<String> {
    let mut candidates = vec![Vec::new(); index.definitions.len()];
    for (path, target) in paths {
        if let Target::Item(id) = target {
            candidates[*id].push(path);
        }
    }
    let names = index.definitions.iter().zip(candidates).map(|(Definition { module, name, .. }, paths)| {
        let best = paths.into_iter().min_by_key(|path| {
            (is_internal(path), crate_of(path) != crate_of(module), name_of(path) != name, path.len(), *path)
        });
        best.cloned().unwrap_or_else(|| format!("{UNNAMED}{module}::{name}"))
    });
    names.collect()
}

/// Keeps the shapes of the `reached` items, and of every stable type that a kept shape mentions.
fn reachable(mut shapes: BTreeMap<Key, String>, mut reached: BTreeSet<String>) -> Record {
    let mut record = Record::default();
    loop {
        // An `impl` of a private trait, or a conversion from a private type, is not public.
        let is_reached = |key: &Key| {
            reached.contains(&key.item) && our_names(&key.member).all(|name| reached.contains(name))
        };
        let found: Vec<_> = shapes.extract_if(.., |key, _| is_reached(key)).collect();
        if found.is_empty() {
            return record;
        }
        let mentioned = found.iter().flat_map(|(_, shape)| our_names(shape));
        reached.extend(mentioned.filter(|name| !is_internal(name)).map(str::to_owned));
        record.shapes.extend(found);
    }
}

/// Lets the types grow that neither a path nor an alias names, because literals and patterns need a name.
fn mark_unnamed_as_extensible(record: &mut Record) {
    let aliases = record.shapes.iter().filter(|(key, _)| key.member.starts_with(TYPE));
    let aliased: BTreeSet<_> = aliases.flat_map(|(_, shape)| our_names(shape)).map(str::to_owned).collect();
    for (Key { item, member }, shape) in &mut record.shapes {
        if member == TYPE
            && item.starts_with(UNNAMED)
            && !aliased.contains(item)
            && let Some(kind) = shape.strip_prefix(EXHAUSTIVE)
        {
            *shape = format!("{EXTENSIBLE}{}", kind.trim_start_matches(" tuple").trim_start_matches(" unit"));
        }
    }
}

/// Returns `crate Type::name` for each public method and associated constant, under each name of its type.
fn method_names(shapes: &BTreeMap<Key, String>, public: &BTreeSet<String>) -> BTreeSet<String> {
    let label = |path: &str| format!("{} {}", crate_of(path).trim_start_matches(UNNAMED), name_of(path));
    let exported: BTreeSet<_> = public.iter().map(|path| label(path)).collect();
    let mut names = BTreeSet::new();
    for (Key { item, .. }, shape) in shapes.iter().filter(|(key, _)| key.member == TYPE) {
        // A private type never stands in for an exported one of the same name.
        if !public.contains(item) && exported.contains(&label(item)) {
            continue;
        }
        let is_alias = shape.starts_with(ALIAS) || shape.starts_with(TYPE);
        let owner = our_names(shape).next().filter(|_| is_alias).unwrap_or(item);
        for (key, _) in shapes.range(Key::new(owner, "")..).take_while(|(key, _)| key.item == owner) {
            if let ["fn" | "const", name, ..] = key.member.split(' ').collect::<Vec<_>>()[..] {
                names.insert(format!("{}::{name}", label(item)));
            }
        }
    }
    names
}
