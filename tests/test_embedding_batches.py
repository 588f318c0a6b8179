"""An embeddings request with more inputs than its model takes is sent in parts and answered as one."""

import httpx
import openai
import pytest

from support.admin import Admin
from support.node_file import NodeFile
from support.scripted import ScriptedProvider
from support.wait import eventually

pytestmark = pytest.mark.one_node

TEXTS = [f"text {number}" for number in range(5)]
TWO_AT_ONCE = {"embedding_inputs_max": 2}


def declare(admin, name, url, vendor=None, **fields):
    admin.provider(name, url, **({"vendor": vendor} if vendor else {}))
    admin.model(name, name, output_tokens_max=0, **fields)
    return name


def assert_used(admin, key, amount):
    eventually(lambda: admin.explain(admin.budget_of(key))["used"] == amount, what=f"{amount} used in the ledger")


def inputs(provider):
    return [request.json()["input"] for request in provider.received]


@pytest.fixture
def scripted():
    """Starts providers whose vectors are `[mark, number of the text]`, and which fail the given requests."""
    started = []

    def start(mark=0, failures=None):
        def embed(request):
            if status := (failures or {}).get(len(provider.received)):
                return status, {"error": {"message": "scripted failure"}}
            texts = request.json()["input"]
            data = [{"index": at, "embedding": [mark, TEXTS.index(text)]} for at, text in enumerate(texts)]
            return 200, {"data": data, "model": "m", "usage": {"prompt_tokens": len(texts), "total_tokens": len(texts)}}

        provider = ScriptedProvider(embed)
        started.append(provider)
        return provider

    yield start
    for provider in started:
        provider.stop()


def embed(cluster, key, route):
    response = cluster.nodes[0].sdk(key).embeddings.create(model=route, input=TEXTS, encoding_format="float")
    return [item.embedding for item in response.data]


@pytest.mark.parametrize(
    ("vendor", "model", "count", "parts"),
    [
        ("gemini", "gemini-embedding-001", 101, 2),
        ("vertex", "gemini-embedding-001", 3, 3),
        ("bedrock", "amazon.titan-embed-text-v2:0", 3, 3),
        ("cohere", "embed-v4.0", 97, 2),
    ],
)
def test_a_vendor_gets_batches_that_it_takes_and_the_ledger_equals_its_bill(cluster, vendor, model, count, parts):
    admin, texts = cluster.admin, [f"text {number}" for number in range(count)]
    admin.route(vendor, declare(admin, vendor, cluster.provider.url, vendor, upstream_model=model))
    key = admin.key(budgets=[{"unit": "tokens", "limit": 100_000}])

    response = cluster.nodes[0].sdk(key).embeddings.create(model=vendor, input=texts)

    assert len(cluster.provider.entries(model)) == parts
    assert response.usage.total_tokens == cluster.provider.billed_tokens(model)
    assert_used(admin, key, response.usage.total_tokens)
    assert [item.index for item in response.data] == list(range(count))
    alone = cluster.nodes[0].sdk(key).embeddings.create(model=vendor, input=texts[-1])
    assert response.data[-1].embedding == alone.data[0].embedding != response.data[0].embedding
    cluster.provider.reset()


@pytest.mark.parametrize(("vendor", "model"), [("vertex", "gemini-embedding-001"), ("bedrock", "amazon.titan-embed-text-v2:0")])
def test_a_gemini_clients_batch_is_split_too(cluster, vendor, model):
    admin, name = cluster.admin, f"genai-{vendor}"
    admin.route(name, declare(admin, name, cluster.provider.url, vendor, upstream_model=model))
    headers = {"x-goog-api-key": admin.key()["secret"]}

    def embed_batch(texts):
        requests = [{"model": f"models/{name}", "content": {"parts": [{"text": text}]}} for text in texts]
        url = f"{cluster.nodes[0].client_url}/v1beta/models/{name}:batchEmbedContents"
        return httpx.post(url, headers=headers, json={"requests": requests}, timeout=60).raise_for_status().json()

    assert embed_batch(TEXTS)["embeddings"] == [embed_batch([text])["embeddings"][0] for text in TEXTS]
    cluster.provider.reset()


def test_the_client_is_counted_once_and_the_provider_for_each_part(cluster, scripted):
    admin, provider = cluster.admin, scripted()
    admin.route("counted", declare(admin, "counted", provider.url, request_rules=TWO_AT_ONCE))
    of_provider = admin.call("POST", "/budgets", {"subject": "provider:counted", "unit": "requests", "limit": 100})
    key = admin.key(budgets=[{"unit": "requests", "limit": 1}])

    assert embed(cluster, key, "counted") == [[0, number] for number in range(5)]

    assert_used(admin, key, 1)
    eventually(lambda: admin.explain(of_provider)["used"] == 3, what="three requests of the provider")


def test_a_retry_resumes_at_the_part_that_failed(cluster, scripted):
    admin, provider = cluster.admin, scripted(failures={2: 503})
    admin.route("retried", declare(admin, "retried", provider.url, request_rules=TWO_AT_ONCE))
    key = admin.key(budgets=[{"unit": "tokens", "limit": 10_000}])

    assert embed(cluster, key, "retried") == [[0, number] for number in range(5)]

    assert inputs(provider) == [TEXTS[:2], TEXTS[2:4], TEXTS[2:4], TEXTS[4:]]
    assert_used(admin, key, 5)


def test_a_fallback_embeds_everything_again_and_both_bills_are_charged(cluster, scripted):
    admin, first, second = cluster.admin, scripted(failures=dict.fromkeys(range(2, 20), 503)), scripted(mark=1)
    models = [declare(admin, "first", first.url, request_rules=TWO_AT_ONCE), declare(admin, "second", second.url)]
    admin.route("fallback", *models)
    key = admin.key(budgets=[{"unit": "tokens", "limit": 10_000}])

    assert embed(cluster, key, "fallback") == [[1, number] for number in range(5)]

    assert_used(admin, key, 2 + 5)


def test_parts_before_a_rejected_one_are_charged(cluster, scripted):
    admin, provider = cluster.admin, scripted(failures={2: 400})
    admin.route("rejected", declare(admin, "rejected", provider.url, request_rules=TWO_AT_ONCE))
    key = admin.key(budgets=[{"unit": "tokens", "limit": 10_000}])

    with pytest.raises(openai.BadRequestError):
        embed(cluster, key, "rejected")

    assert_used(admin, key, 2)


def test_nothing_is_sent_if_the_budget_covers_only_some_parts(cluster, scripted):
    admin, provider = cluster.admin, scripted()
    admin.route("short", declare(admin, "short", provider.url, request_rules=TWO_AT_ONCE))
    key = admin.key(budgets=[{"unit": "tokens", "limit": 500}])

    with pytest.raises(openai.APIStatusError) as refused:
        cluster.nodes[0].sdk(key).embeddings.create(model="short", input=TEXTS * 100)

    assert (refused.value.status_code, provider.received) == (429, [])


def test_a_fallback_routes_budget_of_requests_still_counts_the_request(cluster, scripted):
    admin, first, second = cluster.admin, scripted(failures=dict.fromkeys(range(2, 20), 503)), scripted(mark=1)
    admin.route("begun", declare(admin, "begun", first.url, request_rules=TWO_AT_ONCE))
    admin.route("limited", declare(admin, "limited", second.url))
    key = admin.key()
    limit = {"subject": f"key:{key['id']}/model:limited", "unit": "requests", "limit": 10}
    budget = admin.made_known(admin.call("POST", "/budgets", limit))

    cluster.nodes[0].sdk(key).embeddings.create(model="begun", input=TEXTS, extra_body={"models": ["limited"]})

    assert (inputs(first)[0], inputs(second)) == (TEXTS[:2], [TEXTS])
    eventually(lambda: admin.explain(budget)["used"] == 1, what="one request on the fallback route")


def test_a_response_that_would_be_too_large_ends_the_request_after_one_part(cluster):
    provider = ScriptedProvider(lambda _: (200, {"data": [{"embedding": "A" * 100_000}]}))
    admin = cluster.admin
    admin.route("large", declare(admin, "large", provider.url, request_rules={"embedding_inputs_max": 1}))
    try:
        with pytest.raises(openai.BadRequestError) as refused:
            cluster.nodes[0].sdk(admin.key()).embeddings.create(model="large", input=["a"] * 1_000)
    finally:
        provider.stop()

    assert (refused.value.code, refused.value.param, len(provider.received)) == ("unsupported_parameter", "input", 1)


def test_a_part_is_not_retried_beyond_the_operators_limit(tmp_path, scripted):
    provider, file = scripted(failures={2: 503}), NodeFile(tmp_path, found=True)
    file.objects = "[limits]\nattempts_max = 1"
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        admin = Admin(f"http://{file.admin}", (file.data / "admin-token").read_text().strip())
        admin.route("once", declare(admin, "once", provider.url, request_rules=TWO_AT_ONCE))
        headers = {"authorization": f"Bearer {admin.key()['secret']}"}

        response = httpx.post(
            f"http://{file.client}/v1/embeddings", json={"model": "once", "input": TEXTS}, headers=headers
        )

        assert (response.status_code, inputs(provider)) == (503, [TEXTS[:2], TEXTS[2:4]])
    finally:
        process.kill()
