"""Which target has a request, and what becomes of it when targets fail: by the providers' own counts."""

import json
from concurrent.futures import ThreadPoolExecutor

import httpx
import openai
import pytest

from support.admin import Refused
from support.canned import HANG, Canned, whole
from support.command import done
from support.wait import eventually

MESSAGES = [{"role": "user", "content": "hello"}]


@pytest.fixture(scope="module")
def key(cluster):
    return cluster.admin.key()


@pytest.fixture
def pair(cluster, providers, request):
    """Two providers of this test, and a function that makes a route over them; their models have the names `NAME-0` and `NAME-1`."""
    both, name = (providers(), providers()), request.node.name.removeprefix("test_")[:60]
    for number, provider in enumerate(both):
        cluster.admin.provider(f"{name}-{number}", provider.url)
        cluster.admin.model(f"{name}-{number}", f"{name}-{number}")

    def route(*numbers, **fields):
        cluster.admin.route(name, *(f"{name}-{number}" for number in numbers or (0, 1)), **fields)
        return name

    return route, *both


def ask(node, key, model, headers=None, **fields):
    headers = {"authorization": f"Bearer {key['secret']}", **(headers or {})}
    body = {"model": model, "messages": MESSAGES, **fields}
    return httpx.post(f"{node.client_url}/v1/chat/completions", json=body, headers=headers, timeout=30)


def served(*providers):
    return [len(provider.entries()) for provider in providers]


def asked(provider):
    """How many requests reached it, whatever it made of them."""
    return provider.stats()["requests"]


def test_the_faster_target_has_most_requests_and_the_other_one_some(cluster, key, pair):
    route, slow, fast = pair
    name = route(strategy="least_latency")
    slow.behave(latency_ms=100)
    for _ in range(100):
        assert ask(cluster.nodes[0], key, name).status_code == 200
    by_slow, by_fast = served(slow, fast)
    assert 1 <= by_slow <= 25 and by_slow + by_fast == 100, (by_slow, by_fast)


def test_who_is_busy_is_passed_over(cluster, key, pair):
    route, first, second = pair
    name, node = route(strategy="least_busy"), cluster.nodes[0]
    cluster.admin.route(f"{name}-0", f"{name}-0")
    first.behave(hang=True)
    with ThreadPoolExecutor() as pool:
        held = pool.submit(ask, node, key, f"{name}-0")
        eventually(lambda: asked(first) == 1, what="a request that is held")
        assert all(ask(node, key, name).status_code == 200 for _ in range(20))
        assert (asked(first), asked(second)) == (1, 20)
        first.process.kill()
        assert held.result().status_code == 502


def test_the_cheapest_target_comes_first_by_its_price_for_the_request(cluster, key, pair):
    route, first, second = pair
    name = route(strategy="cheapest")
    for number, price in ((0, {"input": "1", "output": "9"}), (1, {"input": "5", "output": "1"})):
        model = cluster.admin.get(f"/models/{name}-{number}")
        spec = {field: model[field] for field in ("name", "provider", "upstream_model", "context_tokens", "output_tokens_max")}
        cluster.admin.call("PUT", f"/models/{name}-{number}", {**spec, "price": price})
    assert ask(cluster.nodes[0], key, name).status_code == 200
    assert served(first, second) == [0, 1], "a short prompt and an answer of unknown length"
    long = [{"role": "user", "content": "hello " * 5_000}]
    assert ask(cluster.nodes[0], key, name, messages=long, max_tokens=10).status_code == 200
    assert served(first, second) == [1, 1], "a long prompt and a short answer"


def test_a_suffix_of_the_model_sorts_the_targets_of_its_route(cluster, pair):
    route, _, cheap = pair
    name, admin, node = route(), cluster.admin, cluster.nodes[0]
    admin.model("bargain", f"{name}-1", price={"input": "0.1", "output": "0.1"})
    admin.route("dear-first", f"{name}-0", "bargain")
    admin.route("slow-first", "bargain", f"{name}-0")
    key = admin.key(allowed_models=["dear-first", "slow-first"])
    chosen = lambda model, **fields: ask(node, key, model, **fields).headers["x-quorate-model"]  # noqa: E731
    cheap.behave(latency_ms=500)
    assert [chosen("dear-first"), chosen("dear-first:floor")] == [f"{name}-0", "bargain"]
    assert json.loads(cheap.last_request())["model"] == "bargain"
    assert [chosen("slow-first:nitro") for _ in range(12)].count("bargain") < 6
    assert chosen("dear-first:nitro", provider={"sort": "price"}) == "bargain"
    gemini = httpx.post(
        f"{node.client_url}/v1beta/models/dear-first:floor:generateContent",
        json={"contents": [{"parts": [{"text": "hello"}]}]},
        headers={"x-goog-api-key": key["secret"]},
    )
    assert gemini.headers["x-quorate-model"] == "bargain"
    admin.route("dear-first:floor", f"{name}-0")
    for model in (f"{name}:floor", "dear-first:free", "dear-first:floor"):
        assert ask(node, key, model).json()["error"]["code"] == "model_not_allowed", model


def test_users_and_sessions_meet_the_same_target_on_every_node(cluster, key, pair):
    route, first, second = pair
    name = route(strategy="consistent")
    homes = set()
    for number in range(12):
        before = served(first, second)
        for node in cluster.nodes:
            headers = {"x-quorate-session": f"session-{number}"} if number % 2 else {"x-quorate-end-user": f"user-{number}"}
            assert ask(node, key, name, headers).status_code == 200
        more = [now - then for now, then in zip(served(first, second), before)]
        assert sorted(more) == [0, 3], more
        homes.add(more.index(3))
    assert homes == {0, 1}


def test_a_target_with_tags_is_for_requests_that_bear_one_of_them(cluster, pair):
    route, first, second = pair
    name, node = route(), cluster.nodes[0]
    targets = [{"model": f"{name}-0", "tags": ["eu"]}, {"model": f"{name}-1", "tags": ["us", "ca"]}]
    cluster.admin.call("PUT", f"/routes/{name}", {"name": name, "targets": targets})
    key = cluster.admin.key(tags=["ca"], request_tags=["eu"])
    assert ask(node, key, name).status_code == 200
    assert served(first, second) == [0, 1]
    assert ask(node, key, name, {"x-quorate-tags": "eu"}).status_code == 200
    assert served(first, second) == [1, 1]
    answer = ask(node, cluster.admin.key(), name)
    assert (answer.status_code, answer.json()["error"]["code"]) == (404, "no_matching_provider")


def test_a_target_with_conditions_is_for_requests_whose_headers_and_bodies_meet_them(cluster, key, pair):
    route, first, second = pair
    name, node = route(), cluster.nodes[0]
    conditions = {"headers": {"X-Plan": ["gold", "platinum"]}, "fields": {"metadata.my.team": ["search"], "top_p": ["0.5"]}}
    cluster.admin.call("PUT", f"/routes/{name}", {"name": name, "targets": [{"model": f"{name}-0", **conditions}, {"model": f"{name}-1"}]})
    meets = {"headers": {"x-plan": "gold"}, "metadata": {"my.team": "search"}, "top_p": 0.5}
    assert ask(node, key, name, **meets).status_code == 200
    assert served(first, second) == [1, 0]
    for change in ({"headers": {"x-plan": "silver"}}, {"headers": None}, {"metadata": {"team": "search"}}, {"top_p": 1}):
        assert ask(node, key, name, **{**meets, **change}).status_code == 200
    assert served(first, second) == [1, 4]
    second.behave(error_rate=1, error_status=500)
    assert ask(node, key, name).status_code == 500, "nor does it come there when the other one fails"


def test_what_carries_a_secret_is_no_condition(cluster, pair):
    name = pair[0]()
    target = {"model": f"{name}-0", "headers": {"Authorization": ["Bearer x"]}}
    with pytest.raises(Refused, match="header authorization may carry a secret"):
        cluster.admin.call("PUT", f"/routes/{name}", {"name": name, "targets": [target]})


@pytest.fixture
def unlike(cluster, providers, request):
    """Two providers whose models say different things of themselves, behind one route; `second` is the one that can do everything."""
    both, name = (providers(), providers()), request.node.name.removeprefix("test_")[:60]
    says = {"takes": [], "region": "us"}, {"region": "eu", "zero_retention": True}
    for number, (provider, fields) in enumerate(zip(both, says)):
        cluster.admin.provider(f"{name}-{number}", provider.url)
        cluster.admin.model(f"{name}-{number}", f"{name}-{number}", **fields)
    cluster.admin.route(name, f"{name}-0", f"{name}-1", shadow={"model": f"{name}-0", "percent": 100})
    return name, *both


IMAGE = {"type": "image_url", "image_url": {"url": "data:image/png;base64,AA=="}}
TOOL = {"type": "function", "function": {"name": "f", "parameters": {"type": "object"}}}
SCHEMA = {"type": "json_schema", "json_schema": {"name": "s", "schema": {"type": "object"}}}


@pytest.mark.parametrize("needs", [{"messages": [{"role": "user", "content": [IMAGE]}]}, {"tools": [TOOL]}, {"response_format": SCHEMA}])
def test_a_request_goes_to_a_model_that_takes_what_it_holds(cluster, key, providers, needs):
    name = f"takes-{'-'.join(needs)}"
    plain, able = providers(), providers()
    for number, (provider, fields) in enumerate(((plain, {"takes": ["audio"]}), (able, {}))):
        cluster.admin.provider(f"{name}-{number}", provider.url)
        cluster.admin.model(f"{name}-{number}", f"{name}-{number}", **fields)
    cluster.admin.route(name, f"{name}-0", f"{name}-1")
    assert ask(cluster.nodes[0], key, name).status_code == 200
    assert ask(cluster.nodes[0], key, name, **needs).status_code == 200
    assert (asked(plain), asked(able)) == (1, 1)
    able.behave(error_rate=1, error_status=500)
    assert ask(cluster.nodes[0], key, name, **needs).status_code == 500
    assert asked(plain) == 1, "who cannot do it is no fallback"


def test_a_request_demands_a_region_and_that_nothing_is_kept(cluster, key, unlike):
    name, first, second = unlike
    node = cluster.nodes[0]
    for wishes in ({"zdr": True}, {"data_collection": "deny"}, {"region": "eu"}):
        assert ask(node, key, name, provider=wishes).headers["x-quorate-model"] == f"{name}-1"
    assert ask(node, key, name).headers["x-quorate-model"] == f"{name}-0"
    eventually(lambda: asked(first) == 2, what="the only request without demands and its shadow, and no other's shadow")
    answer = ask(node, key, name, provider={"region": "us", "zdr": True})
    assert (answer.status_code, answer.json()["error"]["code"]) == (400, "missing_capability")
    assert answer.json()["error"]["message"].endswith("missing capabilities: zero_retention")


def test_what_a_key_demands_no_request_can_take_back(cluster, unlike):
    name, first, second = unlike
    node, key = cluster.nodes[0], cluster.admin.key(region="eu", zero_retention=True, passthrough=[f"{name}-1"])
    assert ask(node, key, name, provider={"zdr": False, "data_collection": "allow"}).status_code == 200
    answer = ask(node, key, name, provider={"region": "us"})
    assert answer.status_code == 400 and "region" in answer.json()["error"]["message"]
    second.behave(error_rate=1, error_status=500)
    assert ask(node, key, name).status_code == 500
    headers = {"authorization": f"Bearer {key['secret']}"}
    count = {"model": name, "max_tokens": 1, "messages": MESSAGES}
    assert httpx.post(f"{node.client_url}/v1/messages/count_tokens", json=count, headers=headers).status_code == 200
    assert httpx.get(f"{node.client_url}/passthrough/{name}-1/models", headers=headers).status_code == 403
    assert asked(first) == 0


def test_a_hard_prompt_comes_to_the_strong_model_and_to_the_other_one_if_that_fails(cluster, key, pair):
    route, cheap, strong = pair
    name, node = route(), cluster.nodes[0]
    targets = [{"model": f"{name}-0", "difficulty_max": 50}, {"model": f"{name}-1"}]
    cluster.admin.call("PUT", f"/routes/{name}", {"name": name, "targets": targets})
    easy, hard = "What is the capital of France?", "If you have just overtaken the second person in a race, where are you now?"
    talk = [{"role": "user", "content": easy}, {"role": "assistant", "content": "Paris."}, {"role": "user", "content": hard}]
    assert ask(node, key, name, messages=talk[:1]).status_code == 200
    assert served(cheap, strong) == [1, 0]
    assert ask(node, key, name, messages=talk).status_code == 200
    assert served(cheap, strong) == [1, 1], "what was said last counts"
    strong.behave(error_rate=1, error_status=500)
    assert ask(node, key, name, messages=talk).headers["x-quorate-model"] == f"{name}-0"


def test_no_hedge_gives_a_hard_prompt_to_a_weak_model(cluster, key, pair):
    route, cheap, strong = pair
    name, node = route(), cluster.nodes[0]
    targets = [{"model": f"{name}-0", "difficulty_max": 50}, {"model": f"{name}-1"}]
    cluster.admin.call("PUT", f"/routes/{name}", {"name": name, "targets": targets, "hedge_ms": 100})
    strong.behave(latency_ms=1_000)
    hard = [{"role": "user", "content": "If you have just overtaken the second person in a race, where are you now?"}]
    assert ask(node, key, name, messages=hard).headers["x-quorate-model"] == f"{name}-1"
    assert asked(cheap) == 0


def test_a_provider_that_does_nothing_but_fail_is_left_alone_and_tried_again(cluster, key, pair):
    route, first, second = pair
    name, node = route(), cluster.nodes[0]
    first.behave(error_rate=1, error_status=500)

    def is_left_alone():
        before = asked(first)
        assert all(ask(node, key, name).status_code == 200 for _ in range(5)), "the other one answers all along"
        return asked(first) == before

    eventually(is_left_alone, what="a provider that is left alone")
    first.behave(error_rate=0)
    eventually(lambda: ask(node, key, name) and served(first) != [0], 60, "a provider that has its requests again")
    before = served(first)[0]
    assert all(ask(node, key, name).status_code == 200 for _ in range(5))
    assert served(first)[0] == before + 5


def test_when_all_asked_for_a_pause_nothing_is_sent_before_it_is_over(cluster, key, pair):
    route, first, second = pair
    name, node = route(), cluster.nodes[0]
    for provider, pause in ((first, 30), (second, 20)):
        provider.behave(error_rate=1, error_status=429, retry_after_s=pause)
    answer = ask(node, key, name)
    assert (answer.status_code, answer.headers["x-quorate-error-source"]) == (429, "provider")
    answer = ask(node, key, name)
    assert (answer.status_code, answer.json()["error"]["code"]) == (503, "providers_cooling_down")
    assert 15 <= int(answer.headers["retry-after"]) <= 20 and answer.headers["x-should-retry"] == "true"
    assert (asked(first), asked(second)) == (1, 1)


def test_a_short_pause_is_waited_for_by_all(cluster, key, pair):
    route, first, _ = pair
    name, node = route(0), cluster.nodes[0]
    first.behave(error_rate=1, error_status=429, retry_after_s=1)
    with ThreadPoolExecutor() as pool:
        answers = [pool.submit(ask, node, key, name)]
        eventually(lambda: asked(first) == 1, what="a request that is told to wait")
        first.behave(error_rate=0)
        answers += [pool.submit(ask, node, key, name) for _ in range(3)]
        assert [answer.result().status_code for answer in answers] == [200] * 4
    assert served(first) == [4]


def test_a_provider_that_refuses_our_credentials_is_no_refusal_of_the_caller(cluster, key, pair):
    route, first, second = pair
    name, node = route(), cluster.nodes[0]
    for provider in (first, second):
        provider.behave(accepts_key="another")
    answer = ask(node, key, name)
    assert (answer.status_code, answer.json()["error"]["code"]) == (502, "upstream_credentials_exhausted")
    second.behave(error_rate=1, error_status=500, accepts_key=None)
    assert ask(node, key, name).status_code == 500, "what went wrong elsewhere says more"


@pytest.mark.parametrize("code, reason", [("context_length_exceeded", "context_window"), ("content_filter", "content_policy")])
def test_what_one_model_refuses_goes_to_the_one_named_for_the_reason(cluster, key, providers, code, reason):
    small, other, named = providers(), providers(), providers()
    for number, provider in enumerate((small, other, named)):
        cluster.admin.provider(f"{reason}-{number}", provider.url)
        cluster.admin.model(f"{reason}-{number}", f"{reason}-{number}")
    cluster.admin.route(reason, f"{reason}-0", f"{reason}-1", fallbacks={reason: [f"{reason}-2"]})
    small.behave(error_rate=1, error_status=400, error_code=code)
    assert ask(cluster.nodes[0], key, reason).status_code == 200
    assert (asked(small), asked(other), asked(named)) == (1, 0, 1)


def test_a_status_means_what_the_provider_means_by_it(cluster, key, pair):
    route, first, second = pair
    name, node = route(), cluster.nodes[0]
    rules = {"elsewhere": [404], "never": [500]}
    cluster.admin.call("PUT", f"/providers/{name}-0", {"name": f"{name}-0", "base_url": f"{first.url}/v1", "retry": rules})
    first.behave(error_rate=1, error_status=404)
    assert ask(node, key, name).status_code == 200
    first.behave(error_status=500)
    assert ask(node, key, name).status_code == 500
    assert served(first, second) == [0, 1]


def test_a_request_chooses_among_the_providers_of_its_model(cluster, key, pair):
    route, first, second = pair
    name, node = route(), cluster.nodes[0]
    for wish in ({"order": [f"{name}-1"]}, {"only": [f"{name}-1"]}, {"ignore": [f"{name}-0"]}):
        before = served(first, second)
        assert ask(node, key, name, provider=wish).status_code == 200
        assert served(first, second) == [before[0], before[1] + 1], wish
    assert set(json.loads(second.last_request())) == {"model", "messages"}, "a provider sees nothing of it"
    second.behave(error_rate=1, error_status=500)
    assert ask(node, key, name, provider={"order": [f"{name}-1"]}).status_code == 200
    assert ask(node, key, name, provider={"order": [f"{name}-1"], "allow_fallbacks": False}).status_code == 500
    answer = ask(node, key, name, provider={"max_price": {"prompt": 0.5}})
    assert (answer.status_code, answer.json()["error"]["code"]) == (404, "no_matching_provider")


def test_a_request_goes_on_with_the_models_it_names_by_their_budgets_and_never_beyond_what_its_key_may_use(cluster, providers):
    admin, node = cluster.admin, cluster.nodes[0]
    broken, good = providers(), providers()
    for name, provider in (("broken", broken), ("good", good), ("closed", good)):
        admin.serve(name, provider.url)
    broken.behave(error_rate=1, error_status=500)
    key = admin.key(allowed_models=["broken", "good"])
    admin.call("POST", "/budgets", {"subject": f"key:{key['id']}/model:good", "unit": "requests", "limit": 1})
    admin.call("POST", "/budgets", {"subject": f"key:{key['id']}/model:broken", "unit": "requests", "limit": 1})
    answer = ask(node, key, "broken", models=["broken", "closed"])
    assert (answer.status_code, answer.json()["error"]["code"]) == (403, "model_not_allowed")
    assert ask(node, key, "broken", models=["broken", "good"]).status_code == 200
    answer = ask(node, key, "broken", models=["good"])
    assert (answer.status_code, answer.json()["error"]["code"]) == (429, "credit_balance_exhausted")
    assert served(broken, good) == [0, 1]


def test_a_route_for_a_prefix_asks_its_provider_for_what_the_client_names(cluster, pair):
    _, first, second = pair
    admin, node, name = cluster.admin, cluster.nodes[0], "prefixed"
    admin.provider(name, first.url)
    admin.model(f"{name}-any", name, upstream_model="*")
    admin.route(f"{name}/", f"{name}-any", prefix=True)
    admin.serve(f"{name}/own", second.url)
    key = admin.key(allowed_models=[f"{name}/"])
    assert ask(node, key, f"{name}/gpt-5:free").status_code == 200
    assert json.loads(first.last_request())["model"] == "gpt-5:free"
    assert ask(node, admin.key(), f"{name}/own").status_code == 200
    assert served(first, second) == [1, 1], "a route of its own comes first"
    for model in (f"{name}/", f"{name}/../x", f"{name}/a b"):
        assert ask(node, key, model).json()["error"]["code"] in ("model_not_found", "model_not_allowed"), model


def test_when_a_target_takes_long_the_next_one_is_asked_as_well(cluster, key, pair):
    route, slow, fast = pair
    name = route(hedge_ms=100)
    slow.behave(hang=True)
    for stream in (False, True):
        answer = ask(cluster.nodes[0], key, name, stream=stream)
        assert answer.status_code == 200 and answer.headers["x-quorate-provider"] == f"{name}-1"
    assert (asked(slow), asked(fast)) == (2, 2)
    slow.behave(hang=False)
    assert ask(cluster.nodes[0], key, name).headers["x-quorate-provider"] == f"{name}-0"


def test_a_hedge_never_makes_an_answer_shorter(cluster, pair):
    route, slow, fast = pair
    name = route(hedge_ms=100)
    # The first attempt holds more than half of the budget: for the second one there is too little.
    key = cluster.admin.key(budgets=[{"unit": "tokens", "limit": 1_600}])
    slow.behave(completion_tokens=1_000, latency_ms=1_000)
    fast.behave(completion_tokens=1_000)
    answer = ask(cluster.nodes[0], key, name, max_tokens=1_000)
    assert answer.status_code == 200 and "x-quorate-max-tokens" not in answer.headers
    assert answer.json()["usage"]["completion_tokens"] == 1_000


def test_who_loses_to_a_hedge_is_left_if_its_provider_is_to_be(cluster, key, pair):
    route, slow, fast = pair
    name = route(hedge_ms=100)
    cluster.admin.call("PUT", f"/providers/{name}-0", {"name": f"{name}-0", "base_url": f"{slow.url}/v1", "when_client_leaves": "cancel"})
    slow.behave(latency_ms=60_000)
    assert ask(cluster.nodes[0], key, name).headers["x-quorate-provider"] == f"{name}-1"
    eventually(lambda: slow.stats()["concurrent"] == 0, 5, "a provider that was left")
    assert len(fast.entries()) == 1


def test_a_request_goes_to_a_cheaper_model_when_a_budget_covers_no_whole_answer_of_the_first(cluster, pair):
    _, dear, cheap = pair
    admin, node, name = cluster.admin, cluster.nodes[0], "thrifty"
    for part, provider, price in (("dear", dear, "100"), ("cheap", cheap, "1")):
        admin.provider(f"{name}-{part}", provider.url)
        admin.model(f"{name}-{part}", f"{name}-{part}", price={"input": "1", "output": price})
    admin.route(name, f"{name}-dear", fallbacks={"budget": [f"{name}-cheap"]})
    key = admin.key(budgets=[{"unit": "usd", "limit": "0.15"}])
    for expected in ([1, 0], [1, 1]):
        dear.behave(completion_tokens=1_000)
        assert ask(node, key, name, max_tokens=1_000).status_code == 200
        assert served(dear, cheap) == expected
    cheap.behave(error_rate=1, error_status=500)
    answer = ask(node, key, name, max_tokens=1_000)
    assert answer.status_code == 200 and int(answer.headers["x-quorate-max-tokens"]) < 1_000, "then as much as there is money for"


def test_a_shadow_has_copies_of_requests_that_no_client_pays_for(cluster, pair):
    route, first, shadow = pair
    name = route(0, shadow={"model": "a_shadow_has_copies_of_requests_that_no_client_pays_for-1", "percent": 100})
    # The first copy finds no grant of it at hand, and stands in line.
    cluster.admin.call("POST", "/budgets", {"subject": f"model:{name}-1", "unit": "tokens", "limit": 1_000_000})
    key = cluster.admin.key(budgets=[{"unit": "requests", "limit": 3}])
    for _ in range(3):
        assert ask(cluster.nodes[0], key, name).status_code == 200
    eventually(lambda: served(first, shadow) == [3, 3], what="three copies")
    assert ask(cluster.nodes[0], key, name).status_code == 429
    assert served(first, shadow) == [3, 3]


def test_a_shadow_has_more_time_than_the_client_gave_its_request(cluster, key, pair):
    route, _, shadow = pair
    name = route(0, shadow={"model": "a_shadow_has_more_time_than_the_client_gave_its_request-1", "percent": 100})
    shadow.behave(latency_ms=2_500)
    assert ask(cluster.nodes[0], key, name, {"x-quorate-timeout-ms": "2000"}).status_code == 200
    eventually(lambda: [entry["outcome"] for entry in shadow.entries()] == ["finished"], what="a copy that was answered")


def test_a_model_whose_answers_have_no_known_end_or_that_searches_passes_no_hard_budget(cluster, providers):
    admin, node, provider = cluster.admin, cluster.nodes[0], providers()
    admin.provider("endless", provider.url)
    admin.model("endless", "endless", upstream_model="*", output_tokens_max=0)
    admin.route("endless/", "endless", prefix=True)
    key = admin.key(budgets=[{"unit": "tokens", "limit": 10_000}])
    for model, fields in (("endless/m", {}), ("endless/m:online", {"max_tokens": 5})):
        assert ask(node, key, model, **fields).json()["error"]["code"] == "unbounded_cost"
    assert asked(provider) == 0
    assert ask(node, key, "endless/m", max_tokens=5).status_code == 200
    assert ask(node, admin.key(), "endless/m:online").status_code == 200
    done(cluster, "budget", "create", "provider:endless", "10k tpm")
    assert ask(node, admin.key(), "endless/m").json()["error"]["code"] == "unbounded_cost", "nor a rate of its provider"
    admin.model("endless-ears", "endless", output_tokens_max=0, media_tokens_max={"audio": 100}, price={"input": "1", "output": "0", "audio_input": "3"})
    admin.route("endless-ears", "endless-ears")
    with pytest.raises(openai.BadRequestError, match="no output_tokens_max"):
        node.sdk(key).audio.transcriptions.create(model="endless-ears", file=("a.wav", b"sound"))
    assert node.sdk(admin.key()).images.edit(model="endless/m", image=("a.png", b"PNG"), prompt="a hat").data, "pictures pass a rate"


def test_no_cheaper_model_answers_for_a_hedge_or_for_want_of_a_permit(cluster, pair):
    route, slow, _ = pair
    admin, node = cluster.admin, cluster.nodes[0]
    admin.provider("weak", cluster.provider.url)
    admin.model("weak", "weak", price={"input": "0.01", "output": "0.01"})
    name = route(hedge_ms=100, fallbacks={"budget": ["weak"]})
    admin.route("unhedged", f"{name}-0", fallbacks={"budget": ["weak"]})
    slow.behave(latency_ms=1_500)
    one_answer = admin.key(budgets=[{"unit": "usd", "limit": "0.003"}])
    assert ask(node, one_answer, name, {"x-quorate-max-wait-ms": "100"}, max_tokens=1_000).headers["x-quorate-model"] == f"{name}-0"
    one_at_once = admin.key(budgets=[{"unit": "permits", "limit": 1}])
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda _: ask(node, one_at_once, "unhedged", {"x-quorate-max-wait-ms": "1000"}), range(2)))
    assert cluster.provider.entries("weak") == []


def test_the_same_body_for_another_model_in_the_path_is_no_repeat(cluster, key):
    def generate(model):
        cluster.serve(model)
        url, body = f"{cluster.nodes[0].client_url}/v1beta/models/{model}:generateContent", {"contents": [{"parts": [{"text": "hello"}]}]}
        return httpx.post(url, json=body, headers={"x-goog-api-key": key["secret"], "idempotency-key": "the-same"})

    assert generate("flash").status_code == 200
    assert "idempotency_key_reused" in generate("pro").text.lower()


def test_who_allows_no_fallbacks_has_none_while_the_first_target_cools_down(cluster, key, pair):
    route, first, second = pair
    name = route()
    first.behave(error_rate=1, error_status=429, retry_after_s=60)
    assert [ask(cluster.nodes[0], key, name, provider={"allow_fallbacks": False}).status_code for _ in range(2)] == [429, 503]
    assert ask(cluster.nodes[0], key, f"{name}:floor", provider={"allow_fallbacks": False}).status_code == 503
    assert (asked(first), asked(second)) == (1, 0)


def test_a_hedge_that_fails_does_not_ask_the_first_target_again(cluster, key, pair):
    route, slow, broken = pair
    slow.behave(latency_ms=1_000)
    broken.behave(error_rate=1, error_status=500)
    assert ask(cluster.nodes[0], key, route(hedge_ms=100)).status_code == 200
    assert (asked(slow), asked(broken)) == (1, 1)


def test_a_provider_that_wants_a_limit_is_not_told_one_of_nothing(cluster, key):
    cluster.admin.provider("limitless", cluster.provider.url, dialect="anthropic")
    cluster.admin.model("limitless", "limitless", output_tokens_max=0)
    cluster.admin.route("limitless", "limitless")
    refused = ask(cluster.nodes[0], key, "limitless")
    assert refused.status_code == 400 and "requires 'max_tokens'" in refused.text


def test_a_hedge_pays_by_the_budgets_that_its_key_has_when_it_is_sent(cluster, pair):
    route, slow, fast = pair
    name, key, node = route(hedge_ms=3_000), cluster.admin.key(), cluster.nodes[0]
    slow.behave(hang=True)
    with ThreadPoolExecutor() as pool:
        hedged = pool.submit(ask, node, key, name)
        eventually(lambda: asked(slow) == 1, what="the first attempt")
        node.admin.call("POST", "/budgets", {"subject": f"key:{key['id']}", "unit": "requests", "limit": 1})
        assert hedged.result().status_code == 200
    assert (ask(node, key, name).status_code, asked(fast)) == (429, 1)


def test_a_hedge_passes_over_the_target_that_the_request_has_gone_on_to(cluster, key, pair):
    route, broken, slow = pair
    name = route()
    cluster.admin.route("three", f"{name}-0", f"{name}-1", cluster.serve("third"), hedge_ms=500)
    broken.behave(error_rate=1, error_status=500)
    slow.behave(hang=True)
    assert ask(cluster.nodes[0], key, "three").headers["x-quorate-model"] == "third-0"
    eventually(lambda: asked(slow) == 1, what="one request at the second target")


@pytest.mark.parametrize(("of_hedge", "end"), [(500, (200, 2)), (200, (200, 1)), (504, (500, 1))], ids=["fails", "answers", "is-charged"])
def test_a_request_comes_back_to_the_target_that_it_left_to_its_hedge_if_that_fails(cluster, key, of_hedge, end):
    def answer(status):
        return whole(status, {"choices": []} if status == 200 else {"error": {"message": "no"}})

    name = f"left-to-hedge-{of_hedge}"
    models, canned = [f"{name}-{number}" for number in range(3)], [Canned() for _ in range(3)]
    for model, provider, parts in zip(models, canned, [(HANG, answer(500)), (HANG, answer(of_hedge)), (answer(500),)], strict=True):
        provider.answer(model, *parts)
        cluster.admin.provider(model, provider.url)
        cluster.admin.model(model, model)
    cluster.admin.route(name, *models, hedge_ms=100)
    first, second, third = canned
    try:
        with ThreadPoolExecutor() as pool:
            hedged = pool.submit(ask, cluster.nodes[0], key, name)
            eventually(second.order, what="the hedge")
            first.let_go()
            eventually(third.order, what="a request that has passed over the second target")
            second.answer(models[1], answer(200))
            second.let_go()
            assert (hedged.result().status_code, len(second.order())) == end
    finally:
        for provider in canned:
            provider.stop()


def test_a_hedge_that_hangs_keeps_no_request_from_the_next_route_of_its_client(cluster, key, providers):
    failing, hanging = Canned(), providers()
    try:
        failing.answer("hung-0", HANG, whole(500, {"error": {"message": "no"}}))
        hanging.behave(hang=True)
        for model, provider in (("hung-0", failing), ("hung-1", hanging)):
            cluster.admin.provider(model, provider.url)
            cluster.admin.model(model, model)
        cluster.admin.route("hung", "hung-0", "hung-1", hedge_ms=100)
        further = cluster.serve("after-hung")
        with ThreadPoolExecutor() as pool:
            hedged = pool.submit(ask, cluster.nodes[0], key, "hung", models=["after-hung"])
            eventually(lambda: asked(hanging) == 1, what="the hedge")
            failing.let_go()
            assert hedged.result().headers["x-quorate-model"] == further
    finally:
        failing.stop()
