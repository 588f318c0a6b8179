//! Describes one item: its own shape, and those of its fields, variants, methods and traits.

use super::index::{has_attribute, is_public};
use super::record::{ALIAS, EXHAUSTIVE, EXTENSIBLE, Key, PROVIDED, REQUIRED, TYPE, our_names};
use super::types::{Scope, angled};
use crate::sources::is_cfg_test;
use syn::punctuated::Punctuated;
use syn::{Attribute, Fields, Generics, ImplItem, Item, Token, TraitItem};

/// Returns the shapes of an item that is recorded as `name`. Those of an `impl` block belong to its type.
pub(super) fn describe(name: &str, item: &Item, scope: Scope<'_>) -> Vec<(Key, String)> {
    let mut out = Description { item: name.to_owned(), suffix: String::new(), scope, shapes: Vec::new() };
    match item {
        Item::Const(item) => out.add("const", &out.scope.ty(&item.ty)),
        Item::Static(item) => out.add("static", &out.scope.ty(&item.ty)),
        Item::Fn(item) => out.add("fn", &out.scope.signature(&item.sig)),
        Item::Macro(_) => out.add("macro", ""),
        Item::Type(item) => out.add_alias(item),
        Item::Struct(item) => out.add_struct(item),
        Item::Enum(item) => out.add_enum(item),
        Item::Trait(item) => out.add_trait(item),
        Item::Impl(item) => out.add_impl(item),
        _ => {}
    }
    out.shapes
}

/// The shapes of one item, while they are collected.
struct Description<'a> {
    item: String,
    /// The text ` for Type`, if `Self` is more than the item's name. It tells `impl` blocks apart.
    suffix: String,
    scope: Scope<'a>,
    shapes: Vec<(Key, String)>,
}

impl Description<'_> {
    fn add(&mut self, member: &str, shape: &str) {
        self.shapes.push((Key::new(&self.item, member), shape.trim().to_owned()));
    }

    fn set_self(&mut self, ty: &str) {
        self.scope.set_self(ty);
        if ty != self.item {
            self.suffix = format!(" for {ty}");
        }
    }

    fn add_alias(&mut self, alias: &syn::ItemType) {
        let (scope, parameters) = self.scope.enter(&alias.generics);
        let ty = scope.ty(&alias.ty);
        // An alias that only renames a type is recorded like a re-export.
        match our_names(&ty).next().filter(|name| ty == format!("{name}{}", angled(&parameters))) {
            Some(name) => self.add(TYPE, &format!("{ALIAS}{name}")),
            None => self.add(TYPE, &format!("type{} = {ty}", scope.declaration(&alias.generics))),
        }
    }

    fn add_struct(&mut self, item: &syn::ItemStruct) {
        let is_all_public = item.fields.iter().all(|field| is_public(&field.vis));
        let form = if is_all_public { form(&item.attrs, &item.fields) } else { EXTENSIBLE.to_owned() };
        self.add_type(&format!("{form} struct"), &item.attrs, &item.generics);
        self.add_fields("", &item.fields);
    }

    fn add_enum(&mut self, item: &syn::ItemEnum) {
        let kind = if has_attribute(&item.attrs, "non_exhaustive") { EXTENSIBLE } else { EXHAUSTIVE };
        self.add_type(&format!("{kind} enum"), &item.attrs, &item.generics);
        for variant in item.variants.iter().filter(|variant| !variant.attrs.iter().any(is_cfg_test)) {
            self.add(&format!("variant {}", variant.ident), &form(&variant.attrs, &variant.fields));
            self.add_fields(&format!("{}.", variant.ident), &variant.fields);
        }
    }

    /// Adds a struct or an enum with its derived traits, and enters its scope.
    fn add_type(&mut self, kind: &str, attributes: &[Attribute], generics: &Generics) {
        let (scope, parameters) = self.scope.enter(generics);
        self.scope = scope;
        self.set_self(&format!("{}{}", self.item, angled(&parameters)));
        self.add(TYPE, &format!("{kind}{}", self.scope.declaration(generics)));
        let lists = attributes.iter().filter(|attribute| attribute.path().is_ident("derive"));
        for path in lists
            .flat_map(|list| list.parse_args_with(Punctuated::<_, Token![,]>::parse_terminated))
            .flatten()
        {
            let mut name = self.scope.path(&path);
            if name == "thiserror::Error" {
                self.add(&format!("impl Display{}", self.suffix), "");
                name = "std::error::Error".to_owned();
            }
            let mut scope = self.scope.clone();
            for parameter in generics.type_params() {
                scope.require(&scope.path(&parameter.ident.clone().into()), [name.clone()]);
            }
            self.add(&format!("impl {name}{}", self.suffix), &scope.where_clause());
        }
    }

    /// Adds the public fields of a struct, or all fields of the variant that `prefix` names.
    fn add_fields(&mut self, prefix: &str, fields: &Fields) {
        for (position, field) in
            fields.iter().filter(|field| !field.attrs.iter().any(is_cfg_test)).enumerate()
        {
            let ty = self.scope.ty(&field.ty);
            if is_public(&field.vis) || !prefix.is_empty() {
                let name = field.ident.as_ref().map_or(position.to_string(), ToString::to_string);
                self.add(&format!("field {prefix}{name}"), &ty);
            }
            if has_attribute(&field.attrs, "from") {
                self.add(&format!("impl From<{ty}>{}", self.suffix), "");
            }
        }
    }

    fn add_trait(&mut self, item: &syn::ItemTrait) {
        let (scope, _) = self.scope.enter(&item.generics);
        let mut header = scope.clone();
        header.require("Self", scope.bounds(&item.supertraits));
        self.add(TYPE, &format!("trait{}", header.declaration(&item.generics)));
        for member in &item.items {
            let (attributes, name, has_default, shape) = match member {
                TraitItem::Fn(syn::TraitItemFn { attrs, sig, default, .. }) => {
                    (attrs, format!("fn {}", sig.ident), default.is_some(), scope.signature(sig))
                }
                TraitItem::Const(syn::TraitItemConst { attrs, ident, ty, default, .. }) => {
                    (attrs, format!("const {ident}"), default.is_some(), scope.ty(ty))
                }
                TraitItem::Type(syn::TraitItemType { attrs, ident, generics, bounds, .. }) => {
                    let (mut inner, _) = scope.enter(generics);
                    inner.require(&ident.to_string(), inner.bounds(bounds));
                    (attrs, format!("type {ident}"), false, format!("type{}", inner.declaration(generics)))
                }
                _ => continue,
            };
            if !attributes.iter().any(is_cfg_test) {
                self.add(&name, &format!("{} {shape}", if has_default { PROVIDED } else { REQUIRED }));
            }
        }
    }

    fn add_impl(&mut self, block: &syn::ItemImpl) {
        (self.scope, _) = self.scope.enter(&block.generics);
        let ty = self.scope.ty(&block.self_ty);
        self.scope.set_self(&ty);
        let implemented = block.trait_.as_ref().map(|(path, _)| self.scope.path(path)).unwrap_or_default();
        // `impl From<Ours> for String` belongs to `Ours`.
        self.item = our_names(&ty).chain(our_names(&implemented)).next().unwrap_or_default().to_owned();
        self.set_self(&ty);
        if !implemented.is_empty() {
            self.add(&format!("impl {implemented}{}", self.suffix), &self.scope.where_clause());
        }
        for member in &block.items {
            let (attributes, name, shape) = match member {
                ImplItem::Fn(item) if is_public(&item.vis) => {
                    (&item.attrs, format!("fn {}", item.sig.ident), self.scope.signature(&item.sig))
                }
                ImplItem::Const(item) if is_public(&item.vis) => {
                    (&item.attrs, format!("const {}", item.ident), self.scope.ty(&item.ty))
                }
                ImplItem::Type(item) => {
                    (&item.attrs, format!("type {} of {implemented}", item.ident), self.scope.ty(&item.ty))
                }
                _ => continue,
            };
            if !attributes.iter().any(is_cfg_test) {
                self.add(&(name + &self.suffix), &shape);
            }
        }
    }
}

/// Returns how another crate can write a literal or a pattern of these public fields.
fn form(attributes: &[Attribute], fields: &Fields) -> String {
    match fields {
        _ if has_attribute(attributes, "non_exhaustive") => EXTENSIBLE.to_owned(),
        Fields::Named(_) => EXHAUSTIVE.to_owned(),
        Fields::Unnamed(_) => format!("{EXHAUSTIVE} tuple"),
        Fields::Unit => format!("{EXHAUSTIVE} unit"),
    }
}
