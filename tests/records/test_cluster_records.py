"""Records and totals through kills, drains and replacements of nodes (docs/records.md)."""

import contextlib
import os
import re
import shlex
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import pytest
from record_queries import billed, chat, cost, pick, query, record_of, records, request_id, request_ids, serve

from support.command import done, quorate
from support.load import LATE
from support.processes import is_paused
from support.wait import eventually

BUDGET = [{"unit": "usd", "limit": "1000"}]


def send_to_each(admin, urls, key, route):
    """Sends two requests to each node, and waits until a query has shown them."""
    sent = [chat(url, key, route).raise_for_status() for url in urls * 2]
    for response in sent:
        record_of(admin, response)
    return sent


def spent(admin, key, **parameters):
    return cost(query(admin, "/spend", key=key["id"], **parameters)["total"])


def wait_for_copy(admins, pid, key, amount):
    """Waits until other nodes have a node's totals. They use their copies only while that node is silent."""

    def is_copied():
        os.kill(pid, signal.SIGSTOP)
        try:
            eventually(lambda: is_paused(pid), what="a paused node")
            return all(spent(admin, key, timeout_ms=100, consistency="local") == amount for admin in admins)
        finally:
            os.kill(pid, signal.SIGCONT)
            # Lets the node run, so that it can be copied.
            for admin in admins:
                query(admin, "/requests", limit=1, consistency="local")

    eventually(is_copied, 60, "copies of the totals")


def missing(response):
    return response["partial"], [item["node"] for item in response["missing_nodes"]]


@contextlib.contextmanager
def killed(node):
    node.kill()
    try:
        yield
    finally:
        node.start_again()
        node.wait_until_ready()


def test_under_load_with_a_drain_the_report_equals_the_ledger_and_the_bill(cluster):
    drained, admin = cluster.followers()[0], cluster.leader().admin
    route, key = serve(admin, "loaded", cluster.provider.url), admin.key(budgets=BUDGET)
    cluster.provider.behave(latency_ms=20)
    served, stop = {node: [] for node in cluster.nodes}, threading.Event()

    def client(node, stream):
        while not stop.is_set():
            response = chat(node.client_url, key, route, stream=stream, max_tokens=len(served[node]) % 20 + 1)
            if response.is_success:
                served[node].append(request_id(response))
            elif f"{response.status_code} {response.json()['error']['code']}" not in LATE:
                assert (node, response.status_code) == (drained, 503), response.text
                return

    with ThreadPoolExecutor(6) as pool:
        clients = [pool.submit(client, node, stream) for node in cluster.nodes for stream in (False, True)]
        try:
            eventually(lambda: all(len(ids) >= 10 for ids in served.values()), what="load on each node")
            done(cluster, "node", "drain", drained.id, "--yes")
        finally:
            stop.set()
    try:
        for finished in clients:
            finished.result()
        bill, budget = billed(cluster.provider.entries()), admin.budget_of(key)
        eventually(lambda: spent(admin, key) == bill, what="the bill in the totals")
        eventually(lambda: Decimal(admin.explain(budget)["used"]) == bill, what="the bill in the ledger")
        for node in cluster.nodes:
            assert spent(node.admin, key) == spent(node.admin, key, kind="request") == bill
        assert request_ids(records(admin, key=key["id"], status=200)) == sorted(sum(served.values(), []))
    finally:
        done(cluster, "node", "undrain", drained.id, "--yes")
        drained.wait_until_ready()
    assert spent(admin, key) == spent(admin, key, kind="request") == bill


def test_a_killed_node_is_named_as_missing_and_returns_with_its_records(cluster):
    victim, admin = cluster.followers()[0], cluster.leader().admin
    route, key = serve(admin, "killed", cluster.provider.url), admin.key()
    send_to_each(admin, [node.client_url for node in cluster.nodes], key, route)
    before, bill = records(admin, key=key["id"]), billed(cluster.provider.entries())
    lost = next(record for record in before if record["node"] == victim.id)

    with killed(victim):
        page = query(admin, "/requests", key=key["id"])
        assert missing(page) == (True, [victim.id]) and page["missing_nodes"][0]["reason"]
        assert page["items"] == [record for record in before if record["node"] != victim.id]
        assert missing(query(admin, "/spend", group_by="session")) == (True, [victim.id])
        eventually(lambda: missing(query(admin, "/health")) == (True, [victim.id]), what="the health of the others")
        shown = admin.http.get(f"/requests/{lost['request_id']}?timeout_ms=100")
        assert shown.status_code == 503 and f"node {victim.id}" in shown.text
        assert shown.json()["error"]["code"] == "records_incomplete"
        assert admin.http.get("/spend?format=csv&timeout_ms=100").status_code == 503
        assert admin.http.get("/spend?format=csv&timeout_ms=100&partial=true").status_code == 200
        listed = quorate(cluster, "requests", "list", "--where", "timeout_ms=100")
        assert listed.returncode == 0 and f"node {victim.id}" in listed.stderr, listed.stderr

    eventually(lambda: records(admin, key=key["id"]) == before, what="the records from before the kill")
    after = chat(victim.client_url, key, route).raise_for_status()
    assert record_of(admin, after)["id"] not in {record["id"] for record in before}
    assert spent(admin, key) == bill + cost(record_of(admin, after))


@pytest.mark.campaign
def test_a_killed_nodes_totals_count_from_their_copies(cluster):
    victim = cluster.followers()[0]
    admins = [node.admin for node in cluster.nodes if node is not victim]
    route, key = serve(admins[0], "copied", cluster.provider.url), admins[0].key()
    send_to_each(admins[0], [node.client_url for node in cluster.nodes], key, route)
    bill = billed(cluster.provider.entries())
    wait_for_copy(admins, victim.pid, key, bill)

    with killed(victim):
        cluster.leader()
        for admin in admins:
            report = query(admin, "/spend", key=key["id"])
            assert (missing(report), cost(report["total"])) == ((True, [victim.id]), bill)

    eventually(lambda: not query(admins[0], "/spend")["partial"], what="a complete report")
    assert spent(admins[0], key) == bill


@pytest.mark.campaign
def test_records_bodies_and_totals_survive_a_kill_of_all_nodes(own_cluster):
    admin = own_cluster.admin
    route, key = serve(admin, "restarted", own_cluster.provider.url), admin.key(record_bodies=True)
    sent = send_to_each(admin, [node.client_url for node in own_cluster.nodes], key, route)
    for response in sent:
        eventually(lambda response=response: record_of(admin, response, bodies="true")["bodies"], what="the bodies")
    before, bill = records(admin, key=key["id"]), billed(own_cluster.provider.entries())

    for _ in range(2):
        own_cluster.kill_all()
        own_cluster.start_all_again()

        eventually(lambda: records(admin, key=key["id"]) == before, what="the records from before the kill")
        assert spent(admin, key) == bill
        assert [record_of(admin, it, bodies="true")["bodies"]["response"] for it in sent] == [it.text for it in sent]


@pytest.mark.campaign
def test_a_node_that_is_drained_and_removed_leaves_its_records_and_bodies(trio):
    leader = trio.leader()
    leaving, other = (file for file in trio.files if file is not leader)
    admin, node = trio.admin_of(leader), trio.admin_of(leaving).status()["node"]
    route, key = serve(admin, "handed", trio.provider.url), admin.key(record_bodies=True)
    sent = send_to_each(admin, [f"http://{file.client}" for file in trio.files], key, route)
    before = records(admin, key=key["id"])

    trio.done("node", "drain", node, "--yes", at=leader)
    assert records(admin, key=key["id"]) == before
    trio.lose(leaving)
    page = query(admin, "/requests", key=key["id"])
    assert (page["items"], page["partial"]) == (before, True)
    assert "its drain has copied" in str(page["missing_nodes"])
    trio.done("node", "remove", node, "--yes", "-m", "scaled down", at=leader)

    for each in (admin, trio.admin_of(other)):
        eventually(lambda each=each: records(each, key=key["id"]) == before, what="all records")
        assert spent(each, key) == spent(each, key, kind="request") == billed(trio.provider.entries())
        assert [record_of(each, it, bodies="true")["bodies"]["response"] for it in sent] == [it.text for it in sent]


@pytest.mark.campaign
def test_totals_survive_a_wiped_node_and_its_grants_can_be_released_as_told(trio):
    leader = trio.leader()
    wiped = next(file for file in trio.files[1:] if file is not leader)
    admins = [trio.admin_of(file) for file in trio.files if file is not wiped]
    admin, node = admins[0], trio.admin_of(wiped).status()["node"]
    route, key = serve(admin, "wiped", trio.provider.url), admin.key(budgets=BUDGET)
    send_to_each(admin, [f"http://{file.client}" for file in trio.files], key, route)
    before, bill, budget = records(admin, key=key["id"]), billed(trio.provider.entries()), admin.budget_of(key)
    wait_for_copy(admins, trio.running[wiped].pid, key, bill)

    def copied_periods():
        names = "\n".join(path.name for path in (leader.data / "records/spend").iterdir())
        return set(re.findall(rf"(?m)^(\w+)-\d+-{node}-\d+-\d+-\w+\.parquet$", names))

    eventually(lambda: copied_periods() == {"day", "hour", "charges"}, 60, "copies of all three kinds of totals")

    trio.lose(wiped)
    trio.leader()
    trio.done("node", "replace", node, "--yes", "-m", "disk died")
    trio.start(wiped.join_by(admin.join_token()))
    eventually(lambda: node not in [item["id"] for item in admin.items("/nodes")], 60, "the old node's removal")

    for each in (*admins, trio.admin_of(wiped)):
        eventually(lambda each=each: spent(each, key) == bill, 60, "the whole bill in the totals")
        assert missing(query(each, "/spend")) == (False, [])
        assert records(each, key=key["id"]) == [record for record in before if record["node"] != node]

    def holding():
        return [pick(held, "state", "session") for held in admin.explain(budget)["holdings"] if held["node"] == node]

    def advice(*words):
        ended = trio.quorate(*words)
        return re.findall(rf"removed node {node} still holds.*?`quorate (.*?)`", ended.stdout + ended.stderr, re.DOTALL)

    ((state, session),) = holding()
    assert state == "node_removed" and state in trio.done("budget", "explain", budget["id"])
    its_bill = sum(cost(record) for record in before if record["node"] == node)
    for step in (f"cluster expire {session}", f"budget resolve {budget['id']} --session {session}"):
        (command,) = advice("cluster", "status")
        assert command.startswith(step) and advice("doctor") == [command]
        trio.done(*shlex.split(command.replace("AMOUNT", f"${its_bill:f}")))

    assert advice("cluster", "status") == advice("doctor") == holding() == []
    eventually(lambda: Decimal(admin.explain(budget)["used"]) == bill, what="the bill in the ledger")
