"""How long is waited for an answer: by clients, who hear meanwhile that somebody is there; for providers, and for a request as a whole."""

import time

import anthropic
import httpx
import openai
import pytest

from support.admin import TIMEOUTS
from support.cluster import Cluster

MESSAGES = [{"role": "user", "content": "hello"}]
SILENCE_MS = 200
CONFIG = f"[limits]\nkeep_alive_ms = {SILENCE_MS}\n"
SIGN = ": keep-alive"


@pytest.fixture(scope="module")
def impatient(tmp_path_factory):
    """Three nodes whose clients are told early that somebody is there."""
    folder = tmp_path_factory.mktemp("impatient")
    config = folder / "own.toml"
    config.write_text(CONFIG)
    cluster = Cluster(folder, config=config)
    yield cluster
    cluster.stop()


@pytest.fixture(scope="module")
def key(impatient):
    return impatient.admin.key()


@pytest.fixture
def route(impatient, providers, request):
    """Makes a route to a provider that hangs, and to others after it."""

    def make(*others, **timeouts):
        name, hanging = request.node.name.removeprefix("test_")[:60], providers()
        hanging.behave(hang=True)
        for number, provider in enumerate((hanging, *others)):
            impatient.admin.provider(f"{name}-{number}", provider.url, timeouts={**TIMEOUTS, **({} if number else timeouts)})
            impatient.admin.model(f"{name}-{number}", f"{name}-{number}")
        impatient.admin.route(name, *(f"{name}-{number}" for number in range(1 + len(others))))
        return name

    return make


def ask(cluster, key, model, headers=None, **fields):
    headers = {"authorization": f"Bearer {key['secret']}", **(headers or {})}
    body = {"model": model, "messages": MESSAGES, **fields}
    return httpx.post(f"{cluster.nodes[0].client_url}/v1/chat/completions", json=body, headers=headers, timeout=30)


def test_a_client_hears_that_somebody_is_there_while_targets_are_tried(impatient, key, providers, route):
    name = route(providers(), first_byte_ms=1_000)
    answer = ask(impatient, key, name, stream=True)
    lines = answer.text.splitlines()
    assert answer.status_code == 200 and "x-request-id" in answer.headers
    assert lines.count(SIGN) >= 3 and lines[0] == SIGN, "at once, and then again and again"
    assert lines[-2] == "data: [DONE]" and "error" not in answer.text


def test_a_stream_that_pauses_says_so(impatient, key, providers):
    slow = providers()
    impatient.admin.serve("slow", slow.url)
    slow.behave(chunks=3, chunk_delay_ms=3 * SILENCE_MS)
    lines = ask(impatient, key, "slow", stream=True).text.splitlines()
    assert lines[0].startswith("data:") and lines.count(SIGN) >= 2
    assert ask(impatient, key, "slow").json()["choices"], "an answer in one piece has no place for it"


def test_a_failure_that_comes_late_is_an_error_for_every_sdk(impatient, key, route):
    name, node = route(first_byte_ms=600), impatient.nodes[0]
    with pytest.raises(openai.APIError, match="did not respond in time"):
        list(node.sdk(key).chat.completions.create(model=name, messages=MESSAGES, stream=True))
    claude = anthropic.Anthropic(base_url=node.client_url, api_key=key["secret"], max_retries=0)
    with pytest.raises(anthropic.APIError, match="did not respond in time"):
        list(claude.messages.create(model=name, messages=MESSAGES, max_tokens=9, stream=True))
    contents = {"contents": [{"parts": [{"text": "hello"}]}]}
    url = f"{node.client_url}/v1beta/models/{name}:streamGenerateContent?alt=sse"
    told = httpx.post(url, json=contents, headers={"x-goog-api-key": key["secret"]}, timeout=30)
    assert told.status_code == 504 and "did not respond in time" in told.text, "it has no signs, so the status still tells"
    assert SIGN not in told.text, "Google's SDK for Python takes comments for data"


def test_an_attempt_that_takes_too_long_in_all_is_followed_by_another_one(impatient, key, providers, route):
    good = providers()
    name = route(good, total_ms=500)
    assert ask(impatient, key, name).status_code == 200
    assert len(good.entries()) == 1


def test_a_request_ends_with_all_its_attempts_when_its_time_is_over(impatient, key, providers, route):
    good = providers()
    name = route(good, first_byte_ms=400)
    good.behave(hang=True)
    begun = time.monotonic()
    answer = ask(impatient, key, name, {"x-quorate-timeout-ms": "1000"})
    assert (answer.status_code, answer.json()["error"]["code"]) == (504, "deadline_exceeded")
    assert answer.headers["x-should-retry"] == "false", "it may be billed"
    assert 0.9 < time.monotonic() - begun < 5
    assert good.stats()["requests"] == 1, "the second one had what was left"


def test_a_stream_ends_when_the_time_of_its_request_is_over(impatient, key, providers):
    slow = providers()
    impatient.admin.serve("endless", slow.url)
    slow.behave(chunks=1_000, completion_tokens=1_000, chunk_delay_ms=50)
    answer = ask(impatient, key, "endless", {"x-quorate-timeout-ms": "1000"}, stream=True)
    assert answer.text.startswith("data:") and "deadline_exceeded" in answer.text
