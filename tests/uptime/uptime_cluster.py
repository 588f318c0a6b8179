"""A cluster whose disks and links can fail, and traffic that needs its leases, its leader and its ledger."""

import contextlib
import itertools
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import httpx

from support.admin import Admin
from support.command import run
from support.machines import MachineNode
from support.relay import Network
from support.wait import eventually

MONEY = {"unit": "usd", "window": "month", "limit": "1000"}


class Links(Network):
    """A network in which the link between two nodes can be cut too."""

    cut_link = ()

    def heal(self):
        self.cut_link = ()
        super().heal()

    def _pass_on(self, pieces, sink, ends):
        def is_open():
            return not self.cut_link or not all(ends.may_be_among({node}) for node in self.cut_link)

        def held_back():
            for piece in pieces:
                with self._changed:
                    self._changed.wait_for(is_open)
                yield piece

        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        super()._pass_on(held_back(), sink, ends)


class Voters:
    """Nodes that all vote. A test can change their files before it enters the context, which starts them."""

    def __init__(self, folder, count=3, round_trip_s=0):
        self.links = Links(round_trip_s / 2)
        self.nodes = [MachineNode(folder / f"node-{number}") for number in range(1, count + 1)]

    @contextlib.contextmanager
    def serving(self, provider):
        with contextlib.ExitStack() as stack:
            first = self.nodes[0]
            first.file.cluster["found"] = True
            for node in self.nodes:
                node.file.cluster["peer_address"] = self.links.relay(node, node.file.peer)
                if node is not first:
                    node.file.join_by(first.admin.join_token())
                node.process = node.file.start()
                stack.callback(node.process.kill)
                self.links.runs(node, node.process.pid)
                node.file.wait_for(node.process, "/readyz")
                self.token = first.file.data.joinpath("admin-token").read_text().strip()
                node.admin = Admin(node.admin_url, self.token)
                if node is first:
                    self._create_objects(first.admin, provider)
            self.wait_until_healthy()
            yield self

    def _create_objects(self, admin, provider):
        admin.serve("chat", provider.url)
        admin.call("POST", "/organisations", {"name": "acme"})
        admin.call("POST", "/budgets", {"subject": "end-user:acme/*", **MONEY})
        self.plain_key = admin.key()
        self.keys = [self.plain_key, admin.key(budgets=[MONEY]), admin.key(owner={"organisation": "acme"})]

    def wait_until_healthy(self):
        def is_healthy(node):
            return node.probe("/clusterz").text.startswith(f"healthy voters={len(self.nodes)} ")

        eventually(lambda: all(is_healthy(it) and it.admin.is_ready() for it in self.nodes), 60, "healthy voters")

    def leader(self):
        return eventually(lambda: next((node for node in self.nodes if node.leads()), None), 30, "a leader")

    def without(self, *nodes):
        return [node for node in self.nodes if node not in nodes]

    def doctor(self):
        return run("doctor", QUORATE_SERVER=self.nodes[0].admin_url, QUORATE_TOKEN=self.token).stdout

    @contextlib.contextmanager
    def unharmed(self, nodes):
        """Sends ten requests a second to `nodes`, each for a new end user. None is retried, and none may fail."""
        over, sent = threading.Event(), []

        def drive():
            for node, key in itertools.cycle(itertools.product(nodes, self.keys)):
                sent.append(pool.submit(ask, node, key))
                if over.wait(0.1):
                    return

        with ThreadPoolExecutor(128) as pool:
            driver = pool.submit(drive)
            try:
                yield
            finally:
                over.set()
                driver.result()
        responses = [request.result() for request in sent]
        print(f"{len(responses)} requests, the slowest in {max(it.elapsed for it in responses).total_seconds():.1f} s")
        failures = [it.text for it in responses if not it.is_success]
        assert not failures, failures


def ask(node, key):
    body = {"model": "chat", "messages": [{"role": "user", "content": "hello"}], "max_tokens": 1}
    return httpx.post(
        f"http://{node.file.client}/v1/chat/completions",
        json={**body, "user": f"user-{time.monotonic_ns()}"},
        headers={"authorization": f"Bearer {key['secret']}"},
        timeout=20,
    )


def throughout(seconds, holds, what):
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        assert holds(), f"{what} ended after {seconds - left:.1f} s"
        time.sleep(0.2)
