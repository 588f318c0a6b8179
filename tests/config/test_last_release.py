"""The binary of the last release and today's each edit what the other made."""

import pytest
from config_fixtures import name_fixture, provider_fixture, site_fixture, sites_fixture  # noqa: F401
from config_site import chat_route, mint, settings

from support.releases import released_binary
from support.wait import eventually

pytestmark = pytest.mark.campaign

MODES = "--bounds-mode strict --without-quorum grant_only"
PLACEMENT = "--region eu --zero-retention true"
MODEL = "--provider p --upstream-model a --context-tokens 9000 --input-price 1 --output-price 2"
# For each command: its path, the flags of both releases, today's flags, and a field with a new value.
KINDS = {
    "org": ("organisations", "--model chat --disabled true", MODES, "description", "edited"),
    "team": ("teams", "--model chat --disabled true", MODES, "description", "edited"),
    "user": ("users", "--model chat --disabled true", "", "description", "edited"),
    "key": ("keys", "--address 192.0.2.0/24 --class background", "--bounds-mode strict", "label", "edited"),
    "provider": ("providers", "--base-url {url} --credential a --idle-timeout 7s", "", "price_factor", "0.5"),
    "model": ("models", MODEL, "", "region", "us"),
    "route": ("routes", "--target m --cache-ttl 5s", "", "retries", 3),
    "guardrail": ("guardrails", "--kind presidio --action block --provider p", PLACEMENT, "language", "de"),
    "mcp": ("mcp-servers", "--url {url} --credential a", PLACEMENT, "description", "edited"),
}


@pytest.mark.parametrize("is_made_today", [True, False])
@pytest.mark.parametrize("command", KINDS)
def test_one_cli_changes_a_single_field_of_what_the_other_made(site, provider, name, command, is_made_today):
    table, flags, later_flags, field, value = KINDS[command]
    maker, editor = (site.cli, released_binary()) if is_made_today else (released_binary(), site.cli)
    words = flags.format(url=provider.url).split() + (later_flags.split() if is_made_today else [])
    made = site.shown(command, "create", *(["--label"] if command == "key" else []), name, *words, cli=maker)
    identity = made.get("id", name)
    before = site.get(f"/{table}/{identity}")
    site.shown(command, "set", identity, f"--{field.replace('_', '-')}", value, cli=editor)
    assert settings(site.get(f"/{table}/{identity}")) == settings(before) | {field: value}


def test_each_cli_applies_a_file_over_the_others(site, name):
    team = {"name": name, "description": "today", "without_quorum": "closed"}
    site.apply({"teams": [team]})
    site.edit(f"/teams/{name}", disabled=True)
    site.shown("apply", site.save({"teams": [{"name": name, "display_name": "Older"}]}), cli=released_binary())
    stored = site.get(f"/teams/{name}")
    assert not stored.get("description") and (stored["disabled"], stored["without_quorum"]) == (True, "closed")
    site.apply({"teams": [team]})
    assert settings(site.get(f"/teams/{name}")) == settings(stored) | team
    assert site.apply(site.run("export", cli=released_binary()).stdout, name="export.toml")["changes"] == []


def test_todays_cli_edits_a_node_of_the_last_release(sites):
    node = sites()
    node.file.command[0] = released_binary()
    node.launch().apply({"teams": [{"name": "search", "display_name": "Search"}]})
    assert node.shown("team", "set", "search", "--description", "edited")["display_name"] == "Search"
    key = node.admin.key(allowed_addresses=["192.0.2.0/24"])
    assert node.shown("key", "set", key["id"], "--label", "edited")["allowed_addresses"] == ["192.0.2.0/24"]


def test_an_upgrade_applies_no_old_difference_but_later_edits(sites, provider):
    team, old, new = {"name": "search", "description": "file"}, mint(), mint()
    node = sites(chat_route(provider) | {"teams": [team, {"name": "deleted"}]})
    node.objects["keys"] = [{"label": "app", "secret": node.secret("app", old)}]
    node.file.command[0] = released_binary()
    node.launch().edit("/teams/search", description="console")
    node.admin.call("DELETE", "/teams/deleted")
    node.file.command[0] = node.cli
    differences = node.restart().differences()
    assert len(differences) == 2 and not node.has("/teams/deleted"), differences

    team["display_name"] = "Edited"
    stored = node.reload().get("/teams/search")
    assert (stored["description"], stored["display_name"]) == ("console", "Edited")

    node.admin.call("POST", "/teams", {"name": "other", "description": "console", "disabled": True})
    node.apply({"teams": [{"name": "other"}]})
    assert node.get("/teams/other")["disabled"] and not node.get("/teams/other").get("description")

    eventually(lambda: node.get("/upgrade")["state"] == "can_finalize", 60, "an upgrade that can be finalized")
    node.shown("upgrade", "finalize", "-m", "all is well")
    node.secret("app", new)
    assert [it.split()[:2] for it in node.restart().differences()] == [["team", "search"], ["team", "deleted"]]
    assert [node.chat(old), node.chat(new)] == [401, 200]


def test_a_watched_file_is_learned_when_the_upgrade_is_finalized(sites):
    node = sites()
    node.objects["apply"] = {"file": str(node.save({"teams": [{"name": "search", "description": "file"}]}))}
    node.file.command[0] = released_binary()
    node.launch()
    eventually(lambda: node.has("/teams/search"), 60, "the file's team")
    node.edit("/teams/search", description="console")
    node.file.command[0] = node.cli
    node.restart()
    eventually(lambda: node.get("/upgrade")["state"] == "can_finalize", 60, "an upgrade that can be finalized")
    node.shown("upgrade", "finalize", "-m", "all is well")
    eventually(lambda: node.managed("team search") == {"objects.toml": {"description"}}, 60, "the file's fields")
    assert node.get("/teams/search")["description"] == "console"
    node.save({"teams": [{"name": "search"}]})
    eventually(lambda: not node.get("/teams/search").get("description"), 60, "the dropped field")
