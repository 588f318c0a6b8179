"""Reads and compares a node's state, in the same way when a release is recorded and when it is tested."""

import contextlib
import json

import httpx

from support.admin import PATHS
from support.wait import eventually

CREDENTIAL = "stored-by-the-release"
REQUEST_LIMIT, SPENT = 40, 5
SNAPSHOT_ENTRIES = 100
BUDGET_FIELDS = ("id", "subject", "unit", "limit", "window", "bucket", "time_zone")
# Whole days, because hourly totals expire whatever the configuration says.
ALL_TIME = "from=2020-01-01&to=2199-12-31"
SPEND = f"/spend?{ALL_TIME}&group_by=organisation,team,user,key,model"
# Responses that do not change with time.
STABLE_PATHS = ("/guardrails", "/prompts", "/prompts/greeting/versions/1", "/prompts/greeting/versions/2", "/accounts")
SOFT_BUDGET_FIELDS = ("id", "subject", "unit", "window", "limit")


def ask(node, secret, text="hello", **fields):
    headers = {"authorization": f"Bearer {secret}"}
    body = {"model": "chat", "messages": [{"role": "user", "content": text}], "max_tokens": 3, **fields}
    return httpx.post(f"http://{node.client}/v1/chat/completions", json=body, headers=headers, timeout=30)


def scim(admin, method, path, body=None):
    return admin.call(method, admin.http.base_url.join(f"/scim/v2{path}"), body)


def listed(admin):
    """Every object, without the amounts of budgets that move by themselves."""
    found = {path: admin.items(path) for path in PATHS}
    found["/budgets"] = list(map(definition, found["/budgets"]))
    return found


def definition(budget):
    """Returns a budget's settings. The limit is that without an increase, which ends with time."""
    fields = {name: budget.get(name) for name in BUDGET_FIELDS}
    if budget.get("increase"):
        fields["limit"] -= budget["increase"]["amount"]
    return fields


def responses(admin):
    """The objects that need level 3, without what depends on the time or on the node's address."""
    found = {path: admin.get(path) for path in STABLE_PATHS}
    found["/soft-budgets"] = [{name: it[name] for name in SOFT_BUDGET_FIELDS} for it in admin.items("/soft-budgets")]
    for path in ("/Users", "/Groups"):
        text = json.dumps(scim(admin, "GET", path)["Resources"])
        found[f"/scim/v2{path}"] = json.loads(text.replace(str(admin.http.base_url.join("/")), "/"))
    return found


def is_within(old, new):
    """Whether `new` says all that `old` does. Objects may have gained fields."""
    if isinstance(old, dict):
        return isinstance(new, dict) and all(name in new and is_within(old[name], new[name]) for name in old)
    if isinstance(old, list):
        return isinstance(new, list) and len(old) == len(new) and all(map(is_within, old, new))
    return old == new


def assert_within(old, new, what):
    assert is_within(old, new), f"{what} was {old}, and is {new}"


def force_snapshot(admin, node):
    """Writes log entries that leave no object behind, until the node has taken another snapshot."""
    before = set(node.data.rglob("*.snapshot"))
    for _ in range(SNAPSHOT_ENTRIES // 2 + 1):
        admin.call("POST", "/users", {"name": "filler"})
        admin.call("DELETE", "/users/filler")
    eventually(lambda: set(node.data.rglob("*.snapshot")) - before, 60, "a new snapshot")


@contextlib.contextmanager
def running(node):
    """Runs a node, and kills it at the end unless it has stopped."""
    process = node.start()
    try:
        node.wait_for(process, "/readyz")
        yield process
    finally:
        process.kill()


def use_secrets_key(node, key):
    file = node.folder / "secrets.key"
    file.write_text(key)
    node.objects += f'[secrets]\nkeys = ["${{file:{file}}}"]\n'
