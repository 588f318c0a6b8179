"""An interrupted request costs about its bill, and never less (docs/charging.md#interrupted-requests)."""

import socket
import threading
import time
from decimal import Decimal

import httpx
import pytest
from listed_models import listed_model

from support.command import done
from support.wait import eventually

pytestmark = pytest.mark.one_node

LONG = [{"role": "user", "content": "the " * 50_000}]
SHORT = [{"role": "user", "content": "Hello"}]
CLAUDE_USAGE = {"input_tokens": 0, "cache_read_input_tokens": 50_000, "output_tokens": 1}
CLAUDE_START = {"type": "message_start", "message": {"id": "msg_1", "model": "m", "usage": CLAUDE_USAGE}}
CLAUDE_WORD = {"type": "content_block_delta", "index": 0, "delta": {"type": "text_delta", "text": " word"}}
WORD = {"choices": [{"index": 0, "delta": {"content": " word"}}]}
USAGE = {"prompt_tokens": 50_000, "prompt_tokens_details": {"cached_tokens": 50_000}, "completion_tokens": 100}
END = [{"choices": [{"index": 0, "delta": {}, "finish_reason": "stop"}]}, {"choices": [], "usage": USAGE}]


class Writer:
    """Streams 50 words a second, until it has written `words` or its connection is closed."""

    def __init__(self, word, words, start=(), end=()):
        self.word, self.words, self.start, self.end = word, words, start, end
        self.written, self.stopped = 0, threading.Event()

    def __call__(self, request):
        return (200, self.events()) if request.json().get("stream") else (404, {})

    def events(self):
        try:
            yield from self.start
            for _ in range(self.words):
                self.written += 1
                yield self.word
                time.sleep(0.02)
            yield from self.end
        finally:
            self.stopped.set()


def press_stop(model, path, **body):
    with httpx.stream("POST", **model.request(path, stream=True, **body)) as response:
        assert response.headers["x-accel-buffering"] == "no"
        assert any("word" in line for line in response.iter_lines())


def charge(model):
    return eventually(lambda: sum(model.charged()), 40, "the charge")


@pytest.mark.parametrize("path", ["messages", "chat/completions"])
@pytest.mark.parametrize("ending", ["stop", "break", "timeout"])
def test_claude_is_closed_and_costs_its_reported_prompt_and_a_bound_on_its_output(cluster, path, ending):
    writer = Writer(CLAUDE_WORD, 5 if ending == "break" else 3_000, [CLAUDE_START])
    with listed_model(cluster, "anthropic/claude-opus-4-8", writer) as model:
        began = time.monotonic()
        if ending == "stop":
            press_stop(model, path, messages=LONG, max_tokens=64_000)
        else:
            headers = {"x-quorate-timeout-ms": "3000"}
            assert "error" in model.post(path, headers, messages=LONG, max_tokens=64_000, stream=True).text
        assert writer.stopped.wait(30)
        charged_output = (charge(model) - Decimal("0.025")) / Decimal("0.000025")
        assert writer.written <= charged_output <= 5 * writer.written + 300 * (time.monotonic() - began + 1)


def test_a_short_prompt_at_openai_is_closed_and_the_report_says_what_was_assumed(cluster):
    writer = Writer(WORD, 3_000)
    with listed_model(cluster, "openai/gpt-4o", writer) as model:
        press_stop(model, "chat/completions", messages=SHORT, max_tokens=16_000)
        assert writer.stopped.wait(30)
        assert writer.written * Decimal("0.00001") < charge(model) < Decimal("0.08")
    eventually(lambda: "of it is assumed" in done(cluster, "spend"), what="the assumed part in the report")


def test_a_long_prompt_at_openai_waits_for_the_usage_that_shows_its_cache_hit(cluster):
    with listed_model(cluster, "openai/gpt-4o", Writer(WORD, 100, end=END)) as model:
        press_stop(model, "chat/completions", messages=LONG)
        assert charge(model) == Decimal("0.0635")


def test_a_vendor_that_keeps_billing_is_read_to_its_usage_for_longer_than_ten_seconds(cluster):
    with listed_model(cluster, "groq/llama-3.3-70b-versatile", Writer(WORD, 550, end=END)) as model:
        press_stop(model, "chat/completions", messages=LONG)
        assert charge(model) == Decimal("0.029579")


def test_a_timeout_ends_the_clients_stream_but_not_the_reading_of_a_vendor_that_keeps_billing(cluster):
    has_timed_out = threading.Event()

    def events():
        yield WORD
        if has_timed_out.wait(30):
            yield from END

    with listed_model(cluster, "groq/llama-3.3-70b-versatile", lambda _: (200, events())) as model:
        response = model.post("chat/completions", {"x-quorate-timeout-ms": "3000"}, messages=LONG, stream=True)
        assert "deadline_exceeded" in response.text
        has_timed_out.set()
        assert charge(model) == Decimal("0.029579")


@pytest.mark.parametrize(("late", "timeout"), [("head", "client"), ("body", "provider")])
def test_a_buffered_response_that_comes_after_its_timeout_is_charged_its_usage(cluster, late, timeout):
    has_timed_out = threading.Event()

    def body():
        has_timed_out.wait(30)
        return {"choices": [{"index": 0, "message": {"content": "late"}, "finish_reason": "stop"}], "usage": USAGE}

    with listed_model(cluster, "groq/llama-3.3-70b-versatile", lambda _: (200, body() if late == "head" else body)) as model:
        if timeout == "provider":
            spec = {"name": model.name, "vendor": "groq", "base_url": f"{model.provider.url}/v1", "credential": "sk-test"}
            cluster.admin.call("PUT", f"/providers/{model.name}", {**spec, "timeouts": {"total_ms": 2000}})
        headers = {"x-quorate-timeout-ms": "3000"} if timeout == "client" else {}
        response = model.post("chat/completions", headers, messages=LONG)
        assert (response.status_code, response.headers["x-should-retry"]) == (504, "false")
        has_timed_out.set()
        model.assert_used(str(Decimal("0.029579") * len(model.provider.received)))
        assert model.provider.received


def test_an_error_that_comes_after_its_timeout_is_free(cluster):
    has_timed_out = threading.Event()

    def script(_):
        has_timed_out.wait(30)
        return 503, {"error": {"message": "busy"}}

    with listed_model(cluster, "groq/llama-3.3-70b-versatile", script) as model:
        assert model.post("chat/completions", {"x-quorate-timeout-ms": "2000"}, messages=SHORT).status_code == 504
        has_timed_out.set()
        query = f"/requests?key={model.key['id']}"
        eventually(lambda: len(cluster.admin.get(query)["items"]) == 2, 30, "the record of the late response")
        assert {Decimal(it["cost_usd"]) for it in cluster.admin.get(query)["items"]} == {0}


@pytest.mark.parametrize("end", [{}, {"candidates": "unreadable"}, {"error": {"message": "busy", "status": "UNAVAILABLE"}}])
def test_a_vendor_that_keeps_billing_has_stopped_only_if_it_reports_the_failure(cluster, end):
    word = {"candidates": [{"content": {"role": "model", "parts": [{"text": " word"}]}}]}
    with listed_model(cluster, "gemini/gemini-2.5-pro", lambda _: (200, [word, end])) as model:
        assert "error" in model.post("chat/completions", messages=SHORT, max_tokens=60_000, stream=True).text
        assert (charge(model) < Decimal("0.6")) == ("error" in end)


@pytest.mark.parametrize("stream", [False, True])
def test_free_work_on_an_own_server_ends_with_its_client(cluster, stream):
    name, node = f"own-{stream}", cluster.nodes[0]
    with socket.create_server(("127.0.0.1", 0)) as server:
        cluster.admin.provider(name, f"http://127.0.0.1:{server.getsockname()[1]}", vendor="vllm")
        cluster.admin.model(name, name, price={"input": "0", "output": "0"})
        cluster.admin.route(name, name)
        body = httpx.Request("POST", "/", json={"model": name, "messages": SHORT, "stream": stream}).content
        head = f"authorization: Bearer {cluster.admin.key()['secret']}\r\nhost: a\r\ncontent-length: {len(body)}"
        server.settimeout(20)
        with socket.create_connection(("127.0.0.1", httpx.URL(node.client_url).port)) as client:
            client.sendall(f"POST /v1/chat/completions HTTP/1.1\r\n{head}\r\n\r\n".encode() + body)
            connection, _ = server.accept()
            connection.settimeout(20)
            assert connection.recv(4) == b"POST"
        with connection, connection.makefile("rb") as rest:
            assert b"Hello" in rest.read()
