//! Resolves each path to the module that defines its item, following imports, renames and globs.

use super::parse::{Kind, Modules};
use std::fmt;

/// A reference from one file to an item of another.
#[derive(Debug)]
pub(super) struct Edge<'a> {
    /// The module of the referring file.
    pub(super) from: &'a [String],
    /// The module of the defining file.
    pub(super) to: &'a [String],
    /// The referring file.
    pub(super) file: &'a str,
    line: usize,
    /// The item's path at its definition.
    item: String,
}

impl fmt::Display for Edge<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: uses {}", self.file, self.line, self.item)
    }
}

/// Returns the references between different files, in the order of their modules.
pub(super) fn edges(modules: &Modules) -> Vec<Edge<'_>> {
    let mut resolver = Resolver { modules, in_progress: Vec::new() };
    let mut edges = Vec::new();
    for (path, module) in modules {
        let from = module.file_module.as_slice();
        for reference in &module.references {
            for target in resolver.resolve(path, &reference.path) {
                let to = modules[target.module].file_module.as_slice();
                let exports_child = reference.kind == Kind::ReExport && to.starts_with(from);
                // `use super::*` alone uses nothing of the parent: the names that it provides count instead.
                let is_only_scope =
                    target.item.is_none() && (reference.kind == Kind::Code || from.starts_with(to));
                if from != to && !exports_child && !is_only_scope {
                    let item: Vec<&str> =
                        target.module.iter().map(String::as_str).chain(target.item).collect();
                    edges.push(Edge {
                        from,
                        to,
                        file: &module.file,
                        line: reference.line,
                        item: item.join("::"),
                    });
                }
            }
        }
    }
    edges
}

/// An item of this crate, or a module if `item` is `None`.
#[derive(Clone, Copy)]
struct Target<'a> {
    module: &'a [String],
    item: Option<&'a str>,
}

struct Resolver<'a> {
    modules: &'a Modules,
    /// The lookups on the stack. An import can refer to itself (`use parse::parse`), and globs can loop.
    in_progress: Vec<(&'a [String], &'a str)>,
}

impl<'a> Resolver<'a> {
    /// Resolves `path` as written in `scope`. Returns no target for a path into another crate.
    fn resolve(&mut self, scope: &'a [String], path: &'a [String]) -> Vec<Target<'a>> {
        let mut targets = vec![Target { module: scope, item: None }];
        for (index, segment) in path.iter().enumerate() {
            // After an item, the remaining segments name its variants or associated items.
            let Some(Target { module, .. }) = targets.iter().copied().find(|target| target.item.is_none())
            else {
                break;
            };
            targets = match segment.as_str() {
                "crate" => vec![Target { module: &[], item: None }],
                "super" => vec![Target { module: &module[..module.len().saturating_sub(1)], item: None }],
                "self" => vec![Target { module, item: None }],
                name if index == 0 => self.lookup(module, name).unwrap_or_default(),
                // A macro must have defined the name, since the path compiles.
                name => {
                    self.lookup(module, name).unwrap_or_else(|| vec![Target { module, item: Some(name) }])
                }
            };
        }
        targets
    }

    /// Looks `name` up in all namespaces of `scope`. Returns `None` if the module has no such name.
    fn lookup(&mut self, scope: &'a [String], name: &'a str) -> Option<Vec<Target<'a>>> {
        let module = &self.modules[scope];
        let child = self.modules.get_key_value(&[scope, &[name.to_owned()]].concat());
        let child = child.map(|(path, _)| Target { module: path, item: None });
        let item = module.items.contains(name).then_some(Target { module: scope, item: Some(name) });
        let mut targets: Vec<Target<'a>> = child.into_iter().chain(item).collect();
        if self.in_progress.contains(&(scope, name)) {
            return (!targets.is_empty()).then_some(targets);
        }
        self.in_progress.push((scope, name));
        let imports = module.imports.get(name);
        for path in imports.into_iter().flatten() {
            targets.extend(self.resolve(scope, path));
        }
        let is_explicit = imports.is_some() || !targets.is_empty();
        let found = if is_explicit { Some(targets) } else { self.lookup_in_globs(scope, name) };
        self.in_progress.pop();
        found
    }

    fn lookup_in_globs(&mut self, scope: &'a [String], name: &'a str) -> Option<Vec<Target<'a>>> {
        self.modules[scope].globs.iter().find_map(|glob| {
            let source = self.resolve(scope, glob).into_iter().find(|target| target.item.is_none())?;
            self.lookup(source.module, name)
        })
    }
}
