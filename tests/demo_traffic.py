"""Gives the demo's console something to show: a few teams with budgets, and their requests to the fake provider.

`demo_traffic.py READY_FILE` sends them for half an hour, or until the cluster stops. Needs nothing but Python.
"""

import json
import random
import sys
import time
from pathlib import Path

from demo import call

DURATION_S = 30 * 60
REQUESTS_MAX = 10_000
# Each team's application, its dollars per day, and the routes that it picks from.
TEAMS = {
    "support": ("help-desk", "40", ["faq", "faq", "gpt-4o"]),
    "search": ("query-rewriter", "10", ["gpt-4o-mini", "gpt-4o-mini", "assistant"]),
    "research": ("notebooks", "25", ["gpt-4o", "assistant", "reasoner"]),
}


def populate(ready):
    """Creates the objects, and returns each key's secret with its routes."""

    def admin(path, body):
        status, response = call(f"{ready['nodes'][0]['admin_url']}/admin/v1{path}", body, ready["admin_token"])
        assert 200 <= status < 300, (path, response)
        return response

    def model(provider, name, price):
        limits = {"context_tokens": 128_000, "output_tokens_max": 4_096}
        prices = {"input": str(price), "output": str(4 * price)}
        return {"name": f"{provider}/{name}", "provider": provider, "upstream_model": name, "price": prices, **limits}

    reply = [{"role": "system", "content": "Help {{customer}}, briefly."}]
    objects = {
        "organisations": [{"name": "acme"}],
        "teams": [{"name": name, "organisation": "acme"} for name in TEAMS],
        "providers": [{"name": "standby", "base_url": f"{ready['fake_provider_url']}/v1"}],
        "models": [model("standby", "gpt-4o", 3), model("fake", "reasoner", 8)],
        "guardrails": [{"name": "personal-data", "kind": "pii", "action": "mask"}],
        "prompts": [{"name": "support-reply", "messages": reply, "labels": ["production"]}],
        "routes": [
            {"name": "faq", "targets": ["fake/gpt-4o"], "cache": {"ttl_ms": 10_000}, "guardrails": ["personal-data"]},
            {"name": "assistant", "targets": ["standby/gpt-4o", "fake/gpt-4o"]},
            {"name": "reasoner", "targets": ["fake/reasoner"]},
        ],
    }
    admin("/apply", objects)
    admin("/budgets", {"subject": "org:acme", "unit": "usd", "window": "month", "limit": "1000"})
    clients = []
    for team, (label, limit, routes) in TEAMS.items():
        clients.append((admin("/keys", {"label": label, "owner": {"team": team}})["secret"], routes))
        admin("/budgets", {"subject": f"team:{team}", "unit": "usd", "window": "day", "limit": limit})
    return clients


def send(ready, clients, count, pause_s=0.0):
    chance, end = random.Random(1), time.monotonic() + DURATION_S
    for _ in range(count):
        secret, routes = chance.choice(clients)
        route, node = chance.choice(routes), chance.choice(ready["nodes"])
        text = "How do I reset my password? " * (40 if route == "faq" else chance.randint(50, 1_500))
        behaviour = {"latency_ms": int(chance.lognormvariate(5, 0.4)), "completion_tokens": chance.randint(50, 900)}
        status, _ = call(f"{ready['fake_provider_url']}/_control", {**behaviour, "error_rate": 0.06})
        if status != 200 or time.monotonic() > end:
            break
        body = {"model": route, "messages": [{"role": "user", "content": text}]}
        call(f"{node['client_url']}/v1/chat/completions", body, secret)
        time.sleep(pause_s)
    call(f"{ready['fake_provider_url']}/_control", method="DELETE")


if __name__ == "__main__":
    cluster = json.loads(Path(sys.argv[1]).read_text())
    send(cluster, populate(cluster), REQUESTS_MAX, pause_s=0.4)
