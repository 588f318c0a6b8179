"""Providers that want a signature or a token that ends: what they are told, and that no secret is told to anybody else."""

import hashlib
import hmac
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import httpx
import openai
import pytest
from support.command import done

MESSAGES = [{"role": "user", "content": "hello there"}]
KEY = (Path(__file__).parent.parent / "crates/upstream/tests/auth/key.txt").read_text()


class Issuer(BaseHTTPRequestHandler):
    """Gives out a token to everybody, and remembers what it was asked."""

    def do_POST(self):
        self.server.asked.append(parse_qs(self.rfile.read(int(self.headers["content-length"])).decode()))
        body = json.dumps({"access_token": "ya29.canary", "expires_in": 3599}).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@pytest.fixture
def issuer():
    server = ThreadingHTTPServer(("127.0.0.1", 0), Issuer)
    server.asked = []
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield server
    server.shutdown()


@pytest.fixture(scope="module")
def sdk(cluster):
    return cluster.nodes[1].sdk(cluster.admin.key(label="sdk", budgets=[{"unit": "tokens", "limit": 1_000_000}]))


def serve(cluster, name):
    cluster.admin.model(name, name)
    cluster.admin.route(name, name)


def logs(cluster):
    files = [path.read_text(errors="replace") for path in cluster.folder.rglob("log.jsonl")]
    assert any(files)
    return "".join(files)


def test_a_service_account_gets_a_token_once_and_tells_nobody(cluster, sdk, issuer):
    account = {
        "type": "service_account",
        "client_email": "gateway@acme.example",
        "private_key": f"-----BEGIN PRIVATE KEY-----\n{KEY}-----END PRIVATE KEY-----\n",
        "token_uri": "http://127.0.0.1:{}/token".format(issuer.server_address[1]),
    }
    cluster.admin.provider("vertex", cluster.provider.url, auth="google", credential=json.dumps(account))
    serve(cluster, "vertex")
    for _ in range(3):
        sdk.chat.completions.create(model="vertex", messages=MESSAGES)
    assert cluster.provider.last_headers()["authorization"] == "Bearer ya29.canary"
    (asked,) = issuer.asked
    assert asked["grant_type"] == ["urn:ietf:params:oauth:grant-type:jwt-bearer"]
    shown = done(cluster, "provider", "show", "vertex", "--output", "json")
    told = shown + logs(cluster)
    assert json.loads(shown)["credential"] == "***"
    assert "ya29.canary" not in told and KEY[:40] not in told and asked["assertion"][0] not in told


def signature(secret, request, headers, url):
    """As AWS says how to make one, by somebody else than the gateway."""
    signed = headers["authorization"].split("SignedHeaders=")[1].split(",")[0]
    scope = headers["authorization"].split("Credential=")[1].split(",")[0].split("/", 1)[1]
    seen = {**headers, "host": urlsplit(url).netloc}
    canonical = ["POST", "/v1/chat/completions", "", *(f"{name}:{seen[name]}" for name in signed.split(";")), ""]
    canonical = "\n".join([*canonical, signed, hashlib.sha256(request).hexdigest()])
    key = f"AWS4{secret}".encode()
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")
    said = ["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(canonical.encode()).hexdigest()]
    return hmac.digest(key, "\n".join(said).encode(), "sha256").hex()


def test_requests_are_signed_for_aws(cluster, sdk):
    place = ["--base-url", f"{cluster.provider.url}/v1", "--credential", "OWN:wJalrXUtnFEMI"]
    done(cluster, "provider", "create", "bedrock", *place, "--auth", "aws,region=eu-west-1")
    serve(cluster, "bedrock")
    sdk.chat.completions.create(model="bedrock", messages=MESSAGES)
    headers = cluster.provider.last_headers()
    assert "/eu-west-1/bedrock/aws4_request, SignedHeaders=content-type;host;x-amz-date," in headers["authorization"]
    expected = signature("wJalrXUtnFEMI", cluster.provider.last_request(), headers, cluster.provider.url)
    assert headers["authorization"].endswith(f"Signature={expected}")


def test_no_provider_is_where_machines_are_told_their_credentials(cluster, sdk):
    cluster.admin.provider("metadata", "http://169.254.169.254", credential="sk")
    serve(cluster, "metadata")
    with pytest.raises(openai.APIStatusError) as refused:
        sdk.with_options(max_retries=0).chat.completions.create(model="metadata", messages=MESSAGES)
    assert refused.value.code == "no_usable_provider"
    assert "a provider may not use the address 169.254.169.254, which belongs to a cloud metadata service" in logs(cluster)


@pytest.mark.parametrize("header", ["authorization", "x-quorate-key", "x-api-key", "api-key", "x-goog-api-key"])
def test_a_key_is_taken_from_each_header_and_reaches_no_provider(cluster, header):
    cluster.serve(header)
    secret, scheme = cluster.admin.key()["secret"], "Bearer " if header == "authorization" else ""
    url, body = f"{cluster.nodes[0].client_url}/v1/chat/completions", {"model": header, "messages": MESSAGES}
    assert [httpx.post(url, json=body, headers={header: scheme + text}).status_code for text in (secret[:-1], secret)] == [401, 200]
    assert secret not in json.dumps(cluster.provider.last_headers())
