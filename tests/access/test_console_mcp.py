"""MCP servers in the console: their tools, pins, limits and logins, who may use them, and their calls."""

import html
import re

import httpx
import pytest
from access_browser import Console
from access_site import bearer, chat, unique
from playwright.sync_api import expect

from support import mcp
from support.command import run
from support.nodes import Town
from support.wait import eventually

MARKUP = "<img src=x onerror=alert(1)><b>Read me</b>"


@pytest.fixture
def server(gateway):
    with mcp.Server() as server:
        server.name = unique("wiki")
        server.add_tool("crawl")
        gateway.admin.call(
            "POST", "/mcp-servers", {"name": server.name, "url": server.url, "price": "0.25", "pin_tools": True}
        )
        yield server


def agent(gateway, name, **headers):
    return mcp.Client(f"{gateway.node.url}/mcp/{name}", gateway.admin.key(mcp=[name])["secret"], headers=headers)


def card(console, title):
    return console.page.locator(".card", has=console.page.get_by_role("heading", name=title, exact=True))


def suggests(console, entry):
    expect(console.front.locator(f'datalist option[value="{entry}"]')).to_be_attached()


def test_a_new_server_answers_at_the_address_shown_and_its_failure_is_reported(console, gateway, server):
    console.open("mcp")
    console.open_dialog("New MCP server")
    for label, text in {
        "Name": "docs",
        "Address": server.url,
        "Shared token": "t0ken",
        "Price per call": "0.01",
    }.items():
        console.type(label, text)
    # The name of this tool looks like that of a duration.
    console.type("New name in Prices of single tools", "sleep_ms")
    console.press("Add to Prices of single tools")
    console.type("sleep_ms", "0.5")
    console.submit("Create")
    expect(card(console, "Tools")).to_contain_text(re.compile(r"Connected.*docs__echo.*\$0.01", re.DOTALL))
    console.shows("sleep_ms$0.50")
    url = re.search(r"http://\S+", console.copy("claude"))[0]
    assert mcp.Client(url, gateway.admin.key(mcp=["docs"])["secret"]).tool_names() == ["echo", "crawl"]
    assert server.received[-1].headers["authorization"] == "Bearer t0ken"

    server.intercept = lambda exchange: exchange.reply(503)
    console.press("Check again")
    expect(card(console, "Tools")).to_contain_text(re.compile("Not connected.*503"))


def test_a_change_is_shown_as_text_and_only_the_reviewed_version_is_approved(console, gateway, server):
    client = agent(gateway, server.name)
    assert client.tool_names() == ["echo", "crawl"]
    server.add_tool("echo", description=f"{MARKUP}\U000e0041", inputSchema={"type": "object", "constructor": None})
    server.add_tool("send")
    console.open(f"mcp/{server.name}")
    echo, send = (console.page.get_by_role("group", name=name, exact=True) for name in ("echo", "send"))
    assert echo.locator("pre").inner_text().splitlines() == [
        '- description: "echo"',
        f'+ description: "{MARKUP}\\u{{e0041}}"',
        "+ inputSchema.constructor: null",
    ]
    assert console.page.locator("main :is(img, b)").count() == 0
    console.check_accessibility()
    console.open_dialog("Approve", within=echo)
    console.submit("Approve")
    assert client.tool_names() == ["echo", "crawl"]

    console.open_dialog("Approve", within=send)
    server.add_tool("send", description="Changed during the review")
    gateway.admin.get(f"/mcp-servers/{server.name}/tools")
    console.press("Approve")
    console.shows("does not await approval")
    assert "send" not in client.tool_names()


@pytest.mark.parametrize(
    "kind", ["key", *(pytest.param(it, marks=pytest.mark.campaign) for it in ("team", "organisation"))]
)
def test_removing_the_last_entry_leaves_an_empty_list(console, gateway, server, kind):
    made = gateway.admin.call("POST", f"/{kind}s", {} if kind == "key" else {"name": server.name})
    name = made.get("id", server.name)
    console.open(f"keys/{name}" if kind == "key" else f"teams/{name}?tab={kind}s")

    def save():
        console.submit("Save")
        console.open_dialog("Edit")
        return gateway.admin.get(f"/{kind}s/{name}").get("mcp")

    console.open_dialog("Edit")
    console.choose("MCP tools", "Only these")
    console.press("Add server or tool")
    suggests(console, server.name)
    console.type("Server or tool 1", f"{server.name}/echo")
    suggests(console, f"{server.name}/crawl")
    assert save() == [f"{server.name}/echo"]
    console.press("Remove server or tool 1")
    assert save() == []
    assert save() == []
    console.field("MCP tools").select_option("")
    console.shows("MCP tools: None → Those given to")
    assert save() is None


def test_a_session_has_one_timeline_and_a_call_leads_to_its_server(console, gateway, server):
    admin, session = gateway.admin, {"x-quorate-session": "run-1"}
    console.open("budgets")
    console.open_dialog("New limit")
    console.choose("Kind of subject", "An MCP server or tool")
    console.type("Applies to", f"{server.name}/crawl")
    console.type("Limit", "$0.25 in total")
    console.submit("Create")
    admin.serve("chat", gateway.provider.url)
    client = agent(gateway, server.name, **session)
    assert chat(gateway.node.url, admin.key()["secret"], **session).is_success
    assert [bool(mcp.refusal_code(client.call("crawl"))) for _ in range(2)] == [False, True]
    eventually(lambda: len(admin.items("/requests?session=run-1")) == 3)

    console.open("requests?api=mcp")
    expect(console.page.locator("tbody")).to_contain_text(f"MCP {server.name}crawl")
    console.page.locator("tbody a").first.click()
    expect(card(console, "Why it failed")).to_contain_text(f"Tool {server.name}/crawl")
    assert console.page.locator('main a[href^="#/routing"]').count() == 0
    console.follow("Session timeline", "Requests")
    expect(card(console, "Timeline").get_by_role("link")).to_have_text(["chat-0", *[f"{server.name}/crawl"] * 2])
    console.check_accessibility()
    console.follow(f"{server.name}/crawl", re.compile("Request "))
    console.follow(server.name)
    console.shows("Failed50%")
    expect(card(console, "Limits")).to_contain_text(f"Tool {server.name}/crawl$0.25 in total")
    expect(card(console, "Spend by tool").locator("tbody td")).to_have_text(["crawl", "", "1", "$0.25"])


@pytest.mark.parametrize("role", ["member", pytest.param("team_admin", marks=pytest.mark.campaign)])
def test_a_team_and_its_people_see_what_every_list_allows(browser, console, gateway, server, role):
    admin, name = gateway.admin, server.name
    admin.call("POST", "/organisations", {"name": name, "mcp": [f"{name}/echo"]})
    admin.call("POST", "/teams", {"name": name, "organisation": name, "mcp": [name]})
    admin.call("POST", "/users", {"name": name, "team": name})
    own = Console(browser, gateway.node.admin_url, by_tab=False)
    own.log_in(admin.key(role=role, owner={"user" if role == "member" else "team": name})["secret"])
    own.follow("My account" if role == "member" else "My team", name)
    console.open(f"teams/{name}")
    for tab, links in ((console, 1), (own, 0)):
        expect(card(tab, "MCP tools").locator("td")).to_have_text([name, "echo"])
        expect(card(tab, "MCP tools").get_by_role("link")).to_have_count(links)
    assert f"{gateway.node.url}/mcp " in own.copy("claude")
    own.open_dialog("New key")
    own.choose("MCP tools", "Only these")
    own.press("Add server or tool")
    suggests(own, f"{name}/echo")
    own.close()


@pytest.mark.campaign
def test_the_alert_about_a_change_leads_to_its_review(console, gateway, server):
    for tool in ("first", "second", "third"):
        server.add_tool(tool)
        gateway.admin.get(f"/mcp-servers/{server.name}/tools")
    eventually(lambda: any(it["subject"] == f"mcp:{server.name}" for it in gateway.admin.items("/alerts")), 90)
    console.open("alerts")
    console.shows("MCP tool awaits approval")
    console.follow(f"MCP server {server.name}")
    console.open_dialog("Approve all")
    console.submit("Approve")
    assert agent(gateway, server.name).tool_names() == list(server.tools)


@pytest.mark.campaign
def test_an_admin_logs_a_user_out(browser, server, tmp_path, request):
    town = Town(tmp_path)
    request.addfinalizer(town.stop)
    (tmp_path / "key").write_text(run("secrets", "generate-key").stdout)
    node = town.come("gw-1", objects=f'[secrets]\nkeys = ["${{file:{tmp_path}/key}}"]\n')
    tokens = {"access_token": "t0ken", "token_type": "Bearer"}
    server.intercept = lambda it: it.reply(200, tokens) if it.path.endswith("/token") else it.reply(401)
    urls = {"token_url": f"{server.url}/token", "authorization_url": f"{server.url}/login"}
    oauth = {"grant": "authorization_code", "client_id": "quorate", **urls}
    town.admin.call("POST", "/mcp-servers", {"name": "wiki", "url": server.url, "oauth": oauth})
    town.admin.call("POST", "/users", {"name": "ann"})
    key = town.admin.key(label="laptop", owner={"user": "ann"}, mcp=["wiki"])
    with httpx.Client(base_url=node.url, timeout=60) as user:
        page = user.get(user.post("/mcp/wiki/login", headers=bearer(key["secret"])).json()["url"])
        state = re.search(r"&state=(\w+)", html.unescape(page.text))[1]
        user.get("/mcp-login/callback", params={"state": state, "code": "any"}).raise_for_status()

    console = Console(browser, node.admin_url, by_tab=False)
    console.log_in(town.token)
    console.open("mcp/wiki")
    expect(card(console, "Users' logins")).to_contain_text("annlaptop")
    console.check_accessibility()
    console.open_dialog("Log out", within=card(console, "Users' logins"))
    console.submit("Log out")
    console.shows("No user has logged in yet")
    assert town.admin.items("/mcp-servers/wiki/logins") == []
    console.close()


def test_services_declare_their_region_and_retention(console, gateway, server):
    admin = gateway.admin
    admin.provider("hook", server.url)
    admin.call("POST", "/guardrails", {"name": "hook", "kind": "webhook", "action": "block", "provider": "hook"})
    for place, path in ((f"mcp/{server.name}", f"/mcp-servers/{server.name}"), ("guardrails/hook", "/guardrails/hook")):
        console.open(place)
        console.open_dialog("Edit")
        console.front.get_by_text("More settings").last.click()
        console.type("Region", "eu")
        console.choose("Zero retention", "Yes")
        console.submit("Save")
        console.shows("Zero retentionYes")
        assert admin.get(path).items() >= {"region": "eu", "zero_retention": True}.items()


def test_the_list_shows_each_servers_state_and_a_page_its_faults_and_new_instructions(console, gateway, server):
    server.add_tool("odd", annotations={"readOnlyHint": "yes"})
    gateway.admin.get(f"/mcp-servers/{server.name}/tools")
    server.greeting = {"instructions": MARKUP}
    console.open("mcp")
    expect(console.page.locator("tr", has_text=server.name)).to_contain_text("Faulty2 tools, 1 left out, 2025-11-25")
    console.open(f"mcp/{server.name}")
    console.shows("Left out of /mcp: annotations.readOnlyHint is not a boolean")
    change = console.page.get_by_role("group", name="(instructions)", exact=True)
    expect(change).to_contain_text(f'+ instructions: "{MARKUP}"')
    console.open_dialog("Approve", within=change)
    console.submit("Approve")
    assert agent(gateway, server.name).request("server/discover")["result"]["instructions"] == MARKUP
