"""Much at once: thousands of slow streams, bodies of many megabytes, prompts of hundreds of thousands of tokens."""

import asyncio
import json
import resource

import httpx
import pytest

from support.processes import resident_mib
from support.wait import eventually

STREAMS = 5_000
HOLD_S = 60
CHUNK_DELAY_MS = 5_000


@pytest.fixture(scope="module", autouse=True)
def files():
    """Processes that are started from here may hold as many connections as the machine allows."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY and hard < 3 * STREAMS:
        pytest.skip(f"this machine allows {hard} open files")
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, 3 * STREAMS), hard))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


async def open_stream(address, secret, model):
    """A stream whose first content has come."""
    reader, writer = await asyncio.open_connection(*address, limit=1 << 12)
    body = json.dumps({"model": model, "messages": [{"role": "user", "content": "hello"}], "stream": True}).encode()
    head = f"POST /v1/chat/completions HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {secret}\r\ncontent-length: {len(body)}\r\n\r\n"
    writer.write(head.encode() + body)
    status = await reader.readline()
    assert b" 200 " in status, status
    await reader.readuntil(b'"content"')
    return writer


async def open_streams(address, secret, model):
    """All of them, some at a time."""
    places = asyncio.Semaphore(200)

    async def one():
        async with places:
            return await open_stream(address, secret, model)

    return await asyncio.gather(*(one() for _ in range(STREAMS)))


@pytest.mark.timeout(300)
def test_memory_stays_flat_while_five_thousand_slow_streams_are_open(cluster, providers):
    provider, node, key = providers(), cluster.nodes[0], cluster.admin.key()
    cluster.admin.serve("slow", provider.url)
    provider.behave(chunk_delay_ms=CHUNK_DELAY_MS, chunks=1_000, completion_tokens=1_000)
    host, port = node.client_url.removeprefix("http://").split(":")

    async def hold():
        before = resident_mib(node.pid)
        writers = await open_streams((host, int(port)), key["secret"], "slow")
        assert provider.stats()["concurrent"] == STREAMS
        opened = resident_mib(node.pid)
        await asyncio.sleep(HOLD_S)
        held = resident_mib(node.pid)
        assert provider.stats()["concurrent"] == STREAMS, "none has ended meanwhile"
        for writer in writers:
            writer.close()
        return before, opened, held

    before, opened, held = asyncio.run(hold())
    print(f"{before:.0f} MiB before, {opened:.0f} with {STREAMS} streams, {held:.0f} after {HOLD_S} s")
    assert held < opened * 1.1 + 10
    assert (opened - before) * 1024 / STREAMS < 128, "KiB for each stream"
    eventually(lambda: provider.stats()["concurrent"] == 0, 60, "streams that have ended")


def test_a_body_of_twenty_megabytes_reaches_the_provider_as_it_is(cluster):
    key = cluster.admin.key()
    cluster.serve("pictures")
    url = "data:image/png;base64," + "A" * 20_000_000
    body = {"model": "pictures", "messages": [{"role": "user", "content": [{"type": "image_url", "image_url": {"url": url}}]}]}
    headers = {"authorization": f"Bearer {key['secret']}"}
    answer = httpx.post(f"{cluster.nodes[0].client_url}/v1/chat/completions", json=body, headers=headers, timeout=60)
    assert answer.status_code == 200, answer.text
    seen = json.loads(cluster.provider.last_request())
    assert seen["messages"] == body["messages"]


def test_a_prompt_of_200_000_tokens_passes_on_a_hard_budget(cluster):
    provider = cluster.provider
    cluster.admin.provider("long", provider.url)
    cluster.admin.model("long", "long", context_tokens=2_000_000)
    cluster.admin.route("long", "long")
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 2_000_000}])
    body = {"model": "long", "max_tokens": 20, "messages": [{"role": "user", "content": "hello " * 200_000}]}
    headers = {"authorization": f"Bearer {key['secret']}"}
    answer = httpx.post(f"{cluster.nodes[0].client_url}/v1/chat/completions", json=body, headers=headers, timeout=60)
    assert answer.status_code == 200, answer.text
    budget = cluster.admin.budget_of(key)
    eventually(lambda: cluster.admin.explain(budget)["used"] == answer.json()["usage"]["total_tokens"], what="what it cost")
