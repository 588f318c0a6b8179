"""The gateway as its agents' authorization server. Each step of a login reaches the next of three nodes."""

import asyncio
import contextlib
import hashlib
import json
import os
import re
import select
import signal
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from http.server import ThreadingHTTPServer
from types import MappingProxyType
from unittest.mock import AsyncMock

import httpx
import pytest
from access_agents import BACK, DEVICE_GRANT, POLICY, App, LoginSite, allow, links
from access_browser import Console
from access_contract import Contract
from access_mcp import METADATA, Browser
from access_site import bearer, chat, refusal, require, unique

from support.admin import Admin
from support.certificates import issue, server_context
from support.command import run
from support.mcp import Client, Exchange
from support.nodes import Member
from support.processes import Process, binary
from support.releases import released_binary
from support.wait import eventually


@pytest.fixture(scope="module")
def site(pytestconfig, tmp_path_factory):
    require(pytestconfig, ".npm-access", ".node")
    with contextlib.ExitStack() as stack:
        yield LoginSite(tmp_path_factory.mktemp("site")).begin(stack).serve_chat(stack)


@pytest.fixture
def user():
    return unique("user")


def error_of(response):
    return response.status_code, response.json()["error"]


def test_the_official_sdk_registers_logs_in_and_uses_tools_and_models_on_every_node(site, user):
    import httpx2
    import mcp
    from mcp.client.auth import OAuthClientProvider
    from mcp.client.streamable_http import streamable_http_client
    from mcp.shared.auth import AuthorizationCodeResult, OAuthClientMetadata

    assert "registration_endpoint" not in Client.http.get(f"{site.idp.url}/.well-known/openid-configuration").json()
    storage, visit = AsyncMock(**{"get_tokens.return_value": None, "get_client_info.return_value": None}), AsyncMock()

    async def come_back():
        return AuthorizationCodeResult(**httpx.URL(allow(visit.call_args.args[0], user).headers["location"]).params)

    async def call_twice():
        url = f"{site.url}/mcp"
        auth = OAuthClientProvider(
            url, OAuthClientMetadata(client_name="SDK", redirect_uris=[BACK]), storage, visit, come_back
        )
        async with (
            httpx2.AsyncClient(auth=auth, timeout=60) as http,
            mcp.Client(streamable_http_client(url, http_client=http)) as client,
        ):
            first = await client.call_tool("wiki__count", {})
            auth.context.token_expiry_time = 1
            return first, await client.call_tool("wiki__count", {})

    assert all(result.content[0].text.startswith("counted") for result in asyncio.run(call_twice()))
    first, refreshed = (call.args[0].access_token for call in storage.set_tokens.call_args_list)
    assert visit.call_count == 1 and first != refreshed and site.statuses(refreshed) == {200}
    assert [login["client"] for login in site.logins(user)] == ["SDK"]


def server_for(url, **headers):
    (server,) = Client.http.get(f"{url}{METADATA}/mcp", headers=headers).json()["authorization_servers"]
    return server


def test_clients_stay_with_the_issuer_until_it_accepts_the_redirect_uri_and_cannot_flood_it(site):
    def probes():
        return node.process.log.read_text().count("MCP clients are sent")

    # The issuer knows the balancer's address, and not a node's own.
    eventually(lambda: [server_for(site.url) for _ in site.nodes] == [site.url] * 3)
    node, began = site.nodes[0], time.monotonic()
    before = probes()
    assert server_for(node.url) == site.idp.url
    eventually(lambda: f"{node.url}/oauth/callback" in node.process.log.read_text())
    assert {server_for(node.url, host=f"localhost:{port}") for port in range(1, 31)} == {site.idp.url}
    assert probes() - before <= 1 + (time.monotonic() - began) // 10
    assert [server_for(site.url) for _ in site.nodes] == [site.url] * 3


def test_a_link_for_a_tool_servers_login_ends_with_the_agents_login(pytestconfig, tmp_path, user):
    require(pytestconfig, ".npm-access", ".node")
    (tmp_path / "data-key").write_text(run("secrets", "generate-key").stdout)
    with contextlib.ExitStack() as stack:
        site = LoginSite(tmp_path).begin(stack, nodes=1, agents=f'[secrets]\nkeys = ["${{file:{tmp_path}/data-key}}"]')
        site.serve_chat(stack)
        urls = {"token_url": f"{site.idp.url}/token", "authorization_url": f"{site.idp.url}/auth"}
        oauth = {"grant": "authorization_code", "client_id": "wiki", **urls}
        site.api.call("PUT", "/mcp-servers/wiki", {"url": site.tools.url, "oauth": oauth})
        tokens = [App(site).log_in(user)["access_token"] for _ in range(2)]
        offers = [Client.http.post(f"{site.url}/mcp/wiki/login", headers=bearer(it)).json()["url"] for it in tokens]
        assert site.post("revoke", token=tokens[0]).is_success
        assert [Client.http.get(it).status_code for it in offers] == [400, 200]


def test_clients_stay_with_the_issuer_while_a_server_exchanges_its_tokens(site, user):
    token = App(site).log_in(user)["access_token"]
    oauth = {"grant": "token_exchange", "client_id": "quorate", "token_url": f"{site.idp.url}/token"}
    eventually(lambda: [server_for(site.url) for _ in site.nodes] == [site.url] * 3)
    site.api.call("POST", "/mcp-servers", {"name": "exchanging", "url": site.tools.url, "oauth": oauth})
    try:
        site.api.made_known(site.api.call("PUT", "/teams/search", {"name": "search", "mcp": ["wiki", "exchanging"]}))
        assert [server_for(site.url) for _ in site.nodes] == [site.idp.url] * 3
        hello = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "app", "version": "1"}}
        body = {"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": hello}
        headers = bearer(token) | {"accept": "application/json, text/event-stream"}
        assert "sso.agents.enabled" in Client.http.post(f"{site.url}/mcp/exchanging", headers=headers, json=body).text
    finally:
        site.api.call("PUT", "/teams/search", {"name": "search", "mcp": ["wiki"]})
        site.api.call("DELETE", "/mcp-servers/exchanging")
    eventually(lambda: [server_for(site.url) for _ in site.nodes] == [site.url] * 3)


def test_a_login_and_an_issuers_token_share_the_users_key_budget_and_models(site, user):
    token = App(site).log_in(user)["access_token"]
    own = site.idp.token(f"{user}@example.com", sub=f"{user}+engineers")
    assert chat(site.url, token, "other").status_code in (403, 404)
    site.api.made_known(
        site.api.call("POST", "/budgets", {"subject": f"user:{user}@example.com", "unit": "requests", "limit": 2})
    )
    assert [chat(site.nodes[0].url, it).status_code for it in (token, own)] == [200, 200]
    assert site.statuses(token) == site.statuses(own) != {200}
    (account,) = site.api.items(f"/accounts?search={user}")
    assert len(account["token_keys"]) == 1
    assert httpx.get(f"{site.nodes[0].admin_url}/admin/v1/me", headers=bearer(token)).status_code == 401


def test_a_code_works_once_across_all_nodes(site, user):
    app = App(site)
    code = app.code(user)
    with ThreadPoolExecutor(9) as pool:
        responses = list(pool.map(app.redeem, [code] * 9))
    (tokens,) = [it.json() for it in responses if it.is_success]
    assert {error_of(it) for it in responses if it.is_error} == {(400, "invalid_grant")}
    assert site.statuses(tokens["access_token"]) == {401}


def test_a_code_needs_its_client_its_address_and_its_verifier(site, user):
    app = App(site)
    code = app.code(user)
    wrong = {
        "client_id": App(site, client_name="other").id,
        "redirect_uri": BACK.replace("33418", "1"),
        "code_verifier": "v" * 43,
    }
    for name, value in wrong.items():
        assert error_of(app.redeem(code, **{name: value})) == (400, "invalid_grant"), name
    assert error_of(app.redeem(code, code_verifier="")) == (400, "invalid_request")
    assert site.statuses(code) == {401} and app.redeem(code).is_success


def test_a_reused_refresh_token_ends_its_login_and_no_other(site, user):
    app = App(site)
    first, other = app.log_in(user), app.log_in(user)
    guessed = {"refresh_token": "_".join([*first["refresh_token"].split("_")[:3], "0" * 32, "0" * 64])}
    assert (
        error_of(app.refresh(guessed))
        == error_of(App(site, client_name="other").refresh(first))
        == (400, "invalid_grant")
    )
    second = app.refresh(first).json()
    assert site.statuses(first["access_token"]) == {200} and site.statuses(second["refresh_token"]) == {401}
    third = app.refresh(second).json()
    assert site.statuses(first["access_token"]) == {401} and site.statuses(third["access_token"]) == {200}
    assert error_of(app.refresh(first)) == (400, "invalid_grant")
    assert site.statuses(third["access_token"]) == {401} and app.refresh(third).is_error
    assert site.statuses(other["access_token"]) == {200}
    entries = [
        it for it in site.api.items("/audit?limit=50") if it["object"].startswith("agent-login") and user in it["actor"]
    ]
    assert [it["action"] for it in entries] == ["end", "start", "start"] and "used twice" in entries[0]["reason"]


def test_a_refresh_whose_response_was_lost_can_be_repeated(site, user):
    app = App(site)
    first = app.log_in(user)
    lost = app.refresh(first).json()
    second = app.refresh(first).raise_for_status().json()
    assert [site.statuses(it["access_token"]) for it in (first, lost, second)] == [{200}, {401}, {200}]
    third = app.refresh(second).raise_for_status().json()
    assert error_of(app.refresh(lost)) == (400, "invalid_grant") and site.statuses(third["access_token"]) == {401}


@pytest.mark.parametrize("client_id", ["", "other"])
def test_only_claude_codes_sessions_share_a_refresh_token_and_keep_their_access_tokens(site, user, client_id):
    def refresh(tokens):
        return site.post(
            "token", grant_type="refresh_token", client_id=client_id, refresh_token=tokens["refresh_token"]
        )

    device = site.post("device_authorization", surface="claude_code", client_id=client_id).json()
    allow(device["verification_uri_complete"], user)
    issued = [
        site.post("token", grant_type=DEVICE_GRANT, client_id=client_id, device_code=device["device_code"]).json()
    ]
    for _ in range(16):
        issued.append(refresh(issued[-1]).raise_for_status().json())
    valid = [chat(site.url, it["access_token"]).is_success for it in issued]
    n_valid, n_refresh_tokens = (2, 17) if client_id else (16, 1)
    assert valid == [False] * (17 - n_valid) + [True] * n_valid
    assert len({it["refresh_token"] for it in issued}) == n_refresh_tokens
    assert refresh(issued[0]).is_success == bool(site.logins(user)) == (not client_id)


@pytest.mark.parametrize("ending", ["reuse", "logout"])
def test_a_devices_code_works_once_even_after_its_login_has_ended(site, user, ending):
    device = site.post("device_authorization").json()
    poll = {"grant_type": DEVICE_GRANT, "device_code": device["device_code"]}
    allow(device["verification_uri_complete"], user)
    token = site.post("token", **poll).json()["access_token"]
    site.post("token", **poll) if ending == "reuse" else site.post("revoke", token=token)
    assert site.statuses(token) == {401}
    assert "confirmed already" in allow(device["verification_uri_complete"], unique("other")).text
    assert error_of(site.post("token", **poll)) == (400, "invalid_grant")


def test_revoking_the_users_key_ends_the_login_for_good(site, user):
    app = App(site)
    tokens = app.log_in(user)
    unrelated = site.api.key(owner={"user": f"{user}@example.com"})
    site.done("key", "revoke", str(unrelated["id"]))
    assert site.statuses(tokens["access_token"]) == {200}
    (key,) = site.api.items(f"/accounts?search={user}")[0]["token_keys"]
    site.done("key", "revoke", str(key))
    assert site.logins(user) == []
    site.api.made_known(site.api.call("PUT", f"/accounts/{user}@example.com", {"active": True}))
    assert site.statuses(tokens["access_token"]) == {401} and app.refresh(tokens).is_error
    assert site.statuses(app.log_in(user)["access_token"]) == {200}


def test_linking_a_user_to_another_person_ends_the_logins_of_both(site, user):
    app, other = App(site), unique("other")
    tokens = [app.log_in(it) for it in (user, other)]
    site.done("account", "link", f"{user}@example.com", f"{user}+engineers")
    assert len(site.logins(user)) == 1
    site.done("account", "link", f"{user}@example.com", f"{other}+engineers")
    eventually(lambda: [site.statuses(it["access_token"]) for it in tokens] == [{401}] * 2)
    assert all(app.refresh(it).is_error for it in tokens)


def test_a_deactivation_ends_the_login_on_every_node_for_good(site, user):
    app = App(site)
    tokens = app.log_in(user)
    assert site.statuses(tokens["access_token"]) == {200}
    site.api.call("PUT", f"/accounts/{user}@example.com", {"active": False})
    assert site.statuses(tokens["access_token"]) == {401} and app.refresh(tokens).is_error
    assert "deactivated" in allow(app.url(), user).text
    site.api.made_known(site.api.call("PUT", f"/accounts/{user}@example.com", {"active": True}))
    assert site.statuses(tokens["access_token"]) == {401} and site.statuses(app.log_in(user)["access_token"]) == {200}


def test_a_disabled_key_stops_a_login_without_using_up_its_refresh_token(site, user):
    app = App(site)
    tokens = app.log_in(user)
    (key,) = site.api.items(f"/accounts?search={user}")[0]["token_keys"]
    site.api.call("POST", f"/keys/{key}/disable")
    assert site.statuses(tokens["access_token"]) == {401} and app.refresh(tokens).is_error
    site.api.made_known(site.api.call("POST", f"/keys/{key}/enable"))
    assert site.statuses(app.refresh(tokens).json()["access_token"]) == {200}


def test_the_end_of_a_login_cuts_an_open_stream_if_its_key_says_so(site, user):
    token = App(site).log_in(user)["access_token"]
    (key,) = site.api.items(f"/accounts?search={user}")[0]["token_keys"]
    site.api.made_known(
        site.api.call("PUT", f"/keys/{key}", site.api.get(f"/keys/{key}") | {"on_revocation": "cut_streams"})
    )
    body = {"model": "chat", "stream": True, "messages": [{"role": "user", "content": "Hello"}]}
    site.provider.behave(chunks=600, chunk_delay_ms=50)
    try:
        with Client.http.stream(
            "POST", f"{site.nodes[1].url}/v1/chat/completions", json=body, headers=bearer(token)
        ) as response:
            lines = response.iter_lines()
            next(lines)
            site.post("revoke", token=token).raise_for_status()
            assert any('"error"' in line for line in lines)
    finally:
        site.provider.reset()


def test_a_token_neither_makes_nor_manages_child_keys(site, user):
    token = App(site).log_in(user)["access_token"]
    (key,) = site.api.items(f"/accounts?search={user}")[0]["token_keys"]
    site.api.made_known(site.api.call("PUT", f"/keys/{key}", site.api.get(f"/keys/{key}") | {"delegate": True}))
    own = bearer(site.idp.token(f"{user}@example.com", sub=f"{user}+engineers"))
    child = Client.http.post(f"{site.url}/v1/keys", headers=own).raise_for_status().json()["id"]
    for method, path in (("POST", ""), ("GET", ""), ("GET", f"/{child}"), ("DELETE", f"/{child}")):
        assert (
            refusal(Client.http.request(method, f"{site.url}/v1/keys{path}", headers=bearer(token)))
            == "403 delegation_not_allowed"
        )


@pytest.mark.parametrize("group", ["strangers", "finance"])
def test_a_person_who_may_not_call_models_gets_no_login(site, user, group):
    page = allow(App(site).url(), user, group)
    assert page.status_code == 403 and "role" in page.text and site.logins(user) == []


def test_a_bad_request_gets_a_page_and_no_redirect(site):
    app = App(site, redirect_uris=[BACK, "https://app.example/cb"])
    for uri in (BACK.replace("33418", "5"), "https://app.example/cb"):
        assert Client.http.get(app.url(redirect_uri=uri)).is_success
    uris = [f"{BACK}/", f"{BACK}?a", BACK.replace("127.0.0.1", "localhost"), "https://app.example:8443/cb", ""]
    for change in [
        *({"redirect_uri": uri} for uri in uris),
        {"client_id": app.id[:-2]},
        {"code_challenge_method": "plain"},
        {"code_challenge": ""},
        {"response_type": "token"},
        {"resource": f"{site.url}.example/mcp"},
        {"state": "x" * 1025},
        {"state": ["a", "b"]},
    ]:
        page = Client.http.get(app.url(**change))
        assert page.status_code == 400 and not {"location", "set-cookie"} & set(page.headers) and not links(page), (
            change
        )
    for uris in (["http://app.example/cb"], ["javascript:x"], [], [BACK] * 99, "text"):
        assert error_of(App.register(site, redirect_uris=uris)) == (400, "invalid_redirect_uri")


def test_the_longest_request_fits_into_a_cookie(site):
    uri = "https://app.example/".ljust(512, "x")
    page = Client.http.get(
        App(site, client_name="𝐀" * 200, redirect_uris=[uri]).url(redirect_uri=uri, state="s" * 1024)
    )
    Client.http.cookies.clear()
    assert page.is_success and len(page.headers["set-cookie"]) < 4096


def test_a_browser_keeps_only_its_four_newest_unfinished_logins(site, user):
    app = App(site)
    with Browser() as browser:
        pages = [browser.get(app.url(state=str(number))) for number in range(40)]
        assert len(browser.cookies.jar) == 4
        back = browser.get(browser.consent(links(pages[38])[0], f"{user}+engineers"))
        assert httpx.URL(back.headers["location"]).params["state"] == "38"


def test_a_client_document_is_not_fetched_from_a_private_address(site):
    with socket.create_server(("127.0.0.1", 0)) as server, Browser() as browser:
        page = browser.get(App(site, f"https://127.0.0.1:{server.getsockname()[1]}/client").url())
        assert "no metadata document" in page.text and not select.select([server], [], [], 0)[0]


def test_consent_is_asked_for_each_client_in_the_browser_that_logs_in(site, user):
    name = '<a href="x">\u202e</a>'
    with Browser() as browser, Browser() as victim:
        app = App(site, client_name=name)
        page = browser.get(app.url())
        assert "&lt;a href=&quot;x&quot;&gt;&lt;/a&gt;" in page.text and "a program on this computer" in page.text
        assert "frame-ancestors 'none'" in page.headers["content-security-policy"]
        onward, deny = links(page)
        assert dict(httpx.URL(deny).params) == {"error": "access_denied", "state": "a b&c", "iss": site.url}
        assert (
            "another browser" in victim.get(victim.consent(onward, f"{user}+engineers")).text
            and site.logins(user) == []
        )
        back = browser.consent(onward, f"{user}+engineers")
        assert browser.get(back).is_redirect and browser.get(back).status_code == 400
        assert "Allow and log in" in browser.get(App(site, client_name="second").url()).text


def test_callers_who_have_not_logged_in_store_nothing(site):
    def stored():
        return (
            site.api.items("/agent-logins?limit=500"),
            site.api.items("/audit?limit=1"),
            site.api.items("/accounts?limit=500"),
        )

    before, applied = stored(), [site.api.status()["applied"]]
    for number in range(30):
        app, device = App(site, client_name=str(number)), site.post("device_authorization").json()
        with Browser() as browser:
            assert browser.get(app.url()).is_success and browser.get(device["verification_uri_complete"]).is_success
        assert site.post("token", grant_type=DEVICE_GRANT, device_code=device["device_code"]).is_error
        assert (
            app.redeem(f"qk_code_{number}_0").is_error and site.post("revoke", token=f"qk_access_{number}_0").is_success
        )
        applied.append(site.api.status()["applied"])
    assert stored() == before
    # The cluster also writes entries of its own, but not in every round.
    assert len(set(applied)) < len(applied) - 5, applied
    assert error_of(App.register(site, client_name="x" * 20_000)) == (400, "invalid_request")


def test_a_device_logs_in_as_claude_code_does_and_gets_its_managed_settings(site, user):
    device = site.post("device_authorization", surface="claude_code", unknown="1").json()
    poll = {"grant_type": DEVICE_GRANT, "device_code": device["device_code"]}
    assert error_of(site.post("token", **poll)) == (400, "authorization_pending")
    assert 'name="user_code"' in Client.http.get(device["verification_uri"]).text
    assert "mistake" in Client.http.get(device["verification_uri"], params={"user_code": device["user_code"][1:]}).text
    typed = httpx.URL(device["verification_uri"], params={"user_code": device["user_code"].lower().replace("-", "")})
    assert "is connected" in allow(typed, user).text and "confirmed already" in allow(typed, "other").text
    assert error_of(site.post("token", **poll, client_id="other")) == (400, "invalid_grant")
    tokens = site.post("token", **poll).json()
    assert tokens["email"] == f"{user}@example.com" and [it["client"] for it in site.logins(user)] == ["Claude Code"]

    settings = Client.http.get(f"{site.url}/managed/settings", headers=bearer(tokens["access_token"])).json()
    canonical = json.dumps(POLICY, sort_keys=True, separators=(",", ":"), ensure_ascii=False).encode()
    assert (settings["settings"], settings["checksum"]) == (POLICY, f"sha256:{hashlib.sha256(canonical).hexdigest()}")

    tokens = site.post("token", grant_type="refresh_token", refresh_token=tokens["refresh_token"]).json()
    assert site.post("revoke", token=tokens["refresh_token"]).is_success
    refused = Client.http.get(f"{site.url}/managed/settings", headers=bearer(tokens["access_token"]))
    assert (refused.status_code, refused.headers["x-should-retry"]) == (401, "false")
    assert error_of(site.post("token", grant_type="refresh_token", refresh_token=tokens["refresh_token"])) == (
        401,
        "invalid_grant",
    )


def connect(site, home, agent, user):
    """Runs `quorate connect`, and returns what it has printed."""
    command = [binary("quorate", "QUORATE_BIN"), "connect", agent, "--url", site.url, "--yes"]
    process = Process(command, home / f"{unique('connect')}.log", env={"HOME": str(home)})
    try:
        allow(eventually(lambda: re.search(r"http://\S+user_code=[A-Z-]{14}", process.log.read_text()))[0], user)
        assert process.popen.wait(60) == 0, process.tail()
    finally:
        process.kill()
    return process.log.read_text()


# Each agent's file, and a user's own settings for a gateway at {url} with the token {token}.
OWN_SETTINGS = {
    "claude-code": (
        ".claude.json",
        '{"mcpServers": {"quorate": {"url": "{url}/mcp", "headers": {"Authorization": "Bearer {token}", "x-kept": "1"}}}}',
    ),
    "gemini-cli": (
        ".gemini/settings.json",
        '{"mcpServers": {"quorate": {"url": "{url}/mcp", "headers": {"Authorization": "Bearer {token}"}, "excludeTools": ["x-kept"]}}}',
    ),
    "codex": (
        ".codex/config.toml",
        '[mcp_servers.quorate]\nurl = "{url}/mcp"\nhttp_headers = { Authorization = "Bearer {token}" }\n'
        '[mcp_servers.quorate.tools.x-kept]\napproval_mode = "prompt"\n',
    ),
}


@pytest.mark.parametrize(("agent", "is_same_gateway"), [*((it, True) for it in OWN_SETTINGS), ("codex", False)])
def test_connect_keeps_a_users_own_settings_and_ends_the_login_that_it_replaces(
    site, user, tmp_path, agent, is_same_gateway
):
    old, (name, text) = App(site).log_in(user)["access_token"], OWN_SETTINGS[agent]
    path = tmp_path / name
    path.parent.mkdir(exist_ok=True)
    path.write_text(text.replace("{url}", site.url if is_same_gateway else site.nodes[0].url).replace("{token}", old))
    assert "qk_" not in connect(site, tmp_path, agent, user)
    (new,) = set(re.findall(r"qk_access_\w+", path.read_text()))
    assert "x-kept" in path.read_text() and site.statuses(new) == {200}
    assert site.statuses(old) == {401 if is_same_gateway else 200}


def test_connect_names_the_settings_that_are_in_its_way(site, tmp_path):
    def plan(agent, folder, text):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "settings.json").write_text(text)
        return run("connect", agent, "--url", site.url, "--dry-run", HOME=str(tmp_path))

    refused = plan("gemini-cli", ".gemini", "{\n// mine\n}")
    assert refused.returncode != 0 and "line 2" in refused.stderr and "remove the file's comments" in refused.stderr
    names = ["CLAUDE_CODE_USE_BEDROCK", "CLAUDE_CODE_USE_VERTEX", "ANTHROPIC_API_KEY"]
    shown = plan("claude-code", ".claude", json.dumps({"env": dict.fromkeys(names, "hidden")})).stderr
    assert re.findall(r"warning: env\.(\w+)", shown) == names and "hidden" not in shown


def test_people_and_their_leads_list_and_end_logins_within_their_scope(site, user):
    def caller(**key):
        return Admin(site.nodes[2].admin_url, site.api.key(**key)["secret"])

    app, name = App(site), f"{user}@example.com"
    tokens = [app.log_in(user)["access_token"] for _ in range(3)]
    ids = [token.split("_")[2] for token in tokens]
    colleague = site.api.call("POST", "/users", {"name": unique("colleague"), "team": "search"})["name"]
    other_team = site.api.call("POST", "/teams", {"name": unique("team")})["name"]
    for outsider in (
        caller(role="member", owner={"user": colleague}),
        caller(role="team_admin", owner={"team": other_team}),
    ):
        assert outsider.items("/agent-logins") == []
        assert refusal(outsider.http.delete(f"/agent-logins/{ids[0]}")) == "404 not_found"
    assert refusal(caller(role="viewer").http.delete(f"/agent-logins/{ids[0]}")) == "403 forbidden"

    member, contract = caller(role="member", owner={"user": name}), Contract(site.nodes[2].admin_url)
    assert {str(it["id"]) for it in contract.check(member.http.get("/agent-logins")).json()["items"]} == set(ids)
    assert contract.check(member.http.delete(f"/agent-logins/{ids[0]}")).json()["withdrawn"]
    assert [site.statuses(token) for token in tokens] == [{401}, {200}, {200}]
    caller(role="team_admin", owner={"team": "search"}).call("DELETE", f"/agent-logins/{ids[1]}")
    assert ids[2] in site.done("agent-login", "list").stdout
    site.done("agent-login", "end", ids[2])
    assert [site.statuses(token) for token in tokens] == [{401}] * 3
    entry = site.api.items("/audit?limit=1")[0]
    assert (entry["action"], entry["object"]) == ("end", f"agent-login {ids[2]}")


@pytest.mark.campaign
def test_a_person_types_a_devices_code_in_chromium_and_the_console_ends_the_login(site, browser, user):
    name = "<img src=x>"
    device = site.post("device_authorization", client_id=name).json()
    with browser.new_page() as page:
        # The issuer's test pages name a font elsewhere.
        page.route(lambda url: httpx.URL(url).host not in ("127.0.0.1", "localhost"), lambda route: route.abort())
        page.goto(device["verification_uri"])
        page.get_by_label("The code in your terminal").fill(device["user_code"])
        page.keyboard.press("Enter")
        page.get_by_role("link", name="Allow and log in").click()
        page.fill("[name=login]", f"{user}+engineers")
        page.fill("[name=password]", "any")
        page.keyboard.press("Enter")
        page.get_by_role("button", name="Continue").click()
        page.get_by_text("Your agent is connected").wait_for()
    tokens = site.post("token", grant_type=DEVICE_GRANT, client_id=name, device_code=device["device_code"]).json()

    console = Console(browser, site.nodes[1].admin_url)
    console.log_in(site.api.key(role="member", owner={"user": f"{user}@example.com"})["secret"])
    console.open("agents")
    console.shows(name)
    console.check_accessibility()
    console.open_dialog("End login")
    console.press("End login")
    console.shows("No agent is logged in.")
    console.close()
    assert site.statuses(tokens["access_token"]) == {401}


@pytest.mark.campaign
def test_a_client_is_known_by_its_metadata_document_under_the_address_rules(site, user, tmp_path):
    def restart(**settings):
        node.process.kill()
        node.file.node |= {"client_url": site.url, **settings}
        node.file.env = {"SSL_CERT_FILE": str(tmp_path / "authority.pem")}
        node.start().wait()

    def at_node(path):
        return App(site, f"{origin}{path}").url().copy_with(port=httpx.URL(node.url).port)

    class Documents(Exchange):
        extra_headers = MappingProxyType({})

        def do_GET(self):
            fetched.append(self.path)
            document = {"client_id": origin + self.path, "client_name": "Editor", "redirect_uris": [BACK]}
            changes = {
                "/other": {"client_id": origin},
                "/large": {"a": "x" * 20_000},
                "/unsafe": {"redirect_uris": ["data:,"]},
            }
            if self.path == "/moved":
                return self.reply(302, headers={"location": f"https://localhost:{server.server_port}/client"})
            body = json.dumps(document | changes.get(self.path, {})).encode()
            self.reply(200, body, {"content-length": len(body)})

    issue(tmp_path / "server", issue(tmp_path / "authority"), names=["localhost"])
    with ThreadingHTTPServer(("127.0.0.1", 0), Documents) as server, contextlib.ExitStack() as stack:
        server.socket = server_context(tmp_path / "server").wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        stack.callback(server.shutdown)
        origin, fetched = f"https://127.0.0.1:{server.server_port}", []
        objects = site.nodes[0].file.objects.replace("[sso.agents]", "[sso.agents]\nprivate_client_documents = true")
        node = site.come("documents", objects=objects)
        stack.callback(lambda: site.members.pop("documents").process.kill())
        restart()

        app = App(site, f"{origin}/client")
        url = app.url().copy_with(port=httpx.URL(node.url).port)
        assert "comes from <b>127.0.0.1</b>" in Browser().get(url).text
        code = httpx.URL(allow(url, user).headers["location"]).params["code"]
        assert (
            site.statuses(app.redeem(code).json()["access_token"]) == {200}
            and site.logins(user)[0]["client"] == "Editor"
        )
        fetched.clear()
        paths = ["/other", "/large", "/unsafe", "/moved"]
        assert all(Browser().get(at_node(path)).is_client_error for path in paths) and fetched == paths
        restart(private_providers=False)
        assert Browser().get(url).is_client_error and fetched == paths


def test_no_secret_of_a_login_is_stored_or_logged(site, user):
    app = App(site)
    code = app.code(user)
    tokens = app.redeem(code).json()
    assert site.statuses(tokens["access_token"]) == {200}
    places = {
        path: site.api.http.get(path).raise_for_status().content
        for path in ("/snapshot", "/audit?limit=500", "/requests")
    }
    for path in (path for node in site.nodes for path in (node.process.log, *node.file.data.rglob("*"))):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            places[path] = path.read_bytes()
    secrets = [
        part.encode() for it in (code, tokens["access_token"], tokens["refresh_token"]) for part in it.split("_")[3:]
    ]
    assert len(secrets) == 4 and b"agent_logins" in places["/snapshot"]
    assert [place for place, content in places.items() if any(it in content for it in secrets)] == []


@pytest.mark.campaign
def test_a_login_survives_restarts_and_reaches_a_new_node(site, user):
    app = App(site)
    tokens = app.log_in(user)
    site.stop()
    for node in [node.start() for node in site.nodes]:
        node.wait()
    late = site.come("late", objects=site.nodes[0].file.objects)
    eventually(lambda: chat(late.url, tokens["access_token"]).is_success)
    assert site.statuses(app.refresh(tokens).json()["access_token"]) == {200}


@pytest.mark.campaign
def test_a_refresh_that_fails_without_a_quorum_can_be_retried(pytestconfig, tmp_path, user):
    def refresh():
        form = {"grant_type": "refresh_token", "client_id": app.id, "refresh_token": tokens["refresh_token"]}
        return httpx.post(f"{site.nodes[0].url}/oauth/token", data=form, timeout=60)

    require(pytestconfig, ".npm-access", ".node")
    with contextlib.ExitStack() as stack:
        site = LoginSite(tmp_path).begin(stack).serve_chat(stack)
        app = App(site)
        tokens = app.log_in(user)
        site.nodes[2].process.kill()
        os.kill(site.nodes[1].process.popen.pid, signal.SIGSTOP)
        try:
            assert refresh().status_code == 503
        finally:
            os.kill(site.nodes[1].process.popen.pid, signal.SIGCONT)
        (retried,) = eventually(lambda: [it for it in [refresh()] if it.status_code != 503], 40)
        token = retried.raise_for_status().json()["access_token"]
        eventually(lambda: chat(site.nodes[0].url, token).is_success)


@pytest.mark.campaign
def test_a_token_expires_before_its_login_and_neither_needs_an_audience(pytestconfig, tmp_path, user):
    require(pytestconfig, ".npm-access", ".node")
    with contextlib.ExitStack() as stack:
        site = LoginSite(tmp_path).begin(stack, 1, "token_ms = 1000\nlogin_ms = 15000", audience=None).serve_chat(stack)
        assert METADATA in Client.http.post(f"{site.url}/mcp").headers["www-authenticate"]
        app = App(site)
        tokens = app.log_in(user)
        eventually(lambda: site.statuses(tokens["access_token"]) == {401})
        tokens = app.refresh(tokens).raise_for_status().json()
        eventually(lambda: site.logins(user) == [], 60)
        assert error_of(app.refresh(tokens)) == (400, "invalid_grant")


@pytest.mark.campaign
def test_an_upgraded_cluster_sends_agents_to_the_issuer_until_it_is_finalized(site, tmp_path, user):
    """The node takes the site's address, so that the issuer accepts its redirect URI from the start."""
    node = Member(tmp_path, "old", {"found": True}, site.nodes[0].file.objects.partition("[sso.agents]")[0])
    node.file.node["client_url"] = site.url
    current, jwt = node.file.command[0], bearer(site.idp.token(f"{user}@example.com", ["synced"]))

    def state():
        servers = Client.http.get(f"{node.url}{METADATA}/mcp").json()["authorization_servers"]
        device = Client.http.post(f"{node.url}/oauth/device_authorization")
        return servers, device.status_code, Client.http.get(f"{node.url}/v1/models", headers=jwt).status_code

    try:
        node.file.command[0] = released_binary()
        node.start().wait()
        token = (node.file.data / "admin-token").read_text().strip()
        Admin(node.admin_url, token).call("POST", "/teams", {"name": "search"})
        node.process.stop()
        node.file.command[0] = current
        node.start().wait()
        assert state() == ([site.idp.url], 503, 200)
        admin = {"QUORATE_SERVER": node.admin_url, "QUORATE_TOKEN": token}
        eventually(lambda: run("upgrade", "finalize", "-m", "done", **admin).returncode == 0)
        assert state() == ([site.url], 200, 200)
    finally:
        node.process.kill()
