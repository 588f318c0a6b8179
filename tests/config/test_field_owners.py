"""A file changes only its own fields, and shows which those are."""

import pytest
from config_fixtures import apply_fixture, name_fixture, provider_fixture, site_fixture  # noqa: F401
from config_site import KEY_FIELDS_0_2, KEY_FIELDS_0_3, chat_route, drift, mint

from support.admin import Admin

ESTIMATE = {"mode": "estimate"}


def test_an_unrelated_apply_leaves_a_disabled_team_disabled(site, apply, name):
    apply(teams=[{"name": name}])
    secret = site.admin.key(owner={"team": name})["secret"]
    assert site.chat(secret) == 200
    site.shown("team", "set", name, "--disabled", "true")
    applied = apply(teams=[{"name": name}, {"name": f"{name}-new"}])
    assert [it["object"] for it in applied["changes"]] == [f"team {name}-new"]
    assert site.chat(secret) in (401, 403)


def test_a_field_is_set_or_reset_or_left_alone(site, apply, name):
    apply(teams=[{"name": name, "description": "file", "markup": "1.5"}])
    site.edit(f"/teams/{name}", description="console", display_name="Console")
    done = site.run("apply", site.save({"teams": [{"name": name, "description": "file"}]}, f"{name}.toml"))
    assert any("warning" in line and "description" in line for line in done.stderr.splitlines()), done.stderr
    team = site.get(f"/teams/{name}")
    assert (team["description"], team.get("markup"), team["display_name"]) == ("file", None, "Console")

    site.edit(f"/teams/{name}", markup="2")
    assert apply(teams=[{"name": name, "description": "file"}])["changes"] == [], "a field is dropped only once"


def test_a_files_own_edit_is_no_drift(apply, name):
    apply(teams=[{"name": name, "description": "one", "markup": "1.5"}])
    applied = apply(teams=[{"name": name, "description": "two"}])
    assert (len(applied["changes"]), applied["drift"], applied["warnings"]) == (1, [], [])


def test_a_file_owns_a_field_that_already_had_its_value(site, apply, name):
    made = site.admin.call("POST", "/teams", {"name": name, "description": "same"})
    assert apply(teams=[{"name": name, "description": "same", "disabled": False}])["changes"] == []
    assert site.get(f"/teams/{name}")["revision"] == made["revision"]
    site.edit(f"/teams/{name}", disabled=True)
    applied = apply(teams=[{"name": name, "disabled": False}])
    assert drift(applied) == [("overwritten", f"team {name}", ["disabled"])]
    team = site.get(f"/teams/{name}")
    assert not team.get("description") and not team.get("disabled")


def test_a_list_is_one_field_and_each_value_of_a_table_is_another(site, apply, name, provider):
    entry = {"name": name, "base_url": provider.url, "media_hosts": ["a.test"]}
    apply(providers=[entry | {"timeouts": {"connect_ms": "2s"}}])
    site.shown("provider", "set", name, "--idle-timeout", "7s", "--media-host", "a.test", "--media-host", "b.test")
    assert drift(apply(providers=[entry])) == [
        ("kept", f"provider {name}", ["timeouts.idle_ms"]),
        ("overwritten", f"provider {name}", ["media_hosts"]),
    ]
    stored = site.get(f"/providers/{name}")
    assert stored["media_hosts"] == ["a.test"]
    assert stored["timeouts"] == site.get("/providers/p")["timeouts"] | {"idle_ms": 7000}


def test_the_headers_and_the_credential_of_another_writer_still_reach_the_provider(site, apply, provider):
    (entry,) = chat_route(provider)["providers"]
    apply(providers=[entry | {"headers": {"X-Changed": "one", "X-Dropped": "one"}}])
    site.edit("/providers/p", credential="console", headers=site.get("/providers/p")["headers"] | {"x-kept": "kept"})
    apply(providers=[entry | {"headers": {"X-Changed": "two"}}])
    assert site.chat(site.admin.key()["secret"]) == 200
    sent = [provider.received[-1].headers.get(it) for it in ("authorization", "x-changed", "x-kept", "x-dropped")]
    assert sent == ["Bearer console", "two", "kept", None]


def test_dropping_a_features_table_turns_it_off(site, apply, name, provider):
    route, entry = {"name": name, "targets": ["m"]}, {"name": name, "base_url": provider.url}
    apply(routes=[route | {"cache": {"ttl_ms": 1000}}], providers=[entry | {"health_check": {}}])
    assert site.get(f"/providers/{name}")["health_check"]
    site.shown("route", "set", name, "--cache-scope", "team")
    apply(routes=[route], providers=[entry])
    assert not site.get(f"/routes/{name}").get("cache") and not site.get(f"/providers/{name}").get("health_check")


def test_a_guardrail_can_change_its_kind(site, apply, name):
    apply(guardrails=[{"name": name, "action": "block", "kind": "words", "words": ["a"]}])
    apply(guardrails=[{"name": name, "action": "block", "kind": "pii"}])
    assert site.get(f"/guardrails/{name}")["kind"] == "pii"


def test_the_defaults_of_a_model_follow_its_new_upstream_model(site, apply, name, provider):
    vendor = [{"name": name, "vendor": "openai", "base_url": provider.url}]
    model = {"name": name, "provider": name, "upstream_model": "gpt-4o-mini"}
    apply(providers=vendor, models=[model])
    cheap = site.get(f"/models/{name}")["price"]
    model["upstream_model"] = "gpt-4o"
    assert apply(providers=vendor, models=[model, model | {"name": f"{name}-new"}])["drift"] == []
    assert cheap != site.get(f"/models/{name}")["price"] == site.get(f"/models/{name}-new")["price"]


def test_a_user_and_a_key_move_to_a_team_of_another_organisation(site, apply, name):
    secret, names = site.secret(name, mint()), [f"{name}-a", f"{name}-b"]
    for team in names:
        applied = apply(
            organisations=[{"name": it} for it in names],
            teams=[{"name": it, "organisation": it} for it in names],
            users=[{"name": name, "team": team}],
            keys=[{"label": name, "secret": secret, "team": team}],
        )
        assert site.get(f"/users/{name}")["team"] == site.key(name)["owner"]["team"] == team
        assert applied["drift"] == []


def test_the_clusters_modes_are_fields_like_any_other(site, apply):
    def modes():
        settings = site.get("/cluster/settings")
        return (settings.get("bounds") or {}).get("mode"), settings.get("without_quorum")

    site.admin.call("PUT", "/cluster/settings", {"without_quorum": "grant_only"})
    for unset in ({"teams": []}, {"bounds": {}}):
        apply(bounds=ESTIMATE)
        assert modes() == ("estimate", "grant_only")
        apply(**unset)
        assert modes() == (None, "grant_only")
    apply(without_quorum="open")
    apply(teams=[])
    assert modes() == (None, None)


def test_a_file_is_known_by_its_name_or_by_source(site, name):
    full, bare = {"teams": [{"name": name, "description": "set"}]}, {"teams": [{"name": name}]}
    source = "Zoë's a+b 100%.toml"
    for flags, file in [((), f"elsewhere/{source}"), (("--source", source), "renamed.toml")]:
        site.apply(full, name=source)
        assert "description" in site.managed(f"team {name}")[source]
        assert site.apply(bare, name="another.toml")["changes"] == []
        site.apply(bare, *flags, name=file)
        assert not site.get(f"/teams/{name}").get("description")


def test_the_last_eight_files_of_an_object_are_remembered(site, apply, name):
    for number in range(9):
        apply("--source", number, teams=[{"name": name, "description": f"of {number}"}])
    assert sorted(site.managed(f"team {name}")) == list("12345678")


def test_replace_resets_every_field_but_enables_no_key(site, apply, name):
    tables = {"teams": [{"name": name}], "keys": [{"label": name, "secret": site.secret(name, mint())}]}
    apply(**tables)
    path = f"/keys/{site.key(name)['id']}"
    site.edit(f"/teams/{name}", description="console", bounds=ESTIMATE)
    site.edit(path, tags=["console"])
    site.admin.call("POST", f"{path}/disable", {})
    assert apply(**tables)["changes"] == []
    apply("--replace", **tables)
    team, key = site.get(f"/teams/{name}"), site.get(path)
    assert not team.get("description") and not (team.get("bounds") or {}).get("mode")
    assert (key["tags"], key["state"]) == ([], "disabled")


def test_a_dry_run_shows_each_kind_of_drift_and_check_fails_only_for_changes(site, apply, name):
    kinds = ["deleted", "dropped", "kept", "overwritten"]
    teams = {kind: {"name": f"{name}-{number}", "description": "file"} for number, kind in enumerate(kinds)}
    apply(teams=list(teams.values()))
    site.admin.call("DELETE", f"/teams/{name}-0")
    del teams["dropped"]
    site.edit(f"/teams/{name}-2", display_name="console")
    site.edit(f"/teams/{name}-3", description="console")
    file, before = site.save({"teams": list(teams.values())}, f"{name}.toml"), site.get("/export")

    checked = site.run("apply", file, "--check")
    assert checked.returncode == 15 and all(kind in checked.stdout for kind in kinds), checked
    assert drift(site.shown("apply", file, "--dry-run")) == [
        ("deleted", f"team {name}-0", []),
        ("dropped", f"team {name}-1", []),
        ("kept", f"team {name}-2", ["display_name"]),
        ("overwritten", f"team {name}-3", ["description"]),
    ]
    assert site.get("/export") == before

    site.shown("apply", file)
    assert site.has(f"/teams/{name}-0") and site.has(f"/teams/{name}-1")
    assert site.run("apply", file, "--check").returncode == 0


def test_a_dry_run_claims_no_field(site, apply, name):
    site.admin.call("POST", "/teams", {"name": name, "description": "same"})
    apply("--dry-run", teams=[{"name": name, "description": "same"}])
    assert site.managed(f"team {name}") == {}


def test_a_budget_keeps_its_id_and_the_fields_of_other_writers(site, apply, name):
    subject = f"tag:{name}"
    apply(budgets=[{"subject": subject, "limit": "1000 tpm"}])
    (made,) = site.budgets(subject)
    site.admin.call("PUT", f"/budgets/{made['id']}", {"limit": 5, "reserve": "estimate"})
    applied = apply(budgets=[{"subject": subject, "limit": "2000 tpm"}])
    assert [(kind, fields) for kind, _, fields in drift(applied)] == [("kept", ["reserve"]), ("overwritten", ["limit"])]
    assert [(it["id"], it["limit"], it["reserve"]) for it in site.budgets(subject)] == [(made["id"], 2000, "estimate")]
    assert "limit" in site.managed(f"budget {made['id']}")[f"{name}.toml"]
    apply(budgets=[{"subject": subject, "limit": "2000 tokens/month"}])
    assert len(site.budgets(subject)) == 2


def test_prune_keeps_an_object_that_another_writers_field_uses(site, apply, name):
    guardrails = [{"name": f"{name}-{it}", "kind": "pii", "action": "mask"} for it in ("used", "unused")]
    apply(teams=[{"name": name}], guardrails=guardrails)
    site.edit(f"/teams/{name}", guardrails=[f"{name}-used"])
    apply("--prune", teams=[{"name": name}], guardrails=[])
    assert [it["name"] for it in site.admin.items("/guardrails")] == [f"{name}-used"]


def test_managed_fields_are_shown_only_within_the_callers_scope(site, apply, name):
    names, source = [name, f"{name}-other"], f"{name}.toml"
    apply(
        teams=[{"name": it, "description": "file", "bounds": ESTIMATE} for it in names],
        keys=[{"label": it, "team": it, "secret": site.secret(it, mint())} for it in names],
        budgets=[{"subject": f"team:{it}", "limit": "$5"} for it in names],
    )
    own, other = (
        [f"team {it}", f"key {site.key(it)['id']}", f"budget {site.budgets(f'team:{it}')[0]['id']}"] for it in names
    )
    assert site.managed(own[0])[source] - {"name"} == {"description", "bounds.mode"}
    assert site.managed(own[1])[source] == {"label", "team", "secret"}

    lead = Admin(site.admin_url, site.admin.key(role="team_admin", owner={"team": name})["secret"])
    for it in own:
        assert [file["source"] for file in lead.get(f"/managed-fields?object={it}")["files"]] == [source]
    for it in [*other, "provider p"]:
        hidden = lead.http.get("/managed-fields", params={"object": it})
        assert site.managed(it) and (hidden.status_code in (403, 404) or hidden.json() == {"files": []})
    assert lead.http.get("/file-differences").status_code == 403
    assert site.admin.http.get("/managed-fields").status_code == 400


def test_an_apply_without_a_source_replaces_only_what_its_release_knows(site, name):
    def post(**fields):
        site.admin.call("POST", "/apply", {"teams": [{"name": name, **fields}]})
        team = site.get(f"/teams/{name}")
        return [bool(team.get(it)) for it in ("description", "disabled", "without_quorum")]

    site.admin.call("POST", "/teams", {"name": name, "description": "a", "disabled": True, "without_quorum": "open"})
    assert post() == post(disabled=True, without_quorum="open") == [False, True, True]
    assert post() == [False, False, False]


@pytest.mark.parametrize("known", [KEY_FIELDS_0_2, KEY_FIELDS_0_3], ids=["0.2.0", "0.3.0"])
def test_an_older_client_renames_a_key_and_lifts_no_restriction(site, known):
    key = site.admin.key(allowed_addresses=["127.0.0.2/32"], bounds={"mode": "strict"}, **{"class": "background"})
    del key["bounds"]["mode"]
    stored = site.admin.call("PUT", f"/keys/{key['id']}", {it: key[it] for it in known if it in key} | {"label": "b"})
    assert (stored["label"], stored["class"], stored["bounds"].get("mode")) == ("b", "background", "strict")
    assert site.chat(key["secret"]) == 403


@pytest.mark.parametrize("cleared", [{}, {"allowed_addresses": []}], ids=["omitted", "empty"])
def test_a_program_for_the_last_release_can_still_clear_a_restriction(site, cleared):
    key = site.admin.key(allowed_addresses=["127.0.0.2/32"])
    body = {it: key[it] for it in KEY_FIELDS_0_3 if it in key and it != "allowed_addresses"}
    site.admin.call("PUT", f"/keys/{key['id']}", body | cleared)
    assert site.chat(key["secret"]) == 200


def test_dropping_a_field_that_was_changed_elsewhere_is_drift(site, apply, name):
    apply(teams=[{"name": name, "disabled": False}])
    site.edit(f"/teams/{name}", disabled=True)
    assert drift(apply("--dry-run", teams=[{"name": name}])) == [("overwritten", f"team {name}", ["disabled"])]


def test_dropping_a_field_that_another_file_sets_too_is_drift(site, apply, name):
    team = {"name": name, "allowed_models": ["chat"]}
    apply(teams=[team])
    site.apply({"teams": [team]}, name="security.toml")
    assert drift(apply(teams=[{"name": name}])) == [("overwritten", f"team {name}", ["allowed_models"])]
    assert site.run("apply", site.save({"teams": [team]}, "security.toml"), "--check").returncode == 15


def test_dropping_a_parameter_keeps_those_of_other_writers(site, apply, name):
    route = {"name": name, "targets": ["m"]}
    apply(routes=[route | {"parameters": {"default": {"temperature": 1}}}])
    site.edit(f"/routes/{name}", parameters={"default": {"temperature": 1}, "drop": ["user"]})
    apply(routes=[route])
    assert site.get(f"/routes/{name}")["parameters"] == {"drop": ["user"]}


def test_only_a_secret_from_elsewhere_is_overwritten(site, apply, name, provider):
    entry = {"name": name, "base_url": provider.url, "credential": "file", "headers": {"x-a": "a", "x-b": "b"}}
    apply(providers=[entry])
    entry |= {"http1_only": True, "headers": {"x-a": "a", "x-b": "edited"}}
    assert apply(providers=[entry])["drift"] == []
    site.edit(f"/providers/{name}", credential="console")
    assert drift(apply(providers=[entry])) == [("overwritten", f"provider {name}", ["credential"])]


def test_replace_enables_no_team(site, apply, name):
    apply(teams=[{"name": name, "disabled": False}])
    site.edit(f"/teams/{name}", disabled=True)
    assert apply("--replace", teams=[{"name": name}])["changes"] == []


def test_an_apply_without_a_source_keeps_a_key_always_closed(site):
    for mode, left in [("always_closed", "always_closed"), ("grant_only", "closed")]:
        key = site.admin.key(without_quorum=mode)
        site.admin.call("POST", "/apply", {"keys": [{"id": key["id"], "label": "renamed"}]})
        assert site.get(f"/keys/{key['id']}")["without_quorum"] == left


def test_a_file_makes_a_temporary_increase_permanent(site, apply, name):
    apply(budgets=[{"subject": f"tag:{name}", "limit": "100 requests"}])
    path = f"/budgets/{site.budgets(f'tag:{name}')[0]['id']}"
    site.admin.call("PUT", f"{path}/increase", {"amount": 50, "duration_ms": 3_600_000})
    apply(budgets=[{"subject": f"tag:{name}", "limit": "150 requests"}])
    assert (site.get(path)["limit"], site.get(path).get("increase")) == (150, None)


def test_what_the_cluster_fills_in_is_no_drift(apply, name, provider):
    model = {"name": name, "provider": name, "upstream_model": "gpt-4o"}
    template = {"subject": f"end-user:{name}/*", "limit": "$1"}
    same = {"providers": [{"name": name, "vendor": "openai", "base_url": provider.url}]}
    apply(**same, models=[model], budgets=[template], organisations=[{"name": name, "bounds": ESTIMATE}])
    applied = apply(
        **same,
        models=[model | {"output_limit_parameter": "max_tokens"}],
        budgets=[template | {"end_users_max": 5}],
        organisations=[{"name": name, "bounds": {}}],
    )
    assert (len(applied["changes"]), applied["drift"]) == (3, [])
