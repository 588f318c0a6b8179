"""The region and retention of guardrail services and MCP servers, and the keys that `quorate doctor` names."""

import contextlib
import json
import os
import re

import httpx
import pytest

from support import mcp
from support.admin import Admin, Refused
from support.command import run
from support.gateway import Gateway, started
from support.node_file import NodeFile
from support.wait import eventually

EU = {"region": "eu", "zero_retention": True}
HOOK = {"kind": "webhook", "action": "block", "provider": "hook"}
FILE = """
providers = [{ name = "hook", base_url = "URL" }]
guardrails = [
  { name = "cards", kind = "pii", action = "mask" },
  { name = "hook", kind = "webhook", action = "block", provider = "hook", region = "eu", zero_retention = true },
]
mcp_servers = [{ name = "plain", url = "URL" }, { name = "wiki", url = "URL", region = "us" }]
"""


@pytest.fixture(scope="module")
def server():
    with mcp.Server() as server:
        yield server


@pytest.fixture(scope="module")
def shared_node(tmp_path_factory):
    with started(tmp_path_factory.mktemp("placement")) as node:
        yield node


@pytest.fixture
def node(shared_node, server):
    """A node that has only the provider `hook`."""
    tables = {table: [] for table in ("keys", "teams", "mcp_servers", "routes", "models", "guardrails")}
    providers = [{"name": "hook", "base_url": server.url}]
    shared_node.admin.call("POST", "/apply?prune=true&revoke_keys=true", {**tables, "providers": providers})
    return shared_node


@contextlib.contextmanager
def running(file):
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        yield Gateway(file)
    finally:
        process.kill()


def declared(service):
    return {field: service[field] for field in EU if field in service}


def findings(node, state="warn"):
    return [it for it in json.loads(node.run("doctor", "-o", "json").stdout) if (it["check"], it["state"]) == ("keys", state)]


def labels(finding):
    return set(re.findall(r'key \d+ "(.*?)"', finding["said"]))


@pytest.mark.parametrize(("command", "table"), [("guardrail", "guardrails"), ("mcp", "mcp_servers")])
def test_a_declaration_is_a_field_of_its_service(node, server, command, table):
    admin, path = node.admin, f"/{table.replace('_', '-')}/it"
    spec = HOOK if command == "guardrail" else {"url": server.url, "credential": "s3cret"}
    first = admin.call("PUT", path, spec | {"region": "eu"})
    changed = node.shown(command, "set", "it", "--zero-retention", "true")
    assert declared(changed) == EU and changed["revision"] > first["revision"]
    audit = admin.items("/audit")
    assert (audit[0]["before"], audit[0]["after"]) == ({"zero_retention": None}, {"zero_retention": True})
    assert audit[1]["after"]["region"] == "eu" and "s3cret" not in json.dumps(audit)

    exported = admin.get("/export")
    assert admin.call("POST", "/apply", exported)["changes"] == []
    assert declared(node.shown(command, "set", "it", "--region", "-", "--zero-retention", "-")) == {}
    admin.call("POST", "/apply?keep_existing=true", exported)
    assert declared(admin.get(path)) == {}
    assert [it["after"] for it in admin.call("POST", "/apply", exported)["changes"]] == [EU]

    admin.call("PUT", "/organisations/acme", {})
    for role in ({"role": "operator"}, {"role": "org_admin", "owner": {"organisation": "acme"}}):
        other = Admin(node.admin_url, admin.key(**role)["secret"])
        for call in (("PUT", path, spec | {"region": "us"}), ("POST", "/apply", {table: [spec | {"name": "it"}]})):
            with pytest.raises(Refused, match="403"):
                other.call(*call)
    for field, wrong in (("region", ["eu"]), ("zero_retention", "perhaps")):
        with pytest.raises(Refused, match=f"400.*{field}"):
            admin.call("PUT", path, spec | {field: wrong})
    assert declared(admin.get(path)) == EU


def test_an_omitted_declaration_stays_as_long_as_the_guardrail_can_have_it(node):
    steps = [(EU, EU), ({}, EU), ({"zero_retention": None}, {"region": "eu"}), ({"kind": "pii", "provider": None}, {})]
    for fields, stored in steps:
        assert declared(node.admin.call("PUT", "/guardrails/it", HOOK | fields)) == stored


def test_a_built_in_guardrail_declares_nothing(node, tmp_path):
    spec, path = {"name": "cards", "kind": "pii", "action": "mask", "region": "eu"}, tmp_path / "node.json"
    for call in (("/guardrails", spec), ("/apply?dry_run=true", {"guardrails": [spec]})):
        with pytest.raises(Refused, match=r"400.*takes no `region`"):
            node.admin.call("POST", *call)
    path.write_text(json.dumps({"guardrails": [spec]}))
    assert re.search(r"guardrails\[0\].*takes no `region`", run("config", "validate", path).stderr)


def test_declarations_of_a_nodes_file_survive_a_restore_and_end_with_their_service(tmp_path, server):
    file, copy = NodeFile(tmp_path / "old", found=True), NodeFile(tmp_path / "new")
    file.before = FILE.replace("URL", server.url)
    with running(file) as node:
        node.shown("snapshot", "save", tmp_path / "backup")
        node.admin.call("DELETE", "/mcp-servers/wiki")
        assert declared(node.admin.call("POST", "/mcp-servers", {"name": "wiki", "url": server.url})) == {}
    place = ("--data-dir", copy.data, "--name", "new", "--peer-address", copy.peer)
    assert run("snapshot", "restore", tmp_path / "backup", *place).returncode == 0
    (copy.data / "admin-token").write_text(node.token)
    with running(copy) as node:
        services = node.admin.items("/guardrails") + node.admin.items("/mcp-servers")
        assert [declared(it) for it in services] == [{}, EU, {}, {"region": "us"}]


@pytest.mark.parametrize(
    ("fields", "models", "is_met"),
    [
        ({}, {}, False),
        (EU, {"a": {"region": "us"}}, True),
        ({}, {"a": EU, "b": EU}, True),
        ({}, {"a": EU, "b": {"region": "eu"}}, False),
        ({"zero_retention": True}, {"a": {"region": "eu"}}, True),
        ({"region": "us"}, {"a": EU}, False),
        ({"zero_retention": False}, {"a": EU}, False),
        ({}, {"a": {}, "omni-moderation-latest": EU}, False),
        ({"kind": "openai_moderation"}, {"a": {}, "omni-moderation-latest": EU}, True),
        ({"kind": "openai_moderation", "model": "a"}, {"a": {}, "omni-moderation-latest": EU}, False),
        ({"kind": "pii", "provider": None}, {}, True),
    ],
)
def test_a_guardrail_without_a_declaration_takes_that_of_its_models(node, fields, models, is_met):
    for name, place in models.items():
        node.admin.model(f"hook/{name}", "hook", upstream_model=name, **place)
    node.admin.call("PUT", "/guardrails/it", HOOK | fields)
    node.admin.key(guardrails=["it"], **EU)
    assert (findings(node) == []) == is_met


def test_the_doctor_names_each_key_that_needs_a_service_and_its_remedy_works(node, server):
    admin, guarded = node.admin, {"guardrails": ["it"]}
    admin.call("PUT", "/guardrails/it", HOOK)
    admin.call("PUT", "/mcp-servers/wiki", {"url": server.url, **guarded})
    admin.call("PUT", "/teams/guarded", guarded)
    for name, place in (("near", EU), ("far", {})):
        admin.model(name, "hook", **place)
        admin.route(name, name, **guarded)
    admin.route("cached", "near", cache={"ttl_ms": 60_000, "semantic": {"embedding_route": "near", "threshold": 0.9}})
    admin.call("PUT", "/teams/far", {"allowed_models": ["far"]})
    affected = {
        "own": guarded,
        "team": {"owner": {"team": "guarded"}},
        "route": {"allowed_models": ["near"]},
        "embedder": {"allowed_models": ["cached"]},
        "server": {"mcp": ["wiki"]},
    }
    for label, fields in (affected | {"no model in its region": {}}).items():
        admin.key(label=label, **EU | {"allowed_models": ["far"]} | fields)
    admin.key(label="all routes", **EU)
    admin.key(label="limited by its team", owner={"team": "far"}, **EU)
    admin.key(label="no needs", mcp=["wiki"])
    admin.revoke(admin.key(label="revoked", **EU))
    found = findings(node)
    assert [labels(it) for it in found] == [{*affected, "all routes"}, {"server"}]
    for finding in found:
        node.shown(*re.search("`quorate (.*)`", finding["next"])[1].split())
    assert findings(node) == []


def test_the_doctor_warns_of_passthrough_and_only_notes_replays_and_uploads(node, server):
    admin = node.admin
    admin.provider("open", server.url)
    admin.call("PUT", "/guardrails/cards", {"kind": "pii", "action": "mask"})
    admin.model("m", "hook")
    admin.route("guarded", "m", guardrails=["cards"])
    admin.route("plain", "m")
    admin.key(label="free", passthrough=["open"])
    assert findings(node) == findings(node, "ok") == []
    admin.key(label="listed", passthrough=["hook"], allowed_models=["plain"])
    admin.key(label="guarded", passthrough=["hook"], allowed_addresses=["127.0.0.1"], end_user="required")
    admin.key(label="placed", passthrough=["open"], region="eu")
    admin.key(label="replay", zero_retention=True)
    admin.key(label="upload", end_user="required")
    assert [labels(it) for it in findings(node)] == [{"listed"}, {"placed"}, {"guarded"}]
    assert [labels(it) for it in findings(node, "ok")] == [{"listed"}, {"replay"}, {"guarded", "upload"}]


def test_the_doctor_names_the_keys_whose_sessions_a_forced_parameter_refuses(node):
    forced = {"forced": {"temperature": 0, "max_tokens": 100}}
    for name in ("gpt-realtime", "chat"):
        node.admin.model(name, "hook", upstream_model=name)
        node.admin.route(name, name, parameters=forced)
        node.admin.key(label=name, allowed_models=[name])
    (found,) = findings(node)
    assert labels(found) == {"gpt-realtime"} and "temperature" in found["said"] and "drop_unsupported" in found["next"]
    route = {"targets": [{"model": "gpt-realtime"}], "parameters": forced | {"drop_unsupported": ["temperature"]}}
    node.admin.call("PUT", "/routes/gpt-realtime", route)
    assert findings(node) == []


def test_the_doctor_notes_advisers_and_what_a_request_can_ask_of_a_service(node, server):
    admin = node.admin
    admin.provider("open", server.url)
    admin.call("PUT", "/guardrails/it", HOOK)
    admin.model("m", "open", **EU)
    admin.route("m", "m")
    keys = {"free": {}, "listed": {"allowed_models": ["m"]}, "placed": {"region": "eu"}, "asks": {"guardrails": ["it"]}}
    for label, fields in keys.items():
        admin.key(label=label, **fields)
    asked, named = findings(node, "ok")
    assert labels(asked) == {"asks"} and labels(named) == {"listed", "placed"} and "adviser" in named["said"]
    node.shown(*re.search("`quorate (.*)`", asked["said"])[1].split())
    assert findings(node, "ok") == [named]


@contextlib.contextmanager
def listening(node, server, key):
    """Yields the lines of a stream of notifications at `/mcp`."""
    eventually(lambda: not server.listeners, what="the end of earlier streams")
    request = mcp.Client(f"{node.url}/mcp", key["secret"]).build("subscriptions/listen", notifications={"toolsListChanged": True})
    with contextlib.closing(mcp.Client.http.send(request, stream=True)) as stream:
        assert "event-stream" in stream.headers["content-type"], stream.read()
        eventually(lambda: server.listeners, what="an open stream")
        yield stream.iter_lines()


def test_one_servers_guardrail_does_not_silence_the_others(node, server):
    with mcp.Server() as other:
        node.admin.call("PUT", "/guardrails/it", HOOK)
        node.admin.call("PUT", "/mcp-servers/guarded", {"url": other.url, "guardrails": ["it"], **EU})
        node.admin.call("PUT", "/mcp-servers/wiki", {"url": server.url, **EU})
        with listening(node, server, node.admin.key(mcp=["guarded", "wiki"], **EU)) as lines:
            server.notify("notifications/tools/list_changed")
            assert any("tools/list_changed" in line for line in lines)


@pytest.mark.parametrize("flag", ["--region=eu", "--zero-retention=true", "--guardrail=cards"])
def test_a_new_rule_of_its_key_ends_a_listener(node, server, flag):
    node.admin.call("PUT", "/guardrails/cards", {"kind": "pii", "action": "mask"})
    node.admin.call("PUT", "/mcp-servers/wiki", {"url": server.url})
    key = node.admin.key(mcp=["wiki"])
    with listening(node, server, key) as lines:
        node.shown("key", "set", str(key["id"]), flag)
        server.notify("notifications/tools/list_changed")
        assert not any("tools/list_changed" in line for line in lines)


def test_a_custom_method_is_admitted_like_a_tool(node, server):
    server.methods["shop/order"] = lambda _: {}
    node.admin.call("PUT", "/mcp-servers/wiki", {"url": server.url})
    node.admin.call("POST", "/apply", {"organisations": [{"name": "shop"}], "budgets": [{"subject": "end-user:shop/bob", "limit": "0 requests"}]})
    key = node.admin.key(mcp=["wiki"], owner={"organisation": "shop"}, end_user="required")["secret"]
    for user in ("ann", "bob", None):
        before, headers = len(server.received), {"x-quorate-end-user": user} if user else {}
        reply = mcp.Client(f"{node.url}/mcp/wiki", key, headers=headers).request("shop/order")
        assert ("result" in reply) == (len(server.received) > before) == (user == "ann"), reply


def test_the_doctors_output_is_bounded(node, server):
    names = [f"s{number}" for number in range(25)]
    keys = [{"label": it, "secret": f"sk-{it:x<32}", "region": "eu", "mcp": names} for it in names]
    node.admin.call("POST", "/apply", {"mcp_servers": [{"name": it, "url": server.url} for it in names], "keys": keys})
    *shown, rest = findings(node)
    assert [len(labels(it)) for it in shown] == [10] * 20
    assert "and 15 more" in shown[0]["said"] and rest["said"].startswith("5 more")


@pytest.mark.parametrize("declares", [False, True])
def test_finalize_needs_declarations_or_consent_for_the_keys_that_it_would_refuse(tmp_path, server, declares):
    file = NodeFile(tmp_path, found=True)
    file.env, file.before = {**os.environ, "QUORATE_LEVELS": "1-4"}, FILE.replace("URL", server.url)
    ended = file.refused()
    assert ended.returncode == 78 and "guardrails[1]: the cluster is at level 4, but this change needs format level 5" in ended.stderr
    file.env, file.before = None, ""
    declare, finalize = ("mcp", "set", "wiki", "--region", "eu"), ("upgrade", "finalize", "-m", "all nodes upgraded")
    with running(file) as node:
        node.shown("mcp", "create", "wiki", "--url", server.url, "--credential", "s3cret")
        key = node.admin.key(label="app", region="eu", mcp=["wiki"])["secret"]

        def reaches_the_server():
            before = len(server.received)
            hello = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "app", "version": "1"}}
            headers = {"authorization": f"Bearer {key}", "accept": "application/json, text/event-stream"}
            body = {"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": hello}
            httpx.post(f"{node.url}/mcp/wiki", json=body, headers=headers, timeout=60)
            return len(server.received) > before

        assert "level 5" in node.run(*declare).stderr
        eventually(lambda: node.admin.get("/upgrade")["state"] == "can_finalize", what="an offer to finalize")
        assert "once the upgrade is finalized" in findings(node)[0]["said"]
        for words, code in ((("upgrade", "status"), 0), (finalize, 7)):
            ended = node.run(*words)
            assert ended.returncode == code and '"app"' in ended.stderr and "--region mcp:wiki=eu" in ended.stderr
        assert node.admin.get("/upgrade")["level"] == 4 and reaches_the_server()
        if declares:
            finalize_with_declarations(node, server, finalize)
        else:
            assert node.shown(*finalize, "--accept-refusals")["level"] == 5
            assert not reaches_the_server()
            node.shown(*declare)
        assert reaches_the_server() and findings(node) == []
        assert server.received[-1].headers["authorization"] == "Bearer s3cret"


def finalize_with_declarations(node, server, finalize):
    admin = node.admin
    admin.provider("hook", server.url)
    admin.call("PUT", "/guardrails/it", HOOK)
    admin.key(guardrails=["it"], **EU)
    flags = " ".join(re.findall("finalize with `(.*?)`", node.run("upgrade", "status").stderr)).split()
    wrong = {"mcp:wiki=us": "one region", "mcp:lost=eu": "does not exist", "wiki=eu": "mcp:NAME", "eu": "one region"}
    for value, words in wrong.items():
        assert words in node.run(*finalize, *flags, "--region", value).stderr
    assert "guardrail it" in node.run(*finalize, "--region", "mcp:wiki=eu").stderr
    operator = Admin(node.admin_url, admin.key(role="operator")["secret"])
    operator.http.headers["x-quorate-reason"] = "upgraded"
    with pytest.raises(Refused, match="403"):
        operator.call("POST", "/upgrade/finalize", {"from": 4, "services": {"mcp:wiki": EU}})
    assert admin.get("/upgrade")["level"] == 4
    assert node.shown(*finalize, *flags)["level"] == 5
    assert all(fields in [it["after"] for it in admin.items("/audit")[:2]] for fields in (EU, {"region": "eu"}))
