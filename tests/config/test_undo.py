"""Undoing a change from its audit entry (docs/audit.md#undo-a-change)."""

import uuid
from decimal import Decimal

import pytest

from support.admin import PRICE, Admin, Refused
from support.command import done, quorate, shown
from support.wait import eventually

pytestmark = pytest.mark.one_node

URL = "the address of the fake provider"
MODEL = {"provider": "base", "upstream_model": "m", "price": PRICE, "context_tokens": 8_000}
# For each kind, the fields of a new object and those of an update.
KINDS = {
    "providers": ({"base_url": URL, "credential": "${env:HOME}"}, {"timeouts": {"idle_ms": 7_000}}),
    "models": (MODEL, {"price": {"input": "3", "output": "4"}}),
    "routes": ({"targets": ["base"]}, {"cache": {"ttl_ms": 1_000}}),
    "guardrails": ({"kind": "pii", "action": "mask"}, {"action": "block"}),
    "mcp-servers": ({"url": URL}, {"region": "eu"}),
    "organisations": ({"bounds": {"mode": "strict"}}, {"bounds": {"mode": "estimate"}}),
    "teams": ({"description": "a"}, {"description": None, "allowed_models": ["base"]}),
    "users": ({}, {"description": "b"}),
    "receivers": ({"kind": "webhook", "url": "${env:HOOK}", "secret": "${env:HOME}"}, {"url": "${env:OTHER}"}),
}


@pytest.fixture(scope="module")
def admin(cluster):
    cluster.admin.provider("base", cluster.provider.url)
    cluster.admin.model("base", "base")
    cluster.admin.route("base", "base")
    return cluster.admin


@pytest.fixture
def name():
    return f"n{uuid.uuid4().hex[:8]}"


def newest(admin):
    return admin.items("/audit?limit=1")[0]


def change(admin, *call):
    """Makes a change, and returns the number of its entry."""
    admin.call(*call)
    return newest(admin)["number"]


def undo(caller, number, **body):
    return caller.call("POST", f"/audit/{number}/undo", body)


def refusal(caller, number, expected):
    """Returns the message with which both the preview and the undo fail."""
    messages = set()
    for dry_run in (True, False):
        with pytest.raises(Refused) as refused:
            undo(caller, number, dry_run=dry_run)
        assert f"{refused.value.status} {refused.value.error['code']}" == expected
        messages.add(refused.value.error["message"])
    (message,) = messages
    return message


def check_undone_in_reverse(admin, state, calls):
    steps = [(state(), change(admin, *call)) for call in calls]
    for before, number in reversed(steps):
        after = state()
        preview = undo(admin, number, dry_run=True)["changes"]
        assert state() == after != before
        assert undo(admin, number)["changes"] == preview
        assert state() == before
        assert newest(admin).items() >= (preview[0] | {"reason": f"undo of entry {number}"}).items()


@pytest.mark.parametrize("kind", KINDS)
def test_an_objects_life_is_undone_in_reverse(cluster, admin, name, kind):
    (fields, update), path = KINDS[kind], f"/{kind}/{name}"
    fields = {field: cluster.provider.url if value == URL else value for field, value in fields.items()}
    calls = [("PUT", path, fields), ("PUT", path, fields | update), ("DELETE", path)]
    check_undone_in_reverse(admin, lambda: admin.get("/export"), calls)


def test_the_settings_of_a_key_and_the_cluster_go_back(admin):
    limits = {"allowed_models": ["base"], "expires_in_ms": 9_999_999, "without_quorum": "always_closed"}
    path = f"/keys/{admin.key(**limits, bounds={'mode': 'strict', 'parallel_requests': 2})['id']}"
    calls = [
        ("POST", f"{path}/disable"),
        ("PUT", path, {"label": "open", "without_quorum": "open", "bounds": {"mode": "estimate"}}),
        ("POST", f"{path}/enable"),
        ("PUT", "/cluster/settings", {"bounds": {"mode": "estimate"}}),
    ]
    check_undone_in_reverse(admin, lambda: admin.get("/export"), calls)


def test_an_undo_that_disables_waits_for_all_nodes(admin, name):
    path = f"/keys/{admin.key()['id']}"
    admin.call("POST", f"{path}/disable")
    admin.call("PUT", f"/teams/{name}", {"disabled": True})
    for call in (("POST", f"{path}/enable"), ("PUT", f"/teams/{name}", {"disabled": False})):
        assert undo(admin, change(admin, *call))["withdrawn"]["by"] == "acknowledged"
    assert admin.get(f"/teams/{name}")["disabled"]


def test_a_prompts_label_moves_back(admin, name):
    for text in ("one", "two"):
        draft = {"messages": [{"role": "system", "content": text}], "labels": ["production"]}
        number = change(admin, "PUT", f"/prompts/{name}", draft)
    assert "version stays" in undo(admin, number)["warnings"][0]
    assert newest(admin)["after"] == {"labels.production": {"1": 1}}
    assert "text" in refusal(admin, change(admin, "DELETE", f"/prompts/{name}"), "422 irreversible")


@pytest.mark.parametrize(("method", "path"), [("POST", "/budgets"), ("PUT", "/soft-budgets")])
def test_a_budgets_life_is_undone_in_reverse(admin, name, method, path):
    fields = {"subject": f"tag:{name}", "unit": "usd", "window": "week", "time_zone": "Europe/Berlin"}
    listing = f"{path}?subject=tag:{name}"

    def calls():
        yield method, path, fields | {"limit": "12.5"}
        own = f"{path}/{admin.items(listing)[0]['id']}"
        yield ("PUT", own, {"limit": "7"}) if method == "POST" else ("PUT", path, fields | {"limit": "7"})
        yield "DELETE", own

    check_undone_in_reverse(admin, lambda: [(it["limit"], it["time_zone"]) for it in admin.items(listing)], calls())


def test_a_restored_budget_counts_the_spend_before_and_after_its_deletion(cluster, admin):
    key = admin.key(budgets=[{"unit": "tokens", "limit": 1_000_000}])
    chat = cluster.nodes[0].sdk(key).chat.completions

    def spend():
        return chat.create(model="base", messages=[{"role": "user", "content": "Hi"}]).usage.total_tokens

    billed = spend()
    number = change(admin, "DELETE", f"/budgets/{admin.budget_of(key)['id']}")
    billed += spend()
    warnings = [f"the budget starts with {billed} tokens spent"]
    eventually(lambda: undo(admin, number, dry_run=True)["warnings"] == warnings, 10, "both records")
    assert undo(admin, number)["withdrawn"]["by"] == "acknowledged"
    assert admin.budget_of(key)["used"] == billed


def test_imported_spend_comes_back_and_a_temporary_increase_does_not(admin):
    key, increase = admin.key(), {"amount": "5", "duration_ms": 3_600_000}
    budget = admin.call("POST", "/budgets?spent=4", {"subject": f"key:{key['id']}", "unit": "usd", "limit": "9"})
    path = f"/budgets/{budget['id']}"
    raised = change(admin, "PUT", path, {"limit": "10"})
    increased = change(admin, "PUT", f"{path}/increase", increase)
    assert f"entry {increased}" in refusal(admin, raised, "409 undo_conflict")
    for call in (("PUT", path, {"limit": "50"}), ("DELETE", path)):
        admin.call("PUT", f"{path}/increase", increase)
        assert "temporary increase of $5" in undo(admin, change(admin, *call))["warnings"][0]
        assert [Decimal(admin.budget_of(key)[field]) for field in ("limit", "used")] == [10, 4]


def test_the_undo_of_an_apply_leaves_out_an_increase_once(admin, name):
    budget = {"subject": f"tag:{name}", "unit": "usd", "limit": "100"}
    path = f"/budgets/{admin.call('POST', '/budgets', budget)['id']}"
    admin.call("PUT", f"{path}/increase", {"amount": "50", "duration_ms": 3_600_000})
    undo(admin, change(admin, "POST", "/apply", {"budgets": [budget | {"limit": "200"}]}))
    assert Decimal(admin.get(path)["limit"]) == 100


def test_only_a_later_change_of_the_same_fields_is_a_conflict(admin, name):
    path = f"/teams/{name}"
    created, first, _, third = [change(admin, "PUT", path, {"description": it}) for it in "abcb"]
    assert f"entry {third}" in refusal(admin, first, "409 undo_conflict")
    limited = change(admin, "PUT", path, {"description": "b", "allowed_models": ["base"]})
    assert f"entry {limited}" in refusal(admin, created, "409 undo_conflict")
    undo(admin, third)
    assert admin.get(path).items() >= {"description": "c", "allowed_models": ["base"]}.items()
    assert "already undone" in refusal(admin, third, "409 undo_conflict")
    deleted = change(admin, "DELETE", path)
    again = change(admin, "PUT", path, {"allowed_models": ["base"]})
    for number in (limited, deleted):
        assert f"entry {again}" in refusal(admin, number, "409 undo_conflict")


def test_what_cannot_be_undone_says_why(cluster, admin, name):
    key, provider = f"/keys/{admin.key()['id']}", {"base_url": cluster.provider.url}
    admin.call("PUT", f"/providers/{name}", provider | {"credential": "sk-old"})
    admin.call("PUT", f"/users/{name}", {})
    large = {"headers": {f"x-{it}": "${file:/" + "a/" * 150 + "b}" for it in range(30)}}
    cases = {
        "rotation": ("POST", f"{key}/rotate"),
        "revocation": ("POST", f"{key}/revoke"),
        "cannot be deleted": ("POST", "/keys"),
        "secrets": ("PUT", f"/providers/{name}", provider | {"credential": "sk-new"}),
        "omitted": ("PUT", f"/providers/{name}", provider | large),
        "offboarding": ("POST", "/offboard", {"subject": f"user:{name}"}),
    }
    for word, call in cases.items():
        message = refusal(admin, change(admin, *call), "422 irreversible")
        assert word in message and message.endswith(newest(admin)["irreversible"])


def test_a_scoped_role_has_its_usual_rights_and_sees_nothing_of_another_tenant(cluster, admin, name):
    path, own, foreign = f"/teams/{name}", {"organisation": name}, {"organisation": f"{name}-other"}
    hidden = [10**9] + [change(admin, "PUT", f"/organisations/{it['organisation']}", {}) for it in (own, foreign)]
    head = Admin(cluster.nodes[0].admin_url, admin.key(role="org_admin", owner=own)["secret"])
    hidden += [change(admin, "PUT", path, foreign | {"description": it}) for it in ("private", None)]
    hidden += [change(admin, "POST", f"/keys/{admin.key(owner=foreign)['id']}/revoke"), change(admin, "PUT", path, own)]
    assert len({refusal(head, number, "403 forbidden") for number in hidden}) == 1

    undo(head, change(admin, "PUT", path, own | {"description": "wrong"}))
    undo(head, change(admin, "DELETE", path))
    assert not admin.get(path).get("description")
    disabled = change(admin, "PUT", path, own | {"disabled": True})
    assert "may not enable" in refusal(head, disabled, "403 forbidden")
    limited = change(admin, "POST", "/budgets", {"subject": f"org:{name}", "unit": "usd", "limit": "1"})
    assert "apply to the caller" in refusal(head, limited, "403 forbidden")


def test_the_command_shows_a_preview_and_names_the_entry(cluster, admin, name):
    _, number = [change(admin, "PUT", f"/teams/{name}", {"description": it}) for it in ("right", "wrong")]
    assert "description: wrong -> right" in done(cluster, "audit", "undo", number, "--dry-run")
    assert (newest(admin)["number"], newest(admin)["irreversible"]) == (number, None)
    assert shown(cluster, "audit", "undo", number, "--yes", "-m", "typo")["changes"][0]["after"] == {"description": "right"}
    assert newest(admin)["reason"] == f"undo of entry {number}: typo"
    assert [quorate(cluster, "audit", "undo", it, "--yes").returncode for it in (number, 10**9)] == [8, 3]
    assert "intact" in done(cluster, "audit", "verify")
