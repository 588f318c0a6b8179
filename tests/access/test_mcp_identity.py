"""Identity at the MCP gateway, with `oidc-provider`. Each request, and each step of a login, reaches the next of three nodes."""

import asyncio
import base64
import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import AsyncMock

import httpx
import pytest
from access_browser import Console
from access_mcp import CONFIGURED, METADATA, Browser, McpSite, ProtectedServer
from access_site import CLIENT_SECRET, require, unique

from support.admin import Admin
from support.mcp import OLD, Client, refusal_code
from support.wait import eventually

LOGIN, FAILED = "mcp_login_required", "mcp_server_failed"


@pytest.fixture(scope="module")
def site(pytestconfig, tmp_path_factory):
    require(pytestconfig, ".npm-access", ".node")
    with contextlib.ExitStack() as stack:
        yield McpSite(tmp_path_factory.mktemp("site")).begin(stack)


@pytest.fixture
def server(site):
    """After every test, it checks that no caller's key or JWT has reached the server."""
    earlier = len(site.control(error="", life_s=3600))
    with ProtectedServer(site) as server:
        server.token_requests = lambda: site.control()[earlier:]
        yield server
    assert [secret for secret in server.secrets if secret in repr(server.received)] == []


@pytest.fixture
def ann(server):
    server.use("authorization_code", **CONFIGURED)
    return server.agent().log_in("ann")


def at_once(site, server, secret):
    """The error codes or subjects of 30 concurrent calls."""
    client = Client([f"{node.url}/mcp/{server.name}" for node in site.nodes], secret)
    with ThreadPoolExecutor(30) as pool:
        return {refusal_code(it) or it["content"][0]["text"] for it in pool.map(client.call, ["whoami"] * 30)}


def exchange_tokens(site, server):
    server.use("token_exchange", **CONFIGURED, token_url=f"{site.idp.url}/token", scopes=["tools"])


@pytest.mark.parametrize("is_merged", [False, True])
def test_the_official_sdk_finds_the_issuer_logs_in_and_calls_a_tool_as_its_user(site, server, is_merged):
    import httpx2
    import mcp
    from mcp.client.auth import OAuthClientProvider
    from mcp.client.streamable_http import streamable_http_client
    from mcp.shared.auth import AuthorizationCodeResult, OAuthClientMetadata

    exchange_tokens(site, server)
    url, tool = (
        (f"{site.url}/mcp", f"{server.name}__whoami") if is_merged else (f"{site.url}/mcp/{server.name}", "whoami")
    )
    storage, visit = AsyncMock(**{"get_tokens.return_value": None, "get_client_info.return_value": None}), AsyncMock()

    async def come_back():
        return AuthorizationCodeResult(**Browser().consent(visit.call_args.args[0], "eve").params)

    async def call():
        auth = OAuthClientProvider(
            url, OAuthClientMetadata(redirect_uris=[f"{site.url}/agent/callback"]), storage, visit, come_back
        )
        async with (
            httpx2.AsyncClient(auth=auth, timeout=60) as http,
            mcp.Client(streamable_http_client(url, http_client=http)) as client,
        ):
            return await client.call_tool(tool, {})

    assert asyncio.run(call()).content[0].text == "eve"
    server.secrets.append(storage.set_tokens.call_args.args[0].access_token)
    assert server.token_requests()[0]["resource"] == url
    assert Client.http.get(f"{site.url}{METADATA}/mcp").json()["authorization_servers"] == [site.idp.url]


def test_a_callers_header_replaces_the_shared_credential_unless_it_is_for_the_gateway(site, server):
    server.intercept, prefix = lambda _: None, f"x-mcp-{server.name}-"
    server.put(credential="shared", headers={"x-tenant": "acme"}, forward_headers=["authorization"])
    for agent in (server.agent(), server.agent(site.idp.token("bob@example.com"), revision=OLD).connect()):
        own = agent.headers["authorization"]
        agent.headers |= dict.fromkeys(["x-api-key", "cookie", prefix + "x-tenant", "x-mcp-other-authorization"], own)
        for expected in ("Bearer shared", "Bearer personal"):
            assert not agent.call("echo").get("isError")
            assert [server.received[-1].headers[name] for name in ("authorization", "x-tenant")] == [expected, "acme"]
            agent.headers[prefix + "authorization"] = "Bearer personal"
        agent.headers[prefix + "authorization"] = own
        assert agent.whoami() == LOGIN


@pytest.mark.parametrize("source", ["settings", "challenge", "path", "root"])
def test_each_node_gets_one_token_by_client_credentials_and_replaces_a_rejected_one(site, server, source):
    if source == "path":
        server.documents, server.challenge = {f"{METADATA}/mcp": server.metadata}, "Bearer"
    elif source == "root":
        server.documents = {f"{METADATA}/mcp": {"hello": 1}, METADATA: server.metadata | {"scopes_supported": None}}
        server.challenge = 'Bearer realm="a, scope=b", other_scope="c", scope=tools'
    settings = {"token_url": f"{site.idp.url}/token", "scopes": ["tools"]} if source == "settings" else {}
    server.use("client_credentials", **CONFIGURED, **settings)
    agent = server.agent()
    assert at_once(site, server, agent.key["secret"]) == {"quorate"} and len(server.token_requests()) == 3
    server.reject_known_tokens()
    assert agent.everywhere() == {"quorate"} and len(server.token_requests()) == 6 and len(server.calls) == 33


def test_a_slow_issuer_is_asked_once_although_the_first_caller_times_out(site, server):
    def issue(exchange):
        requests.append(exchange)
        release.wait(10)
        exchange.reply(200, {"access_token": site.idp.token(None, aud=server.url, sub="slow", scope="tools")})

    requests, release, server.documents["/token"] = [], threading.Event(), issue
    oauth = {"grant": "client_credentials", "token_url": f"{server.origin}/token", **CONFIGURED}
    server.put(oauth=oauth, timeouts={"list_ms": 200})
    client = Client(f"{site.nodes[0].url}/mcp", server.agent().key["secret"])
    assert client.tool_names() == []
    release.set()
    assert client.call(f"{server.name}__whoami")["content"][0]["text"] == "slow" and len(requests) == 1


def test_a_rejection_blames_the_one_whose_credential_was_sent(server):
    server.put(credential="expired", forward_headers=["authorization"])
    assert server.agent().whoami() == FAILED
    assert server.agent(headers={f"x-mcp-{server.name}-authorization": "Bearer own"}).whoami() == LOGIN


def test_the_secret_goes_into_the_form_for_an_issuer_that_refuses_the_header(site, server):
    def issue(exchange):
        if b"client_secret=" not in exchange.body:
            return exchange.reply(401, {"error": "invalid_client"})
        exchange.reply(
            200, {"access_token": site.idp.token(None, aud=server.url, sub="form", scope="tools"), "expires_in": "60"}
        )

    server.documents["/token"] = issue
    server.use("client_credentials", **CONFIGURED, token_url=f"{server.origin}/token")
    assert server.agent().whoami() == "form"


def test_token_exchange_keeps_users_apart_and_takes_neither_a_key_nor_a_servers_token(site, server):
    exchange_tokens(site, server)
    agents = {name: server.agent(site.idp.token(f"{name}@example.com")) for name in ("ann", "bob")}
    for name in [*agents] * 2:
        assert agents[name].everywhere() == {name}
    assert server.agent().whoami() == LOGIN and len(server.token_requests()) == 6
    assert Client(f"{site.url}/mcp", server.token_requests()[0]["access_token"]).post("tools/list").status_code == 401


def test_entra_exchanges_a_token_on_behalf_of_its_user(site, server):
    def issue(exchange):
        forms.append(dict(httpx.QueryParams(exchange.body.decode())))
        exchange.reply(200, {"access_token": site.idp.token(None, aud=server.url, sub="ann", scope="tools")})

    forms, token = [], site.idp.token("ann@example.com")
    with ProtectedServer(site) as issuer:
        issuer.documents["/tenant/oauth2/v2.0/token"] = issue
        url = f"{issuer.origin}/tenant/oauth2/v2.0/token"
        server.use("token_exchange", **CONFIGURED, token_url=url, scopes=["api://wiki/.default"])
        assert server.agent(token).whoami() == "ann"
    grant = {"grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer", "requested_token_use": "on_behalf_of"}
    assert forms == [{**grant, "assertion": token, "scope": "api://wiki/.default"}]


def test_a_jwt_that_the_issuer_returns_unchanged_is_not_passed_on(site, server):
    token = site.idp.token("ann@example.com")
    with ProtectedServer(site) as issuer:
        issuer.documents["/token"] = {"access_token": token}
        server.use("token_exchange", **CONFIGURED, token_url=f"{issuer.origin}/token")
        assert server.agent(token).whoami() == FAILED and issuer.received and not server.received


@pytest.mark.parametrize("client", ["configured", "discovered", "registered"])
def test_users_log_in_separately_and_concurrent_calls_cause_one_refresh(site, server, client):
    urls = {
        "token_url": f"{site.idp.url}/token",
        "authorization_url": f"{site.idp.url}/auth",
        "scopes": ["tools", "offline_access"],
    }
    server.use(
        "authorization_code", **{"configured": CONFIGURED | urls, "discovered": CONFIGURED, "registered": {}}[client]
    )
    ann, bob = server.agent().log_in("ann"), server.agent(site.idp.token("bob@example.com")).log_in("bob")
    assert (ann.everywhere(), bob.everywhere()) == ({"ann"}, {"bob"})
    server.reject_known_tokens()
    assert at_once(site, server, ann.key["secret"]) == {"ann"}
    login, _, refresh = server.token_requests()
    assert refresh["grant_type"] == "refresh_token" and refresh["refresh_token"] != login["refresh_token"]


def test_an_agent_gets_its_link_at_the_merged_endpoint(site, server):
    server.use("authorization_code")
    agent = server.agent()
    merged = Client(f"{site.url}/mcp", agent.key["secret"], OLD).connect()
    assert f"{site.url}/mcp-login?ticket=" in merged.initialized["instructions"]
    agent.log_in("ann")
    assert merged.connect().call(f"{server.name}__whoami")["content"][0]["text"] == "ann"


def test_a_person_connects_and_disconnects_an_account_in_the_console(site, server, browser):
    server.use("authorization_code")
    agent, console = server.agent(), Console(browser, site.nodes[0].admin_url, by_tab=False)
    console.log_in(agent.key["secret"])
    console.shows("Not connected")
    console.check_accessibility()
    console.open_dialog("Connect")
    with console.page.expect_popup() as opened:
        console.page.get_by_role("link", name="Open the login").click()
    opened.value.wait_for_url("**/mcp-login?ticket=*")
    assert site.api.made_known(agent.log_in("ann", opened.value.url)).everywhere() == {"ann"}
    opened.value.close()

    console.press("Disconnect")
    console.shows("Not connected")
    assert site.api.made_known(agent).everywhere() == {LOGIN}
    console.close()


def test_a_link_serves_one_login_in_the_browser_that_opened_it(server):
    server.use("authorization_code", **CONFIGURED)
    agent, first, second = server.agent(), Browser(), Browser()
    link = agent.link()
    assert all(text in first.get(link).text for text in ("&lt;laptop>", "Everyone who knows the key"))
    assert first.get(link[:-2]).status_code == 400
    assert first.get(link, headers={"x-forwarded-proto": "https"}).headers["set-cookie"].startswith("__Host-")
    back, late = first.follow(link, "ann"), second.follow(link, "bob")
    assert "another browser" in second.get(back).text
    for changed in (back.copy_set_param("iss", server.origin), back.copy_remove_param("iss")):
        assert "another issuer" in first.get(changed).text
    assert "access_denied" in first.get(back.copy_set_param("error", "access_denied")).text
    assert first.get(back).is_success
    assert {it.status_code for it in (first.get(back), first.get(link), second.get(late))} == {400}
    assert agent.everywhere() == {"ann"} and len(server.token_requests()) == 1


def test_the_login_page_names_a_lead_who_knows_the_key(site, server):
    server.use("authorization_code")
    user = site.write("POST", "/users", {"name": unique("user"), "team": "search"})["name"]
    lead = site.api.key(role="team_admin", owner={"team": "search"})
    key = site.api.made_known(Admin(site.nodes[0].admin_url, lead["secret"]).key(owner={"user": user}))
    assert f"key {lead['id']} created it" in Browser().get(server.agent(key["secret"]).link()).text


def test_a_used_link_stays_invalid_after_a_logout(server):
    server.use("authorization_code")
    agent = server.agent()
    link = agent.link()
    agent.log_in("ann", link).manage("DELETE")
    assert Browser().get(link).status_code == 400


def test_a_link_outlives_a_refresh(site, server, ann):
    offer = ann.manage("POST").json()
    server.reject_known_tokens()
    assert offer["logged_in"] and ann.whoami() == "ann"
    assert site.api.made_known(ann.log_in("other", offer["url"])).everywhere() == {"other"}


def test_no_token_is_stored_or_shown_in_plain_text(site, server, ann):
    server.reject_known_tokens()
    assert ann.everywhere() == {"ann"}
    eventually(lambda: len(site.api.items(f"/requests?key={ann.key['id']}")) == 4)
    tokens = [it[name][-40:].encode() for it in server.token_requests() for name in ("access_token", "refresh_token")]
    paths = ("/snapshot", "/audit?limit=500", "/requests", "/mcp-servers", f"/mcp-servers/{server.name}/logins")
    places = {path: site.api.http.get(path).raise_for_status().content for path in paths}
    for path in (path for node in site.nodes for path in (node.process.log, *node.file.data.rglob("*"))):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            places[path] = path.read_bytes()
    assert len(tokens) == 4 and all(server.name.encode() in places[path] for path in paths[:4])
    encoded = [base64.urlsafe_b64encode(tokens[-1][start : start + 30]) for start in range(3)]
    secrets = [*tokens, *encoded, CLIENT_SECRET.encode(), b"ticket="]
    assert [place for place, content in places.items() if any(it in content for it in secrets)] == []


@pytest.mark.parametrize("fault", ["issuer", "server"])
def test_a_fault_keeps_the_grant_and_causes_no_write_per_request(site, server, ann, fault):
    server.rejects, before = lambda _: True, site.api.status()["applied"]
    site.control(error="server_error" * (fault == "issuer"), status=503)
    for _ in range(3):
        assert at_once(site, server, ann.key["secret"]) == {FAILED if fault == "issuer" else LOGIN}
    writes, refreshes = site.api.status()["applied"] - before, len(server.token_requests()) - 1
    print(f"90 calls: {writes} log entries, {refreshes} refreshes")
    assert writes < 90 and refreshes < 10 and len(server.logins()) == 1


@pytest.mark.campaign
@pytest.mark.parametrize("grant", ["authorization_code", "client_credentials"])
def test_a_token_serves_through_an_outage_until_it_expires_and_is_renewed_afterwards(site, server, grant):
    site.control(life_s=8)
    server.use(grant, **CONFIGURED)
    agent = server.agent().log_in("quorate") if grant == "authorization_code" else server.agent()
    assert agent.everywhere() == {"quorate"}
    site.control(error="server_error", status=503, life_s=2)
    eventually(lambda: agent.everywhere() and "error" in server.token_requests()[-1])
    assert agent.everywhere() == {"quorate"}
    eventually(lambda: agent.everywhere() == {FAILED})
    assert "server_error" in agent.text and len(server.token_requests()) < 10
    earlier = len(site.control(error=""))
    eventually(lambda: agent.everywhere() == {"quorate"})
    while len(site.control()) < earlier + 5:
        assert at_once(site, server, agent.key["secret"]) == {"quorate"}


def test_a_grant_that_the_issuer_has_revoked_is_deleted(site, server):
    server.use("authorization_code")
    agent = server.agent().log_in("ann")
    (login,) = server.token_requests()
    form = {"grant_type": "refresh_token", "client_id": login["client_id"], "refresh_token": login["refresh_token"]}
    # The second use of a refresh token revokes its grant.
    assert [Client.http.post(f"{site.idp.url}/token", data=form).status_code for _ in range(2)] == [200, 400]
    server.reject_known_tokens()
    assert agent.whoami() == LOGIN and server.logins() == []
    assert site.api.made_known(agent).log_in("ann").everywhere() == {"ann"}


@pytest.mark.parametrize("client, outcome", [({}, (LOGIN, 0)), (CONFIGURED, (FAILED, 1))])
def test_an_unknown_client_ends_a_grant_only_if_the_gateway_registered_it(site, server, client, outcome):
    server.use("authorization_code", **client)
    agent = server.agent().log_in("ann")
    server.reject_known_tokens()
    site.control(error="invalid_client", status=401)
    assert (agent.whoami(), len(server.logins())) == outcome


@pytest.mark.parametrize("event", ["rotation", "revocation", "url", "logout", "admin"])
def test_a_grant_and_its_open_links_end(site, server, ann, event):
    oauth = {"grant": "authorization_code", **CONFIGURED}
    server.put(oauth=oauth, description="An edit that keeps the grants")
    link = ann.manage("POST").json()["url"]
    assert ann.whoami() == "ann"
    {
        "rotation": lambda: site.write("POST", f"/keys/{ann.key['id']}/rotate", {}),
        "revocation": lambda: site.api.revoke(ann.key),
        "url": lambda: server.put(oauth=oauth, url=f"{server.url}/2"),
        "logout": lambda: ann.manage("DELETE"),
        "admin": lambda: site.write("POST", f"/mcp-servers/{server.name}/logout", {"key": ann.key["id"]}),
    }[event]()
    assert site.api.made_known(server.logins()) == [] and Browser().get(link).status_code == 400
    for _ in site.nodes:
        ann.post("tools/call", name="whoami")
    assert len(server.calls) == 1


def test_the_old_secret_of_a_rotated_key_gets_neither_a_link_nor_the_new_grant(site, server, ann):
    secret = site.write("POST", f"/keys/{ann.key['id']}/rotate", {"overlap_ms": 600_000})["secret"]
    assert server.agent(secret).log_in("ann").everywhere() == {"ann"}
    assert ann.everywhere() == {LOGIN} and "new secret" in ann.text and ann.manage("POST").status_code == 403


def test_a_key_without_a_user_gets_no_link(site, server):
    server.use("authorization_code")
    agent = server.agent(site.api.key(mcp=[server.name])["secret"])
    assert agent.whoami() == LOGIN and "belongs to no user" in agent.text


def test_faulty_metadata_stops_a_login(site, server):
    server.use("authorization_code", **CONFIGURED)
    link, path = server.agent().link(), "/realm/.well-known/openid-configuration"
    valid = Client.http.get(f"{site.idp.url}/.well-known/openid-configuration").json() | {
        "issuer": f"{server.origin}/realm"
    }
    server.metadata["authorization_servers"] = [valid["issuer"]]
    for document, text in [
        (valid, "Continue to the login"),
        (valid | {"issuer": site.idp.url}, "another name"),
        (valid | {"authorization_endpoint": "javascript:void(0)"}, "without https"),
        (valid | {"code_challenge_methods_supported": None}, "PKCE"),
        (valid | {"padding": "x" * (2 << 20)}, "no OAuth metadata"),
        (
            lambda it: it.reply(302, headers={"location": f"{site.idp.url}/.well-known/openid-configuration"}),
            "no OAuth metadata",
        ),
    ]:
        server.documents[path] = document
        assert text in Browser().get(link).text
    server.metadata["resource"] = server.url[:-1]
    assert "another resource" in Browser().get(link).text


@pytest.fixture
def strict_node(site):
    """A fourth node, which may not connect to loopback."""
    node = site.come("strict", objects=site.nodes[0].file.objects)
    node.process.kill()
    node.file.node["private_providers"] = False
    yield node.start().wait()
    site.members.pop("strict").process.kill()


@pytest.mark.campaign
def test_a_grant_survives_restarts_and_a_new_encryption_key(site, server, ann):
    site.restart("new", "old")
    eventually(lambda: site.run("secrets", "encrypt").returncode == 0)
    site.restart("new")
    assert ann.everywhere() == {"ann"}
    server.reject_known_tokens()
    assert ann.everywhere() == {"ann"} and len(server.token_requests()) == 2


def test_servers_and_discovered_endpoints_obey_the_address_rules(site, server, strict_node):
    server.use("authorization_code", **CONFIGURED)
    agent, browser = server.agent(), Browser()
    back = browser.follow(agent.link(), "ann")
    assert "forbidden" in browser.get(back.copy_with(port=httpx.URL(strict_node.url).port)).text
    assert server.token_requests() == [] and browser.get(back).is_success
    agent.urls = itertools.repeat(f"{strict_node.url}/mcp/{server.name}")
    server.received.clear()
    for host in ("127.0.0.1", "localhost"):
        site.admin.made_known(server.put(url=server.url.replace("127.0.0.1", host)))
        assert agent.whoami() == FAILED and server.received == []
