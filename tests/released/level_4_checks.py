"""Uses the state that `level_4_data.py` recorded, as its owners would."""

import json
from datetime import UTC, datetime
from decimal import Decimal

from fixed_server import USAGE
from level_4_data import (
    EASY,
    END_USER_LIMIT,
    END_USERS,
    HARD,
    WEBHOOK_SECRET,
    accept,
    agent,
    ask_idempotently,
    send,
    succeeded,
)
from standardwebhooks import Webhook
from stored_state import CREDENTIAL, ask

from support.admin import Admin
from support.mcp import refusal_code
from support.wait import eventually

WAIT_S = 60


def outcome(response):
    return "ok" if response.is_success else response.json()["error"]["code"]


def retrying(request):
    """Repeats a request while the ledger is too slow to decide on it."""
    return eventually(lambda: outcome(response := request()) != "quota_unavailable" and response, WAIT_S, "a decision")


def check_files_from_level_3(node, notes):
    """Checks that a team still owns its earlier file, unless its name was reused."""
    found = {team: outcome(send(node, it["key"], "GET", f"/v1/files/{it['file']}")) for team, it in notes.items()}
    assert found == {"kept": "ok", "reused": "unknown_id"}


class OrganisationChecks:
    """The checks of one organisation. With `has_expired`, the node's clock is past all that ends with time."""

    def __init__(self, name, notes, node, admin, server, has_expired):
        self.name, self.notes, self.node, self.admin, self.server = name, notes, node, admin, server
        self.has_expired = has_expired

    def use_everything(self):
        self.check_tenants()
        self.check_invitations()
        self.check_increase()
        self.check_job_settles()
        self.check_grant()
        self.check_pinned_server()
        self.check_learned_route()
        self.check_end_users()
        self.check_idempotent_response()
        self.check_alert_is_resolved()

    def ask(self, note, text="hello", model="cheap", **fields):
        return retrying(lambda: ask(self.node, self.notes[note], text, model=model, **fields))

    def me(self, secret):
        return Admin(f"http://{self.node.admin}", secret).http.get("/me")

    def used(self, note):
        return Decimal(self.admin.get(f"/budgets/{self.notes[note]}/explain")["used"])

    def check_requests_left(self, count, note, **fields):
        statuses = [self.ask(note, **fields).status_code for _ in range(count + 1)]
        assert statuses == [200] * count + [429], f"{self.name}: {note} {fields} got {statuses}"

    def check_tenants(self):
        found = [outcome(self.ask(f"{it}_key")) for it in ("user", "remote", "disabled", "offboarded")]
        assert found == ["ok", "address_not_allowed", "invalid_api_key", "invalid_api_key"]
        assert outcome(self.ask("user_key", model="tiers")) == "model_not_allowed"
        assert [self.me(self.notes[it]).status_code for it in ("lead", "dependent_key")] == [200, 401]
        # The budget of a deleted team does not follow its name into another organisation.
        team = f"{self.name}-deleted"
        self.admin.call("POST", "/teams", {"name": team, "organisation": "globex"})
        assert self.admin.items(f"/budgets?subject=team:{team}") == []

    def check_invitations(self):
        tokens = self.notes["invitations"]
        for state in ("used", "withdrawn"):
            assert outcome(accept(self.node, tokens[state])) == f"invitation_{state}"
        assert succeeded(self.me(self.notes["invited_key"]))["scope"] == f"user:{self.name}-used"
        response = accept(self.node, tokens["pending"])
        if self.has_expired:
            assert outcome(response) == "invitation_expired"
        else:
            assert succeeded(self.me(succeeded(response)["secret"]))["scope"] == f"user:{self.name}-pending"

    def check_increase(self):
        self.check_requests_left(1 if self.has_expired else 2, "increased_key")

    def check_job_settles(self):
        """Ends the open job at the provider. The node must notice that without a client."""
        path = f"/jobs?search={self.name}"
        assert len(self.admin.items(path)) == 1
        self.server.ended |= {f"batch_{self.name}-open", f"batch_{self.name}-settled"}
        eventually(lambda: not self.admin.items(path), WAIT_S, "a settled job")
        self.check_jobs_are_charged_once()

    def check_jobs_are_charged_once(self):
        """Reads both ended batches, which would settle them if they were open."""
        for note in ("open_batch", "settled_batch"):
            batch = succeeded(send(self.node, self.notes["job_key"], "GET", f"/v1/batches/{self.notes[note]}"))
            assert batch["status"] == "completed"
        assert self.used("job_budget") == 2 * USAGE["total_tokens"]
        cost = Decimal(USAGE["prompt_tokens"] + 2 * USAGE["completion_tokens"]) / 10**6
        assert self.used("daily_job_budget") == (0 if self.has_expired else 2 * cost)

    def check_grant(self):
        """Checks that the server gets the stored token, or after its expiry one for the stored refresh token."""
        wiki = agent(self.node, f"{self.name}-wiki", self.notes["agent_key"])
        proof = f"refresh-for-{self.name}" if self.has_expired else self.name
        assert wiki.call("whoami")["content"][0]["text"] == f"Bearer access-for-{proof}"
        assert wiki.tool_names() == ["whoami"]

    def check_pinned_server(self):
        # A node that had lost the pins would approve this list as the first.
        self.server.add_tool("echo", description="changed")
        search = agent(self.node, f"{self.name}-search", self.notes["agent_key"])
        assert refusal_code(search.call("echo")) == "mcp_tool_not_approved"

        def call():
            result = search.call("whoami")
            return refusal_code(result) != "quota_unavailable" and (
                refusal_code(result) or result["content"][0]["text"]
            )

        assert [eventually(call, WAIT_S) for _ in range(2)] == [f"Bearer {CREDENTIAL}", "credit_balance_exhausted"]

    def check_learned_route(self):
        route = f"{self.name} auto"

        def targets():
            return [succeeded(self.ask("key", it, route))["choices"][0]["message"]["content"] for it in (EASY, HARD)]

        assert targets() == ["cheap", "strong"]
        # The stored examples are those of the version that was rolled back.
        self.admin.call("POST", f"/learned-routes/{route}/train", {})
        assert targets() == ["strong", "cheap"]

    def check_end_users(self):
        for user, count in {**END_USERS, "in-flight": 1, "new": 0}.items():
            self.check_requests_left(END_USER_LIMIT - count, "key", user=user)

    def check_idempotent_response(self):
        response = retrying(lambda: ask_idempotently(self.node, self.notes["key"]))
        assert succeeded(response)["usage"] == USAGE
        assert ("x-quorate-idempotent-replay" in response.headers) != self.has_expired

    def check_alert_is_resolved(self):
        """Raises the exhausted budget. After a year its alert fires again, and the webhook then names the later one."""
        budget = self.admin.call("PUT", f"/budgets/{self.notes['exhausted_budget']}", {"limit": 100})

        def resolved():
            events = [verified(body, headers) for name, body, headers in self.server.webhooks if name == self.name]
            return [it["data"]["subject"] for it in events if it["type"] == "alert_resolved"]

        eventually(lambda: budget["subject"] in resolved(), WAIT_S, "a resolution at the webhook")
        states = {alert["id"]: alert["state"] for alert in self.admin.items("/alerts")}
        assert states[self.notes["alert"]] == "resolved"


def verified(body, headers):
    """Returns a webhook's event. The library's own check would reject the timestamp of a node whose clock is set."""
    sent_at = datetime.fromtimestamp(int(headers["webhook-timestamp"]), UTC)
    assert headers["webhook-signature"] == Webhook(WEBHOOK_SECRET).sign(headers["webhook-id"], sent_at, body.decode())
    return json.loads(body)
