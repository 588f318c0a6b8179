"""Citations, finish reasons, unreadable responses and vendors' errors, as each official SDK receives them."""

import functools
import json

import anthropic
import openai
import pytest
from google.genai.errors import APIError
from openai.lib.streaming.chat import ChatCompletionStreamState

from support.conversations import CLIENTS, anthropic_client, google_client, openai_client
from support.scripted import ScriptedProvider
from support.strict_vendors import TARGETS, TOKEN_PREFIX, Target

pytestmark = pytest.mark.one_node

QUESTION = {"role": "user", "content": "When is the tide high?"}
URL, START, SPAN = "https://tides.example/", "🌊 Tromsø: ", "at six."
VENDORS = TARGETS | {
    name: Target(name, "/v1", model) for name, model in [("openai", "gpt-5-pro"), ("perplexity", "sonar")]
}
SDK_ERRORS = (openai.APIError, anthropic.APIError, APIError)


@pytest.fixture(scope="module")
def provider():
    provider = ScriptedProvider(lambda _: (500, {}))
    yield provider
    provider.stop()


@pytest.fixture(scope="module")
def route(cluster, provider):
    """Returns the name of a route to a vendor. Routes with different labels share no circuit breaker."""

    @functools.cache
    def create(vendor, label="", guardrails=()):
        name = VENDORS[vendor].declare(cluster.admin, provider.url)
        cluster.admin.route(name, name, guardrails=list(guardrails))
        return name

    return create


@pytest.fixture(scope="module")
def ask(cluster, provider):
    """Sends a request that the provider answers with `reply`, which is a list for a stream. Returns the SDK's object."""
    url, secret = cluster.leader().client_url, cluster.admin.key()["secret"]

    def send(client, model, reply, status=200, history=()):
        provider.script, is_stream = lambda _: (status, reply), isinstance(reply, list)
        if client == "gemini":
            request = {
                "model": model,
                "contents": "When?",
                "config": {"http_options": {"headers": {"x-goog-api-key": secret}}},
            }
            sdk = google_client(url).models
            return list(sdk.generate_content_stream(**request))[-1] if is_stream else sdk.generate_content(**request)
        messages, sdk = [QUESTION, *history], openai_client(url).with_options(api_key=secret)
        sdk, request = {
            "chat": (sdk.chat.completions, {"messages": messages}),
            "responses": (sdk.responses, {"input": messages}),
            "messages": (
                anthropic_client(url).with_options(api_key=secret).messages,
                {"messages": messages, "max_tokens": 99},
            ),
        }[client]
        if not is_stream:
            return sdk.create(model=model, **request)
        if client == "chat":
            state = ChatCompletionStreamState()
            for chunk in sdk.create(model=model, **request, stream=True):
                state.handle_chunk(chunk)
            return state.current_completion_snapshot
        with sdk.stream(model=model, **request) as stream:
            return stream.get_final_message() if client == "messages" else list(stream)[-1].response

    return send


def chat_replies(text, reason="stop", **fields):
    """Returns a buffered reply and the same as a stream, as the next functions do."""
    head, message = {"id": "c", "model": "m", "created": 1}, {"role": "assistant", "content": text, **fields}
    choice = {"index": 0, "finish_reason": reason}
    chunk = {**head, "object": "chat.completion.chunk", "choices": [{**choice, "delta": message}]}
    return {**head, "object": "chat.completion", "choices": [{**choice, "message": message}]}, [chunk]


def cited_by_openrouter(start=START, span=SPAN, **source):
    citation = {"url": URL, "title": "Tides", "start_index": len(start), "end_index": len(start + span), **source}
    return chat_replies(start + span, annotations=[{"type": "url_citation", "url_citation": citation}])


def cited_by_gemini(start=START, span=SPAN):
    segment = {"startIndex": len(start.encode()), "endIndex": len((start + span).encode()), "text": span}
    supports = [{"segment": segment, "groundingChunkIndices": [0]}]
    grounding = {"groundingChunks": [{"web": {"uri": URL, "title": "Tides"}}], "groundingSupports": supports}
    end = {"finishReason": "STOP", "groundingMetadata": grounding}

    def event(text, **fields):
        return {"candidates": [{"content": {"role": "model", "parts": [{"text": text}]}, **fields}]}

    return event(start + span, **end), [event(start), event(span, **end)]


def cited_by_openai():
    annotation = {"type": "url_citation", "url": URL, "title": "Tides", "start_index": 0, "end_index": len(SPAN)}
    parts = [{"type": "output_text", "text": START}, {"type": "output_text", "text": SPAN, "annotations": [annotation]}]
    response = {"id": "r", "model": "m", "status": "completed", "output": [{"type": "message", "content": parts}]}
    return response, [
        {"type": "response.output_text.delta", "delta": START},
        {"type": "response.content_part.done"},
        {"type": "response.output_text.delta", "delta": SPAN},
        {"type": "response.output_text.annotation.added", "annotation": annotation},
        {"type": "response.completed", "response": response},
    ]


def cited_spans(client, response):
    """Returns the address of each citation, and the text between its offsets."""
    if client == "gemini":
        grounding, text = response.candidates[0].grounding_metadata, (START + SPAN).encode()
        return [
            (grounding.grounding_chunks[index].web.uri, text[it.segment.start_index : it.segment.end_index].decode())
            for it in grounding.grounding_supports
            for index in it.grounding_chunk_indices
        ]
    if client == "chat":
        message = response.choices[0].message
        text, citations = message.content, [it.url_citation for it in message.annotations]
    elif client == "responses":
        text, citations = response.output_text, response.output[0].content[0].annotations
    else:
        text, citations = response.content[0].text, response.content[0].citations
    return [(it.url, text[it.start_index : it.end_index]) for it in citations]


def dumped(response):
    return response.model_dump_json(warnings=False, exclude={"sdk_http_response"})


CITED = {
    "openrouter": cited_by_openrouter(content="High: 6:00"),
    "gemini": cited_by_gemini(),
    "openai": cited_by_openai(),
}


@pytest.mark.parametrize(
    ("vendor", "client"), [(v, c) for v in CITED for c in CLIENTS if (v, c) != ("openai", "responses")]
)
def test_a_citation_arrives_with_its_span(ask, route, vendor, client):
    for reply in CITED[vendor]:
        assert cited_spans(client, ask(client, route(vendor), reply)) == [(URL, SPAN)]


@pytest.mark.parametrize(
    ("client", "vendor"), [("messages", "anthropic"), ("responses", "openai"), ("chat", "mistral")]
)
def test_a_cited_message_returns_to_a_vendor_without_the_fields_that_it_rejects(ask, route, provider, client, vendor):
    first = ask(client, route("openrouter"), CITED["openrouter"][0]).model_dump(exclude_none=True)
    assert "High: 6:00" in json.dumps(first)
    said, reply = {
        "messages": lambda: (
            [{"role": "assistant", "content": first["content"]}],
            {"id": "m", "model": "m", "content": []},
        ),
        "responses": lambda: (first["output"], CITED["openai"][0]),
        "chat": lambda: ([first["choices"][0]["message"]], chat_replies("Yes.")[0]),
    }[client]()

    ask(client, route(vendor), reply, history=[*said, QUESTION])

    sent = provider.received[-1].body.decode()
    assert SPAN in sent and "High: 6:00" not in sent and TOKEN_PREFIX not in sent


@pytest.fixture(scope="module")
def masking(cluster):
    cluster.admin.call("POST", "/guardrails", {"name": "cited", "kind": "pii", "action": "mask"})
    return ("cited",)


@pytest.mark.parametrize("client", CLIENTS)
def test_a_guardrail_masks_cited_text_even_if_a_span_divides_the_secret(ask, route, masking, client):
    divided, quoted = (
        cited_by_gemini("Pay with 4111 11", "11 1111 1111"),
        cited_by_openrouter(content="Ask zoe@example.com"),
    )
    for vendor, replies, secret in [("gemini", divided, "1111 1111"), ("openrouter", quoted, "zoe@")]:
        for reply in replies:
            received = dumped(ask(client, route(vendor, guardrails=masking), reply))
            assert URL in received and secret not in received


@pytest.mark.parametrize(("client", "field"), [("messages", "cited_text"), ("gemini", "text")])
def test_a_guardrail_leaves_a_harmless_span(ask, route, masking, client, field):
    for reply in cited_by_openrouter():
        assert f'"{field}":"{SPAN}"' in dumped(ask(client, route("openrouter", guardrails=masking), reply))


@pytest.mark.parametrize(
    ("client", "own", "standard"),
    [
        ("chat", "eos", '"finish_reason":"stop"'),
        ("chat", "insufficient_system_resource", '"finish_reason":"length"'),
        ("messages", "insufficient_system_resource", '"stop_reason":"max_tokens"'),
        ("responses", "insufficient_system_resource", '"status":"incomplete"'),
    ],
)
def test_a_finish_reason_is_one_of_the_clients_api(ask, route, client, own, standard):
    for reply in chat_replies("At", own):
        received = ask(client, route("openrouter"), reply)
        assert standard in dumped(received)
        # Anthropic's SDK copies only the fields that it knows from a stream's last event.
        assert f'"native_finish_reason":"{own}"' in dumped(received) or (
            client == "messages" and isinstance(reply, list)
        )


@pytest.mark.parametrize(
    ("vendor", "reply"),
    [("openrouter", "Please log in"), ("anthropic", {}), ("gemini", {}), ("openai", {}), ("bedrock", {"output": []})],
)
def test_an_unreadable_response_is_an_error(ask, route, vendor, reply):
    for client in CLIENTS:
        with pytest.raises(SDK_ERRORS, match="502"):
            ask(client, route(vendor, "unreadable"), reply)


@pytest.mark.parametrize(
    ("vendor", "error"),
    [
        ("bedrock", {"message": "Input Tokens Exceeded: Number of input tokens exceeds maximum length."}),
        ("cohere", {"message": "too many tokens: size limit exceeded by 9 tokens."}),
        ("perplexity", {"error": {"message": "Too long.", "type": "too_many_prompt_tokens", "code": 400}}),
        ("mistral", {"object": "error", "message": "Prompt too large for model with 9 maximum context length"}),
    ],
)
def test_an_overlong_prompt_gets_the_error_on_which_the_client_compacts(ask, route, vendor, error):
    with pytest.raises(openai.BadRequestError) as raised:
        ask("chat", route(vendor), error, status=400)
    assert raised.value.code == "context_length_exceeded"
    with pytest.raises(anthropic.BadRequestError, match="prompt is too long"):
        ask("messages", route(vendor), error, status=400)


def test_a_bad_key_in_a_400_is_the_gateways_problem_unless_the_client_wrote_the_words(ask, route):
    model = route("perplexity", "bad key")
    words = "Incorrect API key provided. You can obtain an API key from https://console.x.ai."
    with pytest.raises(openai.BadRequestError):
        ask("chat", model, {"error": f"{words} is not a valid role"}, status=400)
    with pytest.raises(openai.InternalServerError, match="credentials"):
        ask("chat", model, {"code": "invalid-argument", "error": words}, status=400)
