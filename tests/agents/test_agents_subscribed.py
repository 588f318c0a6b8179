"""Real coding agents use their own logins, with the commands and settings of docs/subscriptions.md."""

import base64
import json
import re
import shlex
import tomllib
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path

import agent_programs
import pytest
from scripted_provider import ScriptedProvider, whole
from test_agents import installed_and_offline, workspace  # noqa: F401

from support.command import done
from support.loopback_server import Balancer, LoopbackServer
from support.wait import eventually

pytestmark = [pytest.mark.one_node, pytest.mark.timeout(agent_programs.RUN_S + 60)]

PAGE = (Path(__file__).parents[2] / "docs/subscriptions.md").read_text()
CLAUDE_LOGIN = "sk-ant-oat01-of-the-test"
RESET = "4000000000"
LIMITS = {
    "anthropic-ratelimit-unified-status": "allowed_warning",
    "anthropic-ratelimit-unified-reset": RESET,
    "anthropic-ratelimit-unified-representative-claim": "five_hour",
    "x-codex-primary-used-percent": "91.5",
    "x-codex-primary-window-minutes": "300",
}


def example(containing):
    (text,) = (text for text in re.findall(r"(?s)```\w+\n(.*?)```", PAGE) if containing in text)
    return text


def token(claims):
    parts = (
        base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=")
        for part in ({"alg": "none"}, claims, "s")
    )
    return ".".join(parts)


CHATGPT_LOGIN = token(
    {"exp": int(RESET), "https://api.openai.com/auth": {"chatgpt_plan_type": "pro", "chatgpt_account_id": "a1"}}
)


class Plan(ScriptedProvider):
    """Takes only one login. As ChatGPT, it sends no Content-Type, and refuses the fields that Codex does not send."""

    def __init__(self, folder, login):
        self.login = login
        super().__init__(folder)

    def answer(self, method, path, headers, content):
        if headers["authorization"] != f"Bearer {self.login}" or any("qk_" in value for value in headers.values()):
            return whole({"error": {"message": "not this plan's login"}}, 401)
        is_chatgpt = self.login == CHATGPT_LOGIN
        if not (headers["chatgpt-account-id"] == "a1" if is_chatgpt else "oauth" in headers.get("anthropic-beta", "")):
            return whole({"error": {"message": "a header of the login is missing"}}, 401)
        for field in {"max_output_tokens", "max_tool_calls"} & json.loads(content or "{}").keys():
            return whole({"detail": f"Unsupported parameter: {field}"}, 400)
        status, kind, body = super().answer(method, path, headers, content)
        return status, {**LIMITS, **({} if is_chatgpt else kind)}, body


class Elsewhere(LoopbackServer):
    """Stands for all other services of the vendor, and is the agent's proxy, which lets nothing through."""

    def answer(self, *_):
        return whole({}, 404)


def claude_code(url, key, home, prompt):
    command, environment = agent_programs.claude_code(url, key, home, prompt)
    del environment["ANTHROPIC_AUTH_TOKEN"]
    exports = example("ANTHROPIC_BASE_URL").replace("$QUORATE_URL", url).replace("$QUORATE_KEY", key)
    environment |= dict(shlex.split(line)[1].split("=", 1) for line in exports.splitlines())
    login = {
        "accessToken": CLAUDE_LOGIN,
        "expiresAt": int(RESET) * 1000,
        "scopes": ["user:inference"],
        "subscriptionType": "max",
    }
    agent_programs.write(home / ".claude/.credentials.json", json.dumps({"claudeAiOauth": login}))
    return [*command, "--output-format", "stream-json", "--verbose"], environment


def codex(url, key, home, prompt):
    command, environment = agent_programs.codex(url, key, home, prompt)
    settings = home / ".codex/config.toml"
    offline = tomllib.loads(settings.read_text())
    settings.write_text(example("model_provider").replace("http://127.0.0.1:8080", url))
    for name in offline.keys() - {"model_provider", "model_providers"}:
        values = offline[name] if isinstance(offline[name], dict) else {"": offline[name]}
        command[1:1] = (
            f"--config={f'{name}.{inner}'.rstrip('.')}={json.dumps(value)}" for inner, value in values.items()
        )
    tokens = {"id_token": CHATGPT_LOGIN, "access_token": CHATGPT_LOGIN, "refresh_token": "r", "account_id": "a1"}
    login = {"auth_mode": "chatgpt", "tokens": tokens, "last_refresh": datetime.now(UTC).isoformat()}
    agent_programs.write(home / ".codex/auth.json", json.dumps(login))
    return command, environment


@pytest.mark.parametrize(
    ("agent", "provider", "login", "limit"),
    [
        pytest.param(claude_code, "claude-plan", CLAUDE_LOGIN, f'"resetsAt":{RESET}', id="claude-code"),
        pytest.param(
            codex, "chatgpt-plan", CHATGPT_LOGIN, '"used_percent":91.5', id="codex", marks=pytest.mark.campaign
        ),
    ],
)
def test_an_agent_finishes_its_task_on_its_plan_and_learns_the_plans_limits(
    cluster,
    workspace,  # noqa: F811
    agent,
    provider,
    login,
    limit,
):
    key = cluster.admin.key(budgets=[{"unit": "usd", "limit": "20"}])
    with Plan(workspace, login) as plan, Elsewhere() as elsewhere, Balancer([cluster.nodes[0].client_url]) as balancer:
        create_provider, create_route = (
            shlex.split(line)[1:] for line in example(f"provider create {provider}").splitlines()
        )
        words = [word for word in create_provider if word != "--base-url" and "://" not in word]
        done(cluster, *words, "--base-url", f"{plan.url}/v1")
        done(cluster, *create_route)

        def on_loopback(*arguments):
            command, environment = agent(*arguments)
            if agent is codex:
                command.insert(1, f'--config=chatgpt_base_url="{elsewhere.url}"')
            return command, {**environment, "HTTPS_PROXY": elsewhere.url, "NO_PROXY": "127.0.0.1"}

        code, printed = agent_programs.run(on_loopback, balancer.url, key, workspace)

    assert (balancer.refused, code) == ([], 0), printed
    assert "I saw the picture, and the note says heron" in printed
    logs = [workspace.parent / "agent.log", *workspace.parent.glob("home/.codex/sessions/**/*.jsonl")]
    assert any(limit in log.read_text() for log in logs), printed

    def has_every_turn():
        records = cluster.admin.items(f"/requests?key={key['id']}")
        return sum(record.get("input_tokens") or 0 for record in records) == sum(it.prompt for it in plan.billed)

    eventually(has_every_turn)
    assert Decimal(cluster.admin.explain(cluster.admin.budget_of(key))["overrun"]) == 0
