"""The console beside other writers: fields of files, differing files, rotation, cleared fields and undo."""

import json
import re
from datetime import UTC, datetime, timedelta

import httpx
import pytest
from access_browser import Console, place_of
from access_site import bearer, unique
from playwright.sync_api import expect

from support.nodes import Town
from support.wait import eventually

NOTE = "Managed by teams.yaml. Applying the file overwrites a change made here."


def apply(gateway, **objects):
    response = gateway.admin.http.post("/apply", json=objects, headers={"x-quorate-source": "teams.yaml"})
    assert response.is_success, response.text


def key_from_file(gateway, **fields):
    label = unique("indexer")
    entry = {"label": label, "secret": f"sk-{label * 3}", **fields}
    apply(gateway, keys=[entry])
    return gateway.admin.items(f"/keys?label={label}")[0] | entry


def edit(console, place, opener="Edit"):
    console.open(place)
    console.open_dialog(opener)
    for fold in console.front.locator("summary", has_text="More").all():
        fold.click()


def managed(console, place, opener="Edit"):
    """Returns the paths of the form's fields that have the note."""
    edit(console, place, opener)
    paths = console.front.get_by_text(NOTE).evaluate_all("all => all.map(it => it.closest('[data-path]').dataset.path)")
    console.press("Cancel")
    return set(paths)


def open_newest_entry(console, name, button="Undo"):
    console.open(f"audit?object={name}")
    console.open_dialog(button, within=console.page.locator("tbody tr").first)


def test_each_form_names_the_file_beside_its_fields_and_no_others(console, gateway):
    team = {"name": "search", "description": "Ranking", "bounds": {"mode": "strict"}}
    apply(gateway, teams=[team], budgets=[{"subject": "team:search", "limit": "$500/month"}], bounds={"mode": "strict"})
    (budget,) = gateway.admin.items("/budgets?subject=team:search")
    assert managed(console, "teams/search") == {"description", "bounds.mode"}
    assert managed(console, f"budgets/{budget['id']}", "Change") == {"limit"}
    assert managed(console, "cluster") == {"bounds.mode"}
    assert managed(console, f"keys/{key_from_file(gateway, team='search')['id']}") == {"label", "owner.team"}


def test_a_form_saves_although_its_files_cannot_be_read(console, gateway):
    apply(gateway, teams=[{"name": "ads", "display_name": "Ads"}])
    console.page.route(re.compile("/managed-fields"), lambda route: route.fulfill(status=503), times=1)
    edit(console, "teams/ads")
    expect(console.front).not_to_contain_text(NOTE)
    console.type("Display name", "Advertising")
    console.submit("Save")
    assert gateway.admin.get("/teams/ads")["display_name"] == "Advertising"


def test_the_overview_warns_of_a_differing_file_if_the_role_may_read_it(browser, tmp_path, request):
    town = Town(tmp_path)
    request.addfinalizer(town.stop)
    node = town.come("gw-1", objects='[[teams]]\nname = "search"\ndescription = "Ranking"')
    town.admin.call("PUT", "/teams/search", {"description": "Another"})
    eventually(lambda: town.admin.get("/file-differences")["nodes"])
    console = Console(browser, node.admin_url, by_tab=False)
    console.log_in(town.admin.key(role="operator")["secret"])
    console.shows(f"differs from the cluster: {node.file.path}")
    console.shows("Team search differs in description.")

    console.press("Log out")
    console.shows("Log in to Quorate")
    called = []
    console.page.on("request", lambda it: called.append(it.url))
    console.log_in(town.admin.key(role="team_admin", owner={"team": "search"})["secret"])
    console.shows("The last 24 hours of team search")
    assert [url for url in called if "file-differences" in url] == []
    console.close()


def test_a_rotation_overlaps_only_on_request_and_names_the_file_with_the_secret(console, gateway):
    key = key_from_file(gateway)

    def rotate():
        console.press("Rotate")
        secret = console.copy("qk_")
        console.submit("Done")
        return secret

    def statuses(*secrets):
        return [
            httpx.get(f"{gateway.node.url}/v1/models", headers=bearer(it), timeout=30).status_code for it in secrets
        ]

    console.open(f"keys/{key['id']}")
    console.open_dialog("Rotate")
    console.shows("Its secret comes from teams.yaml.")
    console.choose("The old secret stops working", "After 1 day")
    assert console.copy("quorate") == f"quorate key rotate {key['id']} --overlap 1d"
    second = rotate()
    console.shows("Old secret works until")
    assert statuses(key["secret"], second) == [200, 200]
    until = datetime.fromisoformat(gateway.admin.get(f"/keys/{key['id']}")["old_secret_valid_until"])
    assert timedelta(hours=23) < until - datetime.now(UTC) < timedelta(hours=25)

    console.open_dialog("Rotate")
    assert statuses(key["secret"], second, rotate()) == [401, 401, 200]


INHERITED = {"bounds": {"mode": "estimate"}, "without_quorum": "open"}
PLACEMENT = {"region": "eu", "zero_retention": True}


@pytest.mark.parametrize(
    ("kind", "base", "later"),
    [
        ("team", {"name": "cleared"}, INHERITED | {"mcp": []}),
        ("mcp-server", {"name": "cleared"}, PLACEMENT),
        ("key", {}, INHERITED | PLACEMENT | {"mcp": []}),
        ("key", {}, {"class": "background", "allowed_addresses": ["127.0.0.1"]}),
    ],
)
def test_a_form_clears_the_fields_that_an_older_client_keeps(console, gateway, kind, base, later):
    if kind == "mcp-server":
        base = base | {"url": gateway.provider.url}
    created = gateway.admin.call("POST", f"/{kind}s", base)
    name = created.get("id") or created["name"]
    gateway.admin.call("PUT", f"/{kind}s/{name}", base | later)
    console.open(place_of(kind, name))
    console.open_dialog("Edit")
    console.press("JSON")
    shown = json.loads(console.field("Definition").input_value())
    console.type("Definition", json.dumps({field: shown[field] for field in shown.keys() - later.keys()}))
    console.submit("Save")
    stored = gateway.admin.get(f"/{kind}s/{name}")
    assert [stored.get(field) for field in later] == [created.get(field) for field in later]


def test_the_clusters_form_returns_its_settings_to_their_defaults(console, gateway):
    gateway.admin.call("PUT", "/cluster/settings", INHERITED)
    edit(console, "cluster")
    console.choose("Mode", "Default (strict)")
    console.choose("Without quorum", "Default (closed)")
    console.submit("Save")
    assert gateway.admin.get("/cluster/settings") == {}


def test_an_undo_shows_its_preview_and_changes_nothing_until_it_is_confirmed(console, gateway):
    gateway.admin.call("POST", "/teams", {"name": "undone", "description": "Right"})
    wrong = gateway.admin.call("PUT", "/teams/undone", {"description": "Wrong", "bounds": {"mode": "estimate"}})
    open_newest_entry(console, "team:undone")
    console.shows("Description: Wrong → Right")
    console.shows("Mode: estimate → Not set")
    console.check_accessibility()
    assert gateway.admin.get("/teams/undone") == wrong
    console.submit("Undo")
    assert gateway.admin.get("/teams/undone")["description"] == "Right"


def test_an_undo_over_a_later_change_is_a_conflict_before_and_after_its_preview(console, gateway):
    gateway.admin.call("POST", "/teams", {"name": "contested"})
    gateway.admin.call("PUT", "/teams/contested", {"description": "Mine"})
    open_newest_entry(console, "team:contested")
    theirs = gateway.admin.call("PUT", "/teams/contested", {"description": "Theirs"})
    console.press("Undo")
    expect(console.front.locator(".bad")).to_contain_text("contested")
    console.press("Cancel")
    console.open_dialog("Undo")
    console.shows("The undo conflicts")
    expect(console.front.get_by_role("button", name="Undo")).to_be_disabled()
    assert gateway.admin.get("/teams/contested") == theirs


def test_a_revocation_says_why_it_cannot_be_undone(console, gateway):
    key = gateway.admin.key()
    gateway.admin.call("POST", f"/keys/{key['id']}/revoke")
    reason = gateway.admin.items(f"/audit?object=key:{key['id']}")[0]["irreversible"]
    open_newest_entry(console, f"key:{key['id']}", "Irreversible")
    expect(console.front).to_contain_text(reason, ignore_case=True)
