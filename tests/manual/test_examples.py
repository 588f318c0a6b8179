"""The examples of the pages that need no stops and restarts, taken from the pages and run in order."""

import importlib.util
import json
import re
import tomllib
from decimal import Decimal

import httpx
import pytest
from manual_blocks import ROOT, runs
from manual_reader import (  # noqa: F401
    CLIENT_URL,
    WAIT_S,
    chat,
    documents,
    is_ready,
    own_network_fixture,
    reader_fixture,
)

from support import mcp
from support.mail import MailServer
from support.certificates import issue
from support.cost_apis import ADMIN_KEY, Vendors
from support.processes import is_alive
from support.scripted import ScriptedProvider
from support.wait import eventually

with_nodes = pytest.mark.usefixtures("own_network")
MINT = "quorate key mint -o json | jq -r .secret"
EXPORTER_SECRETS = (
    "export CLICKHOUSE_PASSWORD=a AWS_ACCESS_KEY_ID=b AWS_SECRET_ACCESS_KEY=c WEBHOOK_SECRET=d OTLP_TOKEN=e"
)


def start_readme_node(reader):
    reader.start_provider()
    reader.open("README.md")
    reader.save("# node.toml", "node.toml")
    (response,) = documents(reader.run("quorate serve"))
    assert response["choices"], response
    assert len(reader.provider.entries("claude-haiku-5-5")) == 1


@with_nodes
@runs("README.md", 3)
def test_the_readme_starts_a_local_cluster_and_a_gateway(reader):
    # `set -m` leaves SIGINT enabled for the background job, as it is for a command in the foreground.
    reader.sh(f"set -m\n{{ exec {reader.take('quorate dev')} }} >dev.log 2>&1 &\nDEV=$!\nset +m")

    def printed_three_ready_nodes():
        urls = set(re.findall(r"http://127\.0\.0\.1:\d+", (reader.home / "dev.log").read_text()))
        return sum(is_ready(url) and httpx.get(f"{url}/startupz").is_success for url in urls) >= 3

    eventually(printed_three_ready_nodes, WAIT_S, "the addresses of three ready nodes")
    advice = eventually(lambda: re.search(r"another shell:(.*)Ctrl-C", (reader.home / "dev.log").read_text(), re.S))
    reader.sh(f"({advice[1]}) >response.json")
    assert json.loads((reader.home / "response.json").read_text())["choices"]
    reader.sh("kill -INT $DEV")
    start_readme_node(reader)
    reader.sh("wait $DEV")


@with_nodes
@runs("docs/quickstart.md", 5)
def test_the_quick_start_spends_a_budget(reader):
    reader.run("quorate dev")
    nodes = json.loads((reader.home / "ready.json").read_text())["nodes"]
    assert len(nodes) == 3
    (response,) = documents(reader.run("--label first"))
    assert response["choices"]
    assert "/console/" in reader.run("quorate console")
    day = reader.sh("date -u +%F")
    first, second, third = documents(reader.run("quorate team create"))
    assert first["choices"] and second["choices"]
    # Midnight resets the budget.
    if reader.sh("date -u +%F") == day:
        assert third["error"]["code"] == "project_spend_limit_exceeded"
    reader.run("kill")
    assert not any(is_alive(node["pid"]) for node in nodes)


@with_nodes
@runs("docs/admin-api.md", 1)
@runs("docs/budgets.md", 12)
def test_a_team_gets_limits_and_its_key_is_rotated_and_revoked(reader):
    start_readme_node(reader)
    admin = reader.admin()

    def limits(subject):
        budgets = admin.items("/budgets")
        return {budget["unit"]: Decimal(budget["limit"]) for budget in budgets if budget["subject"] == subject}

    reader.open("docs/budgets.md")
    reader.run("export QUORATE_SERVER")
    reader.run("quorate team create")
    assert limits("team:search") == {"usd": 500, "requests": 60, "tokens": 100_000}
    response = reader.run("quorate key create")
    assert response.startswith("HTTP/1.1 200") and "x-ratelimit-limit-requests: 60\n" in response, response
    reader.run("quorate budget set team:")
    assert limits("team:search")["usd"] == 800
    assert re.search(r"= +ledger ", reader.run("quorate budget increase team:"))
    # The increase ends with the month, so only its audit entry is certain.
    assert [entry["after"]["amount"] for entry in admin.items("/audit") if entry["action"] == "increase"] == ["$200"]

    reader.run("'user:*'")
    reader.run("quorate user create")
    assert [(it["limit"], it["default"]) for it in admin.items("/budgets?search=user:carol")] == [
        ("300", "team:search/user:*"),
        ("50", "user:*/model:fast"),
    ]

    assert "$100 per quarter" in reader.run("--count-spent")
    reader.run("--month-starts")
    month, year = (it["window_end_local"] for it in admin.items("/budgets?subject=org:acme"))
    assert "-15T00:00:00+0" in month and "-04-01T00:00:00" in year

    key = reader.variable("KEY")
    reader.run("--request-tag")
    assert limits("tag:batch") == {"usd": 50}
    assert chat(key, "fast", headers={"x-quorate-tags": "batch,eval"}).status_code == 200
    assert chat(key, "fast", headers={"x-quorate-tags": "other"}).json()["error"]["code"] == "tag_not_allowed"
    reader.run("end-user:")
    assert (limits("end-user:acme/*"), limits("end-user:acme/customer-42")) == ({"usd": 1}, {"usd": 10})
    reader.run("quorate key revoke")
    assert chat(key, "fast").status_code == 401

    reader.open("docs/admin-api.md")
    (keys,) = documents(reader.run("curl"))
    assert {"default", "search-app"} <= {key["label"] for key in keys["items"]}


@with_nodes
@runs("docs/records.md", 3)
@runs("docs/audit.md", 1)
def test_changes_are_audited_and_requests_are_recorded(reader):
    start_readme_node(reader)
    admin = reader.admin()
    reader.sh("export QUORATE_TOKEN_FILE=quorate-data/admin-token")

    reader.open("docs/audit.md")
    assert "new product" in reader.run("quorate audit verify")
    assert "team search" in (reader.home / "audit.json").read_text()

    def recorded(response):
        """Returns a response's request id, once its record can be queried."""
        request_id = response.headers["x-request-id"]
        eventually(lambda: admin.items(f"/requests?request_id={request_id}"), WAIT_S, "the request's record")
        return request_id

    key = admin.key(owner={"team": "search"})["secret"]
    served, failed = recorded(chat(key, "fast")), recorded(chat(key, "unknown"))
    reader.open("docs/records.md")
    # `tail` runs until it is interrupted.
    output = reader.run("quorate spend", {r"(quorate requests tail.*)": r"\1 >tail.log &"})
    assert re.search(r"anthropic/claude-haiku-5-5 +search ", output), output
    assert failed in output and served not in output, output
    followed = recorded(chat(key, "fast"))
    eventually(lambda: followed in reader.sh("cat tail.log"), WAIT_S, "the request in the output of `tail`")
    reader.sh("kill $!")

    reader.run("--record-bodies")
    request_id = recorded(chat(reader.variable("QUORATE_KEY"), "fast"))
    reader.sh(f"REQUEST_ID={request_id}")
    assert documents(reader.run("/v1/feedback")) == [{"request_id": request_id, "score": 1}]
    eventually(lambda: admin.get(f"/requests/{request_id}")["feedback"], WAIT_S, "the score")
    shown = reader.sh("quorate requests show $REQUEST_ID --bodies")
    assert "solved it" in shown and "hello" in shown, shown


@with_nodes
@runs("docs/cache.md", 3)
@runs("docs/guardrails.md", 4)
@runs("docs/prompts.md", 3)
def test_responses_are_cached_screened_and_prompted(reader):
    start_readme_node(reader)
    reader.sh("export QUORATE_TOKEN_FILE=quorate-data/admin-token")

    reader.open("docs/cache.md")
    assert re.findall(r"x-quorate-cache: (\w+)", reader.run("--cache-ttl 10m")) == ["miss", "hit"]
    assert "purged the cached responses of route fast" in reader.run("cache purge")
    reader.run("--semantic-shadow")
    assert reader.admin().get("/routes/smart")["cache"]["semantic"]["max_error_rate"] == 0.01

    reader.open("docs/guardrails.md")
    assert "x-quorate-guardrails: privacy=pseudonymized" in reader.run("--kind pii")
    assert b"Write to [EMAIL_" in reader.provider.last_request()
    assert "PERSON" in reader.run("--kind presidio")
    reader.run("--region eu")
    assert reader.admin().get("/guardrails/names")["region"] == "eu"
    reader.run("--only-new-messages")
    assert reader.admin().get("/guardrails/names")["only_new_messages"] is True

    reader.open("docs/prompts.md")
    assert "x-quorate-prompt-version: 1" in reader.run("prompt push")
    assert b"You help Ann. Answer in English." in reader.provider.last_request()
    reader.save("# support.toml", "support.toml")
    assert "+assistant:" in reader.run("prompt diff")
    assert reader.admin().get("/prompts/support")["labels"] == {"production": {"1": 90, "2": 10}}


@with_nodes
@runs("docs/alerts.md", 4)
def test_all_receivers_get_a_test_alert_and_a_team_gets_a_soft_budget(reader):
    reader.start_node("").call("POST", "/teams", {"name": "search"})
    receiver = ScriptedProvider(lambda _: (200, {}))
    try:
        with MailServer() as mail:
            reader.sh(f"export SLACK_WEBHOOK_URL={receiver.url}/slack")
            server = {"smtp.example.com": f"127.0.0.1 --smtp-port {mail.port} --smtp-security none"}
            assert "this is a test" in reader.run("quorate alerts test", server)
            reader.run("quorate receiver test")
            assert [len(mail.to(f"{name}@example.com")) for name in ("ops", "ann")] == [1, 1]
        assert [it.path for it in receiver.received] == ["/slack"]
    finally:
        receiver.stop()

    reader.sh("export AZURE_CLIENT_SECRET=a")
    reader.validate(reader.take("smtp_oauth"))
    assert re.search(r"team:search +usd +month +Europe/Berlin +\$400\.00 ", reader.run("quorate soft-budget set"))


@with_nodes
@runs("docs/bills.md", 3)
def test_a_bill_is_checked_from_a_cost_api_and_from_a_file(reader):
    vendors = Vendors()
    try:
        reader.sh(f"export OPENAI_ADMIN_KEY={ADMIN_KEY}")
        admin = reader.start_node(reader.take("[[bills]]") + f'base_url = "{vendors.url}/v1"\n')
        for name in ("openai", "openai-eu"):
            admin.provider(name, vendors.url)
        assert ": agrees: billed $0, charged $0" in reader.run("quorate bill check")
    finally:
        vendors.stop()

    (reader.home / "costs.csv").write_text("date,model,cost_usd\n2026-01-05,gpt-4o,0.04\n")
    assert "2026-01-05: agrees: billed $0.04, charged $0" in reader.run("--file costs.csv")


@with_nodes
@runs("docs/access.md", 4)
@runs("docs/console.md", 1)
def test_a_team_is_delegated_and_its_key_holder_sees_what_is_left(reader):
    start_readme_node(reader)
    reader.sh("export QUORATE_TOKEN_FILE=quorate-data/admin-token")
    reader.open("docs/access.md")
    listed = reader.run("team_admin")
    assert "search-app" in listed and "default" not in listed, listed
    assert "/console/#/join?token=qk_" in reader.run("invitation create")
    (key,) = documents(reader.run("/v1/key"))
    assert {Decimal(limit["remaining"]) for limit in key["limits"]} == {50, 500}
    reader.run("key disable")
    assert [account["active"] for account in reader.admin().items("/accounts")] == [False]
    reader.open("docs/console.md")
    assert httpx.get(reader.run("quorate console").strip()).headers["content-type"].startswith("text/html")


@with_nodes
@runs("docs/people.md", 4)
def test_people_are_imported_and_named_in_any_case(reader):
    start_readme_node(reader)
    reader.sh("export QUORATE_TOKEN_FILE=quorate-data/admin-token")
    reader.open("docs/people.md")
    assert "$200 per month" in reader.run("usage --own")
    assert "request 1 is approved: $50.00 more" in reader.run("budget ask")
    assert reader.run("import people").count("#/join?token=") == 2
    assert "sean.o:27neil@example.com" in reader.run("user create")


@with_nodes
@runs("docs/erasure.md", 1)
def test_a_user_and_an_end_user_are_erased(reader):
    start_readme_node(reader)
    reader.sh("export QUORATE_TOKEN_FILE=quorate-data/admin-token")
    reader.open("docs/erasure.md")
    assert reader.run("quorate erase").count("no node") == 2
    assert "ann@example.com" not in str(reader.admin().items("/audit"))


@with_nodes
@runs("docs/tenants.md", 2)
def test_a_team_is_limited_and_offboarded(reader):
    start_readme_node(reader)
    reader.sh("export QUORATE_TOKEN_FILE=quorate-data/admin-token")
    reader.open("docs/tenants.md")
    reader.run("--display-name")
    assert [team["allowed_models"] for team in reader.admin().items("/teams")] == [["fast"]]
    assert "notebook" in reader.run("offboard")
    assert reader.admin().items("/teams") == []
    assert [key["state"] for key in reader.admin().items("/keys") if key["label"] == "notebook"] == ["revoked"]


@with_nodes
@runs("docs/mcp.md", 5)
def test_a_tool_is_priced_limited_and_called(reader):
    reader.sh("export SEARCH_TOKEN=shared")
    admin = reader.start_node()
    with mcp.Server() as server:
        server.add_tool("crawl")
        output = reader.run("quorate mcp create", {"https://search.example.com/mcp": server.url})
        assert "crawl" in output, output
        (key,) = set(re.findall(r"qk_[\w-]{40,}", output))
        # agents/test_agents_mcp.py and mcp_gateway/test_mcp_real_peers.py read and run these two blocks.
        reader.take("claude mcp add")
        reader.take("mcp-proxy")
        reader.run("quorate budget create")
        # mcp_gateway/test_mcp_accounts.py reads and runs this one.
        reader.take("quorate mcp accounts")
        assert mcp.Client(f"{CLIENT_URL}/mcp", key).call("search__crawl")["content"][0]["text"] == "{}"
        assert {it.headers["authorization"] for it in server.received} == {"Bearer shared"}
    limits = {(budget["subject"], budget["unit"], budget["limit"]) for budget in admin.items("/budgets")}
    assert {("mcp:search", "requests", 600), ("mcp:search/crawl", "permits", 4)} <= limits
    (record,) = eventually(lambda: admin.items("/requests?api=mcp"), WAIT_S, "the call's record")
    assert (record["operation"], record["model"]) == ("tools/call", "mcp:search/crawl")
    assert Decimal(record["cost_usd"]) == Decimal("0.01")


def issue_certificates(reader):
    authority = issue(reader.home / "ca")
    for name in ("server", "operator"):
        issue(reader.home / name, authority)


@with_nodes
@runs("docs/security.md", 5)
def test_a_node_gets_tls_and_encrypts_its_credentials(reader):
    issue_certificates(reader)
    reader.save("[tls.client]", "node.toml")
    reader.sh("quorate serve --config node.toml &\nexport QUORATE_TOKEN_FILE=quorate-data/admin-token")
    connect = reader.take("QUORATE_CA_FILE")
    reader.sh(f"{connect}\nquorate provider create openai --vendor openai --credential sk-canary")
    reader.run("generate-key")
    reader.save("[secrets]", "more.toml")
    reader.sh(f"kill $!; wait $!; cat more.toml >>node.toml\nquorate serve --config node.toml &\n{connect}")
    assert re.search(r"encryption is on, .* stored credentials: 1", reader.run("secrets encrypt"))


def agent_programs():
    """Loads the settings with which tests/agents starts each agent. No agent has to be installed."""
    spec = importlib.util.spec_from_file_location("agent_settings", ROOT / "tests/agents/agent_programs.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    module.installed = str
    return module


def assert_part_of(documented, tested):
    assert documented
    for name, value in documented.items():
        if isinstance(value, dict):
            assert_part_of(value, tested[name])
        else:
            assert value == tested[name], name


@with_nodes
@runs("docs/idempotency.md", 1)
@runs("docs/clients.md", 8)
def test_clients_connect_and_agents_get_the_settings_that_their_tests_use(reader):
    reader.start_provider()
    reader.start_node()
    reader.run("quorate provider create anthropic")
    response = chat(reader.variable("QUORATE_KEY"), "smart", max_tokens=1024).json()
    assert reader.python("import openai").count(response["choices"][0]["message"]["content"]) == 3
    assert len(reader.provider.entries("claude-opus-5-5")) == 4

    agents, key = agent_programs(), reader.variable("QUORATE_KEY")

    def run_exports(containing, agent):
        script = reader.take(containing)
        reader.sh(script)
        exported = {name: reader.variable(name) for name in re.findall(r"(?m)^export (\w+)=", script)}
        assert_part_of(exported, agent(CLIENT_URL, key, reader.home)[1])

    run_exports("ANTHROPIC_BASE_URL", agents.claude_code)
    reader.run("quorate provider create openai")
    agents.codex(CLIENT_URL, key, reader.home)
    tested = tomllib.loads((reader.home / ".codex/config.toml").read_text())
    assert_part_of(tomllib.loads(reader.take("model_provider")), tested)
    run_exports("GOOGLE_GEMINI_BASE_URL", agents.gemini_cli)
    tested = json.loads((reader.home / ".gemini/settings.json").read_text())
    assert_part_of(json.loads(reader.take("selectedType")), tested)
    opencode = json.loads(reader.take("openai-compatible"))["provider"]["quorate"]
    assert opencode["options"] == {"baseURL": f"{CLIENT_URL}/v1", "apiKey": "{env:QUORATE_KEY}"}
    assert [chat(key, route).status_code for route in opencode["models"]] == [200]
    agent_tests = "".join(path.read_text() for path in (ROOT / "tests/agents").glob("*.py"))
    for route in {route["name"] for route in reader.admin().items("/routes")} - {"smart"}:
        assert f'"{route}"' in agent_tests, f"no agent asks for {route}"
        assert chat(key, route).status_code == 200, route

    reader.provider.reset()
    reader.open("docs/idempotency.md")
    assert reader.run("Idempotency-Key").count("HTTP/1.1 200") == 2
    assert len(reader.provider.entries()) == 1


@with_nodes
@runs("docs/subscriptions.md", 4)
def test_a_subscription_has_a_route_that_needs_the_callers_login(reader):
    """tests/agents runs the same examples with the real agents."""
    reader.start_provider()
    admin = reader.start_node()
    reader.run("provider create claude-plan")
    exports = reader.take("ANTHROPIC_BASE_URL")
    # The reader gives every vendor the address of the fake provider.
    reader.sh(re.sub(r" --base-url https:\S+", "", reader.take("provider create chatgpt-plan")))
    key = admin.key()["secret"]
    assert [chat(key, route["name"]).status_code for route in admin.items("/routes")] == [401, 401]
    reader.sh(f"QUORATE_URL={CLIENT_URL} QUORATE_KEY={key}\n{exports}")
    assert reader.variable("ANTHROPIC_CUSTOM_HEADERS") == f"x-quorate-key: {key}"
    assert tomllib.loads(reader.take("model_provider"))["model_providers"]["quorate"]["base_url"] == f"{CLIENT_URL}/v1"


@with_nodes
@runs("docs/delegation.md", 3)
def test_a_key_that_may_delegate_runs_an_agent_and_makes_a_child(reader):
    """tests/agents runs the real Claude Code."""
    reader.start_provider()
    admin = reader.start_node()
    admin.serve("chat", reader.provider.url)
    body = json.dumps({"model": "chat", "max_tokens": 5, "messages": [{"role": "user", "content": "hello"}]})
    agent = f"""curl -f $ANTHROPIC_BASE_URL/v1/messages -H "x-api-key: $ANTHROPIC_AUTH_TOKEN" -d '{body}'"""
    (reader.bin / "claude").write_text(f"#!/bin/sh\n{agent}\n")
    (reader.bin / "claude").chmod(0o755)
    reader.sh(f"export QUORATE_KEY={admin.key(label='search-app')['secret']}")
    reader.run("--delegate true")
    assert documents(reader.run("quorate run"))[0]["content"]
    (child,) = documents(reader.run("/v1/keys"))
    assert chat(child["secret"], "chat").status_code == 200


@with_nodes
@runs("docs/learned-routing.md", 2)
def test_a_new_learned_route_uses_its_dearest_target(reader):
    reader.start_provider()
    admin = reader.start_node()
    assert "too few examples: 0" in reader.run("--strategy learned")
    reader.run("--pacing-quality-min")
    report = admin.get("/learned-routes/auto")
    assert (report["warnings"], report["pacing_quality_min"]) == ([], 0.85)
    assert chat(admin.key()["secret"], "auto").headers["x-quorate-model"] == "openai/gpt-6.1-sol"


@with_nodes
@runs("docs/routing.md", 12)
def test_the_routes_of_the_routing_page_choose_their_targets(reader):
    reader.start_provider()
    admin = reader.start_node()
    key = admin.key()["secret"]

    def target(route, key=key, **request):
        response = chat(key, route, **request)
        assert response.status_code == 200, response.text
        return response.headers["x-quorate-model"]

    reader.sh(f"quorate apply {reader.save('[routes.fallbacks]', 'routes.toml')}")
    assert target("chat") == "openai/gpt-6.1-sol"
    reader.run("route create canary")
    assert [target["weight"] for target in admin.get("/routes/canary")["targets"]] == [95, 5]
    reader.run("priority:1")
    assert "would have cost" in reader.run("quorate model replace")
    reader.run("--force-parameter")
    assert target("reserve", logprobs=True) != "openai/gpt-6-luna"
    reader.run("--health-check")
    assert admin.get("/providers/openai")["health_check"]["path"] == "models"
    reader.run("quorate budget create")
    assert len(admin.items("/budgets")) == 4

    reader.run("quorate route create tiered")
    prod = admin.key(tags=["prod"])["secret"]
    assert target("tiered", prod, headers={"x-plan": "gold"}) == "anthropic/claude-opus-5-5"
    assert target("tiered", metadata={"team": "search"}) == "openai/gpt-6.1-sol"
    assert target("tiered", headers={"x-plan": "gold"}) == "openai/gpt-6-luna"
    (eu_only,) = set(re.findall(rf"{re.escape(key[:3])}[\w-]{{20,}}", reader.run("--zero-retention")))
    assert target("canary", eu_only) == "openai/gpt-6.1-sol"
    assert chat(eu_only, "tiered").json()["error"]["code"] == "missing_capability"

    body = reader.take('"max_price"')
    headers = {"authorization": f"Bearer {key}", "content-type": "application/json"}
    response = httpx.post(f"{CLIENT_URL}/v1/chat/completions", content=body, headers=headers, timeout=WAIT_S)
    assert response.status_code == 200, response.text
    assert response.headers["x-quorate-model"] == "anthropic/claude-opus-5-5"

    reader.run("--hedge-ms")
    route = admin.get("/routes/chat")
    assert (route["hedge_ms"], route["shadow"]["percent"]) == (5000, 5)
    reader.run("--easy-target")
    hard = [{"role": "user", "content": "if a is b and b is c, is a c? " * 10}]
    easy = [{"role": "user", "content": "Prove that there are infinitely many primes."}]
    assert (target("auto", messages=easy), target("auto", messages=hard)) == ("openai/gpt-6-luna", "openai/gpt-6.1-sol")


@with_nodes
@runs("docs/models.md", 7)
def test_models_are_named_in_three_ways_and_prices_are_updated(reader):
    reader.start_provider()
    admin = reader.start_node("\n".join(map(reader.take, ("providers = [", 'name = "opus"'))))
    # TOML cannot continue an inline list with `[[routes]]`, so the wildcard route is a file of its own.
    reader.sh(f"quorate apply {reader.save('prefix = true', 'wildcard.toml')}")
    key = admin.key()["secret"]
    for route in ("smart", "code", "fast", "claude/claude-opus-5-5"):
        assert chat(key, route).status_code == 200, route
    assert admin.get("/models/opus")["output_tokens_max"] == 32_000
    admin.call("POST", "/providers", {"name": "east", "vendor": "azure", "base_url": "http://127.0.0.1:9/openai/v1"})
    reader.sh(f"quorate apply {reader.save('base_model', 'deployment.toml')}")
    assert admin.get("/models/east/prod")["catalogue"]["name"] == "gpt-6.1-sol"
    reader.run("quorate model show")
    update = reader.take("quorate prices update")
    (entry,) = tomllib.loads(reader.save("price_changes", "prices.toml").read_text())["models"]
    reader.sh(update)
    (model,) = [model for model in admin.items("/models") if model["upstream_model"] == entry["name"]]
    # The date decides whether the announced change has taken effect.
    prices = [entry["price"], *(change["price"] for change in entry["price_changes"])]
    assert Decimal(model["price"]["output"]) in [Decimal(price["output"]) for price in prices]
    assert not model["price"].get("context_tiers")


@with_nodes
@runs("docs/prices.md", 3)
def test_a_published_price_file_is_loaded_approved_and_rolled_back(reader):
    reader.validate(reader.take("[price_source]"))
    admin = reader.start_node("")
    admin.call("POST", "/providers", {"name": "openai", "vendor": "openai", "base_url": "http://127.0.0.1:9/v1"})
    admin.call("POST", "/routes", {"name": "code", "targets": ["openai/gpt-6.1-sol"]})
    entry = {"litellm_provider": "openai", "mode": "chat", "input_cost_per_token": 1e-7, "output_cost_per_token": 5e-5}
    (reader.home / "model_prices_and_context_window.json").write_text(json.dumps({"gpt-6.1-sol": entry}))
    listed = admin.get("/models/openai/gpt-6.1-sol")["price"]["input"]
    reader.run("quorate prices update")
    assert "openai/gpt-6.1-sol" in reader.run("quorate prices approve", typing="y\ny\n")
    price = admin.get("/models/openai/gpt-6.1-sol")["price"]
    assert (price["input"], price["output"]) == (listed, "50")


# The remaining examples name real vendors and cloud identities, so they are validated without a node.


@runs("docs/configuration.md", 4)
def test_the_complete_configuration_and_the_wide_area_profile_are_valid(reader):
    reader.sh(f"export DEFAULT_KEY=$({MINT})\n{EXPORTER_SECRETS}")
    reader.sh("export SECRETS_KEY=$(quorate secrets generate-key) SSO_CLIENT_SECRET=a SSO_DEVICE_SECRET=b")
    issue_certificates(reader)
    (reader.home / "claude-code.json").write_text("{}")
    reader.validate(reader.take("heartbeat_ms"))
    reader.validate(reader.take("[node]") + reader.take("[tls]") + reader.take("[[providers]]"))


@runs("docs/sso.md", 6)
def test_single_sign_on_is_valid(reader):
    reader.sh("export SSO_CLIENT_SECRET=a SSO_DEVICE_SECRET=b")
    for issuer in ("login.example.com", "microsoftonline.com", "okta.com", "google.com", "keycloak", "auth0.com"):
        reader.validate(reader.take(issuer))


@runs("docs/exporters.md", 1)
def test_the_exporters_are_valid(reader):
    reader.sh(EXPORTER_SECRETS)
    reader.validate(reader.take("[[exporters]]"))


@runs("docs/providers.md", 3)
def test_the_providers_are_valid(reader):
    issue(reader.home / "gpu")
    for containing in ("groq", "auth = "):
        reader.validate(reader.take(containing))
    reader.validate(reader.take("proxy = ", {"/etc/quorate/gpu.pem": "gpu.pem"}))


@runs("docs/files.md", 2)
def test_the_examples_of_files_are_python(reader):
    """tests/vendors/test_files.py runs them with the real SDK."""
    for containing in ("files.upload", "caches.create"):
        assert compile(reader.take(containing), "files.md", "exec").co_names


@runs("docs/charging.md", 1)
def test_the_prices_are_valid(reader):
    reader.validate(reader.take("passthrough = ["))
