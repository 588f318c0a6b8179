"""Replicated alert receivers, with real mail: delivery, teams, secrets and files (docs/alerts.md)."""

import json
import os
import socket
import ssl
import subprocess

import pytest
from export_receivers import WebhookReceiver
from lone_node import force_snapshot, lone_node
from record_queries import chat, pick, query, serve

from support.admin import Admin
from support.command import done, quorate, shown
from support.mail import MailServer
from support.provider import OwnProvider

OPS = "ops@example.com"
LOGIN = ("quorate", "canary-password")


@pytest.fixture(scope="module")
def certificate(tmp_path_factory):
    """A file with a self-signed certificate for 127.0.0.1, and a server's context for it."""
    folder = tmp_path_factory.mktemp("tls")
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=mail -keyout key -out crt"
    command += " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True, env={})
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "crt", folder / "key")
    return str(folder / "crt"), context


@pytest.fixture(scope="module")
def mail(certificate):
    with MailServer("starttls", certificate[1], LOGIN) as server:
        yield server


@pytest.fixture(scope="module")
def hook():
    with WebhookReceiver() as receiver:
        receiver.accept = lambda *_: 200
        yield receiver


@pytest.fixture(scope="module")
def node(tmp_path_factory, certificate, mail, hook):
    smtp = ", ".join(f"{name} = {json.dumps(value)}" for name, value in mail.smtp.items())
    # A node resolves no name when it reads its file, so `inward` stands for a host whose address has changed.
    settings = f"""[alerts]
interval_ms = 100
[secrets]
keys = ["${{env:KEY}}", "${{env:OTHER_KEY}}"]
[[teams]]
name = "seeded"
[[receivers]]
name = "inward"
kind = "webhook"
team = "seeded"
url = "http://localhost:{hook.port}/canary"
secret = "canary"
[[receivers]]
name = "inward-mail"
kind = "email"
team = "seeded"
to = ["inward@example.com"]
smtp = {{ {smtp} }}
[[receivers]]
name = "ops"
kind = "email"
to = ["{OPS}"]
smtp = {{ {smtp} }}
"""
    env = {**os.environ, "KEY": "1" * 64, "OTHER_KEY": "2" * 64, "SSL_CERT_FILE": certificate[0], "HOOK": hook.url}
    provider = OwnProvider(tmp_path_factory.mktemp("provider"), "provider")
    try:
        with lone_node(tmp_path_factory.mktemp("receivers"), settings, env) as node:
            serve(node.admin, "chat", provider.url)
            yield node
    finally:
        provider.process.kill()


def lead_of(node, team, **fields):
    node.admin.call("PUT", f"/teams/{team}", fields)
    return Admin(node.admin_url, node.admin.key(role="team_admin", owner={"team": team})["secret"])


def add_email(admin, name, **fields):
    admin.call("PUT", f"/receivers/{name}", {"kind": "email", "to": [f"{name}@example.com"], **fields})
    return f"{name}@example.com"


def exhaust(node, label, **owner):
    """Makes an alert fire for a new key, and returns the path of its budget."""
    key = node.admin.key(label=label, owner=owner, budgets=[{"unit": "requests", "limit": 1}])
    chat(node.url, key, "chat").raise_for_status()
    return f"/budgets/{node.admin.budget_of(key)['id']}"


def delivery(admin, name):
    (result,) = admin.call("POST", f"/receivers/{name}/test")["deliveries"]
    return pick(result, "delivered", "detail")


def problem(response):
    return f"{response.status_code} {response.json()['error']['message'].removeprefix('invalid request body: ')}"


def test_a_team_gets_its_new_alerts_and_one_resolution_while_another_receiver_hangs(node, mail):
    lead, _ = lead_of(node, "search"), lead_of(node, "ads")
    old = exhaust(node, "old", team="search")
    mail.wait_for(OPS, "key:old")
    address, label = add_email(lead, "search", team="search"), "Zoë <b>"
    picky = add_email(lead, "picky", team="search", only=["spend_anomaly"])
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}/canary"
        done(node, "receiver", "create", "a-hanging", "--kind", "slack", "--url", url)
        exhaust(node, "foreign", team="ads")
        budget = exhaust(node, label, team="search")
        assert mail.wait_for(address, label)["From"] == "quorate@example.com"
        done(node, "receiver", "delete", "a-hanging")
    alerts = query(node.admin, "/alerts", team="search")["items"]
    assert [pick(it, "subject_label", "state") for it in alerts] == [(f"key:{label}", "firing"), ("key:old", "firing")]

    force_snapshot(node.admin)
    node.restart()
    node.admin.call("DELETE", old)
    node.admin.call("PUT", budget, {"limit": 10})
    mail.wait_for(address, "resolved")
    done(node, "receiver", "set", "picky", "--only", "-")
    exhaust(node, "last", team="search")
    for each in (address, picky):
        mail.wait_for(each, "key:last")

    text = "has reached 100 % of its budget of 1 requests (lifetime): 1 requests spent"
    subjects = [f"Quorate: {start} {text}" for start in (f"key:{label}", f"resolved: key:{label}", "key:last")]
    assert [[it["Subject"] for it in mail.to(each)] for each in (address, picky)] == [subjects, subjects[2:]]
    states = [(it["state"], bool(it["resolved_at"])) for it in lead.items("/alerts")]
    assert states == [("firing", False), ("resolved", True), ("resolved", True)]
    assert lead.items("/alerts?team=ads") == []
    for listed in (lead.items("/receivers"), node.admin.items("/receivers?team=search")):
        assert [it["name"] for it in listed] == ["picky", "search"]


def test_a_test_reports_what_each_server_did(node, mail, hook, certificate):
    with MailServer("tls", certificate[1]) as wrapped, MailServer() as plain:
        for fields, is_delivered, detail in [
            ({"smtp": wrapped.smtp}, True, "accepted"),
            ({"smtp": plain.smtp}, True, "accepted"),
            ({"smtp": plain.smtp | {"security": "starttls"}}, False, "STARTTLS"),
            ({"smtp": wrapped.smtp | {"host": "localhost"}}, False, "certificate"),
            ({"smtp": mail.smtp | {"password": "wrong"}}, False, "rejected the username or password (535)"),
            ({"to": ["unknown@example.com", " Ann <trial@example.com>"]}, False, "except unknown@example.com"),
        ]:
            address = add_email(node.admin, "trial", **fields)
            result = delivery(node.admin, "trial")
            assert result[0] == is_delivered and detail in result[1], result
        assert [len(server.to(address)) for server in (wrapped, plain, mail)] == [1, 1, 1]

    done(node, "receiver", "set", "trial", "--kind", "slack", "--to", "-", "--url", "${env:HOOK}")
    hook.failures.append(302)
    failed = quorate(node, "receiver", "test", "trial")
    assert failed.returncode == 7 and "status 302" in failed.stdout
    deliveries = [pick(it, "receiver", "kind", "delivered") for it in shown(node, "alerts", "test")["deliveries"]]
    assert deliveries == [("ops", "email", True), ("trial", "slack", True)]
    done(node, "receiver", "delete", "trial")
    exhaust(node, "later")
    mail.wait_for(OPS, "key:later")
    assert sum("this is a test" in it["Subject"] for it in mail.to(OPS)) == 1


def test_a_lead_reaches_neither_private_addresses_nor_stored_secrets(node, mail, hook):
    lead, received = lead_of(node, "seeded"), len(hook.bodies)
    private = "a team's receiver cannot use a private address"
    slack, email = {"kind": "slack"}, {"kind": "email", "to": [OPS]}
    for name, fields, expected in [
        ("new", slack | {"url": hook.url}, f"400 url: {private}"),
        ("new", slack | {"url": f"http://localhost:{hook.port}"}, f"400 url: {private}"),
        ("new", slack | {"url": f"http://[::ffff:127.0.0.1]:{hook.port}"}, f"400 url: {private}"),
        ("new", email | {"smtp": mail.smtp}, f"400 smtp.host: {private}"),
        ("new", slack | {"url": "${env:HOOK}"}, "400 url: a team's receiver cannot use a reference"),
        ("new", slack | {"url": "${encrypted:a:b}"}, "400 url: give the value"),
        ("new", slack | {"url": "***"}, "400 url: there is no stored value"),
        ("new", slack | {"url": "nonsense"}, "400 url: must be"),
        ("new", slack, "400 url: is required"),
        ("new", email | {"to": ["ann"]}, "400 to: "),
        ("new", email | {"to": [f"{OPS}\r\nBcc: {OPS}"]}, "400 to[0]: "),
        ("new", email | {"only": ["budget"]}, "400 only: "),
        ("new", email | {"team": None}, "403 "),
        ("ops", email, "403 "),
        ("inward", {"kind": "webhook", "url": hook.url, "secret": "***"}, "400 secret: give it again"),
        (
            "inward-mail",
            email | {"smtp": mail.smtp | {"host": "localhost", "password": "***"}},
            "400 smtp.password: give it again",
        ),
    ]:
        assert problem(lead.http.put(f"/receivers/{name}", json={"team": "seeded"} | fields)).startswith(expected)

    assert {delivery(lead, name) for name in ("inward", "inward-mail") * 10} == {(False, private)}
    assert lead.http.post("/receivers/inward/test").json()["error"]["code"] == "too_many_test_alerts"
    assert len(hook.bodies) == received and mail.to("inward@example.com") == []


def test_a_receiver_does_not_pass_to_another_organisation_or_a_later_team(node, mail):
    node.admin.call("POST", "/apply", {"organisations": [{"name": "one"}, {"name": "two"}]})
    node.admin.call("POST", "/teams", {"name": "brief", "organisation": "one"})
    first = add_email(node.admin, "first", team="brief")
    assert "receiver first" in problem(node.admin.http.put("/teams/brief", json={"organisation": "two"}))
    assert "receiver first" in problem(node.admin.http.delete("/teams/brief"))
    assert "still used by receiver" in problem(node.admin.http.delete("/receivers/ops"))
    without_server = node.admin.http.put("/receivers/ops", json={"kind": "email", "to": [OPS]})
    assert problem(without_server).startswith("400 smtp: the cluster has no mail server")
    exhaust(node, "earlier", team="brief")
    mail.wait_for(first, "key:earlier")

    node.admin.call("POST", "/users", {"name": "leaver", "team": "brief"})
    assert node.admin.call("POST", "/offboard", {"subject": "user:leaver"})["running_receivers"] == ["first"]
    assert node.admin.call("POST", "/offboard", {"subject": "team:brief"})["deleted_receivers"] == ["first"]
    second = add_email(lead_of(node, "brief", organisation="two"), "second", team="brief")
    exhaust(node, "newer", team="brief")

    mail.wait_for(second, "key:newer")
    assert len(mail.to(second)) == 1 and not any("newer" in it["Subject"] for it in mail.to(first))


def test_secrets_are_hidden_and_survive_a_rewrite_an_export_and_a_new_encryption_key(node, tmp_path):
    before = node.admin.items("/receivers")
    for receiver in before:
        body = {name: it for name, it in receiver.items() if name not in ("revision", "created_at", "updated_at")}
        path = f"/receivers/{receiver['name']}?expected_revision="
        assert node.admin.call("PUT", f"{path}{receiver['revision']}", body) == receiver
        assert node.admin.http.put(f"{path}1", json=body).status_code == 412
    file = tmp_path / "export.toml"
    file.write_text(done(node, "export"))
    add_email(node.admin, "extra")
    done(node, "apply", file, "--prune")
    assert node.admin.items("/receivers") == before

    node.file.env.update(KEY="2" * 64, OTHER_KEY="1" * 64)
    node.restart()
    node.admin.call("POST", "/secrets/encrypt", {})
    assert delivery(node.admin, "ops")[0]
    entries = query(node.admin, "/audit", object="receiver ops")["items"]
    assert [it["action"] for it in entries[:2]] == ["test", "update"]
    assert entries[1]["after"]["smtp"]["password"] == "***"
    visible = node.log() + file.read_text() + json.dumps([before, query(node.admin, "/audit", limit=1_000)])
    assert "canary" not in visible and b"canary" not in node.admin.http.get("/snapshot").content
