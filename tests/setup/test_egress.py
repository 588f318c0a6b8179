"""Proxies, private authorities and client certificates. The worker's network has only loopback."""

import base64
import select
import socket
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from setup_fixtures import provider_fixture  # noqa: F401

from support.certificates import issue
from support.gateway import echo_model, started
from support.scripted import ScriptedProvider


@pytest.fixture
def private(tmp_path):
    """A provider that requires a client certificate, and the `tls` table for it."""
    authority = issue(tmp_path / "ca")
    issue(tmp_path / "leaf", authority, names=["vendor.invalid"])
    ca, certificate, key = (str(tmp_path / name) for name in ("ca.pem", "leaf.pem", "leaf.key"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_verify_locations(ca)
    context.load_cert_chain(certificate, key)
    context.verify_mode = ssl.CERT_REQUIRED
    provider = ScriptedProvider(echo_model, context)
    yield provider, {"ca_file": ca, "certificate_file": certificate, "key_file": key}
    provider.stop()


@pytest.fixture
def proxy(request, private):
    """Tunnels every CONNECT to the private provider."""
    if not hasattr(request.config, "workerinput"):
        pytest.skip("it looks names up, so it needs a network of its own: run pytest as root with -n 1")
    seen = []

    class Tunnel(BaseHTTPRequestHandler):
        def do_CONNECT(self):
            seen.append((self.path, self.headers["proxy-authorization"]))
            self.send_response(200)
            self.end_headers()
            with socket.create_connection(("127.0.0.1", int(private[0].url.rpartition(":")[2]))) as target:
                ends = {self.connection: target, target: self.connection}
                while (ready := select.select(ends, [], [], 30)[0]) and (data := ready[0].recv(65536)):
                    ends[ready[0]].sendall(data)

    with ThreadingHTTPServer(("127.0.0.1", 0), Tunnel) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield f"http://ann:canary@127.0.0.1:{server.server_port}", seen
        server.shutdown()


def reaches(gateway, name, url, **fields):
    gateway.admin.provider(name, url, **fields)
    gateway.admin.model(name, name)
    gateway.admin.route(name, name)
    return gateway.chat(gateway.admin.key()["secret"], name).is_success


def test_a_provider_has_its_own_authority_and_certificate_and_no_proxy_by_default(tmp_path, private, proxy):
    (provider, tls), (url, seen) = private, proxy
    with started(tmp_path, "[limits]\nattempts_max = 1", {"HTTPS_PROXY": url}) as gateway:
        assert reaches(gateway, "both", provider.url, tls=tls)
        assert not reaches(gateway, "anonymous", provider.url, tls={"ca_file": tls["ca_file"]})
        assert not reaches(gateway, "untrusted", provider.url, tls={**tls, "ca_file": None})
        assert not reaches(gateway, "remote", "https://vendor.invalid", tls=tls)
    assert (len(provider.received), seen) == (1, [])


@pytest.mark.parametrize("setting", ['"environment"', '"${env:ALL_PROXY}"\nno_proxy = ["*.corp.invalid"]'])
def test_the_proxy_carries_all_but_loopback_and_its_exceptions(tmp_path, private, proxy, provider, setting):
    (url, seen), tables = proxy, f"[limits]\nattempts_max = 1\n[egress]\nproxy = {setting}"
    with started(tmp_path, tables, {"ALL_PROXY": url, "NO_PROXY": "a.invalid, .corp.invalid"}) as gateway:
        assert reaches(gateway, "remote", "https://vendor.invalid", tls=private[1])
        assert reaches(gateway, "local", provider.url)
        assert not reaches(gateway, "excepted", "https://llm.corp.invalid")
    assert set(seen) == {("vendor.invalid:443", "Basic " + base64.b64encode(b"ann:canary").decode())}
    assert "canary" not in (tmp_path / "node.log").read_text()
