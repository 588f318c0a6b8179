"""The console in Chromium, behind a path prefix, by keyboard alone."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from access_browser import LOOKS, Console, every_page
from access_site import chat
from playwright.sync_api import expect

from support import mcp
from support.processes import binary
from support.wait import eventually

MARKUP = """<img src=x onerror="alert(1)"><b>'$(id)'</b>"""
FORMS = re.compile("^(New (?!conversation)|Edit|Change|Connect)")


def single_sign_on(console, login):
    console.press("Continue with single sign-on", "link")
    console.page.fill("[name=login]", login)
    console.page.fill("[name=password]", "any")
    console.press("Sign-in")
    console.press("Continue")
    console.page.wait_for_selector(".shell")


def fill_dialog(console, opener, **fields):
    console.open_dialog(opener)
    for label, text in fields.items():
        console.type(label, text)


@pytest.mark.campaign
@pytest.mark.timeout(400)
def test_an_admin_goes_from_the_login_to_a_lost_quorum(browser, own_site):
    site, console = own_site, Console(browser, own_site.url)
    page = console.page
    single_sign_on(console, "ada+platform")
    console.follow("Teams and users")
    fill_dialog(console, "New team", Name="vision")
    console.submit("Create")
    console.follow("Budgets")
    fill_dialog(console, "New limit", Limit="$1,000")
    console.choose("Applies to", "vision")
    console.submit("Create")
    console.shows("$1,000 a month")
    console.follow("Keys")
    fill_dialog(console, "New key", Label=MARKUP)
    console.choose("Team", "vision")
    console.press("Create")
    secret = console.copy("qk_")
    console.press("Done")
    expect(page.locator("h1")).to_have_text(MARKUP)

    site.provider.behave(strict=True, final_text=MARKUP)
    console.follow("Playground")
    console.type("Key that pays", secret)
    console.type("Message", "Hello")
    console.press("Send")
    console.shows("chat-0 · Details")
    expect(page.locator(".answer")).to_have_text(MARKUP)
    (record,) = eventually(lambda: site.admin.items("/requests"))
    console.follow("Requests")
    console.choose("Team", "vision")
    expect(page).to_have_url(f"{console.url}#/requests?period=any&team=vision")
    page.reload()
    console.reach(page.locator("tbody a"))
    page.keyboard.press("Enter")
    console.shows(f"Request {record['request_id']}")
    console.check_accessibility()

    leader, other, last = sorted(site.nodes, key=lambda node: site.admin.get(f"/nodes/{node.name}")["role"])
    site.balance_over(last)
    console.follow("Cluster")
    card = lambda node: page.get_by_role("region", name=node.name)  # noqa: E731
    for verb, before, after in (("Drain", "serving", "Drained"), ("Undrain", "drained", "Serving")):
        console.press(verb, within=card(other))
        console.shows(f"quorate node {verb.lower()} {other.name}")
        assert site.admin.get(f"/nodes/{other.name}")["standing"]["state"] == before
        console.press("Apply this plan")
        expect(card(other)).to_contain_text(after)
    leader.process.kill()
    expect(page.locator(".leader h2")).to_have_text(re.compile(f"{other.name}|{last.name}"))
    expect(card(leader)).to_contain_text("Unreachable")

    other.process.kill()
    console.shows("The console is read-only")
    console.follow("Keys")
    console.shows(MARKUP)
    expect(page.get_by_role("button", name="New key")).to_be_disabled()
    console.close()
    newcomer = Console(browser, site.url)
    newcomer.log_in(site.token)
    newcomer.shows("The console is read-only")
    newcomer.close()


@pytest.fixture(scope="module")
def tools():
    with mcp.Server() as server:
        yield server


@pytest.fixture(scope="module")
def pages(site, tools):
    """Puts markup wherever free text is allowed. Names and tags cannot have any."""
    admin = site.admin
    objects = {
        "teams": [{"name": "search", "description": MARKUP, "mcp": ["wiki"]}],
        "mcp_servers": [{"name": "wiki", "url": tools.url, "description": MARKUP, "pin_tools": True}],
        "organisations": [{"name": "acme", "display_name": MARKUP}],
        "users": [{"name": "ann", "team": "search", "display_name": MARKUP}],
        "receivers": [{"name": "pager", "kind": "webhook", "url": site.provider.url, "secret": "whsec_" + "a" * 32}],
        "guardrails": [{"name": "words", "kind": "words", "action": "observe", "words": [MARKUP]}],
        "prompts": [{"name": "reply", "description": MARKUP, "messages": [{"role": "system", "content": MARKUP}]}],
    }
    admin.http.post("/apply", json=objects, headers={"x-quorate-reason": MARKUP}).raise_for_status()
    assert admin.http.post("/teams", json={"name": MARKUP}).status_code == 400
    assert admin.http.post("/keys", json={"tags": [MARKUP]}).status_code == 400
    key = admin.key(label=MARKUP, owner={"team": "search"}, record_bodies=True)
    admin.call("POST", "/budgets", {"subject": "team:search", "unit": "usd", "window": "day", "limit": "5"})
    admin.call("POST", "/alerts/test")
    eventually(
        lambda: chat(site.nodes[0].url, key["secret"], text=MARKUP, **{"x-quorate-property-note": MARKUP}).is_success
    )
    assert chat(site.nodes[0].url, key["secret"], model=MARKUP).status_code == 404
    admin.get("/mcp-servers/wiki/tools")
    tools.add_tool("echo", description=MARKUP)
    return every_page(admin)


@pytest.mark.campaign
@pytest.mark.timeout(400)
@pytest.mark.parametrize("look", LOOKS)
def test_every_page_is_accessible_and_shows_markup_as_text(browser, site, pages, look):
    console = Console(browser, site.url, look, by_tab=False)
    console.check_accessibility()
    console.log_in(site.token)
    for name, place in pages.items():
        console.open(place)
        if name == "request":
            console.press("Show the bodies")
            console.shows("Response")
        if name in (
            "keys",
            "key",
            "teams",
            "team",
            "user",
            "guardrail",
            "prompt",
            "request",
            "failed_request",
            "audit",
        ):
            console.shows(MARKUP)
        assert console.page.locator("main :is(img, b, .notice.bad)").all_inner_texts() == [], name
        assert not re.search(r"undefined|NaN|\[object", console.page.inner_text("main")), name
        console.check_accessibility()
        for opener in console.page.get_by_role("button", name=FORMS).all()[:1]:
            opener.click()
            console.page.wait_for_selector("dialog")
            console.front.locator("details").evaluate_all("all => all.forEach(one => one.open = true)")
            console.check_accessibility()
            console.press("Cancel")
    console.open(f"requests?tag={MARKUP}")
    console.shows(MARKUP)
    console.close()


def test_a_member_sees_only_their_own_and_the_log_follows_live(browser, site, pages):
    console = Console(browser, site.url, by_tab=False)
    console.page.goto(f"{console.url}#/keys")
    single_sign_on(console, "max+engineers")
    console.shows("There are no keys yet")
    fill_dialog(console, "New key", Label="laptop")
    console.press("Create")
    console.shows("qk_")
    secret = site.admin.made_known(console.front.locator("pre").inner_text())
    console.press("Done")
    expect(console.page.locator("h1")).to_have_text("laptop")
    places = console.page.locator(".side nav a").evaluate_all("links => links.map(link => link.hash.slice(2))")
    assert "cluster" not in places
    for place in [*places, "requests?live=1"]:
        console.open(place)
        assert console.page.locator(".notice.bad").all_inner_texts() == [], place
    console.shows("No request matches")
    chat(site.nodes[1].url, secret)
    expect(console.page.locator("tbody")).to_contain_text("max@example.com")
    console.press("Log out")
    console.shows("Log in to Quorate")
    console.page.goto(site.run("console", QUORATE_SERVER=site.url).stdout.strip())
    console.shows("Admin · cluster")
    assert "token" not in console.page.url
    console.close()


@pytest.mark.campaign
@pytest.mark.timeout(400)
@pytest.mark.parametrize("way", ["button", "command"])
def test_each_dialog_and_the_command_that_it_shows_make_the_change(browser, site, pages, tools, tmp_path, way):
    console = Console(browser, site.url)
    console.log_in(site.token)
    key = site.admin.key(budgets=[{"unit": "usd", "window": "day", "limit": "5"}])
    guardrail = {"name": way, "kind": "pii", "action": "observe"}
    site.admin.call(
        "POST", "/apply", {"organisations": [{"name": way}], "users": [{"name": way}], "guardrails": [guardrail]}
    )
    site.admin.call("POST", "/mcp-servers", {"name": way, "url": tools.url, "pin_tools": True})
    site.admin.get(f"/mcp-servers/{way}/tools")
    tools.add_tool(way)
    budget = f"budgets/{site.admin.budget_of(key)['id']}"
    path = f"{Path(binary('quorate', 'QUORATE_BIN')).parent}:{os.environ['PATH']}"
    environment = os.environ | {"PATH": path, "QUORATE_SERVER": site.url, "QUORATE_TOKEN": site.token}
    for number, (place, opener, fields) in enumerate([
        (f"teams/{way}?tab=organisations", "Delete", {}),
        (budget, "Increase for now", {"Amount": "1"}),
        (budget, "End the increase", {}),
        (budget, "Delete", {}),
        (f"teams/{way}?tab=users", "Offboard", {}),
        *[(f"keys/{key['id']}", verb, {}) for verb in ("Disable", "Enable", "Rotate", "Revoke")],
        ("content", "Purge everything", {}),
        (f"guardrails/{way}", "Turn on for a route", {}),
        ("content/reply", "Label this version", {"Label": way}),
        *[(f"mcp/{way}", verb, {}) for verb in ("Approve", "Delete")],
        ("cluster", "Add a node", {}),
    ]):  # fmt: skip
        reason = f"{way} {number}: Zoë's"
        console.page.goto(f"{console.url}?{number}#/{place}")
        console.press("Skip to the content")
        fill_dialog(console, opener, **fields, Reason=reason)
        command = console.copy("quorate")
        if way == "button":
            console.page.keyboard.press("Enter")
        else:
            subprocess.run(["sh", "-ec", command], cwd=tmp_path, env=environment, check=True, timeout=60)
        eventually(lambda reason=reason: site.admin.items("/audit?limit=1")[0]["reason"] == reason, what=opener)
    console.close()


@pytest.mark.campaign
@pytest.mark.timeout(400)
@pytest.mark.parametrize("role", ["member", "viewer", "team_admin", "org_admin", "operator"])
def test_no_page_that_a_role_can_open_shows_an_error(browser, site, pages, role):
    admin, console = site.admin, Console(browser, site.url, by_tab=False)
    admin.call("POST", "/teams", {"name": role, "organisation": "acme"})
    admin.call("POST", "/users", {"name": role, "team": role})
    budget = admin.call("POST", "/budgets", {"subject": f"team:{role}", "limit": "$5/month"})
    key = admin.key(owner={"user": role}, tags=["nightly"])
    owners = {"member": {"user": role}, "org_admin": {"organisation": "acme"}, "operator": {}}
    console.log_in(admin.key(role=role, owner=owners.get(role, {"team": role}))["secret"])
    places = console.page.locator(".side nav a").evaluate_all("links => links.map(link => link.hash.slice(2))")
    for place in [*places, f"keys/{key['id']}", f"budgets/{budget['id']}", f"teams/{role}?tab=users", "routing/chat"]:
        console.open(place)
        assert console.page.locator(".notice.bad").all_inner_texts() == [], place
    console.close()
