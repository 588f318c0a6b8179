"""Models without numbers: the catalogue in the binary completes them, and `prices update` changes them."""

import json
import os
import re
from pathlib import Path

import httpx
import pytest
from support.admin import Admin, Refused
from support.canned import Canned, whole
from support.command import done, quorate, shown
from support.node_file import NodeFile

PAGE = Path(__file__).resolve().parents[1] / "docs" / "models.md"


@pytest.fixture(scope="module")
def claude(cluster):
    """The provider `claude`, which bills 1,000 tokens of prompt and 100 of output for any of these models."""
    canned = Canned()
    usage = {"input_tokens": 1000, "output_tokens": 100}
    for model in ("claude-opus-5-5", "claude-haiku-5-5", "claude-sonnet-5-5", "claude-next"):
        message = {"id": "m", "type": "message", "role": "assistant", "model": model, "stop_reason": "end_turn"}
        canned.answer(model, whole(200, {**message, "content": [{"type": "text", "text": "hi"}], "usage": usage}))
    cluster.admin.provider("claude", canned.url, vendor="anthropic", credential="sk-secret")
    yield canned
    canned.stop()


@pytest.fixture(scope="module")
def ask(cluster):
    key = cluster.admin.key(label="catalogue", budgets=[{"unit": "usd", "limit": "50"}])

    def post(model, node=1):
        cluster.nodes[node].admin.catch_up()
        body = {"model": model, "max_tokens": 100, "messages": [{"role": "user", "content": "word " * 1000}]}
        url = f"{cluster.nodes[node].client_url}/v1/messages"
        return httpx.post(url, json=body, headers={"x-api-key": key["secret"]}, timeout=30)

    return post


def cost(response):
    assert response.status_code == 200, response.text
    return float(response.headers["x-quorate-cost-usd"])


def test_the_first_configuration_of_the_manual_starts_a_node(tmp_path):
    file = NodeFile(tmp_path, found=True)
    file.before = re.findall(r"```toml\n(.*?)```", PAGE.read_text(), re.DOTALL)[0]
    file.env = {**os.environ, "ANTHROPIC_API_KEY": "a", "OPENAI_API_KEY": "o"}
    process = file.start()
    try:
        file.wait_for(process, "/readyz")
        models = Admin(f"http://{file.admin}", file.data.joinpath("admin-token").read_text().strip()).items("/models")
    finally:
        process.kill()
    assert len(file.before.splitlines()) <= 15
    assert [model["catalogue"]["status"] for model in models] == ["current"] * 3
    assert all(float(model["price"]["output"]) > 0 and model["output_tokens_max"] > 0 for model in models)


def test_a_route_target_is_charged_its_list_price_and_shows_its_sources(cluster, claude, ask):
    done(cluster, "route", "create", "opus", "--target", "claude/claude-opus-5-5")
    assert cost(ask("opus")) == 0.006
    done(cluster, "model", "set", "claude/claude-opus-5-5", "--input-price", "8", "--output-price", "20")
    assert cost(ask("opus")) == 0.01
    said = done(cluster, "model", "show", "claude/claude-opus-5-5")
    assert re.search(r"^price\.output +20 +written by the operator$", said, re.MULTILINE), said
    assert re.search(r"^price\.cache_write +10 +your base price times", said, re.MULTILINE), said
    assert re.search(r"^output_tokens_max +128000 +catalogue of 20\S+ \(litellm\)$", said, re.MULTILINE), said


def test_an_unknown_model_is_refused_with_the_nearest_names(cluster, claude):
    with pytest.raises(Refused, match=r"`price` and `context_tokens`.*claude-sonnet-5-5") as refused:
        cluster.admin.route("typo", "claude/claude-sonet-5-5")
    assert refused.value.status == 400


def test_a_wildcard_charges_each_name_and_sends_no_unpriced_one(cluster, claude, ask, tmp_path):
    done(cluster, "route", "create", "any/", "--prefix", "true", "--target", "claude/*")
    for _ in range(8):
        unpriced = ask("any/claude-next")
        assert unpriced.status_code == 404 and "no known price" in unpriced.text
    assert claude.asked("claude-next") == 0
    assert [cost(ask(f"any/claude-{name}-5-5")) for name in ("opus", "haiku")] == [0.006, 0.00015]

    entry = {"vendor": "anthropic", "name": "claude-next", "price": {"input": 1, "output": 10}, "context_tokens": 9000}
    (tmp_path / "new.json").write_text(json.dumps({"models": [entry]}))
    done(cluster, "prices", "update", "--file", tmp_path / "new.json")
    assert cost(ask("any/claude-next")) == 0.002


def test_a_price_file_is_applied_whole_on_every_node_or_not_at_all(cluster, claude, ask, tmp_path):
    done(cluster, "model", "create", "sonnet", "--provider", "claude", "--upstream-model", "claude-sonnet-5-5")
    cluster.admin.route("sonnet", "sonnet")
    listed = cost(ask("sonnet"))
    file = tmp_path / "prices.toml"
    good = '[[models]]\nvendor = "anthropic"\nname = "claude-sonnet-5-5"\nprice = { input = "7", output = "30" }\n'

    file.write_text(good + good.replace("sonnet", "haiku").replace('"7"', '"cheap"'))
    ended = quorate(cluster, "prices", "update", "--file", file)
    assert ended.returncode != 0 and "entry 2 (anthropic/claude-haiku-5-5): price.input" in ended.stderr, ended.stderr
    file.write_text(good, encoding="utf-16")
    assert re.search(r"sonnet .* price\.input +2 +7", done(cluster, "prices", "update", "--file", file, "--dry-run"))
    assert cost(ask("sonnet")) == listed

    applied = shown(cluster, "prices", "update", "--file", file)
    assert cluster.admin.get("/models/sonnet")["revision"] == applied["revision"]
    assert [cost(ask("sonnet", node)) for node in range(3)] == [0.01] * 3
    done(cluster, "prices", "update")
    assert cost(ask("sonnet")) == listed
