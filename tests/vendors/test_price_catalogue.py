"""The replicated model catalogue: a scheduled source under traffic, approvals, rollbacks, bad files and the published files."""

import json
import re
import subprocess
import sys
from collections import Counter
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest

from support.admin import Admin, Refused
from support.cluster import Cluster
from support.command import done, quorate, shown
from support.loopback_server import LoopbackServer
from support.node_file import NodeFile
from support.processes import resident_mib
from support.steady import Steady
from support.wait import eventually

ROOT = Path(__file__).resolve().parents[2]
JSON = {"content-type": "application/json"}
SOL, LUNA, NEW = "gpt-6.1-sol", "gpt-6-luna", "gpt-9-sol"


class Vendor(LoopbackServer):
    """A provider that bills 10 tokens of prompt and one of output, and a server of price files."""

    def __init__(self):
        self.files, self.downloads, self.retired = {}, Counter(), set()
        super().__init__()

    def answer(self, method, path, headers, content):
        if method == "GET":
            self.downloads[path] += 1
            return self.files.get(path, (404, {}, b""))
        model = json.loads(content)["model"]
        if model in self.retired:
            return 404, JSON, json.dumps({"error": {"message": "gone", "code": "model_not_found"}}).encode()
        choice = {"index": 0, "message": {"role": "assistant", "content": "ok"}, "finish_reason": "stop"}
        usage = {"prompt_tokens": 10, "completion_tokens": 1, "total_tokens": 11}
        return 200, JSON, json.dumps({"id": "c", "model": model, "choices": [choice], "usage": usage}).encode()

    def publish(self, entries, path="/prices.json"):
        self.files[path] = 200, JSON, json.dumps(entries).encode()

    def wait_for_a_load(self):
        """Two more downloads have begun, so one whole load has used what is published."""
        count = self.downloads["/prices.json"]
        eventually(lambda: self.downloads["/prices.json"] >= count + 2, what="a load")


def litellm(prompt, output, **fields):
    rates = {"input_cost_per_token": prompt / 1e6, "output_cost_per_token": output / 1e6}
    return {"litellm_provider": "openai", "mode": "chat", **rates, **fields}


@pytest.fixture(scope="module")
def vendor(cluster):
    with Vendor() as vendor:
        cluster.admin.provider("oa", vendor.url, vendor="openai", credential="secret")
        done(cluster, "route", "create", "any/", "--prefix", "true", "--target", "oa/*")
        yield vendor


@pytest.fixture(scope="module")
def key(cluster):
    return cluster.admin.key(budgets=[{"unit": "usd", "limit": "500"}])


def costs(cluster, key, model):
    """What each node charges, in millionths of a dollar, or else its status."""

    def cost(node):
        node.admin.catch_up()
        body = {"model": model, "max_tokens": 1, "messages": [{"role": "user", "content": "hello there"}]}
        headers = {"authorization": f"Bearer {key['secret']}"}
        response = httpx.post(f"{node.client_url}/v1/chat/completions", json=body, headers=headers, timeout=30)
        return (
            round(float(response.headers["x-quorate-cost-usd"]) * 1e6) if response.is_success else response.status_code
        )

    return [cost(node) for node in cluster.nodes]


def allocated_mib(pid):
    """The memory of a process without the pages of its program, which the kernel loads and drops by itself."""
    return int(re.search(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) / 1024


def alerts(admin, kind):
    return [alert for alert in admin.items("/alerts") if alert["kind"] == kind]


def test_a_source_adds_raises_and_retires_under_traffic(cluster, vendor, key):
    admin = cluster.admin
    admin.route("sol", f"oa/{SOL}")
    admin.route("luna", f"oa/{LUNA}", f"oa/{SOL}")
    urls, pids = [node.client_url for node in cluster.nodes], [node.pid for node in cluster.nodes]
    assert (costs(cluster, key, "sol"), costs(cluster, key, f"any/{NEW}")) == ([30] * 3, [404] * 3)
    yesterday = f"{datetime.now(UTC) - timedelta(1):%F}"
    entries = {NEW: litellm(5, 25), SOL: litellm(3, 12), LUNA: litellm(1, 5, deprecation_date=yesterday)}

    with Steady(urls, key, "luna") as traffic:
        vendor.publish(entries)
        done(cluster, "prices", "schedule", f"{vendor.url}/prices.json", "--every", "1s")
        eventually(lambda: admin.get("/prices")["loads"], what="the first load")
        vendor.retired.add(LUNA)
        for model, cost in (("sol", 42), (f"any/{SOL}", 42), (f"any/{NEW}", 75), ("luna", 42)):
            assert costs(cluster, key, model) == [cost] * 3, model
        served = dict(traffic.served)
        eventually(lambda: all(traffic.served[url] > served[url] for url in urls), what="traffic after the load")
    assert not traffic.failures
    assert [node.pid for node in cluster.nodes] == pids and all(resident_mib(pid) for pid in pids)
    assert admin.get(f"/models/oa/{LUNA}")["catalogue"]["status"] == "retired"

    vendor.publish({**entries, SOL: litellm(2.5, 14)})
    (alert,) = eventually(lambda: alerts(admin, "price_fall"), what="the alert")
    assert SOL in alert["message"] and f"openai/{SOL}" in done(cluster, "prices", "show")
    assert costs(cluster, key, "sol") == [44] * 3, "the rise applies, and the fall waits"
    done(cluster, "prices", "approve", f"openai/{SOL}", "--yes")
    assert costs(cluster, key, "sol") == [39] * 3

    for cost in (44, 42):
        done(cluster, "prices", "rollback", "--yes")
        vendor.wait_for_a_load()
        assert costs(cluster, key, "sol") == [cost] * 3
    actions = [entry["action"] for entry in admin.items("/audit") if entry["object"] == "prices"]
    assert sorted(actions) == ["approve", "roll back", "roll back", "update", "update"]
    assert "model catalogue is 0 days old" in quorate(cluster, "doctor").stdout
    done(cluster, "prices", "schedule", "--off")


GOOD = json.dumps({SOL: litellm(70, 70)}).encode()
BAD_FILES = {
    "no entries": b"",
    "invalid JSON": GOOD[:-9],
    "missing, null or zero": json.dumps({SOL: litellm(0, 0)}).encode(),
    "larger than 16 MiB": GOOD + b" " * (16 << 20),
    "web page": b"<!doctype html><p>prices",
}


@pytest.mark.parametrize("cause", BAD_FILES)
def test_a_bad_file_changes_nothing_and_says_why(cluster, vendor, tmp_path, cause):
    before = cluster.admin.get("/prices")["version"]
    (tmp_path / "prices.json").write_bytes(BAD_FILES[cause])
    vendor.files |= {"/good": (200, JSON, GOOD), "/bad": (200, JSON, BAD_FILES[cause])}
    done(cluster, "prices", "schedule", f"{vendor.url}/good", f"{vendor.url}/bad")
    for origin in (["--file", tmp_path / "prices.json"], ["--from-source"]):
        ended = quorate(cluster, "prices", "update", *origin)
        assert ended.returncode != 0 and cause in ended.stderr, ended.stderr
    done(cluster, "prices", "schedule", "--off")
    assert cluster.admin.get("/prices")["version"] == before


def test_a_price_of_zero_is_ignored_beside_real_ones(cluster, vendor, key, tmp_path):
    before = costs(cluster, key, "any/gpt-6.3-astra")
    free = {"vendor": "openai", "name": "gpt-6.3-astra", "price": {"input": "0", "output": "0"}}
    other = {"vendor": "openai", "name": "other", "price": {"input": "1", "output": "2"}, "context_tokens": 99}
    (tmp_path / "prices.json").write_text(json.dumps([free, other]))
    assert shown(cluster, "prices", "update", "--file", tmp_path / "prices.json")["unpriced"] == [
        "openai/gpt-6.3-astra"
    ]
    assert (costs(cluster, key, "any/gpt-6.3-astra"), costs(cluster, key, "any/other")) == (before, [12] * 3)


def test_a_change_applies_only_to_the_catalogue_that_was_reviewed(cluster, vendor):
    def update(rate, **terms):
        return cluster.admin.call("POST", "/prices/update", {"file": json.dumps({"x-1": litellm(rate, rate)}), **terms})

    reviewed = update(5, dry_run=True)
    update(1)
    with pytest.raises(Refused, match="has changed since"):
        update(5, version=reviewed["version"])


def test_the_source_obeys_the_address_rules_and_its_failure_alerts(tmp_path):
    file = NodeFile(tmp_path, found=True)
    file.node["private_providers"] = False
    with Vendor() as vendor:
        vendor.publish({SOL: litellm(70, 70)})
        file.objects = f'[alerts]\ninterval_ms = 200\n[price_source]\nurls = ["{vendor.url}/prices.json"]\n'
        process = file.start()
        try:
            file.wait_for(process, "/readyz")
            admin = Admin(f"http://{file.admin}", file.data.joinpath("admin-token").read_text().strip())
            (alert,) = eventually(lambda: alerts(admin, "price_source_failed"), what="the alert")
            assert admin.get("/prices")["source_failure"] == alert["message"]
        finally:
            process.kill()
        assert "private" in alert["message"] and not vendor.downloads


@pytest.fixture(scope="module")
def published(tmp_path_factory):
    """The files of genai-prices and LiteLLM, from their pinned packages."""
    packages = next(ROOT.glob(".venv-prices/lib/*/site-packages"), None) or pytest.skip("needs `make campaign-tools`")
    genai = tmp_path_factory.mktemp("published") / "genai.json"
    subprocess.run(
        [sys.executable, ROOT / "crates/prices/genai_json.py", packages / "genai_prices/data.py", genai], check=True
    )
    return [genai, packages / "litellm/model_prices_and_context_window_backup.json"]


@pytest.mark.campaign
@pytest.mark.parametrize("order", [(0, 1), (1, 0)])
def test_the_published_files_lose_no_rate_in_either_order(tmp_path, published, order):
    cluster = Cluster(tmp_path, nodes=1)
    try:
        for name in ("anthropic", "azure", "bedrock", "gemini", "mistral", "openai", "xai"):
            cluster.admin.call(
                "POST", "/providers", {"name": name, "vendor": name, "base_url": "http://127.0.0.1:9/v1"}
            )
            cluster.admin.route(f"{name}/", f"{name}/*", prefix=True)
        for file in (published[at] for at in order):
            update = shown(cluster, "prices", "update", "--file", file)
            assert not update["names_omitted"]
            for row in update["differences"]:
                assert row["new"] is not None or " from " in row["field"], row
                if (
                    row["field"] != "output_tokens_max"
                    and isinstance(row["old"], (str, int))
                    and row["field"] != "retires"
                ):
                    assert not isinstance(row["new"], (str, int)) or float(row["new"]) >= float(row["old"]), row
        for file in published:
            assert shown(cluster, "prices", "update", "--file", file)["differences"] == [], "both together are stable"
    finally:
        cluster.discard()


@pytest.mark.campaign
def test_a_refresh_of_five_thousand_models_adds_at_most_20_mib(own_cluster):
    limits = {"max_input_tokens": 200_000, "max_output_tokens": 8_000, "cache_read_input_token_cost": 1e-7}
    with Vendor() as vendor:
        vendor.publish({f"house-model-{number}": litellm(1, 2, **limits) for number in range(5_000)})
        own_cluster.admin.provider("oa", vendor.url, vendor="openai", credential="secret")
        own_cluster.admin.route("any/", "oa/*", prefix=True)
        before = [allocated_mib(node.pid) for node in own_cluster.nodes]
        done(own_cluster, "prices", "schedule", f"{vendor.url}/prices.json")
        eventually(lambda: own_cluster.admin.get("/prices")["entries"] == 5_000, 90, "the load")
        assert costs(own_cluster, own_cluster.admin.key(), "any/house-model-4999") == [12] * 3

        def added():
            return [round(allocated_mib(node.pid) - mib, 1) for node, mib in zip(own_cluster.nodes, before, strict=True)]

        print("MiB added at once:", added())
        print("MiB added:", eventually(lambda: max(added()) <= 20 and added(), what="the return of freed memory"))


def test_a_change_of_the_base_model_can_be_undone(cluster, vendor, key):
    done(
        cluster,
        "model",
        "create",
        "local",
        "--provider",
        "oa",
        "--upstream-model",
        "prod",
        "--base-model",
        "gpt-6.3-astra",
    )
    cluster.admin.route("local", "local")
    before = costs(cluster, key, "local")
    done(cluster, "model", "set", "local", "--base-model", "gpt-6.1-terra")
    assert costs(cluster, key, "local") != before
    entry = next(
        entry
        for entry in cluster.admin.items("/audit")
        if entry["object"] == "model local" and entry["action"] == "update"
    )
    done(cluster, "audit", "undo", entry["number"], "--yes")
    assert costs(cluster, key, "local") == before
