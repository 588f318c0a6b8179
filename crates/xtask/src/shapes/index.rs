//! The items of all library crates, and the paths that lead to them.

use super::macros;
use crate::sources::{Files, is_cfg_test, parse_module};
use anyhow::{Context, Result, ensure};
use quote::ToTokens;
use std::collections::BTreeMap;
use syn::{Attribute, Ident, Item, UseTree, Visibility};

/// The library crates without their tests, and with their own macros expanded.
#[derive(Default)]
pub(super) struct Index {
    pub(super) definitions: Vec<Definition>,
    /// The names in each module, by the module's path.
    modules: BTreeMap<String, Vec<Binding>>,
    /// The macro calls that are not expanded yet, each with its module.
    calls: Vec<(String, syn::Macro)>,
}

/// An item and its place.
pub(super) struct Definition {
    pub(super) module: String,
    /// The item's name, which is empty for an `impl` block.
    pub(super) name: String,
    pub(super) item: Item,
}

/// The meaning of a path.
#[derive(Clone, PartialEq)]
pub(super) enum Target {
    Module(String),
    /// A position in [`Index::definitions`].
    Item(usize),
    /// A path into a dependency or the prelude.
    External(String),
}

/// A name in a module. A glob import has the name `*`.
struct Binding {
    name: String,
    is_public: bool,
    source: Source,
}

enum Source {
    Defined(Target),
    Imported(Vec<String>),
}

impl Index {
    /// Parses each crate that has a file `crates/NAME/src/lib.rs`.
    pub(super) fn of(files: &Files) -> Result<Self> {
        let mut index = Self::default();
        let crates = files.keys().filter_map(|path| path.strip_circumfix("crates/", "/src/lib.rs"));
        for name in crates.filter(|name| !name.contains('/')) {
            let root = format!("quorate_{}", name.replace('-', "_"));
            index.add(&root, parse(&root, files)?.items, files)?;
        }
        while let Some((module, call)) = index.calls.pop() {
            let name = call.path.segments.last().context("a macro has no name")?.ident.to_string();
            let Some((home, rules)) = index.find_macro(&module, &name) else { continue };
            let context = || format!("cannot expand {name}! in {module}");
            let tokens = macros::expand(&rules.tokens, crate_of(home), &call.tokens).with_context(context)?;
            index.add(&module, syn::parse2::<syn::File>(tokens).with_context(context)?.items, files)?;
        }
        Ok(index)
    }

    /// Returns every path that another crate can write.
    pub(super) fn public_paths(&self) -> Vec<(String, Target)> {
        let roots = self.modules.keys().filter(|path| !path.contains("::"));
        let mut pending: Vec<_> = roots.map(|root| (root.clone(), vec![root.clone()])).collect();
        let mut paths = Vec::new();
        while let Some((prefix, route)) = pending.pop() {
            for (name, target) in self.exports(&route[0], &[]) {
                let path = format!("{prefix}::{name}");
                if let Target::Module(module) = &target
                    && !route.contains(module)
                {
                    pending.push((path.clone(), [module].into_iter().chain(&route).cloned().collect()));
                }
                paths.push((path, target));
            }
        }
        paths
    }

    /// Resolves a path as written in `module`. A module and a function can share a path.
    pub(super) fn resolve(&self, module: &str, path: &[String]) -> Vec<Target> {
        self.follow(module, path, &[])
    }

    /// Resolves a path without the imports that are being followed, because imports can loop.
    fn follow(&self, module: &str, path: &[String], followed: &[&Binding]) -> Vec<Target> {
        let Some((name, prefix)) = path.split_last() else { return vec![Target::Module(module.to_owned())] };
        let step = |parent| match (parent, name.as_str()) {
            (parent, "self") => vec![parent],
            (_, "crate") => vec![Target::Module(crate_of(module).to_owned())],
            (Target::Module(inner), "super") => {
                Vec::from_iter(inner.rsplit_once("::").map(|(outer, _)| Target::Module(outer.to_owned())))
            }
            (Target::Module(parent), _) => self.lookup(&parent, name, followed),
            // After `use anyhow::anyhow`, a longer path still starts at the crate and not at the macro.
            (Target::External(parent), _) if parent == format!("{0}::{0}", path[0]) => Vec::new(),
            (Target::External(parent), _) => vec![Target::External(format!("{parent}::{name}"))],
            (Target::Item(_), _) => Vec::new(),
        };
        let targets: Vec<_> = self.follow(module, prefix, followed).into_iter().flat_map(step).collect();
        if !targets.is_empty() {
            targets
        } else if self.modules.contains_key(name) {
            vec![Target::Module(name.clone())]
        } else {
            vec![Target::External(path.join("::"))]
        }
    }

    fn lookup(&self, module: &str, name: &str, followed: &[&Binding]) -> Vec<Target> {
        let named = |name| {
            let bindings = self.modules[module].iter().filter(move |binding| binding.name == name);
            bindings.filter(|binding| !followed.iter().any(|other| std::ptr::eq(*other, *binding)))
        };
        let mut found: Vec<_> =
            named(name).flat_map(|binding| self.targets(module, binding, followed)).collect();
        for glob in named("*") {
            if found.is_empty()
                && let [Target::Module(source), ..] = &self.targets(module, glob, followed)[..]
            {
                found = self.lookup(source, name, &[followed, &[glob]].concat());
            }
        }
        found
    }

    fn targets(&self, module: &str, binding: &Binding, followed: &[&Binding]) -> Vec<Target> {
        match &binding.source {
            Source::Defined(target) => vec![target.clone()],
            Source::Imported(path) => self.follow(module, path, &[followed, &[binding]].concat()),
        }
    }

    /// Returns the public names of a module. `importers` are the modules whose globs led here.
    fn exports(&self, module: &str, importers: &[&str]) -> Vec<(&str, Target)> {
        let bindings = &self.modules[module];
        let mut exports = Vec::new();
        for binding in bindings.iter().filter(|binding| binding.is_public && !importers.contains(&module)) {
            for target in self.targets(module, binding, &[]) {
                match &target {
                    Target::Module(source) if binding.name == "*" => {
                        let all = self.exports(source, &[importers, &[module]].concat()).into_iter();
                        exports.extend(all.filter(|(name, _)| bindings.iter().all(|own| own.name != *name)));
                    }
                    // The re-export of a function leaves a private module of the same name private.
                    Target::Module(source) if self.is_private_module(source) => {}
                    _ => exports.push((binding.name.as_str(), target)),
                }
            }
        }
        exports
    }

    fn is_private_module(&self, path: &str) -> bool {
        let mut siblings = path.rsplit_once("::").into_iter().flat_map(|(parent, _)| &self.modules[parent]);
        siblings.any(|binding| {
            !binding.is_public
                && matches!(&binding.source, Source::Defined(Target::Module(own)) if own == path)
        })
    }

    /// Returns the module and rules of the nearest macro of this name, or `None` if a dependency defines it.
    fn find_macro(&self, module: &str, name: &str) -> Option<(&str, &syn::Macro)> {
        let candidates = self.definitions.iter().filter_map(|definition| match &definition.item {
            Item::Macro(item) if definition.name == name => Some((definition.module.as_str(), &item.mac)),
            _ => None,
        });
        candidates.max_by_key(|(home, _)| {
            home.split("::").zip(module.split("::")).take_while(|(a, b)| a == b).count()
        })
    }

    fn add(&mut self, module: &str, items: Vec<Item>, files: &Files) -> Result<()> {
        self.modules.entry(module.to_owned()).or_default();
        for item in items {
            let Some((attributes, is_public, name)) = header(&item) else { continue };
            if attributes.iter().any(is_cfg_test) {
                continue;
            }
            let name = name.map(Ident::to_string).unwrap_or_default();
            match item {
                Item::Use(item) => self.import(module, is_public, &[], &item.tree),
                Item::Macro(item) if name.is_empty() => self.calls.push((module.to_owned(), item.mac)),
                Item::Mod(item) => {
                    let path = format!("{module}::{name}");
                    self.add_module(&path, item, files)?;
                    self.bind(
                        module,
                        Binding { name, is_public, source: Source::Defined(Target::Module(path)) },
                    );
                }
                item => {
                    let home =
                        if is_public && matches!(item, Item::Macro(_)) { crate_of(module) } else { module };
                    let source = Source::Defined(Target::Item(self.definitions.len()));
                    self.bind(home, Binding { name: name.clone(), is_public, source });
                    self.definitions.push(Definition { module: module.to_owned(), name, item });
                }
            }
        }
        Ok(())
    }

    fn add_module(&mut self, path: &str, module: syn::ItemMod, files: &Files) -> Result<()> {
        let (inner, items) = match module.content {
            Some((_, items)) => (Vec::new(), items),
            None => parse(path, files).map(|file| (file.attrs, file.items))?,
        };
        if module.ident == "internal" && is_public(&module.vis) {
            let text: String =
                module.attrs.iter().chain(&inner).map(|line| line.to_token_stream().to_string()).collect();
            ensure!(
                text.contains("[doc (hidden)]") && text.to_lowercase().contains("unstable"),
                "{path} must be #[doc(hidden)] and documented as unstable (docs/STYLE.md#new-items)"
            );
        }
        self.add(path, items, files)
    }

    fn import(&mut self, module: &str, is_public: bool, prefix: &[String], tree: &UseTree) {
        let extended = |name: &Ident| [prefix, &[name.to_string()]].concat();
        let (name, path) = match tree {
            UseTree::Path(step) => return self.import(module, is_public, &extended(&step.ident), &step.tree),
            UseTree::Group(group) => {
                return group.items.iter().for_each(|tree| self.import(module, is_public, prefix, tree));
            }
            UseTree::Name(leaf) if leaf.ident == "self" => {
                (prefix.last().cloned().unwrap_or_default(), prefix.to_vec())
            }
            UseTree::Name(leaf) => (leaf.ident.to_string(), extended(&leaf.ident)),
            UseTree::Rename(leaf) => (leaf.rename.to_string(), extended(&leaf.ident)),
            UseTree::Glob(_) => ("*".to_owned(), prefix.to_vec()),
        };
        self.bind(module, Binding { name, is_public, source: Source::Imported(path) });
    }

    fn bind(&mut self, module: &str, binding: Binding) {
        self.modules.entry(module.to_owned()).or_default().push(binding);
    }
}

/// Returns the first segment of a path.
pub(super) fn crate_of(path: &str) -> &str {
    path.split_once("::").map_or(path, |(first, _)| first)
}

/// Returns the last segment of a path.
pub(super) fn name_of(path: &str) -> &str {
    path.rsplit_once("::").map_or(path, |(_, last)| last)
}

pub(super) fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

pub(super) fn has_attribute(attributes: &[Attribute], name: &str) -> bool {
    attributes.iter().any(|attribute| attribute.path().is_ident(name))
}

fn parse(module: &str, files: &Files) -> Result<syn::File> {
    let (root, stem) = module.split_once("::").unwrap_or((module, "lib"));
    let folder = format!("crates/{}/src", root.trim_start_matches("quorate_").replace('_', "-"));
    Ok(parse_module(&folder, &stem.replace("::", "/"), files)?.1)
}

/// Returns an item's attributes, whether it is public, and its name.
fn header(item: &Item) -> Option<(&[Attribute], bool, Option<&Ident>)> {
    Some(match item {
        Item::Const(syn::ItemConst { attrs, vis, ident, .. })
        | Item::Enum(syn::ItemEnum { attrs, vis, ident, .. })
        | Item::Fn(syn::ItemFn { attrs, vis, sig: syn::Signature { ident, .. }, .. })
        | Item::Mod(syn::ItemMod { attrs, vis, ident, .. })
        | Item::Static(syn::ItemStatic { attrs, vis, ident, .. })
        | Item::Struct(syn::ItemStruct { attrs, vis, ident, .. })
        | Item::Trait(syn::ItemTrait { attrs, vis, ident, .. })
        | Item::Type(syn::ItemType { attrs, vis, ident, .. }) => (attrs, is_public(vis), Some(ident)),
        Item::Impl(item) => (&item.attrs, false, None),
        Item::Macro(item) => (&item.attrs, has_attribute(&item.attrs, "macro_export"), item.ident.as_ref()),
        Item::Use(item) => (&item.attrs, is_public(&item.vis), None),
        _ => return None,
    })
}
