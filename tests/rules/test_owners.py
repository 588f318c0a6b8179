"""What one client's request makes a provider store, that client can use again, and no other."""

import re
from contextlib import contextmanager
from uuid import uuid4

import httpx
import pytest

from support.command import shown as command
from support.scripted import ScriptedProvider

pytestmark = pytest.mark.one_node

HI = {"role": "user", "content": "Hi"}
USAGE = {"input_tokens": 1, "output_tokens": 1}
REASONING_ID = "rs_" + "0a" * 25

OUTPUT = {"type": "code_execution_result", "stdout": "", "content": [{"type": "code_execution_output", "file_id": "file_own"}]}
RESULT = {"type": "code_execution_tool_result", "tool_use_id": "t", "content": OUTPUT}
END = {"stop_reason": "end_turn", "container": {"id": "container_own"}}
MESSAGE = {"id": "msg_own", "type": "message", "model": "m", "role": "assistant", "content": [], "usage": USAGE}
ITEMS = [
    {"type": "reasoning", "id": REASONING_ID, "summary": []},
    {"type": "code_interpreter_call", "id": "ci_1", "container_id": "cntr_own"},
    {"type": "image_generation_call", "id": "ig_own", "result": "aGk="},
    {"type": "message", "id": "msg_1", "content": [{"type": "output_text", "text": "", "annotations": [{"file_id": "cfile_own"}]}]},
]
RESPONSE = {"id": "resp_own", "object": "response", "status": "completed", "output": ITEMS, "usage": USAGE}
SPOKEN = {"role": "assistant", "audio": {"id": "audio_own", "data": "aGk="}}

CLAUDE = ("anthropic", "messages", {"messages": [HI], "max_tokens": 9})
CODE = ("anthropic", "messages", {**CLAUDE[2], "tools": [{"type": "code_execution_20250825", "name": "c"}]})
SEARCH = ("anthropic", "messages", {**CLAUDE[2], "tools": [{"type": "web_search_20260209", "name": "s"}]})
GPT = ("openai", "responses", {"input": "Hi"})
AUDIO = ("openai", "chat/completions", {"messages": [HI], "modalities": ["text", "audio"]})


def added(tool):
    return {"type": "configuration_update", "tools": {"add": [{"definition": tool}]}}


# The first request, the provider's id in its response, and the fields that use the object again.
OBJECTS = {
    "container": (CODE, "container_own", lambda it: {"container": it}),
    "search container": (SEARCH, "container_own", lambda it: {"container": {"id": it}}),
    "output file": (CODE, "file_own", lambda it: {"messages": [{**HI, "content": [{"type": "container_upload", "file_id": it}]}]}),
    "interpreter": (GPT, "cntr_own", lambda it: {"tools": [{"type": "code_interpreter", "container": it}]}),
    "added interpreter": (GPT, "cntr_own", lambda it: {"input": [added({"type": "code_interpreter", "container": it}), HI]}),
    "container file": (GPT, "cfile_own", lambda it: {"input": [{**HI, "content": [{"type": "input_file", "file_id": it}]}]}),
    "image": (GPT, "ig_own", lambda it: {"input": [{"type": "image_generation_call", "id": it}, HI]}),
    "reasoning": (GPT, REASONING_ID, lambda it: {"input": [{"type": "reasoning", "id": it, "summary": []}, HI]}),
    "audio": (AUDIO, "audio_own", lambda it: {"messages": [HI, {"role": "assistant", "audio": {"id": it}}, HI]}),
}


def answer(request):
    stream = request.json().get("stream")
    if request.path.endswith("messages"):
        events = [
            {"type": "message_start", "message": MESSAGE},
            {"type": "content_block_start", "index": 0, "content_block": RESULT},
            {"type": "message_delta", "delta": END},
            {"type": "message_stop"},
        ]
        return 200, events if stream else {**MESSAGE, **END, "content": [RESULT]}
    if request.path.endswith("responses"):
        events = [{"type": "response.output_item.done", "output_index": at, "item": it} for at, it in enumerate(ITEMS)]
        return 200, [*events, {"type": "response.completed", "response": RESPONSE}] if stream else RESPONSE
    choice = {"index": 0, "delta" if stream else "message": SPOKEN, "finish_reason": "stop"}
    completion = {"id": "c", "choices": [choice], "usage": {"prompt_tokens": 1, "completion_tokens": 1}}
    return 200, [completion] if stream else completion


@contextmanager
def accounts(cluster, vendor, path, body):
    """Serves a route from two providers with two accounts each. Yields a function that asks it, and what they receive."""
    provider, route = ScriptedProvider(answer), f"owners-{uuid4().hex[:8]}"
    names = [f"{route}-a", f"{route}-b"]
    for name in names:
        cluster.admin.provider(name, provider.url, vendor=vendor, credential=[f"{name}-1", f"{name}-2"])
        cluster.admin.model(name, name)
    cluster.admin.route(route, *names)

    def ask(key, **fields):
        headers = {"authorization": f"Bearer {key['secret']}"}
        return client.post(f"/v1/{path}", json={"model": route, **body, **fields}, headers=headers)

    try:
        with httpx.Client(base_url=cluster.nodes[0].client_url, timeout=60) as client:
            yield ask, provider.received
    finally:
        provider.stop()


def shown_id(response, own):
    """Returns the one id that a response shows for the provider's."""
    assert response.status_code == 200, response.text
    (shown,) = set(re.findall(rf'": ?"({own.split("_")[0]}[_-][^"]+)"', response.text))
    return shown


@pytest.mark.parametrize("kind", OBJECTS)
def test_only_its_owner_uses_a_stored_object(cluster, kind):
    first, own, using = OBJECTS[kind]
    with accounts(cluster, *first) as (ask, received):
        for stream in (False, True):
            owner, other = cluster.admin.key(), cluster.admin.key()
            received.clear()
            shown = shown_id(ask(owner, stream=stream), own)
            assert [ask(owner, **using(shown)).status_code for _ in range(4)] == [200] * 4
            assert [ask(other, **using(it)).status_code for it in (shown, own)] == [404, 404]
            assert [f'"{own}"'.encode() in it.body for it in received[1:]] == [True] * 4
            # Reasoning only prefers its account.
            assert kind == "reasoning" or len({it.headers.get("x-api-key") or it.headers["authorization"] for it in received}) == 1


@pytest.mark.parametrize(
    ("first", "own", "options", "field"),
    [(CLAUDE, "msg_own", "diagnostics", "previous_message_id"), (GPT, "resp_own", "prompt_cache_options", "comparison_response_id")],
)
def test_a_prompt_is_compared_only_with_its_owners(cluster, first, own, options, field):
    with accounts(cluster, *first) as (ask, received):
        owner, other = cluster.admin.key(), cluster.admin.key()
        shown = shown_id(ask(owner, **{options: {field: None}}), own)
        for key, previous in ((owner, shown), (other, shown), (other, own)):
            ask(key, **{options: {field: previous}})
        assert [it.json()[options][field] for it in received[1:]] == [own, None, None]


def test_an_object_without_an_owner_is_refused_by_its_field(cluster):
    with accounts(cluster, *GPT) as (ask, received):
        error = ask(cluster.admin.key(), tools=[{"type": "file_search", "vector_store_ids": ["vs_1"]}]).json()["error"]
        assert (error["code"], received) == ("unknown_id", [])
        assert '"vs_1" in the field tools.vector_store_ids' in error["message"]


@pytest.mark.parametrize("stream", [False, True])
def test_a_conversation_with_reasoning_outlasts_the_stored_items(cluster, stream):
    team, using = f"owners-{uuid4().hex[:8]}", OBJECTS["reasoning"][2]
    cluster.admin.call("POST", "/teams", {"name": team})
    with accounts(cluster, *GPT) as (ask, received):
        key = cluster.admin.key(owner={"team": team})
        shown = shown_id(ask(key, stream=stream), REASONING_ID)
        replies = [ask(key, **using(REASONING_ID)), ask(key, input=[{"type": "item_reference", "id": shown}, HI])]
        command(cluster, "cache", "purge", "--team", team)
        replies.append(ask(key, **using(shown)))
        assert [it.status_code for it in replies] == [200] * 3
        assert [it.json()["input"][0] for it in received[1:]] == [ITEMS[0]] * 3
        assert shown_id(ask(key, stream=stream, store=False), REASONING_ID) == REASONING_ID


def test_reasoning_with_its_ciphertext_keeps_the_providers_id_which_no_other_client_can_use_alone(cluster):
    using = OBJECTS["reasoning"][2](REASONING_ID)
    with accounts(cluster, *GPT) as (ask, received):
        owner, other = cluster.admin.key(), cluster.admin.key()
        assert shown_id(ask(owner, include=["reasoning.encrypted_content"]), REASONING_ID) == REASONING_ID
        assert [ask(key, **using).status_code for key in (other, owner)] == [404, 200]
        assert len(received) == 2


@pytest.mark.parametrize("item", [{**ITEMS[0], "encrypted_content": "e"}, ITEMS[2]])
def test_an_item_that_is_sent_in_full_has_the_providers_id_with_any_key(cluster, item):
    with accounts(cluster, *GPT) as (ask, received):
        shown = shown_id(ask(cluster.admin.key()), item["id"])
        assert ask(cluster.admin.key(), input=[{**item, "id": shown}, HI]).status_code == 200
        assert received[1].json()["input"][0] == item


def test_passthrough_finds_a_tools_file_by_the_ids_that_the_client_got(cluster):
    with accounts(cluster, *GPT) as (ask, received):
        providers = [it["name"] for it in cluster.admin.items("/providers")]
        key = cluster.admin.key(passthrough=providers)
        reply = ask(key)
        provider = received[0].headers["authorization"].removeprefix("Bearer ").removesuffix("-1")
        path = f"{provider}/containers/{shown_id(reply, 'cntr_own')}/files/{shown_id(reply, 'cfile_own')}"
        httpx.post(f"{cluster.nodes[0].client_url}/passthrough/{path}", json={}, headers={"x-api-key": key["secret"]})
        assert received[1].path.endswith("/containers/cntr_own/files/cfile_own")
