"""TLS on the client and admin ports, and the bootstrap secret."""

import ssl

import httpx
import openai
import pytest
from access_contract import Contract
from access_site import refusal

from support.admin import Admin
from support.certificates import issue
from support.command import run
from support.node_file import NodeFile
from support.wait import eventually


@pytest.fixture
def start():
    processes = []
    yield lambda file: processes.append(file.start()) or processes[-1]
    for process in processes:
        process.kill()


def test_both_ports_use_tls_and_reload_without_dropping_connections(tmp_path, start, providers):
    authority, file = issue(tmp_path / "ca"), NodeFile(tmp_path, found=True)
    for name, issuer in (("server", authority), ("operator", authority), ("stranger", issue(tmp_path / "other"))):
        issue(tmp_path / name, issuer)
    files = f'certificate_file = "{tmp_path}/server.pem"\nkey_file = "{tmp_path}/server.key"'
    file.objects = f'[tls.client]\n{files}\n[tls.admin]\n{files}\nclient_ca_file = "{tmp_path}/ca.pem"'
    node = start(file)

    def quorate(*words, who="operator", ca="ca", scheme="https"):
        own = (
            ["--client-cert-file", tmp_path / f"{who}.pem", "--client-key-file", tmp_path / f"{who}.key"] if who else []
        )
        return run(*words, *own, "--ca-file", tmp_path / f"{ca}.pem", "--server", f"{scheme}://{file.admin}")

    eventually(lambda: node.check_alive() or quorate("probe", "readyz").returncode == 0, 60)
    assert quorate("node", "list", "--token-file", file.data / "admin-token").returncode == 0
    assert "--ca-file" in quorate("probe", "readyz", ca="other").stderr
    assert {
        quorate("probe", "readyz", **how).returncode for how in ({"who": None}, {"who": "stranger"}, {"scheme": "http"})
    } == {5}

    trust = ssl.create_default_context(cafile=tmp_path / "ca.pem")
    trust.load_cert_chain(tmp_path / "operator.pem", tmp_path / "operator.key")
    admin = Admin(f"https://{file.admin}", token := (file.data / "admin-token").read_text())
    admin.http = httpx.Client(base_url=admin.http.base_url, headers=admin.http.headers, verify=trust)
    admin.serve("chat", providers().url)
    assert admin.http.post("/login", json={"token": token}).headers["set-cookie"].endswith("; Secure")
    sdk = openai.OpenAI(
        base_url=f"https://{file.client}/v1",
        api_key=admin.key()["secret"],
        http_client=openai.DefaultHttpxClient(verify=trust),
    )
    assert list(sdk.chat.completions.create(model="chat", messages=[{"role": "user", "content": "Hi"}], stream=True))

    def serials(client=None):
        client = client or httpx.Client(verify=trust)
        streams = [
            client.get(f"https://{port}/livez").extensions["network_stream"] for port in (file.client, file.admin)
        ]
        return {int(stream.get_extra_info("ssl_object").getpeercert()["serialNumber"]) for stream in streams}

    kept = httpx.Client(verify=trust, limits=httpx.Limits(keepalive_expiry=None))
    assert serials(kept) == {1}
    issue(tmp_path / "server", authority, serial=2)
    eventually(lambda: serials() == {2})
    assert serials(kept) == {1}
    for damage, reason in (
        (lambda: issue(tmp_path / "server", authority, serial=3, days=-1), "has expired"),
        (lambda: (tmp_path / "server.pem").write_bytes((tmp_path / "operator.pem").read_bytes()), "does not fit"),
        (lambda: (tmp_path / "server.pem").write_text("-----BEGIN CERTIFICATE-----\nMII"), "no complete certificate"),
    ):
        damage()
        eventually(lambda reason=reason: reason in node.log.read_text(), what=reason)
        assert serials() == {2}
    assert "tls.client: " in run("config", "validate", file.path).stderr


def test_init_and_join_need_the_bootstrap_secret(tmp_path, start):
    generated, written = tmp_path / "generated", tmp_path / "written"
    written.write_bytes("\ufeffa phrase that I chose\r\n".encode())
    first, second = (
        NodeFile(tmp_path / f"of-{path.name}", bootstrap_secret_file=str(path)) for path in (generated, written)
    )
    for file in (first, second):
        file.wait_for(start(file), "/livez")
    assert generated.stat().st_mode & 0o077 == 0
    url = f"http://{first.admin}"
    assert refusal(httpx.post(f"{url}/admin/v1/cluster/init")) == "401 bootstrap_secret_required"
    assert run("cluster", "init", "--server", url, "--bootstrap-secret-file", written).returncode == 4
    founded = httpx.post(
        f"{url}/admin/v1/cluster/init", headers={"x-quorate-bootstrap-secret": generated.read_text()}, timeout=60
    )
    (tmp_path / "token").write_text(Admin(url, Contract(url).check(founded).json()["admin_token"]).join_token())
    join = ["cluster", "join", "--server", f"http://{second.admin}", "--join-token-file", tmp_path / "token"]
    assert [run(*join, *secret).returncode for secret in ([], ["--bootstrap-secret-file", written])] == [4, 0]
    assert generated.read_text() not in (first.folder / "node.log").read_text()


def test_a_reachable_node_without_a_secret_warns_and_an_empty_secret_stops_it(pytestconfig, tmp_path, start):
    if not hasattr(pytestconfig, "workerinput"):
        pytest.skip("it listens on every address, so it needs a network namespace: run pytest as root with -n 1")
    file = NodeFile(tmp_path)
    file.node["admin_listen"] = file.admin.replace("127.0.0.1", "0.0.0.0")
    node = start(file)
    eventually(lambda: "set cluster.bootstrap_secret_file" in node.tail())
    node.kill()
    (tmp_path / "secret").write_text("\n")
    file.cluster["bootstrap_secret_file"] = str(tmp_path / "secret")
    assert file.refused().returncode == 78
