"""Real coding agents use tools and read an image through three nodes, on a budget of five dollars a day."""

import json
import struct
import zlib
from dataclasses import dataclass
from decimal import Decimal

import agent_programs
import pytest
from scripted_provider import PRICE, ScriptedProvider

from support.loopback_server import Balancer
from support.wait import eventually


@dataclass
class Agent:
    """`models` are those that the pinned version asks for by default."""

    command: object
    vendor: str
    path: str
    models: tuple
    context_tokens: int
    output_tokens_max: int


CLAUDE_CODE = Agent(agent_programs.claude_code, "anthropic", "/v1", ("claude-opus-5-6",), 1_000_000, 128_000)
CODEX = Agent(agent_programs.codex, "openai", "/v1", ("gpt-6.3-astra",), 400_000, 128_000)
GEMINI_MODELS = ("gemini-3.5-flash-lite", "gemini-3.1-pro-preview-customtools")
GEMINI_CLI = Agent(agent_programs.gemini_cli, "gemini", "/v1beta", GEMINI_MODELS, 1_048_576, 65_536)


@pytest.fixture(scope="module", autouse=True)
def installed_and_offline(request):
    """Third-party programs run only where they can reach nothing but this test."""
    agent_programs.require(request.config)


def png(side):
    """A square with a gradient."""

    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))

    rows = b"".join(b"\0" + bytes((x + y) % 256 for x in range(side)) for y in range(side))
    header = struct.pack(">IIBBBBB", side, side, 8, 0, 0, 0, 0)
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", header) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")


def declare(admin, agent, provider):
    spec = {"name": agent.vendor, "vendor": agent.vendor, "base_url": provider.url + agent.path, "credential": "test"}
    admin.call("POST", "/providers", spec)
    sizes = {"context_tokens": agent.context_tokens, "output_tokens_max": agent.output_tokens_max}
    for model in agent.models:
        admin.model(model, agent.vendor, price=PRICE, **sizes)
        admin.route(model, model)


@pytest.fixture
def workspace(tmp_path):
    workspace = tmp_path / "workspace"
    workspace.mkdir()
    (workspace / "note.txt").write_text("The word is heron.\n")
    (workspace / "picture.png").write_bytes(png(256))
    return workspace


@pytest.mark.timeout(agent_programs.RUN_S + 60)
@pytest.mark.parametrize(
    "agent",
    [
        pytest.param(CLAUDE_CODE, id="claude-code"),
        pytest.param(CODEX, id="codex", marks=pytest.mark.campaign),
        pytest.param(GEMINI_CLI, id="gemini-cli", marks=pytest.mark.campaign),
    ],
)
def test_an_agent_finishes_its_task_on_a_budget_and_is_charged_the_providers_bill(agent, cluster, workspace):
    urls = [node.client_url for node in cluster.nodes]
    # The ledger is read from the budget without a window, which midnight does not reset.
    key = cluster.admin.key(budgets=[{"unit": "usd", "limit": "5", "window": "day"}, {"unit": "usd", "limit": "1000"}])
    total = max(cluster.admin.items(f"/budgets?subject=key:{key['id']}"), key=lambda budget: Decimal(budget["limit"]))

    with ScriptedProvider(workspace) as provider, Balancer(urls) as balancer:
        declare(cluster.admin, agent, provider)
        code, printed = agent_programs.run(agent.command, balancer.url, key, workspace)

    assert balancer.refused == []
    assert code == 0, printed
    assert "I saw the picture, and the note says heron" in printed
    assert balancer.served_by == set(urls)
    bill = sum(usage.usd for usage in provider.billed)

    def charged_the_bill():
        ledger = cluster.admin.explain(total)
        assert (Decimal(ledger["used"]), Decimal(ledger["overrun"])) == (bill, 0)
        return True

    eventually(charged_the_bill, 60, "a ledger that equals the bill")


@pytest.mark.campaign
@pytest.mark.timeout(agent_programs.RUN_S + 60)
@pytest.mark.parametrize("agent", [CLAUDE_CODE, CODEX, GEMINI_CLI], ids=["claude-code", "codex", "gemini-cli"])
def test_guardrails_pass_an_agents_own_prompts_and_mask_its_reply(agent, own_cluster, workspace):
    admin = own_cluster.admin
    guardrails = [
        {"name": "pii", "kind": "pii", "action": "block"},
        {"name": "secrets", "kind": "secrets", "action": "block"},
        {"name": "bird", "kind": "words", "words": ["heron"], "action": "mask", "applies_to": "output"},
    ]
    admin.call("POST", "/apply", {"guardrails": guardrails})
    key = admin.key(guardrails=[guardrail["name"] for guardrail in guardrails])

    with ScriptedProvider(workspace) as provider, Balancer([own_cluster.nodes[0].client_url]) as balancer:
        declare(admin, agent, provider)
        code, printed = agent_programs.run(agent.command, balancer.url, key, workspace)

    assert (balancer.refused, code) == ([], 0), printed
    assert "I saw the picture, and the note says [REDACTED]" in printed


@pytest.mark.campaign
@pytest.mark.timeout(agent_programs.RUN_S + 60)
@pytest.mark.parametrize("agent", [CLAUDE_CODE, CODEX], ids=["claude-code", "codex"])
def test_a_learned_route_keeps_a_tool_loop_on_the_cheap_model_until_it_sees_an_image(agent, own_cluster, workspace):
    admin, (strong,) = own_cluster.admin, agent.models
    # Other words count as hard, so the route must find the question among the agent's own instructions.
    prompts = [agent_programs.PROMPT if number % 4 == 0 else f"Prove lemma {number}. " * (number % 9 + 1) for number in range(400)]
    lines = [json.dumps({"prompt": it, "scores": {"cheap": it == agent_programs.PROMPT, strong: 1}}) for it in prompts]

    with ScriptedProvider(workspace) as provider, Balancer([node.client_url for node in own_cluster.nodes]) as balancer:
        declare(admin, agent, provider)
        sizes = {"context_tokens": agent.context_tokens, "output_tokens_max": agent.output_tokens_max}
        admin.model("cheap", agent.vendor, price={"input": "1", "output": "5"}, **sizes)
        admin.call("PUT", f"/routes/{strong}", {"strategy": "learned", "targets": [{"model": "cheap"}, {"model": strong}]})
        admin.made_known(admin.call("POST", f"/learned-routes/{strong}/train", {"examples": "\n".join(lines)}))
        code, printed = agent_programs.run(agent.command, balancer.url, admin.key(), workspace)

    assert (balancer.refused, code) == ([], 0), printed
    assert "I saw the picture, and the note says heron" in printed

    def choices():
        records = [it for it in admin.items("/requests") if it.get("routing_reason")]
        return len(records) == len(provider.billed) and [(it["model"], it["routing_reason"]) for it in reversed(records)]

    assert eventually(choices, 60, "the records") == [("cheap", "predicted"), ("cheap", "conversation"), (strong, "not_text")]
