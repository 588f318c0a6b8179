//! Tests of the module rules on small made-up crates.

use super::*;

fn check(files: &[(&str, &str)], order: Option<&[&str]>) -> Result<Vec<String>> {
    let files = files.iter().map(|(path, text)| (format!("src/{path}"), (*text).to_owned())).collect();
    findings("src", &files, order)
}

fn found(files: &[(&str, &str)]) -> Vec<String> {
    check(files, None).unwrap()
}

/// Checks a crate in which `a` uses `b`, so that any use of `a` in `b` closes a cycle.
fn with_b(root: &str, b: &str) -> Vec<String> {
    let root = format!("mod a; mod b; {root}");
    found(&[("lib.rs", &root), ("a.rs", "use crate::b::B; pub struct A; pub fn run() {}"), ("b.rs", b)])
}

#[test]
fn a_clean_crate_passes() {
    let files = [
        ("lib.rs", "mod high; mod low; pub use high::High; pub struct Shared;"),
        ("high.rs", "mod part; use part::part; pub struct High(crate::Low); fn f() { part() }"),
        ("high/part.rs", "pub(in crate::high) fn part(_: crate::low::Low, _: crate::Shared) {}"),
        ("low/mod.rs", "use std::fmt; pub struct Low; mod inline { use super::Low; } use inline::X;"),
    ];
    assert_eq!(check(&files, Some(&["high", "low"])).unwrap(), [""; 0]);
}

#[test]
fn a_cycle_is_printed_once_with_the_place_of_each_edge() {
    let files = [
        ("lib.rs", "mod p;"),
        ("p.rs", "mod a; mod b; mod c;"),
        ("p/a.rs", "mod deep; pub struct A;"),
        ("p/a/deep.rs", "\nuse super::super::b::B;"),
        ("p/b.rs", "pub struct B(crate::p::c::C);"),
        ("p/c.rs", "use super::{\n\na::A};\npub struct C;"),
    ];
    let expected = [
        "src/p.rs: import cycle among its children: a -> b -> c -> a",
        "src/p/a/deep.rs:2: uses p::b::B",
        "src/p/b.rs:1: uses p::c::C",
        "src/p/c.rs:3: uses p::a::A",
    ];
    assert_eq!(found(&files), [expected.join("\n    ")]);
}

#[test]
fn a_path_counts_wherever_it_is_written() {
    for b in [
        "use crate::a::{self as other};",
        "use crate::a::*;",
        "pub use crate::a::A;",
        "fn f() { use super::a::A; }",
        "fn f() -> Vec<crate::a::A> {}",
        "impl crate::a::A {}",
        "fn f() { tokio::select! { x = crate::a::run() => {} } }",
        "fn f() { vec![B { ..crate::a::run() }] }",
        "macro_rules! m { () => { $crate::a::run() } }",
        "struct B(#[serde(with = \"crate::a\")] u8);",
        "#[cfg(test)] fn t() {} fn f() { crate::a::run() }",
        "#[cfg(not(test))] use crate::a::A;",
    ] {
        assert_eq!(with_b("", b).len(), 1, "{b}");
    }
}

#[test]
fn a_re_export_does_not_hide_an_edge() {
    for (root, b) in [
        ("pub use a::A;", "use crate::A;"),
        ("pub use self::a::A as Old;", "use crate::Old;"),
        ("pub use a::*; pub use b::*;", "use crate::A;"),
        ("pub use a::A;", "use super::*; fn f(_: A) {}"),
        ("pub use a::run;", "use super::*; fn f() { assert!(run()) }"),
        ("pub mod old { pub use crate::a::A as Old; }", "fn f() { use crate::old; old::Old::new() }"),
    ] {
        let found = with_b(root, b);
        assert!(found.iter().any(|finding| finding.contains("a -> b -> a")), "{root} {b}: {found:?}");
    }
}

#[test]
fn tests_comments_and_shadowed_names_do_not_count() {
    for b in [
        "#[cfg(test)] use crate::a::A;",
        "#[cfg(test)] mod tests;",
        "#[cfg(test)] mod tests { use crate::a::A; }",
        "impl B { #[cfg(test)] fn f(_: crate::a::A) {} }",
        "struct B { #[cfg(test)] a: crate::a::A }",
        "fn f() { #[cfg(test)] crate::a::run(); }",
        "/// See [`crate::a::A`].\nfn f() { g(\"crate::a::A\") }",
        "use super::*; fn f(run: u8) { g(run); assert!(x.run()) }",
        "use super::*; struct A; fn f(_: A) {}",
    ] {
        assert_eq!(with_b("pub use a::{A, run};", b), [""; 0], "{b}");
    }
}

#[test]
fn a_parent_that_uses_a_child_defines_nothing_for_it() {
    let with_parent = |code: &str| {
        let parent = format!("mod child; pub use child::Child; pub struct Parent;\n{code}");
        found(&[("lib.rs", "mod p;"), ("p.rs", &parent), ("p/child.rs", "pub struct Child(super::Parent);")])
    };
    assert_eq!(with_parent(""), [""; 0]);
    let expected = [
        "src/p.rs: the file and its children import each other: (parent) -> child -> (parent)",
        "src/p.rs:2: uses p::child::Child",
        "src/p/child.rs:1: uses p::Parent",
    ];
    for code in ["fn f(_: Child) {}", "fn f(_: child::Child) {}", "fn f() { self::child::Child::new() }"] {
        assert_eq!(with_parent(code), [expected.join("\n    ")], "{code}");
    }
}

#[test]
fn calling_a_method_does_not_use_the_file_of_its_impl() {
    let root = "mod child; pub struct Parent; fn f() { Parent::method() }";
    assert_eq!(found(&[("lib.rs", root), ("child.rs", "impl super::Parent { fn method() {} }")]), [""; 0]);
}

#[test]
fn the_table_orders_and_lists_every_top_level_module() {
    let files = [("lib.rs", "mod a; mod b;"), ("a.rs", "use crate::b::B;"), ("b.rs", "pub struct B;")];
    let with_order = |order: &[&str]| check(&files, Some(order)).unwrap();
    assert_eq!(with_order(&["a", "b"]), [""; 0]);
    assert_eq!(with_order(&["b", "a"]), ["src/a.rs:1: uses b::B, but a is below b in the table"]);
    assert_eq!(with_order(&["a"]), ["src: module b has no row in the table of modules"]);
    assert_eq!(with_order(&["a", "b", "c"]), ["src: the table lists c, which is not a top-level module"]);
}

#[test]
fn a_missing_or_invalid_file_is_an_error() {
    assert_eq!(check(&[("lib.rs", "mod a;")], None).unwrap_err().to_string(), "src/a.rs is missing");
    assert_eq!(check(&[("lib.rs", "fn")], None).unwrap_err().to_string(), "cannot parse src/lib.rs");
}
