"""Providers that fail in every way: who is asked next, and that the ledger says what the providers bill, never less."""

import json
import time
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

from support.canned import Canned, event, head, whole
from support.metrics import metric
from support.processes import resident_mib
from support.wait import eventually

MESSAGES = [{"role": "user", "content": "hello"}]
LIMIT = 1_000_000
REQUESTS = 12
MAX_TOKENS = 50
# What the first provider does; whether the second one answers in its place; whether the first one says what it bills. Where it does not, the ledger says
# the most that it can be.
FAULTS = {
    "none": ({}, False, True),
    "429-before-content": ({"error_rate": 1, "error_status": 429}, True, True),
    "429-with-a-pause-for-all-nodes": ({"error_rate": 1, "error_status": 429, "retry_after_s": 60}, True, True),
    "500-now-and-then": ({"error_rate": 0.5}, None, True),
    "dead-key": ({"accepts_key": "another"}, True, True),
    "slow-drip": ({"chunk_delay_ms": 20, "chunks": 10}, False, True),
    "stall-before-content": ({"stall_after_chunks": 0}, True, False),
    "stall-with-keep-alives": ({"stall_after_chunks": 0, "keep_alive_ms": 50}, True, False),
    "cut-after-content": ({"cut_after_chunks": 2}, False, False),
    "stall-after-content": ({"stall_after_chunks": 2}, False, False),
}
TIMEOUTS = {"connect_ms": 1_000, "first_byte_ms": 500, "idle_ms": 500, "total_ms": 30_000}


@pytest.fixture
def pair(cluster, providers, request):
    """A route over two providers of this test, and a key with a budget."""
    name, both = f"fault-{request.node.callspec.id}", (providers(), providers())
    timeouts = TIMEOUTS if "stall" in name else dict.fromkeys(TIMEOUTS, 30_000)
    for number, provider in enumerate(both):
        cluster.admin.provider(f"{name}-{number}", provider.url, timeouts=timeouts)
        cluster.admin.model(f"{name}-{number}", f"{name}-{number}")
    cluster.admin.route(name, f"{name}-0", f"{name}-1")
    return name, cluster.admin.key(budgets=[{"unit": "tokens", "limit": LIMIT}]), *both


def body_of(model):
    return json.dumps({"model": model, "messages": MESSAGES, "stream": True, "max_tokens": MAX_TOKENS}).encode()


def bound_of(model):
    """The most tokens that such a request can cost: its bytes, some for what surrounds them, the longest answer."""
    return len(body_of(model)) + 8 + 8 + MAX_TOKENS


def stream(node, key, model):
    """Whether a stream ended as it should, and not with an error."""
    headers = {"authorization": f"Bearer {key['secret']}"}
    answer = httpx.post(f"{node.client_url}/v1/chat/completions", content=body_of(model), headers=headers, timeout=60)
    assert answer.status_code == 200, answer.text
    events = [line.removeprefix("data: ") for line in answer.text.splitlines() if line.startswith("data: ")]
    return not any("error" in json.loads(event) for event in events if event != "[DONE]")


@pytest.mark.parametrize("fault", FAULTS)
def test_the_ledger_says_what_providers_bill_whatever_they_do(cluster, pair, fault):
    name, key, first, second = pair
    behaviour, is_replaced, says_its_bill = FAULTS[fault]
    first.behave(**behaviour)
    with ThreadPoolExecutor(REQUESTS) as pool:
        ends = list(pool.map(lambda number: stream(cluster.nodes[number % 3], key, name), range(REQUESTS)))
    is_cut = fault.endswith("after-content")
    assert ends == [not is_cut] * REQUESTS
    by_second = len(second.entries())
    assert by_second == {True: REQUESTS, False: 0}.get(is_replaced, by_second)
    for provider in (first, second):
        provider.wait_until_idle()
    by_first = first.billed_tokens() if says_its_bill else len(first.entries()) * bound_of(name)
    assert first.billed_tokens() <= by_first
    until_charged(cluster, key, by_first + second.billed_tokens())


@pytest.mark.parametrize("status", [429, 503])
def test_nothing_is_sent_or_charged_while_all_targets_cool_down(cluster, pair, status):
    name, key, *both = pair
    node, headers = cluster.nodes[0], {"authorization": f"Bearer {key['secret']}"}
    for provider in both:
        provider.behave(error_rate=1, error_status=status, retry_after_s=60)
    failed, cooled = (httpx.post(f"{node.client_url}/v1/chat/completions", content=body_of(name), headers=headers) for _ in range(2))
    assert (failed.status_code, cooled.json()["error"]["code"]) == (status, "providers_cooling_down")
    assert [(provider.stats()["requests"], provider.billed_tokens()) for provider in both] == [(1, 0)] * 2
    # Once this one is in the ledger, all before it are.
    healthy = cluster.serve(f"{name}-healthy")
    assert stream(node, key, f"{name}-healthy")
    until_charged(cluster, key, cluster.provider.billed_tokens(healthy))


def until_charged(cluster, key, charged):
    budget = cluster.admin.budget_of(key)
    eventually(lambda: cluster.admin.explain(budget)["used"] == charged, what=f"{charged} tokens in the ledger")


OVERLOADED = event({"error": {"message": "overloaded", "type": "server_error", "code": 529}})
CONTENT = event({"id": "c", "choices": [{"index": 0, "delta": {"content": "hi"}, "finish_reason": None}]})
STREAM = head(200, "text/event-stream")
# What comes before an answer and is none: a role, what filters found in the prompt, the head of a message.
PREAMBLES = {
    "nothing": ("openai", [], OVERLOADED),
    "role": ("openai", [event({"id": "c", "choices": [{"index": 0, "delta": {"role": "assistant", "content": ""}, "finish_reason": None}]})], OVERLOADED),
    "filters": ("openai", [event({"id": "", "choices": [], "prompt_filter_results": [{"prompt_index": 0}]})], OVERLOADED),
    "message": (
        "anthropic",
        [
            event({"type": "message_start", "message": {"id": "m", "model": "x", "content": [], "usage": {"input_tokens": 3, "output_tokens": 1}}}),
            event({"type": "content_block_start", "index": 0, "content_block": {"type": "text", "text": ""}}),
        ],
        b"event: error\n" + event({"type": "error", "error": {"type": "overloaded_error", "message": "Overloaded"}}),
    ),
}


@pytest.fixture
def canned():
    provider = Canned()
    yield provider
    provider.stop()


def route_to(cluster, name, canned, *others, **provider):
    """A route to a provider of which the test writes every byte, and to others after it."""
    for number, url in enumerate([canned.url, *(other.url for other in others)]):
        cluster.admin.provider(f"{name}-{number}", url, **({} if number else provider))
        cluster.admin.model(f"{name}-{number}", f"{name}-{number}")
    cluster.admin.route(name, *(f"{name}-{number}" for number in range(1 + len(others))))


@pytest.mark.parametrize("preamble", PREAMBLES)
def test_another_provider_answers_for_one_that_fails_before_there_is_content(cluster, providers, canned, preamble):
    dialect, before, failure = PREAMBLES[preamble]
    good, key, name = providers(), cluster.admin.key(budgets=[{"unit": "tokens", "limit": LIMIT}]), f"before-{preamble}"
    route_to(cluster, name, canned, good, dialect=dialect)
    canned.answer(f"{name}-0", STREAM, *before, failure)
    assert stream(cluster.nodes[0], key, name)
    assert len(good.entries()) == 1
    until_charged(cluster, key, good.billed_tokens())


def test_an_error_after_content_ends_the_stream(cluster, providers, canned):
    node, good, key = cluster.nodes[0], providers(), cluster.admin.key(budgets=[{"unit": "tokens", "limit": LIMIT}])
    route_to(cluster, "after", canned, good)
    canned.answer("after-0", STREAM, CONTENT, OVERLOADED)
    n_cut = metric(node, "quorate_streams_cut_total")
    assert not stream(node, key, "after")
    assert not good.entries()
    until_charged(cluster, key, bound_of("after"))
    assert metric(node, "quorate_streams_cut_total") == n_cut + 1
    assert cluster.logged(node, "after") == [("stream ended before the response was complete", "after-0")]


def test_no_provider_is_passed_over_in_silence(cluster, providers, canned):
    node, key = cluster.nodes[0], cluster.admin.key()
    good = providers()
    for name, answer in {"503": [whole(503, {})], "inside": [STREAM, OVERLOADED], "empty": [STREAM]}.items():
        route_to(cluster, f"silent-{name}", canned, good)
        canned.answer(f"silent-{name}-0", *answer)
        assert stream(node, key, f"silent-{name}")
        assert cluster.logged(node, f"silent-{name}") == [("provider returned an error", f"silent-{name}-0")]


@pytest.mark.parametrize("end", [(), (OVERLOADED,)], ids=["cut", "error"])
def test_a_provider_that_ends_no_stream_cools_down_until_it_does(cluster, providers, canned, end):
    node, good, key, name = cluster.nodes[0], providers(), cluster.admin.key(), f"cutting-{len(end)}"
    route_to(cluster, name, canned, good)
    canned.answer(f"{name}-0", STREAM, CONTENT, *end)
    eventually(lambda: stream(node, key, name), 30, "a stream that is whole")
    assert len(good.entries()) == 1
    canned.answer(f"{name}-0", STREAM, CONTENT, b"data: [DONE]\n\n")
    asked = canned.asked(f"{name}-0")
    eventually(lambda: stream(node, key, name) and canned.asked(f"{name}-0") > asked, 30, "a trial")
    asked = canned.asked(f"{name}-0")
    assert all(stream(node, key, name) for _ in range(5))
    assert canned.asked(f"{name}-0") == asked + 5


def test_nobody_cools_down_for_streams_that_their_prompts_end(cluster, providers, canned):
    node, good, key = cluster.nodes[0], providers(), cluster.admin.key()
    route_to(cluster, "prompted", canned, good)
    canned.answer("prompted-0", STREAM, CONTENT, event({"error": {"message": "the model called no such tool", "type": "invalid_request_error"}}))
    # Longer than a provider may do nothing but fail.
    until = time.monotonic() + 2
    while time.monotonic() < until or canned.asked("prompted-0") < 5:
        assert not stream(node, key, "prompted")
    assert not good.entries()


def test_an_event_may_hold_a_whole_picture(cluster, canned):
    route_to(cluster, "picture", canned)
    picture = event({"choices": [{"index": 0, "delta": {"images": [{"image_url": {"url": "data:image/png;base64," + "A" * (6 << 20)}}]}}]})
    canned.answer("picture-0", STREAM, CONTENT, picture, b"data: [DONE]\n\n")
    assert stream(cluster.nodes[0], cluster.admin.key(), "picture")


def test_nobody_cools_down_for_hanging_up_on_clients_that_do_not_read(cluster, providers, canned):
    node, good, key = cluster.nodes[0], providers(), cluster.admin.key()
    route_to(cluster, "lagging", canned, good)
    # More than sockets hold, and no end.
    canned.answer("lagging-0", STREAM, *[event({"choices": [{"index": 0, "delta": {"content": "a" * (1 << 20)}}]})] * 40)
    for _ in range(4):
        url, headers = f"{node.client_url}/v1/chat/completions", {"authorization": f"Bearer {key['secret']}"}
        with httpx.stream("POST", url, content=body_of("lagging"), headers=headers, timeout=60) as answer:
            time.sleep(3)
            assert b"provider_unreachable" in answer.read()[-1_000:]
    assert not good.entries()


def ask(node, key, model, **headers):
    headers = {"authorization": f"Bearer {key['secret']}", **headers}
    return httpx.post(f"{node.client_url}/v1/chat/completions", content=body_of(model), headers=headers, timeout=60)


def test_an_error_inside_a_stream_is_told_with_its_status_and_not_repeated_to_who_asks_again(cluster, canned):
    node, key = cluster.nodes[0], cluster.admin.key()
    route_to(cluster, "status", canned)
    canned.answer("status-0", STREAM, OVERLOADED)
    failed = ask(node, key, "status", **{"idempotency-key": "once"})
    assert (failed.status_code, failed.headers["content-type"]) == (529, "application/json")
    assert failed.json()["error"]["message"] == "overloaded"
    canned.answer("status-0", STREAM, CONTENT, b"data: [DONE]\n\n")
    again = ask(node, key, "status", **{"idempotency-key": "once"})
    assert again.status_code == 200 and "hi" in again.text


def test_what_a_provider_has_against_us_is_never_told_as_if_it_were_the_client(cluster, canned):
    node, key = cluster.nodes[0], cluster.admin.key()
    refusal = {"error": {"message": "User not found.", "code": 401}}
    for name, answer in (("whole", [whole(200, refusal)]), ("stream", [STREAM, event(refusal)])):
        route_to(cluster, f"unknown-{name}", canned)
        canned.answer(f"unknown-{name}-0", *answer)
        failed = ask(node, key, f"unknown-{name}")
        assert (failed.status_code, failed.json()["error"]["code"]) == (502, "upstream_credentials_exhausted")


def test_comments_before_content_take_no_memory(cluster, canned):
    node, key = cluster.nodes[0], cluster.admin.key()
    route_to(cluster, "flood", canned)
    sizes = []

    class Flood:
        def __iter__(self):
            yield STREAM
            sizes.append(resident_mib(node.pid))
            for _ in range(60):
                yield (b": " + b"x" * 1_000 + b"\n\n") * 1_000
            sizes.append(resident_mib(node.pid))
            yield CONTENT
            yield b"data: [DONE]\n\n"

    canned.server.answers["flood-0"] = Flood()
    assert stream(node, key, "flood")
    before, after = sizes
    assert after - before < 20, "MiB for 60 of comments"


def test_a_stream_that_says_much_before_it_answers_is_passed_on_and_not_kept(cluster, providers, canned):
    good, key = providers(), cluster.admin.key()
    route_to(cluster, "wordy", canned, good)
    long_role = event({"id": "c", "choices": [{"index": 0, "delta": {"role": "assistant"}}], "padding": "x" * 100_000})
    canned.answer("wordy-0", STREAM, *[long_role] * 20, CONTENT, b"data: [DONE]\n\n")
    answer = ask(cluster.nodes[0], key, "wordy")
    assert answer.text.count("padding") == 20 and "hi" in answer.text
    canned.answer("wordy-0", STREAM, *[long_role] * 20, OVERLOADED)
    assert not stream(cluster.nodes[0], key, "wordy"), "the client has some of it"
    assert not good.entries()


def test_a_provider_cannot_speak_in_the_headers_of_the_gateway(cluster, canned):
    route_to(cluster, "chained", canned)
    canned.answer("chained-0", whole(200, {"choices": []}, x_quorate_remaining_usd="7", x_unheard_of="1"))
    headers = cluster.nodes[0].sdk(cluster.admin.key()).chat.completions.with_raw_response.create(model="chained", messages=MESSAGES).headers
    assert "x-unheard-of" in headers and "x-quorate-remaining-usd" not in headers


def test_a_client_that_does_not_read_holds_its_provider_back(cluster, canned):
    piece, pieces = event({"choices": [{"index": 0, "delta": {"content": "a" * 65_536}}]}), 2_000
    progress = [0]

    def parts():
        yield STREAM
        while progress[0] < pieces:
            progress[0] += 1
            yield piece

    def stands_still():
        before = progress[0]
        time.sleep(1)
        return progress[0] == before

    route_to(cluster, "unread", canned)
    canned.server.answers["unread-0"] = parts()
    body, headers = {"model": "unread", "messages": MESSAGES, "stream": True}, {"authorization": f"Bearer {cluster.admin.key()['secret']}"}
    with httpx.stream("POST", f"{cluster.nodes[0].client_url}/v1/chat/completions", json=body, headers=headers, timeout=30) as answer:
        eventually(stands_still, 60, "a provider that cannot write")
        held_at = progress[0]
        assert held_at < pieces / 2, "no more than the buffers of sockets hold"
        assert any(progress[0] > held_at for _ in answer.iter_raw()), "it goes on when the client reads"
