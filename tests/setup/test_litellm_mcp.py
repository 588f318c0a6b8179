"""LiteLLM's MCP servers, and the permissions of its keys and teams for them."""

import json

import pytest

from support.command import run
from support.gateway import started
from support.litellm import hashed
from support.mcp import Client, Server

URL = "https://tools.example.com/mcp"
CLIENT = {"client_id": "me", "token_url": URL}
CONFIG = """
general_settings: {master_key: sk-master}
litellm_settings: {mcp_aliases: {wiki: wiki_server}}
guardrails: [{guardrail_name: leaks, litellm_params: {guardrail: hide-secrets, mode: pre_mcp_call, default_on: true}}]
mcp_servers:
  search:
    url: os.environ/TOOLS_URL
    auth_type: bearer_token
    auth_value: os.environ/TOOLS_TOKEN
    allowed_tools: [echo, read, delete]
    disallowed_tools: [delete]
    access_groups: [research]
  wiki_server: {url: os.environ/TOOLS_URL, allow_all_keys: true, rpm: 60, max_concurrent_requests: 4}
"""


def translate(folder, settings):
    config = {"mcp_servers": {"s": {"url": URL, **settings}}, "general_settings": {"master_key": "sk-master"}}
    (folder / "config.yaml").write_text(json.dumps(config))
    done = run("import", "litellm", folder / "config.yaml", "-o", "json", T="canary", T_HEADER="canary")
    assert "canary" not in done.stdout and "before you use" not in done.stderr, done
    result = json.loads(done.stdout)
    return result["config"], {it["setting"].rpartition(".")[2] for it in result["report"] if it["verdict"] == "unsupported"}


@pytest.mark.parametrize(
    ("theirs", "ours", "reported"),
    [
        ({"transport": "http", "timeout": 1.5, "odd": 1}, {"timeouts": {"total_ms": 1500}}, "odd"),
        ({"alias": "my__web.search_"}, {"name": "my_web_search"}, "s"),
        ({"auth_type": "bearer_token", "authentication_token": "Bearer t"}, {"credential": "t"}, ""),
        ({"auth_type": "api_key", "auth_value": "os.environ/T"}, {"headers": {"x-api-key": "${env:T}"}}, ""),
        ({"auth_type": "basic", "auth_value": "a:b"}, {"headers": {"authorization": "Basic YTpi"}}, ""),
        ({"auth_type": "token", "auth_value": "os.environ/T"}, {"headers": {"authorization": "${env:T_HEADER}"}}, "auth_value"),
        ({"auth_type": "true_passthrough"}, {"forward_headers": ["authorization"]}, "auth_type"),
        (
            {"static_headers": {"X-A": 1}, "extra_headers": ["X-A", "X-B"]},
            {"headers": {"x-a": "1"}, "forward_headers": ["x-b"]},
            "extra_headers",
        ),
        (
            {"auth_type": "oauth2", "oauth2_flow": "client_credentials", "client_secret": "os.environ/T", "scopes": "a b", **CLIENT},
            {"oauth": {"grant": "client_credentials", "client_secret": "${env:T}", "scopes": ["a", "b"], **CLIENT}},
            "",
        ),
        ({"auth_type": "oauth2", "oauth2_flow": "authorization_code"}, {"oauth": {"grant": "authorization_code"}}, "oauth2_flow"),
        (
            {"auth_type": "oauth2_token_exchange", "client_id": "me", "token_exchange_endpoint": URL},
            {"oauth": {"grant": "token_exchange", **CLIENT}},
            "",
        ),
        (
            {"mcp_info": {"mcp_server_cost_info": {"default_cost_per_query": 7e-5, "tool_name_to_cost_per_query": {"a": 0.25}}}},
            {"price": "0.00007", "prices": {"a": "0.25"}},
            "",
        ),
    ],
)
def test_a_setting_is_translated_and_a_difference_is_reported(tmp_path, theirs, ours, reported):
    config, unsupported = translate(tmp_path, theirs)
    assert (config["mcp_servers"], unsupported) == ([{"name": "s", "url": URL, **ours}], set(reported.split()))


def test_a_server_that_would_not_work_is_left_out(tmp_path):
    for settings in [
        {"transport": "stdio", "env": {"KEY": "canary"}},
        {"transport": "sse"},
        {"spec_path": "openapi.json"},
        {"auth_type": "aws_sigv4"},
        {"auth_type": "oauth2"},
        {"static_headers": {"a": "Bearer ${OF_USER}"}},
        {"url": "os.environ/ABSENT"},
        {"url": ["canary"]},
    ]:
        config, unsupported = translate(tmp_path, settings)
        assert (config.get("mcp_servers"), unsupported) == (None, {"s"}), settings


def test_a_server_that_loses_a_restriction_is_granted_to_nobody(tmp_path):
    for name, value in {"disallowed_tools": ["a"], "allowed_params": {"a": []}, "available_on_public_internet": False}.items():
        config, unsupported = translate(tmp_path, {name: value})
        assert (config["keys"][0]["mcp"], unsupported) == ([], {name})


def permission(**fields):
    return {"object_permission_id": "p", "object_permission": fields}


def test_imported_keys_keep_their_tools_and_get_no_others(tmp_path):
    config, rows = tmp_path / "config.yaml", tmp_path / "rows.json"
    config.write_text(CONFIG)
    with Server() as server:
        server.add_tool("read")
        server.add_tool("delete")
        variables = {"TOOLS_URL": server.url, "TOOLS_TOKEN": "shared"}
        search_id = hashed(f"search|{server.url}|http|bearer_token|")[:32]
        search, wiki = {"search__echo", "search__read"}, {"wiki__echo", "wiki__read", "wiki__delete"}
        keys = {
            "sk-plain": ({}, wiki),
            "sk-id": (permission(mcp_servers=[search_id]), search),
            "sk-tools": (permission(mcp_tool_permissions={"search": ["read", "delete"]}), {"search__read"}),
            "sk-team": ({"team_id": "t"}, search),
            "sk-wider": ({"team_id": "t", **permission(mcp_servers=["search", "wiki_server"])}, search),
            "sk-user": ({"team_id": "t", "user_id": "u"}, {"search__echo"}),
            "sk-none": ({"team_id": "t", **permission(mcp_servers=["no-mcp-servers"])}, set()),
            "sk-unknown": ({"team_id": "t", **permission(mcp_servers=["gone"])}, set()),
            "sk-unjoined": ({"team_id": "t", "object_permission_id": "p"}, set()),
        }
        team = {"team_id": "t", "team_alias": "t", **permission(mcp_access_groups=["research"], agents=["a"])}
        user = {"user_id": "u", "user_email": "u", **permission(mcp_tool_permissions={"search": ["echo"]})}
        rows.write_text(json.dumps([team, user, *({"token": hashed(key), **row} for key, (row, _) in keys.items())]))
        tables = run("import", "litellm", config, **variables).stdout.replace("[node]\nlitellm_api = true", "")
        with started(tmp_path, tables, variables) as gateway:
            report = str(gateway.shown("import", "litellm-keys", rows, "--config", config, **variables)["report"])
            assert all(it in report for it in ("group gone", "object_permission.agents", "object_permission_id cannot"))
            for key, (_, tools) in {**keys, "sk-master": ({}, search | wiki)}.items():
                listed = Client(f"{gateway.url}/mcp", key).request("tools/list").get("result", {"tools": []})
                assert {it["name"] for it in listed["tools"]} == tools, key
            Client(f"{gateway.url}/mcp/search", "sk-id").call("echo")
            assert (len(server.calls), server.received[-1].headers["authorization"]) == (1, "Bearer shared")
            assert gateway.admin.get("/teams/t")["mcp"] == ["search/echo", "search/read"]
            assert gateway.admin.get("/mcp-servers/wiki")["guardrails"] == ["leaks"]
            assert len(gateway.admin.items("/budgets?subject=mcp:wiki")) == 2

            late = {"token": hashed("sk-late"), **keys["sk-none"][0]}
            rows.write_text(json.dumps([team, late]))
            gateway.shown("import", "litellm-keys", rows)
            assert Client(f"{gateway.url}/mcp", "sk-late").tool_names() == []
