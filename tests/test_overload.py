"""A node refuses what exceeds its memory and connections, and keeps serving other keys and its cluster."""

import asyncio
import gzip
import itertools
import json
import multiprocessing
import re
import resource
import socket
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import httpx
import pytest

from support.command import run
from support.gateway import echo_model, started
from support.memory_cap import restarted_under_cap
from support.metrics import metric
from support.scripted import ScriptedProvider
from support.wait import eventually

MIB = 1 << 20
# One key's share is 12 MiB: one body of the largest size, and not two.
LIMITS = "[limits]\nbody_bytes_max = '2 MiB'\nin_flight_bytes_max = '16 MiB'\n"
IN_FLIGHT = "quorate_in_flight_bytes"


@pytest.fixture(scope="module")
def gateway(tmp_path_factory):
    provider = ScriptedProvider(echo_model)
    with started(tmp_path_factory.mktemp("overload"), LIMITS) as gateway:
        gateway.admin.serve("chat", provider.url)
        yield gateway
    provider.stop()


def head(key, framing):
    return f"POST /v1/chat/completions HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {key}\r\n{framing}\r\n\r\n".encode()


def body(size, model="chat"):
    return json.dumps({"model": model, "max_tokens": 5, "messages": [{"role": "user", "content": "x" * size}]}).encode()


def connect(url):
    return socket.create_connection((httpx.URL(url).host, httpx.URL(url).port), timeout=60)


def hold_upload(gateway, key):
    """Returns a connection whose body of the largest size never arrives."""
    eventually(lambda: metric(gateway, IN_FLIGHT) == 0, what="an idle node")
    upload = connect(gateway.url)
    upload.sendall(head(key, f"content-length: {2 * MIB}"))
    eventually(lambda: metric(gateway, IN_FLIGHT) > 6 * MIB, what="the upload's claim")
    return upload


def test_a_key_past_its_share_is_refused_before_its_body_and_others_are_served(gateway):
    greedy, other = (gateway.admin.key()["secret"] for _ in range(2))
    refused = metric(gateway, "quorate_requests_overloaded_total")
    with hold_upload(gateway, greedy), connect(gateway.url) as second:
        second.sendall(head(greedy, f"content-length: {2 * MIB}"))
        response = second.makefile("rb").read().decode()
        assert response.startswith("HTTP/1.1 503") and "retry-after: 1" in response, response
        assert json.loads(response.partition("\r\n\r\n")[2])["error"]["code"] == "overloaded"
        assert [gateway.chat(key).status_code for key in (other, greedy)] == [200, 200]
    eventually(lambda: metric(gateway, IN_FLIGHT) == 0, what="the release after a disconnect")
    assert metric(gateway, "quorate_in_flight_limit_bytes") == 16 * MIB
    assert metric(gateway, "quorate_requests_overloaded_total") == refused + 1


def test_a_compressed_or_chunked_body_counts_with_its_real_size(gateway):
    key, text = gateway.admin.key()["secret"], body(2 * MIB - 100)
    with hold_upload(gateway, key):
        headers = {"authorization": f"Bearer {key}", "content-encoding": "gzip"}
        response = httpx.post(f"{gateway.url}/v1/chat/completions", content=gzip.compress(text), headers=headers)
        assert response.json()["error"]["code"] == "overloaded"
        with connect(gateway.url) as chunked:
            with suppress(ConnectionError):
                chunked.sendall(head(key, "transfer-encoding: chunked") + b"%x\r\n%s\r\n" % (len(text), text))
            assert chunked.recv(12) == b"HTTP/1.1 503"


def post_with(gateway, key, values, field="extra"):
    text = body(1)[:-1] + f',"{field}":[{",".join(values)}]}}'.encode()
    assert len(text) < MIB
    headers = {"authorization": f"Bearer {key}"}
    return httpx.post(f"{gateway.url}/v1/chat/completions", content=text, headers=headers, timeout=60)


def test_a_short_body_counts_with_its_many_values(gateway):
    key = gateway.admin.key()["secret"]
    assert post_with(gateway, key, ["{}"] * 12_000).status_code == 200
    with hold_upload(gateway, key):
        assert post_with(gateway, key, ["{}"] * 12_000).json()["error"]["code"] == "overloaded"


@pytest.mark.parametrize(("value", "count"), [("[" * 100 + "]" * 100, 5_000), ("0", 200_000)], ids=["nested", "flat"])
def test_a_body_whose_values_can_never_fit_is_too_large(gateway, value, count):
    response = post_with(gateway, gateway.admin.key()["secret"], [value] * count)
    error = response.json()["error"]
    assert (response.status_code, error["code"]) == (413, "request_too_large")
    assert "too many JSON values" in error["message"] and "retry-after" not in response.headers


def test_values_are_counted_before_the_gateways_own_fields_are_decoded(gateway):
    guardrail = {"name": "words", "kind": "words", "action": "block", "words": ["zzz"]}
    gateway.admin.call("POST", "/apply", {"guardrails": [guardrail]})
    key = gateway.admin.key()["secret"]
    assert [post_with(gateway, key, ["[]"] * count, "guardrails").status_code for count in (1, 50_000)] == [400, 413]
    too_deep = post_with(gateway, key, ["[" * 500 + "]" * 500], "guardrails")
    assert too_deep.json()["error"]["code"] == "json_too_deep"


def test_connections_past_the_limit_wait_while_the_admin_port_responds(tmp_path):
    request = b"GET /v1/models HTTP/1.1\r\nhost: x\r\n\r\n"
    with started(tmp_path, "[limits]\nconnections_max = 2\n") as gateway, ExitStack() as stack:
        first, second, third = (stack.enter_context(connect(gateway.url)) for _ in range(3))
        for connection in (third, first, second):
            connection.sendall(request)
        assert first.recv(12) == second.recv(12) == b"HTTP/1.1 401" and gateway.admin.is_ready()
        third.settimeout(0.5)
        with pytest.raises(TimeoutError):
            third.recv(12)
        eventually(lambda: "connection limit is reached" in (tmp_path / "node.log").read_text(), what="a warning")
        # More than the usual backlog of 128, past which `connect` would time out.
        for _ in range(300):
            stack.enter_context(connect(gateway.url))
        first.close()
        third.settimeout(60)
        assert third.recv(12) == b"HTTP/1.1 401"


def test_a_budget_that_cannot_admit_the_largest_body_is_refused(tmp_path):
    (tmp_path / "node.toml").write_text("[limits]\nin_flight_bytes_max = '64 MiB'\n")
    done = run("config", "validate", tmp_path / "node.toml")
    assert done.returncode != 0 and "limits.in_flight_bytes_max: must be at least 129 MiB" in done.stderr, done.stderr


async def upload_all_but_the_end(address, key, ends):
    """Sends 31 MiB, unless the node refuses it. Returns the connection, which stays open."""
    reader, writer = await asyncio.open_connection(*address)
    writer.write(head(key, f"content-length: {31 * MIB + 1}"))
    try:
        ends[(await asyncio.wait_for(reader.readexactly(12), 10)).decode()] += 1
    except TimeoutError:
        writer.write(bytes(31 * MIB))
        await writer.drain()
        ends["held"] += 1
    return writer


class Clients:
    """Sends requests on connections that it keeps, and counts the responses by their error code."""

    def __init__(self, address, *requests):
        self.address, self.requests, self.idle, self.ends = address, itertools.cycle(requests), [], Counter()
        self.connections = asyncio.Semaphore(4_000)

    async def send(self):
        async with self.connections:
            reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection(*self.address)
            writer.write(next(self.requests))
            response = (await reader.readuntil(b"\r\n\r\n")).decode()
            content = await reader.readexactly(int(re.search(r"content-length: (\d+)", response)[1]))
            self.ends[json.loads(content).get("error", {}).get("code", "ok")] += 1
            self.idle.append((reader, writer))

    def close(self):
        for _, writer in self.idle:
            writer.close()

    async def closed_loop(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            await self.send()

    async def open_loop(self, seconds, rate):
        """Starts each request when it is due, however many are still waiting."""
        start = time.monotonic()
        async with asyncio.TaskGroup() as group:
            for number in range(int(seconds * rate)):
                if (early := start + number / rate - time.monotonic()) > 0:
                    await asyncio.sleep(early)
                group.create_task(self.send())


def send_in_sequence(address, request, seconds):
    """Runs in a process of its own, so that it waits for the node and not for the flood's event loop."""

    async def send():
        client = Clients(address, request)
        await client.closed_loop(seconds)
        client.close()
        return client.ends

    return asyncio.run(send())


def least_lease_left(node, seconds):
    """Also shows that the admin port responds."""
    end, samples = time.monotonic() + seconds, []
    while time.monotonic() < end:
        samples.append(metric(node, "quorate_lease_left_seconds"))
        time.sleep(0.2)
    return min(samples)


@pytest.fixture(params=["leader", "capped follower"])
def loaded_node(request, own_cluster, tmp_path):
    if request.param == "leader":
        yield own_cluster.leader()
        return
    node = own_cluster.followers()[0]
    with restarted_under_cap(node, 1024 * MIB, tmp_path / "capped.log"):
        assert metric(node, "quorate_in_flight_limit_bytes") == 512 * MIB
        yield node


@pytest.mark.timing
@pytest.mark.timeout(600)
def test_a_node_under_unfinished_uploads_and_a_flood_keeps_its_lease_and_its_ledger(own_cluster, loaded_node):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    cluster, node, budgets = own_cluster, loaded_node, [{"unit": "tokens", "limit": 10**12}]
    cluster.serve("chat")
    keys = uploader, flooder, other = [cluster.admin.key(budgets=budgets) for _ in range(3)]
    address, term = (httpx.URL(node.client_url).host, httpx.URL(node.client_url).port), cluster.admin.status()["term"]
    # Many short values cost the node far more time than they cost this client. No route has the model.
    costly = json.dumps({"model": "none", "messages": [{"role": "user", "content": [{"type": "text"}] * 3_000}]})

    def request(key, text):
        return head(key["secret"], f"content-length: {len(text)}") + text

    flood = Clients(address, request(flooder, costly.encode()), request(flooder, body(10)))
    uploads, small = Counter(), request(other, body(10))

    async def load(process):
        await asyncio.gather(*(flood.closed_loop(5) for _ in range(16)))
        sustained = flood.ends.total() / 5
        flood.ends.clear()
        held = await asyncio.gather(*(upload_all_but_the_end(address, uploader["secret"], uploads) for _ in range(1_000)))
        lease = asyncio.to_thread(least_lease_left, node, 20)
        other_key = asyncio.wrap_future(process.submit(send_in_sequence, address, small, 20))
        lease_left, served, _ = await asyncio.gather(lease, other_key, flood.open_loop(20, 2 * sustained))
        for client in (*held, flood):
            client.close()
        return sustained, lease_left, served

    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
        # Starts the process now: if it started after the flood, its last requests would meet an idle node.
        process.submit(send_in_sequence, address, small, 0).result()
        sustained, lease_left, served = asyncio.run(load(process))
    peak_mib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{node.pid}/status").read_text())[1]) / 1024
    print(f"sustained {sustained:.0f}/s, uploads {dict(uploads)}, flood {dict(flood.ends)}, other key {dict(served)}")
    print(f"peak {peak_mib:.0f} MiB, least lease left {lease_left:.2f} s")
    assert set(uploads) == {"held", "HTTP/1.1 503"} and peak_mib < 1024 and lease_left > 0
    assert set(flood.ends) <= {"ok", "model_not_found", "overloaded"} and set(served) == {"ok"}
    # Behind the flood's queue, it would get one response for each thousand of the flood's.
    assert served["ok"] > (flood.ends.total() - flood.ends["overloaded"]) / 100
    assert cluster.admin.status()["term"] == term
    cluster.provider.wait_until_idle()
    billed = cluster.provider.billed_tokens()

    def used():
        return sum(cluster.admin.explain(cluster.admin.budget_of(key))["used"] for key in keys)

    eventually(lambda: used() == billed, what="a ledger that equals the bill")
