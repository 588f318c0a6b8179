"""A node leaves while a real HAProxy sends it requests: no client sees an error, and every open stream ends as it should."""

import asyncio
import contextlib
import json
import threading
from collections import Counter
from dataclasses import dataclass

import httpx
import pytest

from support.command import done
from support.haproxy import DEFAULT_CHECK, SHIPPED_CHECK, TO_NODE, HaProxy
from support.local import LocalCluster
from support.wait import eventually

# All of them on the node that leaves.
STREAMS = 100
CHUNK_DELAY_MS = 200
CHAT = "/v1/chat/completions"
MESSAGES = [{"role": "user", "content": "hello"}]


@dataclass
class Way:
    """How a node leaves, how HAProxy asks for its health, and how many chunks a stream has so that it lasts longer than both."""

    name: str
    check: str
    chunks: int


# SIGTERM leaves 1.5 seconds to see that the node is unready, `node drain` ten.
TOLD_TO_STOP = Way("told to stop", SHIPPED_CHECK, chunks=40)
DRAINED = Way("drained", DEFAULT_CHECK, chunks=90)


@dataclass
class Balanced:
    """A cluster behind its balancer."""

    cluster: LocalCluster
    balancer: HaProxy
    way: Way


@pytest.fixture
def balanced(providers, tmp_path, request):
    """Three nodes behind HAProxy, a model that answers at once, and one whose streams take seconds."""
    way = request.param
    cluster = LocalCluster(tmp_path)
    try:
        slow = providers()
        slow.behave(chunks=way.chunks, completion_tokens=way.chunks, chunk_delay_ms=CHUNK_DELAY_MS)
        cluster.provider.behave(instant=True)
        cluster.serve("quick")
        cluster.admin.serve("slow", slow.url)
        balancer = HaProxy(tmp_path, cluster.nodes, way.check)
        yield Balanced(cluster, balancer, way)
        balancer.process.kill()
    finally:
        cluster.stop()


async def stream(client, key, chunks):
    """One stream, read to its end: `ok`, or how it was not."""
    wish = {"model": "slow", "messages": MESSAGES, "stream": True, "max_tokens": chunks}
    lines = []
    try:
        async with client.stream("POST", CHAT, json=wish, headers=key) as answer:
            if answer.status_code != 200:
                return f"{answer.status_code} {await answer.aread()}"
            async for line in answer.aiter_lines():
                lines.append(line)
    except httpx.HTTPError as error:
        return f"{error!r} after {len(lines)} lines"
    events = [json.loads(line.removeprefix("data: ")) for line in lines if line.startswith("data: {")]
    content = sum(bool(choice["delta"].get("content")) for event in events for choice in event["choices"])
    return "ok" if content == chunks and "data: [DONE]" in lines else f"cut after {content} of {chunks} chunks"


async def ask_until(stopped, client, key, ends):
    """Short requests one after the other, each on a connection that the client keeps, or on a new one."""
    while not stopped.is_set():
        try:
            answer = await client.post(CHAT, json={"model": "quick", "messages": MESSAGES}, headers=key)
            ends[answer.status_code if answer.status_code == 200 else f"{answer.status_code} {answer.text}"] += 1
        except httpx.HTTPError as error:
            ends[repr(error)] += 1


async def traffic(balanced, name, leave):
    """The streams on one node, short requests on all, and in the midst of them `leave` on a thread. How each ended."""
    url, key = balanced.balancer.url, balanced.cluster.admin.key()
    headers = {"authorization": f"Bearer {key['secret']}"}
    kept = httpx.AsyncClient(base_url=url, timeout=60, limits=httpx.Limits(max_connections=None, max_keepalive_connections=None))
    fresh = httpx.AsyncClient(base_url=url, timeout=60, limits=httpx.Limits(max_keepalive_connections=0))
    stopped, short = asyncio.Event(), Counter()
    async with kept, fresh:
        asking = [asyncio.create_task(ask_until(stopped, client, headers, short)) for client in (kept, kept, fresh, fresh)]
        to_node = {**headers, TO_NODE: name}
        streams = [asyncio.create_task(stream(kept, to_node, balanced.way.chunks)) for _ in range(STREAMS)]
        try:
            await asyncio.to_thread(leave, lambda: sum(task.done() for task in streams))
            ends = Counter(await asyncio.gather(*streams))
        finally:
            stopped.set()
            await asyncio.gather(*asking)
    return ends, short


def has_the_streams(balancer, name):
    """Whether the balancer has all streams open on this node."""
    return int(balancer.servers()[name]["scur"]) >= STREAMS


def seen_down(balancer, name, left):
    """How many requests the node still has when HAProxy first calls it down; nothing if it has left before."""
    while not left.wait(0.02):
        with contextlib.suppress(httpx.HTTPError):
            row = balancer.servers()[name]
            if row["status"].startswith("DOWN"):
                return int(row["scur"])
    return None


@pytest.mark.timeout(240)
@pytest.mark.parametrize("which", ["leader", "follower"])
@pytest.mark.parametrize("balanced", [TOLD_TO_STOP, DRAINED], ids=lambda way: way.name, indirect=True)
def test_a_node_that_leaves_breaks_no_request_behind_haproxy(balanced, which):
    cluster, balancer = balanced.cluster, balanced.balancer
    node = cluster.leader() if which == "leader" else cluster.followers()[0]
    name = f"node-{cluster.nodes.index(node) + 1}"
    open_when_down = []

    def leave(ended):
        eventually(lambda: has_the_streams(balancer, name), 30, f"open streams on {name}")
        assert ended() == 0, "the streams are too short for this test"
        left = threading.Event()
        watch = threading.Thread(target=lambda: open_when_down.append(seen_down(balancer, name, left)))
        watch.start()
        try:
            if balanced.way is DRAINED:
                done(cluster, "node", "drain", name, "--yes", "-m", "kernel patch")
            node.terminate()
        finally:
            left.set()
        watch.join()

    ends, short = asyncio.run(traffic(balanced, name, leave))
    assert ends == {"ok": STREAMS}, ends
    assert set(short) == {200} and short[200] > STREAMS, short
    # It was out of the balancer's rotation while its own streams went on.
    (streams,) = open_when_down
    assert streams, f"streams of {name} when HAProxy saw that it leaves: {streams}"


def asked(balancer, key):
    """One request that is tried nowhere else."""
    wish = {"model": "chat", "messages": MESSAGES, "max_tokens": 1}
    headers = {"authorization": f"Bearer {key['secret']}"}
    return httpx.post(balancer.url + CHAT, json=wish, headers=headers, timeout=20)


@pytest.mark.timeout(240)
@pytest.mark.runbook("lost-quorum")
def test_a_node_that_is_cut_off_gets_no_requests_and_without_a_quorum_nodes_say_so_themselves(partitioned, network, tmp_path):
    budgets = [{"unit": "requests", "limit": 10_000}]
    closed = partitioned.admins[0].key(budgets=budgets)
    # Such a key keeps no node in the rotation for everybody else.
    grant_only = partitioned.admins[0].key(budgets=budgets, without_quorum="grant_only")
    balancer = HaProxy(tmp_path, partitioned.nodes)
    is_up = lambda *names: {name for name, row in balancer.servers().items() if row["status"].startswith("UP")} == set(names)  # noqa: E731
    try:
        # All nodes hold grants of it.
        served = lambda: all(asked(balancer, grant_only).is_success for _ in partitioned.nodes * 2)  # noqa: E731
        eventually(served, what="requests on all nodes")

        network.cut_off(2)
        eventually(lambda: is_up("node-1", "node-2"), 30, "a balancer that has seen that node 3 is cut off")
        assert Counter(asked(balancer, closed).status_code for _ in range(100)) == {200: 100}

        network.cut_off(0)
        network.cut_off(1)
        eventually(lambda: is_up(), 30, "a balancer without a node that is ready")
        refused = asked(balancer, closed)
        assert (refused.status_code, refused.json()["error"]["code"]) == (503, "not_fresh"), refused.text
        assert (refused.headers["retry-after"], refused.headers["x-should-retry"]) == ("1", "true")
        assert asked(balancer, grant_only).status_code == 200

        network.heal()
        eventually(lambda: is_up("node-1", "node-2", "node-3"), 30, "three nodes that are ready again")
        assert asked(balancer, closed).status_code == 200
    finally:
        balancer.process.kill()
