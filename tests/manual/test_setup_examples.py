"""The pages on installing, applying files and switching from LiteLLM, the last with LiteLLM's real programs."""

import json
import re
import shutil
import tomllib

import pytest
from manual_blocks import ROOT, runs
from manual_reader import (  # noqa: F401
    CLIENT_URL,
    WAIT_S,
    chat,
    documents,
    is_ready,
    own_network_fixture,
    reader_fixture,
)

from support import litellm
from support.gateway import echo_model
from support.scripted import ScriptedProvider
from support.wait import eventually

pytestmark = pytest.mark.usefixtures("own_network")
ROWS = f"""
insert into "LiteLLM_BudgetTable" (budget_id, max_budget, created_by, updated_by) values ('b', 900, '', '');
insert into "LiteLLM_OrganizationTable" (organization_id, organization_alias, budget_id, spend, created_by, updated_by)
  values ('o', 'Acme, Inc.', 'b', 40, '', '');
insert into "LiteLLM_TeamTable" (team_id, team_alias, organization_id, max_budget, spend, models)
  values ('t', 'Search', 'o', 100, 30.25, '{{beta}}');
insert into "LiteLLM_UserTable" (user_id, user_email, teams) values ('u', 'ann@example.com', '{{t}}');
insert into "LiteLLM_VerificationToken" (token, team_id, user_id, max_budget, spend, expires, blocked) values
  ('{litellm.hashed("sk-app")}', 't', 'u', 10, 1.5e-5, '2099-01-01 10:00:00.123', false),
  ('{litellm.hashed("sk-blocked")}', null, null, null, 0, null, true);
insert into "LiteLLM_DeletedVerificationToken" (id, token) values ('d', '{litellm.hashed("sk-deleted")}');
insert into "LiteLLM_EndUserTable" (user_id, blocked) values ('banned', true), ('only-seen', false);
insert into "LiteLLM_ProxyModelTable" (model_id, model_name, litellm_params, created_by, updated_by) values
  ('m', 'stored', '{{"model": "{litellm.ENCRYPTED["openai/gpt-4o-mini"]}", "litellm_credential_name": "c"}}', '', '');
insert into "LiteLLM_CredentialsTable" (credential_id, credential_name, credential_values, created_by, updated_by)
  values ('c', 'c', '{{"api_key": "{litellm.ENCRYPTED["key-in-a-box"]}"}}', '', '');
insert into "LiteLLM_Config" values ('router_settings', '{{"model_group_alias": {{"stored-alias": "stored"}}}}');
"""


def welcome(reader, command, name):
    """Starts a node in the background, and returns what it prints once it is ready."""
    log = reader.home / f"{name}.log"
    log.touch()
    reader.sh(f"{command.strip()} >{log} 2>&1 &")
    eventually(lambda: "is serving at" in log.read_text(), WAIT_S, f"the welcome in {log}")
    return log.read_text()


@runs("docs/install.md", 3)
def test_one_command_serves_a_request_and_five_form_a_cluster(reader):
    reader.start_provider()
    reader.sh(f"export OPENAI_BASE_URL={reader.provider.url}/v1; mkdir alone 1 2 3; cd alone")
    printed = welcome(reader, reader.take("--budget"), "alone")
    assert "qk_" not in printed, "a log gets no secret"
    assert documents(reader.sh(re.search("(?m)^curl .*", printed)[0]))[0]["choices"]
    reader.sh(re.search("export .*", printed)[0])
    assert [it["limit"] for it in json.loads(reader.sh("quorate budget list -o json"))] == ["10"]
    applied = reader.sh("quorate init --budget '$10/mo'; quorate apply quorate.toml -o json")
    assert json.loads(applied)["changes"] == []
    for changed in ("quorate init --budget '$5/mo'", "OPENAI_BASE_URL=http://127.0.0.1:9 quorate init"):
        assert "has other" in reader.sh(f"rm -f quorate.toml; {changed} 2>&1 || true")
    reader.sh('kill -9 $!; wait $! || true; cd ../1; ssh() { shift; (cd ~/1; "$@"); }')

    welcome(reader, reader.take("--address"), 1)
    join, key = reader.take("ssh"), (reader.home / "1/quorate-data/first-key").read_text()
    for node in (2, 3):
        welcome(reader, f"cd ../{node}\n" + join.replace("127.0.0.2", f"127.0.0.{node}"), node)
        assert chat(key, "openai/gpt-4o-mini", f"http://127.0.0.{node}:8080").status_code == 200
    admin = reader.admin("1/quorate-data/admin-token")
    eventually(lambda: sum(it["is_voter"] for it in admin.status()["members"]) == 3, WAIT_S, "three voters")


@runs("docs/apply.md", 2)
def test_a_file_is_applied_and_exported(reader):
    reader.start_node()
    reader.save("teams:", "gateway.yaml")
    assert reader.run("quorate apply").count("+ team search") == 2
    exported = tomllib.loads((reader.home / "exported.toml").read_text())
    assert (exported["budgets"][0]["limit"], exported["keys"][0]["budgets"][0]["limit"]) == ("500", 60)


def start_database(reader):
    """Creates the tables by LiteLLM's own migrations. PostgreSQL refuses to run as root."""
    (reader.home / "rows.sql").write_text(ROWS)
    reader.sh(f"""
        as_user="unshare --user --map-user=nobody --map-group=nogroup"
        $as_user initdb --no-sync -D database -U lite
        $as_user postgres -D database -F -k '' -h 127.0.0.1 &
        export DATABASE_URL=postgresql://lite@127.0.0.1/postgres
        until pg_isready -d $DATABASE_URL; do sleep 1; done
        for file in {litellm.PROGRAMS}/../lib/*/site-packages/litellm_proxy_extras/migrations/*/migration.sql rows.sql
        do cat "$file"; echo; echo ';'; done | psql -q -v ON_ERROR_STOP=1 $DATABASE_URL
    """)


@pytest.mark.campaign
@pytest.mark.timeout(600)
@runs("docs/litellm.md", 3)
def test_a_switch_from_the_real_litellm(reader, request):
    provider = ScriptedProvider(echo_model)
    request.addfinalizer(provider.stop)
    shutil.copy(litellm.CONFIG, reader.home)
    path = f"{litellm.PROGRAMS}:{ROOT}/.conda-litellm/bin:$PATH"
    variables = {**litellm.OFFLINE, **litellm.variables(provider), "PATH": path}
    reader.sh("export " + " ".join(f"{name}={value}" for name, value in variables.items()))
    reader.sh("litellm --config config.yaml --host 127.0.0.1 --telemetry False &")
    reader.run("import litellm ")
    reader.sh("until curl -sf 127.0.0.1:4000/health/liveliness; do sleep 1; done")
    for url in ("http://127.0.0.1:4000", CLIENT_URL):
        litellm.use_every_feature(url, provider)

    start_database(reader)
    reader.run("psql")
    budgets = {it["limit"]: it["used"] for it in reader.admin().items("/budgets") if it["unit"] == "usd"}
    assert budgets == {"900": "40", "100": "30.25", "10": "0.000015"}
    tries = [("sk-app", "chat"), ("sk-app", "default"), ("sk-app", "flaky"), ("sk-blocked", "chat")]
    assert [chat(*it).is_success for it in tries] == [True, True, False, False]
    assert chat("sk-deleted", "chat").status_code == 401

    created, listed = documents(reader.run("lite keys"))
    assert chat(created["key"], "chat").is_success and listed["keys"][0]["key_alias"] == "ci"
    assert "Spend" in reader.sh("lite keys delete --key-aliases ci; lite keys list")
    assert chat(created["key"], "chat").status_code == 401
    reader.sh("lite users create --email bo@example.com --max-budget 5")
    assert "bo@example.com" in reader.sh("lite users list")
    reader.sh("lite users delete bo@example.com")
    assert [it["description"] for it in reader.admin().items("/users")] == ["banned", "ann@example.com"]

    imported = reader.sh(rf"""
        for table in ProxyModelTable CredentialsTable Config; do
          psql -q "$DATABASE_URL" -c "\copy \"LiteLLM_$table\" to '$table.csv' csv header"
        done
        LITELLM_SALT_KEY={litellm.SALT_KEY} quorate import litellm --database *.csv
    """)
    assert "stored-alias" in imported and "key-in-a-box" in imported


@runs("docs/production.md", 4)
def test_the_checklists_file_founds_a_cluster_that_the_doctor_passes(reader):
    own = {"/etc/quorate": reader.home}
    reader.save("[node]", "node.toml", {"join_token_file.*": "", "/var/lib/quorate": reader.home / "data"} | own)
    reader.sh("""umask 077
        quorate secrets generate-key >secrets.key
        quorate config validate node.toml
        quorate serve --config node.toml &
        until quorate probe livez; do sleep 0.1; done
        quorate cluster init -o json | jq -r .admin_token >admin-token
        export QUORATE_TOKEN_FILE=admin-token
        until quorate probe readyz; do sleep 0.1; done
        quorate team create search""")
    reader.run("quorate budget create")
    assert {it["subject"] for it in reader.admin("admin-token").items("/budgets")} >= {"cluster", "user:*", "key:*"}
    reader.run("quorate snapshot save")
    reader.sh("quorate snapshot inspect quorate-*.snapshot; quorate audit verify --file audit-*.json")
    report = reader.run("quorate doctor", own | {"\n": " || true\n"})
    findings = set(re.findall(r"(?m)^(?:warn|fail) +(\w+)", report))
    # These findings depend on the machine, or on the date.
    assert findings <= {"open", "room", "disk", "fsync", "prices"} and "are encrypted" in report, report
