"""The replicated model catalogue: a scheduled source under traffic, approvals, rollbacks, bad files and the published files."""

import json
import os
import re
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest

from support.admin import Admin, Refused
from support.cluster import Cluster
from support.command import done, quorate, shown
from support.loopback_server import LoopbackServer
from support.node_file import NodeFile
from support.processes import binary, resident_mib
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
    "whose provider": GOOD.replace(b"openai", b"acme"),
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


def test_a_context_window_may_be_written_with_a_point(cluster, vendor):
    model = {"id": "gpt-9-x", "match": {"equals": "gpt-9-x"}, "prices": {"input_mtok": 1, "output_mtok": 2}}
    file = json.dumps([{"id": "openai", "models": [{**model, "context_window": 200_000.0}]}])
    rows = cluster.admin.call("POST", "/prices/update", {"file": file, "dry_run": True})["differences"]
    assert {row["field"]: row["new"] for row in rows}["context_tokens"] == 200_000


def test_the_difference_shows_a_discount_that_ends_on_a_later_day(cluster, vendor):
    entry = {"vendor": "openai", "name": "ends-1", "price": {"input": 2, "cached_input": 1, "output": 4}}
    entry |= {"context_tokens": 99, "price_changes": [{"from": "2999-01-01", "price": {"input": 2, "output": 4}}]}
    rows = cluster.admin.call("POST", "/prices/update", {"file": json.dumps([entry]), "dry_run": True})["differences"]
    assert {row["field"]: row["new"] for row in rows}["price.cached_input from 2999-01-01"] == "none"


def test_an_update_asks_first_when_it_is_typed_and_never_in_a_script(cluster, vendor, key, tmp_path):
    def at_terminal(rate, answer, *flags, process_group=0):
        """An interactive shell starts a process group for a command, and a script does not."""
        (tmp_path / "prices.json").write_text(json.dumps({"typed-1": litellm(rate, rate, max_input_tokens=999)}))
        command = [binary("quorate", "QUORATE_BIN"), "prices", "update", "--file", tmp_path / "prices.json", *flags]
        environment = {"QUORATE_SERVER": cluster.nodes[0].admin_url, "QUORATE_TOKEN": cluster.token}
        ours, theirs = os.openpty()
        os.write(ours, f"{answer}\n".encode())
        streams = {"stdin": theirs, "stdout": theirs, "stderr": theirs}
        ended = subprocess.run(command, env=environment, process_group=process_group, timeout=60, **streams)
        os.write(theirs, b"END")
        screen = b""
        while not screen.endswith(b"END"):
            screen += os.read(ours, 4096)
        os.close(ours), os.close(theirs)
        has_asked = bool(re.search(rb"typed-1 +price\.input.*Continue\?", screen, re.DOTALL))
        return has_asked, ended.returncode, costs(cluster, key, "any/typed-1")[0]

    assert at_terminal(1, "n") == (True, 2, 404)
    assert at_terminal(1, "y") == (True, 0, 11)
    assert at_terminal(1, "n") == (False, 0, 11), "nothing differs"
    assert at_terminal(2, "n", "--yes") == (False, 0, 22)
    assert at_terminal(3, "n", process_group=None) == (False, 0, 33)


UNLISTED = {"unlisted": {"input": "1", "output": "1", "context_tokens": 999}}


@pytest.mark.parametrize(
    ("seller", "model", "requested", "old", "new"),
    [
        ("groq", {"upstream_model": "a-2026-01-31"}, "any", "groq/a-latest", "groq/a"),
        ("groq", {}, "b-20260131", "groq/b-latest", "groq/b"),
        ("groq", {}, "c-20260131", "groq/c-0", "groq/c-latest"),
        ("groq", UNLISTED, "claude-d", "anthropic/claude-d", "groq/claude-d"),
        ("groq", {"upstream_model": "prod", "base_model": "xai/e"}, "any", "xai/e", "groq/xai/e"),
        ("openrouter", {}, "anthropic/claude-f-1.5", "anthropic/claude-f-1-5", "anthropic/claude-f-1.5"),
        ("openrouter", {}, "x-ai/grok-g-20260131", "xai/grok-g-20260131", "openrouter/x-ai/grok-g"),
    ],
)
def test_a_new_name_that_undercuts_a_served_model_waits(cluster, vendor, key, seller, model, requested, old, new):
    def load(entry, prompt, output):
        fields = litellm(prompt, output, litellm_provider=entry.split("/")[0], max_input_tokens=999)
        return admin.call("POST", "/prices/update", {"file": json.dumps({entry: fields})})

    admin, name = cluster.admin, old.replace("/", "-")
    load(old, 5, 10)
    admin.provider(name, vendor.url, vendor=seller, credential="secret")
    admin.call("POST", "/models", {"name": name, "provider": name, "upstream_model": "*", **model})
    admin.route(f"{name}/", name, prefix=True)
    assert costs(cluster, key, f"{name}/{requested}") == [60] * 3
    waiting = load(new, 1, 20)["waiting"]
    assert costs(cluster, key, f"{name}/{requested}") == [70] * 3, "the rise applies, and the fall waits"
    assert (name, "price.input", "5", "1") in [(it["model"], it["field"], it["old"], it["new"]) for it in waiting]
    assert load(new, 1, 20)["revision"] is None
    admin.call("POST", "/prices/approve", {"entries": [new]})
    assert costs(cluster, key, f"{name}/{requested}") == [30] * 3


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


CALLED = ("anthropic", "gemini", "mistral", "openai", "xai")


class TieredVendor(LoopbackServer):
    """A provider that bills the tier which a request asks for, and reads 60 of 100 prompt tokens from its cache."""

    def answer(self, method, path, headers, content):
        if method == "GET":
            return 404, {}, b""
        request = json.loads(content)
        if path.endswith("/messages"):
            usage = {"input_tokens": 30, "cache_read_input_tokens": 60, "cache_creation_input_tokens": 10}
            usage |= {"output_tokens": 1, "speed": request.get("speed", "standard")}
            body = {"type": "message", "role": "assistant", "content": [], "stop_reason": "end_turn", "usage": usage}
        elif path.endswith(":generateContent"):
            usage = {"promptTokenCount": 100, "cachedContentTokenCount": 60, "candidatesTokenCount": 1}
            usage["serviceTier"] = request.get("serviceTier", "standard")
            candidate = {"content": {"role": "model", "parts": [{"text": "ok"}]}, "finishReason": "STOP"}
            body = {"candidates": [candidate], "usageMetadata": usage}
        elif path.endswith("/responses"):
            usage = {"input_tokens": 100, "input_tokens_details": {"cached_tokens": 60}, "output_tokens": 1}
            body = {"status": "completed", "output": [], "usage": usage, "service_tier": request.get("service_tier")}
        else:
            usage = {"prompt_tokens": 100, "prompt_tokens_details": {"cached_tokens": 60}, "completion_tokens": 1}
            choice = {"index": 0, "message": {"role": "assistant", "content": "ok"}, "finish_reason": "stop"}
            body = {"choices": [choice], "usage": usage, "service_tier": request.get("service_tier")}
        return 200, JSON, json.dumps({"id": "c", "model": request.get("model"), **body}).encode()


def requests_for(model):
    """The requests for a listed model, by their kind: each tier, and its longest output."""
    name = model["id"]
    chat = {"model": name, "max_tokens": 16, "messages": [{"role": "user", "content": "hello " * 100}]}
    kinds = {"plain": {}, "longest": {"max_tokens": model.get("max_output_tokens") or 16}}
    if name.startswith("anthropic/"):
        path, kinds = "/v1/messages", {**kinds, "fast": {"speed": "fast"}}
    else:
        path = "/v1/chat/completions"
        kinds |= {tier: {"service_tier": tier} for tier in ("fast", "priority", "flex")}
    return {(name, kind): (path, {**chat, **fields}) for kind, fields in kinds.items()}


def charges(client, requests):
    """The charge of each request that is served."""
    responses = {name: client.post(path, json=body) for name, (path, body) in requests.items()}
    return {name: float(it.headers["x-quorate-cost-usd"]) for name, it in responses.items() if it.is_success}


@pytest.fixture
def wildcards(tmp_path):
    """A node that serves every model of the large vendors, and a client of it with a hard budget."""
    cluster = Cluster(tmp_path, nodes=1)
    try:
        with TieredVendor() as vendor:
            for name in (*CALLED, "azure", "bedrock"):
                cluster.admin.provider(name, vendor.url, vendor=name, credential="secret")
                cluster.admin.route(f"{name}/", f"{name}/*", prefix=True)
            secret = cluster.admin.key(budgets=[{"unit": "usd", "limit": "100000"}])["secret"]
            headers = {"authorization": f"Bearer {secret}"}
            with httpx.Client(base_url=cluster.nodes[0].client_url, headers=headers, timeout=60) as client:
                yield cluster, client
    finally:
        cluster.discard()


@pytest.mark.campaign
@pytest.mark.timeout(600)
@pytest.mark.parametrize("order", [(0, 1), (1, 0)])
def test_the_published_files_lose_no_rate_and_fail_no_request_in_either_order(wildcards, published, order):
    cluster, client = wildcards
    models = [it for it in client.get("/v1/models").json()["data"] if it["id"].split("/")[0] in CALLED]
    requests = {name: request for model in models for name, request in requests_for(model).items()}
    before = charges(client, requests)
    assert {name.split("/")[0] for name, _ in before} == set(CALLED)
    sol = {kind: cost for (name, kind), cost in before.items() if name == f"openai/{SOL}"}
    assert sol["flex"] < sol["plain"] == sol["longest"] < sol["priority"] == sol["fast"]
    assert sol["plain"] < 100 * 2e-6, "cached tokens have their discount"
    assert before["anthropic/claude-opus-5-5", "fast"] > before["anthropic/claude-opus-5-5", "plain"]
    assert requests[f"openai/{SOL}", "longest"][1]["max_tokens"] > 100_000 and len(before) > 500

    for file in (published[at] for at in order):
        update = shown(cluster, "prices", "update", "--file", file)
        assert not update["names_omitted"]
        for row in update["differences"]:
            assert row["new"] != "none" and (row["new"] is not None or " from " in row["field"]), row
            assert row["field"] not in ("price.input", "price.output"), "the built-in table has the higher price"
            is_number = all(isinstance(row[side], (str, int)) and row[side] != "none" for side in ("old", "new"))
            if is_number and row["field"] not in ("output_tokens_max", "retires"):
                assert float(row["new"]) >= float(row["old"]), row
        after = charges(client, {name: requests[name] for name in before})
        assert after == before, file.name
    for file in published:
        assert shown(cluster, "prices", "update", "--file", file)["differences"] == [], "both together are stable"


def five_thousand_models(file_format):
    names = [f"house-model-{number}" for number in range(5_000)]
    if file_format == "litellm":
        limits = {"max_input_tokens": 200_000, "max_output_tokens": 8_000, "cache_read_input_token_cost": 1e-7}
        return {name: litellm(1, 2, **limits) for name in names}
    if file_format == "genai-prices":
        model = {"context_window": 200_000, "prices": {"input_mtok": 1, "output_mtok": 2, "cache_read_mtok": 0.1}}
        return [{"id": "openai", "models": [{"id": name, "match": {"equals": name}, **model} for name in names]}]
    model = {"vendor": "openai", "context_tokens": 200_000, "price": {"input": 1, "output": 2, "cached_input": 0.1}}
    return {"models": [{"name": name, **model} for name in names]}


def peak_added_mib(cluster, work):
    """The most that each node holds during `work` above its least so far, so that memory which it returns hides nothing.

    The allocator keeps freed blocks below 32 MiB for seconds, so their peak cannot fall between two samples.
    """
    least = {node.pid: allocated_mib(node.pid) for node in cluster.nodes}
    added = dict.fromkeys(least, 0)
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(work)

        def sample():
            for pid in least:
                mib = allocated_mib(pid)
                least[pid], added[pid] = min(least[pid], mib), max(added[pid], mib - least[pid])
            return running.done()

        eventually(sample, 240, "the end of the work")
        running.result()
    return [round(mib, 1) for mib in added.values()]


@pytest.mark.campaign
@pytest.mark.timeout(300)
@pytest.mark.parametrize("source", ["litellm", "genai-prices", "quorate", "published"])
def test_a_refresh_of_five_thousand_models_adds_at_most_20_mib_at_its_peak(own_cluster, request, source):
    admin, key = own_cluster.admin, own_cluster.admin.key()
    with Vendor() as vendor:
        if source == "published":
            vendor.files = {f"/{it.name}": (200, JSON, it.read_bytes()) for it in request.getfixturevalue("published")}
        else:
            vendor.publish(five_thousand_models(source))
        admin.provider("oa", vendor.url, vendor="openai", credential="secret")
        admin.route("any/", "oa/*", prefix=True)

        def refresh():
            done(own_cluster, "prices", "schedule", *(vendor.url + path for path in vendor.files))
            for node in own_cluster.nodes:
                eventually(lambda node=node: node.admin.get("/prices")["refreshed_at"], 200, "the load")

        added = peak_added_mib(own_cluster, refresh)
        print("MiB added at the peak:", source, added)
        assert max(added) <= 20
        if source != "published":
            assert admin.get("/prices")["entries"] == 5_000
            assert costs(own_cluster, key, "any/house-model-4999") == [12] * 3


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
