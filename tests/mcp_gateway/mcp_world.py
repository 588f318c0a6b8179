"""A scripted MCP server that a cluster knows under a name of its own, with shortcuts for keys and clients."""

import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

from support.mcp import NEW, Client, Server, refusal_code, text_result
from support.wait import eventually

SPENT = "credit_balance_exhausted"
NUMBERS = itertools.count(1)


class World(Server):
    """Has the tools `echo`, `other` and `slow`. The last opens a stream, and waits for `release`."""

    def __init__(self, admin, urls):
        super().__init__()
        self.admin, self.urls, self.name = admin, urls, f"server{next(NUMBERS)}"
        self.path, self.subject = f"/mcp-servers/{self.name}", f"mcp:{self.name}"
        self.release, self.pool = threading.Event(), ThreadPoolExecutor(4)
        self.add_tool("other")
        self.add_tool("slow", self.slow)
        self.configure()

    @classmethod
    def of(cls, cluster):
        return cls(cluster.admin, [node.client_url for node in cluster.nodes])

    def __exit__(self, *_):
        self.release.set()
        self.pool.shutdown(wait=False)
        super().__exit__()

    def slow(self, exchange):
        exchange.emit()
        self.release.wait()
        return text_result("late")

    def write(self, method, path, **body):
        return self.admin.made_known(self.admin.call(method, path, body or None))

    def configure(self, **fields):
        self.write("PUT", self.path, **{"url": self.url, "price": "0.01", "timeouts": {"list_ms": 60_000}, **fields})

    def entries(self, *items):
        return [f"{self.name}/{item}" for item in items]

    def key(self, usd=None, **fields):
        budgets = [{"unit": "usd", "limit": usd}] if usd else []
        return self.admin.key(**{"mcp": [self.name], "budgets": budgets, **fields})

    def client(self, key, revision=NEW, is_merged=False, headers=()):
        urls = [f"{url}/mcp" if is_merged else f"{url}/mcp/{self.name}" for url in self.urls]
        return PatientClient(urls, key["secret"], revision, headers).connect()

    def start_slow_call(self, client):
        n_calls, future = len(self.calls), self.pool.submit(client.call, "slow")
        eventually(lambda: len(self.calls) > n_calls, what="a running call")
        return future

    @contextlib.contextmanager
    def listening(self, client):
        if client.revision == NEW:
            request = client.build("subscriptions/listen", notifications={"toolsListChanged": True})
        else:
            request = client.http.build_request("GET", next(client.urls), headers=client.headers)
        n_listeners = len(self.listeners)
        with contextlib.closing(client.http.send(request, stream=True)) as response:
            eventually(lambda: len(self.listeners) > n_listeners, what="an open stream")
            yield response

    def records(self, key, count):
        """Waits for the records of a key, and returns the oldest first, without those of repeated requests."""

        def read():
            records = [it for it in self.admin.items(f"/requests?key={key['id']}") if it["status"] != 503]
            assert len(records) == count, records
            return records[::-1]

        return eventually(read)

    def wait_for_ledger(self, key, recorded="0", assumed="0"):
        """Waits until both the ledger and the records have exactly these dollars."""
        path = f"/budgets/{self.admin.budget_of(key)['id']}/reconcile"

        def agrees():
            lines = self.admin.get(path)
            seen = [Decimal(lines[name]) for name in ("recorded", "assumed", "unrecorded", "unreported")]
            assert seen == [Decimal(recorded), Decimal(assumed), 0, 0], lines
            return True

        eventually(agrees)


class PatientClient(Client):
    def outcome(self, tool, **arguments):
        """Returns the code of the refusal, or `ok`. Waits for a budget that is on its way between nodes."""

        def call():
            code = refusal_code(self.call(tool, **arguments)) or "ok"
            return code != "budget_held" and code

        return eventually(call, 120)


def text_of(result):
    return result["content"][0]["text"]
