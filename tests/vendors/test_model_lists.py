"""Model lists name what a key can call, with its limits: routes, the catalogue's models and an own server's."""

import json
import threading

import anthropic
import openai
import pytest
from google import genai

from support.command import done
from support.loopback_server import LoopbackServer
from support.wait import eventually

pytestmark = pytest.mark.one_node
HELLO = [{"role": "user", "content": "hi"}]
COMPLETION = {
    "id": "c",
    "object": "chat.completion",
    "created": 1,
    "model": "up",
    "choices": [{"index": 0, "message": {"role": "assistant", "content": "ok"}, "finish_reason": "stop"}],
    "usage": {"prompt_tokens": 10, "completion_tokens": 2, "total_tokens": 12},
}


class Server(LoopbackServer):
    """Completes chats, and lists its models while `is_awake` is set. Without models, it has no list."""

    def __init__(self):
        self.models, self.lists, self.is_awake = [], [], threading.Event()
        self.is_awake.set()
        super().__init__()

    def answer(self, method, _path, headers, _content):
        if method == "POST":
            return 200, {"content-type": "application/json"}, json.dumps(COMPLETION).encode()
        self.lists.append(headers["authorization"])
        self.is_awake.wait(60)
        body = json.dumps({"object": "list", "data": self.models}).encode()
        return 200 if self.models else 404, {"content-type": "application/json"}, body


@pytest.fixture
def server():
    with Server() as server:
        yield server
        server.is_awake.set()


def wildcard(cluster, server, name, vendor, prefix=None, **model):
    """Serves a provider's models below a prefix, and returns a client that may use only those."""
    prefix = prefix or f"{name}/"
    cluster.admin.provider(name, server.url, credential="secret", **({"vendor": vendor} if vendor else {}))
    cluster.admin.call("POST", "/models", {"name": f"{name}/all", "provider": name, "upstream_model": "*", **model})
    cluster.admin.route(prefix, f"{name}/all", prefix=True)
    return client(cluster, allowed_models=[prefix])


def client(cluster, **key):
    return cluster.nodes[0].sdk(cluster.admin.key(**key))


def windows(sdk):
    return {model.id: model.context_length for model in sdk.models.list()}


def test_a_route_states_its_smallest_limits_in_the_fields_that_clients_read(cluster):
    cluster.admin.provider("sized", cluster.provider.url)
    cluster.admin.model("large", "sized", context_tokens=200_000, output_tokens_max=4_000)
    cluster.admin.model("small", "sized", context_tokens=32_768, output_tokens_max=8_000)
    cluster.admin.route("sized", "large", "small")
    sdk = client(cluster, allowed_models=["sized"])
    (listed,) = sdk.models.list()
    assert listed == sdk.models.retrieve("sized")
    assert listed.model_extra == {
        **dict.fromkeys(("context_length", "context_window", "max_model_len", "max_input_tokens"), 32_768),
        **dict.fromkeys(("max_completion_tokens", "max_output_tokens"), 4_000),
    }


def test_a_key_sees_only_the_targets_in_its_region(cluster):
    cluster.admin.provider("placed", cluster.provider.url)
    cluster.admin.model("in-eu", "placed", region="eu", context_tokens=50_000)
    cluster.admin.model("in-us", "placed", region="us", context_tokens=9_000)
    cluster.admin.route("both", "in-us", "in-eu")
    cluster.admin.route("only-us", "in-us")
    assert windows(client(cluster, allowed_models=["both", "only-us"])) == {"both": 9_000, "only-us": 9_000}
    assert windows(client(cluster, allowed_models=["both", "only-us"], region="eu")) == {"both": 50_000}


def test_each_sdk_pages_through_the_catalogues_names_below_a_prefix(cluster, server):
    sdk, url = wildcard(cluster, server, "claude", "anthropic"), cluster.nodes[0].client_url
    listed = windows(sdk)
    assert listed["claude/claude-opus-5-5"] == 1_000_000
    assert not {"claude/", "claude/claude-2", "claude/claude-3-opus-latest"} & set(listed)
    claude = anthropic.Anthropic(base_url=url, api_key=sdk.api_key)
    assert [(it.id, it.max_input_tokens) for it in claude.models.list(limit=7)] == list(listed.items())
    assert claude.models.retrieve("claude/claude-opus-5-5").max_tokens == 128_000
    with genai.Client(api_key=sdk.api_key, http_options={"base_url": url}) as google:
        pages = google.models.list(config={"page_size": 7})
        assert [(it.name.removeprefix("models/"), it.input_token_limit) for it in pages] == list(listed.items())
        assert google.models.get(model="claude/claude-opus-5-5").output_token_limit == 128_000
    for name in ("claude/", "claude/no-such-model"):
        with pytest.raises(openai.NotFoundError):
            sdk.models.retrieve(name)
    assert server.lists == []


def test_every_listed_name_can_be_called(cluster, server):
    sdk = wildcard(cluster, server, "some", "openrouter", upstream_model="anthropic/claude-*")
    # Another route takes this name, and the key may not use that route.
    cluster.admin.route("some/opus-4.5", "some/all")
    names = list(windows(sdk))
    assert "some/sonnet-4.5" in names
    assert "some/opus-4.5" not in names
    for name in names:
        assert sdk.chat.completions.create(model=name, messages=HELLO, max_tokens=9).choices[0].message.content == "ok"


@pytest.mark.parametrize(
    ("vendor", "served", "others"),
    [
        ("vertex", "gemini-3.8-flash", ["claude-opus-5-5", "xai/grok-4.7", "gemini-3.8-live"]),
        ("vertex-claude", "claude-opus-5-5", ["gemini-3.8-flash"]),
        ("vertex-openai", "google/gemini-3.8-flash", ["gemini-3.8-flash", "claude-opus-5-5"]),
        ("bedrock", "amazon.titan-embed-text-v2:0", ["amazon.titan-embed-image-v1", "cohere.rerank-v3-5:0"]),
    ],
)
def test_a_cloud_lists_only_the_models_of_the_providers_api(cluster, server, vendor, served, others):
    names = {it.id.removeprefix(f"{vendor}/") for it in wildcard(cluster, server, vendor, vendor).models.list()}
    assert served in names
    assert names.isdisjoint(others)


def test_a_loaded_model_appears_and_a_retired_one_leaves(cluster, server, tmp_path):
    sdk = wildcard(cluster, server, "loaded", "cerebras")

    def load(**fields):
        entry = {"vendor": "cerebras", "name": "next-1", "price": {"input": "1", "output": "2"}, "context_tokens": 64_000}
        (tmp_path / "prices.json").write_text(json.dumps({"models": [entry | fields]}))
        done(cluster, "prices", "update", "--file", tmp_path / "prices.json")

    before = windows(sdk)
    load()
    assert windows(sdk) == {**before, "loaded/next-1": 64_000}
    load(retires="2020-01-01")
    assert windows(sdk) == before


def test_an_own_server_lists_its_models_with_its_windows(cluster, server):
    server.models = [{"id": "org/small:8b", "max_model_len": 4_096}, {"id": "plain"}, {"id": "not callable"}]
    sdk = wildcard(cluster, server, "own", "vllm", context_tokens=32_768)
    first = {"own/org/small:8b": 4_096, "own/plain": 32_768}
    eventually(lambda: windows(sdk) == first)
    assert server.lists[0] == "Bearer secret"
    assert sdk.models.retrieve("own/org/small:8b").max_model_len == 4_096
    assert "max_output_tokens" not in sdk.models.retrieve("own/plain").model_extra
    assert all(sdk.chat.completions.create(model=name, messages=HELLO).choices for name in first)

    server.models = [{"id": "pulled"}]
    eventually(lambda: windows(sdk) == {"own/pulled": 32_768})
    server.models, asked = [], len(server.lists)
    eventually(lambda: windows(sdk) and len(server.lists) > asked)
    assert windows(sdk) == {"own/pulled": 32_768}


def test_another_server_under_a_vendors_name_lists_its_own_models(cluster, server):
    server.models = [{"id": "gpt-4o"}, {"id": "without-a-price"}]
    sdk = wildcard(cluster, server, "proxy", "openai")
    eventually(lambda: windows(sdk) == {"proxy/gpt-4o": 128_000})


def test_a_hanging_server_is_asked_once_and_holds_up_no_list(cluster, server):
    server.is_awake.clear()
    server.models = [{"id": "late"}]
    wildcard(cluster, server, "hanging", None, price={"input": "1", "output": "2"}, context_tokens=8_000)
    sdk = client(cluster, allowed_models=["hanging/", "gpt-4o"]).with_options(timeout=5)
    for _ in range(20):
        assert list(windows(sdk)) == ["gpt-4o"]
    assert len(server.lists) == 1
    server.is_awake.set()
    eventually(lambda: list(windows(sdk)) == ["gpt-4o", "hanging/late"])


def test_a_catch_all_route_lists_bare_names(cluster, server):
    server.models = [{"id": "qwen3:8b"}, {"id": "big:cloud"}]
    sdk = wildcard(cluster, server, "everything", "ollama", prefix="*", context_tokens=8_000)
    # Ollama sells its cloud models, and this one has no price.
    eventually(lambda: list(windows(sdk)) == ["qwen3:8b"])
