"""The import of the models, credentials and settings in LiteLLM's database."""

import csv
import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from setup_fixtures import provider_fixture, table_fixture  # noqa: F401

from support.command import run
from support.gateway import started
from support.litellm import ENCRYPTED, MASTER_KEY, SALT_KEY, hashed


def model_row(name, blocked="f", **params):
    return {
        "model_id": name,
        "model_name": name,
        "litellm_params": {"model": ENCRYPTED["openai/gpt-4o-mini"], "use_in_pass_through": False, **params},
        "model_info": {"db_model": False, "access_groups": [f"{name}-group"], "key": "x", "input_cost_per_token": 0},
        "blocked": blocked,
    }


def export(file, *rows):
    with file.open("w") as output:
        cells = ([it if isinstance(it, str) else json.dumps(it) for it in row.values()] for row in rows)
        csv.writer(output).writerows([rows[0].keys(), *cells])
    return file


def test_models_from_table_files_serve_with_their_credentials(provider, table, tmp_path):
    base = {"api_base": f"{provider.url}/v1"}
    models = export(
        tmp_path / "models.csv",
        *(model_row(name, api_key=ENCRYPTED[name], **base) for name in ("key-in-a-box", "key-in-fips-mode")),
        model_row("key-in-gcm", litellm_credential_name="shared", **base),
        model_row("key-in-a-variable", api_key="os.environ/STORED", **base),
        model_row("blocked", "t", **base),
    )
    others = table(
        {"credential_id": "1", "credential_name": "shared", "credential_values": {"api_key": ENCRYPTED["key-in-gcm"]}},
        {"param_name": "router_settings", "param_value": json.dumps({"model_group_alias": {"alias": "key-in-gcm"}})},
        {"param_name": "environment_variables", "param_value": {"STORED": ENCRYPTED["key-in-a-variable"]}},
        {"token": hashed("sk-of-group"), "models": ["key-in-gcm-group"]},
    )
    master = {"LITELLM_MASTER_KEY": MASTER_KEY}
    done = run("import", "litellm", "--database", models, others, LITELLM_SALT_KEY=SALT_KEY, **master)
    assert done.returncode == 0 and not re.search("db_model|use_in_pass", done.stderr), done.stderr
    with started(tmp_path, done.stdout.replace("[node]\nlitellm_api = true", ""), master) as gateway:
        key = gateway.admin.key()["secret"]
        for name in list(ENCRYPTED)[1:]:
            assert float(gateway.chat(key, name).headers["x-quorate-cost-usd"]) == 7.5e-6
            assert provider.received[-1].headers["authorization"] == f"Bearer {name}"
        assert gateway.chat(key, "blocked").status_code == 404
        gateway.shown("import", "litellm-keys", models, others)
        assert [gateway.chat("sk-of-group", it).status_code for it in ("alias", "key-in-a-box")] == [200, 403]


def test_the_file_gives_the_master_key_and_overrides_settings(table, tmp_path):
    config = {
        "general_settings": {"master_key": "os.environ/MASTER"},
        "router_settings": {"model_group_alias": {"of-file": "chat"}},
    }
    (tmp_path / "config.yaml").write_text(json.dumps(config))
    settings = {"param_name": "router_settings", "param_value": {"model_group_alias": {"of-database": "chat"}}}
    rows = table(model_row("chat", api_key=ENCRYPTED["key-in-a-box"]), settings)
    done = run("import", "litellm", tmp_path / "config.yaml", "--database", rows, MASTER=SALT_KEY)
    assert "of-file" in done.stdout and "of-database" not in done.stdout and "overrides it" in done.stderr
    assert "key-in-a-box" not in done.stderr and SALT_KEY not in done.stdout + done.stderr


@pytest.mark.parametrize(
    "environment, api_key",
    [
        ({}, "plain"),
        ({"LITELLM_SALT_KEY": "another"}, "plain"),
        ({"LITELLM_SALT_KEY": SALT_KEY}, ENCRYPTED["key-in-a-box"].replace("tK-E", "tK-F")),
        ({"LITELLM_SALT_KEY": SALT_KEY}, "v2:gcm:"),
    ],
)
def test_a_value_that_cannot_be_decrypted_stops_the_import(table, environment, api_key):
    done = run("import", "litellm", "--database", table(model_row("chat", api_key=api_key)), **environment)
    assert done.returncode != 0 and not done.stdout and "database model chat" in done.stderr, done.stderr


def test_a_server_gives_its_models_with_variables_for_the_hidden_credentials():
    def listed(name, db_model=True, **params):
        info = {"id": name, "db_model": db_model, "input_cost_per_token": 0, "litellm_provider": "openai"}
        return {"model_name": name, "litellm_params": {"model": "openai/gpt-4o", **params}, "model_info": info}

    own = listed("own", api_base="http://127.0.0.1:9/v1", extra_headers={"x-token": "abcd****wxyz"})
    pages = {
        "/v2/model/info": {"data": [own, listed("named", litellm_credential_name="c"), listed("of-file", False)]},
        "/credentials": {"credentials": [{"credential_name": "c", "credential_values": {"api_key": "sk****90"}}]},
        "/router/settings": {
            "current_values": {"model_group_alias": {"alias": "own"}, "built_in": 1},
            "source": {"model_group_alias": "db", "built_in": "default"},
        },
    }

    class Lists(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200 if self.headers["authorization"] == f"Bearer {MASTER_KEY}" else 401)
            self.end_headers()
            self.wfile.write(json.dumps(pages[self.path.partition("?")[0]]).encode())

    with ThreadingHTTPServer(("127.0.0.1", 0), Lists) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        url = f"127.0.0.1:{server.server_port}"
        done = run("import", "litellm", "--database", url, "-o", "json", LITELLM_MASTER_KEY=MASTER_KEY)
        server.shutdown()
    result = json.loads(done.stdout)
    assert {it["name"] for it in result["config"]["routes"]} == {"own", "named", "alias"}
    variables = re.findall(r"\$\{env:(\w+)", str(result["config"]["providers"]))
    assert len(set(variables)) == 3 and all(it in str(result["report"]) for it in variables)
    assert not re.search(r"\*\*|built_in|litellm_provider|input_cost_per_token", done.stdout)
