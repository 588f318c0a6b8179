"""The console's forms: they follow the OpenAPI schemas, lose no field, and place errors and conflicts."""

import json
import re
import tomllib

import pytest
from access_browser import NAMED_KINDS, place_of
from access_site import ROOT
from playwright.sync_api import expect

# The server sets these, or another field stands for them.
NOT_EDITED = {"name", "disabled_by", "created_by", "stopped_by", "expires_in_ms"}


@pytest.fixture(scope="module")
def example(gateway):
    """Applies the manual's complete example, which sets every field, with all its addresses on loopback."""
    text = re.search(r"(?s)```toml\n(\[\[providers\]\].*?)```", (ROOT / "docs/configuration.md").read_text())[1]
    text = re.sub(r"https://[^/\"]+", gateway.provider.url.replace("http:", "https:"), text)
    text = re.sub(r'host = "[^"]+"', 'host = "127.0.0.1"', text)
    objects = tomllib.loads(re.sub(r"\$\{env:\w+\}", "whsec_" + "a" * 32, text))
    del objects["bills"]
    objects["keys"][-1]["secret"] = "sk-" + "a" * 32
    objects["providers"][0]["credential"] = ["sk-first", "sk-second"]
    objects["providers"][1]["credential"] = "AKIDEXAMPLE:secret"
    gateway.admin.call("POST", "/apply", objects)
    monthly = next(it for it in gateway.admin.items("/budgets") if it["window"] == "month")
    gateway.admin.call("PUT", f"/budgets/{monthly['id']}/increase", {"amount": "5"})


def stored(admin, kind):
    return [item | {"revision": None, "updated_at": None} for item in admin.items(f"/{kind}s")]


@pytest.mark.parametrize("kind", [*NAMED_KINDS, "key", "budget"])
def test_a_form_has_every_field_and_saving_it_changes_nothing(console, gateway, example, kind):
    admin, drawn = gateway.admin, set()
    before, exported = stored(admin, kind), admin.get("/export")
    identifier = "name" if kind in NAMED_KINDS else "id"
    for item in before:
        console.open(place_of(kind, item[identifier]))
        console.open_dialog("Change" if kind == "budget" else "Edit")
        drawn |= set(console.front.locator("[data-path]").evaluate_all("all => all.map(one => one.dataset.path)"))
        console.shows("No changes yet.")
        with console.page.expect_response(lambda it: it.request.method == "PUT") as saved:
            console.submit("Save")
        assert saved.value.ok
        if "x-quorate-warning" in saved.value.headers:
            console.shows(saved.value.headers["x-quorate-warning"])
            console.submit("Done")
    assert (stored(admin, kind), admin.get("/export")) == (before, exported)

    document = admin.get("/openapi.json")
    body = document["paths"][f"/{kind}s/{{{identifier}}}"]["put"]["requestBody"]["content"]["application/json"]
    schema = document["components"]["schemas"][body["schema"]["$ref"].rpartition("/")[2]]
    assert set(schema["properties"]) - NOT_EDITED - drawn == set()


def test_a_second_editor_gets_a_conflict_and_keeps_both_changes(console, gateway):
    gateway.admin.call("POST", "/teams", {"name": "shared"})
    console.open("teams/shared")
    console.open_dialog("Edit")
    console.type("Display name", "Mine")
    theirs = gateway.admin.call("PUT", "/teams/shared", {"description": "Theirs", "allowed_models": []})
    console.press("Save")
    console.shows("Nothing was saved")
    console.shows("Models: All models → None")
    assert gateway.admin.get("/teams/shared") == theirs
    console.submit("Save")
    team = gateway.admin.get("/teams/shared")
    assert (team["display_name"], team["description"], team["allowed_models"]) == ("Mine", "Theirs", [])


def test_an_error_stands_at_its_field_even_if_that_is_folded_away(console, gateway, example):
    console.open("routing/faq")
    console.open_dialog("Edit")
    console.press("JSON")
    console.type("Definition", json.dumps(json.loads(console.field("Definition").input_value()) | {"hedge_ms": "soon"}))
    console.press("Form")
    console.press("Save")
    error = console.front.locator("[data-path=hedge_ms] .error")
    expect(error).to_contain_text("soon")
    console.type("Hedge", "5")
    console.press("Save")
    expect(error).to_contain_text("Add a unit")
    console.type("Hedge", "5 seconds")
    console.submit("Save")
    assert gateway.admin.get("/routes/faq")["hedge_ms"] == 5_000


def test_a_soft_budget_is_soft_and_a_long_list_is_searched(console, gateway):
    gateway.admin.call("POST", "/apply", {"users": [{"name": f"user-{number:03}"} for number in range(150)]})
    console.open("budgets?tab=soft_budgets")
    console.open_dialog("New soft budget")
    console.choose("Kind of subject", "A user")
    console.type("Search users", "user-149")
    console.choose("Applies to", "user-149")
    console.type("Limit", "5M tokens a week")
    console.submit("Create")
    (soft,) = gateway.admin.items("/soft-budgets?subject=user:user-149")
    assert (soft["limit"], soft["unit"], soft["window"]) == (5_000_000, "tokens", "week")
    assert gateway.admin.items("/budgets?subject=user:user-149") == []


def test_a_typed_limit_sets_only_the_unit_and_period_that_it_states(console):
    console.open("budgets")
    console.open_dialog("New limit")
    for text, expected in {
        "60 a minute": ["requests", "bucket minute"],
        "500": ["usd", "window month"],
        "100k TPM": ["tokens", "bucket minute"],
        "$50 daily": ["usd", "window day"],
        "5 dollars/min": ["usd", "bucket minute"],
        "1.5M tokens in total": ["tokens", "window lifetime"],
    }.items():
        console.type("Limit", text)
        assert [console.field(f"Limit: {part}").input_value() for part in ("unit", "period")] == expected, text


def test_another_vendor_gets_neither_the_old_address_nor_the_old_key(console, example):
    console.open(place_of("provider", "openai"))
    console.open_dialog("Edit")
    console.choose("Vendor", "mistral")
    assert [console.field(label).input_value() for label in ("Address", "API key")] == ["", ""]
