"""Providers that name their vendor: what they are told is as that vendor wants it, and nobody looked it up."""

import json

import httpx
import openai
import pytest
from support.admin import Refused
from support.canned import Canned, whole
from support.command import done, quorate

MESSAGES = [{"role": "user", "content": "hello there"}]


@pytest.fixture(scope="module")
def sdk(cluster):
    return cluster.nodes[1].sdk(cluster.admin.key(label="sdk", budgets=[{"unit": "tokens", "limit": 1_000_000}]))


def serve(cluster, vendor):
    """A route to the fake provider, as if it were that vendor; the bill has it under the same name."""
    cluster.admin.provider(vendor, cluster.provider.url, vendor=vendor, credential="sk-secret")
    cluster.admin.model(vendor, vendor)
    cluster.admin.route(vendor, vendor)
    return vendor


def test_a_limit_under_another_name_is_obeyed_and_paid_for(cluster, sdk):
    model = serve(cluster, "mistral")
    answer = sdk.chat.completions.create(model=model, messages=MESSAGES, max_completion_tokens=7, seed=3)
    told = json.loads(cluster.provider.last_request())
    assert told == {"model": model, "messages": MESSAGES, "max_tokens": 7, "random_seed": 3}
    (billed,) = cluster.provider.entries(model)
    assert len(answer.choices[0].message.content.split()) == answer.usage.completion_tokens == billed["completion_tokens"] == 7


def test_what_a_vendor_lacks_is_named_or_asked_elsewhere(cluster, sdk):
    model = serve(cluster, "groq")
    raw = sdk.chat.completions.with_raw_response.create(model=model, messages=MESSAGES, n=1, logit_bias={"5": 1}, top_p=0.5)
    assert raw.headers["x-quorate-ignored"] == "logit_bias"
    assert json.loads(cluster.provider.last_request()) == {"model": model, "messages": MESSAGES, "top_p": 0.5, "max_tokens": 4_096}
    with pytest.raises(openai.BadRequestError) as refused:
        sdk.chat.completions.create(model=model, messages=MESSAGES, n=2)
    assert (refused.value.code, refused.value.param) == ("unsupported_parameter", "n")
    cluster.serve("two-words")
    cluster.admin.route("either-vendor", model, "two-words-0")
    assert len(sdk.chat.completions.create(model="either-vendor", messages=MESSAGES, n=2).choices) == 2


def test_a_credential_goes_into_the_vendors_own_header_and_the_body_stays(cluster, sdk):
    model = serve(cluster, "azure")
    body = '{ "model":"azure","messages" :[{"role":"user","content":"hello there"}],"logit_bias":{},"n":1,"max_completion_tokens":9 }'
    answer = httpx.post(f"{sdk.base_url}chat/completions", content=body, headers={"authorization": f"Bearer {sdk.api_key}"})
    assert answer.status_code == 200, answer.text
    headers = cluster.provider.last_headers()
    assert headers["api-key"] == "sk-secret" and "authorization" not in headers
    assert cluster.provider.last_request().decode() == body


def test_a_form_goes_to_the_deployment_that_it_names(cluster):
    canned = Canned()
    try:
        canned.answer("whisper", whole(200, {"text": "hello"}))
        cluster.admin.provider("deployments", canned.url, vendor="azure-deployments")
        cluster.admin.model("whisper", "deployments")
        cluster.admin.route("ears", "whisper")
        sdk = cluster.nodes[0].sdk(cluster.admin.key())
        assert sdk.audio.transcriptions.create(model="ears", file=("a.mp3", b"123")).text == "hello"
        assert canned.last_path().endswith("/deployments/whisper/audio/transcriptions?api-version=2024-10-21")
    finally:
        canned.stop()


def test_what_is_passed_through_goes_where_its_caller_says_though_it_names_a_model(cluster):
    canned = Canned()
    try:
        canned.answer("gpt", whole(200, {}))
        cluster.admin.provider("passed", canned.url, vendor="azure-deployments")
        headers = {"authorization": f"Bearer {cluster.admin.key(passthrough=['passed'])['secret']}"}
        for said, sent in [("", "?api-version=2024-10-21"), ("?api-version=preview",) * 2]:
            url = f"{cluster.nodes[0].client_url}/passthrough/passed/assistants{said}"
            httpx.post(url, json={"model": "gpt"}, headers=headers).raise_for_status()
            assert canned.last_path() == f"/v1/assistants{sent}"
    finally:
        canned.stop()


def test_what_is_not_said_is_as_the_vendor_has_it(cluster):
    done(cluster, "provider", "create", "mine", "--vendor", "deepseek", "--credential", "${env:NO_KEY}")
    mine = cluster.admin.get("/providers/mine")
    assert (mine["base_url"], mine["dialect"]) == ("https://api.deepseek.com", "openai")
    done(cluster, "provider", "set", "mine", "--vendor", "mistral", "--when-client-leaves", "3s")
    mine = cluster.admin.get("/providers/mine")
    assert (mine["base_url"], mine["when_client_leaves"]) == ("https://api.mistral.ai/v1", {"read_on_ms": 3_000})
    assert "https://api.groq.com/openai/v1" in quorate(cluster, "vendors").stdout


def test_an_unknown_vendor_is_refused_with_those_that_are_known(cluster):
    with pytest.raises(Refused, match="unknown vendor .+grok.+: expected one of ai21, .*groq"):
        cluster.admin.call("POST", "/providers", {"name": "x", "vendor": "grok"})
