"""LiteLLM's customers and named budgets, through its API and from its tables."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from setup_fixtures import call_fixture, gateway_fixture, provider_fixture, table_fixture  # noqa: F401

from support.gateway import started
from support.litellm import hashed
from support.wait import eventually

COST = 0.00003


def customer_row(name, **fields):
    return {"user_id": name, "allowed_model_region": None, **fields}


def test_a_customer_has_one_budget_across_all_keys(gateway, call, provider):
    call("/organization/new", organization_id="shop")
    keys = [gateway.admin.key(owner=owner)["secret"] for owner in ({}, {"organisation": "shop"})]
    name, limit, before = "auth0|ann+1", 8 * COST, len(provider.received)
    created = call("/customer/new", user_id=name, alias="Ann Lee", max_budget=limit)
    assert created["litellm_budget_table"]["max_budget"] == pytest.approx(limit)
    assert "Customer already exists" in call("/end_user/new", 400, user_id=name)["error"]["message"]
    statuses = [gateway.chat(key, user=name).status_code for key in keys * 5]
    billed = (len(provider.received) - before) * COST
    assert statuses[:2] == [200, 200] and statuses[-1] == 429 and billed <= limit
    assert gateway.chat(keys[0], user="not an id").status_code == 200
    eventually(lambda: call("/customer/list?search=lee")[0]["spend"] == pytest.approx(billed), what="the spend")
    assert call("/customer/update", user_id=name, max_budget=1)["spend"] == pytest.approx(billed)
    eventually(lambda: gateway.chat(keys[0], user=name).status_code == 200, what="the higher limit")
    for verb, status, count in (("block", 429, 1), ("unblock", 200, 0)):
        assert len(call(f"/customer/{verb}", user_ids=[name])["blocked_users"]) == count
        assert [gateway.chat(key, user=name).status_code for key in keys] == [status] * 2

    call("/customer/delete", 404, user_ids=[name, "unknown"])
    assert call("/customer/delete", user_ids=[name])["deleted_customers"] == 1
    assert call("/customer/list?search=auth0") == call("/budget/info", budgets=[created["budget_id"]]) == []
    call("/customer/update", 404, user_id=name)
    again = call("/customer/new", user_id=name, max_budget=1)
    assert (again["spend"], again["alias"]) == (0, None)
    logs = (gateway.file.folder / "node.log").read_text() + str(gateway.admin.get("/audit"))
    assert "user customer:" in logs and "auth0" not in logs and "Ann Lee" not in logs
    assert "litellm-" not in str([call(f"/{kind}/list") for kind in ("user", "team", "organization")])


def test_an_end_user_is_a_customer_from_its_first_request(gateway, call):
    call("/customer/info?end_user_id=walk-in", 404)
    assert gateway.chat(gateway.admin.key()["secret"], user="walk-in").status_code == 200
    (listed,) = eventually(lambda: call("/customer/list?search=walk"), what="the record")
    assert listed == call("/end_user/info?end_user_id=walk-in") and listed["spend"] == COST
    activity = call("/customer/daily/activity?end_user_ids=walk-in,x&start_date=2020-01-01&end_date=2100-01-01")
    assert activity["metadata"]["total_spend"] == COST
    assert call("/customer/update", user_id="walk-in", max_budget=1)["spend"] == COST


def test_each_holder_follows_its_budget_except_for_its_own_limits(gateway, call):
    def limits(key):
        info = call(f"/key/info?key={key}")["info"]
        return [info[it] for it in ("budget_id", "max_budget", "rpm_limit")]

    tier = call("/budget/new", budget_id="free tier+", max_budget=5, rpm_limit=60)["budget_id"]
    call("/budget/new", 400, budget_id=tier)
    call("/key/generate", 404, budget_id="absent")
    plain, own = (call("/key/generate", budget_id=tier, **it)["key"] for it in ({}, {"max_budget": 5}))
    call("/customer/new", user_id="holder", budget_id=tier, spend=2)
    assert call("/key/update", key=plain, tags=["app"])["tags"] == ["app"]
    assert call("/budget/update", budget_id=tier, max_budget=1, rpm_limit=None) in call("/budget/list")
    assert [limits(plain), limits(own)] == [["free tier+", 1, None], [tier, 5, None]]
    assert [gateway.chat(own, user=it).status_code for it in ("holder", "another")] == [429, 200]
    assert call("/key/update", key=own, max_budget=None)["max_budget"] == 1
    assert call("/budget/settings?budget_id=free%20tier%2B")[0]["field_value"] == 1
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda limit: call("/budget/update", budget_id=tier, max_budget=limit), (7, 8, 9)))
    assert limits(plain)[1] == limits(own)[1] == call("/budget/info", budgets=[tier])[0]["max_budget"]

    call("/budget/delete", 409, id=tier)
    paid = call("/budget/new", max_budget=50, budget_duration="30d")["budget_id"]
    assert call("/customer/update", user_id="holder", budget_id=paid)["spend"] == 2
    call("/key/update", key=plain, budget_id=None)
    call("/key/delete", keys=[own])
    assert call("/budget/delete", id=tier)["budget_id"] == tier
    assert call("/budget/new", budget_id=tier, rpm_limit=1)["max_budget"] is None
    assert limits(plain) == [None] * 3


def test_a_scoped_role_reaches_no_customer_and_lifts_no_named_budget(gateway, call):
    team, tier = call("/team/new", team_id="led")["team_id"], call("/budget/new", max_budget=1)["budget_id"]
    lead = gateway.admin.key(role="team_admin", owner={"team": team})["secret"]
    viewer = gateway.admin.key(role="viewer")["secret"]
    key = call("/key/generate", team_id=team, budget_id=tier)["token"]
    call("/customer/new", user_id="guarded", budget_id=tier, blocked=True)
    for path in ("/customer/list", "/customer/info?end_user_id=guarded", "/budget/list"):
        call(path, 403, lead)
        assert call(path, bearer=viewer)
    for path, body in [
        ("/customer/new", {"user_id": "new"}),
        ("/customer/update", {"user_id": "guarded", "max_budget": 9}),
        ("/customer/unblock", {"user_ids": ["guarded"]}),
        ("/customer/delete", {"user_ids": ["guarded"]}),
        ("/budget/new", {"max_budget": 9}),
        ("/budget/update", {"budget_id": tier, "max_budget": 9}),
        ("/key/update", {"key": key, "budget_id": None}),
    ]:
        for bearer in (lead, viewer):
            call(path, 403, bearer, **body)
    regenerated = call("/key/regenerate", bearer=lead, key=key, key_alias="renamed")
    assert (regenerated["budget_id"], regenerated["max_budget"]) == (tier, 1)
    call("/customer/unblock", user_ids=["guarded"])


def test_an_invalid_customer_is_not_stored(call):
    ids = [{"user_id": it} for it in ("*", "a b", "bad/model:chat")]
    for fields in (*ids, {"max_budget": -1}, {"spend": 1}, {"models": ["chat"]}, {"max_budget": 1, "budget_id": "b"}):
        call("/customer/new", 400, **{"user_id": "bad", **fields})
    call("/customer/new", 404, user_id="bad", budget_id="absent")
    call("/customer/info?end_user_id=bad", 404)


def test_imported_customers_keep_their_budgets_spend_and_blocks(call, provider, table, tmp_path):
    file = table(
        {"budget_id": "gold", "max_budget": 10},
        {"budget_id": "default", "max_budget": 0},
        {"param_name": "litellm_settings", "param_value": {"max_end_user_budget_id": "default"}},
        {"token": hashed("sk-shop"), "budget_id": "gold"},
        customer_row("fresh", budget_id="gold", spend=1),
        customer_row("spent", budget_id="gold", spend=10),
        customer_row("blocked", budget_id="gold", blocked=True),
        customer_row("in-europe", budget_id="gold", allowed_model_region="eu"),
        customer_row("no id", blocked=True),
    )
    with started(tmp_path) as gateway:
        gateway.admin.serve("chat", provider.url)
        here = {"url": gateway.admin_url, "bearer": gateway.token}

        def served():
            names = ("fresh", "spent", "blocked", "in-europe", "unseen", "no id")
            return [it for it in names if gateway.chat("sk-shop", user=it).status_code == 200]

        report = str(gateway.shown("import", "litellm-keys", file)["report"])
        assert "imported blocked: its allowed_model_region" in report and "customer #5" in report
        gateway.admin.call("POST", "/apply?prune=true", {"budgets": []})
        assert served() == ["fresh"]
        for tier in ("gold", "default"):
            call("/budget/update", budget_id=tier, max_budget=20, **here)
        assert gateway.shown("import", "litellm-keys", file)["changes"] == 0
        eventually(lambda: served() == ["fresh", "spent", "unseen"], what="the higher limits")
        assert call("/key/info?key=sk-shop", **here)["info"]["max_budget"] == 20
        call("/customer/update", user_id="unseen", max_budget=0, **here)
        eventually(lambda: served() == ["fresh", "spent"], what="a budget in place of the default")
