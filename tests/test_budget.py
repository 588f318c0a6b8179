"""Budgets over three nodes are exact, also when a node dies: the provider's bill is the judge (G1, I3, I5, I6)."""

import asyncio
import os
import signal

import pytest

from support.load import HELD, SPENT, drain, one, spread
from support.wait import eventually

WORTH = 50
COUNT = 200
# What one request of `support.load` may cost at most: its bytes, the model's overhead, and its limit.
TOKENS_OUT = 10
TOKENS_BOUND = 40 + 8 + 8 + TOKENS_OUT


def whole(explained):
    """Every unit of the limit is somewhere."""
    total = explained["used"] + explained["granted"] + explained["overrun"] + explained["free"]
    assert total == explained["limit"], f"I1: {explained}"
    return explained


def run(nodes, key, model, **fields):
    async def both():
        ends = await spread([node.async_sdk(key) for node in nodes], model, COUNT, **fields)
        await drain(nodes, key, model, **fields)
        return ends

    return asyncio.run(both())


def only_ok_and_refused(ends):
    assert "ok" in ends and set(ends) <= {"ok", SPENT, HELD}, ends


@pytest.mark.timeout(300)
def test_two_hundred_requests_on_a_budget_of_fifty_requests(cluster):
    model = cluster.serve("fifty")
    key = cluster.admin.key(budgets=[{"unit": "requests", "limit": WORTH}])
    cluster.provider.behave(latency_ms=20)
    only_ok_and_refused(run(cluster.nodes, key, "fifty"))
    cluster.provider.wait_until_idle()
    billed = len(cluster.provider.entries(model))
    assert billed <= WORTH
    explained = eventually(
        lambda: (e := whole(cluster.admin.explain(cluster.admin.budget_of(key))))["used"] == billed and e,
        what=f"a ledger that says the {billed} requests of the bill",
    )
    assert explained["granted"] + explained["free"] == WORTH - billed


@pytest.mark.timeout(300)
def test_two_hundred_requests_on_a_budget_of_tokens_for_fifty(cluster):
    model = cluster.serve("tokens")
    limit = WORTH * TOKENS_BOUND
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": limit}])
    cluster.provider.behave(latency_ms=20)
    only_ok_and_refused(run(cluster.nodes, key, "tokens", max_tokens=TOKENS_OUT))
    cluster.provider.wait_until_idle()
    billed = cluster.provider.billed_tokens(model)
    assert billed <= limit
    assert len(cluster.provider.entries(model)) >= WORTH // 2, "hardly any of the budget could be used"
    budget = cluster.admin.budget_of(key)
    eventually(lambda: whole(cluster.admin.explain(budget))["used"] == billed, what="a ledger that says the bill")


def test_a_provider_that_lies_about_usage_is_paid_what_it_says_and_never_more_than_reserved(cluster):
    model = cluster.serve("liar")
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 10_000}])
    cluster.provider.behave(usage={"lie": {"prompt_tokens": 1, "completion_tokens": 2}})
    assert asyncio.run(one(cluster.nodes[0].async_sdk(key), "liar", max_tokens=5)) == "ok"
    budget = cluster.admin.budget_of(key)
    eventually(lambda: whole(cluster.admin.explain(budget))["used"] == 3, what="the claimed usage in the ledger")
    assert len(cluster.provider.entries(model)) == 1


@pytest.mark.parametrize("stream", [False, True], ids=["whole", "stream"])
def test_an_answer_without_usage_is_charged_as_reserved(cluster, stream):
    name = f"silent-{stream}".lower()
    model = cluster.serve(name)
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 10_000}])
    cluster.provider.behave(usage="missing")
    sdk = cluster.nodes[0].sdk(key)
    answer = sdk.chat.completions.create(
        model=name, messages=[{"role": "user", "content": "hi"}], max_tokens=5, stream=stream
    )
    if stream:
        assert list(answer)
    billed = cluster.provider.billed_tokens(model)
    budget = cluster.admin.budget_of(key)
    used = eventually(lambda: whole(cluster.admin.explain(budget))["used"], what="a charge in the ledger")
    assert used >= billed


def test_a_client_that_leaves_is_charged_at_least_what_was_billed(cluster):
    model = cluster.serve("leaving")
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 10_000}])
    cluster.provider.behave(chunks=10, chunk_delay_ms=50)
    messages = [{"role": "user", "content": "hi"}]
    with cluster.nodes[0].sdk(key).chat.completions.create(
        model="leaving", messages=messages, max_tokens=20, stream=True
    ) as stream:
        next(iter(stream))
    cluster.provider.wait_until_idle()
    billed = cluster.provider.billed_tokens(model)
    budget = cluster.admin.budget_of(key)
    used = eventually(lambda: whole(cluster.admin.explain(budget))["used"], what="a charge in the ledger")
    assert billed > 0 and used >= billed


def test_an_upstream_refusal_costs_nothing(cluster):
    cluster.serve("refusing")
    key = cluster.admin.key(budgets=[{"unit": "requests", "limit": 2}])
    cluster.provider.behave(error_rate=1, error_status=400)
    ends = [asyncio.run(one(cluster.nodes[0].async_sdk(key), "refusing")) for _ in range(4)]
    assert ends == ["400 fake_failure"] * 4


@pytest.mark.timeout(300)
def test_a_node_killed_in_the_middle_neither_overspends_nor_loses_more_than_it_held(own_cluster):
    model = own_cluster.serve("crash")
    limit = WORTH * TOKENS_BOUND
    key = own_cluster.admin.key(budgets=[{"unit": "tokens", "limit": limit}])
    own_cluster.provider.behave(latency_ms=200)
    victim = own_cluster.nodes[-1]

    async def load():
        clients = [node.async_sdk(key) for node in own_cluster.nodes]
        early = asyncio.create_task(spread(clients[:-1], "crash", 2, max_tokens=TOKENS_OUT))
        await asyncio.to_thread(eventually, lambda: own_cluster.provider.stats()["requests"] >= 2)
        running = asyncio.create_task(spread(clients, "crash", COUNT, max_tokens=TOKENS_OUT))
        await asyncio.to_thread(eventually, lambda: own_cluster.provider.stats()["requests"] >= 5)
        await asyncio.to_thread(victim.kill)
        return await early + await running

    ends = asyncio.run(load())
    assert "ok" in ends, ends
    victim.start_again()
    victim.wait_until_ready()
    asyncio.run(drain(own_cluster.nodes, key, "crash", max_tokens=TOKENS_OUT))
    own_cluster.provider.wait_until_idle()

    billed = own_cluster.provider.billed_tokens(model)
    assert billed <= limit, f"G1: {billed} billed of {limit}"
    budget = own_cluster.admin.budget_of(key)

    def settled():
        explained = whole(own_cluster.admin.explain(budget))
        return explained["in_doubt"] == 0 and explained["used"] >= billed and explained

    explained = eventually(settled, 30, "a ledger without doubt that covers the bill")
    assert explained["used"] - billed <= explained["crash_charged"], f"G4: {billed} billed, {explained}"


@pytest.mark.timeout(300)
@pytest.mark.parametrize("stream", [False, True], ids=["whole", "stream"])
def test_overrun_that_a_client_has_heard_of_survives_the_death_of_its_node(own_cluster, stream):
    """No watermark covers what a provider bills beyond the bound; the journal must hold it before the answer."""
    model = own_cluster.serve("greedy")
    key = own_cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    own_cluster.provider.behave(ignores_max_tokens=True, completion_tokens=5_000)
    victim = own_cluster.nodes[-1]
    budget = own_cluster.admin.budget_of(key)
    for _ in range(3):
        answer = victim.sdk(key).chat.completions.create(
            model="greedy", messages=[{"role": "user", "content": "hi"}], max_tokens=5, stream=stream
        )
        assert not stream or list(answer)
        victim.kill()
        victim.start_again()
        victim.wait_until_ready()
        billed = own_cluster.provider.billed_tokens(model)
        explained = whole(victim.admin.explain(budget))
        assert explained["used"] + explained["overrun"] >= billed > explained["overrun"] > 0, f"G1: {explained}"


@pytest.mark.timeout(120)
def test_who_was_stopped_when_a_budget_was_made_serves_nothing_without_it(cluster):
    model = cluster.serve("fresh")
    key = cluster.admin.key()
    stopped, other = cluster.followers()
    sdk = stopped.async_sdk(key, timeout=60)
    budget = {"subject": f"key:{key['id']}", "unit": "requests", "limit": 1}

    async def story():
        assert await one(sdk, "fresh", max_tokens=1) == "ok"
        os.kill(stopped.pid, signal.SIGSTOP)
        try:
            # These wait in the sockets of the stopped process, and are the first that it sees.
            waiting = [asyncio.create_task(one(sdk, "fresh", max_tokens=1)) for _ in range(20)]
            await asyncio.to_thread(other.admin.call, "POST", "/budgets", budget)
        finally:
            os.kill(stopped.pid, signal.SIGCONT)
        return await asyncio.gather(*waiting)

    ends = asyncio.run(story())
    assert len(cluster.provider.entries(model)) - 1 <= 1, ends
    cluster.nodes[cluster.nodes.index(stopped)].wait_until_ready()
