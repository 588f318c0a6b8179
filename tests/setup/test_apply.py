"""Configuration as code, and files as people write and save them."""

import json
import re
import tomllib
from pathlib import Path

import pytest
from setup_fixtures import gateway_fixture, provider_fixture  # noqa: F401

from support.command import run

CLEAN = """
organisations = [{ name = "acme", description = "Zoë's" }]
routes = [{ name = "r", targets = ["m"], cache = { ttl_ms = 90000 } }]
budgets = [{ subject = "org:acme", unit = "usd", limit = "1500", window = "month" }]
[[providers]]
name = "p"
base_url = "http://127.0.0.1:9/v1"
credential = "${env:VENDOR_KEY}"
[[models]]
name = "m"
provider = "p"
upstream_model = "m"
context_tokens = 128000
price = { input = "0.15", output = "3" }
"""
AS_TYPED = """
organizations: [{name: acme, description: "Zoë's"}]
routes: [{name: r, targets: [m], cache: {ttl_ms: 1m30s}}]
budgets: [{subject: "organization:acme", limit: "$1,500 / Mo"}]
providers: [{name: p, base_url: "127.0.0.1:9/v1/chat/completions", credential: os.environ/VENDOR_KEY, dialect: OpenAI}]
models: [{name: m, provider: p, upstream_model: m, context_tokens: 128k, price: {input: 0.15, output: 3}}]
"""


@pytest.fixture
def apply(gateway, tmp_path):
    def apply(text, *options, name="objects.toml", encoding="utf-8", **environment):
        (tmp_path / name).write_bytes(text.encode(encoding))
        changes = gateway.shown("apply", tmp_path / name, *options, **environment)["changes"]
        return [change["action"] for change in changes]

    return apply


def test_every_format_spelling_and_encoding_means_the_same(gateway, apply):
    assert apply(CLEAN, "--dry-run") == apply(CLEAN) == ["create"] * 5
    for name, text in [("A.TOML", CLEAN), ("a.YML", AS_TYPED), ("a.Json", json.dumps(tomllib.loads(CLEAN), indent=1))]:
        for encoding in ("utf-8-sig", "utf-16"):
            assert apply(text.replace("\n", "\r\n"), name=name, encoding=encoding) == []
    assert apply(AS_TYPED.replace("1,500", "2k"), name="a.yaml") == ["update"]
    assert gateway.admin.items("/budgets?subject=org:acme")[0]["limit"] == "2000"


def test_an_export_has_no_secret_and_its_apply_changes_nothing(gateway, apply, provider):
    gateway.admin.provider("stored", provider.url, credential="canary", headers={"x-key": "canary"})
    key = gateway.shown("key", "create", "--budget", "$5/day", "--budget", "60 RPM", "--budget", "3 permits")
    gateway.shown("guardrail", "create", "pii", "--kind", "pii", "--action", "mask")
    gateway.shown("prompt", "push", "greet", "--system", 'Say "hi"\nto {{name}}')
    gateway.shown("provider", "create", "openai", "--vendor", "openai", "--base-url", provider.url)
    gateway.shown("route", "create", "mini", "--target", "openai/gpt-4o-mini")
    for name, options in [("all.toml", ()), ("all.json", ("-o", "json"))]:
        text = gateway.run("export", *options).stdout
        assert str(key["id"]) in text and "canary" not in text and key["secret"] not in text
        assert apply(text, "--prune", name=name) == []


def test_a_key_keeps_its_spend_and_stays_revoked_once_pruned(gateway, apply):
    secret = gateway.shown("key", "mint")["secret"]
    text = 'keys = [{ label = "app", secret = "${env:KEY}", budgets = ["%d requests"] }]'
    for limit in (1, 2):
        apply(text % limit, KEY=secret)
        assert [gateway.chat(secret).status_code for _ in range(2)] == [200, 429]
    gateway.admin.call("POST", "/apply", {"teams": [{"name": "t"}], "budgets": [{"subject": "team:t", "limit": "$1"}]})
    assert apply("keys = []\nbudgets = []", "--prune") == []
    assert apply("teams = [{ name = 't' }]\nbudgets = []", "--prune") == ["delete"]
    assert "revoke" in apply("keys = []", "--prune", "--revoke-keys")
    assert apply(text % 9, KEY=secret) == []
    assert gateway.chat(secret).status_code == 401
    assert gateway.admin.get("/routes/chat"), "other tables and the admin key stay"


def test_an_invalid_document_changes_nothing(gateway):
    before = gateway.admin.get("/export")
    budgets = [{"subject": f"team:{team}", "limit": "$1"} for team in ("new", "missing")]
    refused = gateway.admin.http.post("/apply", json={"teams": [{"name": "new"}], "budgets": budgets})
    assert refused.status_code == 400 and "budgets[1]" in refused.text
    assert gateway.admin.get("/export") == before


def test_validate_names_each_mistake_with_its_line(tmp_path):
    text = CLEAN.replace('"usd"', '"euros"').replace("${env:VENDOR_KEY}", "$KEY").replace("_tokens", "_token")
    (tmp_path / "a.toml").write_text(text)
    done = run("config", "validate", tmp_path / "a.toml")
    assert done.returncode != 0 and re.findall(r"line (\d+)", done.stderr) == ["4", "8", "13"], done.stderr
    assert "${env:NAME}" in done.stderr and "context_tokens" in done.stderr


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ('"teams": [], "teams": []', "twice"),
        ('"keys": ["sk-canary"]', "expected a table"),
        ('"budgets": [{"subject": "tag:a", "limit": "50/month"}]', "no unit"),
        ('"providers": [{"name": "a", "base_url": "llm.example.com:8443"}]', "https://"),
        ('"providers": [{"name": "a", "vendor": "openai", "headers": {"a": "Bearer ${env:A}"}}]', "whole value"),
    ],
)
def test_an_ambiguous_value_is_refused_with_its_cause(tmp_path, text, cause):
    (tmp_path / "a.json").write_text("{" + text + "}")
    done = run("config", "validate", tmp_path / "a.json")
    assert done.returncode > 0 and cause in done.stderr and "canary" not in done.stderr, done.stderr


@pytest.mark.parametrize("cause", ["alias", "64", "bytes"])
def test_a_file_past_a_limit_is_refused(tmp_path, cause):
    aliases = "a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [{f'*a{n},' * 9}]\n" for n in range(20))
    texts = {"alias": aliases, "64": "[" * 99 + "]" * 99, "bytes": " " * (33 << 20)}
    (tmp_path / "a.yaml").write_text(texts[cause])
    done = run("config", "validate", tmp_path / "a.yaml")
    assert done.returncode > 0 and cause in done.stderr.replace(str(tmp_path), "")


def test_the_published_schema_is_current():
    published = Path(__file__).parents[2] / "docs/config.schema.json"
    assert run("config", "schema").stdout == published.read_text(), f"quorate config schema > {published}"
