"""A request waits through a short outage, and is then checked afresh (docs/availability.md)."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from uptime_cluster import MONEY, Voters, ask
from websockets.sync.client import connect

from support.mcp import Client, Server
from support.metrics import metric
from support.wait import eventually

CHAT = {"model": "chat", "messages": [{"role": "user", "content": "hello"}], "max_tokens": 1}
NO_WAIT = {"x-quorate-max-wait-ms": "0"}
UNKNOWN_KEY_PLACES = 32


@pytest.fixture
def patient(tmp_path, providers):
    """Three nodes whose requests outlast any delay of a busy machine."""
    voters = Voters(tmp_path)
    voters.provider = providers()
    for node in voters.nodes:
        node.file.objects += '\n[limits]\noutage_wait_ms = "2m"\n'
    with voters.serving(voters.provider):
        yield voters


def send(node, key, path="chat/completions", body=CHAT, headers=()):
    headers = {"authorization": f"Bearer {key['secret']}", **dict(headers)}
    url = f"http://{node.file.client}/v1/{path}"
    return httpx.request("POST" if body else "GET", url, json=body, headers=headers, timeout=120)


def code(response):
    return "ok" if response.is_success else response.json()["error"]["code"]


def until_waiting(node, count):
    eventually(lambda: metric(node, "quorate_outage_waits_total") >= count, 60, f"{count} waiting requests")


@contextlib.contextmanager
def without_lease(voters, node):
    voters.links.cut_off(node)
    try:
        eventually(lambda: not node.status()["lease_left_ms"], 30, "the end of the lease")
        yield
    finally:
        voters.links.heal()


def test_every_kind_of_request_waits_for_a_lease_and_is_then_checked_afresh(patient):
    leader = patient.leader()
    node, admin, (plain, paying, of_users) = patient.without(leader)[0], leader.admin, patient.keys
    with Server() as tools, ThreadPoolExecutor(64) as pool:
        admin.call("POST", "/mcp-servers", {"name": "tools", "url": tools.url})
        revoked, agent = admin.key(), admin.key(mcp=["tools"])
        node.admin.catch_up()
        with without_lease(patient, node):
            assert code(send(node, plain, headers=NO_WAIT)) == "not_fresh"
            served = [
                pool.submit(send, node, plain),
                pool.submit(send, node, paying, body={**CHAT, "stream": True}),
                pool.submit(send, node, paying, headers={"idempotency-key": "once"}),
                pool.submit(send, node, of_users, body={**CHAT, "user": "new"}),
                pool.submit(send, node, admin.key()),
                pool.submit(send, node, plain, "models", None),
            ]
            call = pool.submit(Client(f"http://{node.file.client}/mcp/tools", agent["secret"]).call, "echo")
            refused = pool.submit(send, node, revoked)
            until_waiting(node, 8)
            admin.revoke(revoked)

            # The key that was created meanwhile has one of the places.
            unknown = [pool.submit(send, node, {"secret": "sk-" + "a" * 40}) for _ in range(UNKNOWN_KEY_PLACES)]
            until_waiting(node, 7 + UNKNOWN_KEY_PLACES)
            assert code(eventually(lambda: [it for it in unknown if it.done()], 30, "a refusal")[0].result()) == "not_fresh"
            leave_while_waiting(node, paying, 8 + UNKNOWN_KEY_PLACES)
            assert not patient.provider.entries() and not tools.calls, "G3: a node without a lease sent a request"

        assert [code(it.result()) for it in served] == ["ok"] * 6, "L4: a short outage failed a request"
        assert not call.result().get("isError") and len(tools.calls) == 1
        assert code(refused.result()) == "invalid_api_key", "G3: a key was admitted after its revocation"
        assert [code(it.result()) for it in unknown].count("invalid_api_key") == UNKNOWN_KEY_PLACES - 1
        assert len(patient.provider.entries()) == 5


def leave_while_waiting(node, key, count):
    body = json.dumps({**CHAT, "messages": [{"role": "user", "content": "word " * 100_000}]})
    head = f"POST /v1/chat/completions HTTP/1.1\r\nhost: node\r\nauthorization: Bearer {key['secret']}\r\n"
    host, port = node.file.client.split(":")
    before = metric(node, "quorate_in_flight_bytes")
    with socket.create_connection((host, int(port))) as client:
        client.sendall(f"{head}content-length: {len(body)}\r\n\r\n{body}".encode())
        until_waiting(node, count)
        assert metric(node, "quorate_in_flight_bytes") > before + len(body)
    eventually(lambda: metric(node, "quorate_in_flight_bytes") == before, 30, "the release of its memory")


@pytest.mark.campaign
def test_a_realtime_session_outlasts_a_short_outage(patient):
    node = patient.without(patient.leader())[0]
    headers = {"authorization": f"Bearer {patient.plain_key['secret']}"}
    with connect(f"ws://{node.file.client}/v1/realtime?model=chat", additional_headers=headers) as session:
        with without_lease(patient, node):
            session.send(json.dumps({"type": "response.create"}))
            until_waiting(node, 2)
            assert not patient.provider.entries(), "G3: a node without a lease asked for a response"
        kinds = (json.loads(event)["type"] for event in session)
        assert next(kind for kind in kinds if kind in ("response.done", "error")) == "response.done"


@pytest.mark.campaign
def test_grants_and_new_end_users_wait_for_stalled_disks(patient):
    node = patient.without(patient.leader())[0]
    cold = node.admin.key(budgets=[MONEY, {"unit": "permits", "limit": 2}])
    with ThreadPoolExecutor() as pool:
        for each in patient.nodes:
            each.machine.suffers(sync_delay_ms=60_000)
        sent = [pool.submit(ask, node, key) for key in (cold, cold, cold, patient.keys[2])]
        assert code(send(node, cold, headers=NO_WAIT)) == "quota_unavailable"
        time.sleep(4)
        for each in patient.nodes:
            each.machine.recovers()
        assert [code(it.result()) for it in sent] == ["ok"] * 4, "L4: a stall failed a request"


@pytest.mark.timing
def test_a_long_outage_is_refused_at_once_but_a_long_pause_is_not_one(tmp_path, providers):
    with Voters(tmp_path).serving(providers()) as voters, ThreadPoolExecutor() as pool:
        node = voters.without(voters.leader())[0]
        with without_lease(voters, node):
            first, second = send(node, voters.plain_key), send(node, voters.plain_key)
        assert code(first) == code(second) == "not_fresh"
        assert 8 < first.elapsed.total_seconds() < 11 and second.elapsed.total_seconds() < 1
        voters.wait_until_healthy()
        os.kill(node.process.pid, signal.SIGSTOP)
        time.sleep(1)
        sent = [pool.submit(send, node, key) for key in voters.keys]
        time.sleep(13)
        os.kill(node.process.pid, signal.SIGCONT)
        assert [code(it.result()) for it in sent] == ["ok"] * 3, "L4: a pause failed a request"


@pytest.mark.timing
@pytest.mark.timeout(900)
def test_eight_busy_loops_fail_no_request_in_ten_minutes(tmp_path, providers):
    with Voters(tmp_path).serving(providers()) as voters, contextlib.ExitStack() as stack:
        for _ in range(8):
            # Linux shares the processors between sessions first, and each node has its own.
            command = [sys.executable, "-c", "import signal\nsignal.alarm(700)\nwhile True: pass"]
            loop = stack.enter_context(subprocess.Popen(command, start_new_session=True))
            stack.callback(loop.kill)
        with voters.unharmed(voters.nodes):
            time.sleep(600)


@pytest.mark.campaign
def test_a_quiet_grant_only_key_has_a_reserve_for_an_outage(patient):
    node = patient.without(patient.leader())[0]
    key = node.admin.key(budgets=[MONEY], without_quorum="grant_only")
    budget = node.admin.budget_of(key)
    eventually(lambda: len(node.admin.explain(budget)["holdings"]) == 3, 30, "a reserve on each node")
    with without_lease(patient, node):
        assert {code(send(node, key, headers=NO_WAIT)) for _ in range(20)} == {"ok"}
