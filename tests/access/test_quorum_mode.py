"""An inherited `without_quorum` through every entrance (docs/budgets.md#set-the-mode-for-many-keys)."""

import pytest
from access_contract import Contract

from support.admin import Admin, Refused
from support.gateway import Gateway
from support.node_file import NodeFile

FILE = f"""
without_quorum = "grant_only"
organisations = [{{ name = "acme" }}]
teams = [{{ name = "support", organisation = "acme", without_quorum = "Open" }}]
keys = [
  {{ label = "app", sha256 = "{"a" * 64}", team = "support" }},
  {{ label = "exact", sha256 = "{"b" * 64}", team = "support", without_quorum = "grant_only" }},
  {{ label = "payroll", sha256 = "{"c" * 64}", team = "support", without_quorum = "always_closed" }},
]
"""


@pytest.fixture
def node(tmp_path):
    file = NodeFile(tmp_path, found=True)
    file.before = FILE
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        node = Gateway(file)
        node.admin.http.event_hooks = {"response": [Contract(f"http://{file.admin}").check]}
        node.as_role = lambda **fields: Admin(f"http://{file.admin}", node.admin.key(**fields)["secret"])
        yield node
    finally:
        process.kill()


def modes(node):
    keys = sorted((it for it in node.admin.items("/keys") if it["role"] == "client"), key=lambda it: it["label"])
    return [it["effective_without_quorum"] for it in keys]


def test_a_key_inherits_the_nearest_mode_unless_it_sets_its_own(node, tmp_path):
    assert modes(node) == ["open", "grant_only", "closed"]
    (tmp_path / "objects.toml").write_text(node.run("export").stdout)
    assert node.shown("apply", tmp_path / "objects.toml")["changes"] == []
    assert node.shown("key", "set", "payroll", "--tag", "hr")["without_quorum"] == "always_closed"

    node.shown("team", "set", "support", "--without-quorum", "-")
    node.admin.call("POST", "/apply", {"bounds": {"mode": "strict"}})
    assert modes(node) == ["grant_only", "grant_only", "closed"]
    node.shown("cluster", "settings", "--without-quorum", "open")
    assert "inherits open" in node.run("key", "set", "payroll", "--without-quorum", "closed").stderr
    with pytest.raises(Refused, match="only a key can be always_closed"):
        node.admin.call("PUT", "/cluster/settings", {"without_quorum": "always_closed"})
    node.shown("key", "set", "exact", "--without-quorum", "always-closed")
    assert modes(node) == ["open", "closed", "open"]
    node.shown("org", "set", "acme", "--without-quorum", "closed")
    assert modes(node) == ["closed"] * 3
    assert any(it["object"] == "organisation acme" and "without_quorum" in str(it) for it in node.admin.items("/audit"))


def test_a_scoped_role_loosens_the_mode_only_up_to_that_of_its_own_key(node):
    lead = node.as_role(role="org_admin", owner={"organisation": "acme"}, without_quorum="grant_only")
    for mode in ("open", "closed", "grant_only", "closed"):
        lead.call("PUT", "/teams/support", {"organisation": "acme", "without_quorum": mode})
    for mode in ("open", None):
        with pytest.raises(Refused, match=r"403 .*without_quorum"):
            lead.call("PUT", "/teams/support", {"organisation": "acme", "without_quorum": mode})


def test_a_scoped_role_cannot_make_a_key_inherit_a_looser_mode(node):
    admin, lead = node.admin, node.as_role(role="org_admin", owner={"organisation": "acme"})
    admin.call("POST", "/teams", {"name": "exact", "organisation": "acme", "without_quorum": "grant_only"})
    for name in ("ann", "gone"):
        admin.call("POST", "/users", {"name": name, "team": "exact"})
    admin.call("DELETE", "/users/gone")
    in_support = {"owner": {"team": "support"}}
    pinned = [admin.key(without_quorum=mode, **in_support) for mode in ("grant_only", "always_closed")]
    for call in (
        ("PUT", "/teams/exact", {"organisation": "acme", "without_quorum": None}),
        ("PUT", "/users/ann", {"team": "support"}),
        ("POST", "/users", {"name": "gone", "team": "support"}),
        ("POST", "/keys", {"owner": {"user": "ann", "team": "support"}}),
        *(("PUT", f"/keys/{key['id']}", in_support | {"without_quorum": "closed"}) for key in pinned),
    ):
        with pytest.raises(Refused, match=r"403 .*without_quorum"):
            lead.call(*call)
    assert lead.key(**in_support)["effective_without_quorum"] == "open"
