//! Tests of the names that releases before 0.3.0 recorded.

use super::edited;
use crate::shapes::rules::lost_names;

/// A gateway that was split and renamed. The module `private` has unrelated types with the same names.
const RESTRUCTURED: &[(&str, &str)] = &[
    (
        "gateway/src/lib.rs",
        "mod deprecated_rust_aliases; mod private; mod stream;
        pub use deprecated_rust_aliases::*;
        pub use quorate_gateway_admin as admin;
        pub use quorate_gateway_admin::time_zones;
        pub use stream::Encoder;",
    ),
    (
        "gateway/src/deprecated_rust_aliases.rs",
        "#[doc(hidden)] pub use crate::stream::{Encoder as Teller, Event as Said};
        pub mod openai { pub use crate::stream::Event as Chunk; }
        impl crate::Encoder { pub fn tell() {} }",
    ),
    ("gateway/src/stream.rs", "pub struct Encoder; pub struct Event; impl Encoder { pub fn feed(self) {} }"),
    (
        "gateway/src/private.rs",
        "struct Admin; impl Admin { pub fn feed() {} pub fn router() {} }
        struct Encoder; impl Encoder { pub fn feed() {} pub fn router() {} }
        struct Teller; impl Teller { pub fn feed() {} pub fn router() {} }",
    ),
    (
        "gateway-admin/src/lib.rs",
        "pub mod time_zones; pub struct Admin; impl Admin { pub fn router(self) {} }",
    ),
    ("gateway-admin/src/time_zones.rs", "pub fn named() {}"),
];

const EXPORTS: &str = "\
quorate_gateway::Teller
quorate_gateway::Said
quorate_gateway::openai::Chunk
quorate_gateway::admin::Admin
quorate_gateway::time_zones::named
quorate_gateway Teller::feed
quorate_gateway Teller::tell
quorate_gateway Admin::router";

#[test]
fn a_removed_export_alias_or_method_is_detected() {
    let cases: &[(&str, &str, &[&str])] = &[
        ("", "", &[]),
        ("pub use quorate_gateway_admin::time_zones;", "", &["::time_zones::named"]),
        ("pub fn named", "pub(crate) fn named", &["::time_zones::named"]),
        ("pub mod openai", "mod openai", &["::openai::Chunk"]),
        ("pub mod openai", "#[cfg(test)] pub mod openai", &["::openai::Chunk"]),
        (", Event as Said", "", &["::Said"]),
        ("Encoder as Teller", "Event as Teller", &[" Teller::feed", " Teller::tell"]),
        ("pub fn feed(self) {}", "", &[" Teller::feed"]),
        ("pub fn tell() {}", "", &[" Teller::tell"]),
        ("pub fn router(self) {}", "", &[" Admin::router"]),
    ];
    for (old, new, lost) in cases {
        let names = edited(RESTRUCTURED, &[(old, new)]).unwrap().names;
        let message =
            |name| format!("quorate_gateway{name} is no longer exported (docs/STYLE.md#released-items)");
        assert_eq!(lost_names(EXPORTS, &names), lost.iter().map(message).collect::<Vec<_>>(), "{old}");
    }
}
