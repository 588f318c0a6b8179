"""`quorate bill check` finds planted differences between a vendor's bill and the spend (docs/bills.md).

The vendors bill the tokens that the fake provider counted, at their own prices.
"""

import gzip
import json
import os
import tarfile
import time
from dataclasses import replace
from datetime import date, timedelta
from decimal import Decimal

import anthropic
import openai
import pytest
from lone_node import DAY_S, lone_node
from openrouter import OpenRouter
from record_queries import HTTP, bearer, chat, pick, record_of

from support.bad_machine import BadMachine
from support.command import done, quorate, run, shown
from support.cost_apis import ADMIN_KEY, Usage, Vendors, midnight, rfc3339
from support.node_file import NodeFile
from support.provider import OwnProvider
from support.wait import eventually

FIRST, SECOND, THIRD = (date(2026, 11, 16) + timedelta(number) for number in range(3))
# Dollars for a million tokens, so high that one request exceeds the tolerance.
PRICES, RAISED = (30_000, 150_000), (36_000, 180_000)
SOURCES = ["openai", "anthropic", "anthropic_legacy", "openrouter"]
# The gateway's models, with their providers, their upstream names and the names on the bill.
MODELS = {
    "right": ("us", "gpt-4o", "gpt-4o-2024-08-06"),
    "right-eu": ("eu", "gpt-4o", "gpt-4o-2024-08-06"),
    "mispriced": ("us", "gpt-4o-mini", "gpt-4o-mini-2024-07-18"),
    "shared": ("us", "claude-haiku-4-5", "claude-haiku-4-5-20251001"),
    "silent": ("us", "o3", "o3-2025-04-16"),
    "job": ("eu", "o4-mini", "o4-mini-2025-04-16"),
}
PLANTED = [
    (str(FIRST), "claude-haiku-4-5", "differs", ["bypassed"]),
    (str(FIRST), "gpt-4o", "agrees", []),
    (str(FIRST), "gpt-4o-mini", "differs", ["price"]),
    (str(FIRST), "o3", "differs", ["assumed"]),
    (str(FIRST), "o4-mini", "explained", ["timing"]),
    (str(SECOND), "o4-mini", "explained", ["timing"]),
]
DIFFERS = 13


def bill_table(name, source, base_url, **fields):
    fields = {"credential": "${env:ADMIN_KEY}", "providers": ["us", "eu"], "daily": False, **fields}
    fields |= {"name": name, "source": source, "base_url": base_url}
    return "[[bills]]\n" + "".join(f"{name} = {json.dumps(value)}\n" for name, value in fields.items())


class World:
    """A node whose clock a test sets, with the traffic that it sends and the vendors that bill it."""

    def __init__(self, folder):
        self.vendors, self.provider = Vendors(), OwnProvider(folder, "provider")
        self.machine = BadMachine(folder / "machine")
        self.env = self.machine.env | {"ADMIN_KEY": ADMIN_KEY}
        self.api_url = f"{self.vendors.url}/v1"
        self.go_to(FIRST)

    def go_to(self, day):
        """Sets the node's clock to one in the afternoon, when the vendors have finished the day before."""
        self.today = day
        self.machine.suffers(clock_ms=int(midnight(day).timestamp() + 13 * 3_600 - time.time()) * 1_000)

    def serve(self, node):
        self.node, price = node, {"input": str(PRICES[0]), "output": str(PRICES[1])}
        for provider in ("us", "eu"):
            node.admin.provider(provider, self.provider.url)
        for name, (provider, upstream, _) in MODELS.items():
            node.admin.model(name, provider, upstream_model=upstream, price=price)
            node.admin.route(name, name)
        self.key = node.admin.key()

    def send(self, model, **billing):
        response = chat(self.node.url, self.key, model, max_tokens=200)
        assert response.status_code == 200, response.text
        record_of(self.node.admin, response)
        return self.bill_last(model, **billing)

    def bypass(self, model):
        body = {"model": MODELS[model][1], "messages": [{"role": "user", "content": "Nobody counts this."}]}
        HTTP.post(f"{self.provider.url}/v1/chat/completions", json=body).raise_for_status()
        return self.bill_last(model)

    def bill_last(self, model, **billing):
        tokens = pick(self.provider.entries()[-1], "prompt_tokens", "completion_tokens")
        self.vendors.usage.append(replace(Usage(self.today, MODELS[model][2], *tokens, PRICES), **billing))
        return self.vendors.usage[-1]

    def stop(self):
        self.vendors.stop()
        self.provider.process.stop()


@pytest.fixture
def fresh(tmp_path):
    world = World(tmp_path)
    yield world
    world.stop()


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    """Two days with one planted difference of each kind, seen from the third."""
    folder = tmp_path_factory.mktemp("bills")
    world = World(folder)
    settings = "".join(bill_table(source, source, world.api_url, projects=["ours"]) for source in SOURCES)
    settings += '[[bills]]\nname = "cloud"\nsource = "file"\nproviders = ["us", "eu"]\nmodels = { "Meter 7*" = "right" }\nignore = ["training"]\n'
    try:
        with lone_node(folder, settings, world.env) as node:
            world.serve(node)
            world.right = [world.send("right"), world.send("right-eu")]
            world.vendors.usage.append(replace(world.right[0], project="theirs"))
            world.mispriced = world.send("mispriced", prices=RAISED)
            world.send("shared")
            world.outside = world.bypass("shared")
            world.provider.behave(usage="missing")
            world.send("silent")
            world.provider.reset()
            world.go_to(SECOND)
            world.send("job", day=FIRST)
            world.go_to(THIRD)
            yield world
    finally:
        world.stop()


def check(node, *words):
    """Returns the exit code and the report of one bill."""
    ended = quorate(node, "bill", "check", *words, "-o", "json")
    assert ended.stdout, ended.stderr
    (report,) = json.loads(ended.stdout)["items"]
    return ended.returncode, report


def verdicts(report):
    return [pick(row, "day", "model", "status", "causes") for row in report["rows"]]


def write_bill(path, content, exported=date(2026, 12, 1)):
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    os.utime(path, (midnight(exported).timestamp() + DAY_S / 2,) * 2)
    return path


@pytest.mark.parametrize("source", SOURCES)
def test_a_planted_price_error_and_outside_traffic_are_found(world, source):
    code, report = check(world.node, source)
    assert (code, report["status"], report["warnings"], verdicts(report)) == (DIFFERS, "differs", [], PLANTED)
    shared, right, mispriced, silent, _, job = report["rows"]
    assert Decimal(report["billed_usd"]) == sum(it.usd for it in world.vendors.usage if it.project == "ours")
    assert (Decimal(right["billed"]["usd"]), right["difference_usd"]) == (sum(it.usd for it in world.right), "0")
    assert Decimal(shared["difference_usd"]) == world.outside.usd
    extra_tokens = shared["billed"]["tokens"]["total"] - shared["charged"]["tokens"]["total"]
    assert extra_tokens == world.outside.input_tokens + world.outside.output_tokens
    assert Decimal(mispriced["difference_usd"]) == world.mispriced.usd - replace(world.mispriced, prices=PRICES).usd
    assert mispriced["billed"]["tokens"] == mispriced["charged"]["tokens"]
    if source != "openrouter":
        assert sorted(int(item["usd_per_million_tokens"]) for item in mispriced["items"]) == list(RAISED)
    assert silent["assumed_usd"] == silent["charged"]["usd"]
    assert job["running_difference_usd"] == "0"


def test_the_vendors_sdks_send_the_same_requests_and_parse_the_responses(world):
    vendors, start, end = world.vendors, FIRST - timedelta(3), THIRD
    expected, strict = sum(it.usd for it in vendors.usage), {"_strict_response_validation": True}

    def requests_of(work):
        vendors.paths.clear()
        work()
        return [sorted(path.replace("?", "&").split("&")) for path in vendors.paths]

    def with_openai():
        usage = openai.OpenAI(admin_api_key=ADMIN_KEY, base_url=world.api_url, **strict).admin.organization.usage
        times = {"start_time": int(midnight(start).timestamp()), "end_time": int(midnight(end).timestamp())}
        query = {**times, "bucket_width": "1d", "limit": 180, "group_by": ["line_item", "project_id"]}
        pages = [usage.costs(**query)]
        while pages[-1].has_more:
            pages.append(usage.costs(**query, page=pages[-1].next_page))
        results = [result for page in pages for bucket in page.data for result in bucket.results]
        assert len(pages) > 1 and sum(Decimal(str(result.amount.value)) for result in results) == expected

    def with_anthropic():
        analytics = anthropic.Anthropic(api_key=ADMIN_KEY, base_url=vendors.url, **strict).beta.organization.analytics
        query = {"starting_at": rfc3339(start), "ending_at": rfc3339(end), "time_bucket_width": "1d", "limit": 1_000}
        query["products"] = ["messages_api", "message_batches_api", "managed_agents_api", "claude_code"]
        costs = analytics.cost.list(**query, group_by=["model", "workspace_id", "cost_type", "token_type"])
        assert sum(Decimal(row.cost.amount) for row in costs) == expected * 100
        tokens = sum(
            row.usage.output_tokens for row in analytics.usage.list(**query, group_by=["model", "workspace_id"])
        )
        assert tokens == sum(it.output_tokens for it in vendors.usage)

    for source, with_sdk in (("openai", with_openai), ("anthropic", with_anthropic)):
        assert requests_of(lambda source=source: check(world.node, source, "--from", FIRST)) == requests_of(with_sdk)


def test_anthropics_own_apps_do_not_count_as_traffic_that_bypassed_the_gateway(world):
    world.vendors.usage.append(replace(world.right[0], product="cowork"))
    try:
        assert verdicts(check(world.node, "anthropic")[1]) == PLANTED
    finally:
        world.vendors.usage.pop()


def test_openrouters_sdk_parses_the_activity(world):
    rows = OpenRouter(api_key=ADMIN_KEY, server_url=world.api_url).analytics.get_user_activity().data
    assert sum(Decimal(str(row.usage)) for row in rows) == sum(it.usd for it in world.vendors.usage)


def test_the_table_shows_the_differences_with_tokens_prices_and_advice(world):
    ended = quorate(world.node, "bill", "check", "openai")
    lines = [line.split() for line in ended.stdout.splitlines()]
    assert (ended.returncode, ended.stderr) == (DIFFERS, "error: the bill openai differs from the gateway's spend\n")
    tokens = str(world.mispriced.input_tokens + world.mispriced.output_tokens)
    (row,) = (line for line in lines if line[1:2] == ["gpt-4o-mini"])
    assert (row[7:9], row[-2:]) == ([tokens, tokens], ["differs", "price"])
    assert [line[-1] for line in lines if line[1:3] == ["gpt-4o-mini-2024-07-18,", "output"]] == [str(RAISED[1])]
    assert "price: the prices differ" in ended.stdout and "agrees" not in ended.stdout
    assert "agrees" in quorate(world.node, "bill", "check", "openai", "--all").stdout


def test_options_replace_the_tolerance_the_providers_and_the_projects(world):
    assert check(world.node, "openai", "--tolerance-usd", "$1,000")[0] == 0
    assert verdicts(check(world.node, "openai", "--tolerance-percent", "20%")[1])[2][2] == "agrees"
    for option in (("--provider", "us"), ("--project", "ours,theirs")):
        assert verdicts(check(world.node, "openai", *option)[1])[1][1:] == ("gpt-4o", "differs", ["bypassed"])
    assert check(world.node, "openai", "--provider", "uss")[1]["error"] == "provider uss does not exist"
    assert "no line of the project ourz" in check(world.node, "openai", "--project", "ourz")[1]["warnings"][0]
    assert "begins on" in check(world.node, "openrouter", "--to", "60d")[1]["error"]
    for words, code, message in (
        (["opnai"], 3, "bill opnai does not exist"),
        (["cloud"], 7, "has no cost API"),
        (["--tolerance-usd=-1"], 7, "must not be below zero"),
        (["--from", "900d"], 7, "1 to 366 days"),
    ):
        ended = quorate(world.node, "bill", "check", *words)
        assert ended.returncode == code and message in ended.stderr, ended.stderr


def test_a_day_that_the_vendor_has_not_finished_is_pending(world):
    world.vendors.refreshed_at = f"{FIRST}T20:00:00Z"
    try:
        code, report = check(world.node, "anthropic")
    finally:
        world.vendors.refreshed_at = None
    assert (code, report["pending_from"], report["billed_usd"]) == (0, str(FIRST), "0")
    assert {row["status"] for row in report["rows"]} == {"pending"}
    assert check(world.node, "openai", "--from", "today")[1]["status"] == "pending"


@pytest.mark.parametrize(
    ("responses", "error"),
    [
        ([(401, {"error": f"wrong key {ADMIN_KEY}"})], "status 401: `credential` must be an admin key"),
        ([(503, {})] * 3, "status 503"),
        ([(302, {})], "status 302"),
        ([(200, "<html>Log in</html>")], "it is not JSON"),
        ([(200, {"data": ADMIN_KEY})], "another type"),
        ([(200, {"data": [], "next_page": "again"})] * 2, "the same page twice"),
        ([(200, {"data": [{"start_time": 0, "results": [{"amount": {"value": 1, "currency": "eur"}}]}]})], "in EUR"),
    ],
)
def test_a_failing_fetch_is_reported_without_the_key(world, responses, error):
    world.vendors.failures = list(responses)
    ended = quorate(world.node, "bill", "check", "openai")
    assert (ended.returncode, world.vendors.failures) == (1, []) and error in ended.stdout, ended.stdout
    assert ADMIN_KEY not in ended.stdout + ended.stderr + world.node.log()


def test_a_passing_error_is_retried_and_one_failure_hides_no_other_bill(world):
    world.vendors.failures = [(429, {}), (500, {})]
    assert verdicts(check(world.node, "openai")[1]) == PLANTED
    world.vendors.failures = [(403, {})]
    ended = quorate(world.node, "bill", "check", "-o", "json")
    statuses = sorted(report["status"] for report in json.loads(ended.stdout)["items"])
    assert (ended.returncode, statuses) == (1, ["differs", "differs", "differs", "failed"])


def test_neither_the_list_nor_a_debug_bundle_has_the_key(world, tmp_path):
    listed = shown(world.node, "bill", "list")
    assert [pick(bill, "name", "source") for bill in listed][2:4] == [("cloud", "file"), ("openai", "openai")]
    bundle, file = tmp_path / "bundle.tar.gz", world.node.file
    done(world.node, "debug", "bundle", "--out", bundle, "--config", file.path, "--log", file.folder / "node.log")
    with tarfile.open(bundle) as archive:
        text = b"".join(archive.extractfile(member).read() for member in archive if member.isfile()).decode()
    assert "# bills: 5" in text and ADMIN_KEY not in text + json.dumps(listed)


def as_table(world, delimiter=",", day="%Y-%m-%d", amount=str, header="cost_usd"):
    rows = [("date", "model", header, "input_tokens", "output_tokens")]
    for it in (it for it in world.vendors.usage if it.project == "ours"):
        rows.append((it.day.strftime(day), it.model, amount(it.usd), it.input_tokens, it.output_tokens))
    rows.append((SECOND.strftime(day), "o4-mini", amount(Decimal(0)), 0, 0))
    return "".join(delimiter.join(map(str, row)) + "\r\n" for row in rows)


def with_comma(usd):
    return f"{usd:.6f}".replace(".", ",")


SAVED = {
    "plain": as_table,
    "gzip": lambda world: gzip.compress(as_table(world).encode()),
    "bom": lambda world: as_table(world).encode("utf-8-sig"),
    "utf-16": lambda world: as_table(world, "\t", "%m/%d/%y", lambda usd: f"${usd}", "Cost").encode("utf-16"),
    "german": lambda world: as_table(world, ";", "%d.%m.%Y", lambda it: with_comma(it) + "\xa0$").encode("cp1252"),
    "cents": lambda world: as_table(world, amount=lambda usd: usd * 100, header="Amount (cents)"),
}


def test_a_file_gives_the_same_result_however_it_was_saved(world, tmp_path):
    world.go_to(date(2026, 12, 2))
    try:
        from_api = check(world.node, "openai", "--from", FIRST, "--to", SECOND)[1]
        for name, save in SAVED.items():
            code, report = check(world.node, "--provider", "us,eu", "--file", write_bill(tmp_path / name, save(world)))
            assert (code, verdicts(report), report["billed_usd"]) == (DIFFERS, PLANTED, from_api["billed_usd"]), name
        early = write_bill(tmp_path / "early", as_table(world), exported=THIRD)
        assert check(world.node, "cloud", "--file", early)[1]["status"] == "pending"
    finally:
        world.go_to(THIRD)


def test_focus_files_are_added_up_and_mapped_to_models(world, tmp_path):
    header = "BilledCost,BillingCurrency,ChargePeriodStart,ChargeCategory,ServiceCategory,ChargeDescription\n"
    line = lambda usd, category, what: f"{usd},USD,{FIRST}T13:00:00Z,{category},{what}\n"  # noqa: E731
    parts = [line(it.usd, "Usage", "AI and Machine Learning,Meter 7 tokens") for it in world.right]
    parts[0] += (
        line(30, "Usage", "Compute,gpu")
        + line(10, "Usage", "AI and Machine Learning,Training")
        + line(2, "Tax", "Other,VAT")
    )
    files = [write_bill(tmp_path / f"{at}.csv", header + part) for at, part in enumerate(parts)]
    report = check(world.node, "cloud", "--file", *files)[1]
    assert [row["difference_usd"] for row in report["rows"] if row["items"]] == ["0"]
    assert report["warnings"] == ["42 USD of taxes, credits, other services and ignored lines is left out"]

    own = done(world.node, "spend", "--format", "focus", "--from", FIRST)
    report = check(world.node, "cloud", "--file", write_bill(tmp_path / "own.csv", own))[1]
    assert len(report["rows"]) == 5 and {row["difference_usd"] for row in report["rows"]} == {"0"}


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        ("date;model;cost\n2026-11-16;o3;1,50 €\n".encode("cp1252"), 'line 2: "1,50 €" is not in US dollars'),
        (b"date,model,cost\n2026-11-16,o3,150\n", "give --amounts-in cents or dollars"),
        (b"date,model,cost\n01/11/2026,o3,1.5\n", "give --date-order"),
        (gzip.compress(b"date,model,cost\n2026-11-16,o3,1.5\n", mtime=0)[:-9], "cannot be decompressed"),
        (b"PAR1\x00", "it is Parquet"),
        (b"PK\x03\x04", "it is a workbook"),
    ],
)
def test_a_file_that_cannot_be_read_right_is_refused_with_its_cause(world, tmp_path, content, cause):
    ended = quorate(world.node, "bill", "check", "cloud", "--file", write_bill(tmp_path / "bill.csv", content))
    assert ended.returncode == 2 and cause in ended.stderr and "bill.csv" in ended.stderr, ended.stderr


def test_the_daily_check_alerts_once_on_finished_days_and_when_it_fails(fresh, tmp_path):
    key_file = tmp_path / "admin-key"
    key_file.write_text(ADMIN_KEY)
    settings = "[alerts]\ninterval_ms = 100\nrepeat_ms = 1000\nanomaly_factor = 0\n"
    settings += bill_table("main", "openai", fresh.api_url, daily=True, credential=f"${{file:{key_file}}}")
    with lone_node(tmp_path, settings, fresh.env) as node:
        alerts = lambda kind: [it for it in node.admin.items("/alerts")[::-1] if it["kind"] == kind]  # noqa: E731

        def check_on(day):
            fresh.go_to(day)
            eventually(lambda: f'"last":"{day - timedelta(1)}"' in node.log(), what=f"the check on {day}")
            return [pick(it["details"], "day", "model", "cause") for it in alerts("bill_difference")]

        fresh.serve(node)
        raised = fresh.send("mispriced", prices=RAISED)
        fresh.bypass("shared")
        price, outside = (str(FIRST), "gpt-4o-mini", "price"), (str(FIRST), "claude-haiku-4-5", "bypassed")
        assert check_on(FIRST) == []
        assert check_on(SECOND) == [price]
        assert check_on(THIRD) == [price, outside]
        assert Decimal(alerts("bill_difference")[0]["details"]["billed"]) == raised.usd

        key_file.write_text("sk-revoked")
        fresh.go_to(THIRD + timedelta(1))
        eventually(lambda: "status 401" in alerts("bill_check_failed")[-1]["message"], what="an alert of the failure")
        key_file.write_text(ADMIN_KEY)
        assert check_on(THIRD + timedelta(1)) == [price, outside]
        assert "sk-revoked" not in node.log() + json.dumps(node.admin.items("/alerts"))

        node.admin.call("POST", "/teams", {"name": "search"})
        headers = bearer(node.admin.key(role="viewer", owner={"team": "search"}))
        assert HTTP.get(f"{node.admin_url}/admin/v1/alerts", headers=headers).json()["items"] == []


def test_partial_spend_is_not_compared(trio, tmp_path):
    leader = trio.leader()
    trio.kill(next(file for file in trio.files if file is not leader))
    day = date.today() - timedelta(10)
    file = write_bill(tmp_path / "bill.csv", f"date,model,cost_usd\n{day},o3,5\n", exported=date.today())
    ended = trio.quorate("bill", "check", "--provider", "chat-0", "--file", file, at=leader)
    assert ended.returncode == 10 and "partial" in ended.stdout.splitlines()[2], ended.stdout + ended.stderr
    assert "the spend is partial: node" in ended.stderr


def test_the_egress_proxy_and_the_address_filter_apply(fresh, tmp_path):
    # The vendors' server is also the proxy, which gets the whole URL and so needs no name to resolve.
    settings = f'[egress]\nproxy = "{fresh.vendors.url}"\n' + bill_table("far", "openai", "http://costs.invalid/v1")
    with lone_node(tmp_path / "proxied", settings, fresh.env) as node:
        fresh.serve(node)
        assert check(node, "far")[0] == 0
    assert fresh.vendors.paths and all(it.startswith("http://costs.invalid/v1/") for it in fresh.vendors.paths)

    fresh.vendors.paths.clear()
    settings = bill_table("near", "openai", fresh.api_url)
    with lone_node(tmp_path / "filtered", settings, fresh.env, private_providers=False) as node:
        assert "node.private_providers" in check(node, "near")[1]["error"]
    assert fresh.vendors.paths == []


@pytest.mark.parametrize(
    ("fields", "problem"),
    [
        ({"credential": ADMIN_KEY}, "bills.main.credential: must refer to an admin key"),
        ({"tolerance_percent": -1}, "bills.main.tolerance_percent: must not be below zero"),
        ({"providers": []}, "bills.main.providers: must not be empty"),
        ({"delay_ms": "30d"}, "bills.main.delay_ms: must be at most 14 days"),
    ],
)
def test_wrong_settings_are_refused_without_showing_the_key(world, tmp_path, fields, problem):
    file = NodeFile(tmp_path, found=True)
    file.objects = bill_table("main", "openai", world.api_url, **fields)
    file.write()
    ended = run("config", "validate", file.path)
    assert ended.returncode == 78 and problem in ended.stderr and ADMIN_KEY not in ended.stderr, ended.stderr
