"""Prompt templates: every chat API, versions, labels and trials, the CLI, and configuration files."""

import json
from collections import Counter

import pytest
from content_clients import APIS, CARD, Model, ask, chat, create, error_of, post, record_of, route_to, unique

from support.cluster import Cluster
from support.command import done, quorate, run, shown


@pytest.fixture
def model():
    model = Model()
    yield model
    model.stop()


def push(cluster, name, system, *flags):
    return cluster.admin.made_known(shown(cluster, "prompt", "push", name, "--system", system, *flags))


def system_text(model):
    text = model.sent()["messages"][0]["content"]
    return text if isinstance(text, str) else "".join(part["text"] for part in text)


@pytest.mark.parametrize("api", APIS)
def test_every_api_gets_the_messages_with_variables_as_text(cluster, model, api):
    name, route, key = unique("support/reply"), route_to(cluster.admin, model.url), cluster.admin.key()
    push(cluster, name, "Help {{ customer }} in {{language}}.", "--default", "language=English")
    customer = 'Zoë "{{language}}" \\n {% raw %}'
    prompt = {"id": name, "variables": {"customer": customer}}
    reply = ask(api, cluster.nodes[1], key, route, "Hi", body={"prompt": prompt})
    assert (reply.text, system_text(model)) == ("Hi", f"Help {customer} in English.")
    assert "prompt" not in model.sent() and reply.headers["x-quorate-prompt-version"] == "1"
    record = record_of(cluster.admin, reply.headers)
    assert (record["prompt"], record["prompt_version"]) == (name, 1)


@pytest.mark.parametrize("api", APIS)
def test_litellms_prompt_fields_select_and_fill_a_template(cluster, model, api):
    name, route, key = unique("prompt"), route_to(cluster.admin, model.url), cluster.admin.key()
    push(cluster, name, "Old {{who}}.", "--label", "staging")
    push(cluster, name, "New {{who}}.")
    for choice in ({}, {"prompt_version": 1}, {"prompt_label": "staging"}, {"prompt_environment": "staging"}):
        body = {"prompt_id": name, "prompt_variables": {"who": "Ann"}, **choice}
        assert ask(api, cluster.nodes[1], key, route, "Hi", body=body).text == "Hi"
        assert system_text(model) == ("Old Ann." if choice else "New Ann.")
        assert not body.keys() & model.sent().keys()


def test_the_responses_sdk_needs_nothing_but_the_prompt_and_variables_are_screened(cluster, model):
    name, route = unique("prompt"), route_to(cluster.admin, model.url)
    key = cluster.admin.key(guardrails=[create(cluster.admin, "/guardrails", kind="pii", action="mask")])
    push(cluster, name, "Be brief.", "--user", "Check {{card}}", "--model", route)
    sdk = cluster.nodes[0].sdk(key)
    assert sdk.responses.create(prompt={"id": name, "version": "1", "variables": {"card": CARD}}).output_text
    assert CARD not in json.dumps(model.sent()) and "Check [CARD]" in json.dumps(model.sent())


def test_labels_move_and_roll_back_while_versions_stay(cluster, model):
    name, route, key = unique("prompt"), route_to(cluster.admin, model.url), cluster.admin.key()

    def served(**selector):
        cluster.admin.made_known(None)
        assert chat(cluster.nodes[2], key, route, prompt={"id": name, **selector}).status_code == 200
        return system_text(model)

    push(cluster, name, "Be brief.\nBe kind.", "--label", "production")
    assert push(cluster, name, "Be brief.\nBe kind.")["latest"] == 1
    assert push(cluster, name, "Be brief.\nBe blunt.")["latest"] == 2
    assert (served()[-5:], served(version=2)[-6:], served(label="latest")[-6:]) == ("kind.", "blunt.", "blunt.")
    assert "   Be brief.\n-  Be kind.\n+  Be blunt." in done(cluster, "prompt", "diff", name, "production")
    done(cluster, "prompt", "label", name, "production", 2)
    assert served().endswith("blunt.")
    done(cluster, "prompt", "rollback", name)
    assert served().endswith("kind.")
    assert "no earlier version" in quorate(cluster, "prompt", "rollback", name).stderr
    assert "points to version 1" in quorate(cluster, "prompt", "delete", name, "--version", 1).stderr
    assert "Be kind." in done(cluster, "prompt", "show", name, 1)
    changes = [entry for entry in cluster.admin.items("/audit") if f"prompt {name}" in json.dumps(entry)]
    assert len(changes) == 4
    done(cluster, "prompt", "delete", name)
    assert quorate(cluster, "prompt", "show", name).returncode == 3


def test_a_trial_splits_users_by_weight_and_keeps_each_with_one_version(cluster, model):
    name, route, key = unique("prompt"), route_to(cluster.admin, model.url), cluster.admin.key()
    push(cluster, name, "A")
    push(cluster, name, "B")
    assert "production: 1 (80%) and 2 (20%)" in done(cluster, "prompt", "label", name, "production", "1=80", "2=20")
    cluster.admin.made_known(None)

    def versions(node):
        responses = (chat(node, key, route, prompt={"id": name}, user=f"user-{number}") for number in range(60))
        return [response.headers["x-quorate-prompt-version"] for response in responses]

    drawn = versions(cluster.nodes[0])
    assert drawn == versions(cluster.nodes[1])
    assert 0 < Counter(drawn)["2"] < Counter(drawn)["1"]


def test_a_bad_reference_or_template_is_named(cluster, model):
    name, route, key, node = unique("prompt"), route_to(cluster.admin, model.url), cluster.admin.key(), cluster.nodes[0]
    push(cluster, name, "Help {{customer}}.")
    missing = chat(node, key, route, prompt={"id": name})
    assert error_of(missing) == (400, "invalid_prompt_variable") and "'customer'" in missing.text
    nested = chat(node, key, route, prompt={"id": name, "variables": {"customer": ["a"]}})
    assert error_of(nested) == (400, "invalid_prompt_variable")
    for prompt in ({"id": "nope"}, {"id": name, "version": 9}, {"id": name, "label": "nope"}):
        assert error_of(chat(node, key, route, prompt=prompt)) == (404, "prompt_not_found")
    assert model.received == []
    refused = quorate(cluster, "prompt", "push", name, "--system", "Fine.\nHelp {{customer")
    assert refused.returncode != 0 and "line 2, column 6" in refused.stderr, refused.stderr


DOCUMENT = """
[[prompts]]
name = "NAME"
labels = ["production"]
messages = [{ role = "system", content = '''
Grüß {{name}}.
Be brief.''' }]

[[guardrails]]
name = "NAME"
kind = "pii"
action = "mask"
"""


def test_a_document_applies_once_however_it_was_saved(cluster, tmp_path):
    name, file = unique("applied"), tmp_path / "objects.toml"
    text = DOCUMENT.replace("NAME", name)
    for saved in (text.encode(), text.replace("\n", "\r\n").encode("utf-8-sig"), text.encode("utf-16")):
        file.write_bytes(saved)
        done(cluster, "apply", file)
    assert shown(cluster, "prompt", "show", name)["versions"] == [1]


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
def test_a_node_starts_with_all_three_features_from_its_file(tmp_path, model, line_end):
    objects = f"""
        [[routes]]
        name = "chat"
        targets = ["model"]
        guardrails = ["pii"]
        cache = {{ ttl_ms = 60000 }}
        [[models]]
        name = "model"
        provider = "mock"
        upstream_model = "model"
        price = {{ input = "1", output = "2" }}
        context_tokens = 8000
        output_tokens_max = 100
        [[providers]]
        name = "mock"
        base_url = "{model.url}/v1"
    """
    text = objects + DOCUMENT.replace("NAME", "pii")
    (file := tmp_path / "quorate.toml").write_bytes(text.replace("\n", line_end).encode())
    cluster = Cluster(tmp_path, nodes=1, config=file)
    try:
        key, body = cluster.admin.key(), {"model": "chat", "prompt": {"id": "pii", "variables": {"name": CARD}}}
        body["messages"] = [{"role": "user", "content": "Hi"}]
        responses = [post(cluster.nodes[0], key, "/v1/chat/completions", body) for _ in range(2)]
        assert [response.headers["x-quorate-cache"] for response in responses] == ["miss", "hit"]
        assert system_text(model) == "Grüß [CARD].\nBe brief."
    finally:
        cluster.discard()
    file.write_text(text.replace('kind = "pii"', 'kind = "patterns"\npatterns = ["a("]'))
    assert "patterns[0]" in run("config", "validate", file).stderr


def test_a_templates_bare_name_is_refused_and_any_other_string_goes_to_the_provider(cluster, model):
    name, route, key = unique("prompt"), route_to(cluster.admin, model.url), cluster.admin.key()
    push(cluster, name, "Be brief.")
    refused = chat(cluster.nodes[0], key, route, prompt=name)
    assert (refused.status_code, refused.json()["error"]["param"], model.received) == (400, "prompt", [])
    assert chat(cluster.nodes[0], key, route, prompt="other").status_code == 200
    assert model.sent()["prompt"] == "other"
