"""OpenAI's Realtime API: what a session costs is what the provider bills, and never more than the budgets of its key allow."""

import base64
import json
import threading
import time
from contextlib import closing

import pytest
from websockets.exceptions import ConnectionClosed, InvalidStatus
from websockets.sync.client import connect
from websockets.sync.server import serve as serve_sockets

from support.admin import PRICE, TIMEOUTS
from support.canned import Canned
from support.command import done
from support.wait import eventually

SOUND = {**PRICE, "cached_input": "0.5", "audio_input": "32", "cached_audio_input": "0.4", "audio_output": "64"}
SPEECH, SILENCE = (base64.b64encode(bytes([byte]) * 9_600).decode() for byte in (7, 0))
BOUND_S = 2.0


def serve(cluster, name, *urls):
    """A route to one model on each address, whose sound has its prices."""
    for number, url in enumerate(urls or [cluster.provider.url]):
        cluster.admin.provider(f"{name}-{number}", url, timeouts=TIMEOUTS)
        cluster.admin.model(f"{name}-{number}", f"{name}-{number}", price=SOUND)
    cluster.admin.route(name, *(f"{name}-{number}" for number in range(len(urls or [None]))))


class Talk:
    """A session as any WebSocket client has it."""

    def __init__(self, node, key, model, **options):
        url = node.client_url.replace("http://", "ws://") + f"/v1/realtime?model={model}"
        options = options or {"additional_headers": {"authorization": f"Bearer {key['secret']}"}}
        self.socket = connect(url, open_timeout=20, **options)
        self.created = self.until("session.created")[-1]

    def say(self, kind, **fields):
        self.socket.send(json.dumps({"type": kind, **fields}))

    def until(self, *kinds):
        """All events up to the first of these."""
        events = []
        while not events or events[-1]["type"] not in kinds:
            events.append(json.loads(self.socket.recv(timeout=20)))
        return events

    def write(self, text):
        self.say("conversation.item.create", item={"type": "message", "role": "user", "content": [{"type": "input_text", "text": text}]})

    def ask(self, **response):
        self.say("response.create", event_id="mine", response={"output_modalities": ["text"], **response})
        return self.until("response.done", "error")[-1]

    def speak(self):
        for sound in (SPEECH, SILENCE):
            self.say("input_audio_buffer.append", audio=sound)

    def end(self):
        """The last error event, and how the connection was closed."""
        told = self.until("error")[-1]["error"]["code"]
        with pytest.raises(ConnectionClosed) as closed:
            self.socket.recv(timeout=20)
        return told, closed.value.rcvd.code

    def close(self):
        self.socket.close()


def used(cluster, key):
    return cluster.admin.explain(cluster.admin.budget_of(key))["used"]


def test_a_conversation_with_the_official_sdk_is_charged_what_the_provider_bills(cluster):
    serve(cluster, "talk")
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    with cluster.nodes[0].sdk(key).realtime.connect(model="talk") as connection:
        created = connection.recv()
        assert (created.type, created.session.model) == ("session.created", "talk")
        assert created.session.audio.input.turn_detection.create_response
        connection.session.update(session={"type": "realtime", "output_modalities": ["text"]})
        for question in ("hello?", "and then?"):
            content = [{"type": "input_text", "text": question}]
            connection.conversation.item.create(item={"type": "message", "role": "user", "content": content})
            connection.response.create()
            said = ""
            for event in connection:
                if event.type == "response.output_text.delta":
                    said += event.delta
                if event.type == "response.done":
                    break
            assert len(said.split()) == event.response.usage.output_tokens == 20
    billed = cluster.provider.billed_tokens("talk-0")
    eventually(lambda: used(cluster, key) == billed, what="a budget that says what the bill says")


def test_speech_is_answered_when_it_has_ended_and_charged_by_what_is_text_sound_and_cached(cluster):
    serve(cluster, "speak")
    key = cluster.admin.key(budgets=[{"unit": "usd", "limit": "20"}])
    protocols = ["realtime", f"openai-insecure-api-key.{key['secret']}"]
    cost = 0
    with closing(Talk(cluster.nodes[1], key, "speak", subprotocols=protocols)) as talk:
        assert talk.socket.subprotocol == "realtime"
        for _ in range(2):
            talk.speak()
            events = talk.until("response.done")
            kinds = [event["type"] for event in events]
            assert kinds.index("input_audio_buffer.committed") < kinds.index("response.created")
            sound = "".join(event["delta"] for event in events if event["type"] == "response.output_audio.delta")
            assert sound == "c291bmQ=" * 20
            cost += micros(events[-1]["response"]["usage"])
    assert len(cluster.provider.entries("speak-0")) == 2, "the provider answers nobody by itself"
    eventually(lambda: used(cluster, key) == f"{cost / 1_000_000:.9f}".rstrip("0"), what="a budget that was charged each class")


def micros(usage):
    """What an answer costs by its classes, in millionths of a dollar."""
    heard, said = usage["input_token_details"], usage["output_token_details"]
    cached = heard["cached_tokens_details"]
    text = (heard["text_tokens"] - cached["text_tokens"]) * 1 + cached["text_tokens"] * 0.5 + said["text_tokens"] * 2
    return text + (heard["audio_tokens"] - cached["audio_tokens"]) * 32 + cached["audio_tokens"] * 0.4 + said["audio_tokens"] * 64


def test_an_answer_is_cut_to_what_is_left_and_the_next_is_refused_while_the_session_goes_on(cluster):
    serve(cluster, "spend")
    limit = 6_000
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": limit}])
    cluster.provider.behave(completion_tokens=4_096)
    with closing(Talk(cluster.nodes[0], key, "spend")) as talk:
        talk.write("tell me everything")
        answers = [talk.ask() for _ in range(3)]
        assert [answer["type"] for answer in answers] == ["response.done", "error", "error"]
        refused = answers[1]["error"]
        assert (refused["type"], refused["event_id"]) == ("insufficient_quota", "mine")
        talk.speak()
        assert talk.until("error")[-1]["error"]["type"] == "insufficient_quota", "nor is speech answered"
        talk.write("are you still there?")
        talk.until("conversation.item.added")
    assert 256 < cluster.provider.billed_tokens("spend-0") <= limit
    assert used(cluster, key) == cluster.provider.billed_tokens("spend-0")
    poor = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 10}])
    with pytest.raises(InvalidStatus) as refused:
        Talk(cluster.nodes[0], poor, "spend")
    assert refused.value.response.status_code == 429


def test_what_cannot_be_bounded_is_refused_on_budgets_alone(cluster):
    serve(cluster, "write")
    limited = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    session = {"type": "realtime", "audio": {"input": {"transcription": {"model": "whisper-1"}}}}
    for key, expected in ((limited, "error"), (cluster.admin.key(), "session.updated")):
        with closing(Talk(cluster.nodes[0], key, "write")) as talk:
            talk.say("session.update", session=session)
            event = talk.until("error", "session.updated")[-1]
            assert event["type"] == expected
            assert expected != "error" or event["error"]["code"] == "unbounded_cost"
            assert talk.ask()["type"] == "response.done", "it goes on"


def test_a_revoked_key_ends_the_session_and_what_it_had_is_charged(cluster):
    serve(cluster, "cut")
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}], on_revocation="cut_streams")
    budget = cluster.admin.budget_of(key)
    cluster.provider.behave(completion_tokens=1_000, chunks=1_000, chunk_delay_ms=20)
    with closing(Talk(cluster.nodes[2], key, "cut")) as talk:
        talk.say("response.create")
        talk.until("response.output_audio.delta")
        cluster.admin.revoke(key)
        revoked = time.monotonic()
        assert talk.end() == ("invalid_api_key", 1008)
        assert time.monotonic() - revoked < BOUND_S
    cluster.provider.wait_until_idle()
    billed = cluster.provider.billed_tokens("cut-0")
    assert 0 < billed < 1_000
    eventually(lambda: cluster.admin.explain(budget)["used"] == billed, what="what was said until then")


def test_a_client_that_leaves_in_the_middle_of_an_answer_pays_what_was_said(cluster):
    serve(cluster, "leave")
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    cluster.provider.behave(completion_tokens=1_000, chunks=1_000, chunk_delay_ms=20)
    with closing(Talk(cluster.nodes[0], key, "leave")) as talk:
        talk.say("response.create")
        talk.until("response.output_audio.delta")
        assert talk.ask()["error"]["code"] == "conversation_already_has_active_response"
    cluster.provider.wait_until_idle()
    billed = cluster.provider.billed_tokens("leave-0")
    assert 0 < billed < 1_000
    eventually(lambda: used(cluster, key) == billed, what="a budget that says what the bill says")


def test_a_session_begins_with_the_first_provider_that_is_there_and_has_such_sessions(cluster):
    without = Canned()
    serve(cluster, "reach", "http://127.0.0.1:1", without.url, cluster.provider.url)
    with closing(Talk(cluster.nodes[0], cluster.admin.key(), "reach")) as talk:
        assert talk.socket.response.headers["x-quorate-model"] == "reach-2"
        assert talk.ask()["type"] == "response.done"


def test_who_may_not_begin_a_session_is_told_so_before_it_begins(cluster):
    serve(cluster, "door")
    key, node = cluster.admin.key(allowed_models=["door"]), cluster.nodes[0]
    unknown = {"secret": "qk_nobody"}
    for who, model, status in ((unknown, "door", 401), (key, "other", 403), (key, "door&intent=transcription", 400)):
        with pytest.raises(InvalidStatus) as refused:
            Talk(node, who, model)
        assert refused.value.response.status_code == status


@pytest.mark.timeout(120)
def test_a_node_that_is_drained_ends_its_sessions_between_two_answers(cluster):
    serve(cluster, "drain")
    node = cluster.followers()[0]
    cluster.provider.behave(completion_tokens=40, chunks=40, chunk_delay_ms=50)
    with closing(Talk(node, cluster.admin.key(), "drain")) as talk:
        talk.say("response.create")
        talk.until("response.created")
        done(cluster, "node", "drain", f"node-{node.id}", "--yes")
        assert talk.until("response.done")[-1]["response"]["status"] == "completed"
        assert talk.end() == ("not_ready", 1012)
    done(cluster, "node", "undrain", f"node-{node.id}", "--yes")


def test_the_budgets_of_a_provider_hold_for_sessions_of_a_key_without_any(cluster):
    serve(cluster, "shared")
    limit = lambda unit, limit: cluster.admin.call("POST", "/budgets", {"subject": "provider:shared-0", "unit": unit, "limit": limit})  # noqa: E731
    tokens, _, _ = limit("tokens", 1_000_000), limit("permits", 1), limit("requests", 2)
    key, node = cluster.admin.key(), cluster.nodes[0]
    with closing(Talk(node, key, "shared")) as talk:
        talk.speak()
        talk.until("response.done")
        with pytest.raises(InvalidStatus, match="503"):
            Talk(node, key, "shared")
    billed = cluster.provider.billed_tokens("shared-0")
    eventually(lambda: cluster.admin.explain(tokens)["used"] == billed > 0, what="a budget that says what the bill says")
    Talk(node, key, "shared").close()


@pytest.mark.parametrize(
    ("first", "logged"),
    [("invalid_api_key", "the provider refuses our credentials"), ("model_not_found", "provider returned an error"), (None, "provider returned an error")],
)
def test_a_provider_that_opens_a_socket_and_no_session_is_not_passed_over_in_silence(cluster, first, logged):
    def refuse(socket):
        if first:
            socket.send(json.dumps({"type": "error", "error": {"type": "invalid_request_error", "code": first, "message": "no"}}))

    node, name = cluster.nodes[0], f"refusing-{first}".lower()
    with serve_sockets(refuse, "127.0.0.1", 0) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        serve(cluster, name, f"http://127.0.0.1:{server.socket.getsockname()[1]}", cluster.provider.url)
        with closing(Talk(node, cluster.admin.key(), name)) as talk:
            assert talk.socket.response.headers["x-quorate-provider"] == f"{name}-1"
    assert cluster.logged(node, name) == [(logged, f"{name}-0")]
