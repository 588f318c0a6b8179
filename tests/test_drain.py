"""A node leaves its work while its process goes on: nobody's request fails, nothing of a budget stays behind, and it can be called back."""

import json
import os
import signal
import threading
import time

import httpx
import pytest

from support.admin import Admin
from support.canned import HANG, Canned, event, head
from support.command import done, quorate, shown
from support.node_file import NodeFile
from support.trio import Trio, spend_all
from support.trio import ask as ask_trio
from support.wait import eventually

MESSAGES = [{"role": "user", "content": "hello"}]
CONTENT = {"id": "c", "choices": [{"index": 0, "delta": {"content": "hi"}}]}


def state(cluster, node):
    return cluster.admin.get(f"/nodes/node-{node.id}")["standing"]["state"]


def drain_plan(cluster, node):
    return done(cluster, "node", "drain", f"node-{node.id}", "--dry-run")


def ask(node, key, model="chat"):
    body = {"model": model, "messages": MESSAGES}
    headers = {"authorization": f"Bearer {key['secret']}"}
    return httpx.post(f"{node.client_url}/v1/chat/completions", json=body, headers=headers, timeout=20)


def follow(node, key, model):
    """Reads a stream: its pieces so far, and who reads it."""
    pieces = []

    def read():
        stream = node.sdk(key).chat.completions.create(model=model, messages=MESSAGES, max_tokens=40, stream=True)
        pieces.extend(chunk for chunk in stream if chunk.choices and chunk.choices[0].delta.content)

    reader = threading.Thread(target=read)
    reader.start()
    return pieces, reader


def outstanding(cluster, node, key):
    explained = cluster.admin.explain(cluster.admin.budget_of(key))
    return sum(held["outstanding"] for held in explained["holdings"] if held["node"] == node.id)


@pytest.mark.timeout(120)
def test_a_drain_lets_requests_end_returns_grants_and_can_be_taken_back(cluster):
    cluster.serve("chat")
    cluster.serve("long")
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    node = cluster.leader()
    cluster.provider.behave(chunks=40, completion_tokens=40, chunk_delay_ms=100)
    pieces, reader = follow(node, key, "long")
    eventually(lambda: len(pieces) > 2, what="a stream that is under way")
    drained = quorate(cluster, "node", "drain", f"node-{node.id}", "--yes", "-m", "kernel patch")
    assert drained.returncode == 0, drained.stderr
    for step in ("unready, waiting for load balancers", "1 request left", "DRAINED"):
        assert step in drained.stderr, drained.stderr
    reader.join(10)
    assert len(pieces) == 40, "the stream was read to its end before the node had drained"
    assert outstanding(cluster, node, key) == 0, "M6: a node that has drained holds grants"
    assert cluster.leader() is not node
    assert not node.is_ready() and ask(node, key).json()["error"]["code"] == "not_ready"
    (event, *_) = shown(cluster, "cluster", "events")
    assert event["kind"] == "drained"
    status = quorate(cluster, "cluster", "status")
    assert status.returncode == 12 and "\"kernel patch\": it can be stopped" in status.stderr
    assert f"no more may fail · leaving node-{node.id}" in status.stdout
    second = quorate(cluster, "node", "drain", f"node-{cluster.leader().id}", "--yes")
    assert second.returncode == 7 and f"undrain or restart node-{node.id} first" in second.stderr, second.stderr
    assert "already in that state" in quorate(cluster, "node", "drain", f"node-{node.id}", "--yes").stderr

    done(cluster, "node", "undrain", f"node-{node.id}", "--yes")
    node.wait_until_ready()
    assert ask(node, key).status_code == 200


@pytest.mark.timeout(120)
def test_a_drain_can_be_undone_while_requests_still_run_and_they_run_on(cluster):
    cluster.serve("slow")
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    node = cluster.followers()[0]
    cluster.provider.behave(chunks=40, completion_tokens=40, chunk_delay_ms=400)
    pieces, reader = follow(node, key, "slow")
    eventually(lambda: len(pieces) > 2, what="a stream that is under way")
    done(cluster, "node", "drain", f"node-{node.id}", "--yes", "--detach")
    left = lambda: cluster.admin.get(f"/nodes/node-{node.id}")["standing"].get("requests") == 1  # noqa: E731
    eventually(left, what="a drain that waits for the stream")
    done(cluster, "node", "undrain", f"node-{node.id}", "--yes")
    node.wait_until_ready()
    reader.join(30)
    assert len(pieces) == 40
    assert state(cluster, node) == "serving"


@pytest.mark.timeout(120)
def test_what_still_runs_at_the_deadline_of_a_drain_is_cut_off_told_so_and_charged(cluster):
    provider = Canned()
    try:
        provider.answer("hung-0", head(200, "text/event-stream"), event(CONTENT), HANG)
        provider.answer("mute-0", head(200, length=9), HANG)
        [cluster.admin.serve(name, provider.url) for name in ("hung", "mute")]
        key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
        node = cluster.followers()[0]
        answers = []
        mute = threading.Thread(target=lambda: answers.append(ask(node, key, "mute")))
        wish = {"model": "hung", "messages": MESSAGES, "stream": True}
        headers = {"authorization": f"Bearer {key['secret']}"}
        with httpx.stream("POST", f"{node.client_url}/v1/chat/completions", json=wish, headers=headers, timeout=60) as hung:
            lines = hung.iter_lines()
            assert "hi" in next(lines)
            mute.start()
            eventually(lambda: provider.asked("mute-0"), what="a provider that says nothing more")
            told = lambda: "in flight: 2 requests" in drain_plan(cluster, node)  # noqa: E731
            eventually(told, what="a plan that knows of both")
            drained = quorate(cluster, "node", "drain", f"node-{node.id}", "--yes", "--deadline", "2s")
            assert drained.returncode == 0, drained.stderr
            assert "drained, 2 cut off at the deadline" in drained.stderr, drained.stderr
            *_, last, end = [line.removeprefix("data: ") for line in lines if line]
        assert (json.loads(last)["error"]["code"], end) == ("cut_off", "[DONE]")
        mute.join(10)
        (answer,) = answers
        assert (answer.status_code, answer.json()["error"]["code"]) == (503, "cut_off")
        assert answer.headers["x-should-retry"] == "false", "the provider may bill it"
        explained = cluster.admin.explain(cluster.admin.budget_of(key))
        assert outstanding(cluster, node, key) == 0 and explained["used"] > 0, explained
        done(cluster, "node", "undrain", f"node-{node.id}", "--yes")
        node.wait_until_ready()
    finally:
        provider.stop()


@pytest.mark.timeout(120)
def test_a_drain_that_is_taken_back_and_asked_for_again_while_the_node_is_away_is_done_again(own_cluster):
    node = own_cluster.followers()[0]
    name = f"node-{node.id}"
    done(own_cluster, "node", "drain", name, "--yes")
    leader = own_cluster.leader()
    os.kill(node.pid, signal.SIGSTOP)
    try:
        for verb in ("undrain", "drain"):
            leader.admin.call("POST", f"/nodes/{name}/{verb}", {})
    finally:
        os.kill(node.pid, signal.SIGCONT)
    eventually(lambda: state(own_cluster, node) == "drained", what="a second drain that ends")


def test_a_node_is_ready_only_when_its_start_can_no_longer_end_a_drain(tmp_path):
    file = NodeFile(tmp_path, found=True)
    for starts in (1, 2, 3):
        process = file.start()
        try:
            file.wait_for(process, "/readyz")
            admin = Admin(f"http://{file.admin}", file.data.joinpath("admin-token").read_text().strip())
            assert [node["starts"] for node in admin.items("/nodes")] == [starts]
        finally:
            process.kill()


@pytest.mark.timeout(180)
def test_a_drained_node_does_not_lead_again_and_is_not_handed_the_lead(own_cluster):
    drained = own_cluster.leader()
    name = f"node-{drained.id}"
    done(own_cluster, "node", "drain", name, "--yes")
    leader = own_cluster.leader()
    assert leader is not drained
    refused = quorate(own_cluster, "cluster", "transfer-leader", "--to", name, "--yes")
    assert refused.returncode == 7 and "cannot lead: it is drained" in refused.stderr, refused.stderr
    leader.kill()
    (other,) = [node for node in own_cluster.nodes if node not in (leader, drained)]
    eventually(lambda: own_cluster.leader() is other, 30, "a leader that serves")
    gone = lambda: quorate(own_cluster, "node", "drain", f"node-{leader.id}", "--dry-run").stderr  # noqa: E731
    eventually(lambda: f"quorate node replace node-{leader.id}" in gone(), what="a plan that names the way out")


@pytest.mark.timeout(120)
def test_the_node_at_an_address_drains_itself_and_its_process_ends_at_once_when_told(own_cluster):
    """What a preStop hook does; the next start serves."""
    own_cluster.serve("chat")
    key = own_cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    node = own_cluster.nodes[2]
    assert ask(node, key).status_code == 200
    words = ["node", "drain", "--self", "--deadline", "30s", "--server", node.admin_url]
    refused = quorate(own_cluster, *words)
    assert refused.returncode == 2 and "--yes" in refused.stderr, "nobody can be asked here"
    done(own_cluster, *words, "--yes")
    began = time.monotonic()
    node.terminate()
    assert time.monotonic() - began < 1.4, "it does not wait for load balancers once more"
    node.start_again()
    node.wait_until_ready()
    eventually(lambda: state(own_cluster, node) == "serving", what="a drain that is over")
    assert ask(node, key).status_code == 200


@pytest.mark.timeout(120)
def test_a_second_node_is_not_drained_while_another_is_down(own_cluster):
    own_cluster.nodes[2].kill()
    eventually(lambda: own_cluster.admin.get("/nodes/node-3")["is_reachable"] is False, 20, "a node that is missed")
    planned = quorate(own_cluster, "node", "drain", "node-2", "--dry-run", "-o", "json")
    assert planned.returncode == 7 and json.loads(planned.stdout)["plan"]["is_refused"]
    refused = quorate(own_cluster, "node", "drain", "node-2", "--yes")
    assert refused.returncode == 7 and "start or replace node-3 first" in refused.stderr, refused.stderr
    assert state(own_cluster, own_cluster.nodes[1]) == "serving"
    status = quorate(own_cluster, "cluster", "status", "-o", "json")
    assert status.returncode == 12 and json.loads(status.stdout)["verdict"] == "unsafe"
    assert "quorate node replace node-3" in status.stderr
    own_cluster.nodes[1].kill()
    status = eventually(
        lambda: (s := quorate(own_cluster, "cluster", "status")).returncode == 11 and s, 30, "a cluster without a quorum"
    )
    assert "1/3 voters reachable (need 2) · missing node-2, node-3" in status.stdout


@pytest.mark.timeout(240)
def test_what_a_node_spends_while_it_drains_without_a_quorum_stays_spent(tmp_path, providers):
    """G1, G4: its session cannot be closed, and the next one of the same process knows nothing of what was spent."""
    limit, trio = 400, Trio(tmp_path, providers())
    for file in trio.files:
        file.node |= {"unready_ms": 3_000, "drain_ms": 10_000}
    try:
        trio.begin()
        leader = trio.leader()
        node = next(file for file in trio.files if file is not leader)
        others = [file for file in trio.files if file is not node]
        admin = trio.admin_of(leader)
        key = admin.key(budgets=[{"unit": "requests", "limit": limit}])
        eventually(lambda: ask_trio(node, key) == 200, what="the key on the other node")
        name = f"node-{trio.admin_of(node).status()['node']}"
        # The last of them ends when the others stand still, however long it takes to get there.
        trio.provider.behave(latency_ms=6_000)
        before = trio.provider.stats()["requests"]
        askers = [threading.Thread(target=ask_trio, args=(node, key), daemon=True) for _ in range(40)]
        for asker in askers:
            asker.start()
        eventually(lambda: trio.provider.stats()["requests"] == before + 40, 30, "requests at the provider")
        trio.done("node", "drain", name, "--yes", "--detach", at=leader)
        is_draining = lambda: httpx.get(f"http://{node.admin}/readyz", timeout=5).status_code != 200  # noqa: E731
        eventually(is_draining, 10, "a node that drains")
        assert trio.provider.stats()["concurrent"] > 0
        for file in others:
            os.kill(trio.running[file].pid, signal.SIGSTOP)
        eventually(lambda: "journal settles" in trio.running[node].tail(20_000), 40, "a session that could not be closed")
        for file in others:
            os.kill(trio.running[file].pid, signal.SIGCONT)
        drained = lambda: trio.admin_of(leader).get(f"/nodes/{name}")["standing"]["state"] == "drained"  # noqa: E731
        eventually(drained, 60, "a node that has drained")
        trio.provider.behave(latency_ms=0)
        billed, explained = len(trio.provider.bill()["entries"]), admin.explain(admin.budget_of(key))
        assert billed == 41 and explained["used"] >= billed and explained["in_doubt"] == 0, (billed, explained)
        for file in others:
            spend_all(file, key)
        assert len(trio.provider.bill()["entries"]) <= limit
    finally:
        trio.end()
