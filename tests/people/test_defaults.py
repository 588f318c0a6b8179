"""Defaults for users and keys, judged by the provider's bill (docs/budgets.md#give-every-person-an-allowance)."""

import asyncio

import pytest

from support.admin import Refused
from support.command import done, shown
from support.load import spread
from support.steady import Steady


def test_present_and_future_users_each_get_the_allowance_and_new_keys_renew_nothing(cluster, company):
    ann = company.hire("ann")
    company.limit(f"{company.org}/user:*", 5)
    for user in (ann, company.hire("bob")):
        before = len(cluster.provider.entries())
        clients = [node.async_sdk(company.key(user)) for node in cluster.nodes]
        asyncio.run(spread(clients, "chat", 24))
        company.billed(company.key(user))
        assert len(cluster.provider.entries()) - before == 5
    assert company.budgets(f"{company.org}/user:*")[0]["members"] == 2


def test_the_nearest_limit_applies_and_the_spend_stays(cluster, company):
    key = company.key(ann := company.hire("ann"))
    company.limit(f"{company.org}/user:*", 2)
    assert company.billed(key) == 2
    company.limit(f"{company.team}/user:*", 5)
    assert company.billed(key) == 3
    done(cluster, "budget", "set", f"user:{ann}", "7 requests")
    done(cluster, "budget", "set", f"{company.team}/user:*", "10 requests")
    assert company.billed(key) == 2
    done(cluster, "budget", "delete", f"user:{ann}")
    assert company.billed(key) == 3
    done(cluster, "budget", "increase", f"user:{ann}", "1 request", "--for", "1h")
    assert company.billed(key) == 1
    with pytest.raises(Refused, match="comes from the default"):
        company.admin.call("DELETE", f"/budgets/{company.budgets(f'user:{ann}')[0]['id']}")
    done(cluster, "budget", "delete", f"{company.team}/user:*")
    assert company.billed(key) == 0
    done(cluster, "budget", "delete", f"{company.org}/user:*")
    assert company.billed(key, most=3) == 3


def test_an_own_limit_in_another_time_zone_replaces_the_default(company):
    key = company.key(ann := company.hire("ann"))
    company.limit(f"{company.team}/user:*", 2, window="month", time_zone="Europe/Berlin")
    assert company.billed(key) == 2
    company.limit(f"user:{ann}", 5, window="month")
    assert company.billed(key) == 3


def test_a_default_that_moves_to_another_calendar_renews_nothing(company):
    key = company.key(company.hire("ann"))
    old = company.limit(f"{company.team}/user:*", 2, window="year")
    assert company.billed(key) == 2
    company.limit(f"{company.team}/user:*", 3, window="year", year_starts="april")
    company.admin.call("DELETE", f"/budgets/{old['id']}")
    assert company.billed(key) == 1


def test_a_copy_is_no_existing_budget_that_a_file_would_keep(cluster, company):
    subject = f"user:{company.hire('ann')}"
    company.limit(f"{company.team}/user:*", 9)
    company.limit(f"{company.team}/user:*/model:dear", 1)
    company.admin.call("POST", "/apply?keep_existing=true", {"budgets": [{"subject": subject, "limit": "2 requests"}]})
    assert [it["limit"] for it in shown(cluster, "usage", "--subject", subject)] == [2, 1]


def test_no_new_tenant_has_the_name_of_anothers_limit_on_a_route(company):
    for path in ("/teams", "/users"):
        with pytest.raises(Refused, match="cannot contain /model:"):
            company.admin.call("POST", path, {"name": f"{company.name}/model:dear"})


@pytest.mark.parametrize("subject", ["{team}/user:*", "{team}/key:*", "{team}", "user:{user}"])
def test_a_limit_on_one_route_is_a_part_of_the_allowance(company, subject):
    key = company.key(ann := company.hire("ann"))
    company.limit(f"{company.team}/user:*", 5)
    company.limit(subject.format(team=company.team, user=ann) + "/model:dear", 2)
    assert company.billed(key, "dear") == 2
    assert "/model:dear" in company.ask(key, "dear").json()["error"]["message"]
    assert company.billed(key) == 3


def test_a_key_has_its_copy_until_it_is_revoked(cluster, company):
    done(cluster, "budget", "create", "key:*", "2 requests")
    try:
        keys = [company.admin.key(), company.admin.key(budgets=["4 requests"])]
        assert [company.billed(key) for key in keys] == [2, 4]
        company.admin.revoke(keys[0])
        assert company.budgets(f"key:{keys[0]['id']}") == []
    finally:
        done(cluster, "budget", "delete", "key:*")


def test_only_another_organisation_or_offboarding_ends_a_users_count(company):
    admin, other, ann = company.admin, type(company)(company.cluster), company.hire("ann")
    company.limit(f"{company.org}/user:*", 2)
    other.limit(f"{other.team}/user:*", 3)
    assert company.billed(key := company.key(ann)) == 2
    admin.revoke(key)
    admin.call("DELETE", f"/users/{ann}")
    assert company.billed(key := company.key(company.hire("ann"))) == 0
    admin.call("PUT", f"/users/{ann}", {"name": ann, "team": other.name})
    assert company.billed(key) == 3
    admin.call("POST", "/offboard", {"subject": other.org})
    assert admin.items(f"/budgets?search={ann}") == admin.items(f"/budgets?search={other.name}") == []


def test_no_role_lifts_a_limit_of_its_own_or_sees_anothers(company):
    other, ann, bob = type(company)(company.cluster), company.hire("ann"), company.hire("bob")
    body = {"unit": "requests", "limit": 3}
    service = company.login("team_admin", team=company.name)
    for members in ("user:*", "key:*"):
        service.call("POST", "/budgets", body | {"subject": f"{company.team}/{members}"})
    lead, member = company.login("team_admin", team=company.name, user=ann), company.login("member", user=bob)
    own = [f"{company.team}/user:*/model:dear", f"{company.team}/model:dear", f"user:{ann}", f"user:{ann}/model:dear"]
    for subject in [*own, "user:*", f"{company.org}/key:*", f"{other.team}/user:*"]:
        with pytest.raises(Refused, match="403"):
            lead.call("POST", "/budgets", body | {"subject": subject})
    lead.call("POST", "/budgets", body | {"subject": f"user:{bob}/model:dear"})
    with pytest.raises(Refused, match="at most the 3 requests"):
        member.key(budgets=["4 requests"])
    key = member.key(budgets=["2 requests"])
    expected = {f"user:{bob}", f"user:{bob}/model:dear", f"key:{key['id']}"}
    assert {it["subject"] for it in member.items("/budgets")} == expected
    assert other.login("team_admin", team=other.name).items("/budgets?search=user") == []


def test_a_file_sets_defaults_and_its_export_has_no_copies(cluster, company, tmp_path):
    file, ann = tmp_path / "people.toml", f"ann@{company.name}"
    file.write_text(f"""
        users = [{{ name = "{ann}", team = "{company.name}" }}]
        budgets = [{{ subject = "{company.team}/user:*", limit = "2 requests" }}]
    """)
    done(cluster, "apply", file)
    assert company.billed(company.key(ann)) == 2
    assert shown(cluster, "apply", file)["changes"] == []
    exported = [it for it in company.admin.get("/export")["budgets"] if company.name in it["subject"]]
    assert exported == [{"subject": f"{company.team}/user:*", "unit": "requests", "limit": 2, "window": "lifetime"}]


def test_undo_switches_between_an_own_limit_and_the_default(company):
    subject = f"user:{company.hire('ann')}"
    company.limit(f"{company.team}/user:*", 2)
    company.limit(subject, 9)
    for expected in [(2, f"{company.team}/user:*"), (9, None)]:
        company.undo_last()
        assert [(it["limit"], it.get("default")) for it in company.budgets(subject)] == [expected]


@pytest.mark.timing
@pytest.mark.timeout(900)
def test_a_default_for_100_000_users_comes_changes_and_goes_without_a_failed_request(own_cluster):
    admin = own_cluster.admin
    own_cluster.serve("chat")
    for first in range(0, 100_000, 5_000):
        admin.call("POST", "/apply", {"users": [{"name": f"user-{n}"} for n in range(first, first + 5_000)]})
    with Steady([node.client_url for node in own_cluster.nodes], admin.key(owner={"user": "user-7"}), "chat") as traffic:
        default = admin.call("POST", "/budgets", {"subject": "user:*", "limit": "$200/month"})
        assert default["members"] == 100_000
        for limit in ("300", "100"):
            admin.call("PUT", f"/budgets/{default['id']}", {"limit": limit})
            assert admin.items("/budgets?subject=user:user-99999")[0]["limit"] == limit
        admin.call("DELETE", f"/budgets/{default['id']}")
    assert traffic.failures == [] and all(traffic.served.values())
