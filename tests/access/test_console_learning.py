"""The console sets up, trains and rolls back a learned route, and shows its evidence to the roles that may see it."""

import json
from decimal import Decimal

import pytest
from access_browser import Console, place_of
from access_site import chat
from playwright.sync_api import expect

from support.wait import eventually

ROUTE, REPORT = "team/auto", "/learned-routes/team%2Fauto"
EASY, HARD = "Say hello to guest", "Prove the theorem about prime"


def examples(count):
    """The small model fails every hard prompt and no easy one."""
    rows = ({"prompt": f"{EASY if n % 2 else HARD} {n}", "scores": {"small": n % 2, "large": 1}} for n in range(count))
    return "".join(f"{json.dumps(row)}\n" for row in rows)


def upload(console, content):
    console.field("Examples").set_input_files({"name": "scores.jsonl", "mimeType": "text/plain", "buffer": content})


def test_a_route_is_made_to_learn_and_shows_its_evidence(browser, console, gateway):
    admin, page, place = gateway.admin, console.page, place_of("route", ROUTE)
    admin.provider("own", gateway.provider.url)
    for name, price in {"small": "1000", "large": "10000"}.items():
        admin.model(name, "own", price={"input": price, "output": price})
    admin.route("judge", "large")
    admin.route(ROUTE, "small", "large")

    console.open("routing")
    console.follow(ROUTE)
    console.open_dialog("Edit")
    console.choose("Strategy", "Learned: the cheapest that is good enough")
    console.choose("Judge route", "judge")
    for label, text in {"Quality floor": "90%", "Floor with pacing": "0.8", "Sample rate": "100%"}.items():
        console.type(label, text)
    console.submit("Save")
    console.shows("there is no budget")
    console.open_dialog("New budget for samples")
    console.type("Limit", "$500 a day")
    console.submit("Create")
    expect(console.front).not_to_contain_text("there is no budget")

    console.open_dialog("Train")
    upload(console, f"{examples(2)}oops".encode())
    console.press("Train")
    console.shows("line 3: invalid JSON")
    upload(console, examples(400).encode("utf-16"))
    console.submit("Train")
    console.shows("Floor: 90%")
    console.shows("Floor with pacing: 80%")
    dot_x = page.locator(".chart .dot").evaluate("dot => dot.getBBox().x")
    assert dot_x == pytest.approx(100 * admin.get(REPORT)["expected"]["cost"], abs=0.01)
    console.open_dialog("Train")
    console.submit("Train")
    console.open_dialog("Roll back", within=page.locator("section", has_text="Versions of").locator("tr").last)
    console.submit("Use this version")
    console.shows("Pinned")

    # The fake judge gives no scores, so the sample costs money and fails.
    reply = chat(gateway.node.url, admin.key()["secret"], ROUTE, f"{EASY} 7")
    totals = eventually(lambda: (it := admin.get(REPORT)["totals"])["failed_samples"] and it["requests"] and it)
    console.open(f"requests/{reply.headers['x-request-id']}")
    console.shows("The router chose small as the cheapest target")
    console.follow("Version 1", ROUTE)
    console.shows("The judge's reply has no list of scores")
    net = page.locator(".stat", has_text="Net loss").locator("strong").inner_text().replace("$", "")
    assert abs(Decimal(net) + Decimal(totals["net_saved_usd"])) <= Decimal("0.005")
    console.check_accessibility()

    viewer = Console(browser, gateway.node.admin_url, by_tab=False)
    viewer.log_in(admin.key(role="viewer")["secret"])
    viewer.open(place)
    expect(viewer.page.locator(".chart .area")).to_be_visible()
    assert {"Train", "Use", "Roll back", "Change"}.isdisjoint(viewer.page.get_by_role("button").all_inner_texts())
    viewer.close()
