"""Runs an instrumented binary as a cluster, so that it writes profiles for the compiler: train.py BINARY OUTPUT_FOLDER

The compiler makes code that never ran small instead of fast. So the run also has TLS, HTTP/2, snapshots, joins and reports.
"""

import contextlib
import http.client
import json
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from traffic import ROUTES, Json, requests

CLIENTS = 8
KEYS = 5_000
# The fake provider's settings in each phase, and the requests of each client. Real streams arrive event by event.
PHASES = [
    ({"chunks": 30, "completion_tokens": 60}, 1_500),
    ({"chunks": 120, "completion_tokens": 240, "chunk_delay_ms": 1}, 400),
]
TIMEOUT_S = 120


class Api:
    """A connection to a loopback port. A response other than a success ends the training."""

    def __init__(self, port: int, token: str = "", tls: ssl.SSLContext | None = None) -> None:
        self.port, self.headers = port, {"authorization": f"Bearer {token}", "content-type": "application/json"}
        self.connection = (
            http.client.HTTPSConnection("127.0.0.1", port, timeout=TIMEOUT_S, context=tls)
            if tls
            else http.client.HTTPConnection("127.0.0.1", port, timeout=TIMEOUT_S)
        )

    def send(self, method: str, path: str, body: bytes | None = None, end_user: str | None = None) -> bytes:
        self.connection.request(
            method, path, body, self.headers | ({"x-quorate-end-user": end_user} if end_user else {})
        )
        response = self.connection.getresponse()
        content = response.read()
        if response.status >= 300:
            raise SystemExit(f"train: {method} {path} got {response.status}: {content[:500]!r}")
        return content

    def post(self, path: str, body: Json) -> Any:
        return json.loads(self.send("POST", path, json.dumps(body).encode()))


class Nodes(contextlib.ExitStack):
    """Starts processes, and stops them in the reverse order. A process writes its profile when it exits."""

    def __init__(self, binary: Path, folder: Path, profiles: Path) -> None:
        super().__init__()
        self.binary, self.folder, self.profiles = binary, folder, profiles

    def run(self, name: str, arguments: list[str], is_ready: Callable[[str], bool], profiles: Path) -> None:
        log = self.folder / f"{name}.log"
        with log.open("wb") as output:
            environment = {
                "LLVM_PROFILE_FILE": str(profiles / "%p.profraw"),
                "RUNTIME_DIRECTORY": self.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")),
            }
            process = subprocess.Popen(
                [self.binary, *arguments], cwd=self.folder, env=environment, stdout=output, stderr=output
            )
        self.callback(process.wait, TIMEOUT_S)
        self.callback(process.terminate)
        deadline = time.monotonic() + TIMEOUT_S
        while not is_ready(log.read_text()):
            if process.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"train: {name} did not start:\n{log.read_text()[-2000:]}")
            time.sleep(0.1)

    def provider(self) -> str:
        """Returns the URL of the fake provider. Its own code must not count as the gateway's work."""
        ready = self.folder / "ready.json"
        self.run("provider", ["dev", "--nodes", "1", "--ready-file", str(ready)], lambda _: ready.exists(), self.folder)
        return str(json.loads(ready.read_text())["fake_provider_url"]).removesuffix("/v1")

    def serve(self, name: str, cluster: str, more: str = "") -> tuple[int, int]:
        """Returns the node's client port and its admin port."""
        with listeners(3) as (client, admin, peer):
            node = f"data_dir = '{name}'\nclient_listen = '127.0.0.1:{client}'\nadmin_listen = '127.0.0.1:{admin}'"
            config = f"[node]\n{node}\n[cluster]\npeer_listen = '127.0.0.1:{peer}'\nsnapshot_entries = 1500\n{cluster}\n{more}"
        (self.folder / f"{name}.toml").write_text(config)
        self.run(name, ["serve", "--config", f"{name}.toml"], lambda log: "session opened" in log, self.profiles)
        return client, admin

    def admin(self, name: str, port: int) -> Api:
        return Api(port, (self.folder / name / "admin-token").read_text().strip())


@contextlib.contextmanager
def listeners(count: int) -> Iterator[list[int]]:
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def objects(suffix: str, settings: Json) -> Json:
    """Returns a provider, a model and a route for each API."""
    dialects: dict[str, Json] = {
        "openai": {},
        "responses": {},
        "anthropic": {"dialect": "anthropic"},
        "gemini": {"dialect": "gemini"},
    }
    limits = {"price": {"input": "3", "output": "15"}, "context_tokens": 1_000_000, "output_tokens_max": 8_000}
    return {
        "providers": [{"name": name + suffix, **settings, **own} for name, own in dialects.items()],
        "models": [
            {
                "name": name + suffix,
                "provider": name + suffix,
                "upstream_model": name,
                "request_rules": {"api": "responses"} if name == "responses" else {},
                **limits,
            }
            for name in ROUTES
        ],
        "routes": [{"name": name + suffix, "targets": [{"model": name + suffix}]} for name in ROUTES],
    }


def configure(admin: Api, provider: str, behind_tls: Json) -> None:
    guardrails = [
        {"name": "pii", "kind": "pii", "action": "pseudonymize"},
        {"name": "secrets", "kind": "secrets", "action": "mask"},
    ]
    features: dict[str, Json] = {
        "guarded": {"guardrails": ["pii", "secrets"], "record_bodies": True},
        "cached": {"cache": {"ttl_ms": 60_000}},
    }
    routes = [
        {"name": f"{name}-{suffix}", "targets": [{"model": name}], **own}
        for name in ROUTES
        for suffix, own in features.items()
    ]
    tenants = {"organisations": [{"name": "org"}], "teams": [{"name": "team", "organisation": "org"}]}
    for document in [
        objects("", {"base_url": f"{provider}/v1"}),
        objects("-tls", behind_tls),
        {"guardrails": guardrails, "routes": routes, **tenants},
    ]:
        admin.post("/admin/v1/apply", document)
    for subject, limit in [("org:org", "10000000"), ("team:team", "5000000"), ("end-user:org/*", "1000")]:
        admin.post("/admin/v1/budgets", {"subject": subject, "unit": "usd", "limit": limit, "window": "month"})


def create_key(admin: Api) -> str:
    budgets = [
        {"unit": "usd", "limit": "1000000", "window": "month"},
        {"unit": "tokens", "limit": 10**11, "window": "day"},
    ]
    return str(admin.post("/admin/v1/keys", {"owner": {"team": "team"}, "budgets": budgets})["secret"])


def send_all(api: Api, seed: int, count: int) -> None:
    for request in requests(seed, count):
        api.send("POST", *request)


def train(nodes: Nodes) -> None:
    certificate = nodes.folder / "tls.crt"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt -subj /CN=training"
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"]
    subprocess.run([*command.split(), *extensions], cwd=nodes.folder, check=True, capture_output=True)
    provider, tls = nodes.provider(), "[tls.client]\ncertificate_file = 'tls.crt'\nkey_file = 'tls.key'"
    # A gateway of its own plays the provider that has TLS and HTTP/2.
    front, front_admin = nodes.serve("front", "found = true", tls)
    admin = nodes.admin("front", front_admin)
    admin.post("/admin/v1/apply", objects("", {"base_url": f"{provider}/v1"}))
    behind_tls = {
        "base_url": f"https://127.0.0.1:{front}/v1",
        "tls": {"ca_file": str(certificate)},
        "credential": admin.post("/admin/v1/keys", {})["secret"],
    }

    first, admin_port = nodes.serve("first", "found = true")
    configure(nodes.admin("first", admin_port), provider, behind_tls)
    with ThreadPoolExecutor(CLIENTS) as pool:
        writers = [nodes.admin("first", admin_port) for _ in range(CLIENTS)]
        keys = list(pool.map(lambda admin: [create_key(admin) for _ in range(KEYS // CLIENTS)][0], writers))
        ports = [first]
        for name, more in [("second", ""), ("third", tls)]:
            (nodes.folder / "token").write_text(nodes.admin("first", admin_port).post("/admin/v1/tokens", {})["token"])
            ports.append(nodes.serve(name, "join_token_file = 'token'", more)[0])
        trusting = [None, None, ssl.create_default_context(cafile=certificate)]
        for phase, (behaviour, count) in enumerate(PHASES):
            Api(int(provider.rsplit(":", 1)[1])).post("/_control", behaviour)
            clients = [Api(ports[number % 3], key, trusting[number % 3]) for number, key in enumerate(keys)]
            list(pool.map(send_all, clients, range(phase * CLIENTS, (phase + 1) * CLIENTS), [count] * CLIENTS))
    admin = nodes.admin("first", admin_port)
    for path in [
        "/metrics",
        "/admin/v1/keys",
        "/admin/v1/requests?status=418",
        "/admin/v1/spend?group_by=model,key",
    ] * 5:
        admin.send("GET", path)


def main() -> None:
    binary, profiles = (Path(word).resolve() for word in sys.argv[1:])
    with tempfile.TemporaryDirectory() as folder, Nodes(binary, Path(folder), profiles) as nodes:
        train(nodes)


if __name__ == "__main__":
    main()
