"""Estimate mode admits work without a useful bound, one request at a time near the limit (docs/bounds.md)."""

import threading
from concurrent.futures import ThreadPoolExecutor, as_completed
from decimal import Decimal

import httpx
import pytest
from listed_models import listed_model
from test_tight_bounds import PDF, answer, new_team, user

from support.command import done
from support.wait import eventually

ESTIMATE = {"mode": "estimate"}
CODE = {"input": "Hi", "tools": [{"type": "code_interpreter", "container": {"type": "auto"}}], "max_output_tokens": 100}
ASK = {"messages": [user("Hi")], "max_tokens": 100}
WORK = {
    "document": ("azure/gpt-5.5", "chat/completions", {"messages": [user([PDF])]}),
    "code": ("azure/gpt-5", "responses", CODE),
    "image": ("azure/gpt-5", "responses", {"input": "Hi", "tools": [{"type": "image_generation"}]}),
    "chat search": ("openai/gpt-4o", "chat/completions", {**ASK, "web_search_options": {}}),
    "claude search": ("anthropic/claude-opus-5-5", "messages", {**ASK, "tools": [{"type": "web_search_20250305", "name": "s"}]}),
    "claude code": ("anthropic/claude-opus-5-5", "messages", {**ASK, "tools": [{"type": "code_execution_20250825", "name": "c"}]}),
}


def dollar_key(cluster, **fields):
    return cluster.admin.key(budgets=[{"unit": "usd", "limit": "1"}], **fields)


@pytest.mark.parametrize("work", WORK)
def test_the_strict_refusal_names_the_switch_that_admits_the_request(cluster, work):
    target, path, body = WORK[work]
    with listed_model(cluster, target, answer, usd="1") as model:
        assert "set bounds.mode to estimate" in model.post(path, **body).json()["error"]["message"]
        model.key = dollar_key(cluster, bounds=ESTIMATE)
        assert model.post(path, **body).status_code == 200
        used, overrun = eventually(lambda: model.charged()[0] and model.charged(), what="the charge")
        assert used < Decimal("0.01") and overrun == 0


@pytest.mark.parametrize("more", [{"multi_agent": {"enabled": True}}, {"tools": [*CODE["tools"], {"type": "novel"}]}])
def test_work_without_an_allowance_is_still_refused(cluster, more):
    with listed_model(cluster, "azure/gpt-5", answer, bounds=ESTIMATE) as model:
        error = model.post("responses", **CODE | more).json()["error"]
        assert (error["code"], error["param"].split("[type=novel]")[0]) == ("unbounded_cost", *more)
        assert "bounds.mode" not in error["message"]


@pytest.mark.parametrize(("team_usd", "at_once"), [("0.8", 1), ("100", 6)])
def test_near_the_limit_one_request_of_all_keys_and_nodes_runs_and_plain_ones_go_on(cluster, team_usd, at_once):
    team, released = new_team(cluster), threading.Event()
    cluster.admin.call("POST", "/budgets", {"subject": f"team:{team}", "unit": "usd", "limit": team_usd})

    def script(request):
        if "tools" in request.json():
            released.wait(50)
        return answer(request)

    with listed_model(cluster, "azure/gpt-5", script) as model, ThreadPoolExecutor(6) as pool:
        requests = []
        for node in cluster.nodes * 2:
            budgets = [{"unit": "usd", "limit": "0.3"}]
            model.url, model.key = node.client_url, cluster.admin.key(budgets=budgets, owner={"team": team}, bounds=ESTIMATE)
            requests.append(model.request("responses", **CODE))
        responses = (it.result() for it in as_completed([pool.submit(httpx.post, **it) for it in requests]))
        try:
            for _ in range(6 - at_once):
                assert next(responses).headers["x-should-retry"] == "true"
            eventually(lambda: len(model.provider.received) == at_once, what="the admitted requests")
            assert model.post("responses", input="Hi", max_output_tokens=100).status_code == 200
        finally:
            released.set()
        assert [it.status_code for it in responses] == [200] * at_once


def test_requests_that_cost_three_estimates_exceed_the_budget_by_less_than_one_of_them(cluster):
    def script(request):
        return 200, answer(request)[1] | {"usage": {"input_tokens": 240_000, "output_tokens": 0}}

    def work(request):
        eventually(lambda: httpx.post(**request).headers.get("x-should-retry") == "false", 100, "the final refusal")

    with listed_model(cluster, "azure/gpt-5", script, usd="3.2", bounds=ESTIMATE) as model, ThreadPoolExecutor(9) as pool:
        request = model.request("responses", **CODE)
        list(pool.map(work, [request | {"url": f"{node.client_url}/v1/responses"} for node in cluster.nodes * 3]))
        assert len(model.provider.received) == 11
        eventually(lambda: sum(model.charged()) == Decimal("3.3"), what="the whole bill")


def test_a_response_without_usage_costs_the_estimate_and_not_the_margin(cluster):
    with listed_model(cluster, "azure/gpt-5", lambda it: (200, answer(it)[1] | {"usage": None}), bounds=ESTIMATE) as model:
        assert model.post("responses", **CODE).status_code == 200
        assert Decimal("0.1") < eventually(lambda: sum(model.charged()), what="the charge") < Decimal("0.12")


@pytest.mark.parametrize("work", ["code", "claude search"])
def test_a_providers_budget_follows_only_the_clusters_mode(cluster, work):
    target, path, body = WORK[work]
    with listed_model(cluster, target, answer, bounds=ESTIMATE) as model:
        budget = {"subject": f"provider:{model.name}", "unit": "usd", "limit": "5"}
        cluster.admin.made_known(cluster.admin.call("POST", "/budgets", budget))
        assert model.post(path, **body).is_error
        assert not [it for it in model.provider.received if it.path.endswith(path)]
        model.key = cluster.admin.key()
        try:
            cluster.admin.made_known(done(cluster, "cluster", "settings", "--bounds-mode", "estimate"))
            assert model.post(path, **body).status_code == 200
        finally:
            cluster.admin.made_known(done(cluster, "cluster", "settings", "--bounds-mode", "-"))
