//! Parses a crate into its modules: the names that each one defines, imports and refers to.

use crate::sources::{Files, is_cfg_test, parse_module};
use anyhow::Result;
use proc_macro2::{Delimiter, Spacing, TokenStream, TokenTree};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use syn::visit::{self, Visit};
use syn::{Ident, UseTree, Visibility};

/// The modules of a crate, by path from the crate root.
pub(super) type Modules = BTreeMap<Vec<String>, Module>;

/// One module, without its test code.
#[derive(Debug, Default)]
pub(super) struct Module {
    pub(super) file: String,
    /// The path of the module that the file declares. For an inline module, this is an ancestor.
    pub(super) file_module: Vec<String>,
    /// The names of the items defined here, other than modules.
    pub(super) items: BTreeSet<String>,
    /// The imported paths, by the name that they get. Names repeat, because Rust has several namespaces.
    pub(super) imports: BTreeMap<String, Vec<Vec<String>>>,
    /// The paths before `::*`.
    pub(super) globs: Vec<Vec<String>>,
    pub(super) references: Vec<Reference>,
}

/// A path as it is written in the source.
#[derive(Debug)]
pub(super) struct Reference {
    pub(super) path: Vec<String>,
    pub(super) line: usize,
    pub(super) kind: Kind,
}

/// The place where a path is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A type, expression or pattern. The path cannot end in a module.
    Code,
    /// A private `use`.
    Import,
    /// A `use` with any visibility.
    ReExport,
}

/// Parses `lib.rs` in `folder`, or else `main.rs`, and every file that its `mod` lines reach.
pub(super) fn modules(folder: &str, files: &Files) -> Result<Modules> {
    let mut modules = Modules::new();
    let root = if files.contains_key(&format!("{folder}/lib.rs")) { "lib" } else { "main" };
    let mut pending = vec![Vec::new()];
    while let Some(path) = pending.pop() {
        let stem = if path.is_empty() { root.to_owned() } else { path.join("/") };
        let (file, syntax) = parse_module(folder, &stem, files)?;
        let module = Module { file: file.clone(), file_module: path.clone(), ..Module::default() };
        let mut collector = Collector { path, module, ..Collector::default() };
        collector.visit_file(&syntax);
        pending.append(&mut collector.declared);
        modules.append(&mut collector.inline);
        modules.insert(collector.path, collector.module);
    }
    Ok(modules)
}

/// A visitor that fills in the modules of one file.
#[derive(Default)]
struct Collector {
    /// The path of `module`.
    path: Vec<String>,
    /// The module being visited.
    module: Module,
    /// The finished inline modules.
    inline: Modules,
    /// The modules declared with `mod name;`.
    declared: Vec<Vec<String>>,
    /// Whether the visited node is under `#[cfg(test)]`.
    is_test: bool,
    /// The names bound inside the visited function, or `None` outside functions.
    locals: Option<Locals>,
}

/// The names that a function binds, which shadow those of its module.
#[derive(Clone, Default)]
struct Locals {
    variables: BTreeSet<String>,
    imports: BTreeMap<String, Vec<String>>,
}

impl Collector {
    fn define(&mut self, name: &Ident) {
        if !self.is_test && self.locals.is_none() {
            self.module.items.insert(name.to_string());
        }
    }

    fn refer(&mut self, mut path: Vec<String>, line: usize, kind: Kind) {
        let Some(first) = path.first().filter(|_| !self.is_test) else { return };
        if let Some(locals) = &self.locals {
            // A lone `self` is the receiver of a method.
            if path.len() == 1 && (first == "self" || locals.variables.contains(first)) {
                return;
            }
            if let Some(imported) = locals.imports.get(first) {
                path = [imported, &path[1..]].concat();
            }
        }
        self.module.references.push(Reference { path, line, kind });
    }

    fn use_tree(&mut self, prefix: &[String], tree: &UseTree, kind: Kind) {
        match tree {
            UseTree::Path(step) => {
                self.use_tree(&[prefix, &[step.ident.to_string()]].concat(), &step.tree, kind);
            }
            UseTree::Group(group) => group.items.iter().for_each(|tree| self.use_tree(prefix, tree, kind)),
            UseTree::Name(leaf) => self.import(prefix, &leaf.ident, None, kind),
            UseTree::Rename(leaf) => self.import(prefix, &leaf.ident, Some(&leaf.rename), kind),
            UseTree::Glob(glob) => {
                self.refer(prefix.to_vec(), glob.star_token.spans[0].start().line, kind);
                self.module.globs.push(prefix.to_vec());
            }
        }
    }

    fn import(&mut self, prefix: &[String], leaf: &Ident, rename: Option<&Ident>, kind: Kind) {
        let mut path = prefix.to_vec();
        if leaf != "self" {
            path.push(leaf.to_string());
        }
        self.refer(path.clone(), leaf.span().start().line, kind);
        let Some(name) = rename.map(Ident::to_string).or_else(|| path.last().cloned()) else { return };
        if let Some(locals) = &mut self.locals {
            locals.imports.insert(name, path);
        } else {
            self.module.imports.entry(name).or_default().push(path);
        }
    }

    /// Finds the paths in the arguments of a macro or an attribute, which `syn` leaves unparsed.
    fn scan(&mut self, tokens: TokenStream, is_attribute: bool) {
        let tokens: Vec<TokenTree> = tokens.into_iter().collect();
        let mut rest = tokens.as_slice();
        while let [token, tail @ ..] = rest {
            rest = tail;
            let line = token.span().start().line;
            match token {
                TokenTree::Group(group) => self.scan(group.stream(), is_attribute),
                TokenTree::Ident(first) => {
                    let mut path = vec![first.to_string()];
                    while let Some((segment, tail)) = next_segment(rest) {
                        path.push(segment.to_string());
                        rest = tail;
                    }
                    // A lone lower-case word is a field, a key or a variable, unless it is called.
                    let is_item = path[0].starts_with(char::is_uppercase) || starts_with_arguments(rest);
                    if path.len() > 1 || (is_item && !is_attribute) {
                        self.refer(path, line, Kind::Code);
                    }
                }
                // Skip the name of a field or method. The dots of `..` come in a pair.
                TokenTree::Punct(punct) if punct.as_char() == '.' => match tail {
                    [TokenTree::Ident(_), tail @ ..] => rest = tail,
                    [TokenTree::Punct(next), tail @ ..] if next.as_char() == '.' => rest = tail,
                    _ => {}
                },
                // Serde takes paths as strings: `#[serde(with = "crate::codec")]`.
                TokenTree::Literal(literal) if is_attribute && literal.to_string().contains("::") => {
                    let path = literal.to_string().trim_matches('"').split("::").map(str::to_owned).collect();
                    self.refer(path, line, Kind::Import);
                }
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
        }
    }
}

/// Splits a leading `::name` off `tokens`.
fn next_segment(tokens: &[TokenTree]) -> Option<(&Ident, &[TokenTree])> {
    let [TokenTree::Punct(first), TokenTree::Punct(second), TokenTree::Ident(name), rest @ ..] = tokens
    else {
        return None;
    };
    let is_separator = first.as_char() == ':' && first.spacing() == Spacing::Joint && second.as_char() == ':';
    is_separator.then_some((name, rest))
}

fn starts_with_arguments(tokens: &[TokenTree]) -> bool {
    matches!(tokens.first(), Some(TokenTree::Group(group)) if group.delimiter() == Delimiter::Parenthesis)
}

/// Implements visitor methods for nodes that may carry `#[cfg(test)]`, which applies until the node ends.
macro_rules! limit_cfg_test {
    ($($method:ident: $node:ident),*) => {$(
        fn $method(&mut self, node: &syn::$node) {
            let outer = self.is_test;
            visit::$method(self, node);
            self.is_test = outer;
        }
    )*};
}

/// Implements visitor methods for functions, each of which has its own [`Locals`].
macro_rules! with_locals {
    ($($method:ident: $node:ident),*) => {$(
        fn $method(&mut self, node: &syn::$node) {
            let outer = self.locals.clone();
            self.locals.get_or_insert_default();
            visit::$method(self, node);
            self.locals = outer;
        }
    )*};
}

/// Implements visitor methods for items that define a name.
macro_rules! define_name {
    ($($method:ident: $node:ident),*) => {$(
        fn $method(&mut self, node: &syn::$node) {
            visit::$method(self, node);
            self.define(&node.ident);
        }
    )*};
}

impl Visit<'_> for Collector {
    limit_cfg_test! {
        visit_impl_item: ImplItem, visit_trait_item: TraitItem, visit_field: Field, visit_variant: Variant,
        visit_stmt: Stmt, visit_arm: Arm, visit_field_value: FieldValue, visit_fn_arg: FnArg
    }
    with_locals! { visit_item_fn: ItemFn, visit_impl_item_fn: ImplItemFn, visit_trait_item_fn: TraitItemFn }
    define_name! {
        visit_item_const: ItemConst, visit_item_enum: ItemEnum, visit_item_static: ItemStatic,
        visit_item_struct: ItemStruct, visit_item_trait: ItemTrait, visit_item_type: ItemType
    }

    fn visit_item(&mut self, node: &syn::Item) {
        let outer = self.is_test;
        visit::visit_item(self, node);
        if let syn::Item::Fn(function) = node {
            self.define(&function.sig.ident);
        } else if let syn::Item::Macro(syn::ItemMacro { ident: Some(name), .. }) = node {
            self.define(name);
        }
        self.is_test = outer;
    }

    fn visit_item_mod(&mut self, node: &syn::ItemMod) {
        if self.is_test || node.attrs.iter().any(is_cfg_test) {
            return;
        }
        let path = [self.path.as_slice(), &[node.ident.to_string()]].concat();
        let Some((_, items)) = &node.content else { return self.declared.push(path) };
        let (file, file_module) = (self.module.file.clone(), self.module.file_module.clone());
        let outer_module = mem::replace(&mut self.module, Module { file, file_module, ..Module::default() });
        let outer_path = mem::replace(&mut self.path, path);
        items.iter().for_each(|item| self.visit_item(item));
        self.inline
            .insert(mem::replace(&mut self.path, outer_path), mem::replace(&mut self.module, outer_module));
    }

    fn visit_item_use(&mut self, node: &syn::ItemUse) {
        if !self.is_test && !node.attrs.iter().any(is_cfg_test) && node.leading_colon.is_none() {
            let kind = if matches!(node.vis, Visibility::Inherited) { Kind::Import } else { Kind::ReExport };
            self.use_tree(&[], &node.tree, kind);
        }
    }

    fn visit_attribute(&mut self, node: &syn::Attribute) {
        // `syn` visits a node's attributes before the rest of the node.
        self.is_test |= is_cfg_test(node);
        if let syn::Meta::List(list) = &node.meta {
            self.scan(list.tokens.clone(), true);
        }
    }

    fn visit_macro(&mut self, node: &syn::Macro) {
        self.visit_path(&node.path);
        self.scan(node.tokens.clone(), false);
    }

    fn visit_pat_ident(&mut self, node: &syn::PatIdent) {
        let name = node.ident.to_string();
        if name.starts_with(char::is_uppercase) {
            self.refer(vec![name], node.ident.span().start().line, Kind::Code);
        } else if let Some(locals) = &mut self.locals {
            locals.variables.insert(name);
        }
        visit::visit_pat_ident(self, node);
    }

    fn visit_path(&mut self, node: &syn::Path) {
        if let (None, Some(first)) = (&node.leading_colon, node.segments.first()) {
            let path = node.segments.iter().map(|segment| segment.ident.to_string()).collect();
            self.refer(path, first.ident.span().start().line, Kind::Code);
        }
        visit::visit_path(self, node);
    }

    // The path in `pub(in crate::name)` is not an import.
    fn visit_visibility(&mut self, _: &Visibility) {}
}
