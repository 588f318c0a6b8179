"""An alert and a metric say when a budget often cuts a key's answers."""

import httpx
import pytest

from support.admin import Refused
from support.gateway import echo_model, started
from support.scripted import ScriptedProvider
from support.wait import eventually


def stop_at_the_limit(request):
    status, reply = echo_model(request)
    reply["choices"][0]["finish_reason"] = "length"
    return status, reply


def test_three_cuts_by_a_budget_fire_an_alert_also_before_finalize(tmp_path, request):
    provider = ScriptedProvider(stop_at_the_limit)
    request.addfinalizer(provider.stop)
    with started(tmp_path, "[alerts]\ninterval_ms = 100", {"QUORATE_LEVELS": "1-4"}) as node:
        node.admin.serve("chat", provider.url)
        for label, max_tokens, count in (("own limit", 10, 3), ("seldom", 4_000, 2), ("often", 4_000, 3)):
            key = node.admin.key(label=label, budgets=[{"unit": "tokens", "limit": 3_000}])
            assert [node.chat(key["secret"], max_tokens=max_tokens).status_code for _ in range(count)] == [200] * count
        eventually(lambda: node.admin.items("/alerts"), what="an alert")
        (alert,) = node.admin.items("/alerts")
        assert (alert["kind"], alert["subject"], alert["state"]) == ("answers_cut", f"key:{key['id']}", "firing")
        assert "often" in alert["message"] and "those that it shares" in alert["message"]
        assert "quorate_answers_cut_by_budget_total 5\n" in httpx.get(f"{node.admin_url}/metrics").text
        # An older node would reject this receiver, and so diverge.
        with pytest.raises(Refused, match="level_too_low"):
            node.admin.call("PUT", "/receivers/chat", {"kind": "slack", "url": provider.url, "only": ["answers_cut"]})
