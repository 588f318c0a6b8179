"""A dollar budget is charged what the vendor bills: units, fees, tiers and stated costs (docs/charging.md)."""

import json

import httpx
import pytest

from support.canned import Canned, head, whole
from support.metrics import metric
from support.wait import eventually

pytestmark = pytest.mark.one_node

CHAT = {"messages": [{"role": "user", "content": "hello"}], "max_tokens": 10}
AUDIO = {"file": ("a.mp3", bytes(20_000))}
IMAGES = whole(200, {"created": 1, "data": [{"b64_json": "aGk="}] * 2})


def completion(**usage):
    choice = {"index": 0, "message": {"role": "assistant", "content": "ok"}, "finish_reason": "stop"}
    return whole(200, {"choices": [choice], "usage": {"prompt_tokens": 20, "completion_tokens": 5, **usage}})


@pytest.fixture(scope="module")
def provider(cluster):
    canned = Canned()
    cluster.admin.provider("priced", canned.url)
    cluster.admin.provider("reseller", canned.url, vendor="openrouter", credential="sk-test")
    cluster.admin.provider("claude", canned.url, dialect="anthropic")
    yield canned
    canned.stop()


class Client:
    """A key with a dollar budget, and a model with a route of the same name."""

    def __init__(self, cluster, name, price, provider="priced", limit="5"):
        cluster.admin.model(name, provider, price=price)
        cluster.admin.route(name, name)
        self.cluster, self.name = cluster, name
        self.key = cluster.admin.key(budgets=[{"unit": "usd", "limit": limit}])

    def post(self, path, body, files=None):
        node, body = self.cluster.nodes[0], {"model": self.name, **body}
        node.admin.get("/keys")
        sent = {"data": body, "files": files} if files else {"json": body}
        headers = {"authorization": f"Bearer {self.key['secret']}"}
        return httpx.post(f"{node.client_url}/v1/{path}", headers=headers, timeout=60, **sent)

    def assert_used(self, dollars):
        admin = self.cluster.admin
        eventually(lambda: admin.budget_of(self.key)["used"] == dollars, what=f"USD {dollars} used")


UNITS = {
    "image": ({"per_image": "0.04"}, "images/generations", {"prompt": "a cat", "n": 2}, None, IMAGES, "0.08"),
    "edit": ({"per_image": "0.04"}, "images/edits", {"n": "2"}, {"image": ("a.png", b"PNG")}, IMAGES, "0.08"),
    "image-tokens": (
        {"input": "5", "output": "10", "image_output": "40"},
        "images/generations",
        {"prompt": "a cat"},
        None,
        whole(200, {"data": [], "usage": {"input_tokens": 10, "output_tokens": 1_000}}),
        "0.04005",
    ),
    "speech": (
        {"per_character": "0.000015"},
        "audio/speech",
        {"input": "Grüß Gott!", "voice": "alloy"},
        None,
        head(200, "audio/mpeg", length=2) + b"\xff\xf3",
        "0.00015",
    ),
    "transcript": (
        {"per_second": "0.0001"},
        "audio/transcriptions",
        {},
        AUDIO,
        whole(200, {"text": "hello", "usage": {"type": "duration", "seconds": 12}}),
        "0.0012",
    ),
    "rerank": (
        {"per_search": "0.002"},
        "rerank",
        {"query": "q", "documents": ["a", "b"]},
        None,
        whole(200, {"results": [], "meta": {"billed_units": {"search_units": 1}}}),
        "0.002",
    ),
}


@pytest.mark.parametrize("name", UNITS)
def test_units_are_charged_to_a_dollar_budget(cluster, provider, name):
    price, path, body, files, response, dollars = UNITS[name]
    provider.answer(name, response)
    client = Client(cluster, name, price)
    assert client.post(path, body, files).status_code == 200
    client.assert_used(dollars)


def test_images_that_a_budget_cannot_pay_for_are_not_requested(cluster, provider):
    provider.answer("costly", IMAGES)
    client = Client(cluster, "costly", {"per_image": "0.04"}, limit="0.10")
    assert client.post("images/generations", {"prompt": "a cat", "n": 3}).status_code in (402, 429)
    assert provider.asked("costly") == 0
    assert client.post("images/generations", {"prompt": "a cat", "n": 2}).status_code == 200


def test_rejected_images_are_not_charged(cluster, provider):
    provider.answer("rejected", whole(400, {"error": {"message": "not allowed"}}))
    client = Client(cluster, "rejected", {"per_image": "0.04"})
    assert client.post("images/generations", {"prompt": "a cat"}).status_code == 400
    provider.answer("rejected", IMAGES)
    assert client.post("images/generations", {"prompt": "a cat"}).status_code == 200
    client.assert_used("0.04")


def test_a_model_with_only_a_unit_price_serves_no_free_tokens(cluster, provider):
    provider.answer("painter", completion())
    refused = Client(cluster, "painter", {"per_image": "0.04"}).post("chat/completions", CHAT)
    assert (refused.json()["error"]["code"], provider.asked("painter")) == ("unbounded_cost", 0)
    assert "price.input" in refused.text and "use another model" in refused.text


def test_searches_that_a_response_does_not_report_are_charged_as_reserved_and_counted(cluster, provider):
    provider.answer("ranker", whole(200, {"results": [], "usage": {"total_tokens": 100}}))
    client, series = Client(cluster, "ranker", {"per_search": "0.002"}), 'quorate_usage_unpriced_total{rate="per_unit"}'
    before = metric(cluster.nodes[0], series)
    assert client.post("rerank", {"query": "q", "documents": ["a"]}).status_code == 200
    client.assert_used("0.002")
    assert metric(cluster.nodes[0], series) == before + 1


def test_a_long_prompt_is_charged_at_its_tier(cluster, provider):
    provider.answer("tiered", completion())
    tiers = [{"above": 19, "input": "2", "output": "3"}]
    client = Client(cluster, "tiered", {"input": "1", "output": "2", "context_tiers": tiers})
    assert client.post("chat/completions", CHAT).headers["x-quorate-cost-usd"] == "0.000055"
    client.assert_used("0.000055")


def test_the_cost_that_openrouter_states_is_charged(cluster, provider):
    provider.answer("stated", completion(cost=0.000021))
    client = Client(cluster, "stated", {"input": "1", "output": "2"}, "reseller")
    assert client.post("chat/completions", CHAT).headers["x-quorate-cost-usd"] == "0.000021"


def test_a_search_without_a_fee_is_charged_a_cent_and_counted(cluster, provider):
    provider.answer("searching", completion(server_tool_use={"web_search_requests": 1}))
    client = Client(cluster, "searching", {"input": "1", "output": "2"})
    series = 'quorate_usage_unpriced_total{rate="per_call"}'
    before = metric(cluster.nodes[0], series)
    assert client.post("chat/completions", CHAT).headers["x-quorate-cost-usd"] == "0.01003"
    assert metric(cluster.nodes[0], series) == before + 1


def test_an_adviser_is_charged_at_the_prices_of_its_model(cluster, provider):
    runs = [
        {"type": "message", "input_tokens": 10, "output_tokens": 2},
        {"type": "advisor_message", "model": "adviser", "input_tokens": 100, "output_tokens": 10},
    ]
    usage = {"input_tokens": 10, "output_tokens": 2, "iterations": runs}
    provider.answer("advised", whole(200, {"id": "m", "model": "advised", "content": [], "usage": usage}))
    cluster.admin.model("adviser", "claude", price={"input": "5", "output": "10"})
    client = Client(cluster, "advised", {"input": "1", "output": "2"}, "claude")
    assert client.post("messages", CHAT).headers["x-quorate-cost-usd"] == "0.000614"


def test_a_model_that_always_searches_is_charged_a_search(cluster, provider):
    provider.answer("small-search-api", completion())
    price = {"input": "1", "output": "2", "per_call": {"web_search": "0.02"}}
    client = Client(cluster, "small-search-api", price)
    assert client.post("chat/completions", CHAT).headers["x-quorate-cost-usd"] == "0.02003"


def test_a_batch_is_charged_at_its_batch_rate(cluster):
    price = {"input": "1", "cache_write": "1", "output": "1", "service_tiers": {"batch": "0.5"}}
    cluster.provider.behave(job_finish_after_ms=None)
    cluster.admin.provider("batching", cluster.provider.url, vendor="openai", credential="sk-test")
    client = Client(cluster, "batched", price, "batching")
    subject = f"key:{client.key['id']}"
    dollars = cluster.admin.budget_of(client.key)
    tokens = cluster.admin.call("POST", "/budgets", {"subject": subject, "unit": "tokens", "limit": 10**6})
    cluster.nodes[0].admin.get("/keys")
    sdk = cluster.nodes[0].sdk(client.key)
    line = {"custom_id": "a", "method": "POST", "url": "/v1/chat/completions", "body": {"model": "batched", **CHAT}}
    upload = ("in.jsonl", json.dumps(line).encode())
    file = sdk.files.create(file=upload, purpose="batch", extra_headers={"x-quorate-provider": "batching"})
    sdk.batches.create(input_file_id=file.id, endpoint="/v1/chat/completions", completion_window="24h")
    bound = eventually(lambda: cluster.admin.explain(tokens)["used"], what="tokens charged")
    charged = eventually(lambda: float(cluster.admin.explain(dollars)["used"]), what="money charged")
    assert round(charged * 10**9) == bound * 500
