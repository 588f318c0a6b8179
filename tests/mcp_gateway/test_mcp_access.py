"""Who may use which tools, prompts and resources, and what ends a stream."""

import httpx
import pytest
from mcp_world import World, text_of

from support.admin import Admin, Refused
from support.mcp import NEW, OLD, refusal_code
from support.wait import eventually


@pytest.fixture
def world(cluster):
    with World.of(cluster) as world:
        yield world


def add_tenants(world, of_organisation, of_team):
    name = world.name
    world.write(
        "POST",
        "/apply",
        organisations=[{"name": name, "mcp": of_organisation}],
        teams=[{"name": name, "organisation": name, "mcp": of_team}],
        users=[{"name": name, "team": name}],
    )


def with_role(cluster, role, mcp=None, **owner):
    return Admin(cluster.nodes[0].admin_url, cluster.admin.key(role=role, mcp=mcp, owner=owner)["secret"])


@pytest.mark.parametrize(
    "lists, allowed",
    [
        ((None, None, None), []),
        ((None, None, ["echo"]), ["echo"]),
        ((None, ["echo"], None), ["echo"]),
        ((["echo", "other"], None, None), ["echo", "other"]),
        ((["echo", "slow"], ["*"], ["echo", "other"]), ["echo"]),
        ((["*"], [], ["*"]), []),
    ],
)
def test_a_key_lists_and_calls_what_is_on_every_list(world, lists, allowed):
    of_organisation, of_team, own = (items and world.entries(*items) for items in lists)
    add_tenants(world, of_organisation, of_team)
    key = world.key(owner={"user": world.name}, mcp=own)
    single, merged = world.client(key), world.client(key, OLD, is_merged=True)
    assert merged.tool_names() == [f"{world.name}__{tool}" for tool in allowed]
    assert single.tool_names() == allowed if allowed else single.post("tools/list").status_code == 403
    for tool in ("echo", "other"):
        expected = "ok" if tool in allowed else "mcp_not_allowed"
        assert [single.outcome(tool), merged.outcome(f"{world.name}__{tool}")] == [expected] * 2
    assert [call["name"] for call in world.calls] == sorted(allowed * 2)
    assert httpx.get(f"{world.urls[0]}/v1/key", headers=single.headers).json()["mcp"] == world.entries(*allowed)


@pytest.mark.parametrize("is_merged", [False, True])
def test_the_list_covers_prompts_and_resources(world, is_merged):
    world.capabilities |= {"prompts": {}, "resources": {}}
    world.methods |= {
        "prompts/list": lambda _: {"prompts": [{"name": "open"}, {"name": "hidden"}]},
        "resources/list": lambda _: {"resources": [{"name": it, "uri": f"note:///{it}"} for it in ("open", "hidden")]},
        "prompts/get": lambda _: {"messages": []},
        "resources/read": lambda _: {"contents": []},
    }
    client = world.client(world.key("0", mcp=world.entries("open", "note:///open")), is_merged=is_merged)
    for kind, verb, field, reference in (
        ("prompts", "get", "name", "prompt"),
        ("resources", "read", "uri", "resource"),
    ):
        listed = client.request(f"{kind}/list")["result"]
        (name,) = (it[field] for it in listed[kind])
        assert listed["cacheScope"] == "private"
        assert "result" in client.request(f"{kind}/{verb}", **{field: name})
        hidden = {field: name.replace("open", "hidden")}
        completion = client.request("completion/complete", ref={"type": f"ref/{reference}", **hidden})
        for response in (client.request(f"{kind}/{verb}", **hidden), completion):
            assert response["error"]["data"]["code"] == "mcp_not_allowed"
    assert "error" in client.request("vendor/hidden")
    assert not any(b"hidden" in request.body for request in world.received)


def test_a_key_without_models_sees_the_budgets_that_its_tools_spend(world):
    add_tenants(world, None, [world.name])
    world.write("POST", "/budgets", subject=f"team:{world.name}", unit="usd", limit="5")
    client = world.client(world.key(owner={"team": world.name}, allowed_models=[]))
    limits = httpx.get(f"{world.urls[0]}/v1/key", headers=client.headers).json()["limits"]
    assert [limit["subject"] for limit in limits] == [f"team:{world.name}"]


def test_a_scoped_role_can_only_narrow_access(cluster, world):
    name, both, one = world.name, world.entries("echo", "other"), world.entries("echo")
    add_tenants(world, None, both)
    head, lead = with_role(cluster, "org_admin", organisation=name), with_role(cluster, "team_admin", team=name)
    assert [it.get("/me")["mcp"] for it in (head, lead)] == [[], both]
    assert name in world.admin.get("/me")["mcp"]
    owner = {"owner": {"user": name}}
    key = f"/keys/{head.key(mcp=one, **owner)['id']}"
    for caller, method, path, body in (
        (lead, "POST", "/keys", {"mcp": [name]}),
        (lead, "PUT", key, owner | {"mcp": both}),
        (lead, "PUT", key, owner | {"mcp": None}),
        (head, "POST", "/keys", {"mcp": one}),
        (head, "POST", "/teams", {"name": "new", "organisation": name, "mcp": one}),
        (head, "PUT", f"/teams/{name}", {"organisation": name, "mcp": [name]}),
        (head, "PUT", f"/teams/{name}", {"organisation": name}),
        (head, "PUT", f"/users/{name}", {"organisation": name}),
    ):
        with pytest.raises(Refused, match=r"403 .*may not .* mcp"):
            caller.call(method, path, body)
    with pytest.raises(Refused, match=": 403 "):
        head.call("POST", "/budgets", {"subject": world.subject, "unit": "requests", "limit": 0})
    assert head.call("PUT", f"/teams/{name}", {"organisation": name, "mcp": one})["mcp"] == one
    assert lead.call("PUT", key, owner | {"mcp": []})["mcp"] == []
    assert head.call("PUT", f"/users/{name}", {"organisation": name})["team"] is None


def test_a_role_cannot_move_a_user_to_more_than_its_own_list(cluster, world):
    add_tenants(world, [world.name], [])
    world.key(owner={"user": world.name}, mcp=None)
    home = {"organisation": world.name}
    with pytest.raises(Refused, match="by moving the user"):
        with_role(cluster, "org_admin", world.entries("echo"), **home).call("PUT", f"/users/{world.name}", home)
    assert with_role(cluster, "org_admin", **home).call("PUT", f"/users/{world.name}", home)["team"] is None


def test_a_narrowed_key_does_not_take_the_tools_of_its_team_along(world):
    add_tenants(world, None, [world.name])
    client = world.client(world.key(owner={"user": world.name}, mcp=world.entries("echo")))
    assert client.outcome("echo") == "ok"
    world.write("PUT", f"/users/{world.name}", organisation=world.name)
    assert client.outcome("echo") == "mcp_not_allowed"


def test_a_lead_rotates_a_key_only_if_the_team_has_what_the_key_may_use(cluster, world):
    add_tenants(world, None, None)
    lead, key = with_role(cluster, "team_admin", team=world.name), world.key(owner={"team": world.name})
    with pytest.raises(Refused, match="key's mcp"):
        lead.call("POST", f"/keys/{key['id']}/rotate", {})
    add_tenants(world, None, world.entries("echo"))
    assert lead.call("POST", f"/keys/{key['id']}/rotate", {})["secret"] != key["secret"]


def test_an_update_removes_the_list_of_a_key_only_with_null(world):
    path = f"/keys/{world.key()['id']}"
    assert world.write("PUT", path, label="renamed")["mcp"] == [world.name]
    assert world.write("PUT", path, mcp=None).get("mcp") is None


@pytest.mark.parametrize("cause, code", [("revocation", "invalid_api_key"), ("list", "mcp_not_allowed")])
def test_losing_access_ends_listeners_and_calls(world, cause, code):
    add_tenants(world, None, [world.name])
    key = world.key("1", owner={"team": world.name})
    with world.listening(world.client(key, OLD)) as old, world.listening(world.client(key, is_merged=True)) as new:
        call = world.start_slow_call(world.client(key))
        if cause == "revocation":
            world.admin.revoke(key)
        else:
            add_tenants(world, None, [])
        world.notify("notifications/tools/list_changed")
        assert b"list_changed" not in old.read() + new.read()
    assert refusal_code(call.result()) == code and "may have run" in text_of(call.result())
    eventually(lambda: not world.listeners, what="closed streams at the server")
    world.wait_for_ledger(key, assumed="0.01")


@pytest.mark.parametrize("is_merged", [False, True])
def test_a_running_call_survives_the_loss_of_another_tool(world, is_merged):
    key = world.key()
    call = world.pool.submit(world.client(key, is_merged=is_merged).call, f"{world.name}__" * is_merged + "slow")
    eventually(lambda: world.calls, what="a running call")
    world.write("PUT", f"/keys/{key['id']}", mcp=world.entries("slow"))
    world.release.set()
    assert text_of(call.result()) == "late"


def test_a_change_of_the_server_ends_its_listeners(world):
    with world.listening(world.client(world.key(), OLD)):
        world.configure(credential="new")
        eventually(lambda: not world.listeners, what="a closed stream at the server")


def test_a_queued_call_is_not_sent_after_its_key_was_narrowed(world):
    world.write("POST", "/budgets", subject=world.subject, unit="permits", limit=1)
    key, running = world.key(), world.start_slow_call(world.client(world.key()))
    queued = world.pool.submit(world.client(key, headers={"x-quorate-max-wait-ms": "30000"}).outcome, "echo")
    with pytest.raises(TimeoutError):
        queued.result(0.1)
    world.write("PUT", f"/keys/{key['id']}", mcp=world.entries("other"))
    world.release.set()
    assert (text_of(running.result()), queued.result(), len(world.calls)) == ("late", "mcp_not_allowed", 1)


@pytest.mark.campaign
@pytest.mark.parametrize("revision", [OLD, NEW])
def test_a_drain_ends_listeners_and_lets_calls_finish(own_cluster, revision):
    node = own_cluster.nodes[2]
    with World(own_cluster.admin, [node.client_url]) as world:
        client = world.client(world.key(), revision)
        with world.listening(client) as stream:
            call, stopped = world.start_slow_call(client), world.pool.submit(node.terminate)
            assert b"error" not in stream.read()
        world.release.set()
        assert text_of(call.result()) == "late"
        stopped.result()
