"""A node applies the edits of its file, and reports the differences that remain."""

import json
import re

import pytest
from config_fixtures import name_fixture, provider_fixture, site_fixture, sites_fixture  # noqa: F401
from config_site import DIFFERS, REJECTED, Site, chat_route, line_of, mint, three_nodes, toml

from support.metrics import metric
from support.wait import eventually

EACH_WAY = pytest.mark.parametrize("read_again", [Site.reload, pytest.param(Site.restart, marks=pytest.mark.campaign)])


@pytest.fixture
def node(site, provider):
    """The shared node, whose file has only the route again. The apply ends the warnings about earlier objects."""
    site.objects = chat_route(provider)
    site.reload().shown("apply", site.file.path, "--replace")
    return site


def assert_reported(node, *words):
    """Checks the log, the doctor, and the route that the console reads."""
    warnings = [line for line in node.logged(DIFFERS) if json.loads(line)["level"] == "WARN"]
    for place in ("\n".join(warnings + node.logged(REJECTED)), node.doctor(), "\n".join(node.differences())):
        assert all(word in place for word in words), place


@pytest.mark.parametrize("read_again", [Site.reload, Site.restart])
def test_a_lower_limit_another_model_and_a_new_secret_take_effect(node, name, provider, read_again):
    old, new = mint(), mint()
    budget = {"subject": f"team:{name}", "limit": "500 requests"}
    key = {"label": name, "team": name, "secret": node.secret(name, old)}
    node.objects |= {"teams": [{"name": name, "description": "file"}], "budgets": [budget], "keys": [key]}
    node.reload()
    key_id = node.key(name)["id"]

    budget["limit"] = "2 requests"
    node.objects["models"][0]["upstream_model"] = "second"
    node.objects["teams"] = [{"name": name}]
    node.secret(name, new)
    read_again(node)
    assert [node.chat(it) for it in (old, new, new, new)] == [401, 200, 200, 429]
    assert provider.received[-1].json()["model"] == "second"
    assert node.key(name)["id"] == key_id and not node.get(f"/teams/{name}").get("description")
    assert node.differences() == node.logged(DIFFERS) == []

    node.secret(name, old)
    assert node.reload().chat(old) == 401
    assert_reported(node, "secret")
    visible = node.log() + (node.file.data / "seen-objects.json").read_text()
    assert old[-20:] not in visible and new[-20:] not in visible


@EACH_WAY
def test_what_was_not_edited_is_left_alone_and_reported(node, name, read_again):
    team = {"name": name, "description": "file"}
    node.objects["teams"] = [team, {"name": f"{name}-deleted"}, {"name": f"{name}-unlisted"}]
    node.reload().edit(f"/teams/{name}", description="console", disabled=True)
    node.admin.call("DELETE", f"/teams/{name}-deleted")
    team["display_name"] = "Edited"
    node.objects["teams"].pop()
    stored = read_again(node).get(f"/teams/{name}")
    assert (stored["description"], stored["disabled"], stored["display_name"]) == ("console", True, "Edited")
    assert node.has(f"/teams/{name}-unlisted") and not node.has(f"/teams/{name}-deleted")
    assert_reported(node, "description", f"team {name}-deleted", f"team {name}-unlisted is no longer in the file")

    team["description"] = "console"
    assert [it.split()[1] for it in node.reload().differences()] == [f"{name}-deleted", f"{name}-unlisted"]
    node.shown("apply", node.file.path)
    assert node.differences() == [] and name not in node.doctor()


@EACH_WAY
def test_budgets_and_keys_that_were_changed_elsewhere_stay_so(node, name, read_again):
    secret = mint()
    node.objects["budgets"] = [{"subject": f"tag:{name}", "limit": it} for it in ("9 requests", "9 tokens")]
    node.objects["keys"] = [{"label": name, "secret": node.secret(name, secret), "budgets": ["$5"]}]
    lowered, deleted = node.reload().budgets(f"tag:{name}")
    node.admin.call("PUT", f"/budgets/{lowered['id']}", {"limit": 1})
    node.admin.call("DELETE", f"/budgets/{deleted['id']}")
    node.admin.revoke(node.key(name))
    assert [it["limit"] for it in read_again(node).budgets(f"tag:{name}")] == [1]
    assert node.chat(secret) == 401
    assert_reported(node, f"tag:{name}", "limit")


def test_an_offboarded_user_and_a_moved_team_do_not_keep_the_node_from_starting(node, name):
    node.objects |= {
        "organisations": [{"name": "a"}, {"name": "b"}],
        "teams": [{"name": name, "organisation": "a"}],
        "users": [{"name": "ann", "team": name, "organisation": "a"}],
        "keys": [{"user": "ann", "secret": node.secret(name, mint()), "budgets": ["$1"]}],
        "budgets": [{"subject": "user:ann", "limit": "$1"}],
    }
    node.reload().shown("offboard", "user:ann", "--yes")
    node.shown("team", "set", name, "--organisation", "b")
    node.objects["teams"][0]["description"] = "edited"
    team = node.restart().get(f"/teams/{name}")
    assert (team["organisation"], team["description"]) == ("b", "edited") and not node.has("/users/ann")
    assert node.chat(node.admin.key()["secret"]) == 200
    assert_reported(node, "user ann was deleted in the cluster", f"team {name}")


@EACH_WAY
def test_a_rejected_edit_holds_back_all_edits_until_it_is_corrected(node, name, read_again):
    node.objects["organisations"] = [{"name": f"{name}-gone"}]
    node.reload().admin.call("DELETE", f"/organisations/{name}-gone")
    before = node.get("/export")
    node.objects["teams"] = [{"name": name}, {"name": f"{name}-orphan", "organisation": f"{name}-gone"}]
    assert read_again(node, REJECTED).get("/export") == before
    assert_reported(node, f"{name}-gone")
    assert node.chat(node.admin.key()["secret"]) == 200
    node.objects["teams"].pop()
    assert node.reload().has(f"/teams/{name}")


@pytest.mark.parametrize("mistake", ['descripton = "a"', 'organisation = "missing"', 'description = "cut o'])
def test_an_invalid_file_changes_nothing_and_names_its_line(node, name, mistake):
    before = node.get("/export")
    text = f'teams = [\n{{name = "{name}"}},\n{{name = "x", {mistake}}},\n]\n' + node.file.path.read_text()
    node.reload(REJECTED, text)
    assert_reported(node, "line 3")
    assert node.get("/export") == before
    assert node.reload().differences() == []


def test_a_file_that_was_empty_for_a_moment_undoes_nothing(node, name):
    node.objects["teams"] = [{"name": name, "description": "file"}, {"name": f"{name}-deleted"}]
    node.objects["bounds"] = {"mode": "strict"}
    node.reload().edit(f"/teams/{name}", description="console")
    node.admin.call("DELETE", f"/teams/{name}-deleted")
    before = node.get("/export")
    assert node.reload(text="").get("/export") == before
    assert node.reload().get("/export") == before


@EACH_WAY
def test_an_edit_that_was_applied_by_command_is_not_made_again(node, name, read_again):
    budget, old, new = {"subject": f"tag:{name}", "limit": "9 requests"}, mint(), mint()
    node.objects["budgets"] = [budget]
    (stored,) = node.reload().budgets(f"tag:{name}")
    budget["limit"] = "500 requests"
    node.objects |= {"users": [{"name": name}], "keys": [{"label": name, "secret": node.secret(name, old)}]}
    node.write()
    node.shown("apply", node.file.path)
    node.admin.call("PUT", f"/budgets/{stored['id']}", {"limit": 5})
    node.shown("offboard", f"user:{name}", "--yes")
    node.secret(name, new)
    assert [it["limit"] for it in read_again(node).budgets(f"tag:{name}")] == [5]
    assert not node.has(f"/users/{name}") and [node.chat(old), node.chat(new)] == [401, 200]


def test_an_older_copy_keeps_a_mode_that_a_newer_one_has_set(sites, provider):
    node = sites(chat_route(provider)).start()
    node.apply(node.objects | {"bounds": {"mode": "strict"}}, name=f"newer/{node.file.path.name}")
    assert node.reload().get("/cluster/settings")["bounds"] == {"mode": "strict"}


def test_an_edit_that_overwrites_the_console_is_logged(node, name):
    node.objects["teams"] = [{"name": name, "description": "file"}]
    node.reload().edit(f"/teams/{name}", description="console")
    node.objects["teams"][0]["description"] = "edited"
    assert node.reload().logged("overwritten a change from elsewhere: description")


@pytest.mark.parametrize("read_again", [Site.reload, Site.restart])
def test_the_file_may_refer_to_an_object_from_the_console(node, name, read_again):
    node.admin.call("POST", "/teams", {"name": name})
    secret = mint()
    node.objects["keys"] = [{"label": name, "team": name, "secret": node.secret(name, secret), "budgets": ["$5"]}]
    node.objects["budgets"] = [{"subject": f"team:{name}", "limit": "1 requests"}]
    assert [read_again(node).chat(secret), node.chat(secret)] == [200, 429]


def test_a_teams_receiver_can_get_another_address(node, name, provider):
    receiver = {"name": name, "team": name, "kind": "webhook", "url": f"{provider.url}/a", "secret": "s" * 32}
    node.objects |= {"teams": [{"name": name}], "receivers": [receiver]}
    before = node.reload().get(f"/receivers/{name}")["revision"]
    receiver["url"] = f"{provider.url}/b"
    assert node.reload().get(f"/receivers/{name}")["revision"] > before and node.differences() == []
    node.admin.call("DELETE", f"/receivers/{name}")


def test_a_half_written_credential_is_not_repeated(node):
    text = node.file.path.read_text() + '[[mcp_servers]]\nname = "a"\ncredential = "canary'
    node.reload(REJECTED, text)
    assert re.search(line_of(text, "canary"), node.logged(REJECTED)[0])
    assert "canary" not in node.log() + node.doctor() + node.run("apply", node.file.path).stderr


def test_a_reload_leaves_the_nodes_own_settings_alone(node):
    before = node.get("/log")
    node.objects["log"] = {"level": "debug"}
    assert node.reload().get("/log") == before
    assert_reported(node, "[log] needs a restart")


def test_an_empty_secret_is_named(node, name):
    node.objects["keys"] = [{"label": name, "secret": node.secret(name, "\n")}]
    assert_reported(node.reload(REJECTED), "is empty")
    assert "is empty" in node.run("apply", node.file.path).stderr


@pytest.mark.parametrize("damage", [None, pytest.param('{"cut', marks=pytest.mark.campaign)])
def test_without_its_record_a_node_only_reports(node, name, damage):
    team = {"name": name, "description": "first"}
    node.objects["teams"] = [team]
    before = node.reload().get("/export")
    node.stop()
    record = node.file.data / "seen-objects.json"
    record.unlink()
    if damage:
        record.write_text(damage)
    team["description"] = "second"
    node.objects["teams"].append({"name": f"{name}-new"})
    assert node.start().get("/export") == before
    assert node.reload().get("/export") == before
    assert_reported(node, "description", f"team {name}-new")

    team["display_name"] = "Edited"
    stored = node.reload().get(f"/teams/{name}")
    assert (stored["description"], stored["display_name"]) == ("first", "Edited")


def test_encrypted_credentials_differ_only_if_their_values_do(sites, provider):
    node = sites(chat_route(provider), found=True)
    node.objects["secrets"] = {"keys": [node.secret("encryption", node.run("secrets", "generate-key").stdout)]}
    (entry,) = node.objects["providers"]
    entry |= {"credential": "canary-1", "headers": {"x-team": "canary-header"}}
    secret = node.start().admin.key()["secret"]
    for credential in ("canary-1", "canary-2"):
        entry["credential"] = credential
        assert node.reload().differences() == []
        checked = node.shown("apply", node.file.path, "--check")
        assert checked["changes"] == checked["drift"] == []
        assert node.chat(secret) == 200 and provider.received[-1].headers["authorization"] == f"Bearer {credential}"

    node.edit("/providers/p", credential="canary-3")
    assert_reported(node.reload(), "provider p", "credential")
    checked = node.run("apply", node.file.path, "--check")
    assert checked.returncode == 15 and "overwritten" in checked.stdout
    visible = [node.log(), node.doctor(), checked.stdout, checked.stderr, node.admin.http.get("/snapshot").text]
    assert not any("canary" in it for it in [*visible, (node.file.data / "seen-objects.json").read_text()])


@pytest.mark.campaign
def test_a_watched_file_is_applied_when_it_or_a_secret_changes(sites, provider):
    node, old, new = sites(chat_route(provider)), mint(), mint()
    watched = {"keys": [{"label": "app", "secret": node.secret("app", old)}]}
    node.objects["apply"] = {"file": str(node.save(watched))}
    node.start()
    eventually(lambda: node.chat(old) == 200, 60, "the file's key")
    node.edit(f"/keys/{node.key('app')['id']}", tags=["console"])
    node.secret("app", new)
    eventually(lambda: node.chat(new) == 200, 60, "the new secret")
    assert node.chat(old) == 401 and node.key("app")["tags"] == ["console"]

    node.save(toml(watched) + 'teams = [{name = "a", organisation = "missing"}]\n')
    eventually(lambda: metric(node, "quorate_apply_failed") == 1 and node.logged("line 4"), 60, "the failure")
    assert "the file of [apply] is not applied" in node.doctor()
    node.save(watched | {"teams": [{"name": "a"}]})
    eventually(lambda: node.has("/teams/a") and metric(node, "quorate_apply_failed") == 0, 60, "the corrected file")


@EACH_WAY
def test_in_a_cluster_no_copy_changes_an_existing_object(sites, provider, read_again):
    nodes = three_nodes(sites, chat_route(provider) | {"teams": [{"name": "search", "description": "first"}]})
    founder = nodes[0]
    assert founder.get("/file-differences") == {"nodes": [], "silent_nodes": []}
    founder.edit("/teams/search", description="console")
    for number, node in enumerate(nodes[:2]):
        node.objects["teams"] = [{"name": "search", "description": "edited"}, {"name": f"new-{number}"}]
    for node in nodes:
        read_again(node)
        assert_reported(node, "team search", "description")
    assert founder.get("/teams/search")["description"] == "console"
    assert founder.has("/teams/new-0") and not founder.has("/teams/new-1")

    founder.shown("apply", nodes[1].file.path)
    outdated = [str(nodes[2].file.path)]
    eventually(lambda: [it["file"] for it in founder.get("/file-differences")["nodes"]] == outdated)

    old, new = mint(), mint()
    for secret in (old, new):
        nodes[1].apply({"keys": [{"label": "app", "secret": founder.secret("app", secret)}]})
    assert [(node.chat(old), node.chat(new)) for node in nodes] == [(401, 200)] * 3

    nodes[2].kill()
    eventually(lambda: len(founder.get("/file-differences")["silent_nodes"]) == 1, 60, "a silent node")
