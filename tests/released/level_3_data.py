"""Writes the part of a recording that needs at most format level 3, in the organisations acme and globex."""

from stored_state import CREDENTIAL, REQUEST_LIMIT, SPENT, ask, scim

from support.admin import Admin
from support.wait import eventually


class Recording:
    """Writes to a node, and notes who owns each key, request and alert."""

    def __init__(self, node):
        self.node, self.keys, self.requests, self.alerts = node, {}, [], []
        self.token = node.data.joinpath("admin-token").read_text().strip()
        self.admin = Admin(f"http://{node.admin}", self.token)

    def key(self, label, organisation, team=None, user=None, created_by=None, **fields):
        """Creates a key of the narrowest of these owners."""
        owner = {"user": user} if user else {"team": team} if team else {"organisation": organisation}
        creator = Admin(f"http://{self.node.admin}", self.keys[created_by]["secret"]) if created_by else self.admin
        key = creator.key(label=label, owner=owner, **fields)
        self.keys[label] = {
            **{name: key[name] for name in ("id", "secret", "role")},
            "read_bodies": fields.get("read_bodies", False),
            "owner": {"organisation": organisation, "team": team, "user": user},
            "created_by": created_by,
        }
        return key

    def request(self, label, text="", **fields):
        key, question = self.keys[label], f"Question {len(self.requests) + 1} of {label}."
        response = ask(self.node, key["secret"], question + text, **fields).raise_for_status()
        request = {"request_id": response.headers["x-request-id"], "key": label, "owner": key["owner"]}
        self.requests.append({**request, "question": question, "response": response.text})
        eventually(lambda: self.admin.get(f"/requests/{request['request_id']}?bodies=true")["bodies"], what="bodies")

    def alert(self, organisation, team):
        """Gives a team a soft budget that it has already used up, and waits for the alert."""
        subject = f"team:{team}"
        budget = {"subject": subject, "unit": "requests", "window": "month", "limit": 1}
        budget = self.admin.call("PUT", "/soft-budgets", budget)
        (alert,) = eventually(lambda: self.admin.items(f"/alerts?search={subject}"), what=f"an alert of {subject}")
        # The alert is resolved when the month ends.
        del alert["state"], alert["resolved_at"]
        self.alerts.append({"owner": {"organisation": organisation, "team": team, "user": None}, "shown": alert})
        return budget


def write_configuration(admin, provider):
    admin.provider("fake", provider.url, credential=CREDENTIAL, headers={"x-team": "support"})
    price = {"input": "0.15", "cached_input": "0.075", "output": "0.6", "cache_write_1h": "0.3"}
    admin.model("small", "fake", price=price, tokenizer="o200k_base", media_tokens_max={"image": 1105})
    admin.model("large", "fake", takes=["tools", "images"], region="eu")
    admin.route("chat", "small", "large", fallbacks={"context_window": ["large"]}, record_bodies=True)
    admin.route("cached", "small", cache={"ttl_ms": 60_000, "scope": "team"})
    admin.call("POST", "/guardrails", {"name": "privacy", "kind": "pii", "action": "mask", "entities": ["email"]})
    messages = [{"role": "system", "content": "Greet in {{language}}."}]
    prompt = {"name": "greeting", "messages": messages, "defaults": {"language": "English"}, "labels": ["production"]}
    admin.call("POST", "/prompts", prompt)


def write_before_snapshot(recording):
    """Creates acme with its teams `support` and `search`, which both make requests and raise an alert."""
    admin = recording.admin
    admin.call("POST", "/organisations", {"name": "acme", "description": "All of us", "guardrails": ["privacy"]})
    admin.call("POST", "/organisations", {"name": "globex"})
    for team in ("support", "search"):
        admin.call("POST", "/teams", {"name": team, "organisation": "acme"})
    admin.call("POST", "/users", {"name": "ann", "team": "support"})
    daily = {"subject": "team:support", "unit": "usd", "limit": "5", "window": "day", "time_zone": "Europe/Berlin"}
    admin.call("POST", "/budgets", daily)
    admin.call("POST", "/budgets", {"subject": "user:ann", "unit": "tokens", "limit": 200_000, "bucket": "minute"})

    for organisation in ("acme", "globex"):
        recording.key(f"{organisation}-admin", organisation, role="org_admin", read_bodies=True)
    recording.key("support-lead", "acme", "support", role="team_admin", read_bodies=True)
    recording.key("support-deputy", "acme", "support", role="team_admin", created_by="support-lead")
    recording.key("ann-member", "acme", "support", "ann", role="member")
    recording.key("support-app", "acme", "support")
    recording.key("moved-app", "acme", "search")
    key = recording.key("ann-app", "acme", "support", "ann", budgets=[{"unit": "requests", "limit": REQUEST_LIMIT}])

    for label in ["ann-app"] * SPENT + ["moved-app"] * 2:
        recording.request(label)
    recording.request("support-app", " Write to ann@example.com.", prompt={"id": "greeting"})
    eventually(lambda: admin.explain(admin.budget_of(key))["used"] == SPENT, what="reported spending")
    recording.alert("acme", "support")
    admin.call("DELETE", f"/soft-budgets/{recording.alert('acme', 'search')['id']}")

    user = scim(admin, "POST", "/Users", {"userName": "bob@example.com", "externalId": "b-1", "displayName": "Bob"})
    scim(admin, "POST", "/Groups", {"displayName": "Engineers", "members": [{"value": user["id"]}]})


def write_after_snapshot(recording):
    """Gives the name `search` to globex, and changes some other objects. A data directory has this only in its log."""
    admin, moved = recording.admin, recording.keys["moved-app"]
    admin.call("PUT", f"/keys/{moved['id']}", {"label": "moved-app", "owner": {"organisation": "acme"}})
    moved["owner"] = {"organisation": "acme", "team": None, "user": None}
    admin.call("DELETE", "/teams/search")
    admin.call("POST", "/teams", {"name": "search", "organisation": "globex"})
    recording.key("search-lead", "globex", "search", role="team_admin", read_bodies=True)
    recording.key("search-app", "globex", "search")
    for _ in range(2):
        recording.request("search-app")

    admin.revoke(recording.key("revoked", "acme"))
    admin.call("PUT", "/prompts/greeting", {"messages": [{"role": "system", "content": "Be brief."}]})
    admin.call("POST", "/guardrails", {"name": "projects", "kind": "words", "action": "block", "words": ["Falcon"]})
    scim(admin, "POST", "/Users", {"userName": "eve@example.com", "active": False})
