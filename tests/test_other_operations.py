"""Requests that are no conversations: texts to continue, verdicts, rankings, pictures, speech. Those that are not billed by tokens have no bound, and a hard budget refuses them."""

import json

import httpx
import openai
import pytest

from support.canned import HANG, Canned, event, head, whole
from support.wait import eventually

USAGE = {"prompt_tokens": 3, "completion_tokens": 2, "total_tokens": 5}
DONE = b"data: [DONE]\n\n"


def text(said, reason=None, **more):
    return {"id": "cmpl-1", "object": "text_completion", "created": 1, "model": "m", "choices": [{"index": 0, "text": said, "finish_reason": reason}], **more}


# Longer than an event of any other stream may be.
PICTURE = "aGkh" * (5 << 18)


def painted(kind):
    return [head(200, "text/event-stream"), event({"type": f"{kind}.partial_image", "b64_json": "aGk="}), event({"type": f"{kind}.completed", "b64_json": PICTURE})]


ANSWERS = {
    "texts": [whole(200, text("one two", "length", usage=USAGE))],
    "streamed-texts": [
        head(200, "text/event-stream"),
        *map(event, [text("one "), text("two"), text("", "length"), {**text(""), "choices": [], "usage": USAGE}]),
        DONE,
    ],
    "verdicts": [whole(200, {"id": "modr-1", "model": "m", "results": [{"flagged": False, "categories": {}, "category_scores": {}}]})],
    "pictures": [whole(200, {"created": 1, "data": [{"b64_json": "aGk="}]})],
    "streamed-pictures": painted("image_generation"),
    "streamed-edits": painted("image_edit"),
    "broken-pictures": painted("image_generation")[:2],
    "voices": [head(200, "audio/mpeg", length=3) + b"\xff\xf3\x00"],
    "slow-voices": [head(200, "audio/mpeg"), b"\xff\xf3", HANG, b"\x00"],
    "broken-voices": [head(200, "audio/mpeg", length=9), b"\xff\xf3"],
    "voices-in-events": [
        head(200, "text/event-stream"),
        *[event({"type": "speech.audio.delta", "audio": f"{part:04}"}) for part in range(60)],
        event({"type": "speech.audio.done", "usage": {"input_tokens": 3, "output_tokens": 60, "total_tokens": 63}}),
    ],
    "rankings": [whole(200, {"results": [{"index": 1, "relevance_score": 0.9}]})],
}


@pytest.fixture(scope="module")
def provider(cluster):
    canned = Canned()
    cluster.admin.provider("canned", canned.url)
    for name, parts in ANSWERS.items():
        canned.answer(name, *parts)
        cluster.admin.model(name, "canned")
        cluster.admin.route(name, name)
    yield canned
    canned.stop()


@pytest.fixture
def free(cluster, provider):
    return cluster.nodes[0].sdk(cluster.admin.key(label="free"))


@pytest.mark.parametrize("stream", [False, True])
def test_a_text_is_continued_and_charged_by_what_it_used(cluster, provider, stream):
    key = cluster.admin.key(label=f"texts-{stream}", budgets=[{"unit": "tokens", "limit": 1_000}])
    model = "streamed-texts" if stream else "texts"
    answer = cluster.nodes[0].sdk(key).completions.create(model=model, prompt="zero", max_tokens=2, stream=stream)
    chunks = list(answer) if stream else [answer]
    assert "".join(choice.text for chunk in chunks for choice in chunk.choices) == "one two"
    budget = cluster.admin.budget_of(key)
    eventually(lambda: cluster.admin.explain(budget)["used"] == 5, what="five tokens that were used")


@pytest.mark.parametrize("dialect", ["anthropic", "gemini", "bedrock", "cohere"])
def test_a_text_is_continued_by_way_of_chat_within_its_budget(cluster, dialect):
    cluster.admin.provider(dialect, cluster.provider.url, dialect=dialect)
    cluster.admin.model(dialect, dialect)
    cluster.admin.route(dialect, dialect)
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 500}])
    create = cluster.nodes[0].sdk(key).completions.create

    answer = create(model=dialect, prompt="zero", max_tokens=7)
    assert (answer.object, answer.choices[0].finish_reason, len(answer.choices[0].text.split())) == ("text_completion", "length", 7)
    *chunks, last = create(model=dialect, prompt=["zero"], max_tokens=7, stream=True, stream_options={"include_usage": True})
    assert "".join(chunk.choices[0].text for chunk in chunks) == answer.choices[0].text
    with pytest.raises(openai.BadRequestError) as refused:
        create(model=dialect, prompt="zero", max_tokens=7, echo=True)
    assert (refused.value.code, refused.value.param) == ("unsupported_parameter", "echo")
    assert answer.usage.total_tokens + last.usage.total_tokens == cluster.provider.billed_tokens(dialect)

    cluster.provider.behave(completion_tokens=1_000)
    assert create(model=dialect, prompt="zero", max_tokens=1_000).choices[0].finish_reason == "length"
    billed, budget = cluster.provider.billed_tokens(dialect), cluster.admin.budget_of(key)
    assert billed <= 500, "G1"
    eventually(lambda: cluster.admin.explain(budget)["used"] == billed, what="a ledger that says the bill")


def test_a_verdict_is_passed_on(free):
    assert not free.moderations.create(model="verdicts", input="hello").results[0].flagged


def test_pictures_and_speech_and_rankings_are_passed_on_as_they_are(cluster, free, provider):
    assert free.images.generate(model="pictures", prompt="a cat").data[0].b64_json == "aGk="
    assert free.audio.speech.create(model="voices", input="hello", voice="alloy").content == b"\xff\xf3\x00"
    body = {"model": "rankings", "query": "q", "documents": ["a", "b"]}
    answer = httpx.post(f"{cluster.nodes[0].client_url}/v1/rerank", json=body, headers={"authorization": f"Bearer {free.api_key}"})
    assert answer.json()["results"][0]["index"] == 1


def test_pictures_come_in_events_when_they_are_made_or_changed(free):
    made = free.images.generate(model="streamed-pictures", prompt="a cat", stream=True, partial_images=1)
    changed = free.images.edit(model="streamed-edits", prompt="a cat", image=("a.png", b"PNG"), stream=True, partial_images=1)
    for kind, events in {"image_generation": made, "image_edit": changed}.items():
        assert [(said.type, len(said.b64_json)) for said in events] == [(f"{kind}.partial_image", 4), (f"{kind}.completed", len(PICTURE))]


def test_a_stream_that_breaks_before_its_picture_ends_with_an_error(free):
    events = free.images.generate(model="broken-pictures", prompt="a cat", stream=True)
    assert next(events).type == "image_generation.partial_image"
    with pytest.raises(openai.APIError):
        next(events)


def test_a_request_for_a_picture_cannot_name_the_providers_files(free):
    with pytest.raises(openai.NotFoundError) as refused:
        free.images.generate(model="pictures", prompt="a cat", extra_body={"image": {"file_id": "file-1"}})
    assert refused.value.code == "unknown_id"


def test_speech_comes_as_it_is_spoken(free, provider):
    with free.audio.speech.with_streaming_response.create(model="slow-voices", input="hello", voice="alloy") as answer:
        pieces = answer.iter_bytes()
        assert next(pieces) == b"\xff\xf3"
        provider.let_go()
        assert b"".join(pieces) == b"\x00"


def test_speech_that_breaks_off_is_not_taken_for_all_of_it(cluster, free, provider):
    body, headers = {"model": "broken-voices", "input": "hello", "voice": "alloy"}, {"authorization": f"Bearer {free.api_key}"}
    with pytest.raises(httpx.RemoteProtocolError):
        httpx.post(f"{cluster.nodes[0].client_url}/v1/audio/speech", json=body, headers=headers)


def test_speech_in_events_comes_whole(free, provider):
    speech = free.audio.speech.create(model="voices-in-events", input="hello", voice="alloy", stream_format="sse").text
    events = [json.loads(line.removeprefix("data: ")) for line in speech.splitlines() if line]
    assert [said["type"] for said in events] == ["speech.audio.delta"] * 60 + ["speech.audio.done"]


def test_what_is_not_billed_by_tokens_is_refused_on_a_hard_budget(cluster, provider):
    key = cluster.admin.key(label="hard", budgets=[{"unit": "tokens", "limit": 1_000_000}])
    asked = provider.asked("pictures")
    with pytest.raises(openai.BadRequestError) as refused:
        cluster.nodes[0].sdk(key).images.generate(model="pictures", prompt="a cat")
    assert refused.value.code == "unbounded_cost" and provider.asked("pictures") == asked


def test_a_text_is_continued_up_to_max_tokens_and_no_other_limit_is_believed(cluster, provider):
    provider.answer("newer", *ANSWERS["texts"])
    cluster.admin.provider("newer", provider.url)
    cluster.admin.model("newer", "newer", output_limit_parameter="max_completion_tokens")
    cluster.admin.route("newer", "newer")
    create = cluster.nodes[0].sdk(cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_000}])).completions.create
    with pytest.raises(openai.BadRequestError, match="must be max_tokens"):
        create(model="newer", prompt="zero", extra_body={"max_completion_tokens": 1})
    create(model="newer", prompt="zero")
    assert b'"max_tokens":' in provider.last_request(), "the answer is cut to the budget"
