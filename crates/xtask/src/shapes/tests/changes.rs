//! Tests that breaking changes fail, and that compatible ones pass.

use super::edited;
use crate::shapes::record::Record;
use crate::shapes::rules;

const RELEASED: &[(&str, &str)] = &[
    (
        "shop/src/lib.rs",
        "use quorate_base::Id;
        use std::sync::Arc;
        mod orders {
            use super::*;
            #[derive(Clone, Debug)] pub struct Order { pub id: Id }
            pub struct Receipt { pub line: Line }
            pub struct Line { pub cents: u64 }
            pub struct Note { pub text: String }
        }
        pub use orders::Order;
        #[doc(hidden)] pub use orders::Order as Purchase;
        pub type Memo = orders::Note;
        pub struct Till { pub open: bool, cash: u64 }
        impl Till {
            pub const fn new() -> Till {}
            pub async fn sell(&self, order: Arc<Order>) -> orders::Receipt {}
            pub fn find<K: Ord + Send>(key: K) -> Found<Id> {}
        }
        impl From<Till> for String {}
        impl Iterator for Till { type Item = u8; }
        trait Private {} impl Private for Till {}
        pub enum Command { Close, Put { id: Id }, Pay(u64) }
        #[derive(thiserror::Error)] #[non_exhaustive] pub enum Failure { Io(#[from] std::io::Error) }
        #[non_exhaustive] pub struct Options { pub fast: bool }
        pub trait Store: Sync { type Key: Ord; fn get(&self); fn flush(&self) {} }
        pub type Found<T> = Option<T>;
        const COUNT: usize = 2;
        pub const KINDS: [&str; COUNT] = [];
        pub fn run() -> anyhow::Result<()> {}
        quorate_base::record! { #[derive(Default)] Size { width: u8, height: u8 } }
        #[doc(hidden)] /** Unstable. */ pub mod internal { pub enum Step { Open } }
        pub fn take(step: internal::Step) {}
        // more",
    ),
    (
        "base/src/lib.rs",
        "pub struct Id(u64);
        #[macro_export] macro_rules! record {
            ($name:ident) => {};
            ($(#[$meta:meta])* $name:ident { $($field:ident: $ty:ty),+ }) => {
                $(#[$meta])* pub struct $name { pub owner: $crate::Id, $(pub $field: $ty),+ }
            };
        }
        // base",
    ),
];

/// The old text, the new text, and the start of a finding.
const BREAKS: &[(&str, &str, &str)] = &[
    ("pub id: Id", "pub id: Id, pub paid: bool", "Order: field paid was added"),
    ("pub id: Id", "pub id: Id, paid: bool", "Order: type changed"),
    ("pub id: Id", "pub id: u64", "Order: field id changed from `quorate_base::Id` to `u64`"),
    ("pub open", "pub(crate) open", "Till: field open was removed"),
    ("pub struct Order", "#[non_exhaustive] pub struct Order", "Order: type changed"),
    ("pub struct Till", "pub struct Till<'a>", "Till: type changed"),
    ("pub enum Command", "#[non_exhaustive] pub enum Command", "Command: type changed"),
    ("Close,", "Close, Open,", "Command: variant Open was added"),
    ("Close,", "", "Command: variant Close was removed"),
    ("Close,", "Close {},", "Command: variant Close changed"),
    ("Put {", "Put { force: bool,", "Command: field Put.force was added"),
    ("Pay(u64)", "Pay(u64, u8)", "Command: field Pay.1 was added"),
    ("std::io::Error", "std::fmt::Error", "Failure: field Io.0 changed"),
    ("run()", "run(now: bool)", "run: fn changed"),
    ("sell(&self", "sell(&self, now: bool", "Till: fn sell changed"),
    ("sell(&self", "sell(&mut self", "Till: fn sell changed"),
    ("async fn", "fn", "Till: fn sell changed"),
    ("const fn", "fn", "Till: fn new changed"),
    ("Ord + Send", "Ord + Send + 'static", "Till: fn find changed"),
    ("std::sync::Arc", "std::rc::Rc as Arc", "Till: fn sell changed"),
    ("usize = 2", "usize = 3", "KINDS: const changed from `[&str; 2]` to `[&str; 3]`"),
    ("Option<T>", "Vec<T>", "Found: type changed"),
    ("orders::Order as", "Till as", "Purchase: type changed"),
    ("hidden)] pub use", "hidden)] use", "Purchase: type was removed"),
    ("fn get", "fn put(&self); fn get", "Store: fn put was added without a default"),
    ("fn get", "type Value; fn get", "Store: type Value was added without a default"),
    ("flush(&self) {}", "flush(&self);", "Store: fn flush changed"),
    ("Key: Ord", "Key: Copy", "Store: type Key changed"),
    ("Store: Sync", "Store: Sync + Send", "Store: type changed"),
    ("// more", "impl Drop for Order {}", "Order: impl Drop stops moves"),
    ("Clone, ", "", "Order: impl Clone was removed"),
    ("#[from]", "", "Failure: impl From<std::io::Error> was removed"),
    ("impl From<Till> for String {}", "", "Till: impl From<quorate_shop::Till> for String was removed"),
    ("Item = u8", "Item = u16", "Till: type Item of Iterator changed"),
    ("cents: u64", "cents: u32", "orders::Line: field cents changed"),
    ("pub text", "pub more: u8, pub text", "orders::Note: field more was added"),
    ("height: u8", "height: u8, depth: u8", "Size: field depth was added"),
    ("#[derive(Default)]", "", "Size: impl Default was removed"),
    ("$crate::Id", "u64", "Size: field owner changed from `quorate_base::Id`"),
];

const COMPATIBLE: &[&[(&str, &str)]] = &[
    &[],
    &[("orders", "sales")],
    &[("Receipt", "Bill"), ("Line", "Row")],
    &[("Till", "Register"), ("// more", "#[doc(hidden)] pub use Register as Till;")],
    &[("Command", "Action"), ("// more", "pub type Command = Action;")],
    &[("Order", "Purchase"), ("as Purchase", "as Order")],
    &[
        ("pub enum Command { Close, Put { id: Id }, Pay(u64) }", "pub use quorate_base::Command;"),
        ("// base", "pub enum Command { Close, Put { id: Id }, Pay(u64) }"),
    ],
    &[("fn run", "fn start"), ("// more", "pub use start as run;")],
    &[("-> Till", "-> Self")],
    &[("order: Arc<Order>", "mut sold: std::sync::Arc<crate::Purchase>")],
    &[("<K: Ord + Send>(key: K) -> Found<Id>", "<Q: Send>(key: Q) -> Option<Id> where Q: Ord")],
    &[("sell(&self", "sell<'a>(&'a self")],
    &[("; COUNT]", "; 2]")],
    &[("// more", "use anyhow::anyhow;")],
    &[("Clone, Debug", "Clone, Copy"), ("// more", "impl core::fmt::Debug for Order {}")],
    &[("cash: u64", "cash: u128, count: u8, pub label: String")],
    &[("pub cents", "pub tax: u64, pub cents")],
    &[("pub fast", "pub safe: bool, pub fast")],
    &[("Io(", "Other { code: u8 }, Io(")],
    &[("impl Till {", "impl Till { pub fn close(self) {}")],
    &[("fn get(&self);", "fn get(&self) {} fn put(&self) {}")],
    &[("pub fn run", "pub const fn run")],
    &[("// base", "impl Drop for Id {}")],
    &[("Step { Open }", "Step { Open(u8), Close }"), ("internal::Step)", "internal::Step, now: bool)")],
    &[("impl Private for Till {}", "")],
    &[("Close,", "Close, #[cfg(test)] Crash,")],
];

fn findings(edits: &[(&str, &str)]) -> Vec<String> {
    let released = Record::parse(&edited(RELEASED, &[]).unwrap().record.to_string()).unwrap();
    Vec::from_iter(rules::findings(&[released], &edited(RELEASED, edits).unwrap().record))
}

#[test]
fn each_breaking_change_fails_with_its_item_and_its_rule() {
    for (old, new, expected) in BREAKS {
        let found = findings(&[(old, new)]);
        assert!(
            found.iter().any(|line| line.contains(&format!("quorate_shop::{expected}"))),
            "{expected}: {found:?}"
        );
        assert!(found.iter().all(|line| line.ends_with("(docs/STYLE.md#released-items)")), "{found:?}");
    }
}

#[test]
fn compatible_changes_pass() {
    for edits in COMPATIBLE {
        assert_eq!(findings(edits), [""; 0], "{edits:?}");
    }
}

#[test]
fn a_rename_does_not_hide_a_break() {
    let renamed = [("Command {", "Action { Open,"), ("// more", "pub use Action as Command;")];
    assert!(findings(&renamed)[0].contains("Action: variant Open was added"));
    assert!(findings(&[("Line", "Row"), ("pub cents", "cents")])[0].contains("Row: field cents was removed"));
}

#[test]
fn a_new_public_type_must_be_able_to_grow() {
    let message = "quorate_shop::New: a new public type must be #[non_exhaustive] (docs/STYLE.md#new-items)";
    for new in
        ["pub enum New { A }", "pub struct New { pub a: u8 }", "pub struct New(pub u8);", "pub struct New;"]
    {
        assert_eq!(findings(&[("// more", new)]), [message]);
        let internal = ("mod internal {", "mod internal { pub use crate::new::New;");
        for allowed in [format!("#[non_exhaustive] {new}"), new.replacen("pub", "pub(crate)", 1)] {
            assert_eq!(findings(&[("// more", &allowed)]), [""; 0], "{allowed}");
        }
        let only_internal = format!("mod new {{ {new} }} pub fn make() -> new::New {{}}");
        assert_eq!(findings(&[internal, ("// more", &only_internal)]), [""; 0]);
        let also_public = format!("mod new {{ {new} }} pub use internal::New;");
        assert_eq!(findings(&[internal, ("// more", &also_public)]), [message]);
    }
    assert_eq!(findings(&[("// more", "pub struct New { pub a: u8, b: u8 }")]), [""; 0]);
}

#[test]
fn input_that_cannot_be_checked_is_an_error() {
    for (source, expected) in [
        ("/** Unstable. */ pub mod internal {}", "must be #[doc(hidden)]"),
        ("#[doc(hidden)] pub mod internal {}", "documented as unstable"),
        ("quorate_base::record!(1);", "cannot expand record! in quorate_shop"),
        ("mod absent;", "absent.rs is missing"),
        ("pub struct", "cannot parse crates/shop/src/lib.rs"),
    ] {
        let error = edited(RELEASED, &[("// more", source)]).err().unwrap().to_string();
        assert!(error.contains(expected), "{error}");
    }
    assert!(Record::parse("  fn new\n").is_err());
    assert!(Record::parse("quorate_shop::Till\n<<<<<<< HEAD\n").is_err());
}
