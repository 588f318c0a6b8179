"""Native traffic passes as its vendor would take it: endpoints, paths, keys, encodings, origins and accounts."""

import gzip
import itertools
import json

import anthropic
import httpx
import openai
import pytest
from google import genai
from google.genai import errors, types

from support.command import run
from support.node_file import NodeFile
from support.scripted import ScriptedProvider

HELLO = [{"role": "user", "content": "hello"}]
USAGE = {"input_tokens": 10, "output_tokens": 2, "total_tokens": 12}
MESSAGE = {
    "id": "msg_1",
    "type": "message",
    "role": "assistant",
    "model": "m",
    "content": [{"type": "text", "text": "ok"}],
    "stop_reason": "end_turn",
    "usage": {"input_tokens": 10, "output_tokens": 2},
}
COMPACTED = {
    "id": "resp_1",
    "object": "response.compaction",
    "created_at": 1,
    "output": [{"type": "compaction", "id": "cmp_1", "encrypted_content": "c2hvcnQ="}],
    "usage": USAGE,
}
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def key(cluster):
    """A key on a budget. The route `chat` leads to the shared provider."""
    cluster.serve("chat")
    return cluster.admin.key(budgets=[{"unit": "tokens", "limit": 10_000_000}])


@pytest.fixture
def scripted(cluster):
    """Starts a provider with a script, and gives it a model and a route. All three are called `provider.name`."""
    started = []

    def start(script, **fields):
        provider = ScriptedProvider(script)
        started.append(provider)
        provider.name = f"scripted-{next(NUMBERS)}"
        cluster.admin.provider(provider.name, provider.url, **({"credential": "sk-secret"} | fields))
        cluster.admin.model(provider.name, provider.name, upstream_model="real")
        cluster.admin.route(provider.name, provider.name)
        return provider

    yield start
    for provider in started:
        provider.stop()


def post(cluster, key, path, headers=None, **fields):
    headers = {"authorization": f"Bearer {key['secret']}"} | (headers or {})
    return httpx.post(cluster.nodes[0].client_url + path, headers=headers, timeout=30, **fields)


def gemini(cluster, key):
    return genai.Client(api_key=key["secret"], http_options=types.HttpOptions(base_url=cluster.nodes[1].client_url))


def claude(cluster, key):
    return anthropic.Anthropic(api_key=key["secret"], base_url=cluster.nodes[1].client_url, max_retries=0)


def test_a_compaction_is_sent_unchanged_and_charged_by_its_usage(cluster, key, scripted):
    provider = scripted(lambda _: (200, COMPACTED), vendor="openai")
    raw = cluster.nodes[0].sdk(key).responses.with_raw_response.compact(model=provider.name, input=HELLO)
    assert raw.http_response.json() == COMPACTED and raw.parse().output[0].type == "compaction"
    assert float(raw.headers["x-quorate-cost-usd"]) == 0.000014
    (sent,) = provider.received
    assert (sent.path, sent.json()) == ("/v1/responses/compact", {"model": "real", "input": HELLO})


def test_a_compaction_is_refused_if_its_whole_output_is_not_covered(cluster, scripted):
    provider = scripted(lambda _: (200, COMPACTED), vendor="openai")
    small = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 2_000}])
    body = {"model": provider.name, "input": HELLO}
    assert post(cluster, small, "/v1/responses/compact", json=body).status_code == 429
    limited = post(cluster, small, "/v1/responses/compact", json=body | {"max_output_tokens": 16})
    assert (limited.status_code, limited.json()["error"]["param"]) == (400, "max_output_tokens")
    assert "/v1/responses/compact" not in [request.path for request in provider.received]


def test_a_compaction_needs_a_provider_with_the_responses_api(cluster, key):
    with pytest.raises(openai.BadRequestError) as refused:
        cluster.nodes[0].sdk(key).responses.compact(model="chat", input=HELLO)
    assert (refused.value.code, refused.value.param) == ("unsupported_parameter", "responses/compact")


def test_input_tokens_are_counted_by_the_account_that_holds_the_previous_response(cluster, key, scripted):
    first, holder = (scripted(account(secret), vendor="openai") for secret in "ab")
    cluster.admin.route("counted", first.name, holder.name)
    sdk = cluster.nodes[0].sdk(key)
    previous = sdk.responses.create(model=holder.name, input=HELLO).id
    holder.script = lambda _: (200, {"object": "response.input_tokens", "input_tokens": 8})
    assert sdk.responses.input_tokens.count(model="counted", previous_response_id=previous).input_tokens == 8
    sent = holder.received[-1]
    assert sent.path == "/v1/responses/input_tokens"
    assert sent.json() == {"model": "real", "previous_response_id": "resp_1"} and not first.received


def test_input_tokens_are_estimated_if_the_provider_does_not_count_them(cluster, key, scripted):
    failing = scripted(lambda _: (500, {"error": {"message": "down"}}), vendor="openai")
    count = cluster.nodes[0].sdk(key).responses.input_tokens.with_raw_response.count
    for model in ("chat", failing.name):
        raw = count(model=model, input="red fox ran far " * 100)
        assert raw.headers["x-quorate-estimated"] == "true" and raw.parse().object == "response.input_tokens"
        assert 400 <= raw.parse().input_tokens <= 600
    assert not cluster.provider.entries()


def test_gemini_embeddings_keep_their_options_at_gemini_and_are_charged_by_usage(cluster, key, scripted):
    usage = {"usageMetadata": {"promptTokenCount": 7}}
    provider = scripted(lambda _: (200, {"embeddings": [{"values": [0.5]}]} | usage), dialect="gemini")
    config = types.EmbedContentConfig(task_type="CLUSTERING")
    with gemini(cluster, key) as google:
        result = google.models.embed_content(model=provider.name, contents="hello", config=config)
    assert result.embeddings[0].values == [0.5]
    (request,) = provider.received[0].json()["requests"]
    assert (request["model"], request["taskType"]) == ("models/real", "CLUSTERING")

    provider.script = lambda _: (200, {"embedding": {"values": [0.25]}} | usage)
    body = {"content": {"parts": [{"text": "hello"}]}}
    single = post(cluster, key, f"/v1beta/models/{provider.name}:embedContent", json=body)
    assert single.json() == {"embedding": {"values": [0.25]}} | usage
    assert float(single.headers["x-quorate-cost-usd"]) == 0.000007
    assert (provider.received[1].path, provider.received[1].json()) == ("/v1/models/real:embedContent", body)


def test_gemini_embeds_an_image_on_a_budget(cluster, key, scripted):
    reply = {"embedding": {"values": [0.25]}, "usageMetadata": {"promptTokenCount": 258}}
    provider = scripted(lambda _: (200, reply), dialect="gemini")
    body = {"content": {"parts": [{"inlineData": {"mimeType": "image/png", "data": "aGk="}}]}}
    assert post(cluster, key, f"/v1beta/models/{provider.name}:embedContent", json=body).json() == reply


def test_gemini_counts_a_wrapped_request(cluster, key, scripted):
    provider = scripted(lambda _: (200, {"totalTokens": 9}), dialect="gemini")
    request = {"contents": [{"parts": [{"text": "hi"}]}], "systemInstruction": {"parts": [{"text": "be brief"}]}}
    body = {"generateContentRequest": {"model": f"models/{provider.name}", **request}}
    assert post(cluster, key, f"/v1beta/models/{provider.name}:countTokens", json=body).json() == {"totalTokens": 9}
    assert provider.received[0].json() == {"generateContentRequest": {"model": "models/real", **request}}


@pytest.mark.parametrize("limit", [100, 100.0, "100"])
def test_a_gemini_stream_without_alt_sse_is_a_json_array(cluster, key, limit):
    body = {"contents": [{"parts": [{"text": "hi"}]}], "generationConfig": {"maxOutputTokens": limit}}
    response = post(cluster, key, "/v1beta/models/chat:streamGenerateContent", json=body)
    assert response.headers["content-type"] == "application/json"
    chunks = response.json()
    assert len(chunks) > 1 and chunks[-1]["candidates"][0]["finishReason"]
    assert json.loads(cluster.provider.last_request())["max_tokens"] == 100


def test_gemini_embeddings_are_translated_for_other_providers(cluster, key):
    config = types.EmbedContentConfig(output_dimensionality=4)
    with gemini(cluster, key) as google:
        result = google.models.embed_content(model="chat", contents=["one", "two"], config=config)
    assert [len(embedding.values) for embedding in result.embeddings] == [4, 4]


def test_each_sdk_pages_through_the_models_that_the_key_may_use(cluster):
    names = ["list-a", "list-b", "list-c"]
    for name in names:
        cluster.serve(name)
    key = cluster.admin.key(allowed_models=names)
    google, sdk = gemini(cluster, key), claude(cluster, key)
    assert [model.name for model in google.models.list(config={"page_size": 2})] == [f"models/{n}" for n in names]
    assert google.models.get(model="list-b").input_token_limit == 128_000
    assert [model.display_name for model in sdk.models.list(limit=2)] == names
    assert [model.id for model in sdk.models.list(limit=1, before_id="list-c")] == ["list-b", "list-a"]
    assert sdk.models.retrieve("list-b").created_at.year >= 2020
    assert [model.id for model in cluster.nodes[0].sdk(key).models.list()] == names
    with pytest.raises(errors.ClientError) as refused:
        google.models.get(model="other")
    assert refused.value.status == "NOT_FOUND"
    with pytest.raises(anthropic.NotFoundError) as refused:
        sdk.models.retrieve("other")
    assert refused.value.body["type"] == "error"


def test_a_base_url_without_v1_works(cluster, key):
    sdk = openai.OpenAI(api_key=key["secret"], base_url=cluster.nodes[0].client_url)
    assert sdk.chat.completions.create(model="chat", messages=HELLO).choices[0].message.content
    assert sdk.responses.create(model="chat", input="hello").output_text
    assert sdk.models.retrieve("chat").id == "chat"


def test_a_key_in_the_query_is_neither_forwarded_nor_logged(cluster, scripted):
    provider = scripted(lambda _: (500, {"error": {"message": "down", "status": "INTERNAL"}}), dialect="gemini")
    key = cluster.admin.key(passthrough=[provider.name])
    for path in (f"/passthrough/{provider.name}/files", f"/v1beta/models/{provider.name}:generateContent"):
        url = f"{cluster.nodes[0].client_url}{path}?alt=json&key={key['secret']}"
        assert httpx.post(url, json={"contents": [{"parts": [{"text": "hello"}]}]}).status_code == 500
    assert provider.received[0].path == "/v1/files?alt=json"
    assert key["secret"] not in repr(provider.received)
    logs = "".join(path.read_text() for path in cluster.folder.glob("data/node-*/log.jsonl"))
    assert "provider returned an error" in logs and key["secret"] not in logs


def zstd(plain):
    """One frame with one uncompressed block (RFC 8878)."""
    return b"\x28\xb5\x2f\xfd\x00\x58" + (len(plain) << 3 | 1).to_bytes(3, "little") + plain


@pytest.mark.parametrize(("encoding", "compress"), [("gzip", gzip.compress), ("zstd", zstd)])
def test_a_compressed_body_reaches_the_provider_decoded(cluster, key, scripted, encoding, compress):
    provider = scripted(lambda _: (200, MESSAGE), dialect="anthropic")
    body = {"model": provider.name, "max_tokens": 9, "messages": HELLO}
    content = compress(json.dumps(body).encode())
    assert post(cluster, key, "/v1/messages", {"content-encoding": encoding}, content=content).status_code == 200
    (sent,) = provider.received
    assert sent.json() == body | {"model": "real"} and "content-encoding" not in sent.headers
    cut = post(cluster, key, "/v1/messages", {"content-encoding": encoding}, content=content[:-9])
    assert cut.status_code == 400 and f"not valid {encoding}" in cut.json()["error"]["message"]


def test_a_compressed_body_is_limited_by_its_decoded_size(cluster, key):
    content = gzip.compress(b" " * (1 << 20)) * 33
    refused = post(cluster, key, "/v1/chat/completions", {"content-encoding": "gzip"}, content=content)
    assert (refused.status_code, refused.json()["error"]["code"]) == (413, "request_too_large")


def test_an_unknown_encoding_gets_415_and_the_known_ones(cluster, key):
    refused = post(cluster, key, "/v1/chat/completions", {"content-encoding": "br"}, content=b"{}")
    assert (refused.status_code, refused.json()["error"]["code"]) == (415, "unsupported_content_encoding")
    assert refused.headers["accept-encoding"] == "gzip, zstd"


def preflight(url, origin):
    asked = {"access-control-request-method": "POST", "access-control-request-headers": "authorization,x-stainless-os"}
    return httpx.options(url, headers={"origin": origin} | asked)


def test_any_page_may_call_the_client_port_and_none_the_admin_port(cluster, key):
    origin = "http://localhost:5173"
    allowed = preflight(f"{cluster.nodes[0].client_url}/v1/chat/completions", origin)
    assert (allowed.status_code, allowed.headers["access-control-allow-origin"]) == (204, "*")
    assert allowed.headers["access-control-allow-headers"] == "authorization,x-stainless-os"
    for model, status in (("chat", 200), ("missing", 404)):
        body = {"model": model, "messages": HELLO, "stream": True}
        response = post(cluster, key, "/v1/chat/completions", {"origin": origin}, json=body)
        assert (response.status_code, response.headers["access-control-allow-origin"]) == (status, "*")
    assert "access-control-allow-origin" not in preflight(f"{cluster.nodes[0].admin_url}/metrics", origin).headers


def test_origins_can_be_restricted(tmp_path):
    file = NodeFile(tmp_path, found=True)
    file.node["cors_origins"] = ["https://App.example.com/"]
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        url, origin = f"http://{file.client}/v1/models", "https://app.example.com"
        assert preflight(url, origin).headers["access-control-allow-origin"] == origin
        refused = preflight(url, "https://other.example.com")
        assert "access-control-allow-origin" not in refused.headers and "cors_origins" in refused.text
    finally:
        process.kill()


def test_a_providers_header_from_a_file_need_not_be_ascii(cluster, key, scripted, tmp_path):
    (tmp_path / "title").write_text("Café", encoding="utf-8")
    provider = scripted(lambda _: (200, MESSAGE), dialect="anthropic", headers={"x-title": f"${{file:{tmp_path}/title}}"})
    body = {"model": provider.name, "max_tokens": 9, "messages": HELLO}
    assert post(cluster, key, "/v1/messages", json=body).status_code == 200
    assert provider.received[-1].headers["x-title"].encode("latin-1").decode() == "Café"


def test_the_anthropic_version_is_the_operators_else_the_clients_else_the_default(cluster, key, scripted):
    plain = scripted(lambda _: (200, MESSAGE), dialect="anthropic")
    pinned = scripted(lambda _: (200, MESSAGE), dialect="anthropic", headers={"anthropic-version": "2024-01-01"})
    for provider, path, expected in (
        (plain, "/v1/messages", "2026-10-21"),
        (plain, "/v1/chat/completions", "2023-06-01"),
        (pinned, "/v1/messages", "2024-01-01"),
    ):
        body = {"model": provider.name, "max_tokens": 9, "messages": HELLO}
        assert post(cluster, key, path, {"anthropic-version": "2026-10-21"}, json=body).status_code == 200
        assert provider.received[-1].headers["anthropic-version"] == expected


def test_a_provider_is_set_to_http1_and_back_on_the_command_line(cluster, scripted):
    name = scripted(lambda _: (200, MESSAGE)).name
    environment = {"QUORATE_SERVER": cluster.nodes[0].admin_url, "QUORATE_TOKEN": cluster.token}
    for value in (True, False):
        run("provider", "set", name, "--http1-only", json.dumps(value), **environment)
        assert cluster.nodes[0].admin.get(f"/providers/{name}").get("http1_only", False) is value


def test_an_account_at_its_spend_limit_fails_over(cluster, key, scripted):
    error = {"type": "invalid_request_error", "message": "You have reached your specified API usage limits."}
    spent = scripted(lambda _: (400, {"type": "error", "error": error}), dialect="anthropic")
    other = scripted(lambda _: (200, MESSAGE), dialect="anthropic")
    cluster.admin.route("spent", spent.name, other.name)
    assert claude(cluster, key).messages.create(model="spent", max_tokens=9, messages=HELLO).content[0].text == "ok"
    assert (len(spent.received), len(other.received)) == (1, 1)


def reasoning(ciphertext):
    return {"type": "reasoning", "id": "rs_1", "summary": [], "encrypted_content": ciphertext}


def account(secret):
    """A Responses provider that can decrypt only what begins with its secret."""

    def script(request):
        body = request.json()
        if any(not item.get("encrypted_content", secret).startswith(secret) for item in body["input"]):
            return 400, {"error": {"message": "cannot be verified", "code": "invalid_encrypted_content"}}
        output = [reasoning(f"{secret}{next(NUMBERS)}")]
        response = {"id": "resp_1", "object": "response", "status": "completed", "output": output, "usage": USAGE}
        return 200, [{"type": "response.completed", "response": response}] if body.get("stream") else response

    return script


def respond(node, key, route, items, stream=False):
    result = node.sdk(key, max_retries=0).responses.create(model=route, input=[*HELLO, *items], stream=stream)
    response = list(result)[-1].response if stream else result
    return [item.to_dict() for item in response.output]


@pytest.mark.parametrize("stream", [False, True])
def test_encrypted_reasoning_goes_straight_to_the_account_that_made_it(cluster, key, scripted, stream):
    accounts = [scripted(account(secret), vendor="openai", credential=["sk-1", "sk-2"]) for secret in "ab"]
    route = f"accounts-{stream}"
    cluster.admin.route(route, *(each.name for each in accounts), strategy="weighted")
    items = []
    for _ in range(8):
        items += respond(cluster.nodes[0], key, route, items, stream)
    unused, used = sorted((each.received for each in accounts), key=len)
    assert (len(unused), len(used)) == (0, 8)
    assert {request.headers["authorization"] for request in used} == {"Bearer sk-1"}
    for node in cluster.nodes[1:]:
        items += respond(node, key, route, items, stream)
    assert len({item["encrypted_content"][0] for item in items}) == 1


def test_reasoning_of_unknown_origin_finds_its_account_once(cluster, key, scripted):
    accounts = [scripted(account(secret), vendor="openai") for secret in "abcde"]
    translated = scripted(lambda _: (200, MESSAGE), dialect="anthropic")
    names = [each.name for each in accounts]
    cluster.admin.route("search", names[0], translated.name, *names[1:])
    for _ in range(2):
        assert respond(cluster.nodes[2], key, "search", [reasoning("e-old")])[0]["encrypted_content"][0] == "e"
    assert [len(each.received) for each in accounts] == [1, 1, 1, 1, 2]
    with pytest.raises(openai.BadRequestError) as refused:
        respond(cluster.nodes[2], key, "search", [reasoning("z")])
    assert refused.value.code == "invalid_encrypted_content" and not translated.received


def test_an_outage_of_the_right_account_is_not_reported_as_a_bad_request(cluster, key, scripted):
    right, wrong = (scripted(account(secret), vendor="openai") for secret in "ab")
    cluster.admin.route("outage", right.name, wrong.name)
    items = respond(cluster.nodes[0], key, "outage", [])
    right.script = lambda _: (500, {"error": {"message": "down"}})
    with pytest.raises(openai.InternalServerError):
        respond(cluster.nodes[0], key, "outage", items)
