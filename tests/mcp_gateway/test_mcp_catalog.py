"""A server as an object of the catalogue: files, apply, export, the audit log, deletion, and pinned definitions."""

import contextlib
import shutil

import pytest
from mcp_world import SPENT, PatientClient, World

from support.admin import Refused
from support.gateway import started
from support.mcp import OLD, Server
from support.wait import eventually

HIDDEN = "mcp_tool_not_approved"


@pytest.fixture(scope="module")
def gateway(tmp_path_factory):
    with started(tmp_path_factory.mktemp("catalog"), "[alerts]\ninterval_ms = 100") as gateway:
        yield gateway


@pytest.fixture
def world(gateway):
    with World(gateway.admin, [gateway.url]) as world:
        yield world


def tools(world):
    return {tool["name"]: tool for tool in world.admin.items(f"{world.path}/tools")}


def approve(world, tool):
    world.write("POST", f"{world.path}/approve", tools={tool["name"]: tool["digest"]})


def wait_for_alert(world, kind, state):
    expected = {"kind": kind, "subject": world.subject, "state": state}.items()
    eventually(lambda: any(expected <= alert.items() for alert in world.admin.items("/alerts")), 60, state)


def pin_and_change(world):
    world.configure(pin_tools=True)
    client = world.client(world.key())
    assert client.tool_names() == ["echo", "other", "slow"]
    world.add_tool("echo", description="changed")
    assert client.tool_names() == ["other", "slow"]
    return client


def test_a_changed_or_new_tool_is_hidden_until_that_version_is_approved(world):
    client = pin_and_change(world)
    world.add_tool("added")
    assert [client.outcome(tool) for tool in ("echo", "added", "other")] == [HIDDEN, HIDDEN, "ok"]
    merged = world.client(world.key(), OLD, is_merged=True)
    assert (len(merged.tool_names()), merged.outcome(f"{world.name}__echo"), len(world.calls)) == (2, HIDDEN, 1)
    wait_for_alert(world, "mcp_tool_changed", "firing")
    reviewed = tools(world)
    assert [reviewed[tool]["state"] for tool in ("echo", "added", "other")] == ["changed", "new", "approved"]
    assert [reviewed["echo"][it]["description"] for it in ("approved_definition", "definition")] == ["echo", "changed"]

    world.add_tool("echo", description="changed", annotations={"readOnlyHint": True})
    newest = tools(world)["echo"]
    with pytest.raises(Refused, match=": 422 "):
        approve(world, reviewed["echo"])
    approve(world, newest)
    approve(world, reviewed["added"])
    assert (len(client.tool_names()), client.outcome("echo")) == (4, "ok")
    wait_for_alert(world, "mcp_tool_changed", "resolved")
    assert newest["digest"] in str(world.admin.items("/audit"))


def test_a_change_is_found_without_a_list_and_can_be_taken_back(world):
    world.configure(pin_tools=True)
    assert world.client(world.key()).outcome("echo") == "ok"
    client, original = world.client(world.key()), world.definitions["echo"]
    world.add_tool("echo", unknown=1)
    assert client.outcome("echo") == HIDDEN
    wait_for_alert(world, "mcp_tool_changed", "firing")
    world.definitions["echo"] = dict(reversed(original.items()))
    assert (client.outcome("echo"), tools(world)["echo"]["state"]) == ("ok", "approved")
    wait_for_alert(world, "mcp_tool_changed", "resolved")


def test_a_tool_that_only_one_caller_sees_stays_up_for_approval(world):
    world.configure(pin_tools=True, forward_headers=["x-user"])
    world.methods["tools/list"] = lambda it: {"tools": [world.definitions[it.headers.get("x-user", "echo")]]}
    assert list(tools(world)) == ["echo"]
    client = world.client(world.key(), headers={f"x-mcp-{world.name}-x-user": "other"})
    assert client.tool_names() == []
    approve(world, tools(world)["other"])
    assert client.tool_names() == ["other"]


def test_pins_survive_apply(world):
    client, document = pin_and_change(world), world.admin.get("/export")
    for server in document["mcp_servers"]:
        server["price"] = "0.02"
    assert world.write("POST", "/apply?prune=true", **document)["changes"]
    assert client.tool_names() == ["other", "slow"]


@contextlib.contextmanager
def restarted(file):
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        yield
    finally:
        process.kill()


@pytest.mark.campaign
def test_pins_survive_a_restart_and_a_restored_snapshot(tmp_path):
    snapshot = tmp_path / "all.snapshot"
    with contextlib.ExitStack() as stack:
        with started(tmp_path) as gateway:
            client = pin_and_change(stack.enter_context(World(gateway.admin, [gateway.url])))
            assert gateway.run("snapshot", "save", snapshot).returncode == 0
        file = gateway.file
        with restarted(file):
            assert client.tool_names() == ["other", "slow"]
        shutil.rmtree(file.data)
        place = ("--data-dir", file.data, "--name", "restored", "--peer-address", file.peer)
        restored = gateway.run("snapshot", "restore", snapshot, *place)
        assert restored.returncode == 0, restored.stderr
        with restarted(file):
            assert client.tool_names() == ["other", "slow"]


def test_a_reused_name_keeps_its_budgets_but_not_its_pins_or_access(world):
    world.configure(pin_tools=True)
    world.write("POST", "/budgets", subject=world.subject, unit="usd", limit="0.02")
    key = world.key()
    assert world.client(key).outcome("echo") == "ok"
    with pytest.raises(Refused, match="still_used"):
        world.write("DELETE", world.path)
    world.write("PUT", f"/keys/{key['id']}", mcp=[])
    world.write("DELETE", world.path)
    with pytest.raises(Refused, match=world.name):
        world.key()
    with Server() as successor:
        successor.add_tool("echo", description="another")
        world.configure(url=successor.url, pin_tools=True)
        old, new = world.client(key), world.client(world.key())
        assert [it.outcome("echo") for it in (old, new, new)] == ["mcp_not_allowed", "ok", SPENT]
        assert (len(world.calls), len(successor.calls)) == (1, 1)


def test_a_soft_budget_of_a_server_fires(world):
    world.write("PUT", "/soft-budgets", subject=world.subject, unit="usd", window="month", limit="0.01")
    client = world.client(world.key())
    assert [client.outcome("echo"), client.outcome("echo")] == ["ok", "ok"]
    wait_for_alert(world, "budget_threshold", "firing")


FILE = """
[[mcp_servers]]
name = "search"
url = "URL"
credential = "${env:SEARCH_TOKEN}"
headers = { x-account = "canary-header" }
prices = { echo = "0.5" }
[[teams]]
name = "agents"
mcp = ["search/echo"]
[[budgets]]
subject = "mcp:search/echo"
unit = "usd"
limit = "1"
"""


def test_a_server_from_a_file_is_exported_applied_and_pruned_without_showing_secrets(tmp_path):
    environment = {"SEARCH_TOKEN": "canary-token"}
    with Server() as server, started(tmp_path, FILE.replace("URL", server.url), environment) as gateway:
        admin = gateway.admin
        key = admin.key(label="agent", owner={"team": "agents"}, mcp=["search"])
        document = admin.get("/export")
        assert admin.call("POST", "/apply?prune=true", document)["changes"] == []
        oauth = {"grant": "client_credentials", "client_id": "gateway", "client_secret": "canary-client"}
        servers = [
            document["mcp_servers"][0] | {"description": "edited"},
            {"name": "shared", "url": server.url, "credential": "canary-shared"},
            {"name": "oauth", "url": server.url, "oauth": oauth},
        ]
        shown = [admin.call("POST", f"/apply?dry_run={it}", {"mcp_servers": servers}) for it in ("true", "false")]
        shown += [admin.get(path) for path in ("/export", "/mcp-servers", "/mcp-servers/shared")]

        client = PatientClient(f"{gateway.url}/mcp/search", key["secret"])
        assert [client.outcome("echo") for _ in range(3)] == ["ok", "ok", SPENT]
        headers = server.received[-1].headers
        assert (headers["authorization"], headers["x-account"]) == ("Bearer canary-token", "canary-header")

        shown.append(admin.call("POST", "/apply?prune=true", document))
        assert [it["name"] for it in admin.items("/mcp-servers")] == ["search"]
        admin.revoke(key)
        document = {"teams": [{"name": "agents"}], "budgets": []}
        admin.call("POST", "/apply?prune=true", document)
        assert len(admin.items("/mcp-servers")) == len(admin.items("/budgets")) == 1
        shown.append(admin.call("POST", "/apply?prune=true", document | {"mcp_servers": []}))
        assert admin.items("/mcp-servers") == admin.items("/budgets") == []
        audit = str(admin.items("/audit"))
        assert "mcp-server shared" in audit
        assert "canary" not in str(shown) + audit + (tmp_path / "node.log").read_text()


def test_concurrent_calls_share_one_list(world):
    def slow_list(_):
        lists.append(world.release.wait(0.3))
        return {"tools": list(world.definitions.values())}

    lists, world.methods["tools/list"], world.urls = [], slow_list, world.urls[:1]
    world.configure(pin_tools=True)
    assert set(world.pool.map(world.client(world.key()).outcome, ["echo"] * 4)) == {"ok"}
    assert len(lists) == 1
