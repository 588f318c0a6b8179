"""The ordinary tasks of an admin and a team lead, each done in the console without typing JSON."""

import csv
import json
import re
import subprocess
from decimal import Decimal

import pytest
from access_browser import Console, place_of
from access_site import chat, unique
from playwright.sync_api import expect

from support.mail import MailServer
from support.past_spend import node_with_last_month
from support.wait import eventually


@pytest.fixture
def route(gateway):
    name = unique("chat")
    gateway.admin.serve(name, gateway.provider.url)
    return name


@pytest.fixture
def team(gateway):
    name = gateway.admin.call("POST", "/teams", {"name": unique("team")})["name"]
    gateway.admin.call("POST", "/budgets", {"subject": f"team:{name}", "limit": "$800/month"})
    return name


def create_key(console, label):
    console.open_dialog("New key")
    console.type("Label", label)
    console.press("Create")
    secret = console.copy("qk_")
    console.submit("Done")
    return secret


def test_add_a_vendors_model_and_get_a_first_answer(console, gateway):
    gateway.provider.behave(accepts_key="sk-right", final_text="It works")
    console.open("start")
    console.open_dialog("Connect a provider")
    console.choose("Vendor", "openai")
    console.type("Address", f"{gateway.provider.url}/v1")
    for key, tone in (("sk-wrong", "bad"), (" sk-right ", "good")):
        console.type("API key", key)
        console.press("Test the connection")
        expect(console.front.locator(f".notice.{tone}")).to_be_visible()
    console.press("Save and pick models")
    console.type("Search models", "4o mini")
    console.tick("gpt-4o-mini")
    console.submit("Add")
    assert gateway.admin.get("/models/openai/gpt-4o-mini")["price"]["input"] == "0.15"

    create_key(console, "first")
    ran = subprocess.run(["sh", "-c", console.copy("curl")], env={}, capture_output=True, check=True, timeout=30)
    assert json.loads(ran.stdout)["choices"][0]["message"]["content"]
    console.open("cluster")
    console.shows("Healthy")
    expect(console.page.locator("main .warn")).to_have_count(0)


def test_add_a_self_hosted_model(console, gateway):
    gateway.provider.behave(models=["/models/Llama 3.gguf"])
    console.open("routing")
    console.open_dialog("Connect a provider")
    console.choose("Vendor", "llama-cpp (self-hosted)")
    console.type("Address", f"{gateway.provider.url}/v1")
    console.press("Save and pick models")
    console.tick("/models/Llama 3.gguf")
    console.type("Context window", "32k")
    console.submit("Add")
    response = chat(gateway.node.url, gateway.admin.key(budgets=["$1"])["secret"], "Llama-3.gguf")
    assert (response.status_code, Decimal(response.headers["x-quorate-cost-usd"])) == (200, 0)


def test_build_a_route_with_a_fallback(console, gateway, route, providers):
    broken = providers()
    broken.behave(error_rate=1)
    gateway.admin.serve("broken", broken.url)
    console.open("routing")
    console.open_dialog("New route")
    console.type("Name", "steady")
    console.choose("Model", f"{route}-0", "Target 1")
    console.press("Add target")
    console.choose("Model", "broken-0", "Target 2")
    console.press("Move up target 2")
    console.submit("Create")
    headers = chat(gateway.node.url, gateway.admin.key()["secret"], "steady").headers
    assert (headers["x-quorate-attempts"], headers["x-quorate-model"]) == ("2", f"{route}-0")


def test_create_a_team_with_a_budget_a_rate_limit_and_models(console, gateway, route):
    console.open("teams")
    console.open_dialog("New team")
    console.type("Name", "growth")
    console.type("Budget", "$1,500 a month")
    console.type("Rate limit", "sixty")
    console.choose("Models", "Only these")
    console.tick(route)
    console.press("Create")
    expect(console.field("Rate limit")).to_have_attribute("aria-invalid", "true")
    assert gateway.admin.items("/teams?search=growth") == gateway.admin.items("/budgets?search=growth") == []

    console.type("Rate limit", "60 a minute")
    console.submit("Create")
    console.shows("60 requests a minute")
    limits = gateway.admin.items("/budgets?subject=team:growth")
    assert {(it["limit"], it["unit"], it["window"], it["bucket"]) for it in limits} == {
        ("1500", "usd", "month", None),
        (60, "requests", None, "minute"),
    }
    assert gateway.admin.get("/teams/growth")["allowed_models"] == [route]


def test_a_lead_invites_a_member_who_makes_a_key(browser, gateway, route, team):
    console = Console(browser, gateway.node.admin_url, by_tab=False)
    console.log_in(gateway.admin.key(role="team_admin", owner={"team": team})["secret"])
    console.follow("My team", f"Team {team}")
    console.open_dialog("Invite a member")
    console.type("Email address", "ann@example.com")
    console.press("Create the link")
    link = console.copy("http")
    console.submit("Done")
    console.shows("Has not joined")
    console.press("Log out")
    console.shows("Log in to Quorate")

    console.page.goto(link)
    console.page.reload()
    console.press("Accept the invitation")
    console.follow("Continue to your keys", "My keys")
    console.shows("$800 a month")
    assert chat(gateway.node.url, create_key(console, "laptop"), route).status_code == 200
    (record,) = eventually(lambda: gateway.admin.items(f"/requests?team={team}"))
    assert (record["user"], record["key_label"]) == ("ann@example.com", "laptop")

    console.page.goto(link)
    console.press("Accept the invitation")
    expect(console.page.get_by_role("alert")).to_contain_text("used")
    console.close()


def test_onboard_people_from_a_spreadsheet(console, gateway, team, tmp_path):
    console.follow("Teams and users", "Teams and users")
    console.open_dialog("Import people")
    for amount, shown in (("lots", "line 2"), ("12,50", "$12.5")):
        file = tmp_path / f"{amount}.csv"
        file.write_text(f"E-Mail;Team;Monthly budget\r\no'neil@example.com;{team};{amount}\r\n", "utf-16")
        console.page.get_by_label("File").set_input_files(file)
        console.press("Preview")
        console.shows(shown)
    assert gateway.admin.items(f"/users?team={team}") == []
    console.page.get_by_label("Delivery").select_option("links")
    console.press("Preview")
    console.press("Import")
    console.shows("#/join?token=")
    console.submit("Done")
    assert len(gateway.admin.items("/budgets?subject=user:o'neil@example.com")) == 1


def test_change_a_limit(console, gateway, team):
    console.open(place_of("team", team))
    console.open_dialog("Change")
    console.type("Limit", "$1,200 a month")
    console.shows("Limit: 800 → $1,200")
    console.submit("Save")
    assert [it["limit"] for it in gateway.admin.items(f"/budgets?subject=team:{team}")] == ["1200"]
    console.follow("$1,200 a month")
    console.shows("Remaining$1,200.00")


def test_find_why_a_request_failed(console, gateway, route):
    secret = gateway.admin.key(label="help-desk")["secret"]
    gateway.provider.behave(error_rate=1, error_status=400, error_code="bad_schema")
    message = chat(gateway.node.url, secret, route).json()["error"]["message"]
    chat(gateway.node.url, gateway.admin.key(label="tiny", budgets=["$0.000001/day"])["secret"], route)
    eventually(lambda: len(gateway.admin.items(f"/requests?route={route}")) == 2)
    for key, reason in (("tiny", "Key tiny: $0.000001 a day"), ("help-desk", "bad_schema")):
        console.open("requests?failed=true")
        console.choose("Key", key)
        expect(console.page.locator("tbody a")).to_have_count(1)
        console.page.locator("tbody a").click()
        expect(console.page.locator(".card", has=console.page.locator(".lead"))).to_contain_text(reason)
    console.press("Show the message")
    console.shows(message)


def test_export_last_months_spend_by_team(browser, tmp_path):
    with node_with_last_month(tmp_path, search=3, support=5) as node:
        node.spend(node.keys["search"], 6)
        console = Console(browser, node.admin_url, by_tab=False)
        console.log_in(node.token)
        console.follow("Spend")
        console.choose("Time zone", "America/New_York")
        console.shows("By day (America/New_York)")
        console.choose("Time zone", "UTC")
        console.shows("By day (UTC)")
        console.choose("Period", "Last month")
        console.shows("Spend$8.00")
        with console.page.expect_download() as download:
            console.press("Download CSV")
        rows = csv.DictReader(download.value.path().read_text("utf-8-sig").splitlines())
        assert {row["team"]: row["cost_usd"] for row in rows} == {"search": "3", "support": "5"}
        console.close()


def test_turn_on_the_cache_and_a_guardrail(console, gateway, route):
    console.open(f"cache?search={route}")
    console.open_dialog("Turn on")
    console.type("Keep responses for", "1 hour")
    console.submit("Save")
    console.follow("Guardrails")
    console.open_dialog("New guardrail")
    console.type("Name", "privacy")
    console.submit("Create")
    console.open_dialog("Turn on for a route")
    console.choose("Route", route)
    console.submit("Turn on")
    secret = gateway.admin.key()["secret"]
    chat(gateway.node.url, secret, route, "Write to ann@example.com")
    assert b"Write to [EMAIL]" in gateway.provider.last_request()
    eventually(lambda: chat(gateway.node.url, secret, route).headers["x-quorate-cache"] == "hit")
    assert gateway.admin.get(f"/routes/{route}")["cache"]["ttl_ms"] == 3_600_000


def test_edit_a_prompt(console, gateway, route):
    messages = [{"role": role, "content": f" {role}\n{{{{tone}}}}"} for role in ("system", "user", "assistant")]
    prompt = {"name": "support", "model": route, "defaults": {"tone": "calm"}, "messages": messages}
    gateway.admin.call("POST", "/prompts", prompt)
    console.open("prompts/support")
    console.open_dialog("Edit")
    messages[0]["content"] = "Be {{tone}}.\nBe brief."
    console.type("Text", messages[0]["content"], "Message 1")
    console.submit("Save")
    console.shows("Clients get v2")
    assert gateway.admin.get("/prompts/support/versions/latest") == prompt | {"version": 2, "variables": ["tone"]}


def test_get_an_alert_by_email(console):
    def send_test(result):
        console.open_dialog("Send a test alert")
        console.press("Send")
        console.shows(result)
        console.submit("Done")

    console.open("alerts")
    send_test("Nothing was delivered")
    with MailServer() as mail:
        console.open_dialog("New receiver")
        fields = {"Name": "finance", "Recipient 1": "cfo@example.com", "Sender": "gateway@example.com"}
        for label, text in (fields | {"Host": "127.0.0.1", "Port": str(mail.port)}).items():
            console.type(label, text)
        console.choose("Security", "None")
        console.submit("Create")
        send_test("Delivered to 1 of 1")
        assert "gateway@example.com" in mail.wait_for("cfo@example.com")["From"]


def test_offboard_a_user(console, gateway, route, team):
    gateway.admin.call("POST", "/users", {"name": "bob@example.com", "team": team})
    secret = gateway.admin.key(label="notebook", owner={"user": "bob@example.com"})["secret"]
    assert chat(gateway.node.url, secret, route).status_code == 200
    console.open(place_of("team", team))
    console.follow("bob@example.com")
    console.open_dialog("Offboard")
    console.shows("Keys to revokenotebook")
    console.submit("Offboard")
    assert chat(gateway.node.url, secret, route).status_code == 401


def test_compare_two_routes_in_a_streamed_conversation(console, gateway, route, providers):
    second, page = providers(), console.page
    gateway.admin.serve("rival", second.url)
    gateway.admin.call("POST", "/prompts", {"name": "tone", "messages": [{"role": "system", "content": "Be {{mood}}"}]})
    console.open(f"playground?route={route}")
    console.choose("Compare with", "rival")
    console.choose("Prompt template", "tone")
    for label, text in {"mood": "kind", "Temperature": "0.50", "Message": "One"}.items():
        console.type(label, text)
    console.press("Send")
    expect(page.locator(".turn small")).to_have_text([re.compile(r"^\$0\.0+[1-9].*first token after")] * 2)

    # This response never ends, so only a stream can show its beginning.
    second.behave(stall_after_chunks=2)
    console.type("Message", "Two")
    console.press("Send")
    answers = page.get_by_role("log", name="rival").locator(".answer")
    expect(answers.nth(1)).to_have_text(re.compile(r"\w"))
    sent = json.loads(second.last_request())
    assert [it["content"] for it in sent["messages"]] == ["Be kind", "One", answers.first.text_content(), "Two"]
    assert sent["temperature"] == 0.5
    console.press("Stop")
    console.shows("Stopped.")


def test_drain_a_node(console, gateway):
    gateway.come("gw-2", unready_ms=0)
    console.open("cluster")
    card = console.page.get_by_role("region", name="gw-2")
    console.open_dialog("Drain", card)
    console.submit("Apply this plan")
    expect(card).to_contain_text("Drained")
    assert not gateway.members["gw-2"].is_ready()


def test_the_cache_page_shows_a_loss_while_embeddings_cost_more_than_hits_save(console, gateway, route):
    cached = unique("cached")
    gateway.admin.route(cached, f"{route}-0", cache={"ttl_ms": 600_000, "semantic": {"embedding_route": route}})
    chat(gateway.node.url, gateway.admin.key()["secret"], cached)
    eventually(lambda: Decimal(gateway.admin.get(f"/spend?route={cached}")["total"]["net_saved_usd"]) < 0)
    console.open(f"cache?search={cached}")
    console.shows("for embedding and judging")
    expect(console.page.get_by_role("row").filter(has_text=cached)).to_contain_text("-$0.0000")
