"""What the released build offered is still there. The lists are frozen: the current build may only add to them."""

from pathlib import Path

import interface
import pytest

from support.command import run
from support.processes import binary

FROZEN = Path(__file__).parent / "e28dc48"


def released(name):
    lines = set((FROZEN / f"{name}.txt").read_text().splitlines())
    assert lines, f"{name}.txt is empty"
    return lines


def test_every_route_is_still_served(cluster):
    node = cluster.nodes[0]
    for unknown in ("client GET /v1/unknown", "admin GET /admin/v1/unknown", "admin DELETE /admin/v1/keys"):
        assert not interface.is_routed(node, unknown)
    assert {route for route in released("routes") if not interface.is_routed(node, route)} == set()


def test_every_metric_is_still_reported(cluster):
    assert released("metrics") - interface.metrics(cluster.leader()) == set()


def test_every_command_and_flag_is_still_offered():
    assert released("flags") - interface.flags(binary("quorate", "QUORATE_BIN")) == set()


def test_every_public_rust_name_is_still_exported():
    assert released("exports") - interface.exports(Path(__file__).parents[2]) == set()


# A gateway that was split and renamed. `private.rs` has unrelated types with the same names and methods.
RESTRUCTURED = {
    "gateway/src/lib.rs": """
mod deprecated_rust_aliases;
mod private;
mod stream;
pub use deprecated_rust_aliases::*;
pub use quorate_gateway_admin as admin;
pub use quorate_gateway_admin::time_zones;
pub use stream::Encoder;
""",
    "gateway/src/deprecated_rust_aliases.rs": """
#[doc(hidden)]
pub use crate::stream::{Encoder as Teller, Event as Said};
pub mod openai {
    pub use crate::stream::Event as Chunk;
}
impl crate::Encoder {
    pub fn tell() {}
}
""",
    "gateway/src/stream.rs": "pub struct Encoder;\npub struct Event;\nimpl Encoder {\n    pub fn feed(self) {}\n}\n",
    "gateway/src/private.rs": "".join(
        f"struct {name};\nimpl {name} {{\n    pub fn feed() {{}}\n    pub fn router() {{}}\n}}\n"
        for name in ("Admin", "Encoder", "Teller")
    ),
    "gateway-admin/src/lib.rs": "pub mod time_zones;\npub struct Admin;\nimpl Admin {\n    pub fn router(self) {}\n}\n",
    "gateway-admin/src/time_zones.rs": "pub fn named() {}\n",
}
OLD_PATHS = {"::Teller", "::Said", "::openai::Chunk", "::admin::Admin", "::time_zones::named"}
OLD_METHODS = {" Teller::feed", " Teller::tell", " Admin::router"}


@pytest.mark.parametrize(
    ("old", "new", "lost"),
    [
        ("", "", set()),
        ("pub use quorate_gateway_admin::time_zones;", "", {"::time_zones::named"}),
        ("pub fn named", "pub(crate) fn named", {"::time_zones::named"}),
        ("pub mod openai", "mod openai", {"::openai::Chunk"}),
        ("pub mod openai", "#[cfg(test)]\npub mod openai", {"::openai::Chunk"}),
        (", Event as Said", "", {"::Said"}),
        ("Encoder as Teller", "Event as Teller", {" Teller::feed", " Teller::tell"}),
        ("pub fn feed(self) {}", "", {" Teller::feed"}),
        ("pub fn tell() {}", "", {" Teller::tell"}),
        ("pub fn router(self) {}", "", {" Admin::router"}),
    ],
)
def test_a_removed_export_alias_or_method_is_detected(tmp_path, old, new, lost):
    for path, text in RESTRUCTURED.items():
        file = tmp_path / "crates" / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text.replace(old, new))
    found = interface.exports(tmp_path)
    assert {name for name in OLD_PATHS | OLD_METHODS if f"quorate_gateway{name}" not in found} == lost


def test_a_file_with_every_configuration_key_is_still_valid(cluster):
    checked = run("config", "validate", FROZEN / "configuration.toml", KEY_SECRET=cluster.token)
    assert checked.returncode == 0, checked.stderr
