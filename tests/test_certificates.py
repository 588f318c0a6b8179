"""Certificates between nodes: renewed and replaced while requests go on; a stranger at the peer port gets nothing."""

import socket
import ssl
import time

import httpx
import pytest

from support.command import run
from support.company import Company
from support.machines import Machines
from support.node_file import NodeFile
from support.admin import Admin
from support.nodes import Town
from support.steady import Steady
from support.stranger import JOINED, NOT_ADMITTED, Stranger, storage_of
from support.trio import Trio, ask
from support.wait import eventually

# Short enough to see several generations of them.
LIFETIME_MS = 12_000
GENERATIONS = 3
# An authority of a company is good for 60 days here.
AFTER_ITS_END_MS = 61 * 24 * 60 * 60 * 1_000


def certificates(admin):
    return {node["node"]: node["certificate"] for node in admin.get("/authority")["nodes"]}


@pytest.mark.timeout(180)
def test_the_authority_is_replaced_under_load_and_no_request_fails(own_cluster):
    own_cluster.serve("chat")
    key = own_cluster.admin.key(budgets=[{"unit": "requests", "limit": 1_000_000}])
    (before,) = own_cluster.admin.get("/authority")["roots"]
    environment = {"QUORATE_SERVER": own_cluster.nodes[0].admin_url, "QUORATE_TOKEN": own_cluster.token}
    without = run("authority", "rotate", **environment)
    assert without.returncode == 7 and "needs a reason" in without.stderr, without

    def replaced():
        shown = own_cluster.admin.get("/authority")
        ids = [root["id"] for root in shown["roots"]]
        held = {node["certificate"] and node["certificate"]["root"] for node in shown["nodes"]}
        return shown["rotation"] is None and len(ids) == 1 and before["id"] not in ids and held == set(ids)

    with Steady([node.client_url for node in own_cluster.nodes], key, "chat") as steady:
        asked = run("authority", "rotate", "-m", "yearly", **environment)
        assert asked.returncode == 0, asked
        eventually(replaced, 60, "another root, and certificates of it on all nodes")
        served = dict(steady.served)
        eventually(lambda: all(steady.served[url] > served[url] + 20 for url in served), 30, "requests on every node")
    assert steady.failures == []
    # All of them come back with what they were given.
    own_cluster.kill_all()
    own_cluster.start_all_again()
    assert replaced()


@pytest.mark.timeout(180)
def test_a_dead_node_is_named_when_the_authority_is_replaced_and_can_be_replaced_itself(tmp_path):
    town = Town(tmp_path)
    try:
        for name in ("a", "b", "c"):
            town.come(name)
        town.done("autopilot", "set", "--stable", "1s")
        town.wait_for_voters("a", "b", "c")
        town.members.pop("c").process.kill()
        silent = lambda: town.admin.get("/nodes/c")["is_reachable"] is False  # noqa: E731
        eventually(silent, 30, "a node that cannot be reached")
        asked = town.done("authority", "rotate", "-m", "yearly")
        assert "warning: c is unreachable" in asked.stderr and "quorate node replace c" in asked.stderr, asked
        town.done("node", "replace", "c", "--yes", "-m", "it burned")
        town.come("c")
        eventually(lambda: town.admin.get("/authority")["rotation"] is None, 60, "another authority")
        town.wait_for_voters("a", "b", "c")
    finally:
        town.stop()


@pytest.mark.timeout(180)
def test_certificates_are_renewed_before_they_run_out_and_no_request_fails(tmp_path, providers):
    files = [NodeFile(tmp_path / f"node-{number}", certificate_ms=LIFETIME_MS) for number in (1, 2, 3)]
    files[0].cluster["found"] = True
    processes = []

    def start(file):
        processes.append(file.start())
        file.wait_for(processes[-1], "/readyz")

    try:
        start(files[0])
        token = files[0].data.joinpath("admin-token").read_text().strip()
        admin = Admin(f"http://{files[0].admin}", token, lambda: [Admin(f"http://{file.admin}", token) for file in files])
        for file in files[1:]:
            start(file.join_by(admin.join_token()))
        admin.serve("chat", providers().url)
        key = admin.key(budgets=[{"unit": "requests", "limit": 1_000_000}])
        seen = {node: set() for node in certificates(admin)}

        def generations():
            # A node says what it holds some moments after it has it.
            for node, certificate in certificates(admin).items():
                seen[node] |= {certificate["until"]} if certificate else set()
            return all(len(each) >= GENERATIONS for each in seen.values())

        with Steady([f"http://{file.client}" for file in files], key, "chat") as steady:
            eventually(generations, 90, "several generations of certificates")
        assert steady.failures == [] and min(steady.served.values()) > 0
    finally:
        for process in processes:
            process.kill()


def tls_answer(file, shown=None):
    """What a caller gets that shows this certificate and says nonsense."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if shown:
        context.load_cert_chain(shown.certificate, shown.key)
    with context.wrap_socket(peer_port(file)) as connection:
        connection.sendall(b"\0" * 64)
        try:
            return read_to_end(connection)
        except ConnectionResetError:
            return b""
        except ssl.SSLError as alert:
            return alert.reason


def is_signed_by(file, authority):
    """Whether a program of the company, which knows no more than its root, believes the node."""
    context = ssl.create_default_context(cafile=authority.certificate)
    context.check_hostname = False
    try:
        with context.wrap_socket(peer_port(file)) as connection:
            return connection.version() == "TLSv1.3"
    except ssl.SSLCertVerificationError:
        return False


@pytest.mark.timeout(240)
@pytest.mark.runbook("certificates")
def test_an_authority_of_the_company_takes_over_under_load_and_its_siblings_get_nothing(trio, tmp_path):
    company = Company(tmp_path / "company")
    sibling, *brought = company.authority("web"), company.authority("one", "ec"), company.authority("two", "rsa")
    admin = trio.admin_of(trio.files[0])
    key = admin.key(budgets=[{"unit": "requests", "limit": 1_000_000}])
    rotate = ("authority", "rotate", "-m", "company")

    def signs(root):
        shown = admin.get("/authority")
        held = {node["certificate"] and node["certificate"]["root"] for node in shown["nodes"]}
        return shown["rotation"] is None and [each["id"] for each in shown["roots"]] == [root] and held == {root}

    (made,) = (root["id"] for root in admin.get("/authority")["roots"])
    refused = trio.quorate(*rotate, "--certificate", brought[0].certificate, "--key", sibling.key)
    assert refused.returncode == 7 and "the key does not match the certificate" in refused.stderr, refused
    assert signs(made) and not is_signed_by(trio.files[0], company.root)

    with Steady([f"http://{file.client}" for file in trio.files], key, "chat") as steady:
        for authority in brought:
            trio.done(*rotate, "--certificate", authority.certificate, "--key", authority.key)
            eventually(lambda: signs(authority.id()), 60, "certificates of the company's authority on all nodes")
            assert all(is_signed_by(file, company.root) for file in trio.files)
        newcomer = NodeFile(tmp_path / "node-4").join_by(admin.join_token())
        trio.start(newcomer)
        assert is_signed_by(newcomer, company.root)

        # Even under the name of a node.
        name = f"node-1.{admin.status()['cluster']}.quorate.internal"
        assert tls_answer(newcomer, company.certificate(name, sibling)) == "TLSV1_ALERT_UNKNOWN_CA"
        assert tls_answer(newcomer, company.certificate("host.acme.example", brought[-1])) == b""

        trio.done(*rotate)
        eventually(lambda: len(roots := admin.get("/authority")["roots"]) == 1 and signs(roots[0]["id"]), 60, "a made root")
        assert not is_signed_by(newcomer, company.root)
        # Its join token is still where it was, and names an authority that is trusted no more.
        trio.kill(newcomer)
        trio.start(newcomer)
    assert steady.failures == [] and min(steady.served.values()) > 0


@pytest.mark.timeout(240)
def test_nodes_whose_authority_has_run_out_find_each_other_again_once_their_clocks_are_set_back(tmp_path):
    machines = Machines(tmp_path / "machines")
    authority = Company(tmp_path / "company").authority("quorate")

    def rotate(*words):
        environment = {"QUORATE_SERVER": machines.nodes[0].admin_url, "QUORATE_TOKEN": machines.token}
        rotated = run("authority", "rotate", "-m", "company", *words, **environment)
        assert rotated.returncode == 0, rotated
        eventually(lambda: machines.nodes[0].admin.get("/authority")["rotation"] is None, 60, "certificates of the next authority")

    def start_all(**faults):
        for node in machines.nodes:
            node.process.kill()
            node.machine.suffers(**faults)
        for node in machines.nodes:
            node.process = node.file.start()

    def wait_for_all():
        for node in machines.nodes:
            node.file.wait_for(node.process, "/readyz")
        eventually(machines.are_well, 60, "nodes that hear each other")

    try:
        rotate("--certificate", authority.certificate, "--key", authority.key)
        start_all(clock_ms=AFTER_ITS_END_MS)
        # It asks for another certificate, and believes nobody who could give it one.
        eventually(lambda: machines.nodes[1].process.popen.poll(), 60, "a node that gives up")
        assert machines.nodes[0].probe("/readyz").status_code == 503
        start_all()
        wait_for_all()
        rotate()
        start_all(clock_ms=AFTER_ITS_END_MS)
        wait_for_all()
    finally:
        machines.stop()


@pytest.fixture(scope="module")
def alone(tmp_path_factory):
    """A cluster of one, whose peer port anybody may try."""
    file = NodeFile(tmp_path_factory.mktemp("alone"), found=True)
    process = file.start()
    file.wait_for(process, "/readyz")
    yield file
    process.kill()


def peer_port(file):
    host, port = file.peer.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=10)


def read_to_end(connection):
    read = b""
    while piece := connection.recv(4096):
        read += piece
    return read


@pytest.mark.parametrize("said", [b"GET / HTTP/1.1\r\n\r\n", b"\0" * 64, b"Q" * 20_000])
def test_a_plain_tcp_client_gets_an_alert_and_nothing_else(alone, said):
    with peer_port(alone) as connection:
        connection.sendall(said)
        # A TLS alert takes seven bytes; a kernel that has unread bytes ends with a reset.
        try:
            assert len(read_to_end(connection)) <= 7
        except ConnectionResetError:
            pass


@pytest.mark.parametrize("said", [b"GET / HTTP/1.1\r\n\r\n", b"\0" * 64, b"Q" * 20_000])
def test_a_tls_client_that_speaks_something_else_gets_nothing(alone, said):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with context.wrap_socket(peer_port(alone)) as connection:
        assert connection.version() == "TLSv1.3"
        connection.sendall(said)
        try:
            assert read_to_end(connection) == b""
        except (ConnectionResetError, ssl.SSLError):
            pass


def test_a_stranger_learns_nothing_and_a_used_up_token_gives_it_no_certificate(alone):
    admin = Admin(f"http://{alone.admin}", alone.data.joinpath("admin-token").read_text().strip())
    token = admin.join_token(uses=1)
    with Stranger(alone.peer) as stranger:
        # Welcome, and no card.
        assert stranger.verdict == bytes(5)
        assert stranger.ask_for_place(token, 7) == JOINED
    for storage in (storage_of(alone.data), 8):
        with Stranger(alone.peer) as stranger:
            assert stranger.ask_for_place(token, storage) == NOT_ADMITTED


def test_strangers_that_say_nothing_keep_nobody_out(alone, tmp_path):
    admin = Admin(f"http://{alone.admin}", alone.data.joinpath("admin-token").read_text().strip())
    idle = [Stranger(alone.peer) for _ in range(300)]
    newcomer = NodeFile(tmp_path / "newcomer").join_by(admin.join_token())
    process = newcomer.start()
    try:
        newcomer.wait_for(process, "/readyz")
    finally:
        process.kill()
        for stranger in idle:
            stranger.connection.close()


def test_no_older_tls_is_spoken(alone):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises((ssl.SSLError, ConnectionResetError)):
        context.wrap_socket(peer_port(alone))
    assert httpx.get(f"http://{alone.admin}/readyz").status_code == 200


@pytest.mark.timeout(240)
def test_a_cluster_that_was_off_for_longer_than_its_certificates_last_comes_back(tmp_path, providers):
    trio = Trio(tmp_path, providers())
    for file in trio.files:
        file.cluster["certificate_ms"] = LIFETIME_MS
    try:
        key = trio.begin().admin_of(trio.files[0]).key()
        assert run("recover", "certificate", "--data-dir", trio.files[0].data).returncode == 7, "its node runs"
        trio.kill(*trio.files)
        # Nothing but time ends a certificate.
        time.sleep(LIFETIME_MS / 1_000)
        for file in trio.files:
            renewed = run("recover", "certificate", "--data-dir", file.data)
            assert renewed.returncode == 0 and "has a certificate that is valid until" in renewed.stdout, renewed.stderr
            trio.running[file] = file.start()
        for file in trio.files:
            file.wait_for(trio.running[file], "/readyz")
            assert ask(file, key) == 200
    finally:
        trio.end()
