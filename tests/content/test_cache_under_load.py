"""A thousand identical requests at once over three nodes, also while the entry's owner dies or stalls."""

import asyncio
import json
import os
import signal
import time
from collections import Counter

import pytest
from content_clients import cache_status, chat, route_to

from support.metrics import metric
from support.wait import eventually

BUDGET = [{"unit": "tokens", "limit": 100_000_000}]


async def send(node, key, route):
    """Returns the status and `x-quorate-cache`, or `None` if the node died. An HTTP library is too slow for this."""
    body = json.dumps({"model": route, "messages": [{"role": "user", "content": "Hello"}]})
    head = f"authorization: Bearer {key['secret']}\r\ncontent-type: application/json\r\ncontent-length: {len(body)}"
    try:
        reader, writer = await asyncio.open_connection(*node.client_url.removeprefix("http://").split(":"))
        writer.write(
            f"POST /v1/chat/completions HTTP/1.1\r\nhost: a\r\nconnection: close\r\n{head}\r\n\r\n{body}".encode()
        )
        response = (await reader.read()).decode()
        writer.close()
    except OSError:
        return None
    status = response.partition("x-quorate-cache: ")[2].partition("\r")[0]
    return f"{response[9:12]} {status}" if response else None


async def burst(nodes, key, route, meanwhile=lambda: None):
    async def client(number):
        # Like a load balancer, it tries another node if its own has died.
        for node in nodes[number % 3 :] + nodes:
            if outcome := await send(node, key, route):
                return outcome
        return None

    outcomes, _ = await asyncio.gather(asyncio.gather(*map(client, range(1_000))), asyncio.to_thread(meanwhile))
    return Counter(outcomes)


def owner_of_entry(cluster, key, route):
    """Finds the node that owns the request's entry, and purges the entry."""
    assert cache_status(chat(cluster.nodes[0], key, route)) == "miss"
    (owner,) = eventually(lambda: [node for node in cluster.nodes if metric(node, "quorate_cache_entries")])
    cluster.admin.call("POST", "/cache/purge", {"route": route})
    return owner


@pytest.mark.timing
def test_a_thousand_identical_requests_make_one_call(own_cluster):
    cluster, key = own_cluster, own_cluster.admin.key(budgets=BUDGET)
    route = route_to(cluster.admin, cluster.provider.url, cache={"ttl_ms": 600_000})
    cluster.provider.behave(latency_ms=3_000)
    assert asyncio.run(burst(cluster.nodes, key, route)) == {"200 miss": 1, "200 hit": 999}
    assert len(cluster.provider.entries(route)) == 1


@pytest.mark.timing
def test_every_client_is_answered_and_the_ledger_equals_the_bill_when_the_owner_is_killed(own_cluster):
    cluster, key = own_cluster, own_cluster.admin.key(budgets=BUDGET)
    route = route_to(cluster.admin, cluster.provider.url, cache={"ttl_ms": 600_000})
    owner = owner_of_entry(cluster, key, route)
    others = [node for node in cluster.nodes if node is not owner]
    cluster.provider.behave(latency_ms=3_000)

    def kill_half_way():
        time.sleep(1.5)
        owner.kill()

    async def scenario():
        # The call to the provider is not the owner's own, whose cost nobody could know after a crash.
        first = asyncio.create_task(send(others[0], key, route))
        await asyncio.to_thread(eventually, lambda: cluster.provider.stats()["concurrent"])
        return await burst(cluster.nodes, key, route, kill_half_way) + Counter([await first])

    outcomes = asyncio.run(scenario())
    assert set(outcomes) == {"200 miss", "200 hit"}, outcomes
    assert outcomes["200 miss"] == len(cluster.provider.entries(route)) - 1 <= len(others)
    owner.start_again()
    owner.wait_until_ready()
    bill = cluster.provider.billed_tokens(route)
    eventually(
        lambda: cluster.admin.explain(cluster.admin.budget_of(key))["used"] == bill, 60, "a ledger that equals the bill"
    )


@pytest.mark.timing
def test_a_stalled_owner_is_a_miss(own_cluster):
    cluster, key = own_cluster, own_cluster.admin.key(without_quorum="grant_only")
    route = route_to(cluster.admin, cluster.provider.url, cache={"ttl_ms": 600_000})
    owner = owner_of_entry(cluster, key, route)
    node = next(node for node in cluster.nodes if node is not owner)
    os.kill(owner.pid, signal.SIGSTOP)
    try:
        assert [cache_status(chat(node, key, route)) for _ in range(2)] == ["miss", "hit"]
        assert metric(node, "quorate_cache_peer_failures_total") >= 1
    finally:
        os.kill(owner.pid, signal.SIGCONT)
