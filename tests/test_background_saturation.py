"""Measures what each class of keys gets while the other saturates a provider. Run it with `-rP` to see the figures."""

import contextlib
import http.client
import itertools
import json
import threading
import time
from collections import namedtuple
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cluster import Cluster
from support.command import done
from support.metrics import metric
from support.provider import OwnProvider
from support.wait import eventually

pytestmark = pytest.mark.timing

NUMBERS = itertools.count()
LATENCY = 0.25
# What the scheduler can add to a wait of a few milliseconds. A wait behind another request is far longer.
JITTER_MS = 10
Call = namedtuple("Call", "status took ended")


@pytest.fixture(scope="module", params=[1, 3], ids=["one-node", "three-nodes"])
def world(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("saturation")
    cluster, provider = Cluster(folder, nodes=request.param), OwnProvider(folder, "slow")
    yield cluster, provider
    cluster.stop()
    provider.process.stop()


def limited_route(world, limit, latency=LATENCY):
    (cluster, provider), name = world, f"saturated-{next(NUMBERS)}"
    provider.behave(latency_ms=int(latency * 1000))
    cluster.admin.provider(name, provider.url)
    cluster.admin.model(name, name)
    cluster.admin.route(name, name)
    cluster.admin.made_known(done(cluster, "budget", "create", f"provider:{name}", limit))
    return name


@contextlib.contextmanager
def clients(nodes, key, route, count, pause=0):
    """Runs clients that send one request after another, and yields the growing list of their calls."""
    calls, stop = [], threading.Event()
    body = json.dumps({"model": route, "max_tokens": 16, "messages": [{"role": "user", "content": "hello"}]}).encode()

    def run(number, node):
        with contextlib.closing(http.client.HTTPConnection(node.client_url.removeprefix("http://"), timeout=150)) as connection:
            while not stop.is_set():
                started = time.monotonic()
                connection.request("POST", "/v1/chat/completions", body, {"authorization": f"Bearer {key['secret']}"})
                response = connection.getresponse()
                response.read()
                calls.append(Call(response.status, time.monotonic() - started, time.monotonic()))
                # Clients that time out together and pause equally long would leave the queue empty meanwhile.
                stop.wait(pause if response.status == 200 else number / count)

    with ThreadPoolExecutor(count) as pool:
        running = [pool.submit(run, number, nodes[number % len(nodes)]) for number in range(count)]
        try:
            yield calls
        finally:
            stop.set()
    for client in running:
        client.result()


def p99(calls):
    return sorted(call.took for call in calls)[len(calls) * 99 // 100 - 1]


def served(calls, since, until, latency=LATENCY):
    """Counts each call by the part of its time at the provider that is in the period, because calls end in waves."""
    overlaps = (min(call.ended, until) - max(call.ended - latency, since) for call in calls if call.status == 200)
    return sum(max(overlap, 0) for overlap in overlaps) / latency


@pytest.mark.parametrize("limit", ["16 permits", "64 permits", "1200 rpm", "24k tpm"])
def test_background_keys_at_most_double_the_p99_of_an_interactive_key(world, limit):
    """Both routes have the same limit and are measured at the same time, so that the machine's noise affects both."""
    cluster = world[0]
    own, others = cluster.nodes[-1:], cluster.nodes[:2]
    quiet, busy = limited_route(world, limit), limited_route(world, limit)
    interactive, background = cluster.admin.key(), cluster.admin.key(**{"class": "background"})
    with clients(others, background, busy, 100) as flood:
        eventually(lambda: sum(metric(node, "quorate_background_waiting") for node in others) >= 60, 60, "saturation")
        since = time.monotonic()
        with clients(own, interactive, quiet, 3, 0.05) as alone, clients(own, interactive, busy, 3, 0.05) as beside:
            eventually(lambda: len(beside) >= 200, 120, "enough interactive requests")
        until = time.monotonic()
    rate = served(flood, since, until) / (until - since)
    waits = [1000 * (p99(calls) - LATENCY) for calls in (alone, beside)]
    print(f"p99 wait alone {waits[0]:.1f} ms, saturated {waits[1]:.1f} ms; background {rate:.1f}/s, p99 {p99(flood):.1f} s")
    assert {call.status for call in alone + beside + flood} == {200}
    assert p99(flood) > 3 * LATENCY, "the provider was not saturated"
    assert waits[1] <= 2 * waits[0] + JITTER_MS
    assert p99(beside) <= 2 * p99(alone)


@pytest.mark.parametrize(("limit", "latency"), [("40 permits", 5), ("1200 rpm", LATENCY), ("30k tpm", LATENCY)])
def test_background_keys_get_their_share_while_interactive_keys_overload_the_provider(world, limit, latency):
    """The share is 20 %. It builds up as the first calls end, and show what they really need."""
    cluster, route = world[0], limited_route(world, limit, latency)
    interactive, background = cluster.admin.key(), cluster.admin.key(**{"class": "background"})
    with contextlib.ExitStack() as outer, clients(cluster.nodes[-1:], interactive, route, 250) as flood:
        eventually(lambda: any(call.status == 503 for call in flood), 60, "overload")
        patient = outer.enter_context(clients(cluster.nodes[:2], background, route, 30))
        time.sleep(30)
        since = time.monotonic()
        time.sleep(max(15, 6 * latency))
        until = time.monotonic()
    counts = [served(calls, since, until, latency) for calls in (patient, flood)]
    print(f"background {counts[0]:.0f}, interactive {counts[1]:.0f}: a share of {counts[0] / sum(counts):.3f}")
    assert {call.status for call in patient} == {200}
    assert 0.15 <= counts[0] / sum(counts) <= 0.3
