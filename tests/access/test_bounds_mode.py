"""`bounds.mode` through every entrance, and who may change it (docs/tenants.md#choose-strict-bounds-or-estimates)."""

import contextlib
import os
from types import SimpleNamespace

import pytest
from access_contract import Contract
from access_site import unique

from support.admin import Admin, Refused
from support.command import done, run, shown
from support.gateway import Gateway
from support.node_file import NodeFile
from support.wait import eventually

pytestmark = pytest.mark.one_node

STRICT, ESTIMATE = ({"bounds": {"mode": mode}} for mode in ("strict", "estimate"))
BUDGET = {"unit": "usd", "limit": "5"}
FILE = f"""
bounds.mode = "estimate"
organisations = [{{ name = "acme", bounds.mode = "strict" }}]
teams = [{{ name = "plain" }}, {{ name = "search", organisation = "acme", bounds.mode = "Estimate" }}]
keys = [{{ label = "app", sha256 = "{"a" * 64}", bounds = {{ mode = "strict", parallel_requests = 2 }} }}]
"""
FILE_MODES = {"cluster": "estimate", "acme": "strict", "search": "estimate", "app": "strict"}


@pytest.fixture(scope="module")
def admin(cluster):
    admin = Admin(cluster.nodes[0].admin_url, cluster.token)
    admin.http.event_hooks = {"response": [Contract(cluster.nodes[0].admin_url).check]}
    return admin


@pytest.fixture
def org(cluster, admin):
    """An organisation with a team and a user for each mode, and its own admin."""
    org = SimpleNamespace(**{it: unique(it) for it in ("name", "strict", "plain", "loose")})
    admin.call("POST", "/organisations", {"name": org.name})
    for name, mode in ((org.strict, STRICT), (org.plain, {}), (org.loose, ESTIMATE)):
        admin.call("POST", "/teams", {"name": name, "organisation": org.name, **mode})
        admin.call("POST", "/users", {"name": name, "team": name})
    key = admin.key(role="org_admin", owner={"organisation": org.name})
    org.admin = Admin(cluster.nodes[0].admin_url, key["secret"])
    return org


@contextlib.contextmanager
def running(file):
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        yield Gateway(file)
    finally:
        process.kill()


def modes(admin):
    exported = admin.get("/export") | {"name": "cluster"}
    objects = [exported, *exported["organisations"], *exported["teams"], *exported["keys"]]
    return {it.get("name") or it["label"]: it["bounds"]["mode"] for it in objects if "mode" in it.get("bounds", {})}


def refuses(caller, *call, error="403 .*bounds.mode"):
    with pytest.raises(Refused, match=error):
        caller.call(*call)


def test_the_nearest_mode_applies(cluster, admin, org):
    key = admin.key(owner={"user": org.plain})["id"]
    places = [("cluster", "settings"), ("org", "set", org.name), ("team", "set", org.plain), ("key", "set", key)]
    steps = list(zip(places, ["estimate", "strict"] * 2, strict=True))
    for words, mode in steps:
        assert shown(cluster, *words, "--bounds-mode", mode)["bounds"]["mode"] == mode
        assert admin.get(f"/keys/{key}")["effective_bounds_mode"] == mode
    done(cluster, "key", "set", key, "--parallel-requests", 2)
    done(cluster, "team", "set", org.plain, "--description", "keeps its mode")
    for words, mode in reversed(steps):
        assert admin.get(f"/keys/{key}")["effective_bounds_mode"] == mode
        done(cluster, *words, "--bounds-mode", "-")
    assert admin.get(f"/keys/{key}")["effective_bounds_mode"] == "strict"


def test_the_mode_is_a_part_of_its_keys_revision_and_audit_entry(admin):
    path = f"/keys/{admin.key(budgets=[BUDGET], **ESTIMATE)['id']}"
    assert admin.call("POST", f"{path}/rotate", {})["bounds"]["mode"] == "estimate"
    key = admin.get(path)
    assert admin.call("PUT", path, key) == key
    admin.call("PUT", path, key | STRICT)
    refuses(admin, "PUT", path, key, error="revision_conflict")
    entries = {it["action"]: it for it in admin.items("/audit") if it["object"] == f"key {key['id']}"}
    assert entries["create"]["after"]["bounds"] == ESTIMATE["bounds"]
    assert (entries["update"]["before"], entries["update"]["after"]) == (ESTIMATE, STRICT)
    assert "mode" not in admin.revoke(key)["bounds"]


@pytest.mark.parametrize(
    ("path", "body", "error"),
    [
        ("/keys", {"bounds": {"mode": "loose"}}, "bounds.mode: unknown variant"),
        ("/keys", {"role": "viewer", **STRICT}, "only a client key"),
        ("/teams", {"name": "t", "bounds": {"parallel_requests": 1}}, "bounds.parallel_requests: unknown field"),
        ("/users", {"name": "u", **STRICT}, "unknown field `bounds`"),
        ("/apply", {"teams": [{"name": "t"}, {"name": "u", "bounds": {"mode": 1}}]}, r"teams\[1\].bounds.mode"),
    ],
)
def test_a_wrong_mode_is_named(admin, path, body, error):
    refuses(admin, "POST", path, body, error=error)


@pytest.mark.parametrize("bounds", ["estimate", None, ["estimate"]])
def test_bounds_must_be_a_table(admin, bounds):
    for call in (("PUT", "/cluster/settings"), ("PUT", "/teams/t"), ("POST", "/keys"), ("POST", "/apply")):
        refuses(admin, *call, {"bounds": bounds}, error="bounds: expected a table")


@pytest.mark.parametrize("role", ["org_admin", "team_admin", "member"])
def test_a_scoped_role_only_tightens_a_key(cluster, admin, org, role):
    own = {"owner": {"user": org.loose}}
    scope = {"org_admin": {"organisation": org.name}, "team_admin": {"team": org.loose}}.get(role, own["owner"])
    caller = Admin(cluster.nodes[0].admin_url, admin.key(role=role, owner=scope)["secret"])
    refuses(caller, "POST", "/keys", own | ESTIMATE)
    assert caller.key(**own)["effective_bounds_mode"] == "estimate"
    path = f"/keys/{admin.key(**own, **ESTIMATE)['id']}"
    caller.call("PUT", path, own | ESTIMATE | {"label": "renamed"})
    refuses(caller, "POST", f"{path}/rotate", {})
    caller.call("POST", f"/keys/{admin.key(**own)['id']}/rotate", {})
    caller.call("PUT", path, own | STRICT)
    caller.call("POST", f"{path}/rotate", {})
    for looser in (ESTIMATE, {"bounds": {}}, {"bounds": {"mode": None}}):
        refuses(caller, "PUT", path, own | looser)


def test_a_scoped_role_cannot_loosen_a_team(org):
    place = {"organisation": org.name}
    refuses(org.admin, "POST", "/teams", {"name": unique("new")} | place | ESTIMATE)
    refuses(org.admin, "PUT", f"/teams/{org.strict}", place | {"bounds": {}})
    refuses(org.admin, "DELETE", f"/teams/{org.strict}")
    refuses(org.admin, "POST", "/offboard", {"subject": f"team:{org.strict}"}, error="403 .*offboard a team whose")
    org.admin.call("POST", "/offboard", {"subject": f"team:{org.loose}"})
    assert "bounds" not in org.admin.call("PUT", f"/teams/{org.loose}", place | {"bounds": {}})


def test_a_scoped_role_cannot_loosen_by_moving_users(admin, org):
    user = f"/users/{org.strict}"
    refuses(org.admin, "PUT", user, {"team": org.loose})
    refuses(org.admin, "POST", "/keys", {"owner": {"user": org.strict, "team": org.loose}})
    org.admin.call("PUT", user, {"team": org.plain})
    org.admin.call("DELETE", user)
    refuses(org.admin, "PUT", user, {"team": org.loose})
    org.admin.call("POST", "/users", {"name": unique("new"), "team": org.loose})
    admin.key(owner={"user": org.loose}, **ESTIMATE)
    refuses(org.admin, "PUT", f"/users/{org.loose}", {"team": org.strict})


def test_a_scoped_role_cannot_rotate_its_way_to_estimates(admin, org):
    for fields in ({"owner": {"team": org.strict}, **ESTIMATE}, {"owner": {"user": org.strict, "team": org.loose}}):
        refuses(org.admin, "POST", f"/keys/{admin.key(**fields)['id']}/rotate", {})


def test_a_key_in_an_estimating_team_keeps_its_user_from_strict_places(org):
    key = org.admin.key(owner={"user": org.loose, "team": org.loose})
    for place in ({"team": org.strict}, {"organisation": org.name}):
        refuses(org.admin, "PUT", f"/users/{org.loose}", place)
    org.admin.revoke(key)
    org.admin.call("PUT", f"/users/{org.loose}", {"team": org.strict})


def test_an_export_unsets_a_later_mode_of_the_cluster(tmp_path):
    file = tmp_path / "export.toml"
    with running(NodeFile(tmp_path, found=True)) as node:
        file.write_text(node.run("export").stdout)
        node.admin.call("PUT", "/cluster/settings", ESTIMATE)
        node.shown("apply", file, "--prune")
        assert modes(node.admin) == {}


def warns_of(file, subject):
    def is_logged():
        lines = (file.folder / "node.log").read_text().splitlines()
        return any("differs from the cluster" in it and subject in it for it in lines)

    eventually(is_logged, what=f"a warning about {subject}")


def test_a_restart_only_warns_of_modes_that_differ(tmp_path):
    file = NodeFile(tmp_path, found=True)
    file.before = FILE
    with running(file) as node:
        assert run("config", "validate", file.path).returncode == 0
        node.admin.call("PUT", "/cluster/settings", {})
        node.admin.call("PUT", "/organisations/acme", {"bounds": {}})
    with running(file) as node:
        warns_of(file, "cluster differs in bounds")
        warns_of(file, "organisation acme")
        assert modes(node.admin) == {"search": "estimate", "app": "strict"}


def test_level_4_neither_stores_nor_shows_a_mode(tmp_path):
    file = NodeFile(tmp_path, found=True)
    file.env, file.before = {**os.environ, "QUORATE_LEVELS": "1-4"}, 'bounds.mode = "estimate"'
    refused = file.refused()
    assert refused.returncode == 78 and "needs format level 5" in refused.stderr
    with running(file) as node:
        assert "needs format level 5" in node.run("doctor").stdout
        assert "bounds" not in node.admin.get("/export")
        assert not any("effective_bounds_mode" in it for it in (node.admin.key(), *node.admin.items("/keys")))


def test_files_set_export_and_unset_modes(tmp_path):
    file = tmp_path / "objects.toml"
    with running(NodeFile(tmp_path, found=True)) as node:

        def apply(text, *flags):
            file.write_text(text)
            return node.shown("apply", file, *flags)["changes"]

        assert len(apply(FILE, "--dry-run")) == 5 and modes(node.admin) == {}
        apply(FILE)
        assert apply(node.run("export").stdout) == []
        kept = node.admin.call(
            "POST", "/apply?keep_existing=true", {"organisations": [{"name": "acme", **ESTIMATE}], **STRICT}
        )
        assert len(kept["warnings"]) == 2 and modes(node.admin) == FILE_MODES
        assert len(apply(FILE.replace('mode = "strict", ', "").replace('bounds.mode = "estimate"', ""))) == 2
        assert len(apply('organisations = [{ name = "acme" }]\n[bounds]')) == 1
        assert modes(node.admin) == {"search": "estimate"}
        assert [it["action"] for it in node.admin.items("/audit") if it["object"] == "cluster"] == ["update"] * 2
    file.write_text(FILE.replace("Estimate", "estimat"))
    assert "line 4: teams[1].bounds.mode: unknown variant" in run("config", "validate", file).stderr


def test_an_import_of_several_log_entries_keeps_each_mode_with_its_key(admin):
    wanted = {f"bulk-{number}": "strict" if number % 3 else "estimate" for number in range(600)}
    keys = [{"label": it, "secret": f"sk-{it:x<32}", "bounds": {"mode": mode}} for it, mode in wanted.items()]
    admin.call("POST", "/apply", {"keys": keys})
    assert {it["label"]: it["bounds"]["mode"] for it in admin.items("/keys?search=bulk-&limit=1000")} == wanted


def test_the_modes_of_a_nodes_file_survive_a_snapshot_and_a_restore(tmp_path):
    file, copy = NodeFile(tmp_path / "old", found=True, snapshot_entries=100), NodeFile(tmp_path / "new")
    file.before, changed = FILE, FILE_MODES | {"acme": "estimate", "cluster": "strict"}
    with running(file) as node:
        assert modes(node.admin) == FILE_MODES
        node.admin.call("PUT", "/organisations/acme", ESTIMATE)
        for number in range(110):
            node.admin.call("PUT", "/teams/plain", {"description": str(number)})
        eventually(lambda: node.admin.status()["snapshot"], what="a snapshot")
        node.admin.call("PUT", "/cluster/settings", STRICT)
    with running(file) as node:
        assert modes(node.admin) == changed
        node.shown("snapshot", "save", tmp_path / "backup")
    place = ("--data-dir", copy.data, "--name", "new", "--peer-address", copy.peer)
    assert run("snapshot", "restore", tmp_path / "backup", *place).returncode == 0
    (copy.data / "admin-token").write_text(node.token)
    with running(copy) as node:
        assert modes(node.admin) == changed


def test_only_the_mode_waits_for_finalize(tmp_path):
    file = NodeFile(tmp_path, found=True)
    file.env, file.before = {**os.environ, "QUORATE_LEVELS": "1-4"}, FILE
    ended = file.refused()
    assert ended.returncode == 78 and "needs format level 5" in ended.stderr and "line " in ended.stderr
    file.env, file.before = None, ""
    writes = [
        ("POST", "/keys", {"budgets": [BUDGET], **ESTIMATE}),
        ("PUT", "/teams/search", STRICT),
        ("PUT", "/cluster/settings", ESTIMATE),
        ("POST", "/apply", {"keys": [{"sha256": "a" * 64, "budgets": [BUDGET], **STRICT}]}),
    ]
    with running(file) as node:
        for write in writes:
            refuses(node.admin, *write, error="level_too_low")
        assert node.admin.items("/budgets") == node.admin.items("/teams") == []
        node.shown("key", "set", node.admin.key()["id"], "--label", "renamed")
        node.shown("team", "create", "search", "--bounds-mode", "-")
        eventually(lambda: node.admin.get("/upgrade")["state"] == "can_finalize", what="an offer to finalize")
        node.shown("upgrade", "finalize", "-m", "all nodes upgraded")
        for write in writes:
            node.admin.call(*write)


def test_the_console_sets_and_shows_modes(console, gateway):
    admin = gateway.admin
    admin.call("POST", "/teams", {"name": "search"})
    key = f"keys/{admin.key(label='app', owner={'team': 'search'})['id']}"
    for place, choice, effect in (
        ("cluster", "Estimate", "Estimate"),
        ("teams/search", "Strict", "Strict"),
        (key, "Estimate", "Estimate"),
        (key, "Inherited", "Strict"),
    ):
        console.open(place)
        console.open_dialog("Edit")
        if place != "cluster":
            console.front.get_by_text("More settings").last.click()
        console.choose("Mode", choice)
        console.shows("Saving will change")
        console.submit("Save")
        console.open(key)
        console.shows(f"Cost bounds in effect{effect}")
