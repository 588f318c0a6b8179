//! Writes types and signatures in one form, however the source spells them.
//!
//! Paths are resolved, aliases and `Self` are expanded, type parameters are numbered, and bounds are sorted
//! into a `where` clause. Argument names, and lifetimes other than `'static`, are left out.

use super::index::{Index, Target, crate_of, name_of};
use quote::ToTokens;
use std::collections::{BTreeMap, BTreeSet};
use syn::{
    Expr, FnArg, GenericArgument, GenericParam, Generics, Item, PathArguments, ReceiverKind, ReturnType,
    Type, TypeParamBound, WherePredicate,
};

/// The starts of external paths that have another spelling, and that spelling.
const SYNONYMS: &[(&str, &str)] = &[
    ("core::", "std::"),
    ("std::result::", ""),
    ("axum::body::Bytes", "bytes::Bytes"),
    ("axum::body::HttpBody", "http_body::Body"),
    ("axum::http::", "http::"),
    ("hyper::body::Bytes", "bytes::Bytes"),
    ("reqwest::header::", "http::"),
    ("reqwest::Method", "http::Method"),
    ("reqwest::StatusCode", "http::StatusCode"),
];

/// The names that mean different types in different modules of one dependency.
const AMBIGUOUS: &[&str] = &["Error", "Iter", "Ordering", "Receiver", "Result", "Sender", "Write"];

/// The place where a type is written.
#[derive(Clone)]
pub(super) struct Scope<'a> {
    index: &'a Index,
    /// The recorded name of each definition.
    names: &'a [String],
    module: &'a str,
    /// The text for `Self` and for each generic parameter.
    parameters: BTreeMap<String, String>,
    predicates: BTreeSet<String>,
}

impl<'a> Scope<'a> {
    /// Returns the scope around a definition.
    pub(super) fn new(index: &'a Index, names: &'a [String], definition: usize) -> Self {
        let module = &index.definitions[definition].module;
        Self { index, names, module, parameters: BTreeMap::new(), predicates: BTreeSet::new() }
    }

    /// Returns the scope inside an item, and the item's parameters other than lifetimes.
    pub(super) fn enter(&self, generics: &Generics) -> (Self, Vec<String>) {
        let mut inner = self.clone();
        let first = self.parameters.keys().filter(|name| *name != "Self").count();
        let numbered: Vec<_> =
            parameters(generics).zip(first..).map(|(_, number)| format!("T{number}")).collect();
        inner.parameters.extend(parameters(generics).map(|(name, _)| name).zip(numbered.clone()));
        for parameter in generics.type_params() {
            inner.require(
                &inner.parameters[&parameter.ident.to_string()].clone(),
                inner.bounds(&parameter.bounds),
            );
        }
        for parameter in generics.const_params() {
            inner.require(&inner.parameters[&parameter.ident.to_string()].clone(), [inner.ty(&parameter.ty)]);
        }
        for predicate in generics.where_clause.iter().flat_map(|clause| &clause.predicates) {
            if let WherePredicate::Type(predicate) = predicate {
                inner.require(&inner.ty(&predicate.bounded_ty), inner.bounds(&predicate.bounds));
            }
        }
        (inner, numbered)
    }

    pub(super) fn set_self(&mut self, ty: &str) {
        self.parameters.insert("Self".to_owned(), ty.to_owned());
    }

    /// Adds bounds on `ty` to the `where` clause.
    pub(super) fn require(&mut self, ty: &str, bounds: impl IntoIterator<Item = String>) {
        self.predicates.extend(bounds.into_iter().map(|bound| format!("{ty}: {bound}")));
    }

    pub(super) fn where_clause(&self) -> String {
        if self.predicates.is_empty() {
            String::new()
        } else {
            format!(" where {}", join(self.predicates.clone(), ", "))
        }
    }

    /// Writes the parameters of the type or trait that this scope has entered, with defaults and bounds.
    pub(super) fn declaration(&self, generics: &Generics) -> String {
        let written = generics.params.iter().map(|parameter| match parameter {
            GenericParam::Lifetime(_) => "'_".to_owned(),
            GenericParam::Type(syn::TypeParam { default: Some((_, ty)), .. }) => {
                format!("_ = {}", self.ty(ty))
            }
            GenericParam::Const(syn::ConstParam { default: Some((_, value)), .. }) => {
                format!("_ = {}", self.value(value))
            }
            _ => "_".to_owned(),
        });
        angled(&written.collect::<Vec<_>>()) + &self.where_clause()
    }

    pub(super) fn signature(&self, signature: &syn::Signature) -> String {
        let (inner, parameters) = self.enter(&signature.generics);
        let inputs = signature.inputs.iter().map(|input| match input {
            FnArg::Typed(argument) => inner.ty(&argument.ty),
            FnArg::Receiver(receiver) => match &receiver.kind {
                ReceiverKind::Reference(_, lifetime, mutable) => {
                    self.reference(lifetime.as_ref(), mutable.is_some()) + "self"
                }
                ReceiverKind::Typed(_, ty) => format!("self: {}", inner.ty(ty)),
                _ => "self".to_owned(),
            },
        });
        let constness = signature.constness.as_ref().map_or("", |_| "const ");
        let asyncness = signature.asyncness.as_ref().map_or("", |_| "async ");
        let call = inner.call(inputs, &signature.output);
        format!("{constness}{asyncness}fn{}{call}{}", angled(&parameters), inner.where_clause())
    }

    pub(super) fn ty(&self, ty: &Type) -> String {
        match ty {
            Type::Array(array) => format!("[{}; {}]", self.ty(&array.elem), self.value(&array.len)),
            Type::FnPtr(function) => {
                format!(
                    "fn{}",
                    self.call(function.inputs.iter().map(|input| self.ty(&input.ty)), &function.output)
                )
            }
            Type::ImplTrait(opaque) => format!("impl {}", join(self.bounds(&opaque.bounds), " + ")),
            Type::Paren(inner) => self.ty(&inner.elem),
            Type::Path(syn::TypePath { qself: Some(owner), path, .. }) => {
                format!("<{} as {}>", self.ty(&owner.ty), self.path(path))
            }
            Type::Path(named) => self.path(&named.path),
            Type::Reference(to) => {
                self.reference(to.lifetime.as_ref(), to.mutability.is_some()) + &self.ty(&to.elem)
            }
            Type::Slice(slice) => format!("[{}]", self.ty(&slice.elem)),
            Type::TraitObject(object) => format!("dyn {}", join(self.bounds(&object.bounds), " + ")),
            Type::Tuple(tuple) => format!("({})", join(tuple.elems.iter().map(|ty| self.ty(ty)), ", ")),
            other => other.to_token_stream().to_string(),
        }
    }

    pub(super) fn bounds<'b>(
        &self,
        bounds: impl IntoIterator<Item = &'b TypeParamBound>,
    ) -> BTreeSet<String> {
        let written = bounds.into_iter().filter_map(|bound| match bound {
            TypeParamBound::Trait(bound) => {
                Some(format!("{}{}", bound.maybe.to_token_stream(), self.path(&bound.path)))
            }
            TypeParamBound::Lifetime(lifetime) => self.only_static(lifetime),
            TypeParamBound::PreciseCapture(captured) => {
                Some(format!("use<{}>", vec!["_"; captured.params.len()].join(", ")))
            }
            _ => None,
        });
        written.collect()
    }

    pub(super) fn path(&self, path: &syn::Path) -> String {
        let segments: Vec<_> = path.segments.iter().map(|segment| segment.ident.to_string()).collect();
        // Modules are in lower case. The segments after the first type name its associated items.
        let last = segments
            .iter()
            .position(|name| name.starts_with(char::is_uppercase))
            .unwrap_or(segments.len() - 1);
        let (named, associated) = segments.split_at(last + 1);
        let head = match &path.segments[last].arguments {
            PathArguments::None => self.named(named, &[]),
            PathArguments::AngleBracketed(list) => self.named(
                named,
                &Vec::from_iter(list.args.iter().filter_map(|argument| self.argument(argument))),
            ),
            PathArguments::Parenthesized(call) => {
                self.named(named, &[])
                    + &self.call(call.inputs.iter().map(|input| self.ty(&input.ty)), &call.output)
            }
        };
        associated.iter().fold(head, |owner, name| format!("<{owner}>::{name}"))
    }

    fn named(&self, path: &[String], arguments: &[String]) -> String {
        if let Some(parameter) = self.parameters.get(&path[0]) {
            return parameter.clone();
        }
        let id = match self.index.resolve(self.module, path).pop() {
            Some(Target::Item(id)) => id,
            Some(Target::External(path)) => return external(&path) + &angled(arguments),
            _ => return path.join("::"),
        };
        let mut home = Self::new(self.index, self.names, id);
        match &self.index.definitions[id].item {
            Item::Const(constant) => home.value(&constant.expr),
            Item::Type(alias) => {
                let mut given = arguments.iter().cloned().peekable();
                for parameter in alias.generics.lifetimes() {
                    let lifetime = given.next_if(|argument| argument == "'static");
                    home.parameters.extend(lifetime.map(|given| (parameter.lifetime.to_string(), given)));
                }
                for (name, default) in parameters(&alias.generics) {
                    let argument = given.next().or_else(|| default.map(|ty| home.ty(ty)));
                    home.parameters.insert(name, argument.unwrap_or_default());
                }
                home.ty(&alias.ty)
            }
            _ => self.names[id].clone() + &angled(arguments),
        }
    }

    fn argument(&self, argument: &GenericArgument) -> Option<String> {
        Some(match argument {
            GenericArgument::Lifetime(lifetime) => self.only_static(lifetime)?,
            GenericArgument::Type(ty) => self.ty(ty),
            GenericArgument::Const(value) => self.value(value),
            GenericArgument::AssocType(bound) => format!("{} = {}", bound.ident, self.ty(&bound.ty)),
            other => other.to_token_stream().to_string(),
        })
    }

    /// Writes the length of an array, or another constant in a type. An array stands for its length.
    fn value(&self, value: &Expr) -> String {
        match value {
            Expr::Array(array) => array.elems.len().to_string(),
            Expr::MethodCall(call) if call.method == "len" => self.value(&call.receiver),
            Expr::Path(constant) => self.path(&constant.path),
            other => other.to_token_stream().to_string(),
        }
    }

    fn call(&self, inputs: impl Iterator<Item = String>, output: &ReturnType) -> String {
        match output {
            ReturnType::Default => format!("({})", join(inputs, ", ")),
            ReturnType::Type(_, ty) => format!("({}) -> {}", join(inputs, ", "), self.ty(ty)),
        }
    }

    fn reference(&self, lifetime: Option<&syn::Lifetime>, is_mutable: bool) -> String {
        let lifetime = lifetime.and_then(|lifetime| self.only_static(lifetime)).map_or("", |_| "'static ");
        format!("&{lifetime}{}", if is_mutable { "mut " } else { "" })
    }

    fn only_static(&self, lifetime: &syn::Lifetime) -> Option<String> {
        let name = lifetime.to_string();
        if name == "'static" { Some(name) } else { self.parameters.get(&name).cloned() }
    }
}

/// Writes an external path without its modules, because dependencies export most items at several paths.
pub(super) fn external(path: &str) -> String {
    let path = SYNONYMS.iter().fold(path.to_owned(), |path, (synonym, usual)| {
        path.strip_prefix(synonym).map(|rest| format!("{usual}{rest}")).unwrap_or(path)
    });
    match (crate_of(&path), name_of(&path)) {
        (_, name) if name == path || AMBIGUOUS.contains(&name) => path,
        ("std", name) => name.to_owned(),
        (dependency, name) => format!("{dependency}::{name}"),
    }
}

/// Writes `<A, B>`, or nothing for an empty list.
pub(super) fn angled(list: &[String]) -> String {
    if list.is_empty() { String::new() } else { format!("<{}>", list.join(", ")) }
}

fn join(list: impl IntoIterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(list).join(separator)
}

/// Returns the name and the default type of each parameter that is not a lifetime.
fn parameters(generics: &Generics) -> impl Iterator<Item = (String, Option<&Type>)> {
    generics.params.iter().filter_map(|parameter| match parameter {
        GenericParam::Lifetime(_) => None,
        GenericParam::Type(ty) => Some((ty.ident.to_string(), ty.default.as_ref().map(|(_, ty)| ty))),
        GenericParam::Const(constant) => Some((constant.ident.to_string(), None)),
    })
}
