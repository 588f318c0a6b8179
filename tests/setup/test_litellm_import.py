"""LiteLLM's configuration, keys and spend."""

import json
import subprocess
import threading
import tomllib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

import httpx
import pytest
from setup_fixtures import gateway_fixture, provider_fixture, table_fixture  # noqa: F401

from support.command import run
from support.gateway import started
from support.litellm import CONFIG, MASTER_KEY, hashed, use_every_feature, variables


def test_the_translation_serves_the_same_client(provider, tmp_path):
    done = run("import", "litellm", CONFIG, **variables(provider))
    assert " 1 unsupported" in done.stderr and "warning" not in done.stderr, done.stderr
    assert "vendor-key" not in done.stdout + done.stderr and MASTER_KEY not in done.stdout + done.stderr
    tables = done.stdout.replace("[node]\nlitellm_api = true", "")
    with started(tmp_path, tables, variables(provider), litellm_api=True) as gateway:
        use_every_feature(gateway.url, provider)


def test_an_unknown_setting_is_reported_wherever_it_stands(provider, tmp_path):
    text = CONFIG.read_text() + "  odd_0: 1\nodd_1: 1\n"
    for number, line in enumerate(["      rpm", "  num_retries", "  drop_params", "    model_info: { max"], 2):
        text = text.replace(line, f"{line.removesuffix(line.lstrip())}odd_{number}: 1\n{line}")
    (tmp_path / "config.yaml").write_text(text)
    done = run("import", "litellm", tmp_path / "config.yaml", "-o", "json", **variables(provider))
    unsupported = [it["setting"] for it in json.loads(done.stdout)["report"] if it["verdict"] == "unsupported"]
    assert sorted(it.rpartition(".")[2] for it in unsupported) == ["access_groups", *(f"odd_{n}" for n in range(6))]


def test_keys_keep_their_restrictions_and_what_is_left_of_their_budgets(gateway, table):
    file = table(
        {"team_id": "t1", "team_alias": "Search", "max_budget": 100.0, "spend": 100.4},
        {"token": hashed("sk-app"), "max_budget": 10.0, "spend": 2.5, "models": ["chat"]},
        {"token": hashed("sk-of-team"), "team_id": "t1"},
        {"token": hashed("sk-blocked"), "blocked": True},
        {"token": hashed("sk-expired"), "expires": "2020-01-01 00:00:00"},
    )
    assert gateway.shown("import", "litellm-keys", file, "--dry-run")["keys"] == 4
    assert gateway.chat("sk-app").status_code == 401
    assert gateway.shown("import", "litellm-keys", file)["changes"] > 0
    (budget,) = [it for it in gateway.admin.items("/budgets") if it["limit"] == "10"]
    assert budget["used"] == "2.5"
    keys = ["sk-app", "sk-of-team", "sk-blocked", "sk-expired", hashed("sk-app"), "sk-" + hashed("sk-app")]
    assert [gateway.chat(key).status_code for key in keys] == [200, 429, 401, 401, 401, 401]
    assert gateway.chat("sk-app", "other").status_code in (403, 404)

    assert gateway.shown("import", "litellm-keys", file)["changes"] == 0
    gateway.admin.revoke({"id": budget["subject"].removeprefix("key:")})
    assert gateway.shown("import", "litellm-keys", file)["changes"] == 0
    assert gateway.chat("sk-app").status_code == 401


def test_a_restriction_is_carried_over_or_disables_the_key(gateway, table):
    rows = {
        "here": ({"allowed_ips": ["127.0.0.0/8"]}, 200),
        "elsewhere": ({"allowed_ips": ["192.0.2.1"]}, 403),
        "bad-address": ({"allowed_ips": ["127.0.0.1", "office"]}, 401),
        "project": ({"project_id": "p1"}, 401),
        "unknown-limit": ({"metadata": {"model_rpm_limit": {"chat": 1}}}, 401),
        "guardrail": ({"metadata": {"guardrails": ["missing"]}}, 401),
        "of-limited-team": ({"team_id": "limited"}, 401),
        "of-blocked-team": ({"team_id": "blocked"}, 401),
        "described": ({"metadata": {"owner": "ann"}, "project_id": None}, 200),
    }
    teams = [
        {"team_id": "limited", "team_alias": "limited", "metadata": {"team_member_budget_id": "b1"}},
        {"team_id": "blocked", "team_alias": "blocked", "blocked": True},
    ]
    file = table(*teams, *({"token": hashed(f"sk-{name}"), **row} for name, (row, _) in rows.items()))
    done = gateway.run("import", "litellm-keys", file)
    assert all(field in done.stdout + done.stderr for field in ("project_id", "model_rpm_limit")), done
    assert {name: gateway.chat(f"sk-{name}").status_code for name in rows} == {name: it[1] for name, it in rows.items()}


def test_a_repeat_loosens_nothing_unless_it_overwrites(gateway, table):
    def statuses(*options, **fields):
        gateway.shown("import", "litellm-keys", table({"token": hashed("sk-again"), **fields}), *options)
        return [gateway.chat("sk-again", route).status_code for route in ("chat", "other")]

    assert statuses(models=["chat"], max_budget=1, spend=1) == statuses(max_budget=2) == [429, 403]
    assert statuses("--overwrite", max_budget=2) == [200, 200]
    assert statuses(expires="2020-01-01T00:00:00Z") == statuses() == [401, 401]


def test_a_repeat_disables_the_keys_that_were_deleted(gateway, table):
    live = {name: {"token": hashed(f"sk-{name}"), "deleted_at": None} for name in ("gone", "back", "never")}
    gateway.shown("import", "litellm-keys", table(live["gone"], live["back"]))
    assert gateway.chat("sk-gone").status_code == 200
    archive = [{**row, "deleted_at": "2026-01-01 00:00:00"} for row in live.values()]
    assert gateway.shown("import", "litellm-keys", table(*archive, *archive, live["back"]))["changes"] == 1
    assert [gateway.chat(f"sk-{name}").status_code for name in live] == [401, 200, 401]


def test_a_row_with_an_empty_deletion_time_is_a_live_key(gateway, tmp_path):
    (tmp_path / "keys.csv").write_text(f"token,deleted_at\n{hashed('sk-live')},\n{hashed('sk-dead')},2026-01-01\n")
    done = gateway.run("import", "litellm-keys", tmp_path / "keys.csv")
    assert done.returncode == 0 and "stays valid here" not in done.stderr, done.stderr
    assert [gateway.chat(key).status_code for key in ("sk-live", "sk-dead")] == [200, 401]


def test_a_misspelt_setting_gets_a_suggestion(provider, tmp_path):
    text = CONFIG.read_text().replace("  num_retries", "  num_retires")
    text = text.replace("      rpm", "      api_bse: x\n      input_cost_per_second: 1\n      rmp")
    (tmp_path / "config.yaml").write_text(text + "guardrail: []\n")
    printed = run("import", "litellm", tmp_path / "config.yaml", **variables(provider)).stderr
    for name in ("num_retries", "api_base", "rpm", "guardrails"):
        assert f"did you mean `{name}`?" in printed, printed
    assert "did you mean `input_cost_per_token`" not in printed


def test_a_member_with_a_personal_budget_can_still_be_removed(gateway, table):
    users = [{"user_id": name, "user_email": None, "max_budget": 0} for name in ("u1", "u2")]
    keys = [{"token": hashed(f"sk-{name}"), "team_id": "t2", "user_id": name} for name in ("u1", "u2")]
    file = table({"team_id": "t2", "team_alias": None}, {"budget_id": "of-member", "max_budget": 1}, *users, *keys)
    assert "of-member" in str(gateway.shown("import", "litellm-keys", file)["report"])
    for key, path, body in [
        ("sk-u1", "/user/delete", {"user_ids": ["u1"]}),
        ("sk-u2", "/team/member_delete", {"team_id": "t2", "user_id": "u2"}),
    ]:
        assert gateway.chat(key).status_code == 200
        httpx.post(gateway.admin_url + path, json=body, headers=gateway.admin.http.headers).raise_for_status()
        assert gateway.chat(key).status_code == 401


def test_no_paid_model_becomes_free_and_no_limit_spreads(tmp_path):
    azure = {"model": "azure/prod", "api_base": "https://example.com"}
    entries = {"gpt-4o": azure, "unknown": azure, "slow": {"model": "gpt-4o", "rpm": 1}, "fast": {"model": "gpt-4o"}}
    models = [{"model_name": name, "litellm_params": params} for name, params in entries.items()]
    (tmp_path / "config.yaml").write_text(json.dumps({"model_list": models}))
    config = json.loads(run("import", "litellm", tmp_path / "config.yaml", "-o", "json").stdout)["config"]
    assert [it["name"] for it in config["routes"]] == ["gpt-4o", "slow", "fast"] and len(config["models"]) == 3
    assert config["models"][0]["base_model"].endswith("gpt-4o") and "price" not in config["models"][0]


def test_a_table_from_a_spreadsheet_keeps_its_limits_and_an_empty_file_is_refused(gateway, tmp_path):
    file = tmp_path / "KEYS.CSV"
    file.touch()
    assert "it is empty" in gateway.run("import", "litellm-keys", file).stderr
    file.write_text(f"sep=;\r\nToken;Max Budget;SPEND\r\n  \r\n{hashed('sk-sheet')};1;1\r\n", "utf-8-sig")
    gateway.shown("import", "litellm-keys", file)
    assert gateway.chat("sk-sheet").status_code == 429


def test_a_key_without_its_team_stops_the_import_before_any_write(gateway, table):
    file = table({"token": hashed("sk-first")}, {"token": hashed("sk-second"), "team_id": "absent"})
    done = gateway.run("import", "litellm-keys", file)
    assert done.returncode != 0 and "absent" in done.stderr
    assert gateway.chat("sk-first").status_code == 401


@pytest.mark.parametrize("has_archive", [False, True])
def test_every_page_of_a_server_is_read(gateway, table, has_archive):
    """A release without the archive ignores `status`."""

    class Lists(BaseHTTPRequestHandler):
        def do_GET(self):
            path, _, query = self.path.partition("?")
            keys = [{"token": hashed(f"sk-page-{parse_qs(query).get('page', [1])[0]}")}]
            if has_archive and "status=deleted" in query:
                keys = [{"token": hashed("sk-old"), "deleted_at": "2026-01-01T00:00:00Z"}]
            pages = {"/key/list": {"keys": keys, "total_count": 2, "total_pages": 2}, "/user/list": {"users": []}}
            self.send_response(200 if self.headers["authorization"] == f"Bearer {MASTER_KEY}" else 401)
            self.end_headers()
            self.wfile.write(json.dumps(pages.get(path, [])).encode())

    gateway.shown("import", "litellm-keys", table({"token": hashed("sk-old")}))
    with ThreadingHTTPServer(("127.0.0.1", 0), Lists) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        gateway.shown("import", "litellm-keys", f"127.0.0.1:{server.server_port}", LITELLM_MASTER_KEY=MASTER_KEY)
        server.shutdown()
    assert [gateway.chat(f"sk-page-{page}").status_code for page in (1, 2, 3)] == [200, 200, 401]
    assert gateway.chat("sk-old").status_code == (401 if has_archive else 200)


@pytest.mark.campaign
@pytest.mark.timeout(600)
def test_a_hundred_thousand_keys_are_imported_with_progress(provider, tmp_path):
    """`--durations` shows how long it takes."""
    rows = (f"{hashed(f'sk-{number}')},app-{number},10,{number % 11}\n" for number in range(100_000))
    (tmp_path / "keys.csv").write_text("token,key_alias,max_budget,spend\n" + "".join(rows))
    with started(tmp_path) as gateway:
        gateway.admin.serve("chat", provider.url)
        command = [gateway.file.command[0], "import", "litellm-keys", tmp_path / "keys.csv"]
        environment = {"QUORATE_SERVER": gateway.admin_url, "QUORATE_TOKEN": gateway.token}
        done = subprocess.run(command, env=environment, capture_output=True, text=True)
        assert done.returncode == 0 and "imported 50000 of 100000" in done.stderr, done.stderr
        assert [gateway.chat(f"sk-{number}").status_code for number in (0, 10, 99_999)] == [200, 429, 200]


@pytest.mark.parametrize(
    ("thresholds", "entities", "score_min", "is_reported"),
    [
        (None, None, 0, False),
        ({"ALL": 0.7}, None, 0.7, False),
        ({"PERSON": 0.6}, {"PERSON": "MASK"}, 0.6, False),
        ({"PERSON": 0.6}, None, 0, True),
        ({"ALL": 0.7, "PERSON": 0.5}, None, 0.5, True),
        ({"ALL": "high"}, None, 0, True),
    ],
)
def test_presidio_finds_no_less_than_it_did(tmp_path, thresholds, entities, score_min, is_reported):
    params = {"guardrail": "presidio", "mode": "pre_call", "presidio_analyzer_api_base": "http://presidio.test"}
    params |= {"presidio_score_thresholds": thresholds, "pii_entities_config": entities}
    models = [{"model_name": "m", "litellm_params": {"model": "openai/gpt-4o", "api_key": "k"}}]
    config = {"model_list": models, "guardrails": [{"guardrail_name": "names", "litellm_params": params}]}
    (tmp_path / "config.yaml").write_text(json.dumps(config))
    done = run("import", "litellm", tmp_path / "config.yaml")
    assert tomllib.loads(done.stdout)["guardrails"][0]["score_min"] == score_min
    assert ("unsupported  guardrails" in done.stderr) == is_reported, done.stderr
