"""Many at once on little: never over, and none turned away that fits. The provider's bill is the judge (G1, G2)."""

import asyncio
import itertools
import json
import time
from datetime import datetime

import pytest

from support.cluster import Cluster
from support.load import spread
from support.metrics import metric
from support.provider import OwnProvider
from support.wait import eventually

WORTH = 10
CLIENTS = 50
TIMES = 20
NUMBERS = itertools.count()


def key_of(cluster, kind):
    """A new key, and a budget of ten requests on the key itself or on what is above it."""
    name = f"exact-{next(NUMBERS)}"
    admin = cluster.admin
    if kind == "key":
        key = admin.key()
    else:
        admin.call("POST", "/organisations", {"name": name})
        admin.call("POST", "/teams", {"name": name, "organisation": name})
        admin.call("POST", "/users", {"name": name, "organisation": name})
        key = admin.key(owner={"organisation": name, "team": name, "user": name})
    subject = {"key": f"key:{key['id']}", "user": f"user:{name}", "team": f"team:{name}", "org": f"org:{name}"}[kind]
    budget = admin.call("POST", "/budgets", {"subject": subject, "unit": "requests", "limit": WORTH})
    return key, admin.made_known(budget)


@pytest.mark.timeout(400)
@pytest.mark.parametrize("kind", ["key", "user", "team", "org"])
def test_fifty_at_once_on_a_budget_worth_ten_are_served_ten_times_each_time(cluster, kind):
    model = cluster.serve(f"ten-{kind}")
    cluster.provider.behave(latency_ms=20)
    billed = 0
    for _ in range(TIMES):
        key, budget = key_of(cluster, kind)
        ends = asyncio.run(spread([node.async_sdk(key) for node in cluster.nodes], f"ten-{kind}", CLIENTS))
        assert ends["ok"] == WORTH, ends
        billed += WORTH
        assert len(cluster.provider.entries(model)) == billed
        eventually(lambda budget=budget: cluster.admin.explain(budget)["used"] == WORTH, what="ten in the ledger")


# Each really uses a prompt of 16 tokens and an answer of 64. Its bound counts every byte of its body as a token.
BODY = json.dumps({"model": "exact", "max_tokens": 64, "messages": [{"role": "user", "content": "x" * 64}]}).encode()
USED = 80
# The same in words of one token each, which the provider counts as four bytes each: 16 tokens.
COUNTED = json.dumps({"model": "counted", "max_tokens": 64, "messages": [{"role": "user", "content": " the" * 16}]}).encode()
LIMIT = 8_000
# Whoever finds less than this is turned away rightly: all of its prompt, and one token of an answer.
FITS = len(BODY) + 1
AT_ONCE = 400
PATIENT = "[limits]\nbudget_wait_ms = 20000\n"


class Hundred:
    """A patient cluster, and a key whose budget is worth a hundred requests."""

    def __init__(self, folder):
        config = folder / "own.toml"
        config.write_text(PATIENT)
        self.provider = OwnProvider(folder, "provider")
        self.cluster = Cluster(folder, config=config)
        admin = self.cluster.admin
        admin.provider("exact", self.provider.url)
        # This provider adds nothing to a prompt, so that its bytes are the bound.
        admin.model("exact", "exact", prompt_overhead={"per_request": 0, "per_message": 0})
        admin.model("counted", "exact", prompt_overhead={"per_request": 0, "per_message": 0}, tokenizer="o200k_base")
        admin.route("exact", "exact")
        admin.route("counted", "counted")
        self.provider.behave(latency_ms=100, completion_tokens=64)

    def key(self, **budget):
        key = self.cluster.admin.key(budgets=[{"unit": "tokens", "limit": LIMIT, **budget}])
        return key

    async def ask(self, node, key, body=BODY):
        """The status, or `broken` where the node went away."""
        # The last one is content with what is left for it.
        headers = {"authorization": f"Bearer {key['secret']}", "x-quorate-min-tokens": "1"}
        return await post(node.client_url, headers, body)

    async def spread(self, nodes, key, body=BODY):
        calls = [self.ask(nodes[number % len(nodes)], key, body) for number in range(AT_ONCE)]
        return await asyncio.gather(*calls)

    def check(self, key, served):
        """Never over, none turned away that fits, and the ledger says the bill."""
        self.provider.wait_until_idle()
        tokens, entries = self.provider.billed_tokens(), self.provider.entries()
        assert len(entries) == served
        assert LIMIT - FITS < tokens <= LIMIT
        assert tokens > (served - 1) * USED - USED, "only the last ones are cut"
        budget = self.cluster.admin.budget_of(key)
        eventually(lambda: self.cluster.admin.explain(budget)["used"] == tokens, what="the bill in the ledger")

    def stop(self):
        self.cluster.stop()
        self.provider.process.stop()


async def send(url, headers, body=BODY):
    host, port = url.removeprefix("http://").split(":")
    head = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    head = f"POST /v1/chat/completions HTTP/1.1\r\nhost: a\r\nconnection: close\r\n{head}"
    reader, writer = await asyncio.open_connection(host, int(port))
    writer.write(f"{head}content-length: {len(body)}\r\n\r\n".encode() + body)
    return reader, writer


async def post(url, headers, body=BODY):
    try:
        reader, writer = await send(url, headers, body)
        answer = await reader.read()
        writer.close()
        return int(answer.split(b" ", 2)[1])
    except (OSError, IndexError):
        return "broken"


@pytest.fixture
def hundred(tmp_path):
    world = Hundred(tmp_path)
    yield world
    world.stop()


@pytest.mark.timeout(300)
def test_four_hundred_at_once_over_two_nodes_are_served_to_the_last_that_fits(hundred):
    key = hundred.key()
    ends = asyncio.run(hundred.spread(hundred.cluster.nodes[:2], key))
    assert set(ends) == {200, 429}
    hundred.check(key, ends.count(200))


@pytest.mark.timeout(300)
def test_four_hundred_counted_ones_at_once_are_served_to_the_last_token(hundred):
    key = hundred.key()
    nodes = hundred.cluster.nodes[:2]
    ends = asyncio.run(hundred.spread(nodes, key, COUNTED))
    assert (ends.count(200), ends.count(429)) == (LIMIT // USED, AT_ONCE - LIMIT // USED)
    hundred.provider.wait_until_idle()
    assert [entry["prompt_tokens"] + entry["completion_tokens"] for entry in hundred.provider.entries()] == [USED] * 100
    budget = hundred.cluster.admin.budget_of(key)
    eventually(lambda: hundred.cluster.admin.explain(budget)["used"] == LIMIT, what="the bill in the ledger")
    assert hundred.cluster.admin.explain(budget)["overrun"] == 0


@pytest.mark.timeout(300)
def test_no_prompt_is_counted_while_grants_cover_the_bytes_and_an_answer_is_cut_by_the_count(hundred):
    node = hundred.cluster.nodes[0]
    key = hundred.key(limit=100_000)
    assert asyncio.run(hundred.ask(node, key, COUNTED)) == 200
    counted = metric(node, "quorate_prompts_counted_total")
    for _ in range(20):
        assert asyncio.run(hundred.ask(node, key, COUNTED)) == 200
    assert metric(node, "quorate_prompts_counted_total") == counted

    # A floor of one token of the answer: all of the prompt, and as much of the answer as is left.
    small = hundred.key(limit=16 + 5)
    assert asyncio.run(hundred.ask(node, small, COUNTED)) == 200
    assert metric(node, "quorate_prompts_counted_total") == counted + 1
    assert hundred.provider.entries()[-1]["completion_tokens"] == 5


@pytest.mark.timeout(300)
def test_four_hundred_at_once_while_every_node_restarts_in_turn(hundred):
    key = hundred.key()
    hundred.provider.behave(latency_ms=1_500)
    served = 0

    async def restart(node):
        await asyncio.to_thread(node.terminate)
        node.start_again()
        await asyncio.to_thread(node.wait_until_ready)

    async def restart_all():
        for node in hundred.cluster.nodes:
            await restart(node)

    async def waves():
        """One wave after the other until all nodes have restarted: who finds a node gone asks again."""
        nonlocal served
        restarts = asyncio.create_task(restart_all())
        while not restarts.done():
            served += (await hundred.spread(hundred.cluster.nodes, key)).count(200)
        await restarts
        served += (await hundred.spread(hundred.cluster.nodes, key)).count(200)

    asyncio.run(waves())
    hundred.check(key, served)


@pytest.mark.timeout(300)
def test_four_hundred_at_once_while_the_leader_is_killed(hundred):
    key = hundred.key()
    cluster = hundred.cluster
    leader = cluster.admin.status()["leader"]
    (killed,) = [node for node in cluster.nodes if node.id == leader]

    async def kill():
        await asyncio.sleep(0.3)
        await asyncio.to_thread(killed.kill)
        killed.start_again()
        await asyncio.to_thread(killed.wait_until_ready)

    async def waves():
        await asyncio.gather(hundred.spread(cluster.nodes, key), kill())
        await hundred.spread(cluster.nodes, key)

    asyncio.run(waves())
    hundred.provider.wait_until_idle()
    tokens = hundred.provider.billed_tokens()
    budget = cluster.admin.budget_of(key)
    explained = eventually(lambda: (e := cluster.admin.explain(budget))["used"] >= tokens and e, what="the bill")
    assert tokens <= LIMIT
    # What the dead node may have sent is charged; of the rest, nobody is turned away who fits.
    assert LIMIT - tokens < FITS + explained["crash_charged"]


@pytest.mark.timeout(300)
def test_four_hundred_at_once_over_the_edge_of_a_window_are_served_to_the_last_token_of_the_next(hundred):
    key = hundred.key(window="minute")
    budget = hundred.cluster.admin.budget_of(key)
    # Who is admitted before the edge is still at the provider after it.
    hundred.provider.behave(latency_ms=6_000)

    def left():
        end = datetime.fromisoformat(hundred.cluster.admin.explain(budget)["window_end"])
        return end.timestamp() - time.time()

    time.sleep((left() - 3) % 60)
    ends = asyncio.run(hundred.spread(hundred.cluster.nodes[:2], key, COUNTED))
    hundred.provider.wait_until_idle()

    explained = eventually(lambda: (e := hundred.cluster.admin.explain(budget))["used"] == LIMIT and e, what="a full minute")
    (before,) = (window["used"] for window in explained["earlier_windows"] if window["used"])
    assert 0 < before <= LIMIT and before % USED == 0
    assert ends.count(200) == (before + LIMIT) // USED, "who did not fit into one minute is served in the next"
    assert ends.count(429) == AT_ONCE - ends.count(200)
    assert hundred.provider.billed_tokens() == before + LIMIT


@pytest.mark.timeout(300)
def test_ten_thousand_cancelled_requests_leave_nothing_reserved(hundred):
    key = hundred.key(limit=10_000_000)
    node = hundred.cluster.nodes[1]
    hundred.provider.behave(latency_ms=200)

    async def cancelled(gate):
        """Sends a whole request and hangs up before the provider has answered."""
        async with gate:
            _reader, writer = await send(node.client_url, {"authorization": f"Bearer {key['secret']}"})
            await writer.drain()
            await asyncio.sleep(0.03)
            writer.close()

    async def all_of_them():
        gate = asyncio.Semaphore(60)
        await asyncio.gather(*(cancelled(gate) for _ in range(10_000)))

    asyncio.run(all_of_them())
    hundred.provider.wait_until_idle()
    budget = hundred.cluster.admin.budget_of(key)
    tokens = hundred.provider.billed_tokens()
    assert len(hundred.provider.entries()) > 1_000, "hardly any was sent"

    eventually(lambda: hundred.cluster.admin.explain(budget)["used"] == tokens, 60, "a ledger that says the bill")
    # Room for one more, in full: there is none if anything were reserved still.
    hundred.cluster.admin.call("PUT", f"/budgets/{budget['id']}", {"limit": tokens + len(BODY) + 64})
    assert asyncio.run(hundred.ask(node, key)) == 200
    assert hundred.provider.billed_tokens() == tokens + USED
