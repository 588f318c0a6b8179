"""A node counts the usage counters that it does not know, and alerts on them (docs/charging.md)."""

import json
import re
import struct
import threading
import zlib
from uuid import uuid4

import httpx
import pytest
from websockets.sync.client import connect
from websockets.sync.server import serve

from support.gateway import started
from support.loopback_server import LoopbackServer
from support.wait import eventually

HI = [{"role": "user", "content": "Hi"}]
TOKENS = {"input_tokens": 10, "output_tokens": 2}
# Only the first is a counter that is not zero.
NEW = {"extras": {"faxes": 3, "telexes": 0, "note": "7"}}


@pytest.fixture(scope="module")
def gateway(tmp_path_factory):
    with started(tmp_path_factory.mktemp("unknown-usage"), "[alerts]\ninterval_ms = 100\n") as node:
        yield node


def events(*chunks):
    return "text/event-stream", "".join(f"data: {json.dumps(it)}\n\n" for it in chunks).encode()


def whole(body):
    return "application/json", json.dumps(body).encode()


def aws_frame(kind, payload):
    headers = b""
    for name, value in ((b":event-type", kind.encode()), (b":message-type", b"event")):
        headers += bytes([len(name)]) + name + struct.pack(">BH", 7, len(value)) + value
    body = json.dumps(payload).encode()
    prelude = struct.pack(">II", len(headers) + len(body) + 16, len(headers))
    frame = prelude + struct.pack(">I", zlib.crc32(prelude)) + headers + body
    return frame + struct.pack(">I", zlib.crc32(frame))


def chat(extra, stream):
    choice = {"index": 0, "delta" if stream else "message": {"content": "ok"}, "finish_reason": "stop"}
    usage = {"prompt_tokens": 10, "completion_tokens": 2, **extra}
    return (events if stream else whole)({"id": "c", "choices": [choice], "usage": usage})


def responses(extra, stream, **fields):
    response = {"id": "resp_1", "status": "completed", "output": [], "usage": TOKENS | extra, **fields}
    return events({"type": "response.completed", "response": response}) if stream else whole(response)


def anthropic(extra, stream):
    message = {"id": "msg_1", "model": "m", "content": [], "stop_reason": "end_turn", "usage": TOKENS | extra}
    end = {"type": "message_delta", "delta": {"stop_reason": "end_turn"}, "usage": TOKENS}
    start = {"type": "message_start", "message": message}
    return events(start, end, {"type": "message_stop"}) if stream else whole(message)


def gemini(extra, stream):
    candidate = {"content": {"parts": [{"text": "ok"}]}, "finishReason": "STOP"}
    usage = {"promptTokenCount": 10, "candidatesTokenCount": 2, **extra}
    return (events if stream else whole)({"candidates": [candidate], "usageMetadata": usage})


def bedrock(extra, stream):
    usage, stop = (
        {"usage": {"inputTokens": 10, "outputTokens": 2, "totalTokens": 12, **extra}},
        {"stopReason": "end_turn"},
    )
    if not stream:
        return whole({"output": {"message": {"role": "assistant", "content": [{"text": "ok"}]}}, **stop, **usage})
    frames = [("messageStart", {"role": "assistant"}), ("messageStop", stop), ("metadata", usage)]
    return "application/vnd.amazon.eventstream", b"".join(aws_frame(*it) for it in frames)


def cohere(extra, stream):
    end = {"finish_reason": "COMPLETE", "usage": {"billed_units": TOKENS, **extra}}
    if not stream:
        return whole({"id": "c", "message": {"role": "assistant", "content": []}, **end})
    return events({"type": "message-start", "id": "c"}, {"type": "message-end", "delta": end})


class Provider(LoopbackServer):
    """A provider with one model and one route of its own name, which sends `reply`."""

    def __init__(self, gateway, **settings):
        super().__init__()
        self.gateway, self.name, self.reply = gateway, f"p{uuid4().hex[:8]}", None
        gateway.admin.provider(self.name, self.url, credential="sk-test", **settings)
        gateway.admin.model(self.name, self.name)
        gateway.admin.route(self.name, self.name)
        self.key = {"x-quorate-key": gateway.admin.key(passthrough=[self.name])["secret"]}

    def answer(self, *_):
        return 200, {"content-type": self.reply[0], "connection": "close"}, self.reply[1]

    def ask(self, reply, path="v1/chat/completions", **fields):
        self.reply = reply
        body = {"model": self.name, **({"input": "Hi"} if "responses" in path else {"messages": HI, "max_tokens": 9})}
        return httpx.post(f"{self.gateway.url}/{path}", json=body | fields, headers=self.key).raise_for_status()


def counted(gateway, provider):
    series = rf'^quorate_unknown_usage_total\{{provider="{provider}",counter="(.*)"\}} (\d+)$'
    found = re.findall(series, httpx.get(f"{gateway.admin_url}/metrics").text, re.MULTILINE)
    return {counter: int(count) for counter, count in found}


@pytest.mark.parametrize(
    ("vendor", "reply", "path"),
    [
        ("groq", chat, "chat/completions"),
        ("groq", chat, "messages"),
        ("openai", responses, "responses"),
        ("anthropic", anthropic, "messages"),
        ("anthropic", anthropic, "chat/completions"),
        ("gemini", gemini, "chat/completions"),
        ("bedrock", bedrock, "chat/completions"),
        ("cohere", cohere, "responses"),
    ],
)
def test_an_unknown_counter_is_counted_once_for_each_response(gateway, vendor, reply, path):
    with Provider(gateway, vendor=vendor) as provider:
        for stream, so_far in ((False, 1), (True, 2)):
            provider.ask(reply({}, stream), f"v1/{path}", stream=stream)
            provider.ask(reply(NEW, stream), f"v1/{path}", stream=stream)
            assert counted(gateway, provider.name) == {"extras.faxes": so_far}


def test_the_alert_names_the_provider_and_the_counter_and_the_rest_is_charged(gateway):
    with Provider(gateway, vendor="openai") as provider:
        usual = provider.ask(responses({}, False), "v1/responses")
        new = provider.ask(responses({}, False, tool_usage={"fax": {"pages": 2}}), "v1/responses")
    assert new.headers["x-quorate-cost-usd"] == usual.headers["x-quorate-cost-usd"]

    def alerts():
        return [it for it in gateway.admin.items("/alerts") if it["subject"] == f"provider:{provider.name}"]

    eventually(alerts, what="the alert")
    (alert,) = alerts()
    assert (alert["kind"], alert["details"]) == ("unknown_usage", {"counter": "tool_usage.fax.pages"})
    assert provider.name in alert["message"] and "tool_usage.fax.pages" in alert["message"]


def test_a_provider_cannot_make_many_series(gateway):
    with Provider(gateway) as provider:
        for number in range(20):
            provider.ask(chat({f'n"{number}': 1}, False))
        assert counted(gateway, provider.name) == {f"n_{number}": 1 for number in range(16)} | {"other": 4}


def test_nothing_is_counted_at_a_vendor_that_states_its_bill(gateway):
    with Provider(gateway, vendor="openrouter") as provider:
        assert provider.ask(chat(NEW | {"cost": 0.5}, False)).headers["x-quorate-cost-usd"] == "0.5"
        assert counted(gateway, provider.name) == {}


def test_passthrough_is_watched_too(gateway):
    with Provider(gateway) as provider:
        provider.ask(chat(NEW, False), f"passthrough/{provider.name}/chat/completions")
        eventually(lambda: counted(gateway, provider.name) == {"extras.faxes": 1}, what="the counter")


def test_a_background_response_is_watched_when_it_is_settled(gateway):
    with Provider(gateway, vendor="openai") as provider:
        queued = whole({"id": "resp_1", "status": "queued", "output": []})
        created = provider.ask(queued, "v1/responses", background=True).json()
        provider.reply = responses(NEW, False)
        httpx.get(f"{gateway.url}/v1/responses/{created['id']}", headers=provider.key).raise_for_status()
        eventually(lambda: counted(gateway, provider.name).keys() == {"extras.faxes"}, 60, "the counter")


def test_a_realtime_session_is_watched_too(gateway):
    def session(socket):
        socket.send(json.dumps({"type": "session.created", "session": {"type": "realtime", "audio": {"input": {}}}}))
        usage = TOKENS | NEW | {"input_token_details": {"text_tokens": 10}}
        socket.recv(timeout=20)
        socket.send(json.dumps({"type": "response.created"}))
        socket.send(json.dumps({"type": "response.done", "response": {"status": "completed", "usage": usage}}))

    with serve(session, "127.0.0.1", 0) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        gateway.admin.provider("voice", f"http://127.0.0.1:{server.socket.getsockname()[1]}")
        gateway.admin.model("voice", "voice")
        gateway.admin.route("voice", "voice")
        url, key = gateway.url.replace("http", "ws", 1), {"x-quorate-key": gateway.admin.key()["secret"]}
        with connect(f"{url}/v1/realtime?model=voice", additional_headers=key) as socket:
            socket.send(json.dumps({"type": "response.create"}))
            while json.loads(socket.recv(timeout=20))["type"] != "response.done":
                pass
    assert counted(gateway, "voice") == {"extras.faxes": 1}
