"""A node that has served requests in the past: it starts with its clock set back, and a test moves the clock on."""

import contextlib
import time
from datetime import UTC, datetime, timedelta

import httpx

from support.admin import Admin
from support.bad_machine import BadMachine
from support.node_file import NodeFile
from support.provider import OwnProvider
from support.wait import eventually


class PastNode:
    """One node with the route `chat`, whose output tokens cost $1 each. `support.command` takes it as a cluster."""

    def __init__(self, folder):
        self.machine, self.file = BadMachine(folder), NodeFile(folder, found=True)
        self.file.env = self.machine.env
        self.url, self.admin_url, self.nodes = f"http://{self.file.client}", f"http://{self.file.admin}", [self]
        self.http = httpx.Client(base_url=self.url, timeout=60)

    def set_clock(self, at):
        """Moves the clock, which then runs on."""
        self.machine.suffers(clock_ms=round((at.timestamp() - time.time()) * 1_000))

    def spend(self, key, dollars):
        """Sends a request that costs this many dollars, at most 16, and returns when it ended."""
        body = {"model": "chat", "max_tokens": dollars, "messages": [{"role": "user", "content": "hi"}]}
        response = self.http.post(
            "/v1/chat/completions", json=body, headers={"authorization": f"Bearer {key['secret']}"}
        )
        path = f"/requests/{response.raise_for_status().headers['x-request-id']}"
        record = eventually(lambda: self.admin.get(path), what="the record")
        assert record["cost_usd"] == str(dollars)
        return datetime.fromisoformat(record["ended_at"])


@contextlib.contextmanager
def past_node(folder, start):
    """Runs a `PastNode` whose clock begins at `start`."""
    with contextlib.ExitStack() as stack:
        node = PastNode(folder)
        provider = OwnProvider(folder, "provider")
        stack.callback(provider.process.kill)
        node.set_clock(start)
        process = node.file.start()
        stack.callback(process.kill)
        node.file.wait_for(process, "/readyz")
        node.token = (node.file.data / "admin-token").read_text().strip()
        node.admin = Admin(node.admin_url, node.token)
        node.admin.provider("fake", provider.url)
        node.admin.model("chat", "fake", price={"input": "0", "output": "1000000"})
        node.admin.route("chat", "chat")
        yield node


@contextlib.contextmanager
def node_with_last_month(folder, **dollars_by_team):
    """Runs a node at the real time, on which each team's key `TEAM-app` spent on the 15th of last month."""
    with past_node(folder, (datetime.now(UTC).replace(day=1) - timedelta(1)).replace(day=15)) as node:
        node.keys = {}
        for team, dollars in dollars_by_team.items():
            node.admin.call("POST", "/teams", {"name": team})
            node.keys[team] = node.admin.key(label=f"{team}-app", owner={"team": team})
            node.spend(node.keys[team], dollars)
        node.set_clock(datetime.now(UTC))
        yield node
