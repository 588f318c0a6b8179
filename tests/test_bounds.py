"""Agent traffic on budgets: fair shares, counted prompts, hosted tools, allowances and learned overheads."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest

from support.command import done
from support.metrics import metric
from support.scripted import ScriptedProvider
from support.wait import eventually

HELLO = [{"role": "user", "content": "hello"}]
OPUS = {"price": {"input": "5", "output": "25"}, "context_tokens": 1_000_000, "output_tokens_max": 128_000}
FIVE_DOLLARS = {"unit": "usd", "window": "day", "limit": "5"}
SEARCH = {"type": "web_search_20250305", "name": "web_search"}
PICTURE = {"type": "image", "source": {"type": "base64", "media_type": "image/png", "data": "aGk="}}


class Claude(ThreadingHTTPServer):
    """A provider of the Messages API that bills one token for four bytes, plus `hidden`."""

    daemon_threads = True
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests, self.counts = [], []
        self.hidden, self.count_status = 0, 200
        self.may_respond, self.may_count = threading.Event(), threading.Event()
        self.may_respond.set()
        self.may_count.set()

    def handle_error(self, *_):
        """The gateway hangs up on a count that takes too long."""


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        claude, body = self.server, self.rfile.read(int(self.headers["content-length"]))
        tokens = len(body) // 4
        if self.path.endswith("/count_tokens"):
            claude.counts.append(json.loads(body))
            claude.may_count.wait(60)
            return self.respond(claude.count_status, {"input_tokens": tokens})
        claude.requests.append(json.loads(body))
        claude.may_respond.wait(60)
        usage = {"input_tokens": tokens + claude.hidden, "output_tokens": 1}
        message = {"id": "msg_1", "type": "message", "role": "assistant", "model": "m", "stop_reason": "end_turn"}
        return self.respond(200, {**message, "content": [{"type": "text", "text": "ok"}], "usage": usage})

    def respond(self, status, body):
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("content-type", "application/json")
        self.send_header("content-length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


@pytest.fixture
def claude(cluster):
    provider = Claude()
    provider.route = f"claude-{provider.server_port}"
    threading.Thread(target=provider.serve_forever, args=(0.05,), daemon=True).start()
    cluster.admin.provider(provider.route, f"http://127.0.0.1:{provider.server_port}", dialect="anthropic")
    cluster.admin.model(provider.route, provider.route, upstream_model="scripted", **OPUS)
    cluster.admin.route(provider.route, provider.route)
    yield provider
    provider.may_respond.set()
    provider.may_count.set()
    provider.shutdown()
    provider.server_close()


def ask(node, key, claude, messages=HELLO, max_tokens=128_000, headers=None, **fields):
    body = {"model": claude.route, "max_tokens": max_tokens, "messages": messages, **fields}
    headers = {"x-api-key": key["secret"], **(headers or {})}
    return httpx.post(f"{node.client_url}/v1/messages", json=body, headers=headers, timeout=90)


def conversation(tokens):
    return [{"role": "user", "content": "the " * tokens}]


def error(response):
    return response.status_code, response.json()["error"]["code"]


def until_counted(node, send):
    """Repeats a request whose count timed out, as it can on a busy machine."""
    for _ in range(5):
        failed = metric(node, "quorate_provider_counts_failed_total")
        response = send()
        if metric(node, "quorate_provider_counts_failed_total") == failed:
            break
    return response


@pytest.mark.parametrize("count_status", [200, 404], ids=["counted", "by-bytes"])
def test_eight_parallel_agent_requests_share_five_dollars(cluster, claude, count_status):
    key = cluster.admin.key(budgets=[FIVE_DOLLARS])
    claude.count_status = count_status
    claude.may_respond.clear()
    with ThreadPoolExecutor(8) as pool:
        running = [pool.submit(ask, cluster.nodes[n % 3], key, claude, conversation(5_000)) for n in range(8)]
        eventually(lambda: len(claude.requests) + sum(one.done() for one in running) >= 8, 60, "eight requests")
        claude.may_respond.set()
    responses = [one.result() for one in running]
    assert [response.status_code for response in responses] == [200] * 8
    limits = sorted(request["max_tokens"] for request in claude.requests)
    assert limits == sorted(int(response.headers["x-quorate-max-tokens"]) for response in responses)
    assert limits[0] >= 16_384
    assert sum(limit * 25 + 5_000 * 5 for limit in limits) <= 5_000_000, "all could have used their limits"


def test_a_limit_is_kept_where_the_budget_is_large_or_the_key_or_the_client_says_so(cluster, claude):
    whole = {"x-quorate-min-tokens": "128000"}
    for fields, headers in [
        ({"budgets": [{**FIVE_DOLLARS, "limit": "50"}]}, None),
        ({"budgets": [FIVE_DOLLARS], "bounds": {"parallel_requests": 1}}, None),
        ({"budgets": [FIVE_DOLLARS]}, whole),
    ]:
        response = ask(cluster.nodes[0], cluster.admin.key(**fields), claude, headers=headers)
        assert response.status_code == 200 and "x-quorate-max-tokens" not in response.headers
    assert [request["max_tokens"] for request in claude.requests] == [128_000] * 3
    assert claude.counts == []


@pytest.mark.parametrize("reserve", ["bound", "estimate"])
def test_a_conversation_of_150_000_tokens_passes_200_000_a_minute(cluster, claude, reserve):
    node = cluster.nodes[1]
    key = cluster.admin.key(budgets=[{"unit": "tokens", "bucket": "minute", "limit": 200_000, "reserve": reserve}])
    response = until_counted(node, lambda: ask(node, key, claude, conversation(150_000)))
    assert response.status_code == 200, response.text
    assert bool(claude.counts) == (reserve == "bound")
    assert all("max_tokens" not in count for count in claude.counts)


@pytest.mark.parametrize("fault", ["fails", "hangs"])
def test_a_counting_endpoint_that_fails_or_hangs_leaves_the_bound_by_bytes(cluster, claude, fault):
    node, key = cluster.nodes[0], cluster.admin.key(budgets=[{"unit": "tokens", "limit": 30_000}])
    if fault == "fails":
        claude.count_status = 500
    else:
        claude.may_count.clear()
    failed = metric(node, "quorate_provider_counts_failed_total")
    assert error(ask(node, key, claude, conversation(10_000))) == (429, "request_exceeds_budget")
    assert ask(node, key, claude, conversation(5_000)).status_code == 200
    assert metric(node, "quorate_provider_counts_failed_total") == failed + 2


def test_an_image_is_counted_where_the_context_window_costs_more_than_the_budget(cluster, claude):
    node, key = cluster.nodes[0], cluster.admin.key(budgets=[{**FIVE_DOLLARS, "limit": "2"}])
    response = until_counted(node, lambda: ask(node, key, claude, [{"role": "user", "content": [PICTURE]}]))
    assert response.status_code == 200, response.text
    assert claude.counts[-1]["messages"][0]["content"] == [PICTURE]


@pytest.mark.parametrize(
    "fields",
    [{"thread": {"type": "continue"}}, {"tools": [{"type": "tool_search_tool_bm25", "name": "x", "description": "a" * 9_000}]}],
    ids=["thread", "tool-search"],
)
def test_a_count_does_not_replace_the_bound_of_content_that_it_leaves_out(cluster, claude, fields):
    key = cluster.admin.key(budgets=[{**FIVE_DOLLARS, "limit": "0.40"}])
    assert error(ask(cluster.nodes[0], key, claude, max_tokens=10, **fields)) == (429, "request_exceeds_budget")
    assert claude.counts == []


def test_a_field_that_overrides_the_limit_never_raises_the_clients_own(cluster, claude):
    key = cluster.admin.key(budgets=[FIVE_DOLLARS])
    assert ask(cluster.nodes[0], key, claude, max_tokens=10, n_predict=-1).status_code == 200
    (sent,) = claude.requests
    assert sent["max_tokens"] == 10 and 4_096 <= sent["n_predict"] < 20_000


def test_reasoning_beyond_the_limit_does_not_get_a_stream_cut(cluster):
    cluster.admin.provider("xai", cluster.provider.url, vendor="xai")
    cluster.admin.model("grok", "xai")
    cluster.admin.route("grok", "grok")
    cluster.provider.behave(ignores_max_tokens=True, completion_tokens=400, chunks=400)
    sdk = cluster.nodes[0].sdk(cluster.admin.key(budgets=[FIVE_DOLLARS]))
    chunks = list(sdk.chat.completions.create(model="grok", messages=HELLO, max_tokens=20, stream=True))
    assert len(chunks) >= 400


def test_a_self_hosted_server_is_sent_the_output_limit_that_a_budget_reserved(cluster):
    cluster.admin.provider("own-server", cluster.provider.url, vendor="llama-cpp")
    cluster.admin.model("own-model", "own-server", output_tokens_max=128)
    cluster.admin.route("own-model", "own-model")
    for budgets, limit in [([FIVE_DOLLARS], 128), ([], None)]:
        sdk = cluster.nodes[0].sdk(cluster.admin.key(budgets=budgets))
        sdk.chat.completions.create(model="own-model", messages=HELLO)
        assert json.loads(cluster.provider.last_request()).get("max_tokens") == limit


@pytest.mark.parametrize(
    ("path", "fields"),
    [("chat/completions", {"messages": conversation(400)}), ("completions", {"prompt": "hi"})],
    ids=["no-room-for-a-limit", "completions"],
)
def test_a_self_hosted_server_that_is_sent_no_limit_cannot_overspend(cluster, path, fields):
    def fill_the_window(request):
        prompt = len(request.body) // 4
        usage = {"prompt_tokens": prompt, "completion_tokens": request.json().get("max_tokens", 4_096 - prompt)}
        return 200, {"choices": [{"index": 0, "text": "ok", "message": {"content": "ok"}}], "usage": usage}

    provider, name = ScriptedProvider(fill_the_window), f"endless-{len(path)}"
    try:
        cluster.admin.provider(name, provider.url, vendor="llama-cpp")
        cluster.admin.model(name, name, context_tokens=4_096, output_tokens_max=2_500 if "chat" in path else 128)
        cluster.admin.route(name, name)
        key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 4_400 if "chat" in path else 2_000}])
        cluster.nodes[0].admin.get("/keys")
        headers, body = {"authorization": f"Bearer {key['secret']}"}, {"model": name, **fields}
        response = httpx.post(f"{cluster.nodes[0].client_url}/v1/{path}", json=body, headers=headers, timeout=60)
    finally:
        provider.stop()
    assert provider.received[0].json()["max_tokens"] == int(response.headers["x-quorate-max-tokens"])
    budget = cluster.admin.budget_of(key)
    eventually(lambda: cluster.admin.explain(budget)["used"], what="the charge in the ledger")
    assert cluster.admin.explain(budget)["overrun"] == 0


def test_a_field_that_the_counting_endpoint_does_not_take_keeps_its_bytes(cluster, claude):
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 2_000}])
    schema = {"type": "json_schema", "schema": {"description": "the " * 6_000}}
    response = ask(cluster.nodes[0], key, claude, max_tokens=10, output_format=schema)
    assert error(response) == (429, "request_exceeds_budget")
    assert claude.requests == []


def test_a_request_that_only_fills_the_prompt_cache_is_sent_unchanged(cluster, claude):
    assert ask(cluster.nodes[0], cluster.admin.key(budgets=[FIVE_DOLLARS]), claude, max_tokens=0).status_code == 200
    assert claude.requests[0]["max_tokens"] == 0


@pytest.mark.parametrize(("most", "sent"), [(65_536, None), (8_000, {"maxOutputTokens": 8_000})])
def test_a_gemini_request_gets_a_limit_only_below_googles_own_maximum(cluster, most, sent):
    name = f"gemini-{most}"
    cluster.admin.provider(name, cluster.provider.url, dialect="gemini")
    cluster.admin.model(name, name, output_tokens_max=most)
    cluster.admin.route(name, name)
    response = generate(cluster, name, cluster.admin.key(budgets=[FIVE_DOLLARS]))
    assert response.status_code == 200, response.text
    assert json.loads(cluster.provider.last_request()).get("generationConfig") == sent


def test_the_priority_header_of_vertex_needs_a_price_on_a_budget(cluster):
    cluster.admin.provider("vertex", cluster.provider.url, vendor="vertex")
    cluster.admin.model("unlisted", "vertex")
    cluster.admin.route("unlisted", "unlisted")
    priority = {"x-vertex-ai-llm-shared-request-type": "priority"}
    refused = generate(cluster, "unlisted", cluster.admin.key(budgets=[FIVE_DOLLARS]), priority)
    assert refused.status_code == 400 and "'x-vertex-ai-llm-shared-request-type'" in refused.text


def generate(cluster, route, key, headers=None):
    url = f"{cluster.nodes[0].client_url}/v1beta/models/{route}:generateContent"
    headers = {"x-goog-api-key": key["secret"], **(headers or {})}
    return httpx.post(url, json={"contents": [{"parts": [{"text": "hello"}]}]}, headers=headers, timeout=90)


def test_a_cut_request_keeps_its_thinking_budget_below_its_limit(cluster, claude):
    key = cluster.admin.key(budgets=[{**FIVE_DOLLARS, "limit": "0.05"}])
    thinking = {"type": "enabled", "budget_tokens": 10_000}
    assert ask(cluster.nodes[0], key, claude, thinking=thinking).status_code == 200
    (sent,) = claude.requests
    assert 1_024 <= sent["thinking"]["budget_tokens"] < sent["max_tokens"] < 2_000
    poorer = cluster.admin.key(budgets=[{**FIVE_DOLLARS, "limit": "0.02"}])
    assert error(ask(cluster.nodes[0], poorer, claude, thinking=thinking)) == (429, "request_exceeds_budget")


def test_a_hosted_tool_gets_a_call_limit_that_its_budget_can_pay(cluster, claude):
    def sent_limit(limit=None, tool=SEARCH, **bounds):
        key = cluster.admin.key(budgets=[{**FIVE_DOLLARS, "limit": limit}] if limit else [], bounds=bounds)
        response = ask(cluster.nodes[0], key, claude, max_tokens=100, tools=[tool])
        assert response.status_code == 200, response.text
        return claude.requests[-1]["tools"][0].get("max_uses"), response.headers.get("x-quorate-max-tool-calls")

    assert sent_limit() == (None, None)
    assert sent_limit("10000") == (8, "8")
    assert sent_limit("10000", hosted_tool_calls=3) == (3, "3")
    assert sent_limit("10000", {**SEARCH, "max_uses": 20}) == (20, None)
    # Each search can fill the context window, for USD 5 and more.
    assert sent_limit("20", {**SEARCH, "max_uses": 20}) == (1, "1")
    assert sent_limit("5", {**SEARCH, "max_uses": 2}, hosted_tool_result_tokens=20_000) == (2, None)


def test_an_allowance_admits_what_has_no_bound_and_shows_the_overrun(cluster, claude):
    node, key = cluster.nodes[0], cluster.admin.key(budgets=[{"unit": "tokens", "limit": 50_000}])
    tools = [{"type": "code_execution_20260120", "name": "code_execution"}]
    refused = ask(node, key, claude, max_tokens=10, tools=tools)
    assert error(refused) == (400, "unbounded_cost") and claude.requests == []
    assert "tools[type=code_execution_20260120]" in refused.text and "bounds.allowance" in refused.text

    done(cluster, "key", "set", str(key["id"]), "--allowance-tokens", "5000", "--allowance-usd", "$0.50")
    done(cluster, "key", "set", str(key["id"]), "--label", "keeps its allowance")
    node.admin.catch_up()
    claude.hidden = 20_000
    assert ask(node, key, claude, max_tokens=10, tools=tools).status_code == 200
    budget = cluster.admin.budget_of(key)
    eventually(lambda: 13_000 < cluster.admin.explain(budget)["overrun"] < 15_000, what="the overrun in the ledger")

    done(cluster, "key", "set", str(key["id"]), "--allowance-tokens", "-", "--unknown-fields", "refuse")
    node.admin.catch_up()
    assert error(ask(node, key, claude, max_tokens=10, tools=tools)) == (400, "unbounded_cost"), "dollars cover no tokens"
    assert "'turbo'" in ask(node, key, claude, max_tokens=10, turbo=True).text
    assert len(claude.requests) == 1


def test_a_hidden_prompt_overruns_once_and_then_no_node_admits_it(cluster, claude):
    claude.hidden = 500
    first = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 10_000}])
    raised = metric(cluster.nodes[0], "quorate_prompt_overheads_raised_total")
    assert ask(cluster.nodes[0], first, claude, max_tokens=1).status_code == 200
    assert metric(cluster.nodes[0], "quorate_prompt_overheads_raised_total") == raised + 1

    # The other nodes learn it by gossip: they have seen no bill.
    claude.hidden = 0

    def is_refused(node):
        small = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 400}])
        return ask(node, small, claude, max_tokens=1).status_code == 429

    assert is_refused(cluster.nodes[0])
    eventually(lambda: all(map(is_refused, cluster.nodes[1:])), what="the overhead on every node")
