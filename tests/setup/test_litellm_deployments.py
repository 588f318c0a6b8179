"""What the import makes of addresses, prices, timeouts, fallbacks and wildcards."""

import json

import pytest
from setup_fixtures import provider_fixture  # noqa: F401

from support.command import run
from support.gateway import started
from support.litellm import MASTER_KEY


def entry(name, model, **params):
    return {"model_name": name, "litellm_params": {"model": model, **params}}


@pytest.fixture
def imported(tmp_path):
    def translate(*entries, environment=None, code=0, **sections):
        config = {"model_list": entries, "general_settings": {"master_key": MASTER_KEY}, **sections}
        (tmp_path / "config.yaml").write_text(json.dumps(config))
        done = run("import", "litellm", tmp_path / "config.yaml", "-o", "json", **(environment or {}))
        assert done.returncode == code, done.stderr
        result = json.loads(done.stdout)
        return result["config"] | {"lost": [it["setting"] for it in result["report"] if it["verdict"] == "unsupported"]}

    return translate


@pytest.mark.parametrize(
    "model, address, vendor, price",
    [
        ("openai/anthropic/claude-sonnet-4.5", "https://openrouter.ai/api/v1", "openrouter", None),
        ("openai/gemini-2.5-pro", "https://generativelanguage.googleapis.com/v1beta/openai", None, "1.5"),
        ("openai/claude-sonnet-4.5", "http://proxy:4000", None, "3"),
        ("openai/unheard-of", "https://api.example.com/v1", None, "15"),
        ("openai/unheard-of", "https://api.groq.com/openai/v1", "groq", "15"),
        ("litellm_proxy/unheard-of", "http://proxy:4000", None, "15"),
        ("volcengine/unheard-of", None, None, "15"),
        ("ollama/unheard-of:cloud", None, "ollama", "15"),
        ("openai/unheard-of", "http://10.0.0.7:8000/v1", None, "0"),
        ("hosted_vllm/unheard-of", "https://gpu.example.com/v1", "vllm", "0"),
    ],
)
def test_only_a_model_on_ones_own_server_is_free(imported, model, address, vendor, price):
    made = imported(entry("m", model, api_base=address))
    assert (made["providers"][0].get("vendor"), made["models"][0].get("price", {}).get("input")) == (vendor, price)
    assert bool(made["lost"]) == (price is not None)


@pytest.mark.parametrize(
    "model, params, environment, address, variable",
    [
        ("ollama_chat/a", {}, {"OLLAMA_API_BASE": "http://gpu:1"}, "http://gpu:1/v1", None),
        ("hosted_vllm/a", {"api_base": "http://a/v1"}, {"HOSTED_VLLM_API_KEY": "x"}, "http://a/v1", "HOSTED_VLLM_API_KEY"),
        ("gemini/gemini-2.5-pro", {}, {"GOOGLE_API_KEY": "x"}, None, "GOOGLE_API_KEY"),
        ("openai/a", {"api_base": "http://${HOST}:${PORT:-1}", "api_key": "${LAB}"}, {"HOST": "a"}, "http://a:1", "LAB"),
        ("azure_ai/claude-sonnet-4-5", {"api_base": "https://a/"}, {}, "https://a/anthropic/v1", "AZURE_AI_API_KEY"),
    ],
)
def test_addresses_and_keys_come_from_litellms_variables(imported, model, params, environment, address, variable):
    (provider,) = imported(entry("m", model, **params), environment=environment)["providers"]
    assert (provider.get("base_url"), provider.get("credential")) == (address, variable and f"${{env:{variable}}}")


def test_a_timeout_limits_each_wait_and_noise_is_no_loss(imported):
    settings = {"set_verbose": True, "max_budget": 50, "budget_duration": "1mo"}
    made = imported(entry("m", "gpt-4o", timeout=2), litellm_settings=settings)
    assert made["providers"][0]["timeouts"] == {"first_byte_ms": 2_000, "idle_ms": 2_000, "total_ms": 3_600_000}
    assert [(it["subject"], it["window"]) for it in made["budgets"]] == [("cluster", "month")] and made["lost"] == []


def test_fallbacks_chain_depth_first_and_a_cycle_ends(imported):
    entries = [entry(name, f"groq/{name}") for name in "abcd"]
    made = imported(*entries, router_settings={"fallbacks": [{"a": ["b", "c"]}, {"b": ["d", "a"]}], "allowed_fails": 1})
    chain = [(it["model"][-1], it.get("priority")) for it in made["routes"][0]["targets"]]
    assert chain == [("a", None), ("b", 1), ("d", 2), ("c", 3)]
    assert ["cooldown" in it for it in made["models"]] == [True, True, False, False]


def test_the_exit_code_says_that_a_model_is_left_out(imported):
    made = imported(entry("m", "gpt-4o"), entry("other", "sagemaker/a"), code=14)
    assert [it["name"] for it in made["routes"]] == ["m"]


def test_wildcards_and_64_deployments_are_served(imported, provider, tmp_path):
    own = {"api_base": f"{provider.url}/v1", "api_key": "x"}
    many = [entry("many", f"openai/m{number}", order=64 - number, **own) for number in range(64)]
    imported(entry("*", "openai/*", **own), entry("lab-*", "openai/qwen-*", **own), *many)
    tables = run("import", "litellm", tmp_path / "config.yaml").stdout.replace("[node]\nlitellm_api = true", "")
    paid = ["gpt-4o", "anthropic/claude-haiku-4.5"]
    with started(tmp_path, tables, litellm_api=True) as gateway:
        responses = [gateway.chat(MASTER_KEY, name) for name in (*paid, "llama", "lab-small", "many")]
    assert [it.json()["model"] for it in responses] == [*paid, "llama", "qwen-small", "m63"]
    assert [float(it.headers["x-litellm-response-cost"]) > 0 for it in responses] == [True] * 2 + [False] * 3
