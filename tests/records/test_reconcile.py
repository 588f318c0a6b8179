"""A budget's records and adjustments equal the ledger and the bill, also after a crash (docs/records.md)."""

import json
import os
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path

import httpx
import pytest
from lone_node import lone_node
from record_queries import CHAT, HTTP, MESSAGES, PRICE, bearer, billed, chat, cost, pick, record_of
from record_queries import records, request_id, request_ids, serve
from websockets.sync.client import connect

from support.command import done, quorate, shown
from support.node_file import NodeFile
from support.processes import kill_and_wait
from support.scripted import ScriptedProvider
from support.wait import eventually

LINES = ("recorded", "assumed", "held", "crash_charged", "in_doubt", "overspend", "unrecorded", "unreported", "ledger")
LIMITS = {"usd": "1000", "tokens": 10**9, "requests": 10**6}
USD = [{"unit": "usd", "limit": LIMITS["usd"]}]
NO_TALLY = "left no tally"


def create_budgets(admin, subjects, units=("usd",)):
    """Creates them concurrently, because each creation waits for all nodes."""
    bodies = [{"subject": subject, "unit": unit, "limit": LIMITS[unit]} for subject in subjects for unit in units]
    with ThreadPoolExecutor(len(bodies)) as pool:
        return list(pool.map(lambda body: admin.call("POST", "/budgets", body), bodies))


def lines_of(admin, budget):
    report = admin.get(f"/budgets/{budget['id']}/reconcile")
    assert not report["partial"], report
    return {line: Decimal(report[line]) for line in LINES}


def wait_for_lines(admin, budget, **amounts):
    """Waits until the given lines add up to the ledger, and all others are zero."""
    expected = {**dict.fromkeys(LINES, 0), **amounts, "ledger": sum(amounts.values())}

    def is_exact():
        assert lines_of(admin, budget) == expected, f"{budget['subject']} in {budget['unit']}"
        return True

    eventually(is_exact, what=f"the lines {amounts}")
    assert Decimal(admin.explain(budget)["used"]) == expected["ledger"]


def in_units(bill):
    tokens = sum(entry["prompt_tokens"] + entry["completion_tokens"] for entry in bill)
    return {"usd": billed(bill), "tokens": tokens, "requests": len(bill)}


def test_budgets_of_every_subject_and_unit_equal_their_part_of_the_bill(cluster):
    admin, urls = cluster.admin, [node.client_url for node in cluster.nodes]
    admin.call("POST", "/organisations", {"name": "acme"})
    admin.call("POST", "/teams", {"name": "search", "organisation": "acme"})
    first, second = (admin.key(owner={"team": "search"}, request_tags=["blue"]) for _ in range(2))
    for route in ("one", "two"):
        serve(admin, route, cluster.provider.url)
    # Each subject pays for a different set of the requests, which are told apart by their output tokens.
    payers = {
        f"key:{first['id']}": {1, 2, 3, 4},
        "team:search": {1, 2, 3, 4, 5, 6},
        "tag:blue": {2, 3, 6},
        "end-user:acme/ann": {1, 2, 5},
        "provider:two-0": {3, 4, 5},
    }
    budgets = create_budgets(admin, payers, LIMITS)

    sent = {}
    for number in range(1, 7):
        key = first if number in payers[f"key:{first['id']}"] else second
        headers = {"x-quorate-tags": "blue"} if number in payers["tag:blue"] else {}
        route = "two" if number in payers["provider:two-0"] else "one"
        user = "ann" if number in payers["end-user:acme/ann"] else "bob"
        response = chat(urls[number % 3], key, route, headers, max_tokens=number, user=user, stream=number % 2 == 0)
        sent[number] = request_id(response.raise_for_status())

    for index, budget in enumerate(budgets):
        numbers, admin = payers[budget["subject"]], cluster.nodes[index % 3].admin
        bill = [entry for entry in cluster.provider.entries() if entry["completion_tokens"] in numbers]
        assert len(bill) == len(numbers)
        wait_for_lines(admin, budget, recorded=in_units(bill)[budget["unit"]])
        assert request_ids(records(admin, budget=budget["id"], status=200)) == sorted(map(sent.get, numbers))


def test_a_budget_counts_only_the_requests_after_its_creation_and_the_cli_shows_its_lines(cluster):
    admin, url = cluster.admin, cluster.nodes[1].client_url
    route, key = serve(admin, "late", cluster.provider.url), admin.key()
    earlier = chat(url, key, route).raise_for_status()
    record_of(admin, earlier)
    (budget,) = create_budgets(admin, [f"key:{key['id']}"])

    later = chat(url, key, route, max_tokens=7).raise_for_status()

    bill = billed(cluster.provider.entries()[1:])
    wait_for_lines(admin, budget, recorded=bill)
    _heading, _columns, *rows = done(cluster, "budget", "reconcile", budget["subject"]).strip().splitlines()
    table = {words[0]: Decimal(words[1]) for row in rows if (words := row.lstrip("+-= ").split())}
    assert table == lines_of(admin, budget)
    listed = shown(cluster, "requests", "list", "--budget", budget["id"], "--status", 200)
    assert request_ids(listed) == [request_id(later)]


def test_an_attempt_that_timed_out_before_a_failover_is_assumed(cluster):
    admin, key = cluster.admin, cluster.admin.key()
    timing_out = ScriptedProvider(lambda _: (504, {"error": {"message": "timed out"}}))
    try:
        route = serve(admin, "failover", timing_out.url, cluster.provider.url)
        dollars, tokens, requests = create_budgets(admin, [f"key:{key['id']}"], LIMITS)
        failed, served = create_budgets(admin, ["provider:failover-0", "provider:failover-1"])
        response = chat(cluster.nodes[1].client_url, key, route, max_tokens=50).raise_for_status()
    finally:
        timing_out.stop()

    attempt, _ = record_of(admin, response)["attempts"]
    bill = in_units(cluster.provider.entries())
    assert attempt["status"] == 504 and attempt["total_tokens"] > 50
    assert cost(attempt) == billed([{"prompt_tokens": attempt["total_tokens"] - 50, "completion_tokens": 50}])
    wait_for_lines(admin, dollars, recorded=bill["usd"], assumed=cost(attempt))
    wait_for_lines(admin, tokens, recorded=bill["tokens"], assumed=attempt["total_tokens"])
    wait_for_lines(admin, failed, assumed=cost(attempt))
    wait_for_lines(admin, served, recorded=bill["usd"])
    wait_for_lines(admin, requests, recorded=1, assumed=1)


def test_a_realtime_sessions_turns_are_unrecorded_until_it_closes(cluster):
    admin = cluster.admin
    admin.provider("voice", cluster.provider.url)
    admin.model("voice", "voice", price={**PRICE, "audio_input": "32", "audio_output": "64"})
    admin.route("voice", "voice")
    key = admin.key(budgets=USD)
    budget, url = admin.budget_of(key), cluster.nodes[1].client_url.replace("http", "ws") + "/v1/realtime?model=voice"
    item = {"type": "message", "role": "user", "content": [{"type": "input_text", "text": "hello there"}]}

    with connect(url, additional_headers=bearer(key), open_timeout=20) as socket:

        def ask():
            socket.send(json.dumps({"type": "response.create", "response": {"output_modalities": ["text"]}}))
            while (event := json.loads(socket.recv(timeout=20)))["type"] not in ("response.done", "error"):
                pass
            return event["type"] == "response.done"

        for _ in range(2):
            socket.send(json.dumps({"type": "conversation.item.create", "item": item}))
            eventually(ask, what="a response")
        wait_for_lines(admin, budget, unrecorded=billed(cluster.provider.entries()))

    wait_for_lines(admin, budget, recorded=billed(cluster.provider.entries()))
    assert [record["operation"] for record in records(admin, budget=budget["id"])] == ["realtime"]


def test_rate_limits_concurrency_limits_and_unknown_budgets_are_refused(cluster):
    for limit in ("60 rpm", "10 permits"):
        budget = shown(cluster, "budget", "create", "tag:limited", limit)
        response = cluster.admin.http.get(f"/budgets/{budget['id']}/reconcile")
        assert response.status_code == 400 and "rate or concurrency limit" in response.text
    assert quorate(cluster, "budget", "reconcile", 999_999).returncode == 3


@pytest.fixture(scope="module")
def runtime_dir():
    with tempfile.TemporaryDirectory(dir="/dev/shm") as path:
        yield Path(path)


@pytest.fixture(scope="module")
def node(cluster, tmp_path_factory, runtime_dir):
    """A node that tests kill. It finds its tally's directory as it does under systemd."""
    with lone_node(tmp_path_factory.mktemp("crashing"), env={**os.environ, "RUNTIME_DIRECTORY": runtime_dir}) as node:
        serve(node.admin, "chat", cluster.provider.url)
        yield node


def send_recorded(node, key, **fields):
    return record_of(node.admin, chat(node.url, key, "chat", **fields).raise_for_status())


def test_a_kill_costs_only_the_bounds_of_the_requests_in_flight(cluster, node):
    provider, n_warnings = cluster.provider, node.log().count(NO_TALLY)
    small, large, busy = (node.admin.key(budgets=USD) for _ in range(3))
    provider.behave(usage="missing")
    # A response without usage is charged its bound.
    bound = cost(send_recorded(node, busy, max_tokens=100))
    provider.reset()
    send_recorded(node, small, max_tokens=5)
    send_recorded(node, large, max_tokens=4_096, messages=[{"role": "user", "content": "word " * 20_000}])
    bills = [billed([entry]) for entry in provider.entries()]
    provider.behave(hang=True)

    with ThreadPoolExecutor(3) as pool:
        held = [pool.submit(chat, node.url, busy, "chat", max_tokens=100) for _ in range(3)]
        try:
            eventually(lambda: provider.stats()["concurrent"] == 3, what="three requests in flight")
        finally:
            node.restart()
    assert all(isinstance(request.exception(), httpx.TransportError) for request in held)

    wait_for_lines(node.admin, node.admin.budget_of(busy), assumed=bound, crash_charged=3 * bound)
    for key, bill in zip((small, large), bills, strict=True):
        wait_for_lines(node.admin, node.admin.budget_of(key), recorded=bill)
    assert node.log().count(NO_TALLY) == n_warnings


def test_a_kill_of_an_idle_node_costs_nothing_even_before_it_has_reported(cluster, node):
    key = node.admin.key(budgets=USD)
    for _ in range(3):
        send_recorded(node, key, max_tokens=4_096)

    node.restart()

    wait_for_lines(node.admin, node.admin.budget_of(key), recorded=billed(cluster.provider.entries()))


@pytest.mark.campaign
def test_without_its_tally_a_node_is_charged_more_but_within_its_grant_and_warns(cluster, node, runtime_dir):
    key, n_warnings = node.admin.key(budgets=USD), node.log().count(NO_TALLY)
    budget = node.admin.budget_of(key)
    send_recorded(node, key, max_tokens=4_096)
    bill = billed(cluster.provider.entries())
    wait_for_lines(node.admin, budget, recorded=bill)
    held = Decimal(node.admin.explain(budget)["granted"])

    node.process.kill()
    min(runtime_dir.iterdir()).unlink()  # One missing lane is enough.
    node.start()

    charged = eventually(lambda: lines_of(node.admin, budget)["crash_charged"], what="a crash charge")
    assert charged <= held and node.log().count(NO_TALLY) == n_warnings + 1
    wait_for_lines(node.admin, budget, recorded=bill, crash_charged=charged)


@pytest.mark.parametrize(("path", "problem"), [("/proc", "not on a tmpfs"), ("/dev/shm/absent/dir", "No such file")])
def test_an_unusable_runtime_dir_is_refused(tmp_path, path, problem):
    file = NodeFile(tmp_path, found=True)
    file.node = {"runtime_dir": path}

    ended = file.refused()

    assert ended.returncode != 0 and "node.runtime_dir" in ended.stderr and problem in ended.stderr, ended.stderr


@pytest.mark.campaign
@pytest.mark.parametrize("with_kills", [False, True], ids=["no-kills", "kills"])
def test_under_load_and_faults_every_charge_is_explained(partitioned, network, with_kills):
    admins, urls, provider = partitioned.admins, partitioned.urls, partitioned.provider
    admin = admins[0]
    route, key, probe = serve(admin, "loaded", provider.url), admin.key(budgets=USD), admin.key(budgets=USD)
    # All requests are alike, so they have one price, and one bound each with and without streaming.
    provider.behave(usage="missing")
    probes = [chat(urls[0], probe, route, max_tokens=100, stream=stream).raise_for_status() for stream in (False, True)]
    buffered, streamed = (cost(record_of(admin, response)) for response in probes)
    # Each of the three killed nodes has one client of each kind.
    n_requests_by_charge = {m * buffered + n * streamed: m + n for m in range(4) for n in range(4)}
    provider.reset()
    provider.behave(latency_ms=20)
    served, stop = [[] for _ in urls], threading.Event()

    def client(number, stream):
        body = {"model": route, "messages": MESSAGES, "max_tokens": 100, "stream": stream}
        while not stop.wait(0.01):
            try:
                response = HTTP.post(urls[number] + CHAT, json=body, headers=bearer(key))
            except httpx.TransportError:
                assert with_kills
                continue
            assert response.status_code in (200, 503), response.text
            served[number] += [request_id(response)] * response.is_success

    def wait_for_load():
        counts = [len(ids) + 20 for ids in served]
        eventually(lambda: all(len(ids) > n for ids, n in zip(served, counts, strict=True)), 60, "load on each node")

    def succeed(*words):
        eventually(lambda: partitioned.quorate(*words).returncode == 0, 60, f"the success of {words}")

    with ThreadPoolExecutor(6) as pool:
        clients = [pool.submit(client, number, stream) for number in range(3) for stream in (False, True)]
        try:
            wait_for_load()
            for number in range(3) if with_kills else ():
                kill_and_wait(partitioned.pids[number])
                partitioned.start(number)
                wait_for_load()
            network.cut_off(2)
            eventually(lambda: not admins[2].is_ready(), 60, "a node that knows it is cut off")
            network.heal()
            wait_for_load()
            drained = admins[1].status()["node"]
            succeed("node", "drain", drained, "--yes")
            succeed("node", "undrain", drained, "--yes")
            wait_for_load()
        finally:
            stop.set()
            network.heal()
    for finished in clients:
        finished.result()
    provider.wait_until_idle()
    budget, entries = admin.budget_of(key), provider.entries()
    bill, price = billed(entries), max(billed([entry]) for entry in entries)

    def is_explained():
        lines, kept = lines_of(admin, budget), records(admin, budget=budget["id"], status=200)
        lost = set(sum(served, [])) - set(request_ids(kept))
        assert lines["recorded"] == sum(map(cost, kept)) == len(kept) * price, lines
        assert pick(lines, "assumed", "in_doubt", "overspend", "unreported") == (0, 0, 0, 0), lines
        assert lines["recorded"] + lines["crash_charged"] + lines["unrecorded"] == lines["ledger"] >= bill, lines
        assert lines["ledger"] == Decimal(admin.explain(budget)["used"])
        assert lines["crash_charged"] in n_requests_by_charge and lines["unrecorded"] % price == 0, lines
        n_in_flight, n_unrecorded = n_requests_by_charge[lines["crash_charged"]], lines["unrecorded"] / price
        assert len(lost) - n_in_flight <= n_unrecorded <= len(entries) - len(kept) <= n_unrecorded + n_in_flight, lines
        assert with_kills or (lines["recorded"], lines["ledger"], lost) == (bill, bill, set()), lines
        return True

    eventually(is_explained, what="an explanation of the ledger")
