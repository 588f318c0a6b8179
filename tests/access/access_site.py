"""A company's installation: an identity provider, a cluster, and a load balancer that serves it under a path prefix."""

import contextlib
import http.client
import http.server
import itertools
import json
import os
import threading
import time
import uuid
from pathlib import Path

import httpx
import jwt
import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

from support.nodes import Town
from support.processes import Process, free_ports
from support.provider import OwnProvider
from support.wait import eventually

ROOT = Path(__file__).resolve().parents[2]
AUDIENCE = "https://llm.example.com"
CLIENT_SECRET = "a secret: with+signs%20&="
PREFIX = "/tools/gateway"
ROLES = """roles = [
  { group = "platform", role = "admin" },
  { group = "finance", role = "viewer" },
  { group = "leads", role = "team_admin", team = "search" },
  { group = "engineers", role = "member", team = "search", allowed_models = ["chat"] },
  { group = "services", role = "client", team = "search" },
  { group = "synced", role = "member", team = "search" },
  { group = "typo", role = "member", team = "serach" },
]"""


def require(config, *installs):
    """Skips unless these tools are installed and can reach nothing but the test. Fails instead in CI."""
    if not hasattr(config, "workerinput") or not all((ROOT / name / "ready").exists() for name in installs):
        reason = "this test needs `make test-tools`, and a network namespace: run pytest as root with -n 1"
        (pytest.fail if os.environ.get("CI") == "true" else pytest.skip)(reason)


def unique(prefix):
    return f"{prefix}-{uuid.uuid4().hex[:8]}"


def bearer(secret):
    return {"authorization": f"Bearer {secret}"}


def chat(url, secret, model="chat", text="Hello", **headers):
    body = {"model": model, "messages": [{"role": "user", "content": text}]}
    return httpx.post(f"{url}/v1/chat/completions", json=body, headers=bearer(secret) | headers, timeout=30)


def refusal(response):
    return f"{response.status_code} {response.json()['error']['code']}"


class IdentityProvider:
    """`oidc-provider`. The test has its private keys, and so can also sign tokens that it would never issue."""

    def __init__(self, folder, redirect_uri, **settings):
        self.settings = settings
        self.folder, self.redirect_uri, (self.port,) = folder, redirect_uri, free_ports(1)
        self.url = f"http://localhost:{self.port}"
        self.keys = {
            "RS256": rsa.generate_private_key(65537, 2048),
            "PS256": rsa.generate_private_key(65537, 2048),
            "ES256": ec.generate_private_key(ec.SECP256R1()),
            "EdDSA": ed25519.Ed25519PrivateKey.generate(),
        }

    def start(self):
        keys = [
            jwt.get_algorithm_by_name(name).to_jwk(key, as_dict=True) | {"kid": name, "alg": name, "key_ops": None}
            for name, key in self.keys.items()
        ]
        keys = [{name: value for name, value in key.items() if value} for key in keys]
        settings = {"port": self.port, "keys": keys, "redirect_uri": self.redirect_uri, "client_secret": CLIENT_SECRET}
        (self.folder / "idp.json").write_text(json.dumps(settings | self.settings))
        command = [ROOT / ".node/bin/node", ROOT / "tests/access/identity_provider.js", "idp.json"]
        self.process = Process(command, self.folder / "idp.log", cwd=self.folder, env={})

        def responds():
            self.process.check_alive()
            with contextlib.suppress(httpx.TransportError):
                return httpx.get(f"{self.url}/jwks").is_success

        eventually(responds, 60, "the identity provider")

    def token(self, user, groups=("engineers",), algorithm="RS256", key=None, kid=None, **changes):
        claims = {"iss": self.url, "aud": AUDIENCE, "exp": int(time.time()) + 900, "email": user, "groups": groups}
        claims = {name: value for name, value in (claims | changes).items() if value is not None}
        return jwt.encode(claims, key or self.keys.get(algorithm), algorithm, {"kid": kid or algorithm})


class Balancer(http.server.BaseHTTPRequestHandler):
    """Strips the prefix, and passes each request to the next of `server.targets`. It rewrites nothing else."""

    prefix = PREFIX

    def forward(self):
        if not self.path.startswith(f"{self.prefix}/"):
            return self.send_error(404)
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        node = http.client.HTTPConnection(next(self.server.targets), timeout=60)
        with contextlib.closing(node), contextlib.suppress(ConnectionError):
            node.request(self.command, self.path.removeprefix(self.prefix), body, dict(self.headers))
            response = node.getresponse()
            self.send_response_only(response.status)
            for header in response.getheaders():
                if header[0].lower() != "transfer-encoding":
                    self.send_header(*header)
            self.end_headers()
            self.wfile.write(response.read())

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = forward


class Site(Town):
    def begin(self, stack, nodes=3):
        self.balancer = stack.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Balancer))
        self.balancer.socket.listen(64)
        threading.Thread(target=self.balancer.serve_forever, daemon=True).start()
        stack.callback(self.balancer.shutdown)
        self.url = f"http://127.0.0.1:{self.balancer.server_port}{PREFIX}"
        self.idp = IdentityProvider(self.folder, f"{self.url}/admin/v1/sso-callback")
        stack.callback(lambda: self.idp.process.kill())
        self.idp.start()
        self.provider = OwnProvider(self.folder, "provider")
        stack.callback(self.provider.process.stop)
        (self.folder / "client-secret").write_text(f"{CLIENT_SECRET}\n")
        sso = f"""[sso]
            issuer = "{self.idp.url}/"
            client_id = "quorate"
            client_secret = "${{file:{self.folder}/client-secret}}"
            admin_url = "{self.url}"
            audience = "{AUDIENCE}"
            user_claims = ["email", "client_id"]
            {ROLES}"""
        stack.callback(self.stop)
        self.nodes = [self.come(f"gw-{number + 1}", objects=sso) for number in range(nodes)]
        self.wait_for_voters(*self.members)
        self.balance_over(*self.nodes)
        self.admin.call("POST", "/teams", {"name": "search"})
        self.admin.serve("chat", self.provider.url)
        return self

    def balance_over(self, *nodes):
        self.balancer.targets = itertools.cycle([node.file.admin for node in nodes])

    def statuses(self, secret):
        return {chat(node.url, secret).status_code for node in self.nodes}

    def log_in(self, login):
        """Follows the code flow as a browser does. Returns the client with its cookies, and where it ended."""
        client = httpx.Client(base_url=f"{self.url}/admin/v1", follow_redirects=True, timeout=30)
        page = client.get("/sso")
        for form in ({"prompt": "login", "login": login, "password": "any"}, {"prompt": "consent"}):
            page = client.post(page.url, data=form)
        return client, page.url
